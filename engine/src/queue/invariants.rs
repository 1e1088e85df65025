// SPDX-License-Identifier: Apache-2.0
//! Checks of a queue's invariants, which hold at the end of every turn.

use super::Entry;
use super::consumer::Consumer;
use super::depage_limit::Window;
use super::tally::Tally;
use super::{Place, Queue};
use crate::keys::ConsumerKey;
use hind_model::id::MessageId;

/// The window that the last dispatch had at least. Under a global limit, other queues may have taken all memory at that time.
/// The consumer then continues at its next acknowledgement.
fn assured(window: Window) -> Window {
    match window.left {
        u64::MAX => window,
        _ => Window { left: 0, ..window },
    }
}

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
        self.check_consumers();
        if let Some(index) = &self.message_index {
            index.check(self);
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
    /// Dispatch must ask every consumer that can take a ready message.
    fn check_consumers(&self) {
        let (scanners, backlog) = (self.scanners.as_deref(), self.group_backlog());
        for (key, consumer) in self.consumers.iter().filter(|(_, it)| it.can_receive()) {
            let (name, priority) = (self.name(), consumer.priority);
            let is_asked = match scanners.filter(|it| it.contains(*key)) {
                Some(it) => {
                    let is_awake = it.awake().contains(priority, *key);
                    assert!(
                        is_awake != it.is_asleep(*key),
                        "{name}: {key:?} is not listed"
                    );
                    is_awake
                }
                None => {
                    assert!(
                        self.available.contains(priority, *key),
                        "{name}: {key:?} is not listed"
                    );
                    backlog.is_none_or(|it| {
                        it.owners.contains(priority, *key) || it.has_unscanned(&self.ready)
                    })
                }
            };
            if is_asked || self.options.non_destructive || backlog.is_some_and(|it| it.is_freeing())
            {
                continue;
            }
            let missed = self.first_for(*key, consumer);
            assert_eq!(
                missed, None,
                "{name}: {key:?} would never be offered this message"
            );
        }
    }

    /// Checks that no consumer can take a message; for a queue whose dispatch has ended.
    pub(crate) fn check_dispatched(&self, unsettled_max: usize, window: impl Fn() -> Window) {
        if self.is_suspended() || self.options.non_destructive {
            return;
        }
        for (key, consumer) in &self.consumers {
            let is_willing = consumer.can_receive()
                && self.is_served(key)
                && consumer.unsettled.len() < unsettled_max;
            if !is_willing {
                continue;
            }
            let offered = self.first_offered_ahead(*key);
            if offered.is_some_and(|id| !self.share_allows(*key, id, assured(window()))) {
                continue;
            }
            let left = offered.or_else(|| self.first_for(*key, consumer));
            assert_eq!(
                left,
                None,
                "{}: {key:?} waits for this message",
                self.name()
            );
        }
    }

    fn first_offered_ahead(&self, key: ConsumerKey) -> Option<MessageId> {
        let offered = &self.scanners.as_ref()?.scan(key)?.returned;
        let mut entries = offered.iter().filter_map(|(_, id)| self.entries.get(*id));
        let is_for_it =
            |it: &&Entry| it.place == Place::Ahead && self.other_owner(key, it).is_none();
        entries.find(is_for_it).map(|it| it.message.id)
    }

    fn first_for(&self, key: ConsumerKey, consumer: &Consumer) -> Option<MessageId> {
        let is_for_it = |it: &&Entry| {
            consumer.takes(&it.message, it.origin, key.0) && self.other_owner(key, it).is_none()
        };
        self.ready_entries().find(is_for_it).map(|it| it.message.id)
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
