// SPDX-License-Identifier: Apache-2.0
//! Opens and closes the acceptors' ports as the broker becomes passive or active.

use std::time::Duration;

use hind_connections::acceptor::registry::ActiveAt;
use hind_ha::input::{Input, Operation};
use hind_logging::line::Line;
use tokio::time::Instant;

use super::Supervisor;

/// How long a broker of a pair that has become active waits for an address. The former active broker may still hold the port,
/// or a floating address may not have moved yet.
const BIND_TIMEOUT: Duration = Duration::from_secs(10);
const BIND_RETRY_INTERVAL: Duration = Duration::from_millis(20);
/// How long the acceptors wait for the first measurement of the free disk space.
const SCAN_TIMEOUT: Duration = Duration::from_secs(2);

/// The attempts of an active broker to bind its acceptors.
#[derive(Debug)]
pub(super) struct Binding {
    pub next: Instant,
    until: Instant,
    /// The node has announced that it is active, which is logged once the acceptors are open.
    pub announces: bool,
}

impl Supervisor {
    /// Opens the acceptors of a passive broker.
    pub(super) async fn open_to_peers(&mut self) {
        self.report_to_node().await;
        self.binding = None;
        self.context.serves.send_replace(false);
        self.acceptors.stand_by();
        self.adjust_ports().await;
        self.context.peers.set_passive(true);
        self.disks.fill_pool();
    }

    /// Opens all acceptors to clients, now or as soon as their addresses are available.
    pub(super) async fn open_to_clients(&mut self) {
        self.report_to_node().await;
        self.routers.start();
        let now = Instant::now();
        let timeout = match self.has_peer() {
            true => BIND_TIMEOUT,
            false => Duration::ZERO,
        };
        self.binding = Some(Binding {
            next: now,
            until: now + timeout,
            announces: false,
        });
        if self.store_calls.is_idle() {
            self.bind_for_clients().await;
        }
        self.disks.fill_pool();
    }

    async fn report_to_node(&mut self) {
        // The node ignores measurements until it serves, and needs one before the first producer.
        let _ = tokio::time::timeout(SCAN_TIMEOUT, self.disks.scan.scan()).await;
        // A node that has rejoined its pair has a new engine.
        self.reported = None;
        self.report_state();
    }

    /// Makes one attempt to bind all acceptors.
    pub(super) async fn bind_for_clients(&mut self) {
        let Some(binding) = self.binding.take() else {
            return;
        };
        match self.acceptors.open() {
            Ok(lines) => {
                self.context.serves.send_replace(true);
                self.context.peers.set_passive(false);
                if let Some(node_id) = self.context.node_id.get() {
                    self.context.peers.broadcasts.set_node_id(node_id.clone());
                }
                self.coordinators.begin();
                lines.iter().for_each(Line::log);
            }
            Err(_) if Instant::now() < binding.until => {
                let next = Instant::now() + BIND_RETRY_INTERVAL;
                self.binding = Some(Binding { next, ..binding });
                // A8: the peer takes a closed port for a dead process, so the available addresses are bound meanwhile.
                return self.listen(true).await;
            }
            Err(line) => self.fail_to_bind(line),
        }
        self.publish_acceptors();
        if binding.announces {
            self.announce_active();
        }
    }

    /// Opens or closes the acceptors that are closed on a passive broker.
    pub(super) async fn listen(&mut self, listens: bool) {
        self.acceptors.listen(listens);
        self.adjust_ports().await;
        self.show_listening(listens);
    }

    /// Makes those acceptors listen that should, given where the active broker is.
    pub(super) async fn adjust_ports(&mut self) {
        if self.failed {
            return;
        }
        match self.acceptors.adjust(self.active_at()).await {
            Ok(lines) => lines.iter().for_each(Line::log),
            Err(line) => self.fail_to_bind(line),
        }
        self.publish_acceptors();
    }

    fn active_at(&self) -> ActiveAt {
        let (turn, peers) = (&self.context.turn, &self.context.peers);
        let topology = turn.topology().unwrap_or_default();
        match &topology.active {
            _ if topology.is_here => ActiveAt::Here,
            None => ActiveAt::Unknown,
            active if *active != turn.pair_address => ActiveAt::OtherAddress,
            // Two hosts may announce the same name, such as `localhost`. The replica must not close its ports for that.
            Some(own) if peers.is_configured() && !peers.has_local_link_to(own) => {
                ActiveAt::Unknown
            }
            Some(_) => ActiveAt::OwnAddress,
        }
    }

    fn fail_to_bind(&mut self, line: Line) {
        line.log();
        self.monitor.failure.get_or_init(|| line.text);
        self.failed = true;
        self.binding = None;
        self.context.turn.submit(Input::Operator(Operation::Stop));
    }
}
