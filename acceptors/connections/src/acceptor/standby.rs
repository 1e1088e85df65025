// SPDX-License-Identifier: Apache-2.0
//! Holds and redirects the clients that connect to a passive broker.

use std::future::poll_fn;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_model::event::Event;
use hind_model::protocol::Outbound;
use hind_model::topology::Topology;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::{Acceptor, ProtocolMachine};
use crate::connection::wire::Wire;
use crate::connection::{LoginSource, Protocol, close_gracefully};
use crate::socket::Socket;
use crate::socket::outbox::Outbox;

/// The interval at which the state of the peer is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The broker that serves a client.
pub(super) enum ServedBy {
    ThisBroker,
    /// Another broker, which the topology names if it is known.
    Other(Arc<Topology>),
}

impl Acceptor {
    /// Finds out which broker serves a new client. While that is unknown the client is held briefly: redirected to a broker
    /// that has just died, it would wait longer.
    pub(super) async fn served(&self, is_core: bool, closing: &CancellationToken) -> ServedBy {
        let mut serves = self.context.serves.subscribe();
        let arrived = self.context.clock.monotonic();
        while !*serves.borrow_and_update() {
            let elsewhere = self.context.turn.served_elsewhere();
            let topology = self.context.turn.topology().unwrap_or_default();
            // The holder of a new shared store has not written the node id before it serves.
            let is_known = !topology.is_here && !topology.node_id.is_empty();
            if elsewhere.is_some_and(|asked| asked > arrived) && is_known {
                return ServedBy::Other(topology);
            }
            let hold = self.hold_time(is_core);
            if closing.is_cancelled() || self.context.clock.monotonic().since(arrived) > hold {
                return ServedBy::Other(Arc::new(topology.without_active()));
            }
            // The loop checks all three conditions again.
            tokio::select! {
                _ = serves.changed() => {}
                () = closing.cancelled() => {}
                () = tokio::time::sleep(POLL_INTERVAL) => {}
            }
        }
        ServedBy::ThisBroker
    }

    /// Holds a Core client that would be redirected, until the peer accepts clients or this broker serves. A peer that stops
    /// closes its acceptors before its replication link.
    ///
    /// Between a redirect and its next attempt, Artemis's client still applies topology updates as if it were connected to
    /// this broker. If another connection of its factory learns of a takeover then, the client keeps only the peer's address.
    pub(super) async fn hold_while_peer_refuses(&self, topology: &Topology) {
        let mut serves = self.context.serves.subscribe();
        let probing = async {
            while !self.peer_accepts_clients(topology).await {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        tokio::select! {
            _ = serves.wait_for(|serves| *serves) => {}
            _ = timeout(self.hold_time(true), probing) => {}
        }
    }

    /// How long a client is held while no broker is known to serve.
    fn hold_time(&self, is_core: bool) -> Duration {
        let turn = &self.context.turn;
        let arbiter_answers = || turn.snapshot.node().pair.and_then(|it| it.arbiter_answers);
        hold_time(is_core, turn.may_serve_soon(), arbiter_answers)
    }

    /// The topology from which a passive broker's redirect is made.
    ///
    /// An OpenWire client prefers announced addresses to those of its URL, and so loses the options that it has for them.
    /// Therefore only a client that does not find the active broker by itself is given them.
    pub(super) fn shown_topology(
        &self,
        protocol: Protocol,
        host: IpAddr,
        topology: Arc<Topology>,
    ) -> Arc<Topology> {
        let now = self.context.clock.monotonic();
        if protocol != Protocol::OpenWire
            || topology.active.is_some() && self.relays.keeps_coming_back(host, now)
        {
            return topology;
        }
        Arc::new(Topology {
            active: None,
            backup: None,
            ..(*topology).clone()
        })
    }

    /// Redirects a client by the means of its protocol, and closes the connection. The node is not involved.
    pub(super) async fn redirect(
        &self,
        client: (Wire, SocketAddr),
        machine: ProtocolMachine,
        topology: Arc<Topology>,
        read: BytesMut,
    ) {
        /// How long a client may take for its handshake and login, and to read the redirect.
        const REDIRECT_TIMEOUT: Duration = Duration::from_secs(20);
        // A client that misses the redirect reconnects by itself.
        let _ = timeout(
            REDIRECT_TIMEOUT,
            self.answer(client, machine, topology, read),
        )
        .await;
    }

    async fn answer(
        &self,
        (mut wire, peer): (Wire, SocketAddr),
        mut machine: ProtocolMachine,
        topology: Arc<Topology>,
        mut read: BytesMut,
    ) -> io::Result<()> {
        let (mut out, mut outbox) = (Outbound::default(), Outbox::default());
        let clock = self.context.clock;
        machine.event(clock.now(), Event::Topology(topology), &mut out);
        loop {
            let received = machine.receive(clock.now(), &mut read, &mut out);
            outbox.take(&mut out.bytes);
            if received.is_err() || out.close.is_some() {
                return close_gracefully(wire, outbox).await;
            }
            poll_fn(|cx| wire.poll_write(cx, &mut outbox)).await?;
            if let Some(login) = out.login.take() {
                let applicant = LoginSource {
                    throttle: &self.context.throttle,
                    checker: &self.login,
                    peer: Some(peer.ip()),
                    certificate: wire.socket().and_then(Socket::certificate).map(Arc::new),
                };
                for event in applicant.verdict(login, machine.login_proof()).await {
                    machine.event(clock.now(), event, &mut out);
                }
                continue;
            }
            read.reserve(4096);
            if poll_fn(|cx| wire.poll_read(cx, &mut read)).await? == 0 {
                return Ok(());
            }
        }
    }
}

/// `arbiter_answers` gives `None` if there is no arbiter.
fn hold_time(
    is_core: bool,
    may_serve_soon: bool,
    arbiter_answers: impl Fn() -> Option<bool>,
) -> Duration {
    Duration::from_secs(match may_serve_soon {
        // Only the peer's lock is in the way. This outlasts ZooKeeper's default session, but not the client's call timeout.
        true if is_core && arbiter_answers() == Some(true) => 20,
        true => 5,
        false => 1,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_core_client_is_held_for_20_s_and_only_while_the_lock_of_an_arbiter_expires() {
        for (is_core, may_serve_soon, arbiter_answers, seconds) in [
            (true, true, Some(true), 20),
            (false, true, Some(true), 5),
            (true, true, Some(false), 5),
            (true, true, None, 5),
            (true, false, Some(true), 1),
        ] {
            let held = hold_time(is_core, may_serve_soon, || arbiter_answers);
            assert_eq!(held, Duration::from_secs(seconds));
        }
    }
}
