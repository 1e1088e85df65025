// SPDX-License-Identifier: Apache-2.0
//! The phases of a run: clients work while faults are injected, the faults stop, every queue is drained, and the final
//! checks run.

use std::fmt;

use super::machine::Machine;
use super::{CLIENTS, Phase, World, WorldEvent, histories};
use crate::simulator::counters::Counters;
use crate::simulator::depth::check::{self, Violation};
use crate::simulator::depth::plan::{FAULTS, OPERATIONS, PlannedFault};
use crate::simulator::depth::stomp::{Stage, heart_beat};
use crate::simulator::disk::Crash;
use crate::simulator::disk::fault::Fault;
use crate::simulator::network::Direction;
use crate::simulator::planted::Planted;
use crate::simulator::swarm::{self, Features};
use crate::simulator::trace::Trace;

/// The seed of a run, its trace options and its planted bug.
#[derive(Clone, Copy, Default, Debug)]
pub struct Options {
    /// The seed.
    pub seed: u64,
    /// Print every line of the trace.
    pub print: bool,
    /// Keep the last lines of the trace for a failure.
    pub keep: bool,
    /// Only the verdict counts: there is no trace, and no hash of it.
    pub quiet: bool,
    /// Leave the limits of the seed out.
    pub unlimited: bool,
    /// Run with this bug.
    pub planted: Option<Planted>,
    /// Run the [`swarm`] with these, instead of those that the seed draws.
    pub features: Option<Features>,
}

impl Options {
    pub(in crate::simulator) fn trace(&self) -> Trace {
        match self.quiet {
            true => Trace::quiet(),
            false => Trace::new(self.print, self.keep),
        }
    }
}

/// The statistics of a run that passed.
#[derive(Clone, Debug)]
pub struct Report {
    /// Client operations.
    pub operations: u64,
    /// Virtual time, in nanoseconds.
    pub time: u64,
    /// Equal for two runs only if all their events were.
    pub trace_hash: u64,
    /// Events traced.
    pub trace_lines: u64,
    /// What was hit.
    pub counters: Counters,
}

/// A run that violated a guarantee.
#[derive(Clone, Debug)]
pub struct Failure {
    /// Its seed.
    pub seed: u64,
    /// Its [`Options::features`].
    pub features: Option<Features>,
    /// The guarantee that it violated.
    pub violation: Violation,
    /// The last events, oldest first.
    pub trace: Vec<String>,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for line in &self.trace {
            writeln!(f, "{line}")?;
        }
        writeln!(f, "seed {} failed: {}", self.seed, self.violation)?;
        write!(f, "replay: {}", replay_command(self.seed, self.features))
    }
}

/// The one command that shows a seed again, event by event.
pub fn replay_command(seed: u64, features: Option<Features>) -> String {
    // A failed debug assertion reproduces only in a debug build.
    let profile = if cfg!(debug_assertions) {
        ""
    } else {
        "--release "
    };
    let features = features
        .map(|it| format!(" --features '{it:?}'"))
        .unwrap_or_default();
    format!("cargo run {profile}-p hind-conformance --bin simulate -- --seed {seed}{features}")
}

/// Runs a seed.
///
/// # Errors
/// The broker violated a guarantee.
pub fn run(options: &Options) -> Result<Report, Failure> {
    if options.seed >= swarm::FIRST_SEED || options.features.is_some() {
        return swarm::run(options);
    }
    let mut world = World::new(options);
    match world.run_phases() {
        Ok(()) => Ok(Report {
            operations: world.operations,
            time: world.now,
            trace_hash: world.trace.hash(),
            trace_lines: world.trace.lines(),
            counters: world.counters,
        }),
        Err(violation) => Err(Failure {
            seed: options.seed,
            features: None,
            violation,
            trace: world.trace.last().map(str::to_owned).collect(),
        }),
    }
}

impl World {
    /// Runs all phases.
    fn run_phases(&mut self) -> Result<(), Violation> {
        for number in 0..self.layout.machines {
            self.later(0, WorldEvent::Restart(number));
        }
        if self.layout.is_replicated() {
            self.later(0, WorldEvent::Dial);
        }
        let clients = 0..=CLIENTS + self.mqtt.len();
        let behind = self.core.names().chain(self.amqp.names());
        let readers = self.histories.as_ref().map_or(0, |it| it.readers.len());
        let readers = histories::FIRST..histories::FIRST + readers;
        for client in clients.chain(behind).chain(readers) {
            self.later(0, WorldEvent::ClientStep(client));
        }
        self.run_until(|world| world.operations >= world.plan.operations && world.plan.is_over())?;
        while self.hits().group("fault") < FAULTS {
            // Some faults of the plan found nothing to spoil.
            let fault = self
                .random
                .pick(&[Fault::Slow, Fault::FailedSync, Fault::Torn]);
            self.inject_fault(PlannedFault::Disk(fault))?;
            let enough = self.operations + 30;
            self.run_until(|world| world.operations >= enough)?;
        }
        if self.counters.group("crash") == 0 && self.machine.process.is_some() {
            // It was to be killed between two actions, but had none left.
            self.crash(Crash::Kill);
        }
        self.quiesce()?;
        self.await_convergence()?;
        self.drain()?;
        self.check_at_rest()?;
        self.await_convergence()?;
        self.restart_empty()?;
        self.check_settled()?;
        self.check_histories()?;
        self.check_coverage()
    }

    /// Runs until a condition holds, but for no longer than a minute after the last client operation.
    fn run_until(&mut self, is_done: impl Fn(&Self) -> bool) -> Result<(), Violation> {
        let (mut operations, mut since) = (self.operations, self.now);
        while !is_done(self) {
            self.step()?;
            if self.operations > operations {
                (operations, since) = (self.operations, self.now);
            } else if self.now > since + 60_000_000_000 {
                return Err(Violation::new("liveness", self.roles()));
            }
        }
        Ok(())
    }

    /// Stops the faults, lets the clients finish and leave, and waits until the broker has timed out those that
    /// vanished.
    fn quiesce(&mut self) -> Result<(), Violation> {
        self.trace.line(
            self.now,
            format_args!("world"),
            format_args!("comes to rest"),
        );
        self.machines_mut().for_each(Machine::stop_faults);
        self.peer_network.stop_faults();
        self.arbiter.stop_faults();
        self.listen()?;
        self.phase = Phase::Leave;
        let all_gone = |world: &Self| {
            world.machine.open
                && world
                    .clients
                    .iter()
                    .all(|client| client.stage == Stage::Away)
                && world.mqtt.have_left()
                && world.core.left().is_empty()
                && world.amqp.left().is_empty()
        };
        let mut give_up_at = Some(self.now + 2_000_000_000);
        let stuck = self.now + 60_000_000_000;
        while !all_gone(self) {
            if self.now > stuck {
                return Err(Violation::new("liveness", self.remaining_clients()));
            }
            if give_up_at.is_some_and(|until| self.now > until) {
                give_up_at = None;
                self.give_up_waiting();
            }
            self.step()?;
        }
        self.read_histories()?;
        let missed = self.now + 3_000_000_000;
        while self.now < missed
            || self
                .machine
                .process
                .as_ref()
                .is_none_or(|process| process.connections() > 0)
        {
            self.step()?;
        }
        Ok(())
    }

    /// Describes the clients that cannot leave.
    fn remaining_clients(&self) -> String {
        let stomp = self.clients.iter().map(|it| (it.number, it.stage));
        let stomp: Vec<_> = stomp.filter(|(_, stage)| *stage != Stage::Away).collect();
        let (mqtt, core, amqp) = (self.mqtt.have_left(), self.core.left(), self.amqp.left());
        format!(
            "{stomp:?} of STOMP, {core:?} of Core and {amqp:?} of AMQP are left; those of MQTT have left: {mqtt}"
        )
    }

    /// Cuts the links of producers that are blocked with no consumer left. The broker also gets a reset for those that
    /// vanished while blocked, as it does not time out a client that it does not read.
    fn give_up_waiting(&mut self) {
        let waits = self.limits.as_ref().is_some_and(|limits| limits.blocks());
        let links = self.links.keys().filter(|_| waits);
        for id in links.copied().collect::<Vec<_>>() {
            self.cut(id);
            self.later(10_000, WorldEvent::Closed(id, Direction::Down));
            self.later(10_000, WorldEvent::Closed(id, Direction::Up));
        }
    }

    /// Clients send only heart-beats, and a few not even those, for long enough to be timed out.
    fn listen(&mut self) -> Result<(), Violation> {
        self.trace
            .line(self.now, format_args!("world"), format_args!("listens"));
        self.phase = Phase::Listen;
        for client in &mut self.clients {
            if client.stage == Stage::Connected && self.random.chance(30) {
                client.heart_beat.stop_sending();
            }
        }
        self.amqp.stop_sending(&mut self.random);
        let enough = self.now + 3 * heart_beat::CONNECTION_TTL_MIN * 500_000;
        while self.now < enough {
            self.step()?;
        }
        Ok(())
    }

    /// The last client empties every queue, until nothing comes for a while.
    fn drain(&mut self) -> Result<(), Violation> {
        self.trace
            .line(self.now, format_args!("world"), format_args!("drains"));
        self.phase = Phase::Drain;
        let mut quiet_since = self.now;
        let came = |world: &Self| {
            world.counters.get("event.message") + world.counters.get("mqtt_in.publish")
        };
        let mut seen = came(self);
        while self.now < quiet_since + 300_000_000
            || !self.clients[CLIENTS].is_settled()
            || !self.mqtt.is_settled()
        {
            self.step()?;
            let now_seen = came(self);
            // A hand-over with a slow arbiter leaves clients without a broker for a while.
            if now_seen != seen || self.clients[CLIENTS].stage == Stage::Away {
                (seen, quiet_since) = (now_seen, self.now);
            }
        }
        self.check_mqtt()?;
        self.phase = Phase::Leave;
        while self.clients[CLIENTS].stage != Stage::Away || !self.mqtt.have_left() {
            self.step()?;
        }
        let settled = self.now + 100_000_000;
        while self.now < settled {
            self.step()?;
        }
        Ok(())
    }

    fn check_at_rest(&mut self) -> Result<(), Violation> {
        // A broker that has just become active may still be putting its files in order.
        while !self.machine.open
            || !self.machine.disk.bulk.is_idle()
            || !self.machine.disk.is_idle()
        {
            self.step()?;
        }
        // What is stuck is not lost.
        let process = self
            .machine
            .process
            .as_ref()
            .expect("nothing ends it at rest");
        check::bounded_memory::at_rest(process, &self.model, &self.machine.disk)?;
        check::no_loss::at_rest(&self.model)?;
        check::transactions::at_rest(&self.model)?;
        let process = self
            .machine
            .process
            .as_ref()
            .expect("nothing ends it at rest");
        let files = check::large_files::at_rest(process, &self.machine.disk)?;
        self.counters.add("check.large_files", files);
        let promises = check::no_loss::promises(&self.model.messages);
        self.counters.add("check.promises_kept", promises);
        let doubtful = self.model.transactions.iter();
        let doubtful = doubtful.filter(|transaction| {
            transaction.stage == crate::simulator::depth::model::Stage::InDoubt
        });
        self.counters
            .add("check.transactions_in_doubt", doubtful.count() as u64);
        Ok(())
    }

    /// Waits until the active broker and its replica have the same durable state, and the others are spares.
    fn await_convergence(&mut self) -> Result<(), Violation> {
        let stuck = self.now + 60_000_000_000;
        while let Some(difference) = self.difference() {
            if self.now > stuck {
                return Err(Violation::new("pair", difference));
            }
            let next = self.now + 50_000_000;
            while self.now < next {
                self.step()?;
            }
        }
        Ok(())
    }

    /// Describes what keeps the brokers from having converged, if anything does.
    fn difference(&self) -> Option<String> {
        if self.layout.is_extended && !self.is_settled() {
            return Some(self.roles());
        }
        let other = self.others.iter().find(|other| !other.is_spare())?;
        let digest = |machine: &Machine| {
            machine
                .process
                .as_ref()
                .map(|process| process.node().engine().state().durable_digest())
        };
        let (own, its) = (digest(&self.machine), digest(other));
        let alike = own.is_some() && own == its;
        (!alike).then(|| format!("the one that serves has {own:?}, the other one {its:?}"))
    }

    /// Describes the role of each broker.
    fn roles(&self) -> String {
        let roles = self
            .machines()
            .map(|it| (it.number, it.role(), it.is_spare()));
        let roles: Vec<_> = roles.collect();
        format!("the brokers do not settle; number, role and whether it is a spare: {roles:?}")
    }

    /// Checks that the drained queues are still empty after a power loss, so every acknowledgement was durable.
    fn restart_empty(&mut self) -> Result<(), Violation> {
        self.crash(Crash::PowerLoss);
        self.run_until(|world| world.machine.open)?;
        let before = self.counters.get("event.message");
        self.drain()?;
        let came = self.counters.get("event.message") - before;
        if came > 0 {
            let what = format!("{came} messages came back after everything had been acknowledged");
            return Err(Violation::new("duplicates", what));
        }
        self.check_at_rest()
    }

    /// Checks that replicated brokers settle again, that only the active one has opened a port with `whilePassive=closed`,
    /// and that clients find it.
    fn check_settled(&mut self) -> Result<(), Violation> {
        if !self.layout.is_replicated() {
            return Ok(());
        }
        self.run_until(Self::is_settled)?;
        let closes = |it: &&Machine| !it.has_replica() && self.layout.closes_port[it.number];
        let listening = self.machines().filter(closes).find(|it| it.is_listening());
        if let Some(Machine { number, .. }) = listening {
            let what = format!("node{number} listens beside the active broker");
            return Err(Violation::new("port", what));
        }
        self.follow_hints()
    }

    /// Checks that the run had enough operations, faults and crashes to prove anything.
    fn check_coverage(&mut self) -> Result<(), Violation> {
        let hits = self.hits();
        let faults = hits.group("fault");
        self.counters.merge(&hits);
        self.counters.merge(&self.hints.counters);
        self.counters.add("run.operations", self.operations);
        self.counters.hit("run.seeds");
        let crashes = self.counters.group("crash");
        if self.operations < OPERATIONS || faults < FAULTS || crashes < 2 {
            let operations = self.operations;
            let what =
                format!("only {operations} operations, {faults} disk faults, {crashes} crashes");
            return Err(Violation::new("whole_run", what));
        }
        Ok(())
    }
}
