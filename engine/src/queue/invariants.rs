// SPDX-License-Identifier: Apache-2.0
//! Checks of a queue's invariants, which hold at the end of every turn.

use super::tally::Tally;
use super::{Place, Queue};

impl Queue {
    /// Checks the invariants; for the simulator and tests.
    ///
    /// # Panics
    /// If one does not hold.
    pub fn check(&self) {
        let ready: Vec<_> = self.ready.iter().collect();
        assert!(
            ready
                .iter()
                .all(|id| self.entries[*id].place == Place::Ready),
            "{}: ready without place",
            self.name()
        );
        let places = self
            .entries
            .values()
            .filter(|entry| entry.place == Place::Ready)
            .count();
        assert_eq!(
            ready.len(),
            places,
            "{}: places and ready list differ",
            self.name()
        );
        self.check_tallies();
        let sizes = ready.iter().map(|id| self.entries[*id].message.size());
        assert_eq!(
            self.ready_bytes,
            sizes.sum::<u64>(),
            "{}: ready bytes",
            self.name()
        );
        for (id, entry) in self.entries.iter() {
            let scheduled = self.scheduled.contains(&(entry.scheduled, id));
            assert_eq!(
                scheduled,
                entry.place == Place::Scheduled,
                "{}: {id} is in the wrong list",
                self.name()
            );
        }
        for (key, consumer) in &self.consumers {
            let listed = self.available.get(&consumer.priority);
            assert!(
                !consumer.can_receive() || listed.is_some_and(|keys| keys.contains(key)),
                "{}: an available consumer is not indexed",
                self.name()
            );
            let scanned_max = self.scanned_max.as_deref().copied().unwrap_or_default();
            let scanned = consumer.scanned.iter().zip(&scanned_max);
            assert!(
                scanned.into_iter().all(|(one, max)| one <= max),
                "{}: a consumer has scanned past scanned_max",
                self.name()
            );
        }
        let paged = self.entries.values().filter(|e| e.paged.is_some());
        assert_eq!(
            (
                paged.clone().count() as u64,
                paged.map(|e| e.message.size()).sum()
            ),
            (self.cursor.in_memory.messages, self.cursor.in_memory.bytes),
            "{}: depaged messages",
            self.name()
        );
        self.check_ahead();
        let delivering = self
            .entries
            .values()
            .filter(|entry| entry.place == Place::Delivering)
            .count();
        let unsettled: usize = self
            .consumers
            .values()
            .map(|consumer| consumer.unsettled.len())
            .sum();
        assert!(
            unsettled <= delivering || self.options.non_destructive,
            "{}: more unsettled than delivering",
            self.name()
        );
    }
    fn check_tallies(&self) {
        let tally = |of: &dyn Fn(Place) -> bool| {
            let entries = self.entries.values().filter(|entry| of(entry.place));
            Tally::of(entries.map(|entry| &*entry.message))
        };
        let counted = (self.held, self.delivering, self.waiting);
        let there = (
            tally(&|_| true),
            tally(&|place| place == Place::Delivering),
            tally(&|place| place == Place::Scheduled),
        );
        assert_eq!(counted, there, "{}: tallies", self.name());
    }
}
