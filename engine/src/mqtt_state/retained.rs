// SPDX-License-Identifier: Apache-2.0
//! Retained messages: the last message that was sent to each address with the retain flag, for later subscribers (MQTT
//! 5.0, 3.3.1.3).

use std::sync::Arc;

use hind_model::address::name::{WildcardSyntax, split_fqqn};
use hind_model::event::Refusal;
use hind_model::id::MessageId;
use hind_model::message::Message;
use hind_model::ordered::OrderedSet;

use crate::address::ledger::{Ledger, weight};
use crate::address::wildcard::{AddressTree, Cursor};
use crate::id_map::IdMap;
use crate::journal::record::MessageRecord;
use crate::wall_time::WallTime;

/// The prefix of the addresses where Artemis stores retained messages and MQTT sessions. It is reserved, because Artemis
/// would mistake a client's messages there for its own.
pub(crate) const RESERVED: &str = "$sys.mqtt.";

/// The retained messages, at most one per address. They are in the journal even if they were not sent as durable.
///
/// *Invariants*: `by_address` indexes every message of `by_id`; `expiring` has those that expire; `memory` is the sum
/// of their weights.
#[derive(Debug)]
pub struct Retained {
    by_id: IdMap<MessageId, Arc<Message>>,
    by_address: AddressTree<MessageId>,
    expiring: OrderedSet<(u64, MessageId)>,
    memory: Ledger,
}

impl Retained {
    /// An empty table.
    pub fn new(syntax: WildcardSyntax) -> Self {
        Self {
            by_id: IdMap::default(),
            by_address: AddressTree::new(syntax),
            expiring: OrderedSet::new(),
            memory: Ledger::default(),
        }
    }

    /// The retained message of an address.
    pub fn of(&self, address: &str) -> Option<&Arc<Message>> {
        self.by_id.get(*self.by_address.get(address)?)
    }

    /// The retained message with this id.
    pub fn get(&self, id: MessageId) -> Option<&Arc<Message>> {
        self.by_id.get(id)
    }

    /// All retained messages, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Message>> {
        self.by_id.values()
    }

    /// The retained message with the next higher id.
    pub(crate) fn next_after(&self, id: MessageId) -> Option<&Arc<Message>> {
        Some(self.by_id.after(id).next()?.1)
    }

    /// Their number and memory.
    pub fn memory(&self) -> Ledger {
        self.memory
    }

    /// Retains a message in place of an older one of its address. Does nothing if a newer one is retained.
    pub(crate) fn put(&mut self, message: &Arc<Message>) -> Put {
        let address = split_fqqn(&message.address).0;
        if self.by_id.contains_key(message.id) {
            return Put::Known;
        }
        if self
            .by_address
            .get(address)
            .is_some_and(|other| *other > message.id)
        {
            return Put::TooOld;
        }
        let before = self.by_address.insert(address, message.id);
        let before = before.and_then(|before| self.unlist(before));
        self.by_id.insert(message.id, message.clone());
        if message.expiration != 0 {
            self.expiring.insert((message.expiration, message.id));
        }
        self.memory.add(weight(message));
        Put::Added(before)
    }

    pub(crate) fn remove(&mut self, id: MessageId) -> Option<Arc<Message>> {
        let message = self.unlist(id)?;
        self.by_address.remove(split_fqqn(&message.address).0);
        Some(message)
    }

    fn unlist(&mut self, id: MessageId) -> Option<Arc<Message>> {
        let message = self.by_id.remove(id)?;
        self.expiring.remove(&(message.expiration, id));
        self.memory.subtract(weight(&message));
        Some(message)
    }

    /// At most `limit` messages that have expired by `wall`.
    pub(crate) fn expired(&self, wall: WallTime, limit: usize) -> Vec<MessageId> {
        let due = self.expiring.range(..=(wall.stamp(), MessageId(u64::MAX)));
        due.map(|(_, id)| *id).take(limit).collect()
    }

    /// The next messages whose address matches `pattern`; see [`AddressTree::search`].
    pub(crate) fn search(
        &self,
        pattern: &str,
        after: Option<&Cursor>,
        looks: usize,
    ) -> (Vec<MessageId>, Option<Cursor>) {
        let mut found = Vec::new();
        let visit = |_: &str, id: &MessageId| found.push(*id);
        let cursor = self.by_address.search(pattern, after, looks, visit);
        (found, cursor)
    }

    /// The journal record of a retained message.
    pub(crate) fn record(&self, id: MessageId) -> Option<MessageRecord> {
        Some(MessageRecord {
            message: self.by_id.get(id)?.clone(),
            routes: Default::default(),
        })
    }

    /// Checks the invariants.
    ///
    /// # Panics
    /// If one does not hold.
    pub fn check(&self) {
        assert_eq!(self.by_address.len(), self.by_id.len(), "retained: names");
        let mut memory = Ledger::default();
        for (id, message) in self.by_id.iter() {
            let named = self.by_address.get(split_fqqn(&message.address).0);
            assert_eq!(named, Some(&id), "retained: {}", message.address);
            memory.add(weight(message));
        }
        let expiring = self
            .by_id
            .values()
            .filter(|message| message.expiration != 0);
        assert_eq!(self.expiring.len(), expiring.count(), "retained: expiring");
        assert_eq!(self.memory, memory, "retained: ledger");
    }

    /// Checks the limit on the bytes of retained messages, which stay in memory and are never paged.
    pub(crate) fn admit(&self, message: &Message, bytes_max: u64) -> Result<(), Refusal> {
        let replaced = self
            .of(split_fqqn(&message.address).0)
            .map_or(0, |one| one.size());
        let bytes = self.memory().bytes.saturating_sub(replaced);
        let is_removal = message.body.is_empty();
        if !is_removal && bytes + message.size() > bytes_max {
            return Err(Refusal::LimitReached("bytes of retained messages"));
        }
        Ok(())
    }
}

/// The result of [`Retained::put`].
#[derive(Debug)]
pub(crate) enum Put {
    /// The message was retained, replacing this one.
    Added(Option<Arc<Message>>),
    /// The message was retained already.
    Known,
    /// A newer message is retained.
    TooOld,
}
