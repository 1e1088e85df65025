// SPDX-License-Identifier: Apache-2.0
//! Selects the messages for a purge, in batches so that a long queue does not block the turn.

use hind_model::id::MessageId;

use super::{Place, Queue};
use crate::storage::record::PagePlace;

impl Queue {
    /// Messages with consumers or in open transactions, and their places in pages.
    pub(crate) fn delivering(&self) -> Vec<(MessageId, Option<PagePlace>)> {
        let all = self.entries.iter();
        let delivering = all.filter(|(_, entry)| entry.place == Place::Delivering);
        delivering.map(|(id, entry)| (*id, entry.paged)).collect()
    }

    /// The next messages to purge: not delivering, and with an id of at most `up_to`. Returns at most `limit`, except
    /// in the last batch, which has all that are held or read ahead.
    pub(crate) fn to_purge(&self, up_to: MessageId, limit: usize) -> Vec<MessageId> {
        let levels = (0..10).flat_map(|level| {
            let ready = self.ready.after(level, MessageId(0));
            ready.take_while(|id| *id <= up_to)
        });
        let scheduled = self.scheduled.iter().map(|(_, id)| *id);
        let waiting = scheduled.chain(self.cursor.after.iter().copied());
        let listed = levels.chain(waiting.filter(|id| *id <= up_to));
        let listed: Vec<MessageId> = listed.take(limit).collect();
        if !listed.is_empty() {
            return listed;
        }
        let idle = |entry: &super::Entry| matches!(entry.place, Place::Held | Place::Ahead);
        let rest = self.entries.iter();
        let rest = rest.filter(|(id, entry)| **id <= up_to && idle(entry));
        let mut rest: Vec<MessageId> = rest.map(|(id, _)| *id).collect();
        rest.sort_unstable();
        rest
    }
}
