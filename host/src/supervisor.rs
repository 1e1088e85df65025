// SPDX-License-Identifier: Apache-2.0
//! The supervisor of a running broker: acceptors, log lines, signals, marker files, disk usage and slow turns.

pub mod analyzer;
mod archive;
mod certificates;
pub(crate) mod management;
pub(crate) mod monitor;
mod ports;
pub(crate) mod stalls;
pub(crate) mod state_report;
mod store;
pub(crate) mod trim;
pub mod watchdog;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hind_arbiters::{ArbiterClient, Coordinators};
use hind_connections::acceptor::registry::Acceptors;
use hind_connections::acceptor::tls;
use hind_connections::connection::SharedContext;
use hind_connections::deferred::{DeferredEffect, DeferredEffects};
use hind_connections::outgoing::Outgoing;
use hind_connections::outgoing::searches::Searches;
use hind_disk::store_lock::StoreLock;
use hind_engine::management::drift::FileReport;
use hind_engine::management::facts::LockState;
use hind_engine::management::host::HostState;
use hind_engine::notice::Notice;
use hind_engine::notice::scale_down::ScaleDownEvent;
use hind_ha::effect::HostCommand;
use hind_ha::input::{Input, Operation};
use hind_ha::pair::HaEvent;
use hind_logging::catalogue::{log_files, server};
use hind_logging::line::Line;
use hind_logging::lines::{self, Announcer};
use hind_logging::pair_lines;
use hind_model::security::rates::Throttling;
use hind_routers::ConnectionRouters;
use hind_startup::disks::Disks;
use hind_startup::options::{AcceptorOptions, BrokerOptions};
use hind_startup::{assembly, sites};
use hind_system::allocator;
use hind_system::markers::Marker;
use hind_system::signals::Signals;
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::MissedTickBehavior;
use tokio_util::task::TaskTracker;

use crate::supervisor::monitor::BrokerMonitor;
use crate::supervisor::ports::Binding;
use crate::supervisor::store::StoreCalls;
use crate::supervisor::watchdog::Watchdog;

pub use hind_connections::deferred;
pub use hind_startup::network;
pub use hind_system::{markers, restarts};

/// How long a stop waits for the connections to read their sockets.
const INPUT_TIMEOUT: Duration = Duration::from_millis(250);

/// How a broker ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Ending {
    /// It stopped in order.
    Stopped,
    /// It has become passive, and must be started again as if its process were new.
    Again,
    /// It stopped in order because the network check failed, and must be started again when the check passes.
    CutOff,
    /// It stopped after a failure, which the log names.
    Failed,
    /// It stopped at once, because the marker file `KILL_ME` appeared.
    Killed,
}

/// Carries out the deferred effects of turns, and watches the process.
#[derive(Debug)]
pub struct Supervisor {
    options: BrokerOptions,
    context: Arc<SharedContext>,
    acceptors: Acceptors,
    /// The node is active, and an acceptor's address is not available yet.
    binding: Option<Binding>,
    coordinators: Coordinators,
    pub(crate) connections: TaskTracker,
    outgoing: Outgoing,
    searches: Searches,
    pub(crate) routers: Arc<ConnectionRouters>,
    announcer: Announcer,
    watchdog: Watchdog,
    pub(crate) monitor: Arc<BrokerMonitor>,
    disks: Arc<Disks>,
    arbiter: Option<ArbiterClient>,
    store: Option<Arc<StoreLock>>,
    store_calls: StoreCalls,
    addresses: watch::Sender<Vec<(String, SocketAddr)>>,
    began: Instant,
    failed: bool,
    /// A backup has taken over, which is logged once its acceptors are open.
    takes_over: bool,
    /// Producers are blocked by the disk, so it is measured more often than `disk-scan-period`.
    is_disk_full: bool,
    /// The broker is stopping only because the network check failed.
    is_network_unhealthy: bool,
    /// The node is scaling down. It has time limits of its own, and that of a stop begins afterwards.
    is_scaling_down: bool,
    /// Notified when a graceful shutdown has no clients left, or has timed out.
    drained: Arc<Notify>,
    /// The queue that [`Supervisor::run`] serves.
    deferred: Arc<DeferredEffects>,
    /// The state that the node has last been given.
    reported: Option<HostState>,
    reported_files: Option<Arc<FileReport>>,
    reported_throttling: Throttling,
    reported_findings: hind_model::finding::HostFindings,
    /// The archive that `hind backup` is reading.
    archive: Option<Arc<archive::Running>>,
    reported_certificates: certificates::Reported,
}

impl Supervisor {
    /// Nothing happens before [`Supervisor::run`]. The addresses of the acceptors are sent to `addresses` when they open.
    pub fn new(
        mut options: BrokerOptions,
        context: Arc<SharedContext>,
        (disks, store): (Arc<Disks>, Option<Arc<StoreLock>>),
        addresses: watch::Sender<Vec<(String, SocketAddr)>>,
        began: Instant,
    ) -> Self {
        let connections = TaskTracker::new();
        let acceptors = std::mem::take(&mut options.acceptors);
        if let Some(directory) = &options.marker_directory {
            restarts::discard_stale_marker(directory);
        }
        if options.journal.is_none() {
            options.disk_scan_period = None;
        }
        let arbiter = options.arbiter.as_ref();
        Self {
            arbiter: arbiter.map(|it| {
                let vote_server = context.vote_server.get();
                ArbiterClient::open_beside(it, &options.dialer, &context.turn, vote_server)
            }),
            acceptors: Acceptors::new(acceptors, &context, &connections),
            binding: None,
            coordinators: Coordinators::default(),
            outgoing: Outgoing::new(&context, assembly::outgoing(&options), sites::machine),
            searches: Searches::default(),
            routers: Arc::new(ConnectionRouters::new(&context)),
            announcer: Announcer {
                name: options.name.clone(),
                version: options.version.clone(),
                node_id: String::new(),
                disk: None,
            },
            connections,
            watchdog: Watchdog::default(),
            monitor: Arc::new(BrokerMonitor::new(&options, &context, &disks)),
            options,
            context,
            disks,
            store,
            store_calls: StoreCalls::default(),
            addresses,
            began,
            failed: false,
            takes_over: false,
            is_disk_full: false,
            is_network_unhealthy: false,
            is_scaling_down: false,
            drained: Arc::default(),
            deferred: Arc::default(),
            reported: None,
            archive: None,
            reported_files: None,
            reported_throttling: Throttling::default(),
            reported_findings: hind_model::finding::HostFindings::default(),
            reported_certificates: Vec::new(),
        }
    }

    /// Runs until the broker ends.
    pub async fn run(
        mut self,
        deferred: &Arc<DeferredEffects>,
        mut signals: Option<Signals>,
        mut stopping: mpsc::UnboundedReceiver<()>,
    ) -> Ending {
        self.deferred = Arc::clone(deferred);
        let coordinators = std::mem::take(&mut self.options.coordinators);
        self.coordinators = Coordinators::new(coordinators, deferred);
        let mut marker = std::pin::pin!(self.next_marker());
        let mut store_outcomes = self.store_calls.outcomes();
        let mut scan = every(self.options.disk_scan_period);
        let mut watch = every(Some(watchdog::PERIOD));
        let mut stop_deadline = None;
        let check = self.options.network_check.clone();
        let mut unhealthy = std::pin::pin!(hind_network_check::until_unhealthy(check));
        let drained = Arc::clone(&self.drained);
        let disks = Arc::clone(&self.disks);
        let mut topology = self.context.turn.watch_topology();
        let ending = loop {
            tokio::select! {
                effect = deferred.next() => {
                    let was_scaling_down = self.is_scaling_down;
                    if let Some(ending) = self.carry_out(effect).await {
                        break ending;
                    }
                    if was_scaling_down && let Some(deadline) = &mut stop_deadline {
                        *deadline = tokio::time::Instant::now() + self.options.stop_timeout;
                    }
                }
                Ok(()) = topology.changed(), if self.has_peer() => self.adjust_ports().await,
                () = until(self.binding.as_ref().map(|it| it.next)), if self.store_calls.is_idle() => self.bind_for_clients().await,
                Some(outcome) = store_outcomes.recv() => self.handle_store_outcome(outcome),
                _ = tick(&mut watch) => self.watch(),
                _ = tick(&mut scan) => self.scan(),
                () = disks.space.changed() => self.scan(),
                found = &mut marker => {
                    marker.set(self.next_marker());
                    match found {
                        Marker::Kill => return Ending::Killed,
                        Marker::Stop => self.request_stop(&mut stop_deadline).await,
                        Marker::Activate => self.context.turn.submit(Input::Operator(Operation::Force)),
                        Marker::GiveUpFiles => self.context.turn.submit(Input::GiveUpFiles),
                    }
                }
                () = Signals::next_reporting(&mut signals, || self.state()) => self.request_stop(&mut stop_deadline).await,
                Some(()) = stopping.recv() => self.request_stop(&mut stop_deadline).await,
                () = drained.notified() => self.request_stop(&mut stop_deadline).await,
                () = &mut unhealthy, if stop_deadline.is_none() => {
                    hind_network_check::log_unhealthy(&self.options.name);
                    self.options.patience = None;
                    self.request_stop(&mut stop_deadline).await;
                    self.is_network_unhealthy = true;
                }
                () = until(stop_deadline), if !self.is_scaling_down => {
                    server::STOP_TIMED_OUT.log(format!(
                        "The orderly stop did not complete within {:?}, so the broker exits now. Check whether the disk responds.",
                        self.options.stop_timeout
                    ));
                    break Ending::Failed;
                }
            }
        };
        self.shut_down(ending).await;
        match ending {
            _ if self.failed => Ending::Failed,
            Ending::Stopped if self.is_network_unhealthy => Ending::CutOff,
            // The node asked for the restart before it learned of the request to stop.
            Ending::Again if stop_deadline.is_some() && !self.is_network_unhealthy => {
                Ending::Stopped
            }
            ending => ending,
        }
    }

    /// Carries out one effect. `Some` if it ends the broker.
    async fn carry_out(&mut self, effect: DeferredEffect) -> Option<Ending> {
        match effect {
            DeferredEffect::Notice(Notice::Active) => self.announce_active(),
            DeferredEffect::Notice(notice @ Notice::ScaleDown(ScaleDownEvent::Began)) => {
                self.is_scaling_down = true;
                self.notice(notice);
                self.turn_clients_away().await;
                self.publish_acceptors();
            }
            DeferredEffect::Notice(notice) => self.notice(notice),
            DeferredEffect::Lost(lines) => {
                log_files::LINES_DROPPED.log(format!(
                    "Dropped {lines} log lines: events occurred faster than they could be logged. No message is affected."
                ));
            }
            DeferredEffect::Turning(HaEvent::BackupServes) => self.takes_over = true,
            // Scripts wait for these lines, and this broker is about to exit.
            DeferredEffect::Turning(
                HaEvent::StandsBy | HaEvent::InSync | HaEvent::AwaitsLock { .. },
            ) if self.failed => {}
            DeferredEffect::Turning(event @ (HaEvent::StandsBy | HaEvent::AwaitsLock { .. })) => {
                self.monitor.set_standing_by();
                self.publish_acceptors();
                self.log_ha_event(&event);
            }
            DeferredEffect::Turning(event) => self.log_ha_event(&event),
            DeferredEffect::Arbiter(asked) => {
                if let Some(arbiter) = &self.arbiter {
                    arbiter.ask(asked);
                }
            }
            DeferredEffect::Store(request) => self.handle_store_request(request),
            DeferredEffect::Door(HostCommand::Ajar) => self.open_to_peers().await,
            DeferredEffect::Door(HostCommand::Open) => self.open_to_clients().await,
            DeferredEffect::Door(HostCommand::Listen(listens)) => self.listen(listens).await,
            DeferredEffect::Door(HostCommand::TestDisk) => self.disks.scan.test(),
            DeferredEffect::Door(HostCommand::Withdraw) => self.withdraw().await,
            DeferredEffect::Door(HostCommand::Again) => return Some(Ending::Again),
            DeferredEffect::Door(HostCommand::Close) => {
                self.binding = None;
                self.context.serves.send_replace(false);
                self.outgoing.stop_serving();
                self.routers.stop();
                self.acceptors.close().await;
                self.acceptors.disconnect_after(self.options.stop_grace);
                self.monitor.set_stopping();
            }
            DeferredEffect::Door(HostCommand::Start(acceptor)) => {
                let result = self.acceptors.start(&acceptor);
                let lines = result.unwrap_or_else(|line| vec![line]);
                lines.iter().for_each(Line::log);
                self.publish_acceptors();
            }
            DeferredEffect::Door(HostCommand::Stop(acceptor)) => {
                /// Time for the reply to reach a management client that uses this very acceptor.
                const GRACE: Duration = Duration::from_millis(100);
                let line = self.acceptors.stop(&acceptor, GRACE).await;
                line.iter().for_each(Line::log);
                self.publish_acceptors();
            }
            DeferredEffect::Door(HostCommand::Lock(name, wanted)) => {
                self.coordinators.want(&name, wanted)
            }
            DeferredEffect::Door(HostCommand::Outgoing(request)) => self.outgoing.request(request),
            DeferredEffect::Door(HostCommand::Discover(searches)) => {
                self.searches.replace(searches, &self.context)
            }
            DeferredEffect::Door(HostCommand::Manage(ticket, it)) => self.manage(ticket, it),
            DeferredEffect::Door(HostCommand::Archive(command)) => self.archive(command),
            DeferredEffect::Managed(ticket, answer) => self.answer(ticket, answer),
            DeferredEffect::Rebuild(removed, added) => {
                self.reload_own_settings();
                if !(removed.is_empty() && added.is_empty()) {
                    self.replace_acceptors(&removed, added).await;
                }
            }
            DeferredEffect::Lock(name, state, done) => {
                self.apply_lock_state(&name, state).await;
                self.context.turn.submit(Input::Lock(name, state));
                // The coordinator may have ended with the broker.
                let _ = done.send(());
            }
            DeferredEffect::Door(HostCommand::Exit(true)) => return Some(Ending::Stopped),
            DeferredEffect::Door(HostCommand::Exit(false)) => return Some(Ending::Failed),
            DeferredEffect::NodeBroke => {
                server::NODE_PANICKED.log(
                    "Internal error: the broker exits. Acknowledged durable messages are in the journal. Start it again, \
                     and report the panic message on standard error as a bug."
                );
                return Some(Ending::Failed);
            }
        }
        None
    }

    fn notice(&mut self, notice: Notice) {
        match &notice {
            Notice::Identified { node_id } => {
                // The node id is announced once for each run.
                let _ = self.context.node_id.set(node_id.as_str().into());
            }
            Notice::ScaleDown(ScaleDownEvent::Done { .. } | ScaleDownEvent::Failed { .. }) => {
                self.is_scaling_down = false
            }
            Notice::DiskFull(_) => self.is_disk_full = true,
            Notice::DiskFree(_) => self.is_disk_full = false,
            _ => {}
        }
        self.announcer.disk = self.disks.scan.usage();
        self.announcer.lines(notice).iter().for_each(Line::log);
    }

    /// Logs the lines that scripts wait for before they connect, unless the acceptors could not be opened.
    fn announce_active(&mut self) {
        if let Some(binding) = &mut self.binding {
            binding.announces = true;
            return;
        }
        let takes_over = std::mem::take(&mut self.takes_over);
        if self.failed || !self.acceptors.is_open() {
            return;
        }
        if takes_over {
            self.log_ha_event(&HaEvent::BackupServes);
        }
        self.notice(Notice::Active);
        if std::env::var_os("HIND_LOG_LIVE").is_some_and(|it| it == "true") {
            // Artemis's wording before 2.32, for which Testcontainers for Go waits.
            Line::server_info("Server is now live".to_owned()).log();
        }
        allocator::trim();
    }

    fn log_ha_event(&self, event: &HaEvent) {
        let Announcer {
            version, node_id, ..
        } = &self.announcer;
        let lines = pair_lines::lines(event, version, node_id);
        lines.iter().for_each(Line::log);
    }

    fn publish_acceptors(&self) {
        let is_open = self.acceptors.is_open() && *self.context.serves.borrow();
        self.monitor.set_acceptors(self.acceptors.states(), is_open);
        self.addresses.send_replace(self.acceptors.addresses());
    }

    /// Removes and adds acceptors after a reload.
    async fn replace_acceptors(&mut self, removed: &[String], added: Vec<AcceptorOptions>) {
        for name in removed {
            let line = self.acceptors.remove(name).await;
            line.iter().for_each(Line::log);
        }
        if let Some(period) = self.options.refresh_period {
            tls::watch(&added, period);
        }
        for acceptor in added {
            let result = self
                .acceptors
                .add(acceptor, &self.context, &self.connections);
            let lines = result.unwrap_or_else(|line| vec![line]);
            lines.iter().for_each(Line::log);
        }
        self.publish_acceptors();
    }

    /// Opens the acceptors of a lock coordinator while it holds its lock, and closes them otherwise.
    async fn apply_lock_state(&mut self, name: &str, state: LockState) {
        Line::server_info(format!("Lock coordinator {name} is now {}", state.word())).log();
        for acceptor in self.acceptors.coordinated_by(name) {
            let lines = match state {
                LockState::Locked => {
                    let result = self.acceptors.start(&acceptor);
                    result.unwrap_or_else(|line| vec![line])
                }
                _ => {
                    let result = self.acceptors.stop(&acceptor, Duration::ZERO).await;
                    result.into_iter().collect()
                }
            };
            lines.iter().for_each(Line::log);
        }
        self.publish_acceptors();
    }

    async fn request_stop(&mut self, stop_deadline: &mut Option<tokio::time::Instant>) {
        self.monitor.set_stopping();
        self.is_network_unhealthy = false;
        if stop_deadline.is_some() || self.begin_graceful_shutdown().await {
            return;
        }
        *stop_deadline = Some(tokio::time::Instant::now() + self.options.stop_timeout);
        self.turn_clients_away().await;
        // Acknowledgements that have reached a socket still count. A busy producer does not hold up the stop.
        let _ = tokio::time::timeout(INPUT_TIMEOUT, self.context.turn.collect_input()).await;
        self.context.turn.submit(Input::Operator(Operation::Stop));
    }

    async fn turn_clients_away(&mut self) {
        self.binding = None;
        // Disconnected clients reconnect at once, and must not be reset in the middle of a request.
        if self.has_peer() {
            // The peer takes a closed port for a dead process, so the acceptors stay open. New clients are held until the peer
            // serves and are then redirected, or are refused when the acceptors close.
            self.context.serves.send_replace(false);
        } else {
            self.acceptors.close().await;
        }
    }

    /// Starts a graceful shutdown (`graceful-shutdown-enabled`) at the first request to stop; a second request stops at once. A
    /// broker of a pair does not wait, because its peer serves the clients.
    async fn begin_graceful_shutdown(&mut self) -> bool {
        let Some(timeout) = self.options.patience.take() else {
            return false;
        };
        if self.has_peer() {
            return false;
        }
        self.acceptors.close().await;
        self.connections.close();
        let count = self.connections.len();
        Line::server_info(format!(
            "Graceful shutdown: waiting for {count} connections to close"
        ))
        .log();
        let (connections, drained) = (self.connections.clone(), Arc::clone(&self.drained));
        tokio::spawn(async move {
            match timeout {
                // The remaining clients are disconnected.
                Some(timeout) => drop(tokio::time::timeout(timeout, connections.wait()).await),
                None => connections.wait().await,
            }
            drained.notify_one();
        });
        true
    }

    /// Whether the broker belongs to a pair, of either kind.
    fn has_peer(&self) -> bool {
        self.context.peers.is_configured() || self.store.is_some()
    }

    fn state(&self) -> String {
        let (uptime, acceptors) = (self.began.elapsed(), self.acceptors.addresses());
        state_report::state(&self.context, uptime, &acceptors, self.connections.len())
    }

    fn next_marker(&self) -> impl Future<Output = Marker> + use<> {
        let options = &self.options;
        markers::next(options.marker_directory.clone(), options.kill_allowed)
    }

    fn watch(&mut self) {
        if let Some(arbiter) = &self.arbiter {
            *self.monitor.failing_voters.lock() = arbiter.failing_voters();
        }
        self.monitor.sample_connections(
            self.context
                .next_connection
                .load(std::sync::atomic::Ordering::Relaxed),
        );
        if let Some(line) = self.watchdog.check(&self.context.turn) {
            line.log();
        }
        if self.is_disk_full {
            self.scan();
        } else if self.monitor.wants_disk_usage() {
            // Health is newer than `disk-scan-period`.
            self.disks.scan.measure_usage();
        }
        self.report_state();
    }

    fn scan(&self) {
        drop(self.disks.scan.scan());
    }

    /// Closes the acceptors, lets the connections finish, and logs the last line.
    async fn shut_down(&mut self, ending: Ending) {
        /// Time for the clients to read the broker's close frames.
        const GRACE: Duration = Duration::from_secs(2);
        self.monitor.set_stopping();
        self.acceptors.close().await;
        self.coordinators.end().await;
        if self.store.is_some() {
            // Release the store first: the peer waits for it, and the closing connections no longer need it.
            let close = || close_disks(&self.disks, self.store.as_ref(), ending);
            self.failed |= !tokio::task::block_in_place(close);
        }
        self.connections.close();
        // Connections that remain end with the process.
        let _ = tokio::time::timeout(GRACE, self.connections.wait()).await;
        lines::stopped(
            &self.options.version,
            &self.announcer.node_id,
            self.began.elapsed(),
        )
        .log();
    }
}

/// Closes the disks and leaves a shared store. Returns whether all their work has ended in order.
pub(crate) fn close_disks(
    disks: &Arc<Disks>,
    store: Option<&Arc<StoreLock>>,
    ending: Ending,
) -> bool {
    if store.is_some_and(|store| !store::finish_calls(store, disks, ending)) {
        return false;
    }
    if matches!(ending, Ending::Stopped | Ending::Failed) {
        return disks.close_unless_stalled(store.cloned());
    }
    // The next run in this process needs the locks, so it waits for a stalled disk too.
    let is_intact = disks.close(ending != Ending::Killed);
    store.inspect(|store| store.leave());
    is_intact
}

fn every(period: Option<Duration>) -> Option<tokio::time::Interval> {
    let mut interval = tokio::time::interval(period?);
    interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
    Some(interval)
}

async fn tick(interval: &mut Option<tokio::time::Interval>) {
    match interval {
        Some(interval) => {
            interval.tick().await;
        }
        None => std::future::pending().await,
    }
}

async fn until(moment: Option<tokio::time::Instant>) {
    match moment {
        Some(moment) => tokio::time::sleep_until(moment).await,
        None => std::future::pending().await,
    }
}
