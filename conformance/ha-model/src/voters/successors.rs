// SPDX-License-Identifier: Apache-2.0
//! The successor relation: the order of the rules, crashes and starts, and what follows every step.

use super::Voters;
use super::state::{Broker, Role, State};
use super::step::{Rule, Step};
use super::voter::VOTERS;
use crate::model::Phase;
use crate::side::Side;

/// The voter that runs in the primary's process.
const PRIMARY_VOTER: usize = 0;

/// Appends every step that is enabled in `state`. The order decides which of several shortest traces is found.
pub fn append(model: &Voters, state: &State, phase: Phase, out: &mut Vec<(Step, State)>) {
    for side in Side::BOTH {
        Successors::new(model, state, phase, side, out).broker_rules();
    }
    let mut environment = Successors::new(model, state, phase, Side::Primary, out);
    for voter in PRIMARY_VOTER + 1..VOTERS {
        environment.start_or_crash_voter(voter);
    }
}

/// The context of the rules: one state, seen from one broker.
///
/// A rule is a method that tests its guard on `state` and pushes a changed copy for each step it allows.
#[derive(Debug)]
pub struct Successors<'a> {
    pub model: &'a Voters,
    pub state: &'a State,
    pub side: Side,
    pub own: &'a Broker,
    pub peer: &'a Broker,
    phase: Phase,
    out: &'a mut Vec<(Step, State)>,
}

impl<'a> Successors<'a> {
    fn new(
        model: &'a Voters,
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
        if self.own.role == Role::Down {
            return self.start();
        }
        self.crash();
        self.campaign();
        self.withdraw();
        for voter in 0..VOTERS {
            self.deliver(voter);
        }
        if self.own.role == Role::Active {
            self.write();
            self.replicate();
            self.accept_join();
            self.change_in_sync_set();
            self.abort_count_in();
        }
        self.close_session();
        self.fence();
    }

    fn start(&mut self) {
        let mut next = *self.state;
        next[self.side].role = Role::Idle;
        if self.side == Side::Primary {
            next.voters[PRIMARY_VOTER].is_up = true;
        }
        self.push(Rule::Start, next);
    }

    fn crash(&mut self) {
        if self.is_searching() && self.state.faults.crashes > 0 {
            let mut next = *self.state;
            next.faults.crashes -= 1;
            next[self.side].step_down();
            next[self.side].role = Role::Down;
            if self.side == Side::Primary {
                next.voters[PRIMARY_VOTER].is_up = false;
            }
            self.push(Rule::Crash, next);
        }
    }

    fn start_or_crash_voter(&mut self, voter: usize) {
        let mut next = *self.state;
        if !next.voters[voter].is_up {
            next.voters[voter].is_up = true;
            self.push_with(Rule::StartVoter, Some(voter), next);
        } else if self.is_searching() && next.faults.voter_crashes > 0 {
            next.faults.voter_crashes -= 1;
            next.voters[voter].crash(self.model.mutants);
            self.push_with(Rule::CrashVoter, Some(voter), next);
        }
    }

    /// Whether faults and clients act.
    pub fn is_searching(&self) -> bool {
        self.phase == Phase::Searching
    }

    /// Pushes a step that changes only this broker.
    pub fn change(&mut self, rule: Rule, change: impl FnOnce(&mut Broker)) {
        let mut next = *self.state;
        change(&mut next[self.side]);
        self.push(rule, next);
    }

    pub fn push(&mut self, rule: Rule, next: State) {
        self.push_with(rule, None, next);
    }

    pub fn push_with(&mut self, rule: Rule, voter: Option<usize>, mut next: State) {
        acknowledge(&mut next);
        let side = self.side;
        self.out.push((Step { rule, side, voter }, next));
    }
}

/// Every active broker acknowledges as early as A1 allows, which creates the most obligations.
fn acknowledge(state: &mut State) {
    for broker in &state.brokers {
        if broker.role == Role::Active {
            state.highest_active_epoch = state.highest_active_epoch.max(broker.epoch);
        }
    }
    for side in Side::BOTH {
        let (own, peer) = (&state[side], &state[side.peer()]);
        let gate = if !own.gated {
            own.records
        } else if own.in_session && peer.is_replicating() {
            own.records.min(peer.records)
        } else {
            0
        };
        if own.role == Role::Active && gate > state.acknowledged {
            state.has_stale_ack |= own.epoch < state.highest_active_epoch;
            state.acknowledged = gate;
        }
    }
}
