// SPDX-License-Identifier: Apache-2.0
//! While the log is read, by a broker that comes up or by a replica, nobody consumes. Messages are put in line as they come
//! all the same, so that whoever takes over serves at once, however many there are.

use hind_model::id::MessageId;

use super::{Place, Queue};

impl Queue {
    /// The log has said something of a message: it stands in line, unless it has to wait for its time.
    pub(crate) fn line_up(&mut self, id: MessageId) {
        let Some(entry) = self.entries.get_mut(&id) else {
            return;
        };
        match (entry.place, entry.scheduled) {
            (Place::Held, 0) => {
                entry.place = Place::Ready;
                self.ready.insert(entry.message.priority, id);
                self.ready_bytes += entry.message.size();
            }
            (Place::Held, _) => self.asleep.push(id),
            (Place::Ready, time) if time != 0 => {
                self.hold(id);
                self.asleep.push(id);
            }
            _ => {}
        }
    }

    /// The log is read: the messages that are still to be [released](Queue::release), oldest first. With `anew` that is all
    /// of them, because their order depends on more than their age.
    pub(crate) fn not_in_line(&mut self, anew: bool) -> Vec<MessageId> {
        let asleep = std::mem::take(&mut self.asleep);
        if anew {
            let ready: Vec<MessageId> = self.ready.iter().collect();
            ready.into_iter().for_each(|id| self.hold(id));
        }
        let in_line = self.ready.len() as u64 + self.delivering.all.messages;
        let is_held = |id: &MessageId| {
            let entry = self.entries.get(id);
            entry.is_some_and(|entry| entry.place == Place::Held)
        };
        let mut held: Vec<MessageId> = match in_line == self.held.all.messages {
            true => Vec::new(),
            false if anew => self.entries.keys().copied().filter(is_held).collect(),
            false => asleep.into_iter().filter(is_held).collect(),
        };
        held.sort_unstable();
        held.dedup();
        held
    }
}
