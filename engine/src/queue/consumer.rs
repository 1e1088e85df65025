// SPDX-License-Identifier: Apache-2.0
//! A consumer, its credit, and its unsettled deliveries.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::command::{Credit, Deliveries, Settling};
use hind_model::id::{
    ClientSessionId, ConnectionId, DeliveryId, MessageId, SessionId, SubscriptionId,
};
use hind_model::message::Message;
use hind_model::ordered::OrderedSet;
use hind_model::selector::Selector;
use hind_model::time::{Instant, Now};
use smallvec::SmallVec;

use super::Queue;
use super::naming::Naming;
use super::role_filter::RoleFilter;
use super::standby::Standby;
use crate::address::ledger::Ledger;
use crate::capacity::release_capacity;

pub use crate::keys::ConsumerKey;

/// The messages of settled deliveries; usually one.
pub type Settled = SmallVec<[MessageId; 2]>;

/// One consumer of one queue.
#[derive(Debug)]
pub struct Consumer {
    /// The session that owns the consumer.
    pub session: SessionId,
    /// The filter that messages must match.
    pub selector: Option<Selector>,
    /// Skips the messages that require a role which its user lacks.
    pub(crate) roles: Option<Box<RoleFilter>>,
    /// For a bridge or a federation at a mirror's target: the messages that it skips.
    pub(crate) standby: Option<Arc<Standby>>,
    /// Set for a link to a Hind that takes named transfers.
    pub(crate) naming: Option<Box<Naming>>,
    /// Whether messages from the consumer's own connection are skipped.
    pub no_local: bool,
    /// Consumers with a higher priority are served first.
    pub priority: i8,
    /// Whether it has requested all messages of the queue.
    pub(super) is_exclusive: bool,
    /// Whether its deliveries return to it when a client rolls their transaction back.
    pub(crate) keeps_on_rollback: bool,
    /// It was opened as a browser of its own subscription, with the permission to browse.
    pub(crate) browses: bool,
    /// It has named its queue by an FQQN.
    pub(crate) is_qualified: bool,
    /// The remaining credit.
    pub credit: Credit,
    /// How deliveries are settled.
    pub settling: Settling,
    /// The MQTT session that assigns packet ids to the deliveries.
    pub client_session: Option<ClientSessionId>,
    /// The stored subscription of that session.
    pub subscription: Option<SubscriptionId>,
    /// Whether the MQTT client's Receive Maximum or packet ids are exhausted, or a link waits for the outcome of its earlier transfers.
    pub stalled: bool,
    /// Whether the session is stopped, which suspends delivery.
    pub stopped: bool,
    /// Whether its close waits behind other input of its connection. Unlike `stopped`, no command undoes that.
    pub(crate) is_closing: bool,
    /// Whether the client has been notified that the consumer is open. Nothing is delivered before that.
    pub active: bool,
    /// The unsettled deliveries.
    pub unsettled: Unsettled,
    /// Unsettled deliveries of a resumed link that are still to be sent again.
    pub(crate) resumed: VecDeque<DeliveryId>,
    /// When the consumer was opened, ms since 1970.
    pub since: u64,
    pub(crate) opened_at: Instant,
    /// The number and size of the messages delivered to it.
    pub delivered: Ledger,
    /// How many of them it has accepted, including in open transactions.
    pub acknowledged: u64,
    pub(crate) last_delivered: Option<Now>,
    pub(crate) last_acknowledged: Option<Now>,
    /// The first delivery since it last settled one.
    pub(crate) unanswered_since: Option<Instant>,
    /// How many messages it had settled at the previous slow consumer check.
    pub(super) settled_at_check: Option<u64>,
    /// Messages that must not be redelivered to this consumer.
    declined: OrderedSet<MessageId>,
}

impl Consumer {
    /// Creates an inactive consumer without deliveries.
    pub fn new(
        session: SessionId,
        selector: Option<Selector>,
        no_local: bool,
        priority: i8,
        credit: Credit,
    ) -> Self {
        Self {
            session,
            selector,
            roles: None,
            standby: None,
            naming: None,
            no_local,
            priority,
            is_exclusive: false,
            keeps_on_rollback: false,
            browses: false,
            is_qualified: false,
            credit,
            settling: Settling::ByDelivery,
            client_session: None,
            subscription: None,
            stalled: false,
            stopped: false,
            is_closing: false,
            active: false,
            unsettled: Unsettled::default(),
            resumed: VecDeque::new(),
            since: 0,
            delivered: Ledger::default(),
            acknowledged: 0,
            opened_at: Instant::default(),
            last_delivered: None,
            last_acknowledged: None,
            unanswered_since: None,
            settled_at_check: None,

            declined: OrderedSet::new(),
        }
    }

    /// Whether the consumer can take a delivery now.
    pub fn can_receive(&self) -> bool {
        self.active && !self.stalled && !self.stopped && !self.is_closing && self.credit.is_left()
    }

    /// Whether the consumer accepts every message, so that its next one is always the head of the queue.
    pub fn takes_all(&self) -> bool {
        self.selector.is_none()
            && self.roles.is_none()
            && self.standby.is_none()
            && !self.no_local
            && self.declined.is_empty()
    }

    /// Whether the consumer, which is on `connection`, accepts a message that `origin` sent.
    pub fn takes(&self, message: &Message, origin: ConnectionId, connection: ConnectionId) -> bool {
        self.wants(message, origin, connection) && self.may_have(message)
    }

    /// Whether the consumer has the role that the message requires, if it requires one.
    pub(crate) fn may_have(&self, message: &Message) -> bool {
        self.roles.as_ref().is_none_or(|it| it.permits(message))
    }

    /// The selector that other brokers are told, which includes its roles.
    pub(crate) fn announced_selector(&self) -> Option<&Selector> {
        let with_roles = self.roles.as_ref().and_then(|it| it.announced());
        with_roles.or(self.selector.as_ref())
    }

    /// [`Consumer::takes`] without regard to roles.
    pub(crate) fn wants(
        &self,
        message: &Message,
        origin: ConnectionId,
        connection: ConnectionId,
    ) -> bool {
        let is_own = self.no_local && origin == connection;
        !is_own
            && !self.standby.as_ref().is_some_and(|it| it.includes(message))
            && !self.declined.contains(&message.id)
            && self.selector.as_ref().is_none_or(|s| s.matches(message))
    }

    /// Excludes a message from redelivery. Beyond a limit the oldest are forgotten, because they have most likely left
    /// the queue.
    fn decline(&mut self, message: MessageId) {
        const REMEMBERED: usize = 10_000;
        self.declined.insert(message);
        if self.declined.len() > REMEMBERED {
            self.declined.pop_first();
        }
    }

    /// Records the time of a delivery, which the client settles unless it is pre-settled.
    pub(super) fn note_delivery(&mut self, awaits_outcome: bool, now: Now) {
        self.last_delivered = Some(now);
        if awaits_outcome && self.unanswered_since.is_none() {
            self.unanswered_since = Some(now.monotonic);
        }
    }

    pub(crate) fn delivered_at(&self) -> Option<Instant> {
        self.last_delivered.map(|it| it.monotonic)
    }

    pub(crate) fn acknowledged_at(&self) -> Option<Instant> {
        self.last_acknowledged.map(|it| it.monotonic)
    }

    /// When it last received or acknowledged a message.
    pub(crate) fn last_progress(&self) -> Option<Instant> {
        self.delivered_at().max(self.acknowledged_at())
    }

    /// Deducts the credit for one message.
    pub(crate) fn charge(&mut self, message: &Message) {
        self.delivered.add(message.whole_size());
        self.credit.charge(message);
    }
}

impl Queue {
    /// Excludes the message of a delivery from redelivery to the same consumer.
    pub(crate) fn decline(&mut self, key: ConsumerKey, delivery: DeliveryId) {
        let Some(consumer) = self.consumers.get_mut(&key) else {
            return;
        };
        if let Some(id) = consumer.unsettled.message(delivery) {
            consumer.decline(id);
            self.classify(key);
            // An offered message is delivered without being matched again.
            self.withdraw_offer(key, id);
        }
    }

    /// Stops or starts a consumer. Returns whether it is on this queue and belongs to `session`.
    pub(crate) fn stop(&mut self, key: ConsumerKey, session: SessionId, stopped: bool) -> bool {
        let consumer = self.consumers.get_mut(&key);
        let Some(consumer) = consumer.filter(|consumer| consumer.session == session) else {
            return false;
        };
        consumer.stopped = stopped;
        self.consumer_changed(key);
        true
    }

    /// The session that a consumer or browser belongs to.
    pub(crate) fn session_of(&self, key: ConsumerKey) -> Option<SessionId> {
        let consumer = self.consumers.get(&key).map(|consumer| consumer.session);
        consumer.or_else(|| Some(self.browsers.get(&key)?.session))
    }
}

/// Deliveries without an outcome, by delivery id.
///
/// *Invariants*: ids count up by one from 1 and rise along `slots`; the front slot is unsettled; `open` counts the
/// unsettled slots, which are at least half of a long list. So a delivery that is never settled pins only its own slot.
#[derive(Debug, Default)]
pub struct Unsettled {
    last: u64,
    slots: VecDeque<(DeliveryId, Option<MessageId>)>,
    open: usize,
}

impl Unsettled {
    /// The length above which settled slots are cleared out.
    const LONG: usize = 64;

    /// The number of unsettled deliveries.
    pub fn len(&self) -> usize {
        self.open
    }

    /// Whether every delivery is settled.
    pub fn is_empty(&self) -> bool {
        self.open == 0
    }

    /// How many deliveries have been settled.
    pub(super) fn settled(&self) -> u64 {
        self.last - self.open as u64
    }

    /// The number of slots, including settled ones that have not been cleared out.
    pub fn slots(&self) -> usize {
        self.slots.len()
    }

    /// The messages, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = MessageId> {
        self.slots.iter().filter_map(|(_, message)| *message)
    }

    /// The delivery ids, oldest first.
    pub(crate) fn deliveries(&self) -> impl Iterator<Item = DeliveryId> {
        self.slots
            .iter()
            .filter_map(|(id, message)| message.map(|_| *id))
    }

    /// The id of the latest delivery.
    pub(crate) fn last(&self) -> DeliveryId {
        DeliveryId(self.last)
    }

    /// Adds a delivery, and returns its id.
    pub(super) fn push(&mut self, message: MessageId) -> DeliveryId {
        self.last += 1;
        self.slots.push_back((DeliveryId(self.last), Some(message)));
        self.open += 1;
        DeliveryId(self.last)
    }

    /// Makes a settled delivery unsettled again.
    pub(crate) fn restore(&mut self, id: DeliveryId, message: MessageId) {
        debug_assert!(id.0 <= self.last && self.message(id).is_none());
        match self.slots.binary_search_by_key(&id, |(id, _)| *id) {
            Ok(at) => self.slots[at].1 = Some(message),
            Err(at) => self.slots.insert(at, (id, Some(message))),
        }
        self.open += 1;
    }

    /// The message of an unsettled delivery.
    pub(crate) fn message(&self, id: DeliveryId) -> Option<MessageId> {
        let at = self.slots.partition_point(|(delivery, _)| *delivery < id);
        let (delivery, message) = self.slots.get(at)?;
        message.filter(|_| *delivery == id)
    }

    /// Removes the given deliveries and returns their messages, oldest first. Unknown deliveries are ignored.
    pub fn settle(&mut self, deliveries: Deliveries) -> Settled {
        let settled: Settled = match deliveries {
            Deliveries::One(id) => {
                let at = self.slots.partition_point(|(delivery, _)| *delivery < id);
                let slot = self
                    .slots
                    .get_mut(at)
                    .filter(|(delivery, _)| *delivery == id);
                slot.and_then(|(_, message)| message.take())
                    .into_iter()
                    .collect()
            }
            Deliveries::UpTo(id) => {
                let end = self.slots.partition_point(|(delivery, _)| *delivery <= id);
                let mut messages = Settled::with_capacity(end);
                messages.extend(self.slots.drain(..end).filter_map(|(_, message)| message));
                messages
            }
        };
        self.open -= settled.len();
        while let Some((_, None)) = self.slots.front() {
            self.slots.pop_front();
        }
        if self.slots.len() > Self::LONG && self.slots.len() > 2 * self.open {
            self.slots.retain(|(_, message)| message.is_some());
        }
        release_capacity(&mut self.slots);
        settled
    }

    /// Removes all deliveries and returns their messages, oldest first.
    pub fn drain(&mut self) -> Settled {
        self.settle(Deliveries::UpTo(DeliveryId(self.last)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settling_one_leaves_a_gap_and_up_to_closes_it() {
        let mut unsettled = Unsettled::default();
        let ids: Vec<_> = (10..15).map(|n| unsettled.push(MessageId(n))).collect();
        assert_eq!(ids, (1..6).map(DeliveryId).collect::<Vec<_>>());
        assert_eq!(
            unsettled.settle(Deliveries::One(DeliveryId(2))).into_vec(),
            [MessageId(11)]
        );
        assert_eq!(
            unsettled.settle(Deliveries::One(DeliveryId(2))).into_vec(),
            []
        );
        assert_eq!(
            unsettled.settle(Deliveries::UpTo(DeliveryId(3))).into_vec(),
            [MessageId(10), MessageId(12)]
        );
        assert_eq!(
            unsettled
                .settle(Deliveries::UpTo(DeliveryId(99)))
                .into_vec(),
            [MessageId(13), MessageId(14)]
        );
        assert_eq!(
            unsettled.settle(Deliveries::One(DeliveryId(0))).into_vec(),
            []
        );
        assert_eq!(unsettled.push(MessageId(20)), DeliveryId(6));
        assert_eq!(unsettled.drain().into_vec(), [MessageId(20)]);
        assert!(unsettled.is_empty());
    }
}
