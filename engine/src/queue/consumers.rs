// SPDX-License-Identifier: Apache-2.0
//! The consumers of a queue, and the lists by which dispatch finds those that can take a message.

use hind_model::id::ConnectionId;
use hind_model::message::Message;
use hind_model::time::Instant;

use super::Queue;
use super::consumer::Consumer;
use super::page_cursor::Place;
use super::redistributor::REDISTRIBUTOR;
use super::roster::Roster;
use crate::keys::ConsumerKey;
use crate::selector_index::Term;

impl Queue {
    /// Adds a consumer, and rebalances the groups if so configured.
    pub(crate) fn add_consumer(&mut self, key: ConsumerKey, consumer: Consumer) {
        self.rebalance();
        self.consumers.insert(key, Box::new(consumer));
        self.classify(key);
    }

    /// Removes a consumer, and frees its groups and its exclusive status.
    pub(crate) fn remove_consumer(&mut self, key: ConsumerKey) -> Option<Consumer> {
        let consumer = self.consumers.remove(&key)?;
        self.remove_scanner(key);
        // The messages that this consumer selected stay for `redistribution-delay`.
        self.stop_redistribution();
        self.set_available(key, consumer.priority, false);
        if self.exclusive == Some(key) {
            self.choose_exclusive();
        }
        self.free_groups(key);
        if self.consumers.is_empty() {
            self.clear_consumers();
            self.delay_after_last_consumer();
        }
        Some(*consumer)
    }

    /// Removes all consumers without settling their deliveries, and frees the maps' nodes, which outlast the last removal.
    pub(crate) fn clear_consumers(&mut self) {
        self.consumers.clear();
        self.stop_redistribution();
        (self.available, self.scanners) = (Roster::default(), None);
    }

    /// Makes a consumer a scanner, or takes it from them, as its filters and the queue's options require.
    pub(super) fn classify(&mut self, key: ConsumerKey) {
        let Some(consumer) = self.consumers.get(&key) else {
            return;
        };
        let (priority, has_filter) = (consumer.priority, !consumer.takes_all());
        if has_filter || self.options.non_destructive {
            let scanners = self.scanners.get_or_insert_default();
            if !scanners.contains(key) {
                scanners.insert(key, priority, Term::all_of(consumer.selector.as_ref()));
            }
            // Any other consumer waits for the page cursor.
            if has_filter && !scanners.searches.contains(key) {
                scanners.searches.join(key, Place::default());
            }

            self.set_available(key, priority, false);
        } else {
            self.remove_scanner(key);
        }
        self.consumer_changed(key);
    }

    pub(super) fn remove_scanner(&mut self, key: ConsumerKey) {
        if let Some(scanners) = &mut self.scanners {
            scanners.remove(key);
        }
        self.scanners.take_if(|it| it.is_empty());
        if !self.cursor.ahead.is_empty() {
            self.cursor.ahead.leave(key);
        }
    }

    /// Updates the lists of available consumers after a change to this one's credit or state.
    pub(crate) fn consumer_changed(&mut self, key: ConsumerKey) {
        let Some(consumer) = self.consumers.get(&key) else {
            return;
        };
        let (priority, can_receive) = (consumer.priority, consumer.can_receive());
        if !(self.scanners.as_mut()).is_some_and(|it| it.set_available(key, can_receive)) {
            self.set_available(key, priority, can_receive);
        }
    }

    fn set_available(&mut self, key: ConsumerKey, priority: i8, is_available: bool) {
        self.available.set(priority, key, is_available);
        if let Some(backlog) = self.groups.as_mut().map(|it| &mut it.backlog) {
            let has_message = is_available && backlog.has_for(key);
            backlog.owners.set(priority, key, has_message);
        }
    }

    /// Whether a consumer could take a delivery and no message is ready.
    pub(crate) fn is_starved(&self) -> bool {
        let can_scan = self
            .scanners
            .as_ref()
            .is_some_and(|it| it.can_any_receive());
        (can_scan || !self.available.is_empty()) && self.ready.is_empty()
    }

    /// Whether a consumer accepts a message that `origin` sent.
    pub(crate) fn has_consumer_for(&self, message: &Message, origin: ConnectionId) -> bool {
        self.any_consumer(message, |key, it| it.takes(message, origin, key.0))
    }

    /// Whether there is a consumer without a filter, or `accepts` holds for one whose selector may match the message.
    pub(super) fn any_consumer(
        &self,
        message: &Message,
        accepts: impl Fn(ConsumerKey, &Consumer) -> bool,
    ) -> bool {
        let Some(scanners) = &self.scanners else {
            return !self.consumers.is_empty();
        };
        let mut candidates = scanners.index().candidates(message);
        self.consumers.len() + usize::from(scanners.contains(REDISTRIBUTOR)) > scanners.len()
            || candidates.any(|key| self.consumers.get(&key).is_some_and(|it| accepts(key, it)))
    }

    /// How many scanning consumers examine every message.
    pub(super) fn unkeyed_scanners(&self) -> usize {
        self.scanners.as_ref().map_or(0, |it| it.index().unkeyed())
    }

    /// Drops the indexes of messages that no selector has needed for a while.
    pub(crate) fn drop_idle_indexes(&mut self, now: Instant) {
        self.message_index.take_if(|it| it.idleness.has_lasted(now));
        if !self.cursor.summaries.is_empty() && self.cursor.summaries.idleness.has_lasted(now) {
            self.cursor.summaries = Default::default();
        }
    }
}
