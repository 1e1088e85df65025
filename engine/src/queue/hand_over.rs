// SPDX-License-Identifier: Apache-2.0
//! A queue whose messages are being handed to another node: nothing may hold one of them back.

use std::sync::Arc;

use hind_model::address::queue_options::QueueOptions;
use hind_model::id::MessageId;
use hind_model::message::Message;

use super::{Place, Queue};
use crate::wall_time::WallTime;

/// Later than any scheduled time. [`u64::MAX`] itself marks a part of a page in which nothing is due.
const END_OF_TIME: u64 = u64::MAX - 1;

impl Queue {
    /// Suspends pauses, schedules and the options that would keep a message from the next consumer, or on the queue.
    pub(crate) fn begin_hand_over(&mut self) {
        self.cursor.read_before = None;
        self.scanners.iter_mut().for_each(|it| it.wake_all());
        self.is_handed_over = true;
        self.rescheduling = None;
        let options = &mut self.options;
        (options.max_consumers, options.consumers_before_dispatch) = (None, 0);
        (options.non_destructive, options.purge_on_no_consumers) = (false, false);
        // The mark of a group's first message is for the consumers at the target.
        options.group_first_key = None;
        self.apply_options();
    }

    /// Restores what [`Queue::begin_hand_over`] has suspended. Dispatch waits until [`Queue::reschedule`] has examined the entries
    /// up to `last`.
    pub(crate) fn end_hand_over(&mut self, last: MessageId) {
        self.is_handed_over = false;
        self.rescheduling = Some(Box::new((MessageId(0), last)));
        // The hand-over's reads have not noted when messages expire.
        self.cursor.forget_expiry_scans();
        self.options = QueueOptions::from_record(&self.record.options);
        self.apply_options();
    }

    /// Whether messages that a hand-over has released before their time may still be ready.
    pub(crate) fn is_rescheduling(&self) -> bool {
        self.rescheduling.is_some()
    }

    /// Schedules such messages again, among the next `limit` entries. Returns the number of examined entries.
    pub(crate) fn reschedule(&mut self, wall: WallTime, limit: usize) -> usize {
        let Some((after, last)) = self.rescheduling.as_deref().copied() else {
            return 0;
        };
        let ids = Vec::from_iter(
            self.entries_after(after)
                .map(|(id, _)| id)
                .take_while(|id| *id <= last)
                .take(limit),
        );
        self.rescheduling = ids
            .last()
            .filter(|_| ids.len() == limit)
            .map(|id| Box::new((*id, last)));
        for &id in &ids {
            if self.entries[id].place == Place::Ready && self.entries[id].scheduled > wall.stamp() {
                self.hold(id);
                self.release(id, wall);
            }
        }
        ids.len()
    }

    /// The oldest message in any state; `None` while older ones may have to be read from pages.
    pub(crate) fn oldest(&self) -> Option<Arc<Message>> {
        self.entries()
            .next()
            .filter(|(id, _)| !self.cursor.after.contains(id))
            .map(|(_, entry)| entry.message.clone())
    }

    /// The time up to which scheduled messages are due at `wall`, ms since 1970.
    pub(crate) const fn due_until(&self, wall: WallTime) -> u64 {
        match self.is_handed_over {
            true => END_OF_TIME,
            false => wall.stamp(),
        }
    }

    /// Releases the messages that are reserved for clients which may resume, and returns how many entries it has examined.
    pub(crate) fn release_reserved(&mut self, wall: WallTime) -> usize {
        if !self.consumers.is_empty() || self.delivering.all.messages == 0 {
            return 0;
        }
        let reserved = self
            .entries()
            .filter(|(_, it)| it.place == Place::Delivering);
        let reserved: Vec<MessageId> = reserved.map(|(id, _)| id).collect();
        for id in reserved {
            self.unreserve(id);
            self.hold(id);
            self.release(id, wall);
        }
        self.len()
    }
}

#[cfg(test)]
mod tests {
    use hind_model::id::QueueId;
    use hind_model::message::Kind;

    use hind_model::time::Now;

    use super::*;

    #[test]
    fn after_a_hand_over_schedules_return_in_portions_and_dispatch_waits_for_the_last() {
        let mut queue = Queue::unnamed(QueueId(1));
        let wall = WallTime::of(Now {
            wall: 100,
            ..Now::default()
        });
        queue.begin_hand_over();
        for id in 1..=10 {
            let mut message = Message::new("q".into(), Kind::Text, bytes::Bytes::new());
            message.id = MessageId(id);
            queue.put(Arc::new(message), 0, id % 2 * 500);
            queue.release(MessageId(id), wall);
        }
        assert_eq!(queue.ready_len(), 10);
        queue.end_hand_over(MessageId(10));
        for examined in [4, 4, 2] {
            assert!(queue.is_suspended());
            assert_eq!(queue.next_scheduled(), Some(0), "the timer fires at once");
            assert_eq!(queue.reschedule(wall, 4), examined);
        }
        assert!(!queue.is_suspended());
        assert_eq!((queue.ready_len(), queue.next_scheduled()), (5, Some(500)));
    }
}
