// SPDX-License-Identifier: Apache-2.0
//! What other modules read of a queue.

use std::collections::BTreeMap;
use std::sync::Arc;

use hind_model::address::name::QUALIFIER;
use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, ConnectionId, MessageId, PageId, QueueId};
use hind_model::message::Message;
use hind_model::ordered::OrderedMap;
use hind_model::selector::Selector;

use super::browse::Browser;
use super::consumer::Consumer;
use super::page_cursor::PageCursor;
use super::pause::Pauses;
use super::tally::{Counters, Tally};
use super::{Entry, Queue};
use crate::journal::record::QueueRecord;
use crate::keys::ConsumerKey;

impl Queue {
    /// The queue's id.
    pub fn id(&self) -> QueueId {
        self.record.id
    }

    /// The queue's name.
    pub fn name(&self) -> &Arc<str> {
        &self.record.name
    }

    /// The id of its address.
    pub fn address_id(&self) -> AddressId {
        self.record.address
    }

    /// Its routing type.
    pub fn routing(&self) -> RoutingType {
        self.record.routing
    }

    /// [`Queue::logs`] for all messages with an id above `last`; `None` if that depends on the id.
    pub(crate) fn logs_next(&self, is_durable: bool, last: MessageId) -> Option<bool> {
        let is_logged = self.durable && is_durable;
        (!is_logged || self.logged_from.0 <= last.0 + 1).then_some(is_logged)
    }

    /// Whether this message is in the journal for this queue.
    pub fn logs(&self, message: &Message) -> bool {
        self.durable && message.durable && message.id >= self.logged_from
    }

    /// Whether the journal tracks this queue's share of the page.
    pub fn logs_page(&self, page: PageId) -> bool {
        self.durable && page.0 >= self.logged_from.0
    }

    /// The number of messages in memory, in any state.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether the queue has no message in memory.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Messages ready for delivery.
    pub fn ready_len(&self) -> usize {
        self.ready.len()
    }

    /// The size of the ready messages, in bytes.
    pub(crate) fn ready_bytes(&self) -> u64 {
        self.ready_bytes
    }

    /// The size of the messages in memory, in bytes.
    pub fn bytes(&self) -> u64 {
        self.held.all.bytes
    }

    /// The entry of a message.
    pub fn entry(&self, id: MessageId) -> Option<&Entry> {
        self.entries.get(id)
    }

    /// Every message on it, oldest first.
    pub fn entries(&self) -> impl Iterator<Item = (MessageId, &Entry)> {
        self.entries.iter()
    }

    /// Those with an id above `id`.
    pub(crate) fn entries_after(&self, id: MessageId) -> impl Iterator<Item = (MessageId, &Entry)> {
        self.entries.after(id)
    }

    /// [`Queue::entries`] as a list.
    pub fn sorted(&self) -> Vec<(MessageId, &Entry)> {
        self.entries().collect()
    }

    /// Its journal record.
    pub(crate) fn record(&self) -> &QueueRecord {
        &self.record
    }

    /// The name of its address.
    pub(crate) fn address_name(&self) -> &Arc<str> {
        &self.address
    }

    /// Whether it and its durable messages are in the journal.
    pub(crate) fn is_stored(&self) -> bool {
        self.durable
    }

    /// Whether it is durable for clients, operators and other brokers. A cluster also stores non-durable shared subscriptions.
    pub(crate) fn is_durable(&self) -> bool {
        self.durable && !self.is_stored_for_others
    }

    /// Whether it is deleted with its last consumer.
    pub(crate) fn is_temporary(&self) -> bool {
        self.temporary
    }

    /// The connection with which it is deleted.
    pub(crate) fn owner(&self) -> Option<ConnectionId> {
        self.owner
    }

    /// Whether it comes from the configuration.
    pub(crate) fn is_configured(&self) -> bool {
        self.configured
    }

    /// Its fully qualified name.
    pub(crate) fn fqqn(&self) -> String {
        [&**self.address_name(), QUALIFIER, self.name()].concat()
    }

    /// Whether management shows it as internal.
    pub(crate) fn is_internal(&self) -> bool {
        self.internal
    }

    /// Whether only the broker puts messages on it.
    pub(crate) fn is_unroutable(&self) -> bool {
        self.is_unroutable
    }

    /// Whether it is the reply queue of `hind backup`.
    pub(crate) fn carries_archive(&self) -> bool {
        self.carries_archive
    }

    /// Whether its messages are being handed to another node.
    pub(crate) fn is_handed_over(&self) -> bool {
        self.is_handed_over
    }

    /// The parsed options.
    pub(crate) fn options(&self) -> &QueueOptions {
        &self.options
    }

    /// The parsed filter.
    pub(crate) fn filter(&self) -> Option<&Selector> {
        self.filter.as_ref()
    }

    /// Whether its filter cannot be parsed, so that nothing enters.
    pub(crate) fn has_broken_filter(&self) -> bool {
        self.filter_broken
    }

    /// The connection whose messages do not enter.
    pub(crate) fn no_local_of(&self) -> Option<ConnectionId> {
        self.no_local_of
    }

    /// The message counters since the broker started.
    #[doc(hidden)]
    pub fn counters(&self) -> &Counters {
        &self.counters
    }

    /// The read position in its address's pages.
    pub(crate) fn cursor(&self) -> &PageCursor {
        &self.cursor
    }

    /// The reasons that suspend dispatch.
    pub(crate) fn pauses(&self) -> Pauses {
        self.pauses
    }

    /// Its consumers, without browsers.
    pub(crate) fn consumers(&self) -> &BTreeMap<ConsumerKey, Box<Consumer>> {
        &self.consumers
    }

    /// Its browsers.
    pub(crate) fn browsers(&self) -> &OrderedMap<ConsumerKey, Browser> {
        &self.browsers
    }

    /// All messages in memory.
    pub(crate) fn held(&self) -> &Tally {
        &self.held
    }

    /// The messages with consumers or in open transactions.
    pub(crate) fn delivering(&self) -> &Tally {
        &self.delivering
    }

    /// The scheduled messages.
    pub(crate) fn waiting(&self) -> &Tally {
        &self.waiting
    }
}
