// SPDX-License-Identifier: Apache-2.0
//! The liveness check (§10): without further faults, one fair schedule must lead to an in-sync pair.
//!
//! The schedule runs in rounds with one tick between them. In a round each broker applies each rule a bounded
//! number of times, so that a rule that is always enabled, such as a refused claim, cannot starve the others.

use super::broker::Role;
use super::register::Operation;
use super::state::State;
use super::step::{Detail, Rule, Step};
use super::{Pair, invariants, successors};
use crate::mark::Mark;
use crate::model::Phase;
use crate::side::Side;
use crate::violation::Violation;

const ROUNDS_MAX: usize = 60;

pub fn heal(model: &Pair, state: &State) -> Result<(), Violation> {
    let mut state = *state;
    let mut enabled = Vec::new();
    for _ in 0..ROUNDS_MAX {
        run_round(model, &mut state, &mut enabled);
        if Side::BOTH
            .into_iter()
            .any(|side| has_converged(model, &state, side))
        {
            return Ok(());
        }
        if let Some((_, next)) = enabled.iter().find(|(step, _)| step.rule == Rule::Tick) {
            state = *next;
        }
    }
    Err(Violation::NoConvergence)
}

/// Takes steps by priority until none is left. On return `enabled` holds the successors of `state`.
fn run_round(model: &Pair, state: &mut State, enabled: &mut Vec<(Step, State)>) {
    let mut uses = [[0; Rule::COUNT]; 2];
    loop {
        enabled.clear();
        successors::append(model, state, Phase::Healing, enabled);
        let candidates = enabled.iter().filter(|(step, next)| {
            uses[step.side as usize][step.rule as usize] < uses_per_round(step.rule)
                && next != state
        });
        let Some((step, next)) = candidates.min_by_key(|(step, _)| priority(*step)) else {
            return;
        };
        uses[step.side as usize][step.rule as usize] += 1;
        *state = *next;
    }
}

fn uses_per_round(rule: Rule) -> u8 {
    match rule {
        Rule::Tick => 0,
        Rule::Replicate | Rule::Merge | Rule::MergeOwn | Rule::Fsync => 12,
        _ => 2,
    }
}

/// Lowest first: messages in flight arrive before new ones are sent, and a broker joins before it tries to activate.
fn priority(step: Step) -> u8 {
    match step.rule {
        Rule::ReceiveReply => 0,
        Rule::HandleRequest => 1,
        Rule::HandleLateRequest => 2,
        Rule::GrantLease | Rule::ReceiveLease => 3,
        Rule::Deliver => 4,
        Rule::NoticeClose => 5,
        Rule::Fsync => 6,
        Rule::Start | Rule::Reconnect => 7,
        Rule::Fence | Rule::ResolveSplit => 8,
        Rule::Unfreeze => 9,
        Rule::Join => 10,
        Rule::Replicate => 11,
        Rule::Merge | Rule::MergeOwn | Rule::DeleteTail => 12,
        Rule::SwitchGate => 13,
        Rule::Request if step.detail != Detail::Operation(Operation::Claim) => 14,
        Rule::Request => 16,
        Rule::TakeOver => 17,
        _ => 15,
    }
}

/// Whether `side` serves, its peer is an in-sync replica, and both logs hold everything acknowledged.
fn has_converged(model: &Pair, state: &State, side: Side) -> bool {
    let (active, replica) = (&state[side], &state[side.peer()]);
    let is_settled = state.brokers.iter().all(|broker| {
        broker.in_session
            && broker.is_synced()
            && broker.set_aside.is_empty()
            && (broker.mark == Mark::In || !model.kind.uses_marks())
    });
    is_settled
        && active.role == Role::Active
        && model.serves(active)
        && active.peer_may_be_in
        && replica.role == Role::Replica
        && active.log == replica.log
        && invariants::acked_at_server(state, active).is_ok()
}
