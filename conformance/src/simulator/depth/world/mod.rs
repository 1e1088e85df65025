// SPDX-License-Identifier: Apache-2.0
//! The brokers, clients and model of a depth run, and the loop that advances them.
//!
//! `run.rs` has the phases of a run, and `observation.rs` tells the model what the brokers do.

mod amqp;
mod core;
mod fault_injection;
mod hints;
mod histories;
mod mqtt;
mod observation;
mod pages;
mod run;
mod stomp;
mod view;

pub use run::run;

use std::collections::{BTreeMap, BTreeSet};

use self::amqp::Amqp;
use self::core::Core;
use self::hints::{Brokers, Hints};
use self::histories::Histories;
use self::mqtt::Mqtt;
use self::view::View;
use super::check::Violation;
use super::context::Context;
use super::layout::Layout;
use super::model::{ConnectionNumber, Model};
use super::plan::Plan;
use super::stomp::Client;
use crate::simulator::feature::{Feature, Features};
use crate::simulator::hosts::Hosts;
use crate::simulator::hosts::acceptors::Protocol;
use crate::simulator::network::{End, LinkId};
use crate::simulator::random::Random;
use crate::simulator::run::Options;

/// The only node of a run.
const NODE: usize = 0;
/// The number of STOMP clients with a workload.
const CLIENTS: usize = 6;
/// A run longer than this in virtual time is stuck.
const TIME_MAX: u64 = 3_600_000_000_000;

/// What the model knows of a client's link.
#[derive(Clone, Copy, Debug)]
struct Link {
    client: usize,
    machine: usize,
    connection: ConnectionNumber,
    /// The broker has ended it while it served, so it has read what came before.
    is_served: bool,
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
    hosts: Hosts<Layout>,
    /// When each client takes its next step.
    timers: BTreeSet<(u64, usize)>,
    plan: Plan,
    phase: Phase,
    /// Client operations so far.
    operations: u64,
    clients: Vec<Client>,
    mqtt: Mqtt,
    core: Core,
    amqp: Amqp,
    hints: Hints,
    histories: Option<Histories>,
    links: BTreeMap<LinkId, Link>,
    /// By machine.
    views: Vec<View>,
    /// The current machine; see [`view`].
    current: usize,
    /// The machine that served clients last, if its process is still running.
    serving: Option<usize>,
    /// Counts the opportunities for the memory check.
    looks: u64,
    model: Model,
}

impl World {
    fn new(options: &Options, features: Features) -> Self {
        let mut random = Random::new(options.seed);
        let layout = Layout::new(features, options.planted, &mut random);
        Self {
            timers: BTreeSet::new(),
            plan: Plan::new(features, layout.machines, &mut random),
            phase: Phase::Work,
            operations: 0,
            clients: (0..=CLIENTS).map(Client::new).collect(),
            mqtt: Mqtt::of(features),
            core: Core::of(features),
            amqp: Amqp::of(features, &mut random),
            hints: Hints::new(options.seed, layout.machines),
            histories: layout.history.map(|it| Histories::new(it, &mut random)),
            links: BTreeMap::new(),
            views: vec![View::default(); layout.machines],
            current: 0,
            serving: None,
            looks: 0,
            model: Model::new(layout.limits.clone(), layout.is_replicated()),
            hosts: Hosts::new(layout, random, options.trace(), options.planted),
        }
    }

    fn has(&self, feature: Feature) -> bool {
        self.hosts.layout.features.has(feature)
    }

    /// Adds a line to the trace.
    fn note(&mut self, actor: std::fmt::Arguments<'_>, what: std::fmt::Arguments<'_>) {
        self.hosts.trace.line(self.hosts.now, actor, what);
    }

    /// Schedules a client's next step `after` nanoseconds from now.
    fn later(&mut self, after: u64, client: usize) {
        self.timers.insert((self.hosts.now + after, client));
    }

    /// A client dials a broker: the link on which it will be accepted.
    fn new_link(&mut self, client: usize, machine: usize, connection: ConnectionNumber) -> LinkId {
        let id = self.hosts.open_link(machine, protocol_of(client).0);
        self.links.insert(
            id,
            Link {
                client,
                machine,
                connection,
                is_served: false,
            },
        );
        id
    }

    /// Runs the next event of the hosts, or the next step of a client.
    fn step(&mut self) -> Result<(), Violation> {
        let &(due, client) = self
            .timers
            .first()
            .expect("clients always take another step");
        if due > TIME_MAX {
            let what = format!("no end in sight: {:?}", self.phase);
            return Err(Violation::new("liveness", what));
        }
        if !self.hosts.step(due)? {
            self.timers.pop_first();
            self.act(client)?;
        }
        self.follow_hosts()?;
        match self.hints.due <= self.hosts.now {
            true => self.follow_hints(),
            false => Ok(()),
        }
    }

    /// The clients that follow hints take their step.
    fn follow_hints(&mut self) -> Result<(), Violation> {
        let brokers = Brokers {
            machines: &self.hosts.machines,
            // A spare behind a partition still redirects to the broker that was active before.
            is_settled: self.hosts.is_settled(NODE) && !self.hosts.is_partitioned(),
            // A broker whose disk hangs publishes its next epoch late.
            may_fork: self.hosts.may_fork(NODE) || self.hosts.has_stall(),
            now: self.hosts.now,
        };
        self.hints.act(&brokers)
    }

    fn cx(&mut self) -> Context<'_> {
        Context {
            now: self.hosts.now,
            model: &mut self.model,
            random: &mut self.hosts.random,
            counters: &mut self.hosts.counters,
            ending: self.views[self.current].may_disconnect_clients(),
            trace: &mut self.hosts.trace,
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
            (_, number) => self.amqp_act(number),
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
        let link = self.links[&id];
        match protocol_of(link.client) {
            (Protocol::Stomp, histories::FIRST..) => self.reader_arrive(link.client, bytes),
            (Protocol::Stomp, number) => self.stomp_arrive(number, bytes),
            (Protocol::Mqtt, number) => self.mqtt_arrive(number, bytes),
            (Protocol::Core, number) => self.core_arrive(number, bytes),
            (_, number) => self.amqp_arrive(number, bytes),
        }
    }

    /// A client learns that its link has ended.
    fn closed_down(&mut self, id: LinkId, is_cut: bool) -> Result<(), Violation> {
        let link = self.links[&id];
        let end = match (is_cut, link.is_served) {
            (true, _) => End::Cut,
            (false, true) => End::Served,
            (false, false) => End::Dismissed,
        };
        match protocol_of(link.client) {
            (Protocol::Stomp, histories::FIRST..) => {
                self.reader_closed(link.client, id);
                Ok(())
            }
            (Protocol::Stomp, number) => self.stomp_closed(number, id, is_cut),
            (Protocol::Mqtt, number) => self.mqtt_closed(number, id, end),
            (Protocol::Core, number) => self.core_closed(number, id, is_cut),
            (_, number) => self.amqp_closed(number, id, end),
        }
    }

    /// A link was cut. The bytes in flight are lost, unless the client reattaches and resends them.
    fn was_cut(&mut self, id: LinkId) {
        let link = &self.links[&id];
        if !self.core.reattaches(link) {
            self.model.ended(link.connection, false);
        }
    }

    /// A client breaks its link: what the broker has not read is lost, and each end notices in its own time.
    fn break_link(&mut self, id: LinkId) {
        self.hosts.cut_link(id, true);
        self.was_cut(id);
    }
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
