// SPDX-License-Identifier: Apache-2.0
//! One machine of a simulated cluster: starts and crashes its process, and executes the process's actions.

use hind_engine::notice::Notice;
use hind_engine::notice::scale_down::ScaleDownEvent;
use hind_engine::notice::site::{MirrorNotice, SiteEvent};
use hind_engine::storage::request::Completion;
use hind_engine::work::BUDGET;
use hind_ha::Seed;
use hind_ha::effect::HostCommand;
use hind_ha::input::DiskUsage;
use hind_ha::input::{Input, Operation};
use hind_model::outgoing::Request;
use hind_model::time::Now;

use super::process::{Action, Process};
use super::{Broker, is_forwarding};
use super::{Deployment, HostEvent, Hosts, Incarnation, Logged};
use crate::simulator::check::turn_work;
use crate::simulator::clock::{self, MILLISECOND};
use crate::simulator::disk::{Crash, Disk};
use crate::simulator::settings::SEGMENT;

/// The time before the next turn of a job that has work left, in nanoseconds. Other inputs can come between the two.
const TURN: u64 = 2_000;

/// A machine with its disk, and the broker's process on it.
#[derive(Debug)]
pub(in crate::simulator) struct Machine {
    pub broker: Broker,
    pub disk: Disk,
    pub process: Option<Process>,
    /// The process crashes after this many more actions.
    pub actions_left: Option<(u64, Crash)>,
    /// How long the broker stays down after its next end, in nanoseconds.
    pub downtime: u64,
    /// The broker is not started.
    pub is_switched_off: bool,
    /// How far the wall clock is ahead of the true time, in milliseconds.
    pub clock_offset: i64,
    /// The disk is beyond the broker's usage limit.
    is_disk_full: bool,
    /// Since when the broker accepts connections.
    pub(super) open_since: Option<u64>,
    /// The time from which the operating system answers, with or without a broker.
    pub(super) answers_from: u64,
    /// The node id of the last process that has ended.
    pub(super) node_id: Option<String>,
    incarnation: u64,
    wake: Option<u64>,
}

impl Machine {
    pub(super) fn new(broker: Broker, disk: Disk) -> Self {
        Self {
            broker,
            disk,
            process: None,
            actions_left: None,
            downtime: MILLISECOND,
            is_switched_off: false,
            clock_offset: 0,
            is_disk_full: false,
            open_since: None,
            answers_from: 0,
            node_id: None,
            incarnation: 0,
            wake: None,
        }
    }

    pub fn serves(&self) -> bool {
        let process = self.process.as_ref().filter(|_| self.open_since.is_some());
        process.is_some_and(|it| it.node().activation().serves())
    }
}

impl<D: Deployment> Hosts<D> {
    pub(super) fn incarnation(&self, machine: usize) -> Incarnation {
        Incarnation {
            machine,
            number: self.machines[machine].incarnation,
        }
    }

    /// The clocks of a machine.
    pub fn clocks(&self, at: usize) -> Now {
        let mut now = clock::at(self.now);
        now.wall = now
            .wall
            .saturating_add_signed(self.machines[at].clock_offset);
        now
    }

    /// Fills a disk beyond its broker's usage limit, or frees it.
    pub fn set_disk_full(&mut self, at: usize, is_full: bool) {
        self.machines[at].is_disk_full = is_full;
        let usage = DiskUsage {
            total: 1_000_000,
            free: if is_full { 10_000 } else { 600_000 },
        };
        self.input(self.incarnation(at), Input::DiskUsage(usage));
    }

    /// `hind activation force`.
    pub fn force(&mut self, at: usize) {
        self.input(self.incarnation(at), Input::Operator(Operation::Force));
    }

    fn stop_serving(&mut self, at: usize) {
        if self.machines[at].open_since.take().is_some() {
            self.log.push_back((at, Logged::StopsServing));
        }
    }

    pub(super) fn start(&mut self, at: usize) {
        if self.machines[at].is_switched_off || self.machines[at].process.is_some() {
            return;
        }
        let seed = u128::from(self.random.number()) << 64 | u128::from(self.random.number());
        let budget = match self.layout.has_small_budgets() {
            true => turn_work::budget(seed),
            false => BUDGET,
        };
        let incarnation = self.next_number();
        let machine = &mut self.machines[at];
        let configuration = self.layout.configuration(machine.broker);
        machine.process = Some(Process::new(
            configuration,
            Seed(seed),
            budget,
            self.planted,
        ));
        machine.incarnation = incarnation;
        self.note(at, format_args!("starts with a work budget of {budget}"));
        self.input(self.incarnation(at), Input::Start);
    }

    /// Stops a broker in order. It is started again.
    pub fn stop(&mut self, at: usize) {
        self.count_fault(at, "cluster.stop");
        self.input(self.incarnation(at), Input::Operator(Operation::Stop));
    }

    /// Ends a process without warning. It is started again.
    pub fn crash(&mut self, at: usize, crash: Crash) {
        if self.machines[at].process.is_some() {
            let counter = match crash {
                Crash::Kill => "cluster.kill",
                Crash::PowerLoss => "cluster.power_loss",
            };
            self.count_fault(at, counter);
            self.end_process(at, crash);
        }
    }

    pub fn machines_of(&self, node: usize) -> Vec<usize> {
        Vec::from_iter((0..self.machines.len()).filter(|it| self.machines[*it].broker.node == node))
    }

    /// Kills the brokers of a node.
    pub fn kill_node(&mut self, node: usize) {
        self.machines_of(node)
            .into_iter()
            .for_each(|it| self.crash(it, Crash::Kill));
    }

    /// A snapshot of the disks of a node.
    pub fn copy_disks(&self, node: usize) -> Vec<Disk> {
        let mut disks = Vec::from_iter(
            self.machines_of(node)
                .into_iter()
                .map(|it| self.machines[it].disk.clone()),
        );
        disks.iter_mut().for_each(|it| it.crash(Crash::Kill));
        disks
    }

    /// Kills the brokers of a node, and gives them these disks, or else empty ones.
    pub fn replace_disks(&mut self, node: usize, disks: Vec<Disk>) {
        self.kill_node(node);
        let mut disks = disks.into_iter();
        for at in self.machines_of(node) {
            self.machines[at].disk = disks
                .next()
                .unwrap_or_else(|| Disk::new(SEGMENT, self.random.fork()));
        }
    }

    /// Kills the passive brokers of a node, and gives them empty disks.
    pub fn wipe_passive(&mut self, node: usize) {
        for at in self.machines_of(node) {
            if !self.machines[at].serves() {
                self.crash(at, Crash::Kill);
                self.machines[at].disk = Disk::new(SEGMENT, self.random.fork());
            }
        }
    }

    /// Counts a fault of a machine, and whether it hits messages on their way to or from it.
    pub fn count_fault(&mut self, at: usize, counter: &'static str) {
        self.counters.hit(counter);
        self.note(at, format_args!("{counter}"));
        let node = self.machines[at].broker.node;
        let routes = D::routes_in_flight(self);
        if self.active(node) == Some(at) {
            let from = routes.iter().any(|(from, _)| *from == node);
            let to = routes.iter().any(|(_, to)| *to == node);
            self.counters.add("cluster.fault_at_source", from.into());
            self.counters.add("cluster.fault_at_target", to.into());
        }
    }

    fn end_process(&mut self, at: usize, crash: Crash) {
        self.note(at, format_args!("ends: {crash:?}"));
        self.counters.hit("cluster.process_ended");
        self.stop_serving(at);
        let ended = self.incarnation(at);
        let machine = &mut self.machines[at];
        let identity = machine.process.as_ref().and_then(|it| it.node().identity());
        machine.node_id = identity.map(|it| it.node_id.to_string());
        (machine.process, machine.wake) = (None, None);
        machine.actions_left = None;
        machine.disk.crash(crash);
        let downtime = std::mem::replace(&mut machine.downtime, MILLISECOND);
        if crash == Crash::PowerLoss {
            machine.answers_from = self.now + downtime / 2;
        }
        let clients = self.clients.extract_if(.., |_, machine| *machine == at);
        self.inbox.extend(clients.map(|(id, _)| (id, None)));
        self.end_links(ended, crash);
        self.leave_peer(at, crash);
        self.start_after(at, downtime);
    }

    pub(super) fn input(&mut self, of: Incarnation, input: Input) {
        self.call(of, |process, now| process.input(now, input));
    }

    /// Calls a process, if it still runs, and executes what it requests.
    pub(super) fn call(&mut self, of: Incarnation, call: impl FnOnce(&mut Process, Now)) {
        let now = self.clocks(of.machine);
        if let Some(process) = self.process(of) {
            call(process, now);
            self.execute_actions(of);
        }
    }

    pub(super) fn process(&mut self, of: Incarnation) -> Option<&mut Process> {
        let machine = &mut self.machines[of.machine];
        (machine.process.as_mut()).filter(|_| machine.incarnation == of.number)
    }

    pub(super) fn disk_finished(
        &mut self,
        of: Incarnation,
        finish: fn(&mut Disk) -> Vec<Completion>,
    ) {
        if self.process(of).is_none() {
            return;
        }
        let completions = finish(&mut self.machines[of.machine].disk);
        self.call(of, |process, now| {
            for completion in completions {
                process.input(now, Input::Disk(completion));
            }
        });
    }

    pub(super) fn wake(&mut self, of: Incarnation) {
        let machine = &mut self.machines[of.machine];
        if machine.incarnation == of.number && machine.wake.is_some_and(|at| at <= self.now) {
            machine.wake = None;
            self.call(of, Process::expire);
        }
    }

    fn execute_actions(&mut self, of: Incarnation) {
        while let Some(action) = self.process(of).and_then(|it| it.actions.pop_front()) {
            match &mut self.machines[of.machine].actions_left {
                Some((0, crash)) => {
                    let crash = *crash;
                    return self.crash(of.machine, crash);
                }
                Some((left, _)) => *left -= 1,
                None => {}
            }
            self.execute(of, action);
        }
        let now = self.clocks(of.machine);
        let Some(deadline) = self.process(of).map(|it| it.deadline(now)) else {
            return;
        };
        let machine = &mut self.machines[of.machine];
        let (journal, bulk) = (machine.disk.begin(), machine.disk.begin_bulk());
        let deadline = deadline.map(|at| at.max(self.now + TURN));
        if let Some(at) = deadline.filter(|at| machine.wake.is_none_or(|wake| *at < wake)) {
            machine.wake = Some(at);
            self.at(at, HostEvent::Wake(of));
        }
        if let Some(duration) = journal {
            self.later(duration, HostEvent::Disk(of));
        }
        if let Some(duration) = bulk {
            self.later(duration, HostEvent::Bulk(of));
        }
    }

    fn execute(&mut self, of: Incarnation, action: Action) {
        match action {
            Action::Disk(request) => self.machines[of.machine].disk.submit(request),
            Action::Bytes(id, bytes) if self.clients.contains_key(&id) => {
                self.packets.push_back((id, bytes))
            }
            Action::Close(id) if self.clients.remove(&id).is_some() => {
                self.inbox.push_back((id, None))
            }
            Action::Bytes(id, bytes) => self.send(id, bytes),
            Action::Close(id) => self.close(id),
            Action::Client(id, event) => self.inbox.push_back((id, Some(event))),
            Action::Answer(answer) => self.answers.push_back(answer),
            Action::Host(command) => self.command(of, command),
            Action::Peer(request) => self.ask_peer(of, request),
            Action::Notice(notice) => {
                self.notice(of.machine, &notice);
                self.log.push_back((of.machine, Logged::Notice(notice)));
            }
            Action::HaEvent(event) => self.ha_event(of.machine, &event),
        }
    }

    fn command(&mut self, of: Incarnation, command: HostCommand) {
        let machine = &mut self.machines[of.machine];
        match command {
            HostCommand::Open => {
                machine.open_since = Some(self.now);
                self.log.push_back((of.machine, Logged::Serves));
                if machine.is_disk_full {
                    self.set_disk_full(of.machine, true);
                }
            }
            HostCommand::Ajar => self.stop_serving(of.machine),
            HostCommand::Close => {
                self.stop_serving(of.machine);
                self.later(1_000 * MILLISECOND, HostEvent::Grace(of));
            }
            HostCommand::Outgoing(Request::Dial(dial)) => self.dial(of, dial),
            HostCommand::Outgoing(Request::HangUp(attempt)) => {
                self.note(of.machine, format_args!("hangs up {attempt:?}"));
                let now = self.clocks(of.machine);
                if let Some(process) = self.process(of) {
                    process.hang_up(now, attempt);
                }
            }
            HostCommand::Again => {
                machine.disk.finish_all();
                self.end_process(of.machine, Crash::Kill);
            }
            HostCommand::Exit(success) => {
                assert!(success, "a broker with a sound disk has failed");
                self.end_process(of.machine, Crash::Kill);
            }
            HostCommand::Start(_)
            | HostCommand::Listen(_)
            | HostCommand::Stop(_)
            | HostCommand::Lock(..)
            | HostCommand::Discover(_)
            | HostCommand::Manage(..) => unreachable!("no run uses management or discovery"),
        }
    }

    fn notice(&mut self, at: usize, notice: &Notice) {
        self.note(at, format_args!("{notice:?}"));
        if let Notice::PagingStarted { address, .. } | Notice::AddressBlocked { address, .. } =
            notice
        {
            self.filled.insert(address.clone());
        }
        match notice {
            Notice::PagingStarted { address, .. } if is_forwarding(address) => {
                self.counters.hit("cluster.forwarding_queue_paged");
            }
            // The host closes the acceptors.
            Notice::ScaleDown(ScaleDownEvent::Began) => self.stop_serving(at),
            Notice::ScaleDown(ScaleDownEvent::Done { moved, .. }) => {
                self.counters.add("cluster.moved_by_scale_down", *moved);
            }
            Notice::ScaleDown(ScaleDownEvent::Failed { .. }) => {
                self.counters.hit("cluster.scale_down_failed");
            }
            Notice::ScaleDown(ScaleDownEvent::Redirected { moved, .. }) => {
                self.counters
                    .add("cluster.redirected_after_scale_down", *moved);
            }
            Notice::ScaleDown(ScaleDownEvent::Forgotten { moved, .. }) => {
                self.counters
                    .add("cluster.rerouted_after_forgetting", *moved);
            }
            Notice::Site(event) => match &**event {
                SiteEvent::Mirror(_, MirrorNotice::Repaired { sent, removed }) => {
                    self.counters.add("mirror.sent_by_repair", *sent);
                    self.counters.add("mirror.removed_by_repair", *removed);
                }
                SiteEvent::Mirror(_, MirrorNotice::Differs { .. }) => {
                    self.counters.hit("mirror.differs")
                }
                _ => {}
            },
            Notice::AddressBlocked { .. } => self.counters.hit("cluster.address_blocked"),
            _ => {}
        }
    }
}
