// SPDX-License-Identifier: Apache-2.0
//! A consumer, its credit, and what it has been given and not settled.

use std::collections::{BTreeSet, VecDeque};

use hind_model::command::{Credit, Deliveries, Settling};
use hind_model::id::{
    ClientSessionId, ConnectionId, DeliveryId, MessageId, SessionId, SubscriptionId,
};
use hind_model::message::Message;
use hind_model::selector::Selector;
use smallvec::SmallVec;

use super::Queue;
use super::page_cursor::Place;
use crate::address::ledger::Ledger;

pub use crate::consumer_key::ConsumerKey;

/// The messages of deliveries: most often one.
pub type Settled = SmallVec<[MessageId; 2]>;

/// One consumer of one queue.
#[derive(Debug)]
pub struct Consumer {
    /// Its session.
    pub session: SessionId,
    /// Takes only these.
    pub selector: Option<Selector>,
    /// Does not take what its own connection sent.
    pub no_local: bool,
    /// Higher ones are served first.
    pub priority: i8,
    /// What it is still willing to take.
    pub credit: Credit,
    /// Who says what becomes of deliveries.
    pub settling: Settling,
    /// Whose packet ids they have.
    pub client_session: Option<ClientSessionId>,
    /// What the client session remembers of it.
    pub subscription: Option<SubscriptionId>,
    /// Its client takes no more packets for now.
    pub stalled: bool,
    /// Its session is stopped: it is given nothing.
    pub stopped: bool,
    /// Has been told that it is open; before that it is given nothing.
    pub active: bool,
    /// What it has and has not settled.
    pub unsettled: Unsettled,
    /// Those of them that it has taken over and is still to be sent.
    pub(crate) resumed: VecDeque<DeliveryId>,
    /// When it came, ms since 1970.
    pub since: u64,
    /// What it has been given since then.
    pub delivered: Ledger,
    /// How many messages of that it has accepted, in open transactions, too.
    pub acknowledged: u64,
    /// When it was last given a message, ms since 1970; 0 = never.
    pub(crate) last_delivered: u64,
    /// When it last accepted one, likewise.
    pub(crate) last_acknowledged: u64,
    /// What it had settled when its pace was looked at last.
    pub(super) judged: Option<u64>,
    /// Per priority level: everything up to this id has been looked at and not taken, or is in `returned`.
    pub(crate) scanned: [MessageId; 10],
    /// How far it has looked in pages for what it takes.
    pub(crate) searched: Place,
    /// What it takes and has looked past, because it was not there then: by nine minus its priority, and id. Some may
    /// have gone again.
    pub(crate) returned: BTreeSet<(u8, MessageId)>,
    /// What it does not want to be given again.
    declined: BTreeSet<MessageId>,
}

impl Consumer {
    /// A consumer that has seen nothing.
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
            no_local,
            priority,
            credit,
            settling: Settling::ByDelivery,
            client_session: None,
            subscription: None,
            stalled: false,
            stopped: false,
            active: false,
            unsettled: Unsettled::default(),
            resumed: VecDeque::new(),
            since: 0,
            delivered: Ledger::default(),
            acknowledged: 0,
            last_delivered: 0,
            last_acknowledged: 0,
            judged: None,
            scanned: Default::default(),
            returned: BTreeSet::new(),
            declined: BTreeSet::new(),
            searched: Place::default(),
        }
    }

    /// Whether it would take something now.
    pub fn is_hungry(&self) -> bool {
        self.active && !self.stalled && !self.stopped && self.credit.is_left()
    }

    /// Whether it takes everything, so that the head of the queue is always its next.
    pub fn takes_all(&self) -> bool {
        self.selector.is_none() && !self.no_local && self.declined.is_empty()
    }

    /// Whether it takes this message, sent by `origin`, when the consumer's connection is `connection`.
    pub fn takes(&self, message: &Message, origin: ConnectionId, connection: ConnectionId) -> bool {
        let is_own = self.no_local && origin == connection;
        !is_own
            && !self.declined.contains(&message.id)
            && self.selector.as_ref().is_none_or(|s| s.matches(message))
    }

    /// The message of this delivery is not to come again. Of very many the oldest are forgotten: they are most likely gone.
    fn decline(&mut self, message: &Message) {
        const REMEMBERED: usize = 10_000;
        self.declined.insert(message.id);
        // It may be among those that the consumer takes without looking at them again.
        let rank = 9 - message.priority.min(9);
        self.returned.remove(&(rank, message.id));
        if self.declined.len() > REMEMBERED {
            self.declined.pop_first();
        }
    }

    /// Takes the credit for one message.
    pub(crate) fn charge(&mut self, message: &Message) {
        self.delivered.add(message.whole_size());
        self.credit.charge(message);
    }
}

impl Queue {
    /// A consumer does not want to be given the message of this delivery again.
    pub(crate) fn decline(&mut self, key: ConsumerKey, delivery: DeliveryId) {
        let Some(consumer) = self.consumers.get_mut(&key) else {
            return;
        };
        let given = consumer.unsettled.message(delivery);
        if let Some(entry) = given.and_then(|id| self.entries.get(&id)) {
            consumer.decline(&entry.message);
            self.choosy.insert(key);
        }
    }

    /// The session that a consumer or browser belongs to.
    pub(crate) fn session_of(&self, key: ConsumerKey) -> Option<SessionId> {
        let consumer = self.consumers.get(&key).map(|consumer| consumer.session);
        consumer.or_else(|| Some(self.browsers.get(&key)?.session))
    }
}

/// Deliveries without an outcome, by delivery id.
///
/// *Invariants*: ids count up by one from 1 and rise along `slots`; the front is open; `open` slots are, at least half of
/// a long list: a delivery that is never settled keeps itself in memory and nothing else.
#[derive(Debug, Default)]
pub struct Unsettled {
    last: u64,
    slots: VecDeque<(DeliveryId, Option<MessageId>)>,
    open: usize,
}

impl Unsettled {
    /// From this length on settled slots in the middle are cleared out.
    const LONG: usize = 64;

    /// How many there are.
    pub fn len(&self) -> usize {
        self.open
    }

    /// There are none.
    pub fn is_empty(&self) -> bool {
        self.open == 0
    }

    /// How many there were and are no more.
    pub(super) fn settled(&self) -> u64 {
        self.last - self.open as u64
    }

    /// How many places they take.
    pub fn slots(&self) -> usize {
        self.slots.len()
    }

    /// The messages, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = MessageId> {
        self.slots.iter().filter_map(|(_, message)| *message)
    }

    /// Their deliveries.
    pub(crate) fn deliveries(&self) -> impl Iterator<Item = DeliveryId> {
        self.slots
            .iter()
            .filter_map(|(id, message)| message.map(|_| *id))
    }

    /// The last delivery there was.
    pub(crate) fn last(&self) -> DeliveryId {
        DeliveryId(self.last)
    }

    /// One more.
    pub(super) fn push(&mut self, message: MessageId) -> DeliveryId {
        self.last += 1;
        self.slots.push_back((DeliveryId(self.last), Some(message)));
        self.open += 1;
        DeliveryId(self.last)
    }

    /// One that was settled is not.
    pub(crate) fn restore(&mut self, id: DeliveryId, message: MessageId) {
        debug_assert!(id.0 <= self.last && self.message(id).is_none());
        match self.slots.binary_search_by_key(&id, |(id, _)| *id) {
            Ok(at) => self.slots[at].1 = Some(message),
            Err(at) => self.slots.insert(at, (id, Some(message))),
        }
        self.open += 1;
    }

    /// The message of a delivery, if that is not settled.
    pub(crate) fn message(&self, id: DeliveryId) -> Option<MessageId> {
        let at = self.slots.partition_point(|(delivery, _)| *delivery < id);
        let (delivery, message) = self.slots.get(at)?;
        message.filter(|_| *delivery == id)
    }

    /// Takes out the chosen deliveries, oldest first; empty if there is none of them.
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
                self.slots
                    .drain(..end)
                    .filter_map(|(_, message)| message)
                    .collect()
            }
        };
        self.open -= settled.len();
        while let Some((_, None)) = self.slots.front() {
            self.slots.pop_front();
        }
        if self.slots.len() > Self::LONG && self.slots.len() > 2 * self.open {
            self.slots.retain(|(_, message)| message.is_some());
        }
        settled
    }

    /// Takes out everything, oldest first.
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
