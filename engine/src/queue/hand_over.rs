// SPDX-License-Identifier: Apache-2.0
//! A queue whose messages are being handed to another node: nothing may hold one of them back.

use std::sync::Arc;

use hind_model::address::queue_options::QueueOptions;
use hind_model::id::MessageId;
use hind_model::message::Message;

use super::{Place, Queue};

/// Later than any scheduled time. [`u64::MAX`] itself marks a part of a page in which nothing is due.
const END_OF_TIME: u64 = u64::MAX - 1;

impl Queue {
    /// Suspends pauses, schedules and the options that would keep a message from the next consumer, or on the queue.
    pub(crate) fn begin_hand_over(&mut self) {
        self.cursor.read_before = None;
        self.scanners.iter_mut().for_each(|it| it.wake_all());
        self.is_handed_over = true;
        let options = &mut self.options;
        (options.max_consumers, options.consumers_before_dispatch) = (None, 0);
        (options.non_destructive, options.purge_on_no_consumers) = (false, false);
        // The mark of a group's first message is for the consumers at the target.
        options.group_first_key = None;
        self.apply_options();
    }

    /// Restores what [`Queue::begin_hand_over`] has suspended. The caller sets the alarm for its schedules.
    pub(crate) fn end_hand_over(&mut self, wall: u64) {
        self.is_handed_over = false;
        let early = self
            .entries()
            .filter(|(_, it)| it.place == Place::Ready && it.scheduled > wall);
        for id in Vec::from_iter(early.map(|(id, _)| id)) {
            self.hold(id);
            self.release(id, wall);
        }
        // The hand-over's reads have not noted when messages expire.
        self.cursor.forget_expiry_scans();
        self.options = QueueOptions::from_record(&self.record.options);
        self.apply_options();
    }

    /// The oldest message in any state; `None` while older ones may have to be read from pages.
    pub(crate) fn oldest(&self) -> Option<Arc<Message>> {
        self.entries()
            .next()
            .filter(|(id, _)| !self.cursor.after.contains(id))
            .map(|(_, entry)| entry.message.clone())
    }

    /// The time up to which scheduled messages are due at `wall`, ms since 1970.
    pub(crate) const fn due_until(&self, wall: u64) -> u64 {
        match self.is_handed_over {
            true => END_OF_TIME,
            false => wall,
        }
    }

    /// Releases the messages that are reserved for clients which may resume, and returns how many entries it has examined.
    pub(crate) fn release_reserved(&mut self) -> usize {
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
            self.release(id, END_OF_TIME);
        }
        self.len()
    }
}
