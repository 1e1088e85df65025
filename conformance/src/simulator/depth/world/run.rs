// SPDX-License-Identifier: Apache-2.0
//! The phases of a run: clients work while faults are injected, the faults stop, every queue is drained, and the final
//! checks run.

use hind_ha::identity::{Mark, NodeState};

use super::{CLIENTS, NODE, Phase, World, histories};
use crate::simulator::depth::check::{self, Violation};
use crate::simulator::depth::plan::{FAULTS, OPERATIONS, PlannedFault};
use crate::simulator::depth::stomp::{Stage, heart_beat};
use crate::simulator::disk::Crash;
use crate::simulator::disk::fault::Fault;
use crate::simulator::feature::Feature::{DiskErrors, Kill, MinInSync, Spare, Voters, Witness};
use crate::simulator::feature::Features;
use crate::simulator::hosts::{Machine, Process};
use crate::simulator::run::{self, Failure, Options, Report};

/// Runs a seed with the features of a depth run.
pub fn run(options: &Options, features: Features) -> Result<Report, Failure> {
    let mut world = World::new(options, features);
    world.note(format_args!("world"), format_args!("{features:?}"));
    let result = run::catch_panic(|| world.run_phases());
    world
        .hosts
        .report(options, result.map(|()| world.operations))
}

impl World {
    /// Runs all phases.
    fn run_phases(&mut self) -> Result<(), Violation> {
        for number in 0..self.hosts.layout.machines {
            self.hosts.start_after(number, 0);
        }
        self.hosts.has_unsteady_voters = true;
        let clients = 0..=CLIENTS + self.mqtt.len();
        let behind = self.core.names().chain(self.amqp.names());
        let readers = self.histories.as_ref().map_or(0, |it| it.readers.len());
        let readers = histories::FIRST..histories::FIRST + readers;
        for client in clients.chain(behind).chain(readers) {
            self.later(0, client);
        }
        self.run_until(|world| world.operations >= world.plan.operations && world.plan.is_over())?;
        while self.has(DiskErrors) && self.hosts.disk_faults().group("fault") < FAULTS {
            // Some faults of the plan found nothing to spoil.
            let fault = self.hosts.random.pick(&[Fault::FailedSync, Fault::Torn]);
            self.inject_fault(PlannedFault::Disk(fault))?;
            let enough = self.operations + 30;
            self.run_until(|world| world.operations >= enough)?;
        }
        if self.has(Kill) && self.hosts.counters.group("crash") == 0 {
            // It was to be killed between two actions, but had none left.
            self.crash(Crash::Kill)?;
        }
        self.quiesce()?;
        let converged = self.await_convergence();
        if converged.is_err() && self.has_two_node_ids() {
            self.hosts.counters.hit("excuse.unsettled.two_node_ids");
            return Ok(());
        }
        converged?;
        self.drain()?;
        self.check_at_rest()?;
        self.await_convergence()?;
        self.restart_empty()?;
        self.check_settled()?;
        self.check_histories()?;
        self.check_coverage()
    }

    /// Ends the current process.
    fn crash(&mut self, crash: Crash) -> Result<(), Violation> {
        self.hosts.machines[self.current].downtime = self.downtime();
        self.hosts.crash(self.current, crash);
        self.follow_hosts()
    }

    /// Runs until a condition holds, but for no longer than a minute after the last client operation.
    fn run_until(&mut self, is_done: impl Fn(&Self) -> bool) -> Result<(), Violation> {
        let (mut operations, mut since) = (self.operations, self.hosts.now);
        while !is_done(self) {
            self.step()?;
            if self.operations > operations {
                (operations, since) = (self.operations, self.hosts.now);
            } else if self.hosts.now > since + 60_000_000_000 {
                return Err(Violation::new("liveness", self.roles()));
            }
        }
        Ok(())
    }

    /// Stops the faults, lets the clients finish and leave, and waits until the broker has timed out those that
    /// vanished.
    fn quiesce(&mut self) -> Result<(), Violation> {
        self.note(format_args!("world"), format_args!("comes to rest"));
        self.hosts.stop_faults();
        self.follow_hosts()?;
        self.listen()?;
        self.phase = Phase::Leave;
        let all_gone = |world: &Self| {
            world.view().open
                && world
                    .clients
                    .iter()
                    .all(|client| client.stage == Stage::Away)
                && world.mqtt.have_left()
                && world.core.left().is_empty()
                && world.amqp.left().is_empty()
        };
        let mut give_up_at = Some(self.hosts.now + 2_000_000_000);
        let stuck = self.hosts.now + 60_000_000_000;
        while !all_gone(self) {
            if self.hosts.now > stuck {
                return Err(Violation::new("liveness", self.remaining_clients()));
            }
            if give_up_at.is_some_and(|until| self.hosts.now > until) {
                give_up_at = None;
                self.give_up_waiting();
            }
            self.step()?;
        }
        self.read_histories()?;
        let missed = self.hosts.now + 3_000_000_000;
        while self.hosts.now < missed
            || self
                .machine()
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
        let waits = self
            .model
            .limits
            .as_ref()
            .is_some_and(|limits| limits.blocks());
        let links = self.links.keys().filter(|_| waits);
        for id in links.copied().collect::<Vec<_>>() {
            self.break_link(id);
        }
    }

    /// Clients send only heart-beats, and a few not even those, for long enough to be timed out.
    fn listen(&mut self) -> Result<(), Violation> {
        self.note(format_args!("world"), format_args!("listens"));
        self.phase = Phase::Listen;
        for client in &mut self.clients {
            if client.stage == Stage::Connected && self.hosts.random.chance(30) {
                client.heart_beat.stop_sending();
            }
        }
        self.amqp.stop_sending(&mut self.hosts.random);
        let enough = self.hosts.now + 3 * heart_beat::CONNECTION_TTL_MIN * 500_000;
        while self.hosts.now < enough {
            self.step()?;
        }
        Ok(())
    }

    /// The last client empties every queue, until nothing comes for a while.
    fn drain(&mut self) -> Result<(), Violation> {
        self.note(format_args!("world"), format_args!("drains"));
        self.phase = Phase::Drain;
        let mut quiet_since = self.hosts.now;
        let came = |world: &Self| {
            let counters = ["event.message", "mqtt_in.publish", "notice.body_lost"];
            counters.map(|it| world.hosts.counters.get(it))
        };
        let mut seen = came(self);
        while self.hosts.now < quiet_since + 300_000_000
            || !self.clients[CLIENTS].is_settled()
            || !self.mqtt.is_settled()
        {
            self.step()?;
            let now_seen = came(self);
            let awaits_replica = self.has(MinInSync) && !self.hosts.is_settled(NODE);
            // A hand-over with a slow arbiter leaves clients without a broker for a while.
            if now_seen != seen || awaits_replica || self.clients[CLIENTS].stage == Stage::Away {
                (seen, quiet_since) = (now_seen, self.hosts.now);
            }
        }
        self.check_mqtt()?;
        self.phase = Phase::Leave;
        while self.clients[CLIENTS].stage != Stage::Away || !self.mqtt.have_left() {
            self.step()?;
        }
        let settled = self.hosts.now + 100_000_000;
        while self.hosts.now < settled {
            self.step()?;
        }
        Ok(())
    }

    fn check_at_rest(&mut self) -> Result<(), Violation> {
        // A broker that has recovered MQTT's shared subscription waits 10 s for its members.
        let limit = self.hosts.now + 11_000_000_000;
        let drains = |it: &hind_ha::Node| {
            let state = it.engine().state();
            let shared = check::bounded_memory::MQTT_SHARED.map(|name| state.queues.named(name));
            (shared.iter().flatten()).any(|it| state.message_count(it.id()) > 0)
        };
        while self.hosts.now < limit && self.hosts.node(NODE).is_some_and(drains) {
            self.step()?;
        }
        // A replica's copy holds back compaction.
        let limit = self.hosts.now + 1_000_000_000;
        let is_compact = |it: &Process| check::bounded_memory::log_is_compact(it).is_ok();
        while self.hosts.now < limit && !self.machine().process.as_ref().is_none_or(is_compact) {
            self.step()?;
        }
        // A broker that has just become active may still be putting its files in order.
        while !self.view().open
            || !self.machine().disk.bulk.is_idle()
            || !self.machine().disk.is_idle()
        {
            self.step()?;
        }
        // The replica's confirmation of the last records may be on its way.
        let limit = self.hosts.now + 1_000_000_000;
        let is_unconfirmed =
            |it: &hind_ha::Node| it.engine().gate().durable() < it.storage().appended();
        while self.hosts.now < limit
            && ((self.machine().process.as_ref()).is_some_and(|it| is_unconfirmed(it.node()))
                || !self.machine().disk.bulk.is_idle())
        {
            self.step()?;
        }
        // What is stuck is not lost.
        let process = self
            .machine()
            .process
            .as_ref()
            .expect("nothing ends it at rest");
        let may_lack_marks = self.hosts.counters.get("cluster.ended_below_level") > 0;
        check::bounded_memory::at_rest(process, &self.model, &self.machine().disk, may_lack_marks)?;
        check::no_loss::at_rest(&self.model)?;
        check::transactions::at_rest(&self.model)?;
        let files = check::large_files::at_rest(process, &self.machine().disk)?;
        self.hosts.counters.add("check.large_files", files);
        let promises = check::no_loss::promises(&self.model.messages);
        self.hosts.counters.add("check.promises_kept", promises);
        let doubtful = self.model.transactions.iter();
        let doubtful = doubtful.filter(|transaction| {
            transaction.stage == crate::simulator::depth::model::Stage::InDoubt
        });
        self.hosts
            .counters
            .add("check.transactions_in_doubt", doubtful.count() as u64);
        Ok(())
    }

    /// Waits until the active broker and its replica have the same durable state, and the others are spares.
    fn await_convergence(&mut self) -> Result<(), Violation> {
        let stuck = self.hosts.now + 60_000_000_000;
        while let Some(difference) = self.difference() {
            if self.hosts.now > stuck {
                return Err(Violation::new("pair", difference));
            }
            let next = self.hosts.now + 50_000_000;
            while self.hosts.now < next {
                self.step()?;
            }
        }
        Ok(())
    }

    /// Whether the emptied primary of a set without an arbiter has a new node id, and a backup has kept its data under the old
    /// one because a third broker has joined either of them (D6). An operator must join the two nodes.
    fn has_two_node_ids(&self) -> bool {
        let states = Vec::from_iter(self.hosts.machines.iter().map(|it| it.disk.node_state()));
        let [Some(primary), backups @ ..] = &states[..] else {
            return false;
        };
        let has_paired = |it: &NodeState| it.history.iter().any(|it| it.in_sync.len() > 1);
        let address = self.hosts.machines[0].broker.to_string();
        let is_beyond_d6 = |it: &NodeState| {
            has_paired(primary) || it.peer.as_ref().is_some_and(|it| !it.starts_with(&address))
        };
        let mut others = backups.iter().flatten();
        self.has(Spare)
            && !(self.has(Witness) || self.has(Voters))
            && self.hosts.counters.get("lost.wiped") > 0
            && others.any(|it| !it.is_new() && it.node_id != primary.node_id && is_beyond_d6(it))
    }

    /// Describes what keeps the brokers from having converged, if anything does.
    fn difference(&self) -> Option<String> {
        if self.hosts.layout.is_replicated() && !self.hosts.is_settled(NODE)
            || self.hosts.is_partitioned()
        {
            return Some(self.roles());
        }
        let mark = |it: &Machine| Some(it.process.as_ref()?.node().identity()?.mark);
        let mut spares = self.hosts.machines.iter().filter(|it| it.is_spare());
        if let Some(Machine { broker, .. }) = spares.find(|it| mark(it) != Some(Mark::Out)) {
            return Some(format!(
                "the spare {broker} has not stored OUT, so it could win an election"
            ));
        }
        let other = &self.hosts.machines[self.hosts.partner(self.current)?];
        let digest = |machine: &Machine| {
            machine
                .process
                .as_ref()
                .map(|process| process.node().engine().state().durable_digest())
        };
        let (own, its) = (digest(self.machine()), digest(other));
        let alike = own.is_some() && own == its;
        (!alike).then(|| format!("the one that serves has {own:?}, the other one {its:?}"))
    }

    /// Describes the role of each broker.
    fn roles(&self) -> String {
        let roles = self
            .hosts
            .machines
            .iter()
            .map(|it| (it.broker.rank, it.role(), it.is_spare()));
        let roles: Vec<_> = roles.collect();
        format!("the brokers do not settle; number, role and whether it is a spare: {roles:?}")
    }

    /// Checks that the drained queues are still empty after a power loss, so every acknowledgement was durable.
    fn restart_empty(&mut self) -> Result<(), Violation> {
        self.crash(Crash::PowerLoss)?;
        self.run_until(|world| world.view().open)?;
        let before = self.hosts.counters.get("event.message");
        self.drain()?;
        let came = self.hosts.counters.get("event.message") - before;
        if came > 0 {
            let what = format!("{came} messages came back after everything had been acknowledged");
            return Err(Violation::new("duplicates", what));
        }
        self.check_at_rest()
    }

    /// Checks that replicated brokers settle again, that only the active one has opened a port with `whilePassive=closed`,
    /// and that clients find it.
    fn check_settled(&mut self) -> Result<(), Violation> {
        if !self.hosts.layout.is_replicated() {
            return Ok(());
        }
        self.run_until(|world| world.hosts.is_settled(NODE))?;
        let closes =
            |it: &&Machine| !it.has_replica() && self.hosts.layout.closes_port[it.broker.rank];
        let listening = self
            .hosts
            .machines
            .iter()
            .filter(closes)
            .find(|it| it.is_listening());
        if let Some(Machine { broker, .. }) = listening {
            let what = format!("{broker} listens beside the active broker");
            return Err(Violation::new("port", what));
        }
        self.follow_hints()
    }

    /// Checks that the run had enough operations, faults and crashes to prove anything.
    fn check_coverage(&mut self) -> Result<(), Violation> {
        let faults = self.hosts.disk_faults().group("fault");
        self.hosts.counters.merge(&self.hints.counters);
        self.hosts.counters.add("run.operations", self.operations);
        self.hosts.counters.hit("run.seeds");
        let crashes = self.hosts.counters.group("crash");
        if self.operations < OPERATIONS
            || self.has(DiskErrors) && faults < FAULTS
            || self.has(Kill) && crashes < 2
        {
            let operations = self.operations;
            let what =
                format!("only {operations} operations, {faults} disk faults, {crashes} crashes");
            return Err(Violation::new("whole_run", what));
        }
        Ok(())
    }
}
