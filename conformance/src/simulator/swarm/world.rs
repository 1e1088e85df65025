// SPDX-License-Identifier: Apache-2.0
//! The brokers, clients and oracle of a run, and the loop that advances them.

use std::collections::{BTreeMap, BTreeSet};

use hind_model::id::{ConnectionId, Ticket};
use hind_model::json::Json;
use hind_model::management::{Answer, Resource};

use super::Hosts;
use super::connection::Connection;
use super::consumer::{Consumer, Duty};
use super::devices::Devices;
use super::jobs::Jobs;
use super::monitor::{self, Monitor};
use super::oracle::{Failure, Finding, Kind, Oracle};
use super::producer::Producer;
use super::purposes;
use super::scenario::{Scenario, Site};
use super::wire::{Login, Reply};
use crate::simulator::check::Violation;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::feature::Feature;
use crate::simulator::hosts::acceptors::Protocol;

/// A wait that takes longer in virtual time is stuck.
const WAIT_MAX: u64 = 45_000 * MILLISECOND;
/// How long a two-way federation withholds the unconfirmed messages of a link that does not return.
const WITHHELD_MAX: u64 = 60_000 * MILLISECOND;
/// A run with more steps is in a busy loop.
const STEPS_MAX: u64 = 600_000;
/// How often a wait looks at the brokers.
const POLL: u64 = 50 * MILLISECOND;
const PRODUCERS: usize = 3;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Client {
    Producer(usize),
    Consumer(usize),
    Device(usize),
}

#[derive(Debug)]
pub struct World {
    pub hosts: Hosts,
    pub oracle: Oracle,
    pub producers: Vec<Producer>,
    pub consumers: Vec<Consumer>,
    pub devices: Devices,
    pub monitor: Monitor,
    jobs: Jobs,
    /// The connection of [`World::run_client`].
    task: Option<Connection>,
    /// When all queues were found empty.
    pub drained_at: Option<u64>,
    /// The results of management operations.
    pub answers: BTreeMap<Ticket, Result<Json, String>>,
    /// When a consumer has last got a message.
    pub delivered_at: u64,
    pub steps: u64,
    timers: BTreeSet<(u64, Client)>,
}

pub fn stuck(what: impl Into<String>) -> Violation {
    Violation::new("liveness", what.into())
}

impl World {
    pub fn new(hosts: Hosts) -> Self {
        let scenario = &hosts.layout.scenario;

        Self {
            oracle: Oracle::default(),
            producers: (0..PRODUCERS).map(Producer::new).collect(),
            consumers: Consumer::all(scenario, "reader"),
            devices: Devices::default(),
            monitor: Monitor::default(),
            jobs: Jobs::default(),
            task: None,
            drained_at: None,
            answers: BTreeMap::new(),
            delivered_at: 0,
            steps: 0,
            timers: BTreeSet::new(),
            hosts,
        }
    }

    pub fn scenario(&self) -> &Scenario {
        &self.hosts.layout.scenario
    }

    pub fn note(&mut self, what: std::fmt::Arguments<'_>) {
        self.hosts
            .trace
            .line(self.hosts.now, format_args!("world"), what);
    }

    /// Records a violation after which the run can go on.
    pub fn report(&mut self, violation: Option<Violation>) {
        if let Some(violation) = violation {
            self.note(format_args!("finds {violation}"));
            self.oracle.findings.push(Finding {
                violation,
                at: self.hosts.now,
            });
        }
    }

    /// Disconnects all consumers, and makes new ones for the serving site. They read streams under this name.
    pub fn replace_consumers(&mut self, reader: &'static str) {
        self.timers
            .retain(|it| !matches!(it.1, Client::Consumer(_)));
        for consumer in &mut self.consumers {
            consumer.disconnect(&mut self.hosts, &mut self.oracle);
        }
        self.consumers = Consumer::all(self.scenario(), reader);
    }

    /// Connects a client that has one task, and waits until it has done that.
    pub fn run_client(
        &mut self,
        node: usize,
        protocol: Protocol,
        login: Login,
    ) -> Result<(), Violation> {
        let goal = format!("node {node} has answered {:?}", login.purpose);
        self.task = Connection::open(&mut self.hosts, node, protocol, login);
        self.wait(&goal, 0, |it| {
            it.task
                .as_ref()
                .is_none_or(|it| !it.is_ready)
                .then(|| stuck("a client waits"))
        })?;
        if let Some(connection) = self.task.take() {
            connection.close(&mut self.hosts);
        }
        Ok(())
    }

    /// Disconnects the clients. Each producer is to send `quota` messages, and each consumer gets a new duty.
    pub fn assign(&mut self, quota: usize, duty: impl Fn(&Scenario, &Consumer) -> Duty) {
        self.timers.clear();
        let now = self.hosts.now;
        self.timers
            .extend((0..self.devices.all.len()).map(|it| (now, Client::Device(it))));
        if self.drained_at.is_none() {
            self.devices
                .assign(if quota > 0 { Duty::Roam } else { Duty::Drain });
        }
        for (index, producer) in self.producers.iter_mut().enumerate() {
            producer.disconnect(&mut self.hosts, &mut self.oracle);
            producer.quota = quota;
            self.timers
                .extend((quota > 0).then_some((now, Client::Producer(index))));
        }
        for (index, consumer) in self.consumers.iter_mut().enumerate() {
            let stays = consumer.is_anchor && self.drained_at.is_none();
            if !stays {
                consumer.disconnect(&mut self.hosts, &mut self.oracle);
            }
            let scenario = &self.hosts.layout.scenario;
            consumer.duty = match consumer.place.kind {
                _ if stays => Duty::Drain,
                Kind::Session if !scenario.addresses[consumer.place.address].is_subscribed => {
                    Duty::Leave
                }
                _ => duty(scenario, consumer),
            };
            self.timers
                .extend((consumer.duty != Duty::Leave).then_some((now, Client::Consumer(index))));
        }
    }

    /// Calls a management operation of an active node, and waits for its result.
    pub fn call(
        &mut self,
        node: usize,
        resource: Resource,
        operation: &str,
        parameters: Vec<Json>,
    ) -> Result<Result<Json, String>, Violation> {
        let unanswered = || stuck(format!("node {node} does not answer {operation}"));
        let ticket = self
            .hosts
            .invoke(node, resource, operation, parameters)
            .ok_or_else(unanswered)?;
        let limit = self.hosts.now + WAIT_MAX;
        self.pass_output()?;
        while !self.answers.contains_key(&ticket) && self.hosts.now < limit {
            self.step(limit)?;
        }
        self.answers.remove(&ticket).ok_or_else(unanswered)
    }

    /// Runs until there has been no `obstacle` for some milliseconds. One that stays is a violation.
    pub fn wait(
        &mut self,
        goal: &str,
        quiet_ms: u64,
        obstacle: impl Fn(&Self) -> Option<Violation>,
    ) -> Result<(), Violation> {
        let scenario = &self.hosts.layout.scenario;
        // The remote site federates the site that serves, and gets no answer from the other one or from a former node id.
        let has_switched = scenario.serving != Site::Main
            || self.oracle.incidents.has_failed(0, &Failure::OF_SITES);
        let may_withhold = scenario.has(Feature::TwoWayFederation) && has_switched;
        let limit = WAIT_MAX + if may_withhold { WITHHELD_MAX } else { 0 };
        self.wait_at_most(limit, goal, quiet_ms, obstacle)?
            .map_or(Ok(()), Err)
    }

    /// Like [`World::wait`], but the run goes on if the obstacle stays for `limit_ms`.
    pub fn expect(
        &mut self,
        goal: &str,
        limit_ms: u64,
        obstacle: impl Fn(&Self) -> Option<Violation>,
    ) -> Result<(), Violation> {
        let violation = self.wait_at_most(limit_ms * MILLISECOND, goal, 0, obstacle)?;
        self.report(violation);
        Ok(())
    }

    fn wait_at_most(
        &mut self,
        nanoseconds: u64,
        goal: &str,
        quiet_ms: u64,
        obstacle: impl Fn(&Self) -> Option<Violation>,
    ) -> Result<Option<Violation>, Violation> {
        self.note(format_args!("waits until {goal}"));
        let (limit, mut since) = (self.hosts.now + nanoseconds, None);
        loop {
            match obstacle(self) {
                Some(it) if self.hosts.now > limit => {
                    return Ok(Some(Violation::new(
                        it.check,
                        format!("{}, in the wait until {goal}", it.what),
                    )));
                }
                Some(_) => since = None,
                None if self.hosts.now
                    >= *since.get_or_insert(self.hosts.now) + quiet_ms * MILLISECOND =>
                {
                    return Ok(None);
                }
                None => {}
            }
            self.run_for(POLL)?;
        }
    }

    pub fn run_for(&mut self, nanoseconds: u64) -> Result<(), Violation> {
        let limit = self.hosts.now + nanoseconds;
        while self.hosts.now < limit {
            self.step(limit)?;
        }
        Ok(())
    }

    /// Runs the next event or timer, if one is due by `limit`.
    pub fn step(&mut self, limit: u64) -> Result<(), Violation> {
        self.steps += 1;
        if self.steps > STEPS_MAX {
            return Err(Violation::new(
                "idle",
                "a broker never goes idle".to_owned(),
            ));
        }
        self.pass_output()?;
        let timer = self.timers.first().copied().filter(|(at, _)| *at <= limit);
        if !self.hosts.step(timer.map_or(limit, |(at, _)| at))?
            && let Some((_, client)) = timer.and_then(|it| self.timers.take(&it))
        {
            let after = match client {
                Client::Producer(it) => self.producers[it].step(&mut self.hosts, &mut self.oracle),
                Client::Consumer(it) => self.consumers[it].step(&mut self.hosts, &mut self.oracle),
                Client::Device(it) => self.devices.all[it].step(&mut self.hosts),
            };
            self.timers.insert((self.hosts.now + after, client));
            if self.scenario().has(Feature::SameName) {
                purposes::doubled_name(self).map_or(Ok(()), Err)?;
            }
        }
        self.pass_output()?;
        self.jobs
            .check(&self.hosts, &self.consumers, &mut self.oracle);
        monitor::list_middle_node(&self.hosts, &mut self.oracle);
        Ok(())
    }

    fn pass_output(&mut self) -> Result<(), Violation> {
        loop {
            self.monitor.read_log(&mut self.hosts, &mut self.oracle);
            if let Some((id, bytes)) = self.hosts.packets.pop_front() {
                self.pass(id, Some(&bytes))?;
            } else if let Some((id, event)) = self.hosts.inbox.pop_front() {
                // An event is for a protocol machine that has ended.
                if event.is_none() {
                    self.pass(id, None)?;
                }
            } else if let Some((ticket, answer)) = self.hosts.answers.pop_front() {
                self.note(format_args!("gets the answer {answer:?}"));
                let answer = match answer {
                    Ok(Answer::Value(value) | Answer::Truncated(value)) => Ok(value),
                    other => Err(format!("{other:?}")),
                };
                self.monitor
                    .answered(ticket, answer.as_ref().ok(), &self.hosts, &mut self.oracle);
                self.answers.insert(ticket, answer);
            } else {
                return Ok(());
            }
        }
    }

    /// Passes bytes, or the end of a connection, to its client.
    fn pass(&mut self, id: ConnectionId, bytes: Option<&[u8]>) -> Result<(), Violation> {
        let (hosts, oracle) = (&mut self.hosts, &mut self.oracle);
        let read = |connection: &mut Option<Connection>, hosts: &mut Hosts| match (
            connection.as_mut().filter(|it| it.id == id),
            bytes,
        ) {
            (None, _) => Ok(Vec::new()),
            (Some(it), Some(bytes)) => it.read(bytes, hosts),
            (Some(it), None) => {
                it.is_lost = true;
                Ok(vec![Reply::Failed("the connection has ended".to_owned())])
            }
        };
        for producer in &mut self.producers {
            for reply in read(&mut producer.connection, hosts)? {
                producer.handle(reply, hosts, oracle)?;
            }
        }
        for consumer in &mut self.consumers {
            for reply in read(&mut consumer.connection, hosts)? {
                if let Reply::Delivery(..) = reply {
                    self.delivered_at = hosts.now;
                }
                consumer.handle(reply, hosts, oracle)?;
            }
        }
        self.devices.pass(id, bytes, hosts)?;
        match read(&mut self.task, hosts)?.pop() {
            Some(Reply::Failed(why)) => Err(Violation::new(
                "refusal",
                format!("a client fails although the brokers have settled: {why}"),
            )),
            _ => Ok(()),
        }
    }
}
