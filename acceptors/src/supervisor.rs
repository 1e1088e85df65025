// SPDX-License-Identifier: Apache-2.0
//! The supervisor of a running broker: acceptors, log lines, signals, marker files, disk usage and slow turns.

pub mod analyzer;
pub mod deferred;
pub mod markers;
pub mod network;
pub(crate) mod state_report;
pub mod watchdog;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hind_engine::management::facts::LockState;
use hind_engine::notice::Notice;
use hind_ha::effect::HostCommand;
use hind_ha::input::{Input, Operation};
use hind_ha::pair::HaEvent;
use hind_ha::shared_store::{StoreEvent, StoreRequest};
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::MissedTickBehavior;
use tokio_util::task::TaskTracker;

use crate::acceptor::registry::Acceptors;
use crate::acceptor::tls;
use crate::arbiter::{ArbiterClient, Coordinators};
use crate::connection::SharedContext;
use crate::disk::store_lock::StoreLock;
use crate::logging::lines::{self, Announcer, Line};
use crate::logging::pair_lines;
use crate::network_check;
use crate::options::{AcceptorOptions, BrokerOptions};
use crate::startup::disks::Disks;
use crate::supervisor::deferred::{DeferredEffect, DeferredEffects};
use crate::supervisor::markers::Marker;
use crate::supervisor::watchdog::Watchdog;
use crate::system::allocator;
use crate::system::signals::Signals;

/// How a broker ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Ending {
    /// In order.
    Stopped,
    /// It stands by from now on, and has to be started again as if its process had just come up.
    Again,
    /// In order, because it is cut off from the network: it has to be started again when that is back.
    CutOff,
    /// Because something failed; the log says what.
    Failed,
    /// At once, because `KILL_ME` appeared.
    Killed,
}

/// Carries out the deferred effects of turns, and watches the process.
#[derive(Debug)]
pub struct Supervisor {
    options: BrokerOptions,
    context: Arc<SharedContext>,
    acceptors: Acceptors,
    coordinators: Coordinators,
    connections: TaskTracker,
    announcer: Announcer,
    watchdog: Watchdog,
    disks: Arc<Disks>,
    arbiter: Option<ArbiterClient>,
    store: Option<Arc<StoreLock>>,
    addresses: watch::Sender<Vec<(String, SocketAddr)>>,
    began: Instant,
    failed: bool,
    /// A backup has taken over, and says so when its acceptors are open.
    takes_over: bool,
    /// Producers are blocked by the disk, so it is measured more often than `disk-scan-period`.
    is_disk_full: bool,
    /// It stops because it is cut off from the network, and nobody else has asked for that.
    is_cut_off: bool,
    /// The clients that it has waited for are gone, or have had their time.
    abandoned: Arc<Notify>,
}

impl Supervisor {
    /// Nothing is done before [`Supervisor::run`]. The doors' addresses are told to `addresses` when they open.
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
            // Left over from the last run: it was meant for that one.
            markers::look(directory, true);
        }
        if options.journal.is_none() {
            options.disk_scan_period = None;
        }
        let arbiter = options.arbiter.as_ref();
        Self {
            arbiter: arbiter
                .map(|arbiter| ArbiterClient::open(arbiter, &options.dialer, &context.turn)),
            acceptors: Acceptors::new(acceptors, &context, &connections),
            coordinators: Coordinators::default(),
            announcer: Announcer {
                name: options.name.clone(),
                version: options.version.clone(),
                node_id: String::new(),
                disk: None,
            },
            connections,
            watchdog: Watchdog::default(),
            options,
            context,
            disks,
            store,
            addresses,
            began,
            failed: false,
            takes_over: false,
            is_disk_full: false,
            is_cut_off: false,
            abandoned: Arc::default(),
        }
    }

    /// Runs until the broker ends.
    pub async fn run(
        mut self,
        deferred: &Arc<DeferredEffects>,
        mut signals: Option<Signals>,
        mut stopping: mpsc::UnboundedReceiver<()>,
    ) -> Ending {
        let coordinators = std::mem::take(&mut self.options.coordinators);
        self.coordinators = Coordinators::new(coordinators, deferred);
        let mut markers = every(
            self.options
                .marker_directory
                .as_ref()
                .map(|_| markers::PERIOD),
        );
        let mut scan = every(self.options.disk_scan_period);
        let mut watch = every(Some(watchdog::PERIOD));
        let mut last_moment = None;
        let check = self.options.network_check.clone();
        let mut cut_off = std::pin::pin!(network_check::until_cut_off(check));
        let abandoned = Arc::clone(&self.abandoned);
        let disks = Arc::clone(&self.disks);
        let ending = loop {
            tokio::select! {
                effect = deferred.next() => {
                    if let Some(ending) = self.carry_out(effect).await {
                        break ending;
                    }
                }
                _ = tick(&mut watch) => self.watch(),
                _ = tick(&mut scan) => self.scan(),
                () = disks.space.changed() => self.scan(),
                _ = tick(&mut markers) => match self.look_for_markers() {
                    Some(Marker::Kill) => return Ending::Killed,
                    Some(Marker::Stop) => self.ask_to_stop(&mut last_moment).await,
                    Some(Marker::Activate) => {
                        self.context.turn.submit(Input::Operator(Operation::Force));
                    }
                    None => {}
                },
                () = Signals::next_reporting(&mut signals, || self.state()) => self.ask_to_stop(&mut last_moment).await,
                Some(()) = stopping.recv() => self.ask_to_stop(&mut last_moment).await,
                () = abandoned.notified() => self.ask_to_stop(&mut last_moment).await,
                () = &mut cut_off, if last_moment.is_none() => {
                    network_check::say_cut_off(&self.options.name);
                    self.options.patience = None;
                    self.ask_to_stop(&mut last_moment).await;
                    self.is_cut_off = true;
                }
                () = until(last_moment) => {
                    Line::server_error("the broker did not stop in time: it ends now".to_owned()).say();
                    break Ending::Failed;
                }
            }
        };
        self.leave(ending).await;
        match ending {
            _ if self.failed => Ending::Failed,
            Ending::Stopped if self.is_cut_off => Ending::CutOff,
            ending => ending,
        }
    }

    /// One chore. `Some` when it is the last one.
    async fn carry_out(&mut self, effect: DeferredEffect) -> Option<Ending> {
        match effect {
            DeferredEffect::Notice(Notice::Active) => self.announce_active(),
            DeferredEffect::Notice(notice) => self.notice(notice),
            DeferredEffect::Lost(lines) => {
                Line::server_warn(format!("{lines} lines came too fast to be logged")).say();
            }
            DeferredEffect::Turning(HaEvent::BackupServes) => self.takes_over = true,
            // Scripts wait for these lines, and this broker is about to exit.
            DeferredEffect::Turning(
                HaEvent::StandsBy | HaEvent::InSync | HaEvent::AwaitsLock { .. },
            ) if self.failed => {}
            DeferredEffect::Turning(turning) => self.log_turning(&turning),
            DeferredEffect::Arbiter(asked) => {
                if let Some(arbiter) = &self.arbiter {
                    arbiter.ask(asked);
                }
            }
            DeferredEffect::Store(request) => self.at_store(request),
            DeferredEffect::Door(HostCommand::Ajar) => self.open_doors(false),
            DeferredEffect::Door(HostCommand::Open) => self.open_doors(true),
            DeferredEffect::Door(HostCommand::Again) => return Some(Ending::Again),
            DeferredEffect::Door(HostCommand::Close) => {
                self.context.serves.send_replace(false);
                self.acceptors.close().await;
                self.acceptors.hurry_after(self.options.stop_grace);
            }
            DeferredEffect::Door(HostCommand::Start(acceptor)) => {
                let said = self.acceptors.start(&acceptor);
                let lines = said.unwrap_or_else(|line| vec![line]);
                lines.iter().for_each(Line::say);
                self.addresses.send_replace(self.acceptors.addresses());
            }
            DeferredEffect::Door(HostCommand::Stop(acceptor)) => {
                /// Whoever has asked for it over this very acceptor may hear that it is done.
                const GRACE: Duration = Duration::from_millis(100);
                let said = self.acceptors.stop(&acceptor, GRACE).await;
                said.iter().for_each(Line::say);
                self.addresses.send_replace(self.acceptors.addresses());
            }
            DeferredEffect::Door(HostCommand::Lock(name, wanted)) => {
                self.coordinators.want(&name, wanted)
            }
            DeferredEffect::Rebuild(gone, come) => self.rebuild(&gone, come).await,
            DeferredEffect::Lock(name, state, done) => {
                self.obey_lock(&name, state).await;
                self.context.turn.submit(Input::Lock(name, state));
                // Whoever has asked may be gone with the broker.
                let _ = done.send(());
            }
            DeferredEffect::Door(HostCommand::Exit(true)) => return Some(Ending::Stopped),
            DeferredEffect::Door(HostCommand::Exit(false)) => return Some(Ending::Failed),
            DeferredEffect::NodeBroke => {
                Line::server_error(
                    "a fault in the broker: it ends now, what was acknowledged is on disk"
                        .to_owned(),
                )
                .say();
                return Some(Ending::Failed);
            }
        }
        None
    }

    fn notice(&mut self, notice: Notice) {
        match &notice {
            Notice::Identified { node_id } => {
                // Said once in the life of a broker.
                let _ = self.context.node_id.set(node_id.as_str().into());
            }
            Notice::DiskFull(_) => self.is_disk_full = true,
            Notice::DiskFree(_) => self.is_disk_full = false,
            _ => {}
        }
        self.announcer.lines(notice).iter().for_each(Line::say);
    }

    /// Logs the lines that scripts wait for before they connect, unless the acceptors could not be opened.
    fn announce_active(&mut self) {
        let takes_over = std::mem::take(&mut self.takes_over);
        if self.failed || !self.acceptors.is_open() {
            return;
        }
        if takes_over {
            self.log_turning(&HaEvent::BackupServes);
        }
        self.notice(Notice::Active);
        allocator::give_back();
    }

    fn log_turning(&self, turning: &HaEvent) {
        let Announcer {
            version, node_id, ..
        } = &self.announcer;
        let lines = pair_lines::lines(turning, version, node_id);
        lines.iter().for_each(Line::say);
    }

    /// Opens them, to peers only or to clients as well.
    fn open_doors(&mut self, to_clients: bool) {
        // The node ignores measurements until it serves, and needs one before the first producer.
        self.scan();
        self.context.serves.send_replace(to_clients);
        if to_clients {
            self.coordinators.begin();
        }
        if !self.acceptors.is_open() {
            match self.acceptors.open() {
                Ok(lines) => {
                    lines.iter().for_each(Line::say);
                    self.addresses.send_replace(self.acceptors.addresses());
                }
                Err(line) => {
                    line.say();
                    self.failed = true;
                    self.context.turn.submit(Input::Operator(Operation::Stop));
                }
            }
        }
        self.disks.fill_pool();
    }

    /// The configuration has other acceptors now.
    async fn rebuild(&mut self, gone: &[String], come: Vec<AcceptorOptions>) {
        for name in gone {
            let said = self.acceptors.remove(name).await;
            said.iter().for_each(Line::say);
        }
        if let Some(period) = self.options.refresh_period {
            tls::watch(&come, period);
        }
        for acceptor in come {
            let said = self
                .acceptors
                .add(acceptor, &self.context, &self.connections);
            let lines = said.unwrap_or_else(|line| vec![line]);
            lines.iter().for_each(Line::say);
        }
        self.addresses.send_replace(self.acceptors.addresses());
    }

    /// Opens the acceptors behind a lock that is held, and closes them when it is not.
    async fn obey_lock(&mut self, name: &str, state: LockState) {
        Line::server_info(format!("lock coordinator {name}: {}", state.word())).say();
        for acceptor in self.acceptors.behind(name) {
            let lines = match state {
                LockState::Locked => {
                    let said = self.acceptors.start(&acceptor);
                    said.unwrap_or_else(|line| vec![line])
                }
                _ => {
                    let said = self.acceptors.stop(&acceptor, Duration::ZERO).await;
                    said.into_iter().collect()
                }
            };
            lines.iter().for_each(Line::say);
        }
        self.addresses.send_replace(self.acceptors.addresses());
    }

    /// Does what the node wants done about the lock of the store.
    fn at_store(&mut self, request: StoreRequest) {
        let Some(store) = &self.store else { return };
        match request {
            StoreRequest::Open => {
                store.keep();
                let (options, turn) = (&self.options, &self.context.turn);
                let opened =
                    tokio::task::block_in_place(|| self.disks.open_shared(options, turn, store));
                if let Err(error) = opened {
                    Line::server_error(error.to_string()).say();
                    self.failed = true;
                    self.context.turn.submit(Input::Operator(Operation::Stop));
                }
            }
            StoreRequest::LetGo => store.let_go(),
            StoreRequest::Sign(signature) => {
                let event = match store.sign(&signature) {
                    Ok(()) => StoreEvent::Signed(signature.legacy),
                    Err(error) => StoreEvent::Lost(format!("the lock cannot be written: {error}")),
                };
                self.context.turn.submit(Input::Store(event));
            }
        }
    }

    async fn ask_to_stop(&mut self, last_moment: &mut Option<tokio::time::Instant>) {
        self.is_cut_off = false;
        if last_moment.is_some() || self.waits_for_clients().await {
            return;
        }
        *last_moment = Some(tokio::time::Instant::now() + self.options.stop_timeout);
        // Clients that are told to go come back at once, and are not to be cut off in the middle of a question.
        if self.context.peers.may_come() || self.store.is_some() {
            // The other half takes closed doors for a dead process. So they stay open, and whoever comes is held until the other
            // one serves, and sent on to it; or until the doors close, and sent away.
            self.context.serves.send_replace(false);
        } else {
            self.acceptors.close().await;
        }
        self.context.turn.submit(Input::Operator(Operation::Stop));
    }

    /// The first time that it is asked to stop, a broker that is to wait for its clients does (`graceful-shutdown-enabled`);
    /// whoever asks again does not want to. The clients of a pair are served on by the other broker.
    async fn waits_for_clients(&mut self) -> bool {
        let Some(patience) = self.options.patience.take() else {
            return false;
        };
        if self.context.peers.may_come() || self.store.is_some() {
            return false;
        }
        self.acceptors.close().await;
        self.connections.close();
        let count = self.connections.len();
        Line::server_info(format!(
            "waiting for {count} connections to end before the broker stops"
        ))
        .say();
        let (connections, abandoned) = (self.connections.clone(), Arc::clone(&self.abandoned));
        tokio::spawn(async move {
            match patience {
                // Whoever is left is cut off.
                Some(patience) => drop(tokio::time::timeout(patience, connections.wait()).await),
                None => connections.wait().await,
            }
            abandoned.notify_one();
        });
        true
    }

    fn state(&self) -> String {
        let (uptime, acceptors) = (self.began.elapsed(), self.acceptors.addresses());
        state_report::state(&self.context, uptime, &acceptors, self.connections.len())
    }

    fn look_for_markers(&self) -> Option<Marker> {
        markers::look(
            self.options.marker_directory.as_deref()?,
            self.options.kill_allowed,
        )
    }

    fn watch(&mut self) {
        if let Some(line) = self.watchdog.look(&self.context.turn) {
            line.say();
        }
        if self.is_disk_full {
            self.scan();
        }
    }

    fn scan(&mut self) {
        if let Err(error) = self.report_disk()
            && self.context.quota.admits("", "disk-scan", 1).is_some()
        {
            Line::server_warn(format!("the disk cannot be measured: {error}")).say();
        }
    }

    /// Tells the node how full the disk is. `disk-scan-period` -1 turns the configured limits off, but not the reserve.
    fn report_disk(&mut self) -> std::io::Result<()> {
        let Some(space) = self.disks.space.measure()? else {
            return Ok(());
        };
        let fullest = self.options.fullest_disk;
        let usage = fullest.measure(&self.options.directories)?;
        self.announcer.disk = Some(usage);
        let usage = self
            .options
            .disk_scan_period
            .map(|_| Input::DiskUsage(usage));
        let inputs = usage.into_iter().chain([Input::DiskSpace(space)]);
        self.context.turn.submit_all(inputs);
        Ok(())
    }

    /// Closes the doors, lets connections say their last words, and says the last line.
    async fn leave(&mut self, ending: Ending) {
        /// Clients that have been told to go may take so long to take it in.
        const GRACE: Duration = Duration::from_secs(2);
        self.acceptors.close().await;
        self.coordinators.end().await;
        if let Some(store) = &self.store {
            // Another one waits for it, and those who are told to go have nothing to do with it any more.
            self.failed |=
                !tokio::task::block_in_place(|| self.disks.close(ending != Ending::Killed));
            store.leave();
        }
        self.connections.close();
        // Whoever has not gone by then is cut off with the process.
        let _ = tokio::time::timeout(GRACE, self.connections.wait()).await;
        lines::stopped(
            &self.options.version,
            &self.announcer.node_id,
            self.began.elapsed(),
        )
        .say();
    }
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
