// SPDX-License-Identifier: Apache-2.0
//! Selects the messages for a purge, in batches so that a long queue does not block the turn.

use hind_model::id::MessageId;
use hind_model::ordered::OrderedSet;

use super::{Place, Queue};
use crate::fate::Fate;
use crate::journal::record::PagePlace;

/// The messages that a purge removes, over however many turns.
#[derive(Clone, Debug)]
pub(crate) struct Selection {
    /// The newest of them.
    pub last: MessageId,
    /// Those that were in delivery when the purge began. The purge has not counted them, so they stay even if they return.
    pub spared: OrderedSet<MessageId>,
    pub fate: Fate,
}

impl Queue {
    /// Messages with consumers or in open transactions, and their places in pages.
    pub(crate) fn delivering_places(&self) -> Vec<(MessageId, Option<PagePlace>)> {
        let all = self.entries.iter();
        let delivering = all.filter(|(_, entry)| entry.place == Place::Delivering);
        let count = usize::try_from(self.delivering.all.messages).unwrap_or(usize::MAX);
        let delivering = delivering.take(count);
        delivering.map(|(id, entry)| (id, entry.paged)).collect()
    }

    /// At most `limit` messages to purge next: selected, and not delivering.
    pub(crate) fn to_purge(&self, selection: &Selection, limit: usize) -> Vec<MessageId> {
        let (up_to, is_counted) = (selection.last, |id: &_| !selection.spared.contains(id));
        let levels = (0..10).flat_map(|level| {
            let ready = self.ready.after(level, MessageId(0));
            ready.take_while(|id| *id <= up_to)
        });
        let scheduled = self.scheduled.iter().map(|(_, id)| *id);
        let waiting = scheduled.chain(self.cursor.after.iter().copied());
        let listed = levels.chain(waiting.filter(|id| *id <= up_to));
        let listed: Vec<MessageId> = listed.filter(is_counted).take(limit).collect();
        if !listed.is_empty() {
            return listed;
        }
        let idle = |entry: &super::Entry| matches!(entry.place, Place::Held | Place::Ahead);
        let old = self.entries.iter().take_while(|(id, _)| *id <= up_to);
        let rest = old.filter(|(_, entry)| idle(entry));
        rest.map(|(id, _)| id)
            .filter(is_counted)
            .take(limit)
            .collect()
    }

    /// Suspends dispatch for a purge.
    pub(crate) fn begin_purge(&mut self) {
        self.pauses.purge = true;
    }

    pub(crate) fn is_purging(&self) -> bool {
        self.pauses.purge
    }

    /// The fate of the messages of a purge that begins now.
    pub(crate) fn fate_in_purge(&self) -> Fate {
        match self.options.purge_on_no_consumers && self.has_no_consumers() {
            true => Fate::Purged,
            false => Fate::Removed,
        }
    }

    /// Resumes dispatch after a purge.
    pub(crate) fn end_purge(&mut self) {
        self.pauses.purge = false;
    }
}
