// SPDX-License-Identifier: Apache-2.0
//! Searches the pages for consumers with a filter: skips what cannot match, and limits what closed consumers leave in memory.

use hind_model::id::QueueId;

use super::depage::{Pass, next_place};
use super::depage_limit::depage_window;
use super::intake::evict;
use super::pass_filter::search_budget;
use crate::journal::record::Mark;
use crate::queue::Place;
use crate::queue::page_cursor::{Place as InPage, Purpose};
use crate::store::Store;
use crate::wall_time::WallTime;

/// Prepares the search that reads at `place` next, and moves it past the blocks that have nothing for it. Returns whether it has
/// moved.
pub(super) fn skip_summarized(store: &mut Store, id: QueueId, place: InPage) -> bool {
    let Some(queue) = store.queue(id) else {
        return false;
    };
    let reads_there = |at: &InPage| {
        let next = next_place(store.state(), id, queue.cursor().next.max(*at));
        next.is_some_and(|it| (it.page, it.index) == (place.page, place.index))
    };
    let joining = Vec::from_iter(queue.search_positions().filter(reads_there));
    if let Some(queue) = store.queue_mut(id) {
        joining
            .into_iter()
            .for_each(|at| queue.move_search(at, place));
        queue.summarize_for(place);
    }
    let (state, allowed) = (store.state(), search_budget(store.state()));
    let (mut to, mut next, mut budget) = (place, Some(place), allowed);
    while let Some((at, queue)) = next.zip(state.queues().get(id))
        && let Some(block) = queue.summaries().block_at(at)
        && budget > 0
        && queue.rules_out(place, block, &mut budget)
    {
        to = block.end;
        next = next_place(state, id, to);
    }
    store.spend_each(allowed - budget);
    if to != place {
        let pass = Pass {
            queue: id,
            purpose: Purpose::Search,
            from: place,
            wall: WallTime::EPOCH,
        };
        pass.advance_cursor(store, to);
        store.mark_to_depage(id);
    }
    to != place
}

/// Runs after a consumer has closed. If the read-ahead messages of closed consumers exceed the depage window, evicts
/// those that are not being delivered. They stay in their pages until the cursor or another search reaches them.
pub(crate) fn forget_left_behind(store: &mut Store, id: QueueId) {
    let window = depage_window(store, id);
    let Some(queue) = store.queue(id) else {
        return;
    };
    let left = queue.cursor().ahead.found_for(None);
    if left.bytes <= window.bytes && left.messages <= window.messages {
        return;
    }
    for (place, message) in queue.cursor().ahead.left_behind() {
        let queue = store.queue(id);
        let entry = queue.and_then(|queue| queue.entry(message));
        let Some(entry) = entry.filter(|entry| entry.place == Place::Ahead) else {
            continue;
        };
        let (count, scheduled) = (entry.attempts, entry.scheduled);
        let logs = queue.is_some_and(|queue| queue.logs_page(place.page));
        let page = store.page(place.page);
        let logged = logs && page.is_some_and(|page| page.is_durable(place.index));
        let at = InPage {
            page: place.page,
            index: place.index,
            offset: page.map_or(0, |page| page.offset_of(place.index)),
        };
        if count > 0 && !logged {
            store.mark_in_page(id, place, Mark { count, scheduled });
        }
        let entry = evict(store, id, message);
        if let Some((queue, entry)) = store.queue_mut(id).zip(entry) {
            queue.search_again(&entry.message, entry.origin, at);
        }
    }
}
