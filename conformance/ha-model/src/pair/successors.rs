// SPDX-License-Identifier: Apache-2.0
//! The successor relation: the order of the rules, and what follows every step.

use super::broker::{Broker, Role};
use super::log::Record;
use super::state::State;
use super::step::{Detail, Rule, Step};
use super::{Kind, Pair};
use crate::model::Phase;
use crate::mutant::Mutant;
use crate::side::Side;

/// Appends every step that is enabled in `state`. The order decides which of several shortest traces is found.
pub fn append(model: &Pair, state: &State, phase: Phase, out: &mut Vec<(Step, State)>) {
    for side in Side::BOTH {
        Successors::new(model, state, phase, side, out).broker_rules();
    }
    let mut environment = Successors::new(model, state, phase, Side::Primary, out);
    environment.tick();
    environment.restart_witness();
}

/// The context of the rules: one state, seen from one broker.
///
/// A rule is a method that tests its guard on `state` and pushes a changed copy for each step it allows.
#[derive(Debug)]
pub struct Successors<'a> {
    pub model: &'a Pair,
    pub state: &'a State,
    pub side: Side,
    pub own: &'a Broker,
    pub peer: &'a Broker,
    phase: Phase,
    out: &'a mut Vec<(Step, State)>,
}

impl<'a> Successors<'a> {
    fn new(
        model: &'a Pair,
        state: &'a State,
        phase: Phase,
        side: Side,
        out: &'a mut Vec<(Step, State)>,
    ) -> Self {
        Self {
            model,
            state,
            side,
            own: &state[side],
            peer: &state[side.peer()],
            phase,
            out,
        }
    }

    fn broker_rules(&mut self) {
        self.accept_commands();
        self.fsync();
        self.crash();
        self.withdraw();
        self.start();
        self.close_session();
        self.replicate();
        self.join();
        self.fence();
        self.merge();
        self.freeze();
        self.switch_gate();
        match self.model.kind {
            Kind::Lock | Kind::Witness => self.arbiter_rules(),
            Kind::SafeActive | Kind::SafeStandby => self.lone_rules(),
            Kind::Available => self.available_rules(),
            Kind::NetworkCheck => self.network_check_rules(),
        }
        self.activate_on_ping();
        self.step_clock_back();
    }

    pub fn has(&self, mutant: Mutant) -> bool {
        self.model.has(mutant)
    }

    /// Whether faults, operators and clients act.
    pub fn is_searching(&self) -> bool {
        self.phase == Phase::Searching
    }

    /// Pushes a step that changes only this broker.
    pub fn change(&mut self, rule: Rule, change: impl FnOnce(&mut Broker)) {
        let mut next = *self.state;
        change(&mut next[self.side]);
        self.push(rule, next);
    }

    /// Pushes a step in which this broker becomes active in its next epoch.
    pub fn activate(&mut self, rule: Rule) {
        let model = self.model;
        self.change(rule, |own| model.activate(own, own.epoch + 1));
    }

    pub fn push(&mut self, rule: Rule, next: State) {
        self.push_with(rule, Detail::None, next);
    }

    /// Pushes a step unless it exceeds the highest epoch or needs a network that is down.
    ///
    /// `Durable` answers and acknowledgements are not steps of their own: they happen as early as the rules allow.
    /// That creates the most obligations and keeps the state space small.
    pub fn push_with(&mut self, rule: Rule, detail: Detail, mut next: State) {
        if rule.needs_peer() && !next.is_connected() {
            return;
        }
        let epoch_max = match self.phase {
            Phase::Searching => self.model.epoch_max,
            Phase::Healing => Record::EPOCH_MAX,
        };
        let [primary, backup] = &next.brokers;
        if primary
            .epoch
            .max(backup.epoch)
            .max(next.arbiter.register.epoch)
            > epoch_max
        {
            return;
        }
        for side in Side::BOTH {
            if next[side].is_active() {
                report_durable(self.model, &mut next, side);
                acknowledge(self.model, &mut next, side);
            }
        }
        let side = self.side;
        self.out.push((Step { rule, side, detail }, next));
    }
}

/// The active broker at `side` receives its replica's `Durable` answer (§3, A5, A6).
fn report_durable(model: &Pair, state: &mut State, side: Side) {
    let (own, peer) = (&state[side], &state[side.peer()]);
    if !own.in_session || !state.is_connected() {
        return;
    }
    let reported = own.log.len().min(if model.has(Mutant::AckOnReceipt) {
        peer.log.len()
    } else {
        peer.synced
    });
    if model.has(Mutant::NoEpochCheck) {
        if peer.role != Role::Down {
            state[side].replica_durable = reported.max(own.replica_durable);
        }
    } else if peer.is_replicating() {
        state[side].replica_durable = reported;
    }
}

/// The broker at `side`, if it serves, acknowledges every record that has passed its gate (A1).
fn acknowledge(model: &Pair, state: &mut State, side: Side) {
    let broker = &state.brokers[side as usize];
    if model.serves(broker) {
        for record in &broker.log.records()[..usize::from(model.gate(broker))] {
            state.acknowledged.insert(record.content());
        }
    }
}
