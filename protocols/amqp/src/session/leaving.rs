// SPDX-License-Identifier: Apache-2.0
//! Messages for the client: from the engine's delivery to what the client says of them [AMQP 2.6.12, 2.7.6].

use bytes::Bytes;
use hind_model::command::{ConsumerCommand, Deliveries as Chosen, Outcome as Fate, Settle};
use hind_model::event::{Delivery, Refusal};
use hind_model::id::{ConsumerId, DeliveryId, DownloadId, TransactionId};

use super::{Departure, Link, Part, Session};
use crate::codec::{DeliveryState, Disposition, Role};
use crate::context::Context;
use crate::fault::{Fault, Scope, condition};
use crate::outbox::{Next, Sent, Way};
use crate::sender::Sender;
use crate::settle::{Ruling, decide};
use crate::ticket::Asked;
use crate::{body, delivery, transactions};

impl Session {
    /// A message for one of the links; for one that is gone it is dropped, the engine takes it back.
    pub fn deliver(&mut self, delivery: Delivery, cx: &mut Context<'_>) {
        if !self.outbox.is_busy() {
            return self.send_out(delivery, cx);
        }
        // By its turn another link may have the handle of one that is leaving [AMQP 2.6.2].
        if let Some(Link::Sender(_)) = self.link(delivery.consumer.0 as u32) {
            self.outbox.wait(Next::Message(delivery));
        }
    }

    fn send_out(&mut self, delivery: Delivery, cx: &mut Context<'_>) {
        // The lower half of a consumer's number is the handle.
        let handle = delivery.consumer.0 as u32;
        let Some(Link::Sender(sender)) = self.link(handle) else {
            return;
        };
        // The length of a converted message is checked when it has been measured.
        let is_converted = body::needs_conversion(&delivery.message);
        if let Some(max) = sender.message_size_max.filter(|_| !is_converted)
            && let length = delivery::length(&delivery, cx.now)
            && length > max
        {
            return self.refuse_length(handle, length, max, cx);
        }
        sender.sent();
        let (consumer, is_settled) = (sender.consumer, sender.is_settled);
        let is_on_queue = delivery.delivery != DeliveryId(0);
        let kept = sender.kept.filter(|_| is_on_queue);
        let is_resumed = kept.is_some_and(|(_, last)| delivery.delivery <= last);
        let is_open = |id: &TransactionId| is_on_queue && cx.transactions.is_open(*id);
        let transaction = sender.acquires.filter(|id| !is_resumed && is_open(id));
        if let Some(transaction) = transaction {
            cx.transactions.enlist(transaction, self.channel);
        }
        let departure = Departure {
            handle,
            delivery: delivery.delivery,
            message: delivery.message.id,
            part: transaction.map_or(Part::None, Part::Acquired),
        };
        let is_in_memory = !is_converted && delivery.message.body.large().is_none();
        let way = Way {
            handle,
            is_settled,
            transaction,
            tag: kept.map(|(tags, _)| tags.of(delivery.delivery)),
            is_resumed,
            is_converted,
        };
        let (Sent::Whole(number) | Sent::Begun(number)) = self.outbox.send(delivery, way, cx);
        if !is_settled {
            self.unsettled.push(number, departure);
        } else if is_on_queue && (is_in_memory || transaction.is_some()) {
            let accept = decide(departure.delivery, Fate::Accepted, transaction);
            cx.ask_of(consumer, accept);
        }
    }

    /// Detaches a link whose next message is too long. That returns to its queue for other consumers [AMQP 2.7.3].
    fn refuse_length(&mut self, handle: u32, length: u64, max: u64, cx: &mut Context<'_>) {
        let detail = format!("a message has {length} bytes, and max-message-size is {max}");
        let fault = Fault::refused(
            Scope::Link(handle),
            condition::MESSAGE_SIZE_EXCEEDED,
            detail,
        );
        self.cut_link(handle, &fault, cx);
    }

    /// There may be room for more.
    pub(super) fn go_on(&mut self, cx: &mut Context<'_>) {
        self.outbox.go_on(cx);
        while let Some(next) = self.outbox.next_waiting() {
            match next {
                Next::Message(delivery) => self.send_out(delivery, cx),
                Next::Stopped(handle) => self.say_stopped(handle, cx),
            }
        }
    }

    /// More of the body of a message has been read.
    pub fn window(&mut self, id: DownloadId, window: Bytes, cx: &mut Context<'_>) {
        if let Some((handle, length)) = self.outbox.window(id, window, cx)
            && let Some(Link::Sender(sender)) = self.link(handle)
            && let Some(max) = sender.message_size_max.filter(|max| length > *max)
        {
            self.refuse_length(handle, length, max, cx);
        }
        self.go_on(cx);
    }

    /// The body of a message cannot be read on.
    pub fn download_failed(&mut self, id: DownloadId, cx: &mut Context<'_>) {
        if let Some(number) = self.outbox.fail(id) {
            // The engine has settled it.
            self.unsettled.take_one(number);
        }
        self.go_on(cx);
    }

    /// A consumer is gone: its queue was deleted, or an operator has closed it. Or a link is stolen.
    pub fn detached(&mut self, consumer: ConsumerId, refusal: &Refusal, cx: &mut Context<'_>) {
        let handle = consumer.0 as u32;
        if self
            .link(handle)
            .is_some_and(|link| matches!(link, Link::Sender(_)) || link.is_kept())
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
            self.break_link(handle, &fault, cx);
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
            // What the client has sent, and settles after it has heard the outcome.
            if disposition.settled {
                self.settled_by_sender(first, last, cx);
            }
            return Ok(());
        }
        let (ruling, transaction) = match &disposition.state {
            Some(DeliveryState::Outcome(outcome)) => (Some(Ruling::of(outcome, cx.options)), None),
            Some(DeliveryState::Transactional { txn_id, outcome }) => {
                let Some(transaction) = cx.transactions.named(txn_id) else {
                    return self.unknown_transaction(first);
                };
                let outcome = outcome.as_ref();
                let ruling = outcome.map(|outcome| Ruling::of(outcome, cx.options));
                (ruling, Some(transaction))
            }
            Some(DeliveryState::Received(_)) | None => (None, None),
        };
        if ruling.is_none() && !disposition.settled {
            // Nothing has been decided.
            return Ok(());
        }
        let word = Word {
            channel: self.channel,
            ruling,
            transaction,
            is_settled: disposition.settled,
        };
        let links = &self.links;
        let is_over = |number, departure: &mut Departure| match links.get(departure.handle as usize)
        {
            Some(Some(Link::Sender(sender))) => word.apply(number, departure, sender, cx),
            _ => true,
        };
        self.unsettled.take(first, last, is_over, |_, _| {});
        Ok(())
    }

    fn unknown_transaction(&mut self, first: u32) -> Result<(), Fault> {
        let handle = self
            .unsettled
            .get_mut(first)
            .map(|departure| departure.handle);
        let scope = handle.map_or(Scope::Session, Scope::Link);
        Err(transactions::unknown(scope))
    }
}

/// What a client says of some deliveries.
struct Word {
    channel: u16,
    ruling: Option<Ruling>,
    transaction: Option<TransactionId>,
    is_settled: bool,
}

impl Word {
    /// Tells the engine of one of them. Whether nothing is to be remembered of it.
    fn apply(
        &self,
        number: u32,
        departure: &mut Departure,
        sender: &Sender,
        cx: &mut Context<'_>,
    ) -> bool {
        let transaction = departure.part.transaction(self.transaction, cx);
        if let Part::Retired { .. } = departure.part {
            return self.is_settled;
        }
        let ruling = self
            .ruling
            .unwrap_or_else(|| Ruling::by_default(sender.default_outcome));
        if ruling.not_here && ruling.fate != Fate::Accepted {
            cx.ask_of(
                sender.consumer,
                ConsumerCommand::Decline(departure.delivery),
            );
        }
        let asked = Asked::Settle(self.channel, number, ruling.verdict);
        let is_awaited = !self.is_settled && transaction.is_none();
        let settle = Settle {
            deliveries: Chosen::One(departure.delivery),
            outcome: departure.part.fate(ruling.fate),
            transaction,
            ticket: is_awaited.then(|| asked.ticket()),
        };
        cx.ask_of(sender.consumer, ConsumerCommand::Settle(settle));
        let Some(transaction) = transaction.filter(|_| !self.is_settled) else {
            return true;
        };
        cx.transactions.enlist(transaction, self.channel);
        departure.part = Part::Retired {
            transaction,
            verdict: ruling.verdict,
            is_acquired: departure.part == Part::Acquired(transaction),
        };
        false
    }
}
