// SPDX-License-Identifier: Apache-2.0
//! Reference counts for the files of large message bodies.

use hind_model::id::LargeId;
use hind_model::message::Message;
use rustc_hash::FxHashMap;

/// Counts who needs each body: an entry on a queue, a place in a page, an operation of an open transaction, a download.
///
/// *Invariants*: no count is 0; a body that was let go by the last one, or by somebody who may have been the only one, is
/// in `let_go`.
#[derive(Debug, Default)]
pub struct References {
    counts: FxHashMap<LargeId, u64>,
    let_go: Vec<LargeId>,
}

impl References {
    /// One more needs the body.
    pub fn acquire(&mut self, body: LargeId) {
        *self.counts.entry(body).or_default() += 1;
    }

    /// One less needs it.
    ///
    /// # Panics
    /// If nobody did.
    pub fn release(&mut self, body: LargeId) {
        let count = self.counts.get_mut(&body).expect("somebody needed it");
        *count -= 1;
        if *count == 0 {
            self.counts.remove(&body);
            self.let_go.push(body);
        }
    }

    /// One more needs the body of the message, if that lies in a file.
    pub fn acquire_of(&mut self, message: &Message) {
        if let Some(large) = message.body.large() {
            self.acquire(large.id);
        }
    }

    /// One less needs it.
    pub fn release_of(&mut self, message: &Message) {
        if let Some(large) = message.body.large() {
            self.release(large.id);
        }
    }

    /// A body has been handed to whoever wants it: if that was nobody, it goes.
    pub(crate) fn offered(&mut self, body: LargeId) {
        self.let_go.push(body);
    }

    /// How many need it.
    pub fn count(&self, body: LargeId) -> u64 {
        self.counts.get(&body).copied().unwrap_or(0)
    }

    /// All bodies that somebody needs, in no order.
    pub fn bodies(&self) -> impl Iterator<Item = LargeId> {
        self.counts.keys().copied()
    }

    /// The bodies let go since the last look; some may have been taken up again.
    pub(crate) fn take_let_go(&mut self) -> Vec<LargeId> {
        std::mem::take(&mut self.let_go)
    }
}
