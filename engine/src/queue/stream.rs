// SPDX-License-Identifier: Apache-2.0
//! The private queue of a stream consumer, which holds the messages that have been read for it from a history.

use hind_model::id::{DeliveryId, MessageId};
use hind_model::ordered::{OrderedMap, OrderedSet};

use super::Queue;
use crate::journal::record::{PagePlace, StoredOffset};
use crate::queue::ConsumerKey;

/// How far a stream consumer has got.
#[derive(Debug, Default)]
pub(crate) struct StreamProgress {
    /// Whether more messages may come without any action of a client.
    pub is_loading: bool,
    /// Where the messages on the queue are in the history, for a persistent MQTT session.
    pub places: OrderedMap<MessageId, PagePlace>,
    /// The messages that its consumer has refused for good, until they are settled.
    pub declined: OrderedSet<MessageId>,
    /// What is stored for a named consumer; `None` while it waits for another of its name.
    pub stored: Option<StoredOffset>,
    /// The offsets of the messages on the queue, for a named consumer. They ascend with the ids.
    pending: OrderedMap<MessageId, u64>,
    /// Every message before this offset has been put on the queue or passed over.
    read: u64,
}

impl StreamProgress {
    /// The first offset that a named consumer has neither acknowledged nor passed over.
    pub fn position(&self) -> u64 {
        self.pending
            .first_key_value()
            .map_or(self.read, |(_, offset)| *offset)
    }

    /// Notes a message that is put on the queue. Until one that follows a gap is acknowledged, the position stays ahead of the gap, so that the
    /// next consumer is told too.
    pub fn add(&mut self, message: MessageId, offset: u64, follows_gap: bool) {
        if self.stored.is_some() {
            self.pending
                .insert(message, if follows_gap { self.read } else { offset });
        }
    }

    /// Notes how far the history has been read. Returns the offset to store, once a filter has passed over many messages.
    pub fn read_up_to(&mut self, offset: u64) -> Option<StoredOffset> {
        // A consumer that starts at a time knows its exact offset only after its first read.
        let is_first = std::mem::replace(&mut self.read, offset) == 0;
        self.advance(if is_first { 1 } else { 1_000 })
    }

    /// Notes that a message has left the queue. Returns the offset to store, if that has changed.
    pub fn remove(&mut self, message: MessageId) -> Option<StoredOffset> {
        self.declined.remove(&message);
        self.pending.remove(&message)?;
        self.places.remove(&message);
        self.advance(1)
    }

    /// The offset to store, if the position has risen by so much.
    pub fn advance(&mut self, at_least: u64) -> Option<StoredOffset> {
        let offset = self.position();
        let stored = self.stored.as_mut()?;
        (offset >= stored.offset.saturating_add(at_least)).then(|| {
            stored.offset = offset;
            stored.clone()
        })
    }
}

impl Queue {
    /// Whether it is the queue of a stream consumer. Such a queue has no address, and cannot be found by its name.
    pub(crate) fn is_stream(&self) -> bool {
        self.stream.is_some()
    }

    pub(crate) fn stream(&self) -> Option<&StreamProgress> {
        self.stream.as_deref()
    }

    pub(crate) fn stream_mut(&mut self) -> Option<&mut StreamProgress> {
        self.stream.as_deref_mut()
    }

    /// Notes that the message of a delivery is not to come again.
    pub(crate) fn decline_in_stream(&mut self, key: ConsumerKey, delivery: DeliveryId) {
        let message = self
            .consumers
            .get(&key)
            .and_then(|it| it.unsettled.message(delivery));
        self.stream
            .iter_mut()
            .for_each(|it| it.declined.extend(message));
    }

    /// Makes a new queue that of a stream consumer.
    pub(crate) fn into_stream(mut self) -> Self {
        self.stream = Some(Box::default());
        self
    }

    /// Whether it is a stream's queue without a consumer, whose offset no open transaction can advance any more. `returned`
    /// of its deliveries are about to come back.
    pub(crate) fn has_ended_stream(&self, returned: usize) -> bool {
        let is_transacted = self.delivering.all.messages > returned as u64;
        let has_ended = |it: &StreamProgress| !(is_transacted && it.stored.is_some());
        self.has_no_consumers() && self.stream().is_some_and(has_ended)
    }
}
