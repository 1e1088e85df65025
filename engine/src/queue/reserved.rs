// SPDX-License-Identifier: Apache-2.0
//! Messages that a client of a shared subscription may have already, and that wait for it while it is away.

use std::collections::BTreeMap;

use hind_model::id::MessageId;

use super::{Place, Queue};
use crate::address::ledger::Ledger;

/// Those of them that came from pages: nobody else can make room by taking them.
#[derive(Debug, Default)]
pub struct Reserved {
    sizes: BTreeMap<MessageId, u64>,
    memory: Ledger,
}

impl Reserved {
    fn insert(&mut self, id: MessageId, bytes: u64) {
        if self.sizes.insert(id, bytes).is_none() {
            self.memory.add(bytes);
        }
    }

    /// Its client has come back, or it is gone.
    pub(super) fn remove(&mut self, id: MessageId) {
        if let Some(bytes) = self.sizes.remove(&id) {
            self.memory.subtract(bytes);
        }
    }

    /// What they take.
    pub fn memory(&self) -> Ledger {
        self.memory
    }
}

impl Queue {
    /// Keeps a message for a client that may have it already and is away: nobody else is given it.
    pub(crate) fn reserve(&mut self, id: MessageId) {
        self.hold(id);
        if let Some(entry) = self.entries.get_mut(&id) {
            entry.place = Place::Delivering;
            self.delivering.add(&entry.message);
            if entry.paged.is_some() {
                self.cursor.reserved.insert(id, entry.message.size());
            }
        }
    }

    /// The client has come back for the message.
    pub(crate) fn unreserve(&mut self, id: MessageId) {
        self.cursor.reserved.remove(id);
    }
}
