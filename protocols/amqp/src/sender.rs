// SPDX-License-Identifier: Apache-2.0
//! A link on which the broker sends: a consumer, and the credit that its client gives it [AMQP 2.6.7].

use std::sync::Arc;

use hind_model::command::{ConsumerCommand, Credit};
use hind_model::id::{ConsumerId, DeliveryId, TransactionId};
use hind_model::terminus::Tags;

use crate::codec::{Flow, Value};
use crate::context::Context;
use crate::fault::{Fault, Scope};
use crate::ticket::{Asked, Verdict};
use crate::transactions;

/// One that is attached.
#[derive(Debug)]
pub(crate) struct Sender {
    /// What the engine calls it.
    pub consumer: ConsumerId,
    /// Messages go out settled.
    pub is_settled: bool,
    /// What becomes of a delivery that its client settles without a word.
    pub default_outcome: Verdict,
    /// The queue that is deleted when the link is closed rather than detached.
    pub ends_with_link: Option<Arc<str>>,
    /// The longest message that its client takes, in bytes as they are sent.
    pub message_size_max: Option<u64>,
    /// Messages are acquired in this transaction for as long as it is open [AMQP 4.4.3].
    pub acquires: Option<TransactionId>,
    /// Its source outlives it: what that calls deliveries, and the last that had gone out before this link.
    pub kept: Option<(Tags, DeliveryId)>,
    /// Messages that have gone out, and credit that was used up (`delivery-count`).
    count: u32,
    /// Messages that may still go out; below zero if the client has taken back what was used already.
    left: i64,
    stop: Stop,
    /// What the client has said since it has asked for that.
    next: Option<RequestedCredit>,
}

/// What the engine has to do before the client is told how things are.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stop {
    No,
    /// It delivers what there is, because credit is to be used up.
    Draining,
    /// It has been told to deliver nothing more, and may still have.
    Drained,
    /// The same, but what is left of the credit stays.
    Ebbing,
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
    /// What a flow says of its link; `None`: nothing that changes anything.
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
    /// One without credit.
    pub fn new(consumer: ConsumerId) -> Self {
        Self {
            consumer,
            is_settled: false,
            default_outcome: Verdict::Modified,
            ends_with_link: None,
            message_size_max: None,
            acquires: None,
            kept: None,
            count: 0,
            left: 0,
            stop: Stop::No,
            next: None,
        }
    }

    /// A message goes out.
    pub fn sent(&mut self) {
        self.count = self.count.wrapping_add(1);
        self.left -= 1;
    }

    /// What goes out from now on is acquired in this transaction, if the client has named one.
    pub fn acquire(&mut self, transaction: Option<TransactionId>, cx: &mut Context<'_>) {
        if let Some(transaction) = transaction
            && self.acquires.replace(transaction).is_none()
            && self.is_settled
        {
            // A rollback has to find the messages on their queue.
            cx.ask_of(self.consumer, ConsumerCommand::SettleByDelivery);
        }
    }

    /// The client gives credit, or takes it back. Whether it is to be told how things are now.
    ///
    /// What it says counts from the messages that it has seen: those under way are of its credit already.
    pub fn flow(
        &mut self,
        wish: RequestedCredit,
        channel: u16,
        handle: u32,
        cx: &mut Context<'_>,
    ) -> bool {
        if self.stop != Stop::No {
            // Looked at when that has ended.
            self.next = Some(wish);
            return false;
        }
        // Counts are serial numbers, credit is not: all of its 32 bits count.
        let unseen = self.count.wrapping_sub(wish.count.unwrap_or(0));
        let left = i64::from(wish.credit) - i64::from(unseen.cast_signed());
        let more = left - std::mem::replace(&mut self.left, left);
        if more != 0 {
            give(self.consumer, more, cx);
        }
        if wish.drain || (wish.echo && more < 0) {
            self.stop = if wish.drain {
                Stop::Draining
            } else {
                Stop::Ebbing
            };
            flush(self.consumer, channel, handle, cx);
            return false;
        }
        wish.echo
    }

    /// Everything that there was has been delivered. Whether the client is to be told, behind all of that.
    pub fn flushed(&mut self, channel: u16, handle: u32, cx: &mut Context<'_>) -> bool {
        if self.stop == Stop::Draining {
            // What comes now is not to go out behind the answer.
            let none = ConsumerCommand::SetCredit(Credit::messages(0));
            cx.ask_of(self.consumer, none);
            flush(self.consumer, channel, handle, cx);
            self.stop = Stop::Drained;
            return false;
        }
        self.stop != Stop::No
    }

    /// What the client is told then, and what it has said meanwhile.
    pub fn stopped(&mut self, handle: u32) -> (Flow<'static>, Option<RequestedCredit>) {
        let is_drained = self.stop == Stop::Drained;
        if is_drained {
            self.count = self.count.wrapping_add(self.credit());
            self.left = self.left.min(0);
        }
        self.stop = Stop::No;
        (self.state(is_drained, handle), self.next.take())
    }

    /// Messages that may still go out.
    pub fn credit(&self) -> u32 {
        u32::try_from(self.left.max(0)).unwrap_or(u32::MAX)
    }

    /// What the client is told of it.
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
/// It is not open.
pub(crate) fn acquisition(
    flow: &Flow<'_>,
    handle: u32,
    cx: &Context<'_>,
) -> Result<Option<TransactionId>, Fault> {
    match flow.properties.and_then(|all| all.get("txn-id")) {
        None | Some(Value::Null) => Ok(None),
        Some(Value::Binary(name)) if let Some(id) = cx.transactions.named(name) => Ok(Some(id)),
        Some(_) => Err(transactions::unknown(Scope::Link(handle))),
    }
}

fn give(consumer: ConsumerId, messages: i64, cx: &mut Context<'_>) {
    let credit = Credit { messages, bytes: 0 };
    cx.ask_of(consumer, ConsumerCommand::Credit(credit));
}

fn flush(consumer: ConsumerId, channel: u16, handle: u32, cx: &mut Context<'_>) {
    let ticket = Asked::Drain(channel, handle).ticket();
    cx.ask_of(consumer, ConsumerCommand::Flush(ticket));
}
