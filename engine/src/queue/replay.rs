// SPDX-License-Identifier: Apache-2.0
//! Ordering during replay, in recovery or on a backup. There are no consumers yet, but messages are made ready as their
//! records are applied, so that activation is immediate however long the queue is.

use hind_model::id::MessageId;

use super::{Place, Queue};
use crate::wall_time::WallTime;

impl Queue {
    /// Makes a message ready after one of its records was applied, unless it is scheduled.
    pub(crate) fn ready_in_replay(&mut self, id: MessageId) {
        let Some(entry) = self.entries.get_mut(id) else {
            return;
        };
        match (entry.place, entry.scheduled) {
            (Place::Held, 0) => {
                entry.place = Place::Ready;
                self.ready.insert(entry.message.priority, id);
                self.ready_bytes += entry.message.size();
                debug_assert!(self.message_index.is_none(), "only consumers make one");
            }
            (Place::Held, _) => self.scheduled_in_replay.push(id),
            (Place::Ready, time) if time != 0 => {
                self.hold(id);
                self.scheduled_in_replay.push(id);
            }
            _ => {}
        }
    }

    /// After replay: the messages that are still to be [released](Queue::release), oldest first. With `anew` that is
    /// all of them, because their order depends on more than their age.
    pub(crate) fn take_unreleased(&mut self, anew: bool) -> Vec<MessageId> {
        let scheduled_in_replay = std::mem::take(&mut self.scheduled_in_replay);
        if anew {
            let ready: Vec<MessageId> = self.ready.iter().collect();
            ready.into_iter().for_each(|id| self.hold(id));
        }
        let released = self.ready.len() as u64 + self.delivering.all.messages;
        let is_held = |id: &MessageId| {
            let entry = self.entries.get(*id);
            entry.is_some_and(|entry| entry.place == Place::Held)
        };
        let mut held: Vec<MessageId> = match released == self.held.all.messages {
            true => Vec::new(),
            false if anew => self.entries.keys().filter(is_held).collect(),
            false => scheduled_in_replay.into_iter().filter(is_held).collect(),
        };
        held.sort_unstable();
        held.dedup();
        held
    }

    /// After replay: makes every held message ready, or schedules it. `count` includes the paged messages, of which
    /// `first_paged` is the oldest; without any, it is the highest id.
    pub(crate) fn release_replayed(&mut self, count: u64, first_paged: MessageId, wall: WallTime) {
        // Replay has counted messages that it removed again, and no paged ones.
        self.counters.added = count;
        let by_age = first_paged == MessageId(u64::MAX) && !self.options.last_value;
        for message in self.take_unreleased(!by_age) {
            // A message that is newer than a paged one waits behind it.
            if message > first_paged {
                self.cursor.after.insert(message);
            } else {
                self.release(message, wall);
            }
        }
        self.record_ring_len();
    }
}
