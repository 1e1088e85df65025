// SPDX-License-Identifier: Apache-2.0
//! What becomes of delivered messages: acknowledged, given back, tried again, or dead.

use hind_model::command::{Deliveries, Outcome, Settle, Settling};
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, ConsumerId, DeliveryId, MessageId, QueueId};

use crate::audit::messages::Part;
use crate::engine::{Engine, Turn, Unit};
use crate::queue::consumer::ConsumerKey;
use crate::storage::record::{PagePlace, Record};
use crate::transaction::Operation;

/// Why a message leaves a queue for good: Artemis counts each apart (`MessagesAcknowledged`, `MessagesExpired`,
/// `MessagesKilled`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Departure {
    /// A consumer has accepted it.
    Acknowledged,
    /// Its time was over.
    Expired,
    /// It went to the dead-letter address, or was dropped or purged.
    Killed,
    /// Something newer came.
    Replaced,
}

impl Engine {
    /// A consumer says what became of deliveries.
    pub(crate) fn settle(
        &mut self,
        from: ConnectionId,
        id: ConsumerId,
        settle: Settle,
        turn: &mut Turn<'_>,
    ) {
        let end = self.try_settle(from, id, settle, turn);
        self.answer(from, settle.ticket, end, turn);
    }

    pub(crate) fn try_settle(
        &mut self,
        from: ConnectionId,
        id: ConsumerId,
        settle: Settle,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let client = self.clients.get(from).ok_or(Refusal::Unknown("client"))?;
        let queue_id = *client
            .consumers
            .get(&id)
            .ok_or(Refusal::Unknown("consumer"))?;
        if let Some(transaction) = settle.transaction {
            // Before anything is taken from the consumer: what is refused here stays with it.
            let refusal = self.room_in_transaction(from, transaction, 0).err();
            if let Some(refusal) = refusal {
                if let Refusal::Xa(_) = refusal {
                    self.settle_too_late((from, id), queue_id, settle.deliveries, turn);
                }
                return Err(refusal);
            }
        }
        let queue = self
            .state
            .queues
            .get_mut(queue_id)
            .ok_or(Refusal::Unknown("queue"))?;
        if queue.browsers.contains_key(&(from, id)) {
            // It has taken nothing.
            return Ok(());
        }
        let consumer = queue
            .consumers
            .get_mut(&(from, id))
            .ok_or(Refusal::Unknown("consumer"))?;
        let messages = consumer.unsettled.settle(settle.deliveries);
        if messages.is_empty() {
            return Err(Refusal::Unknown("delivery"));
        }
        if settle.outcome == Outcome::Accepted {
            consumer.acknowledged += messages.len() as u64;
            consumer.last_acknowledged = turn.now.wall;
        }
        let messages = queue.taken_of(messages, settle.outcome);
        match settle.transaction {
            Some(transaction) => {
                let operation = Operation::Settle {
                    queue: queue_id,
                    messages: messages.into_vec(),
                    outcome: settle.outcome,
                };
                if self.settings.audit.message {
                    self.audit_part(from, &operation, Part::Added(transaction), turn);
                }
                self.room_in_transaction(from, transaction, 0)?
                    .operations
                    .push(operation);
            }
            None => {
                if self.settings.audit.message && settle.outcome == Outcome::Accepted {
                    self.audit_acknowledged(from, queue_id, &messages, turn);
                }
                let confirmed = settle.ticket.is_some();
                let (from, outcome) = (Some(from), settle.outcome);
                self.settle_messages(from, queue_id, &messages, outcome, confirmed, turn);
            }
        }
        // Room among the unsettled ones may be what held the consumer back.
        self.mark_dirty(queue_id);
        Ok(())
    }

    /// A consumer does not want to be given a message again that it has.
    pub(crate) fn decline(&mut self, from: ConnectionId, id: ConsumerId, delivery: DeliveryId) {
        let client = self.clients.get(from);
        let queue = client.and_then(|client| client.consumers.get(&id));
        let queue = queue.and_then(|queue| self.state.queues.get_mut(*queue));
        if let Some(queue) = queue {
            queue.decline((from, id), delivery);
        }
    }

    /// From now on a consumer says what becomes of each delivery.
    pub(crate) fn settle_by_delivery(&mut self, key: ConsumerKey) {
        if let Some(consumer) = self.consumer_mut(key) {
            consumer.settling = Settling::ByDelivery;
        }
    }

    /// The branch that deliveries are settled in has been undone meanwhile, and so is what is settled in it.
    fn settle_too_late(
        &mut self,
        key: ConsumerKey,
        queue_id: QueueId,
        deliveries: Deliveries,
        turn: &mut Turn<'_>,
    ) {
        let queue = self.state.queues.get_mut(queue_id);
        let consumer = queue.and_then(|queue| queue.consumers.get_mut(&key));
        let messages = consumer.map(|consumer| consumer.unsettled.settle(deliveries));
        let messages = messages.unwrap_or_default();
        self.settle_messages(None, queue_id, &messages, Outcome::Failed, false, turn);
        self.mark_dirty(queue_id);
    }

    /// Carries out an outcome for messages nobody else holds. `confirmed`: somebody waits to hear that it is durable.
    pub(crate) fn settle_messages(
        &mut self,
        from: Option<ConnectionId>,
        queue: QueueId,
        messages: &[MessageId],
        outcome: Outcome,
        confirmed: bool,
        turn: &mut Turn<'_>,
    ) {
        match outcome {
            Outcome::Accepted => {
                let why = Departure::Acknowledged;
                self.remove(from, queue, messages, why, confirmed, turn);
            }
            Outcome::Released => self.give_back(queue, messages, turn),
            Outcome::Failed => messages
                .iter()
                .for_each(|message| self.try_again(from, queue, *message, turn)),
            Outcome::Rejected => messages
                .iter()
                .for_each(|message| self.dead_letter(from, queue, *message, turn)),
            Outcome::Expired => messages
                .iter()
                .for_each(|message| self.expire_message(queue, *message, turn)),
        }
        if matches!(outcome, Outcome::Released | Outcome::Failed) {
            self.purge_returned(queue, messages, turn);
        }
    }

    /// Takes messages off a queue in one unit.
    pub(crate) fn remove(
        &mut self,
        from: Option<ConnectionId>,
        queue_id: QueueId,
        messages: &[MessageId],
        why: Departure,
        confirmed: bool,
        turn: &mut Turn<'_>,
    ) {
        let mut unit = Unit::new();
        for message in messages {
            self.acknowledgement(queue_id, *message, why, &mut unit, turn);
        }
        let sync = confirmed && self.settings.sync_non_transactional;
        self.commit(from, &unit, sync, turn);
    }

    /// Takes a message off a queue, and counts it: by a record if it stands in the log, else at once.
    pub(crate) fn acknowledgement(
        &mut self,
        queue_id: QueueId,
        message: MessageId,
        why: Departure,
        unit: &mut Unit,
        turn: &mut Turn<'_>,
    ) {
        let Some(queue) = self.state.queues.get_mut(queue_id) else {
            return;
        };
        let Some(entry) = queue.entry(message) else {
            return;
        };
        let logs = queue.logs(&entry.message);
        let paged = entry.paged;
        queue.counters.count(why);
        if let Some((session, packet)) = self.state.client_sessions.recall(queue_id, message) {
            unit.push(Record::PacketCompleted { session, packet });
        }
        if let Some(place) = paged {
            // There is room for more.
            self.page_work.wanting.insert(queue_id);
            self.acknowledge_in_page(queue_id, place, message, unit, turn);
        } else if logs {
            unit.push(Record::Acknowledge {
                queue: queue_id,
                message,
            });
        } else {
            self.state.take_off(queue_id, message);
        }
    }

    /// Takes a message of a page off a queue: by a record if the log knows of it, else at once.
    pub(crate) fn acknowledge_in_page(
        &mut self,
        queue: QueueId,
        place: PagePlace,
        message: MessageId,
        unit: &mut Unit,
        turn: &mut Turn<'_>,
    ) {
        let of = self.state.queues.get(queue);
        let logs = of.is_some_and(|queue| queue.logs_page(place.page));
        let page = self.state.pages.get(place.page);
        if logs && page.is_some_and(|page| page.is_durable(place.index)) {
            unit.push(Record::PageAcknowledge {
                queue,
                place,
                message,
            });
        } else {
            let live = turn.storage.live();
            self.state.acknowledge_paged(queue, place, message, live);
        }
    }

    fn give_back(&mut self, queue_id: QueueId, messages: &[MessageId], turn: &mut Turn<'_>) {
        for message in messages {
            if let Some(queue) = self.state.queues.get_mut(queue_id) {
                queue.hold(*message);
            }
            self.make_ready(queue_id, *message, turn.now);
        }
    }
}
