// SPDX-License-Identifier: Apache-2.0
//! Before a replicated pair has imported, each broker waits for the other to learn which copy is the later one.
//!
//! A waiting broker listens on its acceptor's port, and dials the other brokers with the greeting of a replication link.
//! Another waiting broker answers with [`MAGIC`], and the two exchange one line of JSON each. A running broker answers as to
//! any peer, and its `Hello` shows whether it has data. A running broker that dials takes [`MAGIC`] for no answer.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_config::Settings;
use hind_connections::acceptor::binding;
use hind_connections::connector::dialer::Dialer;
use hind_connections::connector::lookup::{self, Lookup};
use hind_connections::connector::proof::Opening;
use hind_connections::login_throttle::SharedThrottle;
use hind_connections::member_proof;
use hind_connections::peer::discovery;
use hind_connections::socket::{self, Socket};
use hind_ha::cluster::Peers;
use hind_ha::identity::NodeId;
use hind_ha::pair::PairSettings;
use hind_ha::peer::codec::{ANSWER, Greeting, answer, decode, is_welcome};
use hind_ha::peer::{Hello, Message, PeerRole};
use hind_logging::catalogue::import;
use hind_startup::options::BrokerOptions;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::sync::{Notify, Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::claim::Traces;
use super::{CHOOSE, Decision};

/// As long as the answer to a greeting.
const MAGIC: &[u8; ANSWER] = b"HINDIMPORT 1\n";
const LINE_MAX: u64 = 4096;
/// Bounds the connections that are accepted at a time, and the addresses that are dialled.
const CONNECTIONS_MAX: usize = 64;
/// Bounds the addresses of a group that are dialled. It may list all pods of a namespace.
const LISTED_MAX: usize = 1_000;
const TIMEOUT: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(250);
const REMINDER: Duration = Duration::from_secs(30);

/// A waiting broker.
#[derive(Clone, Debug)]
struct Member {
    primary: bool,
    group: String,
    address: String,
    /// The address of its peer, if the configuration names only one other broker.
    peer: Option<String>,
    claim: Traces,
}

impl Member {
    fn line(&self) -> String {
        let json = json!({
            "primary": self.primary,
            "group": self.group,
            "address": self.address,
            "peer": self.peer,
            "claim": self.claim.to_json(),
        });
        format!("{json}\n")
    }

    async fn read(socket: &mut Socket) -> Option<Self> {
        let mut line = String::new();
        let mut reader = BufReader::new(socket.take(LINE_MAX));
        reader.read_line(&mut line).await.ok()?;
        let json: Value = serde_json::from_str(&line).ok()?;
        Some(Self {
            primary: json["primary"].as_bool()?,
            group: json["group"].as_str()?.to_owned(),
            address: json["address"].as_str()?.to_owned(),
            peer: json["peer"].as_str().map(str::to_owned),
            claim: Traces::from_json(&json["claim"])?,
        })
    }

    fn names(&self, address: &str) -> bool {
        self.peer.as_deref() == Some(address)
    }

    /// Whether `other`, which has no node id, can only be the replica of this broker.
    fn accepts_unnamed(&self, other: &Self) -> bool {
        let is_only_node = !self.claim.activity.has_members && !other.claim.activity.has_members;
        other.claim.node.is_none()
            && (self.names(&other.address) || !self.group.is_empty() || is_only_node)
    }

    /// What follows from meeting another waiting broker; `None` if it is not the peer. Both come to the same result.
    fn meet(&self, other: &Self) -> Option<io::Result<Decision>> {
        let is_opposite = self.primary != other.primary && self.group == other.group;
        let address = &other.address;
        let is_peer = match (self.claim.node, other.claim.node) {
            (Some(own), Some(theirs)) if own == theirs => self.address != *address || is_opposite,
            (Some(_), Some(_))
                if is_opposite && self.names(address) && other.names(&self.address) =>
            {
                return Some(Err(io::Error::other(format!(
                    "Artemis's data here and that of the peer {address} have different node ids. {CHOOSE}"
                ))));
            }
            (Some(_), Some(_)) => false,
            // A replica that was killed has no node id, and must not be taken for that of another node.
            _ => is_opposite && (self.accepts_unnamed(other) || other.accepts_unnamed(self)),
        };
        if !is_peer {
            return None;
        }
        let is_first = (self.primary, &self.address) > (other.primary, &other.address);
        let node = self.claim.node.or(other.claim.node).unwrap_or(NodeId::NONE);
        Some(match self.claim.is_later_than(&other.claim, is_first) {
            Ok(true) => Ok(Decision::Import(format!(
                "This broker was active after its peer {address}."
            ))),
            Ok(false) => Ok(Decision::Replicate(
                node,
                format!("The peer {address} was active last."),
            )),
            Err(why) => Err(io::Error::other(format!(
                "cannot tell whether this broker or its peer {address} has the later data: {why}. Artemis's logs show which \
                 was active last. {CHOOSE}"
            ))),
        })
    }

    /// What follows from the `Hello` of a running broker; `None` if it is not the peer, or is still starting.
    fn meet_running(&self, hello: &Hello) -> Option<io::Result<Decision>> {
        let address = &hello.address;
        let is_opposite = hello.primary != self.primary && *hello.group == self.group;
        let is_named = is_opposite && self.names(address);
        let has_data = hello.end.0 > 0 && hello.role != PeerRole::Busy;
        let is_blank = hello.end.0 == 0 && hello.history.is_empty() && hello.role == PeerRole::Idle;
        let serves = |node| {
            Ok(Decision::Replicate(
                node,
                format!("The peer {address} already has this node's data in Hind."),
            ))
        };
        Some(match (self.claim.node, hello.node.filter(|_| has_data)) {
            (Some(own), Some(node)) if own == node => serves(node),
            (None, Some(node)) if is_named || is_opposite && !self.group.is_empty() => serves(node),
            (Some(own), Some(node)) if is_named => Err(io::Error::other(format!(
                "the peer {address} runs as node {node}, but Artemis's data here is that of node {own}. If the peer has \
                 started empty, stop it and move its data away. {CHOOSE}"
            ))),
            _ if !is_named || !is_blank => return None,
            _ if self.claim.node.is_some() && self.claim.activity.last >= self.claim.moved_away => {
                Ok(Decision::Import(format!(
                    "The peer {address} has no data to import."
                )))
            }
            _ => Err(io::Error::other(format!(
                "the peer {address} has no data, and Artemis's data here is that of a replica, which may be incomplete. {CHOOSE}"
            ))),
        })
    }
}

/// What the tasks of a rendezvous share.
struct Meeting {
    own: Member,
    greeting: Greeting,
    dialer: Dialer,
    throttle: SharedThrottle,
    outcomes: mpsc::UnboundedSender<io::Result<Decision>>,
}

impl Meeting {
    fn report(&self, outcome: Option<io::Result<Decision>>) {
        // Only the first outcome is awaited.
        let _ = outcome.map(|it| self.outcomes.send(it));
    }

    async fn accept(self: Arc<Self>, listener: TcpListener, tls: Option<Arc<hind_tls::Server>>) {
        let permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        while let Ok(permit) = Arc::clone(&permits).acquire_owned().await {
            let Ok((tcp, remote)) = listener.accept().await else {
                sleep(PAUSE).await;
                continue;
            };
            let (meeting, tls) = (Arc::clone(&self), tls.clone());
            tokio::spawn(timeout(TIMEOUT, async move {
                let _permit = permit;
                let socket = match &tls {
                    Some(tls) => socket::tls::accept(tls, tcp, remote).await.ok()?,
                    None => Socket::Plain(tcp),
                };
                meeting.report(meeting.respond(socket).await);
                Some(())
            }));
        }
    }

    async fn respond(&self, mut socket: Socket) -> Option<io::Result<Decision>> {
        let mut read = BytesMut::new();
        let has_proof = loop {
            match Opening::take(&mut read) {
                Some(has_proof) => break has_proof,
                None => socket.read_buf(&mut read).await.ok().filter(|it| *it > 0)?,
            };
        };
        if has_proof {
            let login = self.dialer.cluster_login()?;
            member_proof::verify(&mut socket, &login.secret, &self.throttle, |it| {
                login.is_own(it)
            })
            .await?;
        }
        let greeting = hind_connections::peer::greeting(&mut socket, &mut read).await?;
        if !has_proof && greeting != self.greeting {
            send(&mut socket, &answer(false)).await?;
            return None;
        }
        send(&mut socket, &[MAGIC, self.own.line().as_bytes()].concat()).await?;
        self.own.meet(&Member::read(&mut socket).await?)
    }

    /// Dials the addresses of a group. Meeting itself at one of them has no outcome for this broker.
    async fn follow(self: Arc<Self>, mut lookup: Lookup) {
        let (mut known, mut tasks) = (BTreeSet::new(), JoinSet::new());
        while let Some(addresses) = lookup.addresses().await {
            for address in addresses {
                if known.len() < LISTED_MAX && known.insert(address.clone()) {
                    tasks.spawn(Arc::clone(&self).keep_dialling(address));
                }
            }
        }
    }

    async fn keep_dialling(self: Arc<Self>, address: String) {
        loop {
            // The resolver logs a failure, and the connection then fails too.
            let _ = self.dialer.resolver().resolve(&address).await;
            self.report(timeout(TIMEOUT, self.dial(&address)).await.ok().flatten());
            sleep(PAUSE).await;
        }
    }

    async fn dial(&self, address: &str) -> Option<io::Result<Decision>> {
        let dialled = self.dialer.connect_as(address, &self.greeting).await.ok()?;
        let (greeting, mut socket) = (dialled.greeting(&self.greeting), dialled.socket);
        send(&mut socket, &greeting.encode()).await?;
        let mut answer = [0; ANSWER];
        socket.read_exact(&mut answer).await.ok()?;
        if answer == *MAGIC {
            let other = Member::read(&mut socket).await?;
            send(&mut socket, self.own.line().as_bytes()).await?;
            return self.own.meet(&other);
        }
        if !is_welcome(&answer).ok()? {
            let text = format!(
                "the peer {address} refuses this broker's cluster-user and cluster-password; set the same on both"
            );
            return self.own.names(address).then(|| Err(io::Error::other(text)));
        }
        let mut input = BytesMut::new();
        loop {
            match decode(&mut input).ok()? {
                Some(Message::Hello(hello)) => return self.own.meet_running(&hello),
                Some(_) => {}
                None if socket.read_buf(&mut input).await.ok()? == 0 => return None,
                None => {}
            }
        }
    }
}

async fn send(socket: &mut Socket, bytes: &[u8]) -> Option<()> {
    socket.write_all(bytes).await.ok()?;
    socket.flush().await.ok()
}

/// Waits for the peer, without a time limit. The runtime must be dropped afterwards, which ends the remaining connections.
///
/// # Errors
/// The port cannot be opened, or the two copies do not show which is to be imported.
pub(super) async fn ask_peer(
    settings: &Settings,
    options: &BrokerOptions,
    pair: &PairSettings,
    claim: Traces,
) -> io::Result<Decision> {
    let peers = options.peers.as_ref();
    let listed = options.cluster.iter().flat_map(|it| &it.dial);
    let mut addresses: BTreeSet<String> = listed.cloned().collect();
    addresses.remove(&*pair.address);
    let (outcomes, mut outcome) = mpsc::unbounded_channel();
    let meeting = Arc::new(Meeting {
        own: Member {
            primary: pair.primary,
            group: pair.group.to_string(),
            address: pair.address.to_string(),
            peer: addresses.first().filter(|_| addresses.len() == 1).cloned(),
            claim,
        },
        greeting: peers.map(|it| it.greeting.clone()).unwrap_or_default(),
        dialer: options.dialer.clone(),
        throttle: SharedThrottle::default(),
        outcomes,
    });
    let mut tasks = JoinSet::new();
    for (listener, tls) in listen(options, &pair.address)? {
        tasks.spawn(Arc::clone(&meeting).accept(listener, tls));
    }
    for address in &addresses {
        tasks.spawn(Arc::clone(&meeting).keep_dialling(address.clone()));
    }
    let (name, newcomer) = (discovery::broadcast_name(), Arc::new(Notify::new()));
    for group in peers.iter().flat_map(|it| &it.announce) {
        tasks.spawn(discovery::announce(
            group.clone(),
            name.clone(),
            Arc::clone(&newcomer),
        ));
    }
    let (found, mut discovered) = mpsc::channel(CONNECTIONS_MAX);
    if let Some(group) = peers.and_then(|it| it.discover.clone()) {
        tasks.spawn(discovery::listen(group, name, move |_, address| {
            drop(found.try_send(address))
        }));
    }
    lookup::announce(&options.dialer);
    for connection in &settings.cluster.connections {
        if let Peers::Resolved(group) = &connection.peers {
            tasks.spawn(Arc::clone(&meeting).follow(Lookup::start(group, &options.dialer)));
        }
    }
    let mut reminder = tokio::time::interval(REMINDER);
    loop {
        tokio::select! {
            Some(outcome) = outcome.recv() => return outcome,
            Some(address) = discovered.recv() => {
                meeting.dialer.note_discovered(&address);
                if addresses.len() < CONNECTIONS_MAX && addresses.insert(address.clone()) {
                    tasks.spawn(Arc::clone(&meeting).keep_dialling(address));
                }
            }
            _ = reminder.tick() => import::AWAITING_PEER.log(format!(
                "Waiting for the other broker of this pair, to learn which has the later Artemis data. Start it with Hind \
                 too. If it cannot be started or found: {CHOOSE}."
            )),
        }
    }
}

/// Opens the acceptors with the port of this broker's connector, or all if that port is mapped to another.
fn listen(
    options: &BrokerOptions,
    address: &str,
) -> io::Result<Vec<(TcpListener, Option<Arc<hind_tls::Server>>)>> {
    let is_named = |port: u16| address.ends_with(&format!(":{port}"));
    let is_mapped = !options.acceptors.iter().any(|it| is_named(it.port));
    let usable = options
        .acceptors
        .iter()
        .filter(|it| it.closed_reason.is_none());
    let mut listeners = Vec::new();
    for acceptor in usable.filter(|it| is_mapped || is_named(it.port)) {
        for host in &acceptor.hosts {
            let port = acceptor.port;
            let bound = binding::bind(acceptor, host).map_err(|error| {
                io::Error::other(format!("cannot listen at {host}:{port} for the peer: {error}. Stop Artemis if it is running"))
            })?;
            listeners.extend(bound.into_iter().map(|it| (it.0, acceptor.tls.clone())));
        }
    }
    Ok(listeners)
}
