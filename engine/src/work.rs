// SPDX-License-Identifier: Apache-2.0
//! Counts the work of a turn, so that a job whose size depends on the data can stop and continue in the next.
//!
//! One unit is about the cost of applying a record or of putting a message on a queue.

/// The units that the commands of one turn may use, and at most each background task: a few milliseconds.
pub const BUDGET: u64 = 8_192;

/// Creating or deleting an address, a queue or a consumer.
pub(crate) const BINDING: u64 = 16;

/// The work of copying a message with new properties, beside storing the copy.
pub(crate) const COPY: u64 = 8;

/// The work done so far, and where the running job must stop.
#[derive(Debug)]
pub(crate) struct Work {
    done: u64,
    limit: u64,
    budget: u64,
}

/// Without a budget, all work ends in the call that starts it.
impl Default for Work {
    fn default() -> Self {
        Self {
            done: 0,
            limit: u64::MAX,
            budget: u64::MAX,
        }
    }
}

impl Work {
    /// Starts a turn, and allows `budget` units.
    pub fn begin_turn(&mut self, budget: u64) {
        self.budget = budget;
        self.allow(budget);
    }

    /// The budget of this turn.
    pub fn budget(&self) -> u64 {
        self.budget
    }

    /// All units so far.
    pub fn done(&self) -> u64 {
        self.done
    }

    pub fn spend(&mut self, units: u64) {
        self.done += units;
    }

    /// Spends one unit for each of `count` things.
    pub fn spend_each(&mut self, count: usize) {
        self.done += count as u64;
    }

    /// Whether the running job must stop.
    pub fn is_exhausted(&self) -> bool {
        self.done >= self.limit
    }

    /// How many items a job handles between two checks of [`Work::is_exhausted`], if each costs a few units.
    pub fn portion(&self) -> usize {
        usize::try_from(self.budget / 4).map_or(usize::MAX, |portion| portion.max(1))
    }

    /// Allows `units` from now on. Returns what was left of the previous allowance.
    pub fn allow(&mut self, units: u64) -> u64 {
        let left = self.limit.saturating_sub(self.done);
        self.limit = self.done.saturating_add(units);
        left
    }
}
