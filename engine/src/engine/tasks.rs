// SPDX-License-Identifier: Apache-2.0
//! Runs the [background work](super::task_list) of a turn within one budget.

use hind_model::time::{Instant, Now};

use super::Engine;
use super::task_list::{TASKS, TIMERS};
use crate::turn::Turn;

/// All background work of a turn may use this many times the budget of its commands. No task uses more than the commands may.
const SHARES: u64 = 4;
/// When that is used up, a task still gets the commands' budget divided by this, so that each makes progress.
const LEAST_PART: u64 = 16;

/// Work that goes on at the end of a turn.
///
/// No module wakes a task. The engine asks the task's subsystem instead, so a wake-up cannot be forgotten. That question takes
/// constant time while the task has nothing to do.
pub(super) struct Task {
    pub has_work: fn(&Engine) -> bool,
    pub turns: Turns,
    /// Works until it is done, waits for a page, or has used its share.
    pub step: fn(&mut Engine, &mut Turn<'_>),
}

/// The turns that a [`Task`] asks for although no input arrives.
pub(super) enum Turns {
    /// Only an input gives it work.
    None,
    UntilDone,
    At(fn(&Engine, Now) -> Option<Instant>),
}

/// Work that begins at its deadline.
pub(super) struct Timer {
    pub deadline: fn(&Engine, Now) -> Option<Instant>,
    pub step: fn(&mut Engine, &mut Turn<'_>),
}

/// How the tasks and timers share the budget of a turn. Each has a place: first the tasks, then the timers.
#[derive(Debug)]
pub(super) struct Shares {
    /// What is left for all.
    left: u64,
    /// The most for one. It falls with the number of those that used all of theirs in the last turn.
    each: u64,
    used: [u64; TASKS.len() + TIMERS.len()],
    /// How many have used all of their share in this turn.
    unfinished: u64,
}

impl Default for Shares {
    fn default() -> Self {
        Self::new(u64::MAX, 0)
    }
}

impl Shares {
    #[inline]
    fn new(budget: u64, unfinished: u64) -> Self {
        let left = budget.saturating_mul(SHARES);
        Self {
            left,
            each: (left / unfinished.max(SHARES)).max(1),
            used: [0; _],
            unfinished: 0,
        }
    }

    fn allowance(&self, place: usize, budget: u64) -> u64 {
        let share = self.each.min(
            self.left
                .max(budget.div_ceil(LEAST_PART))
                .saturating_add(self.used[place]),
        );
        share.saturating_sub(self.used[place])
    }

    fn charge(&mut self, place: usize, units: u64, allowance: u64) {
        self.unfinished += u64::from(allowance > 0 && units >= allowance);
        self.used[place] += units;
        self.left = self.left.saturating_sub(units);
    }
}

impl Task {
    #[inline(always)]
    fn deadline(&self, engine: &Engine, now: Now) -> Option<Instant> {
        match self.turns {
            Turns::None => None,
            Turns::UntilDone => (self.has_work)(engine).then_some(now.monotonic),
            Turns::At(deadline) => deadline(engine, now),
        }
    }
}

/// Evaluates `$body` for each element of `$list`, in order, with the constants `$place` and `$it`.
///
/// A loop would call function pointers for each in each turn. With a constant, the compiler inlines the test, so that an idle
/// task costs a load and a branch.
macro_rules! for_each {
    ($place:ident, $it:ident: $type:ty, $list:ident => $body:expr) => {
        for_each!(@tens $place, $it, $type, $list, $body, 0 1 2 3 4);
        const { assert!($list.len() <= 50, "`for_each` needs a further ten") };
    };
    (@tens $place:ident, $it:ident, $type:ty, $list:ident, $body:expr, $($ten:literal)*) => {
        $(for_each!(@ones $place, $it, $type, $list, $body, $ten, 0 1 2 3 4 5 6 7 8 9);)*
    };
    (@ones $place:ident, $it:ident, $type:ty, $list:ident, $body:expr, $ten:literal, $($one:literal)*) => {
        $({
            const $place: usize = usize::saturating_mul($ten, 10).saturating_add($one);
            if $place < $list.len() {
                const $it: &$type = &$list[if $place < $list.len() { $place } else { 0 }];
                $body
            }
        })*
    };
}

impl Engine {
    /// When [`Engine::expire`] must be called at the latest.
    pub fn deadline(&self, now: Now) -> Option<Instant> {
        let mut earliest: Option<Instant> = None;
        let mut note = |at: Option<Instant>| {
            if let Some(at) = at {
                // Most have none, so their tests lie together in few cache lines.
                std::hint::cold_path();
                earliest = Some(earliest.map_or(at, |earlier| earlier.min(at)));
            }
        };
        for_each!(PLACE, TIMER: Timer, TIMERS => note((TIMER.deadline)(self, now)));
        // A failed engine skips the work at the end of a turn, so that work would keep the host busy for ever.
        if !self.failed {
            for_each!(PLACE, TASK: Task, TASKS => note(TASK.deadline(self, now)));
        }
        earliest
    }

    /// Starts a turn in which the commands may use `budget` units of [work](crate::work), and all background work together a fixed
    /// multiple of that. The rest is left for later turns, which [`Engine::deadline`] asks for. An engine without this call has no
    /// budget.
    #[inline]
    pub fn begin_turn(&mut self, budget: u64) {
        self.store.work_mut().begin_turn(budget);
        self.shares = Shares::new(budget, self.shares.unfinished);
        self.deferred.pay_debts(budget);
    }

    /// The units of [work](crate::work) that the engine has done.
    pub fn work_done(&self) -> u64 {
        self.store.work().done()
    }

    /// Whether the turn's budget is used up.
    #[doc(hidden)]
    pub fn is_exhausted(&self) -> bool {
        self.store.is_exhausted()
    }

    /// Runs the timers that are due.
    pub fn expire(&mut self, turn: &mut Turn<'_>) {
        self.publish_facts(turn);
        for (index, timer) in TIMERS.iter().enumerate() {
            if (timer.deadline)(self, turn.now).is_some_and(|at| at <= turn.now.monotonic) {
                self.run_step(TASKS.len() + index, timer.step, turn);
            }
        }
    }

    /// Ends a turn: delivers what has become deliverable in it, and does a portion of the background work.
    pub fn finish(&mut self, turn: &mut Turn<'_>) {
        if self.failed {
            return;
        }
        self.clients.date_denials(turn.now.monotonic);
        self.publish_facts(turn);
        for_each!(PLACE, TASK: Task, TASKS => if (TASK.has_work)(self) { std::hint::cold_path(); self.run_task(PLACE, turn) });
    }

    /// Runs a task, unless it has used its share in an earlier call of this turn and asks for another turn anyway.
    #[inline(never)]
    fn run_task(&mut self, place: usize, turn: &mut Turn<'_>) {
        let task = &TASKS[place];
        let is_due = |at: Instant| at <= turn.now.monotonic;
        let is_spent = self.shares.used[place] >= self.shares.each;
        if !(is_spent && task.deadline(self, turn.now).is_some_and(is_due)) {
            self.run_step(place, task.step, turn);
        }
    }

    /// Runs a step with what is left of its share, and passes on its facts.
    #[inline]
    pub(super) fn run_step(
        &mut self,
        place: usize,
        step: fn(&mut Self, &mut Turn<'_>),
        turn: &mut Turn<'_>,
    ) {
        let allowance = self.shares.allowance(place, self.store.work().budget());
        let (left, before) = (
            self.store.work_mut().allow(allowance),
            self.store.work().done(),
        );
        step(self, turn);
        self.publish_facts(turn);
        let units = self.store.work().done() - before;
        if units > 0 {
            self.shares.charge(place, units, allowance);
        }
        self.store.work_mut().allow(left);
    }

    /// Runs work that must not be interrupted. It still counts against the caller's budget.
    pub(super) fn unmetered<T>(&mut self, action: impl FnOnce(&mut Self) -> T) -> T {
        let (left, before) = (
            self.store.work_mut().allow(u64::MAX),
            self.store.work().done(),
        );
        let result = action(self);
        let units = left.saturating_sub(self.store.work().done() - before);
        self.store.work_mut().allow(units);
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What each of `busy` tasks with endless work gets in the next turn.
    fn turn(shares: &mut Shares, busy: usize) -> Vec<u64> {
        *shares = Shares::new(1_600, shares.unfinished);
        Vec::from_iter((0..busy).map(|place| {
            let allowance = shares.allowance(place, 1_600);
            shares.charge(place, allowance, allowance);
            allowance
        }))
    }

    #[test]
    fn busy_tasks_share_one_budget_equally_from_their_second_turn_on() {
        let mut shares = Shares::default();
        assert_eq!(turn(&mut shares, 2), [1_600; 2]);
        assert_eq!(
            turn(&mut shares, 8),
            [1_600, 1_600, 1_600, 1_600, 100, 100, 100, 100]
        );
        assert_eq!(turn(&mut shares, 8), [800; 8]);
    }
}
