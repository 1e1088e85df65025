// SPDX-License-Identifier: Apache-2.0
//! A passive broker's probe of whether its peer accepts Core clients as the active broker.

use std::time::Duration;

use bytes::BytesMut;
use hind_core::codec::{Dialect, Frame};
use hind_core::relay::ActiveBroker;
use hind_model::time::Instant;
use hind_model::topology::Topology;
use tokio::io::AsyncReadExt;
use tokio::time::timeout;

use super::Acceptor;
use super::relay::{CONNECT_TIMEOUT, send};
use crate::connection::Protocol;
use crate::socket::Socket;

/// How long a relay reuses the result of a probe.
const PROBE_VALIDITY: Duration = Duration::from_millis(500);
/// The longest answer to a probe, in bytes.
const ANSWER_MAX: usize = 64 << 10;

/// The last probe of one acceptor, and when it ended. Locked during a probe, so that concurrent clients share it.
pub(super) type LastProbe = tokio::sync::Mutex<Option<(Instant, Probed)>>;

/// The result of a probe.
#[derive(Clone, Debug, Default)]
pub(super) struct Probed {
    /// The peer's connector has answered as the active broker.
    is_active: bool,
    /// The peer's acceptor that corresponds to this one.
    counterpart: Option<ActiveBroker>,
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

    /// Probes, unless a probe has ended later than `age_max` before this call.
    async fn probe_peer(&self, topology: &Topology, age_max: Duration) -> Probed {
        let clock = &self.context.clock;
        let asked = clock.monotonic();
        let mut last = self.relays.last_probe.lock().await;
        if let Some((ended, probed)) = &*last
            && ended.after(age_max) > asked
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
        let offset = self.relays.port_offset(self.options.port, own);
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
