// SPDX-License-Identifier: Apache-2.0
//! Changes to a single message that is in a page and not in memory, for bulk operations.

use std::sync::Arc;

use hind_model::id::{MessageId, QueueId};
use hind_model::message::Message;

use super::intake::{evict, leave_until, mark_of_absent, position_of};
use crate::journal::record::{Mark, PagePlace, Record};
use crate::store::Store;
use crate::turn::Turn;

/// Puts a paged message on its queue, held, so that an operation can treat it like one in memory. `false`: it is in
/// memory already, or no longer on the queue. [`unload_paged`] undoes this.
pub(crate) fn load_paged(
    store: &mut Store,
    id: QueueId,
    place: PagePlace,
    message: &Arc<Message>,
) -> bool {
    let Some(mark) = mark_of_absent(store.state(), id, place, message.id) else {
        return false;
    };
    store.depage(id, place, message, mark, None);
    true
}

/// Drops a loaded message from memory if the operation has left it on the queue. It stays in its page.
pub(crate) fn unload_paged(store: &mut Store, id: QueueId, message: MessageId) {
    let queue = store.queue(id);
    if queue.is_some_and(|queue| queue.entry(message).is_some()) {
        evict(store, id, message);
    }
}

/// Makes a scheduled message in a page due now. Returns whether it is pending there and not in memory.
pub(crate) fn deliver_from_page(
    store: &mut Store,
    queue: QueueId,
    place: PagePlace,
    message: MessageId,
    turn: &mut Turn<'_>,
) -> bool {
    let Some(mark) = mark_of_absent(store.state(), queue, place, message) else {
        return false;
    };
    if mark.scheduled != 0 {
        let mark = Mark {
            scheduled: 0,
            ..mark
        };
        let record = Record::PageMark {
            queue,
            place,
            message,
            mark,
        };
        store.write(None, &[record], true, turn);
        leave_until(
            store,
            queue,
            position_of(store.state(), place),
            turn.wall().stamp(),
        );
        store.mark_to_depage(queue);
    }
    true
}
