// SPDX-License-Identifier: Apache-2.0
//! The liveness check (§10): without further faults, one fair schedule must lead to an in-sync pair.

use super::state::{Role, State};
use super::step::{Rule, Step};
use super::{Voters, successors};
use crate::model::Phase;
use crate::side::{Side, SideSet};
use crate::violation::Violation;

const STEPS_MAX: usize = 400;
/// The preferred candidate changes after so many steps, because only one of the two may be eligible.
const STEPS_PER_CANDIDATE: usize = 40;

pub fn heal(model: &Voters, state: &State) -> Result<(), Violation> {
    let mut state = *state;
    // Campaigns are not counted while healing, so one is enough to allow any number.
    state.faults.campaigns = 1;
    let mut enabled = Vec::new();
    for steps in 0..STEPS_MAX {
        if Side::BOTH
            .into_iter()
            .any(|side| has_converged(&state, side))
        {
            return Ok(());
        }
        enabled.clear();
        successors::append(model, &state, Phase::Healing, &mut enabled);
        let candidate = Side::BOTH[steps / STEPS_PER_CANDIDATE % 2];
        match enabled
            .iter()
            .min_by_key(|(step, _)| priority(*step, candidate))
        {
            Some((_, next)) => state = *next,
            None if repeat_proposals(model, &mut state) => {}
            None => break,
        }
    }
    Err(Violation::NoConvergence)
}

/// Lowest first: processes start and messages in flight arrive before a broker campaigns or gives up.
fn priority(step: Step, candidate: Side) -> u8 {
    match step.rule {
        Rule::Start | Rule::StartVoter => 0,
        Rule::NoticeClose | Rule::Fence => 1,
        Rule::ReceiveReply => 2,
        Rule::HandleRequest => 3,
        Rule::AcceptJoin => 4,
        Rule::Replicate => 5,
        Rule::Shrink | Rule::CountIn | Rule::AbortCountIn => 6,
        Rule::Campaign if step.side == candidate => 7,
        Rule::Campaign => 8,
        Rule::Withdraw => 9,
        Rule::Write | Rule::Crash | Rule::CrashVoter | Rule::LosePeer => {
            unreachable!("faults and clients do not act while healing")
        }
    }
}

/// Sends every open proposal again and keeps the votes it has. Returns whether there was one.
fn repeat_proposals(model: &Voters, state: &mut State) -> bool {
    let mut repeated = false;
    for side in Side::BOTH {
        let broker = &mut state[side];
        if let (Role::Active, Some(in_sync)) = (broker.role, broker.proposed) {
            let granted_by = broker.granted_by;
            model.propose(broker, side, in_sync);
            broker.granted_by = granted_by;
            repeated = true;
        }
    }
    repeated
}

/// Whether `side` is active, its peer is an in-sync replica, and both hold everything acknowledged.
fn has_converged(state: &State, side: Side) -> bool {
    let (active, replica) = (&state[side], &state[side.peer()]);
    active.role == Role::Active
        && active.in_session
        && replica.is_replicating()
        && active.in_sync == SideSet::BOTH
        && active.proposed.is_none()
        && active.records == replica.records
        && active.records >= state.acknowledged
}
