// SPDX-License-Identifier: Apache-2.0
//! Handles `MessageAck`: settles deliveries, and returns their places in the prefetch window.
//!
//! The client redelivers by itself after a rollback or `recover`, so such messages stay with their consumer. The engine learns
//! only of the number of attempts.

use hind_model::command::{
    Command, ConsumerCommand, Credit, Deliveries, Outcome, Reject, Settle, TransactionCommand,
};
use hind_model::event::{Concluded, Conclusion, Refusal};
use hind_model::id::{ConsumerId, DeliveryId, TransactionId};
use smallvec::SmallVec;

use crate::codec::{self, AckType, MessageAck, Throwable};
use crate::consumer::{Consumer, Consumers};
use crate::context::Context;
use crate::dispatched::Named;
use crate::requests::{Purpose, TransactedAck};
use crate::ticket::UNREPORTED;

/// A dead-lettered message stores at most this many bytes of the client's reason.
const CAUSE_BYTES_MAX: usize = 4096;

/// The settlements for one acknowledgement, each with its engine consumer.
type Settlements = SmallVec<[(ConsumerId, Deliveries); 2]>;

/// The outcome that an acknowledgement reports. `None`: its messages stay outstanding.
pub(crate) const fn outcome(ack_type: AckType) -> Option<Outcome> {
    match ack_type {
        AckType::Standard | AckType::Individual | AckType::Unmatched => Some(Outcome::Accepted),
        AckType::Poison => Some(Outcome::Rejected),
        AckType::Expired => Some(Outcome::Expired),
        AckType::Delivered | AckType::Redelivered | AckType::Unknown(_) => None,
    }
}

/// Why an acknowledgement was not carried out.
#[derive(Debug)]
pub(crate) enum AckFailure {
    /// After a failover, the client has consumed a copy of a message that the broker cannot count as a delivery.
    StaleCopy,
    Refused(Throwable),
}

impl From<Refusal> for AckFailure {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal.into())
    }
}

/// The refusal of an acknowledgement that names no delivery.
pub(crate) const NOT_DISPATCHED: Refusal =
    Refusal::Unknown("message among those dispatched to the consumer");

impl Consumers {
    /// Whether an acknowledgement names a message by the id that it had on a former connection.
    fn names_old_copy(&self, ack: &MessageAck) -> bool {
        let mut ends = ack.first_message_id.iter().chain(&ack.last_message_id);
        ends.any(|id| !self.sequences.contains(&id.broker_sequence_id))
    }

    /// Returns `true` once for each consumer: at the first call whose acknowledgement names an old copy.
    pub fn note_old_copy(&mut self, ack: &MessageAck) -> bool {
        let key = self.key(&ack.consumer_id);
        let key = key.filter(|_| self.names_old_copy(ack));
        let consumer = key.and_then(|key| self.open.get_mut(&key));
        consumer.is_some_and(|it| !std::mem::replace(&mut it.has_named_old_copy, true))
    }

    pub fn acknowledge(
        &mut self,
        ack: &MessageAck,
        transaction: Option<TransactionId>,
        cx: &mut Context<'_>,
    ) -> Result<(), AckFailure> {
        if let AckType::Unknown(_) = ack.ack_type {
            return Err(Refusal::Unknown("type of acknowledgement").into());
        }
        let has_old_copy = self.names_old_copy(ack);
        let consumer = self
            .key(&ack.consumer_id)
            .and_then(|key| self.open.get_mut(&key));
        let consumer = consumer.ok_or(Refusal::Unknown("consumer"))?;
        let is_strict = transaction.is_some() && !consumer.is_browser;
        let last = ack.last_message_id.as_ref();
        let is_own = last.is_some_and(|id| self.sequences.contains(&id.broker_sequence_id));
        let last = last.and_then(|id| consumer.dispatched.position(id, &self.sequences));
        let named = match last.map(|at| consumer.dispatched.named_by(ack, at, &self.sequences)) {
            Some(named) if !(is_strict && named.is_inferred) => named,
            Some(named) if has_old_copy && consumer.dispatched.admits_reordered(&named) => named,
            // Acknowledged before.
            None if is_own && !(is_strict && consumer.dispatched.has_requeued) => {
                consumer.dispatched.named_before_settled(ack)
            }
            _ => {
                return Err(match has_old_copy {
                    true => AckFailure::StaleCopy,
                    false => NOT_DISPATCHED.into(),
                });
            }
        };
        if is_strict
            && !consumer
                .dispatched
                .admit(ack, &named.range, &self.sequences)
        {
            return Err(AckFailure::StaleCopy);
        }
        let last = last.map(|at| consumer.dispatched.list[at].place);
        match outcome(ack.ack_type) {
            _ if consumer.is_browser => consumer.pass(named.range.end, cx),
            Some(outcome) => {
                if let Some(last) = last {
                    consumer.dispatched.settled = Some((ack.ack_type, last.priority));
                }
                let is_local = matches!(ack.transaction_id, Some(codec::TransactionId::Local(_)));
                consumer.dispatched.is_transacted |= is_local;
                consumer.settle(ack, &named, outcome, transaction, cx);
                return Ok(());
            }
            None if ack.ack_type == AckType::Delivered => {
                // In a transaction, the client also reports a message that it has found expired on arrival.
                if ack.transaction_id.is_none() {
                    consumer.dispatched.reported = last.or(consumer.dispatched.reported);
                }
                consumer.extend_window(named.range.end, cx);
            }
            None => consumer.dispatched.redeliver(&named, &mut cx.out.commands),
        }
        cx.respond(ack.header);
        Ok(())
    }

    /// Handles the end of a transaction with deliveries of a consumer.
    pub fn conclude(&mut self, mut concluded: Concluded, cx: &mut Context<'_>) {
        if let Some((_, consumer)) = self.of_part(concluded.consumer) {
            concluded.deliveries.sort_unstable();
            consumer.dispatched.conclude(
                concluded.consumer,
                &concluded.deliveries,
                concluded.conclusion,
                &mut cx.out.commands,
            );
        }
    }

    /// Handles an acknowledgement that its transaction has not taken, such as a branch that has timed out. The client does not
    /// redeliver then, and would cover the messages with its next acknowledgement, so they return to their queue.
    pub fn ack_refused(&mut self, ack: &TransactedAck, cx: &mut Context<'_>) {
        let fail = TransactionCommand::Fail(Refusal::Incomplete);
        cx.submit(Command::Transaction(ack.transaction, fail));
        for &(part, delivery) in &ack.deliveries {
            if let Some((_, consumer)) = self.of_part(part) {
                consumer.dispatched.conclude(
                    part,
                    &[delivery],
                    Conclusion::Requeued,
                    &mut cx.out.commands,
                );
                let fail = ConsumerCommand::Settle(Settle {
                    deliveries: Deliveries::One(delivery),
                    outcome: Outcome::Failed,
                    transaction: None,
                    ticket: Some(UNREPORTED),
                });
                cx.submit_for(part, fail);
            }
        }
    }
}

/// Credit that an acknowledgement returns, for each engine consumer.
#[derive(Default)]
struct Returned(SmallVec<[(ConsumerId, i64); 2]>);

impl Returned {
    fn add(&mut self, part: ConsumerId, messages: i64) {
        match self.0.iter_mut().find(|(id, _)| *id == part) {
            Some((_, sum)) => *sum += messages,
            None => self.0.push((part, messages)),
        }
    }

    fn grant(self, consumer: &mut Consumer, cx: &mut Context<'_>) {
        for (id, messages) in self.0 {
            if let Some(part) = consumer.part(id) {
                part.grant(messages, cx);
            }
        }
    }
}

impl Consumer {
    /// Returns the credit of the dispatches before `end`, which have left the client's prefetch buffer.
    fn extend_window(&mut self, end: usize, cx: &mut Context<'_>) {
        let mut returned = Returned::default();
        let newest_first = self.dispatched.list.range_mut(..end).rev();
        for dispatch in newest_first.take_while(|it| !it.is_credited) {
            dispatch.is_credited = true;
            returned.add(dispatch.part, 1);
        }
        returned.grant(self, cx);
    }

    /// Forgets a browser's dispatches before `end`.
    fn pass(&mut self, end: usize, cx: &mut Context<'_>) {
        self.extend_window(end, cx);
        self.dispatched.list.drain(..end);
    }

    /// Returns the credit of messages that the client may never acknowledge. Otherwise they would fill its window in time.
    fn write_off(&mut self, ack: &MessageAck, named: &Named, returned: &mut Returned) {
        let dispatched = &mut self.dispatched;
        let is_forgotten = dispatched.omissions.forgets && ack.ack_type == AckType::Standard;
        let forgotten = if is_forgotten { named.range.start } else { 0 };
        if forgotten == 0 && !named.is_inferred {
            return;
        }
        for (at, dispatch) in dispatched.list.iter_mut().enumerate() {
            if (at < forgotten || dispatch.is_in_doubt)
                && !std::mem::replace(&mut dispatch.is_credited, true)
            {
                returned.add(dispatch.part, 1);
            }
        }
    }

    /// Settles the named dispatches, and sees to the response.
    fn settle(
        &mut self,
        ack: &MessageAck,
        named: &Named,
        outcome: Outcome,
        transaction: Option<TransactionId>,
        cx: &mut Context<'_>,
    ) {
        let (mut settlements, mut returned) = (Settlements::new(), Returned::default());
        let (mut transacted, range) = (Vec::new(), named.range.clone());
        self.write_off(ack, named, &mut returned);
        let mut is_prefix = range.start == 0
            || (range.len() > 1 && self.dispatched.is_first_unsettled(range.start));
        self.dispatched.retain_in(range, |at, dispatch| {
            if named.skipped.binary_search(&at).is_ok() {
                is_prefix = false;
                return true;
            }
            if dispatch.is_in_transaction {
                dispatch.has_expired |= outcome == Outcome::Expired;
                return true;
            }
            if !std::mem::replace(&mut dispatch.is_credited, true) {
                returned.add(dispatch.part, 1);
            }
            add_settlement(
                &mut settlements,
                dispatch.part,
                dispatch.delivery,
                is_prefix,
            );
            transacted.extend(transaction.map(|_| (dispatch.part, dispatch.delivery)));
            dispatch.is_rolled_back = false;
            dispatch.is_in_transaction = transaction.is_some();
            dispatch.is_in_transaction
        });
        if settlements.is_empty() {
            returned.grant(self, cx);
            return cx.respond(ack.header);
        }
        let ticket = match transaction {
            Some(transaction) => {
                let transacted = TransactedAck {
                    transaction,
                    deliveries: transacted,
                };
                let purpose = Purpose::TransactedAck(Box::new(transacted));
                Some(cx.requests.expect(ack.header, purpose, settlements.len()))
            }
            None => cx.ticket_if_required(ack.header, settlements.len()),
        };
        let is_rejected = outcome == Outcome::Rejected && transaction.is_none();
        let cause = ack
            .poison_cause
            .as_ref()
            .filter(|_| is_rejected)
            .map(describe);
        for (part, deliveries) in settlements {
            match cause.clone() {
                Some(cause) => {
                    let reject = Reject {
                        deliveries,
                        cause,
                        ticket,
                    };
                    cx.submit_for(part, ConsumerCommand::Reject(Box::new(reject)));
                }
                None => {
                    let settle = Settle {
                        deliveries,
                        outcome,
                        transaction,
                        ticket,
                    };
                    submit_merged(part, settle, &mut returned, &mut cx.out.commands);
                }
            }
        }
        returned.grant(self, cx);
    }
}

/// Adds a delivery. In a range at the start of the unsettled ones, one settlement covers all deliveries of a part.
fn add_settlement(
    settlements: &mut Settlements,
    part: ConsumerId,
    delivery: DeliveryId,
    is_prefix: bool,
) {
    if !is_prefix {
        return settlements.push((part, Deliveries::One(delivery)));
    }
    let mut cumulative = settlements
        .iter_mut()
        .filter(|(_, it)| matches!(it, Deliveries::UpTo(_)));
    match cumulative.find(|(id, _)| *id == part) {
        Some((_, deliveries)) => *deliveries = Deliveries::UpTo(delivery),
        None => settlements.push((part, Deliveries::UpTo(delivery))),
    }
}

/// Submits a settlement. Consecutive acknowledgements of one consumer become one settlement and one grant of credit.
fn submit_merged(
    part: ConsumerId,
    settle: Settle,
    returned: &mut Returned,
    commands: &mut Vec<Command>,
) {
    let is_plain = |it: &Settle| {
        let is_cumulative = matches!(it.deliveries, Deliveries::UpTo(_));
        is_cumulative && it.outcome == Outcome::Accepted && it.ticket.is_none()
    };
    if let [
        ..,
        Command::Consumer(settled, ConsumerCommand::Settle(before)),
        Command::Consumer(credited, ConsumerCommand::Credit(Credit { messages, .. })),
    ] = commands.as_slice()
        && (*settled, *credited) == (part, part)
        && is_plain(before)
        && is_plain(&settle)
    {
        returned.add(part, *messages);
        commands.truncate(commands.len() - 2);
    }
    commands.push(Command::Consumer(part, ConsumerCommand::Settle(settle)));
}

/// An exception as Java prints it.
fn describe(cause: &Throwable) -> String {
    let parts = [cause.class.as_deref(), cause.message.as_deref()];
    let mut text = Vec::from_iter(parts.into_iter().flatten()).join(": ");
    text.truncate(text.floor_char_boundary(CAUSE_BYTES_MAX));
    text
}
