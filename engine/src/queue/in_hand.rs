// SPDX-License-Identifier: Apache-2.0
//! A message that stands in a page, in the hand of an operator: nobody else notices that it was in memory.

use std::sync::Arc;

use hind_model::id::{MessageId, QueueId};
use hind_model::message::Message;

use crate::engine::{Engine, Turn};
use crate::queue::page_cursor::Place;
use crate::storage::record::{Mark, PagePlace, Record};
use crate::storage::request::{PageRequest, Request};

impl Engine {
    /// Lets something be done to a message that is left for the queue in a page and not in memory, as if it was. `None`: it
    /// is not.
    pub(crate) fn take_in_hand<T>(
        &mut self,
        id: QueueId,
        place: PagePlace,
        message: &Arc<Message>,
        act: impl FnOnce(&mut Self) -> T,
    ) -> Option<T> {
        let mark = self.mark_of_absent(id, place, message.id)?;
        self.state.put_on(id, message, mark.count, mark.scheduled);
        self.state.mark_paged(id, message.id, place, None);
        if let Some(queue) = self.state.queues.get_mut(id) {
            // It was counted when it came.
            queue.counters.added -= 1;
        }
        let done = act(self);
        let queue = self.state.queues.get(id);
        if queue.is_some_and(|queue| queue.entry(message.id).is_some()) {
            // It stays in its page.
            self.state.take_off(id, message.id);
        }
        Some(done)
    }

    /// A message that waits for its time in a page need wait no longer. Whether it is there.
    pub(crate) fn deliver_from_page(
        &mut self,
        queue: QueueId,
        place: PagePlace,
        message: MessageId,
        turn: &mut Turn<'_>,
    ) -> bool {
        let Some(mark) = self.mark_of_absent(queue, place, message) else {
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
            self.commit(None, &[record], true, turn);
            self.leave_until(queue, place.page, turn.now.wall);
            self.page_work.wanting.insert(queue);
        }
        true
    }

    /// Asks the disk for a part of a page, if nobody has yet.
    pub(crate) fn read_page_part(&mut self, place: Place, length: u64, turn: &mut Turn<'_>) {
        let part = (place.page, place.offset);
        let is_asked = self.page_work.reads.contains_key(&part);
        if is_asked || self.page_work.retries.get_mut(part).is_some() {
            return;
        }
        let page = self.state.pages.get(place.page);
        let written = page.map_or(0, |page| page.written);
        let read = self.page_work.reads.entry(part).or_default();
        read.until = written.min(place.offset + length);
        turn.storage.ask(Request::Page(PageRequest::Read {
            page: place.page,
            offset: place.offset,
            length: u32::try_from(length).unwrap_or(u32::MAX),
        }));
    }
}
