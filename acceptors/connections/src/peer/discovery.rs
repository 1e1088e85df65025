// SPDX-License-Identifier: Apache-2.0
//! Discovery by UDP multicast: `<broadcast-group>` and `<discovery-group>`.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hind_core::cluster::connector_address;
use hind_core::codec::TransportConfiguration;
use hind_core::codec::announcement::Announcement;
use hind_ha::cluster::{BroadcastGroup, DiscoveryGroup, UdpGroup};
use hind_logging::catalogue::peers;
use hind_system::entropy;
use socket2::{Domain, Socket, Type};
use tokio::net::UdpSocket;
use tokio::sync::{Notify, watch};

/// The pause before a retry after a socket error.
const PAUSE: Duration = Duration::from_secs(5);
/// No datagram is longer.
const DATAGRAM_MAX: usize = 65_536;

/// A new name for a broker's announcements, by which it tells its own from those of others.
#[doc(hidden)]
pub fn broadcast_name() -> String {
    // A node without randomness does not start at all.
    format!("{:032x}", entropy::node_seed().unwrap_or_default())
}

/// Which broadcast groups announce this broker, and under which node id.
#[derive(Debug, Default)]
#[doc(hidden)]
pub struct Broadcasts(watch::Sender<Announcing>);

#[derive(Debug, Default)]
struct Announcing {
    /// The groups that an operator has stopped.
    stopped: BTreeSet<Arc<str>>,
    /// Known once the broker serves. Until then the name of the run stands for it.
    node_id: Option<Arc<str>>,
    /// Nothing is announced without the node id.
    awaits_node_id: bool,
}

impl Broadcasts {
    /// Runs [`announce`] in a task, whenever the group is not stopped.
    #[doc(hidden)]
    pub fn spawn(&self, group: BroadcastGroup, me: String, newcomer: Arc<Notify>) {
        let state = self.0.clone();
        tokio::spawn(async move {
            let mut changes = state.subscribe();
            loop {
                let (is_on, node_id) = {
                    let state = changes.borrow_and_update();
                    let is_held = state.awaits_node_id && state.node_id.is_none();
                    let is_on = !is_held && !state.stopped.contains(group.name.as_str());
                    (is_on, state.node_id.as_deref().unwrap_or(&me).to_owned())
                };
                tokio::select! {
                    () = announce_node(&group, node_id, me.clone(), &newcomer), if is_on => {}
                    _ = changes.changed() => {}
                }
            }
        });
    }

    /// Starts or stops a group.
    #[doc(hidden)]
    pub fn switch(&self, name: Arc<str>, is_started: bool) {
        self.0.send_if_modified(|state| match is_started {
            true => state.stopped.remove(&name),
            false => state.stopped.insert(name),
        });
    }

    /// Holds the announcements back until [`Broadcasts::set_node_id`]. That suits a broker which no peer has to find.
    #[doc(hidden)]
    pub fn await_node_id(&self) {
        self.0.send_modify(|state| state.awaits_node_id = true);
    }

    /// Announces this node id from now on. The connection routers of Artemis hash and cache the id that they hear.
    #[doc(hidden)]
    pub fn set_node_id(&self, node_id: Arc<str>) {
        self.0.send_modify(|state| state.node_id = Some(node_id));
    }
}

/// Announces this broker periodically, and at once when `newcomer` is notified. `me` is unique to this run.
pub async fn announce(group: BroadcastGroup, me: String, newcomer: Arc<Notify>) {
    announce_node(&group, me.clone(), me, &newcomer).await;
}

async fn announce_node(group: &BroadcastGroup, node_id: String, me: String, newcomer: &Notify) {
    let connectors = group.connectors.iter().map(|connector| {
        TransportConfiguration::tcp(&connector.name, &connector.host, connector.port)
    });
    let announcement = Announcement {
        node_id,
        run: me,
        connectors: connectors.collect(),
    };
    let datagram = announcement.encode();
    let mut is_logged = false;
    loop {
        if let Err(error) = broadcast(group, &datagram, newcomer).await
            && !std::mem::replace(&mut is_logged, true)
        {
            peers::BROADCAST_FAILED.log(format!(
                "unable to start broadcast group {} ({}:{}): {error}. Other brokers cannot discover this one until a \
                 retry succeeds; check the group's addresses and the multicast route.",
                group.name, group.udp.address, group.udp.port
            ));
        }
        tokio::time::sleep(PAUSE).await;
    }
}

async fn broadcast(group: &BroadcastGroup, datagram: &Bytes, newcomer: &Notify) -> io::Result<()> {
    /// Limits the rate at which a flood of new names is answered.
    const INTERVAL_MIN: Duration = Duration::from_millis(50);
    let socket = sender(&group.udp)?;
    let to = SocketAddr::new(group.udp.address, group.udp.port);
    loop {
        socket.send_to(datagram, to).await?;
        tokio::time::sleep(INTERVAL_MIN.min(group.broadcast_period)).await;
        let _ = tokio::time::timeout(group.broadcast_period, newcomer.notified()).await;
    }
}

/// Calls `found` for every announcement except those of `me`, with the sender's name, which changes at each start, and its
/// address (`host:port`).
pub async fn listen(group: DiscoveryGroup, me: String, found: impl Fn(&str, String) + Send) {
    let mut is_logged = false;
    loop {
        if let Err(error) = receive(&group.udp, &me, &found).await
            && !std::mem::replace(&mut is_logged, true)
        {
            peers::DISCOVERY_FAILED.log(format!(
                "error receiving packet in discovery group {} ({}:{}): {error}. No brokers are discovered until a retry \
                 succeeds; check the group's addresses and the multicast route.",
                group.name, group.udp.address, group.udp.port
            ));
        }
        tokio::time::sleep(PAUSE).await;
    }
}

async fn receive(
    group: &UdpGroup,
    me: &str,
    found: &(impl Fn(&str, String) + Send),
) -> io::Result<()> {
    let socket = listener(group)?;
    let mut buffer = vec![0; DATAGRAM_MAX];
    loop {
        let (length, _) = socket.recv_from(&mut buffer).await?;
        let datagram = Bytes::copy_from_slice(&buffer[..length]);
        // Other datagrams in the group are ignored.
        if let Ok(announcement) = Announcement::decode(&datagram)
            && announcement.run != me
        {
            let connectors = announcement.connectors.iter();
            let addresses = connectors.filter_map(connector_address);
            addresses.for_each(|address| found(&announcement.run, address));
        }
    }
}

/// The interface to use; `None`: as the system chooses.
fn interface(group: &UdpGroup) -> io::Result<Option<IpAddr>> {
    let Some(text) = &group.local_bind_address else {
        return Ok(None);
    };
    let invalid = |error| io::Error::other(format!("local-bind-address {text:?}: {error}"));
    text.parse().map(Some).map_err(invalid)
}

fn sender(group: &UdpGroup) -> io::Result<UdpSocket> {
    let any = match group.address {
        IpAddr::V4(_) => IpAddr::V4(Ipv4Addr::UNSPECIFIED),
        IpAddr::V6(_) => IpAddr::V6(Ipv6Addr::UNSPECIFIED),
    };
    let interface = interface(group)?;
    let from = SocketAddr::new(interface.unwrap_or(any), group.local_bind_port.unwrap_or(0));
    let socket = socket(from)?;
    if let Some(IpAddr::V4(interface)) = interface {
        socket.set_multicast_if_v4(&interface)?;
    }
    UdpSocket::from_std(socket.into())
}

fn listener(group: &UdpGroup) -> io::Result<UdpSocket> {
    // Binding to the group's address filters out other datagrams to the port.
    let socket = socket(SocketAddr::new(group.address, group.port))?;
    match (group.address, interface(group)?) {
        (IpAddr::V4(address), Some(IpAddr::V4(interface))) => {
            socket.join_multicast_v4(&address, &interface)?;
        }
        (IpAddr::V4(address), _) => socket.join_multicast_v4(&address, &Ipv4Addr::UNSPECIFIED)?,
        (IpAddr::V6(address), _) => socket.join_multicast_v6(&address, 0)?,
    }
    UdpSocket::from_std(socket.into())
}

/// Several brokers of one machine may use the same group.
fn socket(address: SocketAddr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::DGRAM, None)?;
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    Ok(socket)
}
