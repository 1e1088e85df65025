// SPDX-License-Identifier: Apache-2.0
//! The liveness check (§10): without further faults, one schedule must lead to an active broker, a counted replica and
//! a spare. If the active broker or the replica then dies for good, the other two must become an in-sync pair.

use super::broker::{Progress, Role};
use super::identity::Host;
use super::state::State;
use super::{Set, successors};
use crate::model::Phase;
use crate::violation::Violation;

const STEPS_MAX: usize = 100;

pub fn heal(model: &Set, state: &State) -> Result<(), Violation> {
    let mut healed = *state;
    let in_sync = converge(model, &mut healed, None).ok_or(Violation::NoConvergence)?;
    for dead in in_sync {
        let mut state = healed;
        state.crash(model.policy, dead);
        converge(model, &mut state, Some(dead)).ok_or(Violation::NoReplacement)?;
    }
    Ok(())
}

/// Takes steps in the order of their rules until none is left. Returns the active broker and its counted replica.
fn converge(model: &Set, state: &mut State, dead: Option<Host>) -> Option<[Host; 2]> {
    let mut enabled = Vec::new();
    for _ in 0..STEPS_MAX {
        enabled.clear();
        successors::append(model, state, Phase::Healing, &mut enabled);
        let candidates = enabled.iter().filter(|(step, _)| Some(step.host) != dead);
        match candidates.min_by_key(|(step, _)| step.rule) {
            Some((_, next)) => *state = *next,
            None => return in_sync_pair(state, dead),
        }
    }
    None
}

fn in_sync_pair(state: &State, dead: Option<Host>) -> Option<[Host; 2]> {
    let host = Host::ALL.into_iter().find(|host| state[*host].serves())?;
    let active = &state[host];
    let replica = active.replica.filter(|it| it.progress == Progress::In)?;
    let third = host.others().find(|other| *other != replica.id.host())?;
    let is_settled = replica.durable == active.log
        && active.log.covers(state.acknowledged)
        && (Some(third) == dead || state[third].role == Role::Spare(host));
    is_settled.then_some([host, replica.id.host()])
}
