// SPDX-License-Identifier: Apache-2.0
//! Reference counts for the files of large message bodies.

use hind_model::id::LargeId;
use hind_model::message::Message;
use rustc_hash::FxHashMap;

/// Counts the references to each body: queue entries, pages, operations of open transactions, and downloads.
///
/// *Invariants*: no count is 0; a body that has lost its last reference, or may never have gained one, is in
/// `released`.
#[derive(Debug, Default)]
pub struct References {
    counts: FxHashMap<LargeId, u64>,
    released: Vec<LargeId>,
}

impl References {
    /// Whether no message can have a large body: none is referenced, and none has been released in this turn.
    pub fn is_unused(&self) -> bool {
        self.counts.is_empty() && self.released.is_empty()
    }

    /// Adds a reference.
    pub fn acquire(&mut self, body: LargeId) {
        *self.counts.entry(body).or_default() += 1;
    }

    /// Removes a reference.
    ///
    /// # Panics
    /// If the body has none.
    pub fn release(&mut self, body: LargeId) {
        let count = self.counts.get_mut(&body).expect("the body is referenced");
        *count -= 1;
        if *count == 0 {
            self.counts.remove(&body);
            self.released.push(body);
        }
    }

    /// Adds a reference to the message's body, if that is in a file.
    pub fn acquire_of(&mut self, message: &Message) {
        if let Some(large) = message.body.large() {
            self.acquire(large.id);
        }
    }

    /// Removes a reference to the message's body, if that is in a file.
    pub fn release_of(&mut self, message: &Message) {
        if let Some(large) = message.body.large() {
            self.release(large.id);
        }
    }

    /// Marks a new body for deletion unless it gains a reference in this turn.
    pub(crate) fn offered(&mut self, body: LargeId) {
        self.released.push(body);
    }

    /// The number of references to a body.
    pub fn count(&self, body: LargeId) -> u64 {
        self.counts.get(&body).copied().unwrap_or(0)
    }

    /// All referenced bodies, in no order.
    pub fn bodies(&self) -> impl Iterator<Item = LargeId> {
        self.counts.keys().copied()
    }

    /// Takes the bodies released since the last call. Some may have been referenced again.
    pub(crate) fn take_released(&mut self) -> Vec<LargeId> {
        std::mem::take(&mut self.released)
    }

    pub(crate) fn has_released(&self) -> bool {
        !self.released.is_empty()
    }
}
