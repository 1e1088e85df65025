// SPDX-License-Identifier: Apache-2.0
//! Limits the memory of messages that were read ahead for consumers with a filter, once those consumers have closed.

use hind_model::id::QueueId;

use super::depage_limit::depage_window;
use crate::queue::Place;
use crate::queue::page_cursor::Place as InPage;
use crate::storage::record::Mark;
use crate::store::Store;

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
        let entry = store.take_off(id, message);
        if let Some((queue, entry)) = store.queue_mut(id).zip(entry) {
            queue.rewind_search(&entry.message, at);
        }
    }
}
