// SPDX-License-Identifier: Apache-2.0
//! The membership links of version 0.1.0, for a program that builds its own [`Turn`] and so has no supervisor to dial for the node.
//!
//! An active broker keeps a link to each configured address and to each member that it learns of. On it, the broker
//! authenticates as a member, announces itself and receives the topology. The announcements of other brokers arrive over
//! their own links, through the acceptors.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_core::cluster::{Reach, announcement, node_from_topology};
use hind_core::codec::packet::cluster::ClusterConnect;
use hind_core::codec::packet::connection::Ping;
use hind_core::codec::packet::topology::SubscribeTopology;
use hind_core::codec::{Dialect, Form, Frame, Packet, Version, channel};
use hind_ha::cluster::ClusterUser;
use hind_ha::input::Input;
use hind_logging::catalogue::peers;
use hind_logging::line::Line;
use hind_model::topology::{Member, Topology};
use hind_system::entropy;
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, MissedTickBehavior};

use crate::connector::dialer::Dialer;
use crate::peer::cluster::ClusterOptions;
use crate::peer::discovery;
use crate::runtime::turn::Turn;
use crate::socket::Socket;

/// The longest frame that is accepted from a member.
const FRAME_MAX: usize = 1 << 20;
/// The most addresses that links are kept to.
const FOUND_MAX: usize = 1_000;

/// Starts the cluster connection. It runs until the runtime ends.
#[deprecated(note = "set BrokerOptions::cluster, and the broker makes the links")]
pub fn start(options: &ClusterOptions, dialer: Dialer, turn: &Arc<Turn>) {
    let cluster = Arc::new(Cluster {
        options: options.clone(),
        dialer,
        turn: Arc::clone(turn),
        found: Mutex::default(),
    });
    for address in &options.dial {
        cluster.add_address(address.clone());
    }
    if !options.direct_only {
        tokio::spawn(Arc::clone(&cluster).follow());
    }
    // A node without randomness does not start at all.
    let me = format!("{:032x}", entropy::node_seed().unwrap_or_default());
    for group in &options.announce {
        let newcomer = Arc::new(Notify::new());
        tokio::spawn(discovery::announce(group.clone(), me.clone(), newcomer));
    }
    if let Some(group) = &options.discover {
        let found = move |_: &str, address| cluster.add_address(address);
        tokio::spawn(discovery::listen(group.clone(), me, found));
    }
}

#[derive(Debug)]
struct Cluster {
    options: ClusterOptions,
    dialer: Dialer,
    turn: Arc<Turn>,
    /// The addresses that links are kept to.
    found: Mutex<BTreeSet<String>>,
}

impl Cluster {
    fn add_address(self: &Arc<Self>, address: String) {
        let mut found = self.found.lock();
        if found.len() < FOUND_MAX && found.insert(address.clone()) {
            tokio::spawn(Arc::clone(self).maintain(address));
        }
    }

    /// Connects to the members that appear in the topology.
    async fn follow(self: Arc<Self>) {
        let mut topology = self.turn.watch_topology();
        while topology.changed().await.is_ok() {
            let now = topology.borrow_and_update().clone();
            let members = now.iter().flat_map(|topology| topology.members.iter());
            members
                .filter_map(|member| member.active.as_deref())
                .for_each(|address| self.add_address(address.to_owned()));
        }
    }

    /// Whether this broker is active, and `address` belongs to another node that has not left.
    fn wants(&self, topology: Option<&Topology>, address: &str) -> bool {
        let Some(topology) = topology else {
            return false;
        };
        let is = |known: &Option<Arc<str>>| known.as_deref() == Some(address);
        let is_own = is(&topology.active) || is(&topology.backup);
        let is_named = self.options.dial.iter().any(|named| named == address);
        let members = &topology.members;
        let is_there = || members.iter().any(|member| is(&member.active));
        // A passive broker needs no link until it takes over.
        let stands_by = members.iter().any(|member| is(&member.backup));
        let is_known = is_named || self.options.discover.is_some() || is_there();
        topology.is_here && !is_own && !stands_by && is_known
    }

    /// Keeps a link to `address` while [`Cluster::wants`] holds.
    async fn maintain(self: Arc<Self>, address: String) {
        let mut topology = self.turn.watch_topology();
        let (shortest, longest) = self.options.retry;
        let (mut pause, mut is_logged) = (shortest, false);
        loop {
            let is_wanted = |it: &Option<Arc<Topology>>| self.wants(it.as_deref(), &address);
            if topology.wait_for(is_wanted).await.is_err() {
                return;
            }
            let end = self.run_link(&address, topology.clone()).await;
            self.turn
                .submit(Input::Reached(address.as_str().into(), false));
            match end {
                Ok(End::Over) => (pause, is_logged) = (shortest, false),
                Ok(End::Refused) if !std::mem::replace(&mut is_logged, true) => {
                    peers::CREDENTIALS_REFUSED.log(format!(
                        "The broker at {address} refused the cluster connection: wrong cluster credentials. Set the same \
                         cluster-user and cluster-password on both brokers."
                    ));
                }
                _ => {}
            }
            tokio::time::sleep(pause).await;
            pause = longest.min(pause * 2);
        }
    }

    /// Runs one link until it ends.
    async fn run_link(
        &self,
        address: &str,
        mut topology: watch::Receiver<Option<Arc<Topology>>>,
    ) -> io::Result<End> {
        let ttl = self.options.connection_ttl;
        let mut link = tokio::time::timeout(ttl, Link::open(&self.dialer, address)).await??;
        link.handshake(&self.options.user, ttl).await?;
        let mut ping_timer = tokio::time::interval(self.options.check_period);
        ping_timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut is_member = false;
        let mut nodes: Vec<Member> = Vec::new();
        loop {
            tokio::select! {
                packet = link.receive() => match packet? {
                    Some(Packet::ClusterTopology(news)) => {
                        let node = node_from_topology(*news);
                        nodes.retain(|known| known.node_id != node.node_id);
                        nodes.push(node.clone());
                        self.turn.submit(Input::Member(node));
                    }
                    Some(Packet::ClusterConnectReply(reply)) if !reply.authorized => return Ok(End::Refused),
                    Some(Packet::ClusterConnectReply(_)) => {
                        is_member = true;
                        self.turn.submit(Input::Reached(address.into(), true));
                        let now = topology.borrow_and_update().clone();
                        link.announce(&now, &self.options.reach).await?;
                        Line::server_info(format!("Cluster connection to {address} is established")).log();
                    }
                    Some(Packet::Disconnect(_) | Packet::DisconnectV2(_) | Packet::DisconnectV3(_)) => {
                        self.report_departure(address, nodes);
                        return Ok(End::Over);
                    }
                    Some(_) => {}
                    None => return Ok(End::Over),
                },
                _ = ping_timer.tick() => {
                    if link.last_received.elapsed() > ttl {
                        return Ok(End::Over);
                    }
                    link.ping(ttl).await?;
                }
                changed = topology.changed(), if is_member => {
                    let now = topology.borrow_and_update().clone();
                    if changed.is_err() || !self.wants(now.as_deref(), address) {
                        return Ok(End::Over);
                    }
                    link.announce(&now, &self.options.reach).await?;
                }
            }
        }
    }

    /// Handles a member's disconnect packet: its node has left, unless it has a backup.
    fn report_departure(&self, address: &str, nodes: Vec<Member>) {
        let is_there = |node: &Member| node.active.as_deref() == Some(address);
        let left = nodes
            .into_iter()
            .find(|node| is_there(node) && node.backup.is_none());
        if let Some(node) = left {
            self.turn.submit(Input::Member(Member {
                event: node.event.saturating_add(1),
                active: None,
                ..node
            }));
        }
    }
}

/// How a link has ended.
enum End {
    /// The other broker refused the cluster credentials.
    Refused,
    /// The connection ended or timed out, or is no longer needed.
    Over,
}

/// A Core connection to another broker, on which this one is the client.
#[derive(Debug)]
struct Link {
    socket: Socket,
    input: BytesMut,
    /// When the last bytes arrived.
    last_received: Instant,
}

impl Link {
    async fn open(dialer: &Dialer, address: &str) -> io::Result<Self> {
        let mut socket = dialer.connect(address).await?;
        socket.write_all(Dialect::Artemis.handshake()).await?;
        Ok(Self {
            socket,
            input: BytesMut::new(),
            last_received: Instant::now(),
        })
    }

    /// Subscribes to the topology, and sends the cluster credentials.
    async fn handshake(&mut self, user: &ClusterUser, ttl: Duration) -> io::Result<()> {
        self.ping(ttl).await?;
        let subscribe = SubscribeTopology {
            cluster_connection: true,
            client_version: Form(Some(Version::NEWEST.number())),
        };
        let subscribe = Packet::SubscribeTopology(subscribe);
        self.send(&subscribe, channel::CONTROL).await?;
        let connect = ClusterConnect {
            user: user.name.clone(),
            password: user.password.clone(),
        };
        self.send(&Packet::ClusterConnect(connect), channel::CLUSTER)
            .await
    }

    async fn ping(&mut self, ttl: Duration) -> io::Result<()> {
        let connection_ttl = i64::try_from(ttl.as_millis()).unwrap_or(i64::MAX);
        let ping = Packet::Ping(Ping { connection_ttl });
        self.send(&ping, channel::CONTROL).await
    }

    async fn announce(
        &mut self,
        topology: &Option<Arc<Topology>>,
        reach: Reach<'_>,
    ) -> io::Result<()> {
        match topology.as_deref().and_then(|it| announcement(it, reach)) {
            Some(announcement) => self.send(&announcement, channel::CLUSTER).await,
            None => Ok(()),
        }
    }

    async fn send(&mut self, packet: &Packet, channel: i64) -> io::Result<()> {
        let mut out = BytesMut::new();
        packet.encode(channel, Version::NEWEST, &mut out);
        self.socket.write_all(&out).await?;
        self.socket.flush().await
    }

    /// The next packet that can be decoded; `None` at the end of the stream. Cancel-safe.
    async fn receive(&mut self) -> io::Result<Option<Packet>> {
        loop {
            let frame = Frame::take(&mut self.input, FRAME_MAX).map_err(io::Error::other)?;
            match frame {
                Some(frame) => {
                    if let Ok(packet) = Packet::decode(&frame, Version::NEWEST) {
                        return Ok(Some(packet));
                    }
                }
                None if self.socket.read_buf(&mut self.input).await? == 0 => return Ok(None),
                None => self.last_received = Instant::now(),
            }
        }
    }
}
