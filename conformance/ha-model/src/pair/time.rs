// SPDX-License-Identifier: Apache-2.0
//! Rules that move the clocks (L1).

use super::lease::{HOLDER_TICKS, Timer};
use super::state::State;
use super::step::{Detail, Rule};
use super::successors::Successors;
use crate::mutant::Mutant;
use crate::side::{Side, SideSet};

impl Successors<'_> {
    /// One tick passes, for each set of brokers whose clocks may miss it.
    pub(super) fn tick(&mut self) {
        let state = self.state;
        let has_running_timer = state.arbiter.lease_ticks > 0
            || state
                .brokers
                .iter()
                .any(|broker| broker.lease.has_running_timer());
        if !has_running_timer {
            return;
        }
        for slow in SideSet::ALL {
            if (slow == SideSet::EMPTY || self.is_searching())
                && let Some(next) = after_tick(state, slow)
            {
                self.push_with(Rule::Tick, Detail::SlowClocks(slow), next);
            }
        }
    }

    /// What L1 forbids: on a wall clock that steps back, a running lease appears new.
    pub(super) fn step_clock_back(&mut self) {
        let lease = self.own.lease;
        let may_step = self.is_searching() && self.has(Mutant::WallClock);
        if may_step && lease.held.is_running() && lease.is_renewable() {
            self.change(Rule::StepClockBack, |own| {
                own.lease.held = Timer::new(HOLDER_TICKS);
                own.lease.requested.drifted = false;
            });
        }
    }
}

/// `None` if a clock in `slow` may not miss the tick.
fn after_tick(state: &State, slow: SideSet) -> Option<State> {
    let mut next = *state;
    for side in Side::BOTH {
        if slow.contains(side) {
            if next.faults.slow_ticks == 0 || !next[side].lease.may_drift() {
                return None;
            }
            next.faults.slow_ticks -= 1;
        }
        next[side].lease.tick(slow.contains(side));
    }
    next.arbiter.lease_ticks = next.arbiter.lease_ticks.saturating_sub(1);
    Some(next)
}
