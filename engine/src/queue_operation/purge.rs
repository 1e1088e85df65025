// SPDX-License-Identifier: Apache-2.0
//! Purges queues, a bounded number of messages per turn.

use hind_model::id::{PageId, QueueId};
use hind_model::ordered::OrderedMap;

use crate::queue::purge::Selection;
use crate::store::Store;
use crate::store::commit::removal::Removal;
use crate::turn::Turn;

/// The maximum number of messages that one turn removes, over all queues.
const PORTION: usize = 2_048;

/// The purges under way.
#[derive(Debug, Default)]
pub(crate) struct Purges {
    selections: OrderedMap<QueueId, Selection>,
}

impl Purges {
    /// Whether a queue is being purged.
    pub(crate) fn is_busy(&self) -> bool {
        !self.selections.is_empty()
    }

    /// Starts to remove all messages of a queue that are not in delivery, and returns their number. They count as killed.
    /// Delivery pauses until the purge ends; messages that arrive meanwhile stay.
    pub(crate) fn purge_queue(
        &mut self,
        store: &mut Store,
        id: QueueId,
        turn: &mut Turn<'_>,
    ) -> u64 {
        let count = store.message_count(id);
        let last = store.last_id();
        let Some(queue) = store.queue_mut(id) else {
            return 0;
        };
        queue.begin_purge();
        let delivering = queue.delivering_places();
        let purged = count.saturating_sub(delivering.len() as u64);
        let (fate, only_paged) = (
            queue.fate_in_purge(),
            count.saturating_sub(queue.len() as u64),
        );
        let spared = delivering.iter().map(|(id, _)| *id).collect();
        let selection = Selection { last, spared, fate };
        if only_paged == 0 || !store.purge_for_mirrors(id, &selection) {
            let places = delivering.iter().filter_map(|(_, place)| *place).collect();
            let pages = Removal::Pages {
                queue: id,
                before: PageId(u64::MAX),
                kept: &places,
                fate,
            };
            store.commit_removal(None, pages, true, turn);
        }
        self.selections.insert(id, selection);
        if !store.is_exhausted() {
            self.continue_purges(store, turn);
        }
        purged
    }

    /// Removes the next portion of messages.
    pub(crate) fn continue_purges(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        let mut left = PORTION.min(store.portion());
        while left > 0
            && let Some((id, selection)) = self.selections.pop_first()
        {
            let Some(queue) = store.queue_mut(id) else {
                continue;
            };
            let portion = queue.to_purge(&selection, left);
            if portion.is_empty() {
                queue.end_purge();
                left -= 1;
                store.spend(1);
                store.mark_dirty(id);
                continue;
            }
            left = left.saturating_sub(portion.len());
            let removal = Removal::Messages(id, &portion, selection.fate);
            // With a sync, because an operator's answer waits for it.
            store.commit_removal(None, removal, true, turn);
            self.selections.insert(id, selection);
        }
    }
}
