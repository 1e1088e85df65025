// SPDX-License-Identifier: Apache-2.0
//! The phases of a cluster's run: clients work under faults, the faults stop, all queues are drained, and the cluster must
//! come to rest with every promise kept.

use std::collections::BTreeSet;

use super::Hosts;
use super::consumer::{Consumer, Duty};
use super::devices::Devices;
use super::faults::Faults;
use super::layout::Layout;
use super::model::Model;
use super::places::{self, ORDERS, Stage};
use super::producer::Producer;
use super::view;
use crate::simulator::check::Violation;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::disk::Crash;
use crate::simulator::random::Random;
use crate::simulator::world::{Failure, Options, Report};

/// How many messages the producers of a run send.
const MESSAGES: usize = 700;
/// A phase that takes longer in virtual time is stuck.
const PHASE_MAX: u64 = 120_000 * MILLISECOND;
/// A run with more steps is in a busy loop.
const STEPS_MAX: u64 = 3_000_000;
/// How often the state of the brokers is looked at.
const POLL: u64 = 50 * MILLISECOND;

/// A timer of the workload.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Timer {
    Producer(usize),
    Consumer(usize),
    Device(usize),
}

#[derive(Debug)]
struct Run {
    hosts: Hosts,
    model: Model,
    producers: Vec<Producer>,
    consumers: Vec<Consumer>,
    devices: Devices,
    timers: BTreeSet<(u64, Timer)>,
    /// `None` once the faults have stopped.
    faults: Option<Faults>,
    steps: u64,
}

/// Runs a seed of a cluster.
pub(in crate::simulator) fn run(options: &Options) -> Result<Report, Failure> {
    let mut run = Run::new(options);
    let result = run.phases();
    run.hosts
        .report(options, result.map(|()| run.model.messages.len() as u64))
}

impl Run {
    fn new(options: &Options) -> Self {
        let mut random = Random::new(options.seed);
        let layout = Layout::of_seed(options.seed, &mut random);
        let model = Model::new(&layout, places::drawn(&layout, &mut random));
        let faults = Faults::drawn(MESSAGES, &layout, &mut random);
        let mut trace = options.trace();
        trace.line(0, format_args!("world"), format_args!("{layout:?}"));
        let mut consumers = Vec::new();
        for (index, place) in model.places.iter().enumerate() {
            trace.line(0, format_args!("world"), format_args!("{index}: {place:?}"));
            let nodes = (0..layout.nodes()).filter(|node| place.may_be_on(*node, &layout));
            consumers.extend(nodes.map(|node| Consumer::new(index, node)));
        }
        let producers = (0..=layout.nodes()).map(|it| Producer::new(it, it % layout.nodes()));
        Self {
            producers: producers.collect(),
            consumers,
            devices: Devices::default(),
            hosts: Hosts::new(layout, random, trace, options.planted),
            model,
            timers: BTreeSet::new(),
            faults: Some(faults),
            steps: 0,
        }
    }

    fn phases(&mut self) -> Result<(), Violation> {
        self.work()?;
        self.drain()?;
        let promises = self.model.check_arrivals()?;
        self.model.check_order()?;
        let readings = self.devices.check_arrivals()?;
        self.devices.assign(Duty::Leave);
        self.assign(|_| Duty::Leave);
        self.await_rest("all consumers have left")?;
        self.restart_empty()?;
        let counters = &mut self.hosts.counters;
        counters.add("check.promises_kept", promises);
        counters.add("check.roaming_promises_kept", readings);
        counters.hit("run.seeds");
        let (crossed, ended) = (
            counters.group("crossed"),
            counters.get("cluster.process_ended"),
        );
        if promises < MESSAGES as u64 / 4 || crossed == 0 && self.hosts.layout.sites.is_none() {
            let what = format!("only {promises} promises, {crossed} crossings, {ended} restarts");
            return Err(Violation::new("whole_run", what));
        }
        Ok(())
    }

    /// Starts the brokers, and lets the clients work under faults until all messages are sent.
    fn work(&mut self) -> Result<(), Violation> {
        for machine in 0..self.hosts.machines.len() {
            let after = self.hosts.random.below(20 * MILLISECOND);
            self.hosts.start_after(machine, after);
        }
        if self.hosts.layout.has_devices {
            let faults = self.faults.take();
            self.await_rest("the cluster has formed")?;
            self.devices.add(&mut self.hosts);
            let timers = (0..self.devices.all.len()).map(|it| (self.hosts.now, Timer::Device(it)));
            self.timers.extend(timers);
            self.await_rest("the devices have subscribed")?;
            self.devices.assign(Duty::Roam);
            self.faults = faults;
        }
        let producers = (0..self.producers.len()).map(Timer::Producer);
        for timer in producers.chain((0..self.consumers.len()).map(Timer::Consumer)) {
            let at = self.hosts.now + self.hosts.random.below(600 * MILLISECOND);
            self.timers.insert((at, timer));
        }
        self.run_until(|run| {
            let sent = run.model.messages.len();
            (sent < MESSAGES).then(|| Violation::new("liveness", format!("only {sent} were sent")))
        })?;
        self.faults = None;
        self.devices.assign(Duty::Drain);
        self.timers
            .retain(|(_, it)| !matches!(it, Timer::Producer(_)));
        for machine in &mut self.hosts.machines {
            machine.actions_left = None;
            machine.downtime = MILLISECOND;
        }
        Ok(())
    }

    /// Empties all queues. Where messages are redistributed, one node's consumer must get all of a queue.
    fn drain(&mut self) -> Result<(), Violation> {
        let layout = &self.hosts.layout;
        let only = (layout.redistributes() && !layout.is_chain())
            .then(|| self.hosts.random.index(layout.nodes()));
        let orders = self.model.places.iter().position(|it| &*it.queue == ORDERS);
        self.assign(|it| match only {
            Some(node) if Some(it.place) == orders && it.node != node => Duty::Leave,
            _ => Duty::Drain,
        });
        self.await_rest("the queues are drained")?;
        for producer in &mut self.producers {
            producer.disconnect(&mut self.hosts, &mut self.model);
        }
        Ok(())
    }

    /// Checks that nothing comes back after a power loss of the whole cluster.
    fn restart_empty(&mut self) -> Result<(), Violation> {
        for machine in 0..self.hosts.machines.len() {
            self.hosts.crash(machine, Crash::PowerLoss);
        }
        self.assign(|_| Duty::Drain);
        self.await_rest("the cluster has restarted")
    }

    /// Disconnects all consumers and gives them new duties.
    fn assign(&mut self, duty: impl Fn(&Consumer) -> Duty) {
        self.timers.retain(|(_, it)| matches!(it, Timer::Device(_)));
        for (index, consumer) in self.consumers.iter_mut().enumerate() {
            consumer.disconnect(&mut self.hosts);
            consumer.duty = duty(consumer);
            self.timers.insert((self.hosts.now, Timer::Consumer(index)));
        }
    }

    /// Runs until the cluster has been at rest for a while.
    fn await_rest(&mut self, goal: &str) -> Result<(), Violation> {
        const QUIET: u64 = 200 * MILLISECOND;
        let what = format_args!("waits until {goal}");
        self.hosts
            .trace
            .line(self.hosts.now, format_args!("world"), what);
        let mut since = self.hosts.now;
        self.run_until(|run| {
            let unrest = run.unrest();
            if unrest.is_some() {
                since = run.hosts.now;
            }
            let early =
                || Violation::new("liveness", "the cluster does not stay at rest".to_owned());
            unrest.or_else(|| (run.hosts.now < since + QUIET).then(early))
        })
    }

    /// What keeps the cluster from being at rest.
    fn unrest(&self) -> Option<Violation> {
        let is_busy = |it: &&Consumer| {
            let is_wanted = it.duty == Duty::Drain && it.has_queue(&self.hosts, &self.model);
            !it.is_idle() || is_wanted != it.is_open
        };
        let busy = || self.consumers.iter().find(is_busy);
        let sending = || self.producers.iter().find(|it| !it.is_idle());
        view::leftover(&self.hosts)
            .or_else(|| sending().map(|it| Violation::new("liveness", format!("{it:?} waits"))))
            .or_else(|| busy().map(|it| Violation::new("liveness", format!("{it:?} waits"))))
            .or_else(|| view::wrong_binding(&self.hosts, &self.model.places, &self.consumers))
            .or_else(|| self.devices.unrest(&self.hosts))
    }

    /// Runs until there is no `obstacle`. One that stays is a violation.
    fn run_until(
        &mut self,
        mut obstacle: impl FnMut(&Self) -> Option<Violation>,
    ) -> Result<(), Violation> {
        let stuck = self.hosts.now + PHASE_MAX;
        while let Some(obstacle) = obstacle(self) {
            if self.hosts.now > stuck {
                return Err(obstacle);
            }
            let poll = self.hosts.now + POLL;
            while self.hosts.now < poll {
                self.step(poll)?;
            }
            self.promise_subscriptions();
        }
        Ok(())
    }

    /// From now on, promises messages to the subscriptions that have become known everywhere.
    fn promise_subscriptions(&mut self) {
        for place in &mut self.model.places {
            if place.stage == Stage::Created && view::is_known_everywhere(&self.hosts, place) {
                place.stage = Stage::Known;
                let what = format_args!("{} is known everywhere", place.queue);
                self.hosts
                    .trace
                    .line(self.hosts.now, format_args!("world"), what);
            }
        }
    }

    /// Runs the next event or timer, if one is due by `limit`.
    fn step(&mut self, limit: u64) -> Result<(), Violation> {
        self.steps += 1;
        if self.steps > STEPS_MAX {
            return Err(Violation::new(
                "liveness",
                "a broker never goes idle".to_owned(),
            ));
        }
        let timer = self.timers.first().copied().filter(|(at, _)| *at <= limit);
        if !self.hosts.step(timer.map_or(limit, |(at, _)| at))?
            && let Some((_, timer)) = timer.and_then(|it| self.timers.take(&it))
        {
            let (hosts, model) = (&mut self.hosts, &mut self.model);
            let after = match timer {
                Timer::Producer(index) => self.producers[index].step(hosts, model),
                Timer::Consumer(index) => self.consumers[index].step(hosts, model),
                Timer::Device(index) => self.devices.all[index].step(hosts),
            };
            self.timers.insert((hosts.now + after, timer));
        }
        if let Some(faults) = &mut self.faults {
            faults.inject(&mut self.model, &mut self.hosts);
        }
        self.pass_events()
    }

    /// Passes the brokers' events to their clients.
    fn pass_events(&mut self) -> Result<(), Violation> {
        let (hosts, model) = (&mut self.hosts, &mut self.model);
        self.devices.pass_packets(hosts)?;
        while let Some((id, event)) = hosts.inbox.pop_front() {
            if let Some(it) = self
                .devices
                .all
                .iter_mut()
                .find(|it| it.connection == Some(id))
            {
                it.disconnect();
            }
            model.processes_ended = hosts.counters.get("cluster.process_ended");
            if let Some(it) = self
                .producers
                .iter_mut()
                .find(|it| it.connection == Some(id))
            {
                match event {
                    Some(event) => it.event(&event, hosts, model)?,
                    None => it.disconnect(hosts, model),
                }
            } else if let Some(it) = self
                .consumers
                .iter_mut()
                .find(|it| it.connection == Some(id))
            {
                match event {
                    Some(event) => it.event(&event, hosts, model)?,
                    None => it.disconnect(hosts),
                }
            }
        }
        Ok(())
    }
}
