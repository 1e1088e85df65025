// SPDX-License-Identifier: Apache-2.0
//! Purges queues, a bounded number of messages per turn.

use hind_model::id::{MessageId, PageId, QueueId};
use hind_model::ordered::{OrderedMap, OrderedSet};

use super::remove::{erase_paged, remove_messages};
use crate::fate::Fate;
use crate::journal::record::{PagePlace, Record};
use crate::store::Store;
use crate::turn::{Turn, Unit};

/// The maximum number of messages that one turn removes, over all queues.
const PORTION: usize = 2_048;

/// The purges under way.
#[derive(Debug, Default)]
pub(crate) struct Purges {
    /// For each queue, the last message that is to be removed, and the fate of all.
    up_to: OrderedMap<QueueId, (MessageId, Fate)>,
}

impl Purges {
    /// Whether a queue is being purged.
    pub(crate) fn is_busy(&self) -> bool {
        !self.up_to.is_empty()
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
        if only_paged == 0 || !store.purge_for_mirrors(id, last, fate) {
            let places = delivering.iter().filter_map(|(_, place)| *place).collect();
            purge_pages(store, id, PageId(u64::MAX), &places, turn);
            // Messages in memory are counted as they are removed.
            store.count_fate(id, fate, only_paged, turn.now.wall);
        }
        self.up_to.insert(id, (last, fate));
        if !store.is_exhausted() {
            self.continue_purges(store, turn);
        }
        purged
    }

    /// Removes the next portion of messages.
    pub(crate) fn continue_purges(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        let mut left = PORTION.min(store.portion());
        while left > 0
            && let Some((id, (up_to, fate))) = self.up_to.pop_first()
        {
            let Some(queue) = store.queue_mut(id) else {
                continue;
            };
            let portion = queue.to_purge(up_to, left);
            if portion.is_empty() {
                queue.end_purge();
                left -= 1;
                store.spend(1);
                store.mark_dirty(id);
                continue;
            }
            left = left.saturating_sub(portion.len());
            remove_messages(store, None, id, &portion, fate, false, turn);
            self.up_to.insert(id, (up_to, fate));
        }
    }
}

/// Removes messages that have come back to a `purge-on-no-consumers` queue after its last consumer left, for example by
/// a rollback.
pub(crate) fn purge_returned(
    store: &mut Store,
    id: QueueId,
    messages: &[MessageId],
    turn: &mut Turn<'_>,
) {
    let queue = store.queue(id);
    if queue.is_some_and(|queue| queue.options().purge_on_no_consumers && queue.has_no_consumers())
    {
        remove_messages(store, None, id, messages, Fate::Purged, false, turn);
    }
}

/// Removes the queue's messages from all pages before `before`, except those at the `kept` places.
pub(super) fn purge_pages(
    store: &mut Store,
    id: QueueId,
    before: PageId,
    kept: &OrderedSet<PagePlace>,
    turn: &mut Turn<'_>,
) {
    let Some(queue) = store.queue(id) else {
        return;
    };
    let pages = store.pages().after(queue.address_id(), PageId(0));
    let with_share = pages.filter(|(page, of)| *page < before && of.left(id) > 0);
    let pages: Vec<PageId> = with_share.map(|(page, _)| page).collect();
    for page in pages {
        let of_page = PagePlace { page, index: 0 }..=PagePlace {
            page,
            index: u32::MAX,
        };
        if kept.range(of_page).next().is_some() {
            purge_part_of_page(store, id, page, kept, turn);
            continue;
        }
        let of = store.queue(id);
        if of.is_some_and(|queue| queue.logs_page(page)) {
            let record = Record::PagePurged { queue: id, page };
            store.write(None, &[record], false, turn);
        }
        store.purge_page(id, page, turn.storage.live());
    }
}

fn purge_part_of_page(
    store: &mut Store,
    id: QueueId,
    page: PageId,
    kept: &OrderedSet<PagePlace>,
    turn: &mut Turn<'_>,
) {
    let share = store.page(page).and_then(|of| of.share(id));
    let pending = share.into_iter().flat_map(|share| share.pending.iter());
    let places = pending.map(|index| PagePlace { page, index });
    let places: Vec<PagePlace> = places.filter(|place| !kept.contains(place)).collect();
    let mut unit = Unit::new();
    for place in places {
        // If the message is also in memory, the purge of the queue removes that entry.
        erase_paged(store, id, place, MessageId(0), &mut unit, turn);
    }
    store.write(None, &unit, false, turn);
}
