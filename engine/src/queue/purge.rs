// SPDX-License-Identifier: Apache-2.0
//! Emptying a queue, of however many messages: a portion a turn, so that nobody else waits for it.

use std::collections::BTreeSet;

use hind_model::id::{MessageId, PageId, QueueId};

use super::{Place, Queue};
use crate::engine::{Engine, Turn, Unit};
use crate::queue::settle::Departure;
use crate::storage::record::{PagePlace, Record};

/// Messages taken off in one turn, for all queues together.
const PORTION: usize = 2_048;

impl Engine {
    /// Takes everything off a queue that is with no consumer, and counts it as killed. Nothing is delivered until that is
    /// done, which takes a turn for every few thousand messages; what comes meanwhile stays. How many messages go.
    pub fn purge_queue(&mut self, id: QueueId, turn: &mut Turn<'_>) -> u64 {
        let count = self.state.message_count(id);
        let last = self.last_id();
        let Some(queue) = self.state.queues.get_mut(id) else {
            return 0;
        };
        queue.pauses.purge = true;
        // Messages in memory are counted as they are removed; these leave with their pages.
        queue.counters.killed += count.saturating_sub(queue.len() as u64);
        let delivering = queue.delivering();
        let places = delivering.iter().filter_map(|(_, place)| *place).collect();
        self.purge_pages(id, PageId(u64::MAX), &places, turn);
        self.purges.insert(id, last);
        self.purge_on(turn);
        count.saturating_sub(delivering.len() as u64)
    }

    /// Removes messages that have come back to a `purge-on-no-consumers` queue after its last consumer left, for example by
    /// a rollback.
    pub(crate) fn purge_returned(
        &mut self,
        id: QueueId,
        messages: &[MessageId],
        turn: &mut Turn<'_>,
    ) {
        let queue = self.state.queues.get(id);
        if queue.is_some_and(|queue| queue.options.purge_on_no_consumers && queue.is_deserted()) {
            self.remove(None, id, messages, Departure::Killed, false, turn);
        }
    }

    /// Takes off the next portion of what is to go.
    pub(crate) fn purge_on(&mut self, turn: &mut Turn<'_>) {
        let mut left = PORTION;
        while left > 0
            && let Some((id, up_to)) = self.purges.pop_first()
        {
            let Some(queue) = self.state.queues.get_mut(id) else {
                continue;
            };
            let portion = queue.to_purge(up_to, left);
            if portion.is_empty() {
                queue.pauses.purge = false;
                self.mark_dirty(id);
                continue;
            }
            left = left.saturating_sub(portion.len());
            self.remove(None, id, &portion, Departure::Killed, false, turn);
            self.purges.insert(id, up_to);
        }
    }

    /// Nothing that pages before this one have for the queue is left, but for what stands in these places.
    pub(super) fn purge_pages(
        &mut self,
        id: QueueId,
        before: PageId,
        kept: &BTreeSet<PagePlace>,
        turn: &mut Turn<'_>,
    ) {
        let Some(queue) = self.state.queues.get(id) else {
            return;
        };
        let pages = self.state.pages.after(queue.address_id(), PageId(0));
        let with_share = pages.filter(|(page, of)| *page < before && of.left(id) > 0);
        let pages: Vec<PageId> = with_share.map(|(page, _)| page).collect();
        for page in pages {
            let of_page = PagePlace { page, index: 0 }..=PagePlace {
                page,
                index: u32::MAX,
            };
            if kept.range(of_page).next().is_some() {
                self.purge_part_of_page(id, page, kept, turn);
                continue;
            }
            let of = self.state.queues.get(id);
            if of.is_some_and(|queue| queue.logs_page(page)) {
                let record = Record::PagePurged { queue: id, page };
                self.commit(None, &[record], false, turn);
            }
            self.state.pages.purge(id, page, turn.storage.live());
        }
    }

    fn purge_part_of_page(
        &mut self,
        id: QueueId,
        page: PageId,
        kept: &BTreeSet<PagePlace>,
        turn: &mut Turn<'_>,
    ) {
        let share = self.state.pages.get(page).and_then(|of| of.share(id));
        let pending = share.into_iter().flat_map(|share| share.pending.iter());
        let places = pending.map(|index| PagePlace { page, index });
        let places: Vec<PagePlace> = places.filter(|place| !kept.contains(place)).collect();
        let mut unit = Unit::new();
        for place in places {
            // What of it is in memory leaves that with the rest.
            self.acknowledge_in_page(id, place, MessageId(0), &mut unit, turn);
        }
        self.commit(None, &unit, false, turn);
    }
}

impl Queue {
    /// Messages with consumers or in open transactions, and their places in pages.
    fn delivering(&self) -> Vec<(MessageId, Option<PagePlace>)> {
        let all = self.entries.iter();
        let delivering = all.filter(|(_, entry)| entry.place == Place::Delivering);
        delivering.map(|(id, entry)| (*id, entry.paged)).collect()
    }

    /// Messages with nobody that came no later than this one: at most `limit`, or the last of them.
    fn to_purge(&self, up_to: MessageId, limit: usize) -> Vec<MessageId> {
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
