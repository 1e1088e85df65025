// SPDX-License-Identifier: Apache-2.0
//! Who owns each stored offset, and which queue is read at it.

use std::sync::Arc;

use hind_model::id::QueueId;
use hind_model::ordered::OrderedMap;

use crate::age::Age;
use crate::journal::record::{HistoryId, OffsetOwner};

/// By the ids of the stored offsets.
///
/// *Invariant*: `counts` has the number of each user's offsets that belong to no session.
#[derive(Debug, Default)]
pub(crate) struct OffsetOwners {
    owners: OrderedMap<HistoryId, OffsetOwner>,
    counts: OrderedMap<Arc<str>, usize>,
    /// The queue of the last consumer. It may be gone.
    pub readers: OrderedMap<HistoryId, QueueId>,
    /// How long each has had no consumer, once retention has found it so.
    pub idle: OrderedMap<HistoryId, Age>,
}

impl OffsetOwners {
    pub fn get(&self, offset: HistoryId) -> Option<&OffsetOwner> {
        self.owners.get(&offset)
    }

    /// The owner of an offset, or an empty one: release 0.3.0 has stored none.
    pub fn of(&self, offset: HistoryId) -> OffsetOwner {
        self.get(offset).cloned().unwrap_or(OffsetOwner {
            offset,
            ..OffsetOwner::default()
        })
    }

    pub fn count_of(&self, user: &str) -> usize {
        self.counts.get(user).copied().unwrap_or(0)
    }

    pub(super) fn put(&mut self, owner: &OffsetOwner) {
        let before = self.owners.insert(owner.offset, owner.clone());
        self.uncount(before);
        if let Some(user) = owner.user.as_ref().filter(|_| !owner.is_of_session) {
            *self.counts.entry(Arc::clone(user)).or_default() += 1;
        }
    }

    pub(super) fn remove(&mut self, offset: HistoryId) {
        let before = self.owners.remove(&offset);
        self.uncount(before);
        self.readers.remove(&offset);
        self.idle.remove(&offset);
    }

    fn uncount(&mut self, owner: Option<OffsetOwner>) {
        if let Some(user) = owner.filter(|it| !it.is_of_session).and_then(|it| it.user) {
            match self.count_of(&user) {
                ..=1 => self.counts.remove(&user),
                count => self.counts.insert(user, count - 1),
            };
        }
    }
}
