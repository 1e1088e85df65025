// SPDX-License-Identifier: Apache-2.0
//! Outgoing deliveries, from the engine's event to the client's disposition [AMQP 2.6.12, 2.7.6].

use bytes::{Bytes, BytesMut};
use hind_model::command::{ConsumerCommand, Deliveries, Outcome as EngineOutcome, Settle};
use hind_model::event::{Delivery, Refusal};
use hind_model::id::{ConsumerId, DeliveryId, DownloadId, TransactionId};

use super::{Link, OutgoingDelivery, Session, TransactionState};
use crate::codec::{DeliveryState, Disposition, Role};
use crate::context::Context;
use crate::disposition::{Settlement, decide};
use crate::fault::{Fault, Scope, condition};
use crate::link::sender::Sender;
use crate::link::site_outcome;
use crate::outbox::{Queued, Sent, TransferFields};
use crate::site::{identity, own_links, stamp};
use crate::ticket::Request;
use crate::{body, delivery, transaction};

impl Session {
    /// Sends or queues a message. If its link has detached, the message is dropped here and the engine requeues it.
    pub fn deliver(&mut self, delivery: Delivery, cx: &mut Context<'_>) {
        if !self.outbox.is_busy() {
            return self.send_out(delivery, cx);
        }
        // Queue nothing for a link that is detaching: another link may get its handle [AMQP 2.6.2].
        if let Some(Link::Sender(_) | Link::Control(_)) = self.link(delivery.consumer.0 as u32) {
            self.outbox.wait(Queued::Message(delivery));
        }
    }

    fn send_out(&mut self, mut delivery: Delivery, cx: &mut Context<'_>) {
        // The lower half of a consumer id is the handle.
        let handle = delivery.consumer.0 as u32;
        let Some(Link::Sender(sender)) = self.link(handle) else {
            return self.send_control(handle, delivery, cx);
        };
        // The marks come first, because taking the name removes the other forwarding headers too.
        let marks = sender
            .names_messages
            .then(|| own_links::take(&mut delivery.message, cx.remote_open.frame_size_max))
            .flatten();
        let name = identity::take_name(&mut delivery.message, cx);
        let mut annotations = BytesMut::new();
        if let Some(site) = &mut sender.site
            && !site.admit(&mut delivery, sender.is_settled, &mut annotations, cx)
        {
            return;
        }
        if sender.site.is_some() || cx.remote_open.broker_connection.is_some() {
            stamp::fix_delivery_time(&mut delivery.message);
        }
        if sender.names_messages {
            identity::write(&delivery, name, marks.as_deref(), &mut annotations);
        }
        // The length of a converted message is checked when it has been measured.
        let tunnel = sender
            .tunnel
            .filter(|_| delivery.message.original.is_none());
        let is_converted = tunnel.is_none() && body::needs_conversion(&delivery.message);
        if let Some(max) = sender.message_size_max.filter(|_| !is_converted)
            && let length = match tunnel {
                Some(_) => delivery.message.whole_size(),
                None => delivery::length(&delivery, cx.now),
            }
            && length > max
        {
            return self.refuse_length(handle, length, max, cx);
        }
        sender.sent();
        let (consumer, is_settled) = (sender.consumer, sender.is_settled);
        let is_on_queue = delivery.delivery != DeliveryId(0);
        let retained = sender.retained.filter(|_| is_on_queue);
        let is_resumed = retained.is_some_and(|(_, last)| delivery.delivery <= last);
        let is_open = |id: &TransactionId| is_on_queue && cx.transactions.is_open(*id);
        let transaction = sender.acquires.filter(|id| !is_resumed && is_open(id));
        if let Some(transaction) = transaction {
            cx.transactions.enlist(transaction, self.channel);
        }
        let outgoing = OutgoingDelivery {
            handle,
            delivery: delivery.delivery,
            message: delivery.message.id,
            txn_state: transaction.map_or(TransactionState::None, TransactionState::Acquired),
        };
        let is_in_memory = !is_converted && delivery.message.body.large().is_none();
        let fields = TransferFields {
            handle,
            is_settled,
            transaction,
            tag: retained.map(|(tags, _)| tags.of(delivery.delivery)),
            is_resumed,
            is_converted,
            format: 0,
        };
        let (Sent::Whole(number) | Sent::Begun(number)) = match tunnel {
            Some(tunnel) => {
                (self.outbox).send_tunnelled(delivery, fields, tunnel, &annotations, cx)
            }
            None => self.outbox.send(delivery, fields, &annotations, cx),
        };
        if !is_settled {
            self.outgoing.push(number, outgoing);
        } else if is_on_queue && (is_in_memory || transaction.is_some()) {
            let accept = decide(outgoing.delivery, EngineOutcome::Accepted, transaction);
            cx.submit_consumer(consumer, accept);
        }
    }

    /// Detaches a link whose next message is too long. The message returns to its queue for other consumers
    /// [AMQP 2.7.3].
    fn refuse_length(&mut self, handle: u32, length: u64, max: u64, cx: &mut Context<'_>) {
        let detail = format!(
            "the next message has {length} bytes, which exceeds the link's max-message-size of {max}; it stays on its queue"
        );
        let fault = Fault::refused(
            Scope::Link(handle),
            condition::MESSAGE_SIZE_EXCEEDED,
            detail,
        );
        self.detach_locally(handle, Some(&fault), cx);
    }

    /// Sends as much of the outbox as the session window allows.
    pub(super) fn pump(&mut self, cx: &mut Context<'_>) {
        self.outbox.pump(cx);
        while let Some(next) = self.outbox.next_waiting() {
            match next {
                Queued::Message(delivery) => self.send_out(delivery, cx),
                Queued::Stopped(handle) => self.confirm_stop(handle, cx),
            }
        }
    }

    /// Continues with the next part of a streamed body.
    pub fn window(&mut self, id: DownloadId, window: Bytes, cx: &mut Context<'_>) {
        if let Some((handle, length)) = self.outbox.window(id, window, cx)
            && let Some(Link::Sender(sender)) = self.link(handle)
            && let Some(max) = sender.message_size_max.filter(|max| length > *max)
        {
            self.refuse_length(handle, length, max, cx);
        }
        self.pump(cx);
    }

    /// Aborts the delivery whose body cannot be read.
    pub fn download_failed(&mut self, id: DownloadId, cx: &mut Context<'_>) {
        if let Some(number) = self.outbox.fail(id) {
            // The engine has settled it.
            self.outgoing.take_one(number);
        }
        self.pump(cx);
    }

    /// Detaches a link because its queue was deleted, an operator has closed its consumer, or it was stolen.
    pub fn detached(&mut self, consumer: ConsumerId, refusal: &Refusal, cx: &mut Context<'_>) {
        let handle = consumer.0 as u32;
        self.note_missing(handle, refusal, cx);
        if let Some(Link::Opening(opening)) = self.link(handle) {
            return opening.lose_consumer(refusal.to_string());
        }
        if self
            .link(handle)
            .is_some_and(|link| matches!(link, Link::Sender(_)) || link.is_retained())
        {
            let condition = match refusal {
                Refusal::QueueMissing(_) | Refusal::AddressMissing(_) => {
                    condition::RESOURCE_DELETED
                }
                // An operator has closed it.
                Refusal::Unknown(_) => condition::DETACH_FORCED,
                other => crate::refusal::condition(other),
            };
            let fault = Fault::refused(Scope::Link(handle), condition, refusal.to_string());
            self.close_link(handle, &fault, cx);
        }
    }

    pub(super) fn disposition(
        &mut self,
        disposition: &Disposition<'_>,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        let (first, last) = (
            disposition.first,
            disposition.last.unwrap_or(disposition.first),
        );
        if disposition.role == Role::Sender {
            // The client settles its own deliveries.
            if disposition.settled {
                self.settled_by_sender(first, last, cx);
            }
            return Ok(());
        }
        let (settlement, transaction) = match &disposition.state {
            Some(DeliveryState::Outcome(outcome)) => {
                (Some(Settlement::of(outcome, cx.options)), None)
            }
            Some(DeliveryState::Transactional { txn_id, outcome }) => {
                let Some(transaction) = cx.transactions.named(txn_id) else {
                    return self.unknown_transaction(first);
                };
                let outcome = outcome.as_ref();
                let settlement = outcome.map(|outcome| Settlement::of(outcome, cx.options));
                (settlement, Some(transaction))
            }
            Some(DeliveryState::Received(_)) | None => (None, None),
        };
        if settlement.is_none() && !disposition.settled {
            // The state is not terminal, so nothing changes.
            return Ok(());
        }
        let remote = RemoteDisposition {
            channel: self.channel,
            settlement,
            transaction,
            is_settled: disposition.settled,
        };
        let links = &mut self.links;
        let is_over = |number, outgoing: &mut OutgoingDelivery| {
            let Some(Some(Link::Sender(sender))) = links.get_mut(outgoing.handle as usize) else {
                return true;
            };
            if sender.site.is_none() || transaction.is_some() {
                return remote.apply(number, outgoing, sender, cx);
            }
            let settlement = Some(site_outcome::settlement(
                sender,
                disposition.state.as_ref(),
                cx,
            ));
            RemoteDisposition {
                settlement,
                ..remote
            }
            .apply(number, outgoing, sender, cx)
        };
        self.outgoing.take(first, last, is_over, |_, _| {});
        Ok(())
    }

    fn unknown_transaction(&mut self, first: u32) -> Result<(), Fault> {
        let handle = self.outgoing.get_mut(first).map(|outgoing| outgoing.handle);
        let scope = handle.map_or(Scope::Session, Scope::Link);
        Err(transaction::unknown(scope))
    }
}

/// The client's disposition for a range of outgoing deliveries.
#[derive(Clone, Copy)]
struct RemoteDisposition {
    channel: u16,
    settlement: Option<Settlement>,
    transaction: Option<TransactionId>,
    is_settled: bool,
}

impl RemoteDisposition {
    /// Applies the disposition to one delivery. Returns whether the delivery can be removed.
    fn apply(
        &self,
        number: u32,
        outgoing: &mut OutgoingDelivery,
        sender: &Sender,
        cx: &mut Context<'_>,
    ) -> bool {
        let transaction = outgoing.txn_state.transaction(self.transaction, cx);
        if let TransactionState::Retired { .. } = outgoing.txn_state {
            return self.is_settled;
        }
        let settlement = self
            .settlement
            .unwrap_or_else(|| Settlement::by_default(sender.default_outcome));
        if settlement.undeliverable_here && settlement.engine_outcome != EngineOutcome::Accepted {
            cx.submit_consumer(sender.consumer, ConsumerCommand::Decline(outgoing.delivery));
        }
        let request = Request::Settle(self.channel, number, settlement.kind);
        let is_awaited = !self.is_settled && transaction.is_none();
        let settle = Settle {
            deliveries: Deliveries::One(outgoing.delivery),
            outcome: outgoing.txn_state.engine_outcome(settlement.engine_outcome),
            transaction,
            ticket: is_awaited.then(|| request.ticket()),
        };
        cx.submit_consumer(sender.consumer, ConsumerCommand::Settle(settle));
        let Some(transaction) = transaction.filter(|_| !self.is_settled) else {
            return true;
        };
        cx.transactions.enlist(transaction, self.channel);
        outgoing.txn_state = TransactionState::Retired {
            transaction,
            kind: settlement.kind,
            is_acquired: outgoing.txn_state == TransactionState::Acquired(transaction),
        };
        false
    }
}
