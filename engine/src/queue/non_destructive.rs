// SPDX-License-Identifier: Apache-2.0
//! Non-destructive queues: every consumer receives every message, and the message stays (manual, chapter
//! Non-Destructive Queues).
//!
//! Outcomes are ignored, except that a rejected message goes to the dead-letter address and so leaves for all
//! consumers. A depaged message stays in memory only while some consumer has yet to receive it.

use hind_model::command::Outcome;
use hind_model::id::MessageId;

use super::consumer::Settled;
use super::scan::rank_of;
use super::{Place, Queue};
use crate::keys::ConsumerKey;

impl Queue {
    /// Moves a consumer's scan past a message that it has received and that stays on the queue.
    #[cold]
    pub(super) fn scan_past(&mut self, key: ConsumerKey, id: MessageId) {
        let Some(entry) = self.entries.get(id) else {
            return;
        };
        let Some(scanners) = &mut self.scanners else {
            return;
        };
        if let Some(mut scan) = scanners.take_scan(key) {
            let scanned = &mut scan.scanned[usize::from(entry.message.priority.min(9))];
            *scanned = id.max(*scanned);
            scan.returned.remove(&rank_of(entry));
            scanners.put_scan(key, scan);
        }
    }

    /// The settled messages that the outcome applies to.
    pub(crate) fn taken_of(&self, mut settled: Settled, outcome: Outcome) -> Settled {
        if self.options.non_destructive && outcome != Outcome::Rejected {
            let is_taken = |id: &MessageId| {
                let entry = self.entries.get(*id);
                entry.is_some_and(|entry| entry.place == Place::Delivering)
            };
            settled.retain(|id| is_taken(id));
        }
        settled
    }

    /// The depaged messages that every consumer has scanned past; with `all`, also the other ready ones.
    pub(crate) fn left_in_pages(&self, all: bool) -> Vec<MessageId> {
        let mut left = Vec::new();
        let scans = || self.scanners.iter().flat_map(|it| it.scans());
        for level in 0..10 {
            let least = scans().map(|it| it.scanned[level]).min();
            let ready = self.ready.after(level, MessageId(0));
            let passed = ready.take_while(|id| all || Some(*id) <= least);
            left.extend(passed.filter(|id| self.entries[*id].paged.is_some()));
        }
        left.retain(|id| {
            let rank = rank_of(&self.entries[*id]);
            !scans().any(|it| it.returned.contains(&rank))
        });
        left
    }
}
