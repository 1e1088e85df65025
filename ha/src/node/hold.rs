// SPDX-License-Identifier: Apache-2.0
//! Holds back client input during a hand-over, and while a lease has expired.

use hind_model::time::Now;

use super::Node;
use crate::effect::Effects;
use crate::input::Input;
use crate::replication::Replication;
use crate::shared_store::Store;

/// What a held input is assumed to take. It has the commands of one read.
const INPUT_BYTES: u64 = 64 << 10;

impl Node {
    pub(super) fn is_frozen(&self) -> bool {
        self.held.is_some()
    }

    /// Holds back a client's input while the node is frozen; otherwise returns it.
    pub(super) fn defer_if_frozen(&mut self, input: Input) -> Option<Input> {
        match &mut self.held {
            // Deadlines stay due until the node thaws.
            Some(_) if matches!(input, Input::Time) => None,
            Some(held) => {
                held.push_back(input);
                None
            }
            None => Some(input),
        }
    }

    /// Freezes or thaws client input, as the pair or the shared store requires.
    pub(super) fn update_hold(&mut self, now: Now, effects: &mut Effects) {
        if (self.replication.as_ref()).is_some_and(Replication::holds_input)
            || self.store.as_ref().is_some_and(Store::is_suspended)
        {
            self.held.get_or_insert_default();
        } else {
            self.release_held(now, effects);
        }
    }

    pub(super) fn release_held(&mut self, now: Now, effects: &mut Effects) {
        for input in self.held.take().into_iter().flatten() {
            self.client_input(now, input, effects);
        }
    }

    /// B10: suspends or resumes the holder of a shared store.
    #[inline]
    pub(super) fn follow_store_lease(&mut self, now: Now, effects: &mut Effects) {
        if let Some(store) = &mut self.store
            && store.follow_lease(now.monotonic, &self.activation, effects)
        {
            self.update_hold(now, effects);
        }
    }

    /// The held input that makes the host stop reading. A replicated broker must read on, because votes come as client input.
    pub(super) fn held_backlog(&self) -> u64 {
        let held = self.held.as_ref().filter(|_| self.store.is_some());
        held.map_or(0, |it| it.len() as u64 * INPUT_BYTES)
    }
}
