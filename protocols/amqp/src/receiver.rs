// SPDX-License-Identifier: Apache-2.0
//! A link on which the broker receives: where its messages go, and the credit for them [AMQP 2.6.7].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hind_model::command::{Command, Send, SessionCommand};
use hind_model::id::{SessionId, TransactionId};
use hind_model::terminus::{Tag, TerminusCommand};
use hind_model::time::Instant;

use crate::attach::Place;
use crate::codec::{Flow, Transfer};
use crate::context::Context;
use crate::convert::Target;
use crate::delivery_tag::DeliveryTag;
use crate::fault::{Fault, Scope, condition};
use crate::options::Options;
use crate::partial::Partial;
use crate::ticket::Asked;

/// Bytes that the messages may come to for which a client has credit: with larger ones it gets less of it.
const CREDIT_BYTES: u64 = 16 * 1024 * 1024;

/// One that is attached.
#[derive(Debug)]
pub(crate) struct Receiver {
    /// Where its messages go.
    pub target: Target,
    /// The client is to settle after the broker (`rcv-settle-mode` second).
    pub is_second: bool,
    /// `rejected` is among the outcomes that its client knows.
    pub knows_rejected: bool,
    /// `modified`, likewise.
    pub knows_modified: bool,
    /// A temporary node that is deleted when the link is closed.
    pub dynamic: Option<Arc<str>>,
    /// The message that is arriving in parts.
    pub partial: Option<Box<Partial>>,
    /// On an anonymous relay, the tag of the latest delivery.
    pub relayed: Option<DeliveryTag>,
    /// Its target outlives it.
    pub remembered: Option<Remembered>,
    /// Messages that have come (`delivery-count`).
    count: u32,
    credit: u32,
    /// Messages that have come and are not answered.
    unanswered: u32,
    /// The engine has been asked whether there is room for more.
    asked: bool,
    /// About how long a message is here, in bytes.
    typical: u64,
    /// The client is to give its credit back. By then, if there is a limit.
    drain: Option<Option<Instant>>,
    /// The address that was full last.
    full: Option<Arc<str>>,
}

/// The tags that the engine remembers for a link that can be resumed [AMQP 2.6.13].
#[derive(Debug, Default)]
pub(crate) struct Remembered {
    /// Of the message that is arriving.
    pub arriving: Option<Tag>,
    /// Of those that have come, by their `delivery-id`.
    pub unsettled: BTreeMap<u32, Tag>,
    /// Of those that were accepted over an earlier link, and have no `delivery-id` yet.
    pub resumable: BTreeSet<Tag>,
    /// There are more of those than the client could be told: it may send nothing new.
    pub is_incomplete: bool,
}

impl Receiver {
    /// One without credit, whose client has counted that far.
    pub fn new(target: Target, count: u32) -> Self {
        Self {
            target,
            is_second: false,
            knows_rejected: true,
            knows_modified: true,
            dynamic: None,
            partial: None,
            relayed: None,
            remembered: None,
            count,
            credit: 0,
            unanswered: 0,
            asked: false,
            typical: 0,
            drain: None,
            full: None,
        }
    }

    /// A message begins to arrive.
    ///
    /// # Errors
    /// There was no credit for it, or older ones have to be settled first.
    pub fn begin(&mut self, transfer: &Transfer<'_>, handle: u32) -> Result<(), Fault> {
        if let Some(remembered) = &mut self.remembered {
            if remembered.is_incomplete {
                let clause = "AMQP 2.7.3 incomplete-unsettled";
                let detail = "a new message came while the unsettled map is incomplete";
                return Err(Fault::violation(
                    Scope::Link(handle),
                    condition::ILLEGAL_STATE,
                    clause,
                    detail,
                ));
            }
            remembered.arriving = transfer.delivery_tag.map(Tag::from);
        }
        let Some(credit) = self.credit.checked_sub(1) else {
            return Err(Fault::violation(
                Scope::Link(handle),
                condition::TRANSFER_LIMIT_EXCEEDED,
                "AMQP 2.6.7",
                "a message came for which there was no credit",
            ));
        };
        self.credit = credit;
        self.count = self.count.wrapping_add(1);
        if matches!(self.target, Target::Anonymous) {
            self.relayed = transfer.delivery_tag.and_then(DeliveryTag::new);
        }
        Ok(())
    }

    /// Whether a pre-settled message that cannot be routed detaches this link [ANONTERM 2.2.2]. In a transaction the
    /// failed commit reports the error instead, as in Artemis and Qpid Broker-J.
    pub fn reports_presettled(&self, transaction: Option<TransactionId>) -> bool {
        matches!(self.target, Target::Anonymous) && (transaction.is_none() || !self.knows_rejected)
    }

    /// A delivery is resumed under this number. Whether it is one that was accepted.
    pub fn resume(&mut self, number: u32, tag: &[u8]) -> bool {
        // Clients differ on whether that needs credit.
        self.credit = self.credit.saturating_sub(1);
        self.count = self.count.wrapping_add(1);
        let Some(remembered) = &mut self.remembered else {
            return false;
        };
        let Some(tag) = remembered.resumable.take(tag) else {
            return false;
        };
        remembered.unsettled.insert(number, tag);
        self.unanswered += 1;
        true
    }

    /// Hands the message of this number to the engine, with a ticket if its result matters to the link.
    pub fn send(
        &mut self,
        number: u32,
        is_settled: bool,
        mut send: Send,
        place: Place,
        cx: &mut Context<'_>,
    ) {
        let is_awaited = !is_settled || self.reports_presettled(send.transaction);
        send.ticket = is_awaited.then(|| Asked::Transfer(place.channel, number).ticket());
        self.ask_for_room(place.channel, place.handle, place.session, cx);
        if let Some(remembered) = &mut self.remembered
            && let Some(tag) = remembered.arriving.take()
            && !is_settled
            && send.transaction.is_none()
        {
            remembered.unsettled.insert(number, tag.clone());
            let send = TerminusCommand::Send(place.session, tag, Box::new(send));
            return cx.ask(Command::Terminus(place.consumer(), send));
        }
        cx.ask(Command::Send(place.session, send));
    }

    /// The message of this number is settled: nobody will ask about its tag.
    pub fn forget(&mut self, number: u32, place: Place, cx: &mut Context<'_>) {
        let remembered = self.remembered.as_mut();
        if let Some(tag) = remembered.and_then(|it| it.unsettled.remove(&number)) {
            cx.ask(Command::Terminus(
                place.consumer(),
                TerminusCommand::Settle(tag),
            ));
        }
    }

    /// A message of that length has come, and will be answered.
    pub fn arrived(&mut self, length: u64, is_answered: bool) {
        self.unanswered += u32::from(is_answered);
        self.typical = (7 * self.typical + length) / 8;
    }

    /// One of them is answered.
    pub fn answered(&mut self) {
        self.unanswered = self.unanswered.saturating_sub(1);
    }

    /// How many messages may be under way.
    fn window(&self, options: &Options) -> u32 {
        let by_size = CREDIT_BYTES / self.typical.max(1);
        let by_size = u32::try_from(by_size).unwrap_or(u32::MAX);
        options.credits.min(by_size.max(10))
    }

    /// Asks for room if the client is to get more credit soon.
    pub fn ask_for_room(
        &mut self,
        channel: u16,
        handle: u32,
        session: SessionId,
        cx: &mut Context<'_>,
    ) {
        if self.drain.is_some() {
            if self.credit > 0 {
                return;
            }
            self.drain = None;
        }
        let left = u64::from(self.credit) + u64::from(self.unanswered);
        // No window is larger than `credits`: while there is more than this, nothing need be worked out.
        if self.asked || left > u64::from(cx.options.low_credits) {
            return;
        }
        let window = self.window(cx.options);
        let low =
            u64::from(window) * u64::from(cx.options.low_credits) / u64::from(cx.options.credits);
        if left <= low {
            self.ask(channel, handle, session, cx);
        }
    }

    fn ask(&mut self, channel: u16, handle: u32, session: SessionId, cx: &mut Context<'_>) {
        self.asked = true;
        let address = match (self.full.take(), &self.target) {
            (Some(full), _) => full,
            (None, Target::Node(node)) => Arc::clone(&node.address),
            // No place is full that is not named.
            (None, Target::Anonymous) => Arc::from(""),
        };
        let room = SessionCommand::Room {
            address,
            patient: true,
            ticket: Asked::Room(channel, handle).ticket(),
        };
        cx.ask(Command::Session(session, room));
    }

    /// A message was refused, because that address is full: its client is to give back what credit it has, and gets new credit
    /// when there is room [AMQP 2.6.7]. Whether it has to be told.
    pub fn drain(
        &mut self,
        full: &Arc<str>,
        channel: u16,
        handle: u32,
        session: SessionId,
        cx: &mut Context<'_>,
    ) -> bool {
        self.full = Some(Arc::clone(full));
        if self.drain.is_some() || self.credit == 0 {
            return false;
        }
        let limit = cx.options.drain_time_out;
        let until = limit.map(|limit| cx.now.monotonic.after(limit));
        if let Some(until) = until {
            cx.wake_at(until);
        }
        self.drain = Some(until);
        // There are clients that do not answer: they, too, go on when there is room.
        if !self.asked {
            self.ask(channel, handle, session, cx);
        }
        true
    }

    /// Whether the next message needs credit that the engine has been asked for.
    pub fn awaits_credit(&self) -> bool {
        self.credit == 0 && self.asked && self.partial.is_none()
    }

    /// Whether the client is to give its credit back.
    pub fn is_draining(&self) -> bool {
        self.drain.is_some()
    }

    /// Whether the client has had its time for that.
    pub fn is_overdue(&self, cx: &mut Context<'_>) -> bool {
        let Some(Some(until)) = self.drain else {
            return false;
        };
        let is_over = until <= cx.now.monotonic;
        if !is_over {
            cx.wake_at(until);
        }
        is_over
    }

    /// The client has counted on without sending anything: so much credit it has given back [AMQP 2.6.7].
    pub fn counted(&mut self, count: Option<u32>) {
        let back = count.map_or(0, |count| count.wrapping_sub(self.count));
        if let Some(left) = self.credit.checked_sub(back) {
            self.credit = left;
            self.count = self.count.wrapping_add(back);
        }
    }

    /// There is still no room, nor is there anything to wait for.
    pub fn has_no_room(&mut self) {
        self.asked = false;
    }

    /// There is room: the client gets its credit.
    pub fn has_room(&mut self, options: &Options) {
        self.asked = false;
        self.drain = None;
        let window = self.window(options);
        self.credit = self.credit.max(window.saturating_sub(self.unanswered));
    }

    /// What the client is told of it.
    pub fn state(&self, handle: u32) -> Flow<'static> {
        Flow {
            handle: Some(handle),
            delivery_count: Some(self.count),
            link_credit: Some(self.credit),
            drain: self.drain.is_some(),
            ..Flow::default()
        }
    }
}

/// What the first part of a message has to say, and the others must not change [AMQP 2.7.5].
pub(crate) fn check_part(
    transfer: &Transfer<'_>,
    partial: Option<&Partial>,
    is_second: bool,
    handle: u32,
) -> Result<(), Fault> {
    let wrong = |clause, detail| {
        Err(Fault::violation(
            Scope::Link(handle),
            condition::INVALID_FIELD,
            clause,
            detail,
        ))
    };
    if !transfer.settled && transfer.rcv_settle_mode == Some(1) && !is_second {
        let detail = "a message asks for a settle mode that its link does not have";
        return wrong("AMQP 2.7.5 rcv-settle-mode", detail);
    }
    if transfer
        .delivery_tag
        .is_some_and(|tag| tag.len() > DeliveryTag::LENGTH_MAX)
    {
        return wrong("AMQP 2.8.7", "a delivery tag is longer than 32 bytes");
    }
    let Some(partial) = partial else {
        if transfer.delivery_id.is_none() {
            let detail = "the first transfer of a message has no delivery-id";
            return wrong("AMQP 2.7.5 delivery-id", detail);
        }
        if transfer.delivery_tag.is_none() {
            let detail = "the first transfer of a message has no delivery-tag";
            return wrong("AMQP 2.7.5 delivery-tag", detail);
        }
        return Ok(());
    };
    if transfer.delivery_id.is_some_and(|id| id != partial.number) {
        let detail = "a message has begun before the one before has ended";
        return wrong("AMQP 2.7.5 delivery-id", detail);
    }
    if transfer
        .delivery_tag
        .is_some_and(|tag| *tag != *partial.tag)
    {
        let detail = "the parts of a message have different tags";
        return wrong("AMQP 2.7.5 delivery-tag", detail);
    }
    if transfer
        .message_format
        .is_some_and(|format| format != partial.format)
    {
        let detail = "the parts of a message have different formats";
        return wrong("AMQP 2.7.5 message-format", detail);
    }
    Ok(())
}
