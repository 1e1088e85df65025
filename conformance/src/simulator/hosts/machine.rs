// SPDX-License-Identifier: Apache-2.0
//! One simulated machine: starts and crashes its process, and executes the process's actions.

use std::collections::VecDeque;

use hind_engine::journal::Position;
use hind_engine::work::BUDGET;
use hind_ha::effect::HostCommand;
use hind_ha::input::{Input, Operation};
use hind_ha::pair::{PairOptions, Progress, Role};
use hind_ha::{ClusteredSettings, Node, Seed};
use hind_model::outgoing::Request;
use hind_model::time::Now;

use super::damage::Damage;
use super::inspection::Inspection;
use super::process::{Action, Call, Process, Setup};
use super::queues::WatchedQueues;
use super::stalls::Stall;
use super::{Broker, Deployment, HostEvent, Hosts, Incarnation, Logged, Observed, planted};
use crate::simulator::check::{Violation, turn_work};
use crate::simulator::clock::{self, MILLISECOND};
use crate::simulator::disk::{Crash, Disk};
use crate::simulator::network::Direction;
use crate::simulator::planted::Planted;

/// The time before the next turn of a job that has work left, in nanoseconds. Other inputs can come between the two.
const TURN: u64 = 2_000;
/// So many such turns in a row mean that a deadline stays due.
const BUSY_TURNS_MAX: u64 = 200_000;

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
    pub is_disk_full: bool,
    /// When a disk that a fault has filled has room again.
    pub(super) full_until: Option<u64>,
    /// The calls that wait for a suspended process.
    pub(super) suspended: Option<VecDeque<Call>>,
    /// When a suspended process goes on.
    pub(super) resumes_at: u64,
    /// The broker was told to stop, its disk has failed, or it gives way to another.
    pub is_ending: bool,
    /// What the broker has read at its last start.
    pub(super) settings: Option<ClusteredSettings>,
    pub(super) damage: Damage,
    pub(super) stall: Stall,
    pub(super) inspection: Inspection,
    pub(super) watched: WatchedQueues,
    /// Since when the broker accepts connections.
    pub(super) open_since: Option<u64>,
    /// The time from which the operating system answers, with or without a broker.
    pub(super) answers_from: u64,
    /// The node id of the last process that has ended.
    pub(super) node_id: Option<String>,
    /// The last position of the process that ended last.
    pub last_position: Position,
    /// Identifies its process; unique within the run.
    pub incarnation: u64,
    wake: Option<u64>,
    busy_turns: u64,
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
            full_until: None,
            suspended: None,
            resumes_at: 0,
            is_ending: false,
            settings: None,
            damage: Damage::default(),
            stall: Stall::default(),
            inspection: Inspection::default(),
            watched: Vec::new(),
            open_since: None,
            answers_from: 0,
            node_id: None,
            last_position: Position(0),
            incarnation: 0,
            wake: None,
            busy_turns: 0,
        }
    }

    /// Whether it was made by [`Hosts::start_copy`].
    pub fn is_copy(&self) -> bool {
        self.broker.rank == Broker::COPY
    }

    /// Whether its process runs and is not suspended.
    pub fn is_running(&self) -> bool {
        self.process.is_some() && self.suspended.is_none()
    }

    /// Whether its broker's port accepts connections.
    pub fn is_listening(&self) -> bool {
        self.process.as_ref().is_some_and(Process::is_listening)
    }

    /// Whether its broker has withdrawn, and has not started again.
    pub fn has_withdrawn(&self) -> bool {
        self.process.as_ref().is_some_and(|it| it.has_withdrawn)
    }

    /// The role of its broker, if that runs and is replicated.
    pub fn role(&self) -> Option<&Role> {
        self.process.as_ref()?.node().role()
    }

    /// Whether its broker is active and has a replica in sync.
    pub fn has_replica(&self) -> bool {
        matches!(self.role(), Some(Role::Active(active)) if active.progress == Progress::In)
    }

    /// Whether its broker is a replica that is counted in.
    pub fn is_replica(&self) -> bool {
        matches!(self.role(), Some(Role::Replica { counted: true }))
    }

    /// Whether its broker waits as a spare: it has a link to the active one, and stays idle.
    pub fn is_spare(&self) -> bool {
        let node = self.process.as_ref().map(Process::node);
        matches!(self.role(), Some(Role::Idle)) && node.and_then(Node::served_elsewhere).is_some()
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

    /// `hind activation force`.
    pub fn force(&mut self, at: usize) {
        self.machines[at].damage.is_overruled = true;
        self.input(self.incarnation(at), Input::Operator(Operation::Force));
    }

    /// Notes that a broker is about to disconnect its clients.
    pub(super) fn ending(&mut self, at: usize) {
        self.machines[at].is_ending = true;
        self.observe(at, Observed::Ending);
    }

    pub(super) fn stop_serving(&mut self, at: usize) {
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
        let pair = configuration.node.pair.as_ref();
        let setup = Setup {
            work_budget: budget,
            pair: PairOptions {
                has_pair_record: pair.is_some_and(|it| it.isolation.is_none()),
                refuses_clones: self.layout.states_runs(),
                awaits_own_lease: self.layout.states_runs(),
                ..self.layout.pair_options(machine.broker)
            },
            acceptors: self.layout.acceptors(),
            is_observed: D::IS_OBSERVED,
            planted: self.planted,
        };
        machine.settings = Some(configuration.node.clone());
        machine.process = Some(Process::new(configuration, Seed(seed), setup));
        (machine.incarnation, machine.is_ending) = (incarnation, false);
        machine.disk.planted = self.planted;
        if self.planted == Some(Planted::ExpiresLate) {
            machine.clock_offset = -20;
        }
        self.provide_arbiter(at);
        self.join_store(at);
        self.observe(at, Observed::Started);
        self.note(at, format_args!("starts with a work budget of {budget}"));
        self.input(self.incarnation(at), Input::Start);
    }

    /// Starts a broker on a snapshot of a machine's disk, and returns its machine.
    pub fn start_copy(&mut self, original: usize) -> usize {
        let broker = Broker {
            node: self.layout.sizes().len(),
            rank: Broker::COPY,
        };
        let mut disk = self.machines[original].disk.clone();
        disk.crash(Crash::PowerLoss);
        self.machines.pop_if(|it| it.is_copy());
        self.machines.push(Machine::new(broker, disk));
        let at = self.machines.len() - 1;
        self.count_fault(at, "cluster.copy");
        self.start(at);
        at
    }

    /// Stops a broker in order. It is started again.
    pub fn stop(&mut self, at: usize) {
        self.count_fault(at, "cluster.stop");
        self.ending(at);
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

    /// Counts a fault of a machine.
    pub fn count_fault(&mut self, at: usize, counter: &'static str) {
        self.counters.hit(counter);
        self.note(at, format_args!("{counter}"));
    }

    pub(super) fn end_process(&mut self, at: usize, crash: Crash) {
        self.note(at, format_args!("ends: {crash:?}"));
        self.counters.hit("cluster.process_ended");
        let node = self.machines[at].process.as_ref().map(Process::node);
        if node.is_some_and(|it| it.activation().serves() && super::is_held_below_level(it)) {
            self.counters.hit("cluster.ended_below_level");
        }
        self.stop_serving(at);
        let ended = self.incarnation(at);
        let machine = &mut self.machines[at];
        let process = machine.process.take().expect("only a running process ends");
        machine.node_id = process.node().identity().map(|it| it.node_id.to_string());
        machine.last_position = process.node().storage().appended();
        (machine.suspended, machine.wake) = (None, None);
        machine.actions_left = None;
        machine.disk.crash(crash);
        let downtime = std::mem::replace(&mut machine.downtime, MILLISECOND);
        if crash == Crash::PowerLoss {
            machine.answers_from = self.now + downtime / 2;
        }
        let clients = self.clients.extract_if(.., |_, machine| *machine == at);
        self.inbox.extend(clients.map(|(id, _)| (id, None)));
        self.observe(at, Observed::Ended(crash, Box::new(process)));
        self.watch_queues(at);
        self.damage_after_end(at);
        self.cut_links_of(at);
        self.end_links(ended, crash);
        self.leave_peer(at, crash);
        self.leave_store(at, crash, downtime);
        self.start_after(at, downtime);
    }

    pub(super) fn input(&mut self, of: Incarnation, input: Input) {
        self.call(of, Call::Input(Box::new(input)));
    }

    pub(super) fn input_at(&mut self, time: u64, of: Incarnation, input: Input) {
        self.at(time, HostEvent::Call(of, Call::Input(Box::new(input))));
    }

    /// Calls a process, if it still runs, and executes what it requests. A suspended process gets the call when it resumes.
    pub(super) fn call(&mut self, of: Incarnation, call: Call) {
        let machine = &mut self.machines[of.machine];
        match &mut machine.suspended {
            Some(calls) if machine.incarnation == of.number => calls.push_back(call),
            _ => self.call_now(of, call),
        }
    }

    fn call_now(&mut self, of: Incarnation, call: Call) {
        let now = self.clocks(of.machine);
        if let Some(process) = self.process(of) {
            process.handle(now, call);
            self.inspect(of.machine);
            self.watch_queues(of.machine);
            self.observe(of.machine, Observed::Called);
            self.execute_actions(of);
        }
    }

    /// Passes the calls that have waited to a process, each in an event of its own.
    pub(super) fn resume(&mut self, of: Incarnation) {
        let machine = &mut self.machines[of.machine];
        if machine.incarnation != of.number || machine.resumes_at > self.now {
            return;
        }
        match machine.suspended.as_mut().and_then(VecDeque::pop_front) {
            Some(call) => {
                self.later(0, HostEvent::Resume(of));
                self.call_now(of, call);
            }
            None => machine.suspended = None,
        }
    }

    pub(super) fn process(&mut self, of: Incarnation) -> Option<&mut Process> {
        let machine = &mut self.machines[of.machine];
        (machine.process.as_mut()).filter(|_| machine.incarnation == of.number)
    }

    pub(super) fn wake(&mut self, of: Incarnation) {
        let machine = &mut self.machines[of.machine];
        if machine.incarnation == of.number && machine.wake.is_some_and(|at| at <= self.now) {
            machine.wake = None;
            machine.busy_turns += 1;
            if machine.busy_turns > BUSY_TURNS_MAX {
                let what = "a deadline stays due".to_owned();
                self.fail(of.machine, Violation::new("liveness", what));
            }
            self.call(of, Call::Expire);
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
        planted::delete_pages(self.planted, machine);
        if deadline.is_none_or(|at| at > self.now) {
            machine.busy_turns = 0;
        }
        let deadline = deadline.map(|at| at.max(self.now + TURN));
        if let Some(at) = deadline.filter(|at| machine.wake.is_none_or(|wake| *at < wake)) {
            machine.wake = Some(at);
            self.at(at, HostEvent::Wake(of));
        }
        self.begin_disk(of);
    }

    fn execute(&mut self, of: Incarnation, action: Action) {
        let at = of.machine;
        match action {
            Action::Disk(request) => self.submit_to_disk(at, request),
            Action::Bytes(id, bytes) if self.clients.contains_key(&id) => {
                self.packets.push_back((id, bytes))
            }
            Action::Bytes(id, bytes) if self.client_links.contains_key(&id) => {
                self.observe(at, Observed::Sends(id, bytes.clone()));
                self.carry(id, Direction::Down, bytes);
            }
            Action::Bytes(id, bytes) => self.send(id, bytes),
            Action::Close(id, _) if self.clients.remove(&id).is_some() => {
                self.inbox.push_back((id, None))
            }
            Action::Close(id, closure) if self.client_links.contains_key(&id) => {
                self.close_link(at, id, closure)
            }
            Action::Close(id, _) => self.close(id),
            // These clients send bad frames on purpose, and check the answer.
            Action::Offence(id, _) if self.client_links.contains_key(&id) => {}
            Action::Offence(_, what) => self.fail(at, Violation::new("protocol", what)),
            Action::Breach(violation) => self.fail(at, violation),
            Action::Deliver(protocol, expires) => {
                self.observe(at, Observed::Delivers(protocol, expires))
            }
            Action::Noticed(id, waits) => self.observe(at, Observed::Noticed(id, waits)),
            Action::Client(id, event) => self.inbox.push_back((id, Some(event))),
            Action::Answer(answer) => self.answers.push_back(answer),
            Action::Host(command) => self.command(of, command),
            Action::Peer(request) => self.ask_peer(of, request),
            Action::Arbiter(asked) => self.ask_arbiter(of, asked),
            Action::Store(request) => self.ask_store(of, request),
            Action::Notice(notice) => {
                self.notice(at, &notice);
                self.log.push_back((at, Logged::Notice(notice)));
            }
            Action::HaEvent(event) => self.ha_event(at, event),
        }
    }

    fn command(&mut self, of: Incarnation, command: HostCommand) {
        let machine = &mut self.machines[of.machine];
        match command {
            HostCommand::Open => {
                machine.open_since = Some(self.now);
                self.log.push_back((of.machine, Logged::Serves));
                self.note(of.machine, format_args!("serves"));
                self.observe(of.machine, Observed::Serves);
                self.check_start(of.machine);
                self.compare_with_journal(of.machine);
                if self.machines[of.machine].is_disk_full {
                    self.set_disk_full(of.machine, true);
                }
            }
            HostCommand::Ajar => self.stop_serving(of.machine),
            HostCommand::Close => {
                self.stop_serving(of.machine);
                self.later(
                    1_000 * MILLISECOND,
                    HostEvent::Call(of, Call::EndConnections),
                );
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
                self.exit(of.machine, true);
            }
            HostCommand::Exit(success) => self.exit(of.machine, success),
            HostCommand::TestDisk => drop(self.await_disk(of)),
            HostCommand::Listen(_) | HostCommand::Withdraw => {}
            HostCommand::Start(_)
            | HostCommand::Stop(_)
            | HostCommand::Lock(..)
            | HostCommand::Discover(_)
            | HostCommand::Archive(_)
            | HostCommand::Manage(..) => unreachable!("no run uses management or discovery"),
        }
    }
}
