// SPDX-License-Identifier: Apache-2.0
//! A passive broker's probe of whether its peer accepts Core clients as the active broker.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_core::codec::{Dialect, Frame};
use hind_core::relay::ActiveBroker;
use hind_model::time::Instant;
use hind_model::topology::{Topology, host_and_port};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use super::Acceptor;
use super::options::AcceptorOptions;
use crate::connection::Protocol;
use crate::socket::Socket;

/// How long the active broker may take to accept a connection, or to answer a probe.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a relay reuses the result of a probe.
const PROBE_VALIDITY: Duration = Duration::from_millis(500);
/// The shortest pause after a probe that found no active peer, however many clients are held.
const PROBE_PAUSE: Duration = Duration::from_millis(50);
/// The longest answer to a probe, in bytes.
const ANSWER_MAX: usize = 64 << 10;

/// The probe state of one acceptor.
#[derive(Debug)]
pub(super) struct PeerProbe {
    /// The ports of the broker's acceptors that speak Core, in the order of the configuration.
    core_ports: Arc<[u16]>,
    /// The last probe, and when it ended. Locked during a probe, so that concurrent clients share it.
    last: tokio::sync::Mutex<Option<(Instant, Probed)>>,
}

impl PeerProbe {
    pub fn new(core_ports: Arc<[u16]>) -> Self {
        Self {
            core_ports,
            last: tokio::sync::Mutex::default(),
        }
    }

    /// The argument of [`PeerProbe::new`] for a broker with these acceptors.
    pub fn core_ports<'a>(all: impl Iterator<Item = &'a AcceptorOptions>) -> Arc<[u16]> {
        let speaks_core =
            |it: &&AcceptorOptions| it.protocols.iter().any(|it| it.protocol == Protocol::Core);
        all.filter(speaks_core).map(|it| it.port).collect()
    }

    /// How far `port` is above the port of the acceptor behind the broker's own connector. If no acceptor has the
    /// connector's port, it is taken to be mapped to the first one.
    fn port_offset(&self, port: u16, own_connector: Option<&str>) -> i32 {
        let announced = own_connector.and_then(host_and_port).map(|(_, port)| port);
        let listening = announced.filter(|port| self.core_ports.contains(port));
        let base = listening.or(self.core_ports.first().copied());
        i32::from(port) - i32::from(base.unwrap_or(port))
    }
}

/// The result of a probe.
#[derive(Clone, Debug, Default)]
struct Probed {
    /// The peer's connector has answered as the active broker.
    is_active: bool,
    /// The peer's acceptor that corresponds to this one.
    counterpart: Option<ActiveBroker>,
}

impl Probed {
    /// How long the result is reused for a caller that accepts one of `age_max`.
    fn validity(&self, age_max: Duration) -> Duration {
        match self.is_active {
            true => age_max,
            false => age_max.max(PROBE_PAUSE),
        }
    }
}

impl Acceptor {
    /// The counterpart of this acceptor at the peer, if the peer is active.
    pub(super) async fn active_broker(&self, topology: &Topology) -> Option<ActiveBroker> {
        self.probe_peer(topology, PROBE_VALIDITY).await.counterpart
    }

    /// Whether the target of a redirect accepts clients now.
    pub(super) async fn peer_accepts_clients(&self, topology: &Topology) -> bool {
        self.probe_peer(topology, Duration::ZERO).await.is_active
    }

    /// Connects with TLS exactly if this acceptor has it.
    pub(super) async fn connect(&self, address: &str) -> io::Result<Socket> {
        let dialer = self.context.peers.dialer();
        if self.options.tls.is_none() {
            let socket = dialer.resolver().connect(address).await?;
            socket.set_nodelay(true)?;
            return Ok(Socket::Plain(socket));
        }
        match dialer.connect(address).await? {
            socket @ Socket::Tls(_) => Ok(socket),
            _ => Err(io::ErrorKind::Unsupported.into()),
        }
    }

    /// Probes, unless the last result was still [valid](Probed::validity) at this call.
    async fn probe_peer(&self, topology: &Topology, age_max: Duration) -> Probed {
        let clock = &self.context.clock;
        let asked = clock.monotonic();
        let mut last = self.peer_probe.last.lock().await;
        if let Some((ended, probed)) = &*last
            && ended.after(probed.validity(age_max)) > asked
        {
            return probed.clone();
        }
        let mut probed = Probed::default();
        let probing = async {
            let active = self.active_peer(topology).await?;
            probed.is_active = true;
            self.counterpart(active, topology).await
        };
        probed.counterpart = timeout(CONNECT_TIMEOUT, probing).await.ok().flatten();
        *last = Some((clock.monotonic(), probed.clone()));
        probed
    }

    async fn active_peer(&self, topology: &Topology) -> Option<ActiveBroker> {
        let address = topology.failover_candidate()?;
        let socket = self.context.peers.dialer().connect(address).await.ok()?;
        probe(socket, Dialect::Artemis, &topology.node_id).await
    }

    async fn counterpart(&self, peer: ActiveBroker, topology: &Topology) -> Option<ActiveBroker> {
        let mut active = peer.or_reach(self.context.peers.dialer().reach());
        if topology.active.is_some() || active.backup.is_none() {
            // The peer may have another backup than this broker. With security it names none.
            active.backup.clone_from(&self.context.turn.pair_address);
        }
        let own = active.backup.as_deref();
        let offset = self.peer_probe.port_offset(self.options.port, own);
        if offset == 0 {
            return Some(active);
        }
        // The port is inferred, so it gets no client's credentials before it has answered for the same node.
        let active = active.with_port_offset(offset)?;
        let dialect = match self.protocols.contains(&Protocol::Core) {
            true => Dialect::Artemis,
            false => Dialect::HornetQ,
        };
        let socket = self.connect(&active.address).await.ok()?;
        probe(socket, dialect, &topology.node_id).await?;
        Some(active)
    }
}

/// The broker behind `socket`, if it is the active one of this node.
async fn probe(mut socket: Socket, dialect: Dialect, node_id: &str) -> Option<ActiveBroker> {
    send(&mut socket, &mut ActiveBroker::probe(dialect))
        .await
        .ok()?;
    let mut read = BytesMut::new();
    loop {
        if let Some(frame) = Frame::take(&mut read, ANSWER_MAX).ok()? {
            return ActiveBroker::from_answer(&frame).filter(|it| *it.node_id == *node_id);
        }
        socket.read_buf(&mut read).await.ok().filter(|it| *it > 0)?;
    }
}

/// Writes all of `bytes` and frees their memory.
pub(super) async fn send(socket: &mut Socket, bytes: &mut BytesMut) -> io::Result<()> {
    socket.write_all(&std::mem::take(bytes)).await?;
    socket.flush().await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn held_clients_share_a_refusal_but_a_redirect_needs_a_new_probe() {
        let mut probed = Probed::default();
        assert_eq!(probed.validity(Duration::ZERO), PROBE_PAUSE);
        probed.is_active = true;
        assert_eq!(probed.validity(Duration::ZERO), Duration::ZERO);
    }

    #[test]
    fn the_counterpart_of_an_acceptor_is_as_far_from_the_connector_on_both_brokers() {
        let probe = PeerProbe::new([61617, 61616].into());
        for (port, connector, offset) in [
            (61616, Some("b:61616"), 0),
            (61617, Some("b:61616"), 1),
            (5445, Some("b:61616"), 5445 - 61616),
            (61617, Some("mapped:30000"), 0),
            (61617, None, 0),
        ] {
            assert_eq!(probe.port_offset(port, connector), offset, "{port}");
        }
    }
}
