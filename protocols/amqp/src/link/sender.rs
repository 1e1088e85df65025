// SPDX-License-Identifier: Apache-2.0
//! The broker's sending endpoint of a link: a consumer and the credit that its client grants [AMQP 2.6.7].

use std::sync::Arc;

use hind_model::command::{ConsumerCommand, Credit};
use hind_model::id::{ConsumerId, DeliveryId, TransactionId};
use hind_model::terminus::Tags;

use crate::codec::{Flow, Value};
use crate::context::Context;
use crate::fault::{Fault, Scope};
use crate::site::outbound::Outbound;
use crate::ticket::{OutcomeKind, Request};
use crate::transaction;
use crate::tunnel::Tunnel;

/// What is taken off the credit of a consumer that is held. It exceeds any link credit.
const HELD: i64 = 1 << 40;

/// An attached link on which the client receives.
#[derive(Debug)]
pub(crate) struct Sender {
    /// The engine's id for the consumer.
    pub consumer: ConsumerId,
    /// Messages are sent settled.
    pub is_settled: bool,
    /// The outcome of a delivery that the client settles without one.
    pub default_outcome: OutcomeKind,
    /// The queue that is deleted when the link is closed rather than detached.
    pub ends_with_link: Option<Arc<str>>,
    /// The client's `max-message-size`, in encoded bytes.
    pub message_size_max: Option<u64>,
    /// Messages are acquired in this transaction for as long as it is open [AMQP 4.4.3].
    pub acquires: Option<TransactionId>,
    /// Set if the source is retained after a detach: its delivery tags, and the last delivery sent before this link.
    pub retained: Option<(Tags, DeliveryId)>,
    /// Set if messages that did not arrive over AMQP are sent in their Core encoding.
    pub tunnel: Tunnel,
    /// Set if the link leads to another site.
    pub site: Option<Box<Outbound>>,
    /// The other end is a Hind site, which wants each message named.
    pub names_messages: bool,
    /// The consumer gets no messages, whatever its credit is.
    is_held: bool,
    /// The link's `delivery-count`: messages sent plus credit drained.
    count: u32,
    /// The remaining credit. It is negative if the client has revoked credit that was already used.
    left: i64,
    stop: Stop,
    /// The latest flow that arrived while a drain or stop was in progress.
    next: Option<RequestedCredit>,
}

/// The progress of a drain or stop, which the broker confirms with a flow frame.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stop {
    No,
    /// The engine is delivering the available messages.
    Draining,
    /// The consumer's credit is set to zero; deliveries may still be on their way from the engine.
    Drained,
    /// The client has reduced its credit and asked for an echo; deliveries may still be on their way from the engine.
    Stopping,
}

/// The link credit that the client's latest flow frame has set.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct RequestedCredit {
    count: Option<u32>,
    credit: u32,
    drain: bool,
    echo: bool,
}

impl RequestedCredit {
    /// The link state of a flow frame; `None` if it has no `link-credit`.
    pub fn of(flow: &Flow<'_>) -> Option<Self> {
        Some(Self {
            count: flow.delivery_count,
            credit: flow.link_credit?,
            drain: flow.drain,
            echo: flow.echo,
        })
    }
}

impl Sender {
    /// A link without credit.
    pub fn new(consumer: ConsumerId) -> Self {
        Self {
            consumer,
            is_settled: false,
            default_outcome: OutcomeKind::Modified,
            ends_with_link: None,
            message_size_max: None,
            acquires: None,
            retained: None,
            tunnel: None,
            site: None,
            names_messages: false,
            is_held: false,
            count: 0,
            left: 0,
            stop: Stop::No,
            next: None,
        }
    }

    /// Accounts for a message that is sent.
    pub fn sent(&mut self) {
        self.count = self.count.wrapping_add(1);
        self.left -= 1;
    }

    /// Suspends the engine's deliveries, or resumes them. The link's credit is unaffected.
    pub fn hold(&mut self, is_held: bool, cx: &mut Context<'_>) {
        if std::mem::replace(&mut self.is_held, is_held) != is_held {
            add_credit(self.consumer, if is_held { -HELD } else { HELD }, cx);
        }
    }

    /// Acquires all later messages in `transaction`, if the client has named one.
    pub fn acquire(&mut self, transaction: Option<TransactionId>, cx: &mut Context<'_>) {
        if let Some(transaction) = transaction
            && self.acquires.replace(transaction).is_none()
            && self.is_settled
        {
            // A rollback has to find the messages on their queue.
            cx.submit_consumer(self.consumer, ConsumerCommand::SettleByDelivery);
        }
    }

    /// Applies the credit of a flow frame. Returns whether the link's state must be echoed now.
    ///
    /// The credit counts from the messages that the client has seen, so those in flight have used some of it.
    pub fn flow(
        &mut self,
        requested: RequestedCredit,
        channel: u16,
        handle: u32,
        cx: &mut Context<'_>,
    ) -> bool {
        if self.stop != Stop::No {
            // Applied when the drain or stop is complete.
            self.next = Some(requested);
            return false;
        }
        // Counts are serial numbers, credit is not: all of its 32 bits count.
        let unseen = self.count.wrapping_sub(requested.count.unwrap_or(0));
        let left = i64::from(requested.credit) - i64::from(unseen.cast_signed());
        let more = left - std::mem::replace(&mut self.left, left);
        if more != 0 {
            add_credit(self.consumer, more, cx);
        }
        if requested.drain || (requested.echo && more < 0) {
            self.stop = if requested.drain {
                Stop::Draining
            } else {
                Stop::Stopping
            };
            flush(self.consumer, channel, handle, cx);
            return false;
        }
        requested.echo
    }

    /// The engine has delivered all available messages. Returns whether the confirming flow frame is due after them.
    pub fn flushed(&mut self, channel: u16, handle: u32, cx: &mut Context<'_>) -> bool {
        if self.stop == Stop::Draining {
            // No message may follow the flow frame that confirms the drain.
            let none =
                ConsumerCommand::SetCredit(Credit::messages(-HELD * i64::from(self.is_held)));
            cx.submit_consumer(self.consumer, none);
            flush(self.consumer, channel, handle, cx);
            self.stop = Stop::Drained;
            return false;
        }
        self.stop != Stop::No
    }

    /// Completes a drain or stop. Returns the state to send, and the client's flow that arrived meanwhile.
    pub fn stopped(&mut self, handle: u32) -> (Flow<'static>, Option<RequestedCredit>) {
        let is_drained = self.stop == Stop::Drained;
        if is_drained {
            self.count = self.count.wrapping_add(self.credit());
            self.left = self.left.min(0);
        }
        self.stop = Stop::No;
        (self.state(is_drained, handle), self.next.take())
    }

    /// The remaining credit.
    pub fn credit(&self) -> u32 {
        u32::try_from(self.left.max(0)).unwrap_or(u32::MAX)
    }

    /// The link's flow state.
    pub fn state(&self, drained: bool, handle: u32) -> Flow<'static> {
        Flow {
            handle: Some(handle),
            delivery_count: Some(self.count),
            link_credit: Some(self.credit()),
            available: Some(0),
            drain: drained,
            ..Flow::default()
        }
    }
}

/// The transaction that a flow names for the messages of its link [AMQP 4.4.3].
///
/// # Errors
/// The transaction is not open.
pub(crate) fn acquisition(
    flow: &Flow<'_>,
    handle: u32,
    cx: &Context<'_>,
) -> Result<Option<TransactionId>, Fault> {
    match flow.properties.and_then(|all| all.get("txn-id")) {
        None | Some(Value::Null) => Ok(None),
        Some(Value::Binary(name)) if let Some(id) = cx.transactions.named(name) => Ok(Some(id)),
        Some(_) => Err(transaction::unknown(Scope::Link(handle))),
    }
}

fn add_credit(consumer: ConsumerId, messages: i64, cx: &mut Context<'_>) {
    let credit = Credit { messages, bytes: 0 };
    cx.submit_consumer(consumer, ConsumerCommand::Credit(credit));
}

fn flush(consumer: ConsumerId, channel: u16, handle: u32, cx: &mut Context<'_>) {
    let ticket = Request::Drain(channel, handle).ticket();
    cx.submit_consumer(consumer, ConsumerCommand::Flush(ticket));
}
