// SPDX-License-Identifier: Apache-2.0
//! The machines of a run, and the networks between them, driven by one queue of events in virtual time.

pub mod acceptors;
mod arbiter;
mod client_links;
mod clients;
mod damage;
mod deployment;
mod disks;
mod faults;
mod inspection;
mod links;
mod machine;
mod notices;
mod observed;
mod planted;
mod process;
mod queues;
mod replication;
mod shared_store;
mod stalls;
mod store_lock;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use hind_engine::management::query::Answered;
use hind_engine::notice::Notice;
use hind_ha::Node;
use hind_ha::quorum::voter::{Ask, Reply};
use hind_model::event::Event;
use hind_model::id::{ConnectionId, QueueId};

use self::arbiter::{Arbiter, Step};
use self::client_links::{ClientLink, LinkEvent};
pub use self::deployment::Configuration;
pub(super) use self::deployment::{Broker, Deployment};
use self::links::{Links, Side};
pub(super) use self::machine::Machine;
pub(super) use self::observed::Observed;
pub use self::process::{Action, Call, Closure, Process, Setup};
pub(super) use self::queues::QueueView;
use self::replication::PeerNetwork;
use self::shared_store::{ServerEvent, SharedStore};
pub(super) use self::stalls::TIMEOUT as STALL_TIMEOUT;
use crate::simulator::check::Violation;
use crate::simulator::check::topology::Published;
use crate::simulator::counters::Counters;
use crate::simulator::disk::{Crash, Disk};
use crate::simulator::planted::Planted;
use crate::simulator::random::Random;
use crate::simulator::run::{Failure, Options, Report};
use crate::simulator::settings::SEGMENT;
use crate::simulator::trace::Trace;

/// One process of a machine. Events for an earlier one are dropped.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Incarnation {
    machine: usize,
    number: u64,
}

/// A scheduled event.
#[derive(Debug)]
enum HostEvent {
    /// The operator starts the broker of this machine.
    Start(usize),
    /// A journal operation has finished.
    Disk(Incarnation),
    /// A page or large-message operation has finished.
    Bulk(Incarnation),
    /// The host reports how long the disk has not answered.
    DiskWait(Incarnation),
    /// A deadline may be due.
    Wake(Incarnation),
    /// Something reaches a process.
    Call(Incarnation, Call),
    /// A process ends without warning.
    Crash(Incarnation, Crash),
    /// A suspended process may go on.
    Resume(Incarnation),
    /// The disk of this machine may have room again.
    Room(usize),
    /// An event on a client's link.
    Client(ConnectionId, LinkEvent),
    /// The request for this link reaches its target.
    Accept(u64),
    /// The broker that has dialled learns that the link was accepted.
    Connected(u64),
    /// The time for making this link is over.
    DialTimeout(u64),
    /// Bytes reach one side of a link.
    Arrive(u64, Side, Bytes),
    /// One side of a link learns that it has ended.
    Closed(u64, Side),
    /// The brokers of this node try to connect to each other.
    Pair(usize),
    /// A request reaches a voter.
    Question(Box<(Step, Ask)>),
    /// A voter's reply reaches the machine that has asked.
    Reply(Box<(Step, Reply)>),
    /// An event at the file server of a shared store.
    Server(ServerEvent),
}

/// What an operator can see of a broker.
#[derive(Debug)]
pub(super) enum Logged {
    /// The broker has opened its acceptors.
    Serves,
    /// The broker has closed its acceptors, or its process has ended while they were open.
    StopsServing,
    /// The broker's link to or from this other machine has ended.
    LinkEnded(usize),
    Notice(Notice),
    /// A queue is new or has changed, if the deployment [watches them](Deployment::watches_queues).
    QueueChanged(QueueView),
    QueueDeleted(QueueId),
    /// The broker is no longer active, so it has no queues.
    QueuesClosed,
}

/// All machines. Clients call it directly, and find the brokers' events in [`Hosts::inbox`].
#[derive(Debug)]
pub(super) struct Hosts<D> {
    /// Virtual time, in nanoseconds.
    pub now: u64,
    pub layout: D,
    pub machines: Vec<Machine>,
    /// Events for clients; `None` ends a connection.
    pub inbox: VecDeque<(ConnectionId, Option<Event>)>,
    /// Bytes for clients, which precede the end of their connection in [`Hosts::inbox`].
    pub packets: VecDeque<(ConnectionId, Bytes)>,
    /// The answers to [`Hosts::invoke`].
    pub answers: VecDeque<Answered>,
    /// The machine that has last written to a scale-down connection.
    pub handing_over: Option<usize>,
    /// The addresses that have paged or blocked.
    pub filled: BTreeSet<Arc<str>>,
    /// What has happened at each machine, oldest first.
    pub log: VecDeque<(usize, Logged)>,
    /// Every step of the brokers, if the deployment [asks for that](Deployment::IS_OBSERVED).
    pub observed: VecDeque<(usize, Observed)>,
    /// Some requests to voters take seconds, and the voters of a cluster change.
    pub has_unsteady_voters: bool,
    pub random: Random,
    pub counters: Counters,
    pub trace: Trace,
    events: BTreeMap<(u64, u64), HostEvent>,
    /// Numbers events, links, connections and incarnations.
    sequence: u64,
    /// The machine of each client's connection.
    clients: BTreeMap<ConnectionId, usize>,
    client_links: BTreeMap<ConnectionId, ClientLink>,
    links: Links,
    /// By node.
    arbiters: BTreeMap<usize, Arbiter>,
    /// By node.
    stores: BTreeMap<usize, SharedStore>,
    /// What the brokers of each replicated node have published.
    published: BTreeMap<usize, Published>,
    /// The first violation that has not been reported.
    violation: Option<Violation>,
    peer_network: PeerNetwork,
    /// For each two machines, the time until which traffic from the first to the second is held.
    held_until: BTreeMap<(usize, usize), u64>,
    pub planted: Option<Planted>,
}

impl<D: Deployment> Hosts<D> {
    /// Machines with empty disks, whose brokers are not started.
    pub fn new(layout: D, mut random: Random, trace: Trace, planted: Option<Planted>) -> Self {
        let machine = |broker| Machine::new(broker, Disk::new(SEGMENT, random.fork()));
        let machines = layout.brokers().map(machine).collect();
        let mut hosts = Self {
            now: 0,
            machines,
            inbox: VecDeque::new(),
            packets: VecDeque::new(),
            answers: VecDeque::new(),
            handing_over: None,
            filled: BTreeSet::new(),
            log: VecDeque::new(),
            observed: VecDeque::new(),
            has_unsteady_voters: false,
            random,
            counters: Counters::default(),
            trace,
            events: BTreeMap::new(),
            sequence: 0,
            clients: BTreeMap::new(),
            client_links: BTreeMap::new(),
            links: Links::default(),
            arbiters: BTreeMap::new(),
            stores: BTreeMap::new(),
            published: BTreeMap::new(),
            violation: None,
            peer_network: PeerNetwork::default(),
            held_until: BTreeMap::new(),
            planted,
            layout,
        };
        for (node, size) in hosts.layout.sizes().into_iter().enumerate() {
            if size > 1 && !hosts.layout.shares_stores() {
                hosts.later(0, HostEvent::Pair(node));
            }
        }
        hosts
    }

    /// Starts the broker of a machine after some nanoseconds.
    pub fn start_after(&mut self, machine: usize, after: u64) {
        self.later(after, HostEvent::Start(machine));
    }

    /// Runs the next event that is due by `limit`. If there is none, advances the time to `limit` and returns `false`.
    pub fn step(&mut self, limit: u64) -> Result<bool, Violation> {
        let Some(next) = self.events.first_entry().filter(|it| it.key().0 <= limit) else {
            self.now = self.now.max(limit);
            return self.violation.take().map_or(Ok(false), Err);
        };
        let ((time, _), event) = next.remove_entry();
        self.now = time;
        match event {
            HostEvent::Start(machine) => self.start(machine),
            HostEvent::Disk(of) | HostEvent::Bulk(of)
                if let Some(time) = self.store_returns_at(of.machine).or(self.await_disk(of)) =>
            {
                self.at(time, event)
            }
            HostEvent::Disk(of) => self.disk_finished(of, Disk::finish),
            HostEvent::Bulk(of) => self.disk_finished(of, Disk::finish_bulk),
            HostEvent::DiskWait(of) => self.report_wait(of),
            HostEvent::Wake(of) => self.wake(of),
            HostEvent::Call(of, call) => self.call(of, call),
            HostEvent::Crash(of, crash) if of == self.incarnation(of.machine) => {
                self.crash(of.machine, crash)
            }
            HostEvent::Crash(..) => {}
            HostEvent::Resume(of) => self.resume(of),
            HostEvent::Room(machine) => self.free_disk(machine, time),
            HostEvent::Client(id, event) => self.link_event(id, event),
            HostEvent::Accept(link) => self.accept(link),
            HostEvent::Connected(link) => self.connected(link),
            HostEvent::DialTimeout(link) => self.dial_timed_out(link),
            HostEvent::Arrive(link, side, bytes) => self.arrive(link, side, bytes),
            HostEvent::Closed(link, side) => self.closed(link, side),
            HostEvent::Pair(node) => self.connect_pair(node),
            HostEvent::Question(it) => self.arbitrate(it.0, it.1),
            HostEvent::Reply(it) => self.voted(it.0, it.1),
            HostEvent::Server(event) => self.server_event(event),
        }
        self.check().map(|()| true)
    }

    /// Reports what a broker or its disk has done wrong.
    fn check(&mut self) -> Result<(), Violation> {
        let mut breaches = self.machines.iter_mut().map(|it| it.disk.breach.take());
        match breaches.find_map(|it| it) {
            Some(breach) => Err(Violation::new("disk", breach)),
            None => self.violation.take().map_or(Ok(()), Err),
        }
    }

    /// Makes the next [`Hosts::step`] fail, with the name of this machine.
    fn fail(&mut self, at: usize, mut violation: Violation) {
        violation.what = format!("{}: {}", self.machines[at].broker, violation.what);
        self.violation.get_or_insert(violation);
    }

    /// The machine on which a node accepts clients. A broker that was superseded may not know it yet.
    pub fn active(&self, node: usize) -> Option<usize> {
        let of_node = self.machines.iter().enumerate();
        let of_node = of_node.filter(|(_, it)| it.broker.node == node && it.serves());
        of_node
            .max_by_key(|(_, it)| it.open_since)
            .map(|(at, _)| at)
    }

    /// The active broker of a node.
    pub fn node(&self, node: usize) -> Option<&Node> {
        let process = self.machines[self.active(node)?].process.as_ref();
        process.map(Process::node)
    }

    /// Holds all traffic from one machine to another until this time.
    pub fn hold(&mut self, from: usize, to: usize, until: u64) {
        let held = self.held_until.entry((from, to)).or_default();
        *held = until.max(*held);
    }

    /// Whether any traffic is held.
    pub fn is_partitioned(&self) -> bool {
        self.held_until.values().any(|it| *it > self.now) || self.has_cut_store()
    }

    /// When something that is sent now leaves for its target.
    fn departure(&self, from: usize, to: usize) -> u64 {
        let held = self.held_until.get(&(from, to));
        held.map_or(self.now, |until| self.now.max(*until))
    }

    fn next_number(&mut self) -> u64 {
        self.sequence += 1;
        self.sequence
    }

    fn later(&mut self, after: u64, event: HostEvent) {
        self.at(self.now + after, event);
    }

    fn at(&mut self, time: u64, event: HostEvent) {
        let number = self.next_number();
        self.events.insert((time, number), event);
    }

    /// The result of a run that has sent so many messages, or has failed.
    pub fn report(
        mut self,
        options: &Options,
        result: Result<u64, Violation>,
    ) -> Result<Report, Failure> {
        self.counters.merge(&self.disk_faults());
        match result {
            Ok(operations) => Ok(Report {
                operations,
                time: self.now,
                trace_hash: self.trace.hash(),
                trace_lines: self.trace.lines(),
                counters: self.counters,
            }),
            Err(violation) => Err(Failure {
                seed: options.seed,
                features: options.features,
                violation,
                trace: self.trace.last().map(str::to_owned).collect(),
            }),
        }
    }

    /// Adds a line about a machine to the trace.
    pub fn note(&mut self, machine: usize, what: std::fmt::Arguments<'_>) {
        let broker = self.machines[machine].broker;
        self.trace.line(self.now, format_args!("{broker}"), what);
    }
}

/// Whether the active broker of a pair cannot raise its data to level 5, because it is not in sync.
pub(super) fn is_held_below_level(node: &hind_ha::Node) -> bool {
    use hind_engine::management::facts::Backup;
    node.storage().level() < hind_engine::journal::Level::FIFTH
        && (node.status().pair).is_some_and(|it| it.replica != Backup::InSync)
}

/// Whether this is the name of a store-and-forward queue.
pub(super) fn is_forwarding(name: &str) -> bool {
    name.starts_with("$.artemis.internal.sf.")
}
