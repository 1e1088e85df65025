// SPDX-License-Identifier: Apache-2.0
//! The simulator's event loop, with the machines, links and clients that it drives.
//!
//! Virtual time jumps from event to event, and the seed determines all of them. This file has the events and the loop.
//! `process.rs` hosts the broker's process, `fault_injection.rs` injects faults, and `run.rs` has the phases of a run.

mod amqp;
mod arbiter;
mod core;
mod fault_injection;
mod hints;
mod histories;
mod layout;
mod loss;
mod machine;
mod mqtt;
mod pages;
mod peers;
mod process;
mod run;
mod stomp;

pub use layout::{CLOSED_PORTS, PAIRS, SPARES};
pub use run::{Failure, Options, Report, replay_command, run};

use std::collections::BTreeMap;

use self::amqp::Amqp;
use self::arbiter::{Arbiter, Step};
use self::core::Core;
use self::hints::{Brokers, Hints};
use self::histories::Histories;
use self::layout::{Layout, isolation_of};
use self::machine::Machine;
use self::mqtt::Mqtt;
use self::peers::PeerNetwork;
use bytes::Bytes;
use hind_ha::arbiter::Answer;
use hind_ha::peer::{LinkId as PeerLink, PeerEvent};
use hind_ha::quorum::voter::{Ask, Reply};
use hind_model::id::ConnectionId;
use hind_model::time::Instant;

use super::check::Violation;
use super::context::Context;
use super::limits::Limits;
use super::model::{ConnectionNumber, Model};
use super::plan::Plan;
use super::stomp::Client;
use crate::simulator::clock;
use crate::simulator::counters::Counters;
use crate::simulator::disk::{Crash, Disk};
use crate::simulator::network::{Direction, Link, LinkId};
use crate::simulator::node::Protocol;
use crate::simulator::random::Random;
use crate::simulator::trace::Trace;

/// The number of STOMP clients with a workload.
const CLIENTS: usize = 6;
/// A run longer than this in virtual time is stuck.
const TIME_MAX: u64 = 3_600_000_000_000;
/// So many events at one instant mean that a deadline stays due.
const SIMULTANEOUS_MAX: u64 = 200_000;

/// A scheduled event of the simulation.
#[derive(Debug)]
enum WorldEvent {
    /// A client takes its next step.
    ClientStep(usize),
    /// A client's link reaches the broker.
    Accept(LinkId),
    /// Bytes reach an end of a link.
    Arrive(LinkId, Direction, Bytes),
    /// An end of a link learns that it ended: the broker's (`Up`) or the client's (`Down`).
    Closed(LinkId, Direction),
    /// The disk has finished what it did for this incarnation of the process.
    Disk(u64),
    /// A page or large-message operation has finished for this incarnation.
    Bulk(u64),
    /// A deadline of this incarnation is due.
    Wake(u64),
    /// This incarnation ends without warning.
    Crash(u64, Crash),
    /// The operator starts the broker of this machine.
    Restart(usize),
    /// An event from a peer arrives at this incarnation.
    Peer(u64, PeerLink, Box<PeerEvent>),
    /// A request reaches a voter.
    Question(Box<Step<Ask>>),
    /// A voter's reply reaches this incarnation.
    Reply(u64, Box<Step<Reply>>),
    /// The arbiter request of that time is answered, or times out, for this incarnation.
    Answer(u64, Instant, Box<Answer>),
    /// The brokers try to connect to each other.
    Dial,
    /// A suspended process goes on.
    Resume(u64),
    /// The disk of this incarnation has room again.
    Room(u64),
}

/// The phase of a run, which decides what clients do.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Phase {
    /// Random operations.
    Work,
    /// Only heart-beats.
    Listen,
    /// End what is open, and leave.
    Leave,
    /// Nothing, except the last client: empty every queue.
    Drain,
}

/// The whole state of a run.
#[derive(Debug)]
struct World {
    now: u64,
    /// The events so far at this instant.
    simultaneous: u64,
    sequence: u64,
    events: BTreeMap<(u64, u64), WorldEvent>,
    random: Random,
    plan: Plan,
    loses_directories: bool,
    phase: Phase,
    limits: Option<Limits>,
    /// Client operations so far.
    operations: u64,
    clients: Vec<Client>,
    mqtt: Mqtt,
    core: Core,
    amqp: Amqp,
    hints: Hints,
    histories: Option<Histories>,
    links: BTreeMap<LinkId, Link>,
    last_link: u64,
    /// The current machine; see [`machine`].
    machine: Box<Machine>,
    /// The other machines, in no order.
    others: Vec<Box<Machine>>,
    layout: Layout,
    /// The network between the machines.
    peer_network: PeerNetwork,
    /// Their arbiter, if they use one.
    arbiter: Arbiter,
    /// The machine that served clients last, if its process is still running.
    serving: Option<usize>,
    /// Processes so far.
    incarnations: u64,
    /// How much slower clients are than those of a broker alone.
    pace: u64,
    /// Counts the opportunities for the memory check, which runs at every 16th.
    looks: u64,
    model: Model,
    counters: Counters,
    trace: Trace,
}

impl World {
    fn new(options: &Options) -> Self {
        let mut random = Random::new(options.seed);
        let mut disk = Disk::new(crate::simulator::settings::SEGMENT, random.fork());
        disk.planted = options.planted;
        let kind = options.seed % PAIRS;
        let limits = Limits::of(kind).filter(|_| !options.unlimited);
        // What was in a damaged file is known by the properties of messages, which those of MQTT do not have here.
        let has_mqtt = Mqtt::of(kind).len() > 0;
        let damage = limits.is_some() && !has_mqtt && isolation_of(options.seed).is_none();
        let mut plan = Plan::new(&mut random, damage);
        plan.add_exhaustion(options.seed, &mut random);
        if loss::loses_files(options.seed) {
            plan.add_losses(&mut random);
        }
        let mut layout = Layout::of(options.seed, &mut random);
        let (replicated, mut pace) = (layout.is_replicated(), 1);
        if replicated {
            plan.add_cuts(&mut random);
            pace = random.pick(&[5, 30, 120]);
            layout.failback = random.chance(50);
        }
        if layout.is_extended {
            plan.add_failures_of_set(layout.machines, &mut random);
        }
        let others = (1..layout.machines).map(|number| {
            let mut disk = Disk::new(crate::simulator::settings::SEGMENT, random.fork());
            disk.planted = options.planted;
            Machine::new(number, disk)
        });
        let others = others.collect();
        Self {
            now: 0,
            simultaneous: 0,
            sequence: 0,
            events: BTreeMap::new(),
            plan,
            loses_directories: loss::loses_directories(options.seed),
            phase: Phase::Work,
            limits: limits.clone(),
            operations: 0,
            clients: (0..=CLIENTS).map(Client::new).collect(),
            mqtt: Mqtt::of(kind),
            core: Core::of(kind),
            amqp: Amqp::of(kind),
            hints: Hints::new(options.seed, layout.machines),
            histories: Histories::of(options.seed, pace, &mut random),
            links: BTreeMap::new(),
            last_link: 0,
            machine: Machine::new(0, disk),
            others,
            layout,
            peer_network: PeerNetwork::default(),
            arbiter: Arbiter::of(options.seed),
            serving: None,
            incarnations: 0,
            pace,
            looks: 0,
            model: Model::new(limits, replicated),
            counters: Counters::default(),
            trace: options.trace(),
            random,
        }
    }

    /// Schedules an event `after` nanoseconds from now.
    fn later(&mut self, after: u64, event: WorldEvent) {
        self.at(self.now + after, event);
    }

    fn at(&mut self, time: u64, event: WorldEvent) {
        self.sequence += 1;
        self.events.insert((time, self.sequence), event);
    }

    /// A client dials a broker: the link on which it will be accepted.
    fn new_link(&mut self, client: usize, to: usize, connection: ConnectionNumber) -> LinkId {
        self.last_link += 1;
        let id = LinkId(self.last_link);
        let mut link = Link::new(client, to, connection, self.now, &mut self.random);
        let arrival = link.arrival(Direction::Up, self.now, &mut self.random);
        self.links.insert(id, link);
        self.at(arrival, WorldEvent::Accept(id));
        id
    }

    /// Runs the next event.
    fn step(&mut self) -> Result<(), Violation> {
        let Some(((time, _), event)) = self.events.pop_first() else {
            return Err(Violation::new(
                "liveness",
                "nothing happens any more".to_owned(),
            ));
        };
        assert!(time >= self.now, "time does not go back");
        if time > TIME_MAX {
            return Err(Violation::new(
                "liveness",
                format!("no end in sight: {:?}", self.phase),
            ));
        }
        self.simultaneous = if time > self.now {
            0
        } else {
            self.simultaneous + 1
        };
        if self.simultaneous > SIMULTANEOUS_MAX {
            let what = format!("time stands still at {event:?}");
            return Err(Violation::new("liveness", what));
        }
        self.now = time;
        self.select_machine(&event);
        if let Some(waiting) = &mut self.machine.suspended
            && concerns_process(&event)
        {
            waiting.push_back(event);
        } else {
            self.handle(event)?;
        }
        self.select_active_machine();
        match self.hints.due <= self.now {
            true => self.follow_hints(),
            false => Ok(()),
        }
    }

    /// The clients that follow hints take their step.
    fn follow_hints(&mut self) -> Result<(), Violation> {
        let all = std::iter::once(&self.machine).chain(&self.others);
        let mut machines: Vec<&Machine> = all.map(|machine| &**machine).collect();
        machines.sort_by_key(|machine| machine.number);
        let brokers = Brokers {
            machines,
            // A spare behind a partition still redirects to the broker that was active before.
            is_settled: self.is_settled() && !self.peer_network.holds_traffic(self.now),
            may_fork: self.may_fork(),
            now: self.now,
        };
        self.hints.act(&brokers)
    }

    fn handle(&mut self, event: WorldEvent) -> Result<(), Violation> {
        match event {
            WorldEvent::ClientStep(client) => self.act(client),
            WorldEvent::Accept(link) => self.accept(link),
            WorldEvent::Arrive(link, Direction::Up, bytes) => self.arrive_up(link, &bytes),
            WorldEvent::Arrive(link, Direction::Down, bytes) => self.arrive_down(link, &bytes),
            WorldEvent::Closed(link, Direction::Up) => self.closed_up(link),
            WorldEvent::Closed(link, Direction::Down) => self.closed_down(link),
            WorldEvent::Disk(incarnation) => self.disk_finished(incarnation, Disk::finish),
            WorldEvent::Bulk(incarnation) => self.disk_finished(incarnation, Disk::finish_bulk),
            WorldEvent::Wake(incarnation) => self.woken(incarnation),
            WorldEvent::Crash(incarnation, crash) => {
                if incarnation == self.machine.incarnation && self.machine.process.is_some() {
                    self.crash(crash);
                }
                Ok(())
            }
            WorldEvent::Restart(_) => self.start(),
            WorldEvent::Resume(incarnation) => self.resume(incarnation),
            WorldEvent::Room(incarnation) => self.free_disk(incarnation),
            WorldEvent::Peer(incarnation, link, event)
                if incarnation == self.machine.incarnation =>
            {
                self.peer(link, *event)
            }
            WorldEvent::Peer(..) => Ok(()),
            WorldEvent::Question(step) => {
                self.arbitrate(*step);
                Ok(())
            }
            WorldEvent::Reply(incarnation, step) if incarnation == self.machine.incarnation => {
                self.voted(*step)
            }
            WorldEvent::Reply(..) => Ok(()),
            WorldEvent::Answer(incarnation, at, answer)
                if incarnation == self.machine.incarnation =>
            {
                self.arbitrated(at, *answer)
            }
            WorldEvent::Answer(..) => Ok(()),
            WorldEvent::Dial => self.connect_peers(),
        }
    }

    fn cx(&mut self) -> Context<'_> {
        Context {
            now: self.now,
            model: &mut self.model,
            random: &mut self.random,
            counters: &mut self.counters,
            ending: self.machine.may_disconnect_clients(),
            trace: &mut self.trace,
        }
    }

    /// Sends bytes into a link; into a cut one they go nowhere.
    fn carry(&mut self, id: LinkId, way: Direction, bytes: Bytes) {
        let Some(link) = self.links.get_mut(&id).filter(|link| !link.is_cut()) else {
            return;
        };
        for (at, chunk) in link.carry(way, bytes, self.now, &mut self.random) {
            self.at(at, WorldEvent::Arrive(id, way, chunk));
        }
    }

    /// Runs one step of a client.
    fn act(&mut self, client: usize) -> Result<(), Violation> {
        match protocol_of(client) {
            (Protocol::Stomp, histories::FIRST..) => {
                self.reader_act(client);
                Ok(())
            }
            (Protocol::Stomp, number) => self.stomp_act(number),
            (Protocol::Mqtt, number) => self.mqtt_act(number),
            (Protocol::Core, number) => {
                self.core_act(number);
                Ok(())
            }
            (Protocol::Amqp, number) => self.amqp_act(number),
        }
    }

    /// Counts a client operation, and injects the faults that are due by then.
    fn operate(&mut self) -> Result<(), Violation> {
        self.operations += 1;
        while let Some(planned) = self.plan.next(self.operations) {
            self.inject_fault(planned)?;
        }
        Ok(())
    }

    fn arrive_down(&mut self, id: LinkId, bytes: &[u8]) -> Result<(), Violation> {
        let Some(link) = self.links.get(&id).filter(|link| !link.is_cut()) else {
            return Ok(());
        };
        match protocol_of(link.client) {
            (Protocol::Stomp, histories::FIRST..) => self.reader_arrive(link.client, bytes),
            (Protocol::Stomp, number) => self.stomp_arrive(number, bytes),
            (Protocol::Mqtt, number) => self.mqtt_arrive(number, bytes),
            (Protocol::Core, number) => self.core_arrive(number, bytes),
            (Protocol::Amqp, number) => self.amqp_arrive(number, bytes),
        }
    }

    /// A client learns that its link has ended.
    fn closed_down(&mut self, id: LinkId) -> Result<(), Violation> {
        let Some(link) = self.links.get(&id) else {
            return Ok(());
        };
        match protocol_of(link.client) {
            (Protocol::Stomp, histories::FIRST..) => {
                self.reader_closed(link.client, id);
                Ok(())
            }
            (Protocol::Stomp, number) => self.stomp_closed(number, id, link.is_cut()),
            (Protocol::Mqtt, number) => self.mqtt_closed(number, id, link.end()),
            (Protocol::Core, number) => self.core_closed(number, id, link.is_cut()),
            (Protocol::Amqp, number) => self.amqp_closed(number, id, link.end()),
        }
    }

    /// Breaks a link. The bytes in flight are lost, unless the client reattaches and resends them.
    fn cut(&mut self, id: LinkId) {
        if let Some(link) = self.links.get_mut(&id) {
            link.cut();
            if !self.core.reattaches(link) {
                self.model.ended(link.connection, false);
            }
        }
    }

    /// A client breaks its link: what the broker has not read is lost, and each end notices in its own time.
    fn break_link(&mut self, id: LinkId) {
        self.cut(id);
        self.forget_unread(id);
        for way in [Direction::Up, Direction::Down] {
            let after = self.random.between(10_000, 1_000_000);
            self.later(after, WorldEvent::Closed(id, way));
        }
    }
}

/// Whether this is something a suspended process would have to deal with.
fn concerns_process(event: &WorldEvent) -> bool {
    matches!(
        event,
        WorldEvent::Accept(_)
            | WorldEvent::Arrive(_, Direction::Up, _)
            | WorldEvent::Closed(_, Direction::Up)
            | WorldEvent::Peer(..)
            | WorldEvent::Answer(..)
            | WorldEvent::Reply(..)
            | WorldEvent::Disk(_)
            | WorldEvent::Bulk(_)
            | WorldEvent::Wake(_)
            | WorldEvent::Room(_)
    )
}

/// A client's protocol, and its index among the clients of that protocol. Readers of histories keep their numbers.
fn protocol_of(client: usize) -> (Protocol, usize) {
    let behind_others = [
        (amqp::FIRST, Protocol::Amqp),
        (core::FIRST, Protocol::Core),
        (mqtt::FIRST, Protocol::Mqtt),
    ];
    let found = behind_others
        .into_iter()
        .find(|(first, _)| (*first..histories::FIRST).contains(&client));
    found.map_or((Protocol::Stomp, client), |(first, protocol)| {
        (protocol, client - first)
    })
}

/// A link's number is also the broker's number for the connection.
fn connection_id(link: LinkId) -> ConnectionId {
    ConnectionId(link.0)
}

/// Both clocks now.
fn clocks(world: &World) -> hind_model::time::Now {
    clock::at(world.now)
}
