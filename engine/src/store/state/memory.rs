// SPDX-License-Identifier: Apache-2.0
//! Puts messages on queues and takes them off, and accounts for their memory.

use std::sync::Arc;

use hind_model::id::{AddressId, MessageId, QueueId};
use hind_model::message::Message;
use hind_model::ordered::OrderedMap;

use super::State;
use crate::address::ledger::{Ledger, OVERHEAD, weight};
use crate::journal::record::PagePlace;
use crate::keys::ConsumerKey;
use crate::queue::Entry;

/// A message is charged to the address of the queue it is on, once however many queues of that address hold it.
/// Nothing is charged before [`State::recount`]: during replay, queues may come before their addresses.
impl State {
    /// The memory of all messages.
    pub fn memory(&self) -> Ledger {
        self.memory
    }

    /// Puts a message on a queue, held back from delivery.
    pub(in crate::store) fn put_on(
        &mut self,
        queue: QueueId,
        message: &Arc<Message>,
        attempts: u32,
        scheduled: u64,
    ) {
        self.work.spend(1);
        let Some(on) = self.queues.get_mut(queue) else {
            return;
        };
        if !on.put(message.clone(), attempts, scheduled) {
            return;
        }
        let address = on.address_id();
        self.large.acquire_of(message);
        if self.counting {
            self.charge(address, queue, message);
        }
    }

    /// [`State::take_off`] for a message that is not needed any more.
    #[inline]
    pub(in crate::store) fn discard(&mut self, queue: QueueId, message: MessageId) {
        if let Some(entry) = self.take_off(queue, message) {
            self.garbage.add(entry.message);
        }
    }

    /// Removes a message from a queue's memory.
    pub(in crate::store) fn take_off(
        &mut self,
        queue: QueueId,
        message: MessageId,
    ) -> Option<Entry> {
        self.work.spend(1);
        let on = self.queues.get_mut(queue)?;
        let address = on.address_id();
        let entry = on.take(message)?;
        self.large.release_of(&entry.message);
        self.uncharge(address, message, &entry);
        Some(entry)
    }

    /// Marks a message on a queue as depaged: in order, or `ahead` of its turn for a consumer.
    pub(in crate::store) fn mark_paged(
        &mut self,
        queue: QueueId,
        message: MessageId,
        place: PagePlace,
        ahead: Option<ConsumerKey>,
    ) {
        let on = self.queues.get_mut(queue);
        if let Some(size) = on.and_then(|on| on.mark_paged(message, place, ahead)) {
            self.from_pages.add(size);
        }
    }

    fn charge(&mut self, id: AddressId, queue: QueueId, message: &Arc<Message>) {
        let Some(address) = self.addresses.get_mut(id) else {
            return;
        };
        let shared = address.queues.len() > 1;
        if shared {
            let holders = address.holders.get_or_insert_default();
            if let Some(holders) = holders.get_mut(message.id) {
                *holders += 1;
                self.share(queue, message.id);
                return;
            }
            holders.insert(message.id, 1);
        }
        address.memory.add(weight(message));
        address.large_bytes += message.body.in_file();
        self.memory.add(weight(message));
        if shared {
            self.share(queue, message.id);
        }
    }

    /// Charges a retained message, or one of a prepared branch, to the global total only. An address's limit is for messages
    /// that wait on it, and its policy could not reduce these.
    pub(crate) fn charge_globally(&mut self, message: &Message) {
        if self.counting {
            self.memory.add(weight(message));
        }
    }

    pub(crate) fn uncharge_globally(&mut self, message: &Message) {
        if self.counting {
            self.memory.subtract(weight(message));
        }
    }

    fn share(&mut self, queue: QueueId, message: MessageId) {
        if let Some(queue) = self.queues.get_mut(queue) {
            queue.mark_shared(message);
        }
    }

    pub(crate) fn uncharge(&mut self, id: AddressId, message: MessageId, entry: &Entry) {
        if !self.counting {
            return;
        }
        if entry.paged.is_some() {
            self.from_pages.subtract(entry.message.size());
        }
        let Some(address) = self.addresses.get_mut(id) else {
            return;
        };
        if entry.shared {
            let all = address.holders.get_or_insert_default();
            let Some(holders) = all.get_mut(message) else {
                return;
            };
            *holders -= 1;
            if *holders > 0 {
                return;
            }
            all.remove(message);
        }
        address.memory.subtract(weight(&entry.message));
        address.large_bytes -= entry.message.body.in_file();
        self.memory.subtract(weight(&entry.message));
    }

    /// Uncharges what is left of the deleted queues of an address that is being deleted. Those messages leave memory over
    /// the next turns.
    pub(super) fn uncharge_address(&mut self, id: AddressId) {
        if let Some(address) = self.addresses.get(id) {
            self.memory.messages -= address.memory.messages;
            self.memory.bytes -= address.memory.bytes;
        }
    }

    /// The memory that is charged to no address.
    fn memory_outside_addresses(&self) -> Ledger {
        let (retained, prepared) = (self.retained.memory(), self.prepared.memory());
        Ledger {
            messages: retained.messages + prepared.messages,
            bytes: retained.bytes + prepared.bytes,
        }
    }

    /// Counts all memory from scratch and turns accounting on.
    pub(crate) fn recount(&mut self) {
        self.counting = true;
        self.memory = self.memory_outside_addresses();
        let mut shared = Vec::new();
        for queue in self.queues.by_id() {
            let Some(address) = self.addresses.get_mut(queue.address_id()) else {
                continue;
            };
            if address.queues.len() > 1 {
                let messages = queue.entries().map(|(_, entry)| entry.message.clone());
                let messages: Vec<_> = messages.collect();
                shared.push((queue.address_id(), queue.id(), messages));
                continue;
            }
            // The only queue of its address shares no messages, so its own totals apply.
            let Ledger { messages, bytes } = queue.held().all;
            address.large_bytes += queue.held().large_bytes;
            for ledger in [&mut address.memory, &mut self.memory] {
                ledger.messages += messages;
                ledger.bytes += bytes + OVERHEAD * messages;
            }
        }
        for (address, queue, messages) in shared {
            for message in messages {
                self.charge(address, queue, &message);
            }
        }
    }

    /// Recomputes the ledgers and compares them.
    ///
    /// # Panics
    /// If they differ.
    pub(crate) fn check_ledgers(&self) {
        if !self.counting {
            return;
        }
        let mut total = self.memory_outside_addresses();
        for address in self.addresses.iter() {
            let mut held: OrderedMap<MessageId, Vec<&Entry>> = OrderedMap::new();
            let queues = address.queues.iter().filter_map(|id| self.queues.get(*id));
            let deleted_queues = self.deleted();
            let queues = queues
                .chain(deleted_queues.filter(|queue| queue.address_id() == address.record.id));
            for (id, entry) in queues.flat_map(|queue| queue.entries()) {
                held.entry(id).or_default().push(entry);
            }
            let (mut ledger, mut large_bytes) = (Ledger::default(), 0);
            for entries in held.values() {
                let alone = entries.iter().filter(|entry| !entry.shared).count();
                let together = usize::from(alone < entries.len());
                (0..alone + together).for_each(|_| ledger.add(weight(&entries[0].message)));
                large_bytes += (alone + together) as u64 * entries[0].message.body.in_file();
            }
            assert_eq!(ledger, address.memory, "{}: ledger", address.record.name);
            assert_eq!(large_bytes, address.large_bytes, "{}", address.record.name);
            total.messages += ledger.messages;
            total.bytes += ledger.bytes;
        }
        assert_eq!(total, self.memory, "the ledger of all addresses");
        let mut from_pages = Ledger::default();
        for queue in self.queues.iter().chain(self.deleted()) {
            from_pages.messages += queue.cursor().in_memory.messages;
            from_pages.bytes += queue.cursor().in_memory.bytes;
        }
        assert_eq!(from_pages, self.from_pages, "what came from pages");
    }
}
