// SPDX-License-Identifier: Apache-2.0
//! Runs the checks that need no model, in every run.

use std::collections::BTreeSet;
use std::sync::Arc;

use hind_model::topology::Topology;

use super::{Deployment, Hosts, Observed};
use crate::simulator::check::topology::Publisher;
use crate::simulator::check::two_disks::Positions;
use crate::simulator::check::{Violation, fold};

/// What the checks remember of a machine.
#[derive(Debug, Default)]
pub(super) struct Inspection {
    positions: Positions,
    /// The incarnation that has published last, and its topology.
    topology: Option<(u64, Arc<Topology>)>,
    is_fold_due: bool,
    /// The queues and MQTT sessions that a printed trace has shown.
    shown: BTreeSet<String>,
}

impl<D: Deployment> Hosts<D> {
    /// Checks a process after a call, before its actions are executed.
    pub(super) fn inspect(&mut self, at: usize) {
        if self.is_replicated(at)
            && let Err(violation) = self.check_topology(at).and(self.check_two_disks(at))
        {
            self.fail(at, violation);
        }
        if self.trace.is_printed() {
            self.print_bindings(at);
        }
    }

    /// Prints the queues and MQTT sessions that a broker has gained and lost.
    fn print_bindings(&mut self, at: usize) {
        let machine = &mut self.machines[at];
        let Some(process) = &machine.process else {
            return;
        };
        let state = process.node().engine().state();
        let queues = state.queues.iter();
        let queues = queues.map(|it| format!("queue {} ({})", it.name(), it.id().0));
        let sessions = state.client_sessions.iter().map(|it| {
            let subscriptions = state.client_sessions.subscriptions_of(it.id);
            let queues = Vec::from_iter(subscriptions.iter().map(|it| &it.queue));
            format!("session {} with {queues:?}", it.client_id)
        });
        let present = BTreeSet::from_iter(queues.chain(sessions));
        let shown = &machine.inspection.shown;
        let lost = shown.difference(&present).map(|it| ("loses", it));
        for (verb, what) in lost.chain(present.difference(shown).map(|it| ("has", it))) {
            let broker = machine.broker;
            (self.trace).print_detail(
                self.now,
                format_args!("{broker}"),
                format_args!("{verb} {what}"),
            );
        }
        machine.inspection.shown = present;
    }

    fn check_topology(&mut self, at: usize) -> Result<(), Violation> {
        let machine = &self.machines[at];
        let process = machine.process.as_ref().expect("it has just been called");
        let before = machine.inspection.topology.as_ref();
        let before = before.filter(|(by, _)| *by == machine.incarnation);
        let is_new = |it: &&Arc<Topology>| before.is_none_or(|(_, old)| !Arc::ptr_eq(old, it));
        let Some(topology) = process.topology.as_ref().filter(is_new).cloned() else {
            return Ok(());
        };
        let publisher = Publisher {
            address: machine.broker.address().into(),
            state: process.node().identity().expect("it has read its node id"),
            was_active: before.is_some_and(|(_, before)| before.is_here),
            may_fork: self.may_fork(machine.broker.node),
        };
        let published = self.published.entry(machine.broker.node).or_default();
        published.update(&publisher, &topology)?;
        self.machines[at].inspection.topology = Some((machine.incarnation, Arc::clone(&topology)));
        self.observe(at, Observed::Published(topology));
        Ok(())
    }

    fn check_two_disks(&mut self, at: usize) -> Result<(), Violation> {
        let broker = self.machines[at].broker;
        if self.layout.pair_options(broker).min_in_sync < 2 {
            return Ok(());
        }
        let others = self
            .brokers_of(broker.node)
            .filter(|it| it.broker != broker);
        let elsewhere = others.map(|it| it.inspection.positions.copied).max();
        let machine = &mut self.machines[at];
        if let Some(process) = &machine.process
            && machine
                .inspection
                .positions
                .update(process.node(), elsewhere.unwrap_or_default())?
        {
            self.counters.hit("check.two_disks");
        }
        Ok(())
    }

    /// Compares a broker's live state with a replay of its journal, the next time that it serves and its disk becomes idle.
    pub fn compare_with_journal(&mut self, at: usize) {
        self.machines[at].inspection.is_fold_due = true;
    }

    pub(super) fn fold_if_due(&mut self, at: usize) {
        let is_replicated = self.is_replicated(at);
        let machine = &mut self.machines[at];
        let is_due = machine.inspection.is_fold_due && machine.serves() && machine.is_running();
        let (true, Some(process), Some(settings)) = (is_due, &machine.process, &machine.settings)
        else {
            return;
        };
        let (node, storage) = (process.node(), process.node().storage());
        // What is stored here may have to wait for the replica's disk, for a lease, or for the budget of the next turn.
        let gate = node.engine().gate();
        let may_hold = is_replicated || !node.is_running_jobs();
        let waits = may_hold && gate.waiting() > 0 || gate.lags() && !D::IS_OBSERVED;
        if !machine.disk.is_idle() || storage.stored() != storage.appended() || waits {
            return;
        }
        machine.inspection.is_fold_due = false;
        self.counters.hit("event.fold");
        let checked = fold::nothing_waits(node)
            .and_then(|()| fold::live_is_log(node, &mut machine.disk, settings, D::IS_OBSERVED));
        if let Err(violation) = checked {
            self.fail(at, violation);
        }
    }
}
