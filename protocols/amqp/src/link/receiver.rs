// SPDX-License-Identifier: Apache-2.0
//! The broker's receiving endpoint of a link: its target and the producer's credit [AMQP 2.6.7].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hind_model::command::{Command, Send, SessionCommand};
use hind_model::id::{SessionId, TransactionId};
use hind_model::terminus::{Tag, TerminusCommand};
use hind_model::time::Instant;

use crate::codec::{Flow, Transfer};
use crate::context::Context;
use crate::convert::Target;
use crate::delivery_tag::DeliveryTag;
use crate::endpoint::Endpoint;
use crate::fault::{Fault, Scope, condition};
use crate::options::Options;
use crate::partial::Partial;
use crate::site::identity::Arriving;
use crate::site::inbound::Inbound;
use crate::site::mirror::Incoming;
use crate::ticket::Request;
use crate::tunnel::{self, Tunnel};

/// The bytes that a link's credit may stand for. A link with large messages gets less credit.
const CREDIT_BYTES: u64 = 16 * 1024 * 1024;

/// An attached link on which the client sends.
#[derive(Debug)]
pub(crate) struct Receiver {
    /// The destination of its messages.
    pub target: Target,
    /// `rcv-settle-mode` is `second`: the broker settles only after the client has.
    pub settles_second: bool,
    /// The client's source supports the outcome `rejected`.
    pub supports_rejected: bool,
    /// The client's source supports the outcome `modified`.
    pub supports_modified: bool,
    /// A temporary node that is deleted when the link is closed.
    pub dynamic: Option<Arc<str>>,
    /// The message that is arriving in several transfers.
    pub partial: Option<Box<Partial>>,
    /// On an anonymous relay, the tag of the latest delivery.
    pub relayed: Option<DeliveryTag>,
    /// Set if the target is retained after a detach, so that the link can be resumed.
    pub retained: Option<RetainedTags>,
    /// Set if messages may arrive in their Core encoding.
    pub tunnel: Tunnel,
    /// The `message-format` of the latest delivery.
    pub format: u32,
    /// Set if this broker has attached the link, to receive from another site.
    pub site: Option<Box<Inbound>>,
    /// Set if its messages come from another site, except by a mirror.
    pub arriving: Option<Box<Arriving>>,
    /// Set if it is the link of another broker's mirror.
    pub mirror: Option<Box<Incoming>>,
    /// The link's `delivery-count`.
    count: u32,
    credit: u32,
    /// The number of messages that have arrived and are not settled.
    unanswered: u32,
    /// A request for address capacity is pending at the engine.
    awaits_capacity: bool,
    /// A moving average of the message length in bytes.
    average_length: u64,
    /// Set while the link is being drained, with the deadline if there is one.
    drain: Option<Option<Instant>>,
    /// The address that last refused a message because it was full.
    full: Option<Arc<str>>,
}

/// The tags that the engine remembers for a link that can be resumed [AMQP 2.6.13].
#[derive(Debug, Default)]
pub(crate) struct RetainedTags {
    /// The tag of the message that is arriving.
    pub arriving: Option<Tag>,
    /// The tags of the unsettled messages, by `delivery-id`.
    pub unsettled: BTreeMap<u32, Tag>,
    /// The tags that were accepted over an earlier link and have not been resumed yet.
    pub resumable: BTreeSet<Tag>,
    /// The broker's unsettled map did not fit into its attach frame, so the client may send no new message.
    pub is_incomplete: bool,
}

impl Receiver {
    /// A link without credit. `count` is the client's `initial-delivery-count`.
    pub fn new(target: Target, count: u32) -> Self {
        Self {
            target,
            settles_second: false,
            supports_rejected: true,
            supports_modified: true,
            dynamic: None,
            partial: None,
            relayed: None,
            retained: None,
            tunnel: None,
            format: 0,
            site: None,
            arriving: None,
            mirror: None,
            count,
            credit: 0,
            unanswered: 0,
            awaits_capacity: false,
            average_length: 0,
            drain: None,
            full: None,
        }
    }

    /// Accounts for the first transfer of a new message.
    ///
    /// # Errors
    /// The link has no credit, or its unsettled map is incomplete.
    pub fn begin(&mut self, transfer: &Transfer<'_>, handle: u32) -> Result<(), Fault> {
        if let Some(retained) = &mut self.retained {
            if retained.is_incomplete {
                let clause = "AMQP 2.7.3 incomplete-unsettled";
                let detail = "a new delivery arrived while the unsettled map is incomplete; settle the resumed ones and reattach";
                return Err(Fault::violation(
                    Scope::Link(handle),
                    condition::ILLEGAL_STATE,
                    clause,
                    detail,
                ));
            }
            retained.arriving = transfer.delivery_tag.map(Tag::from);
        }
        let Some(credit) = self.credit.checked_sub(1) else {
            return Err(Fault::violation(
                Scope::Link(handle),
                condition::TRANSFER_LIMIT_EXCEEDED,
                "AMQP 2.6.7",
                "a transfer arrived without link credit",
            ));
        };
        self.credit = credit;
        self.format = transfer.message_format.unwrap_or(0);
        self.count = self.count.wrapping_add(1);
        if matches!(self.target, Target::Anonymous) {
            self.relayed = transfer.delivery_tag.and_then(DeliveryTag::new);
        }
        Ok(())
    }

    /// The decoder of the latest delivery, if that is tunnelled.
    pub fn tunnelled(&self) -> Option<tunnel::Decoder> {
        let is_core = matches!(self.format, tunnel::WHOLE | tunnel::LARGE);
        Some(tunnel::Decoder {
            tunnelling: self.tunnel.filter(|_| is_core)?,
            format: self.format,
        })
    }

    /// Whether a pre-settled message that cannot be routed detaches this link [ANONTERM 2.2.2]. In a transaction the
    /// failed commit reports the error instead, as in Artemis and Qpid Broker-J.
    pub fn reports_presettled(&self, transaction: Option<TransactionId>) -> bool {
        matches!(self.target, Target::Anonymous)
            && (transaction.is_none() || !self.supports_rejected)
    }

    /// Accounts for a resumed delivery. Returns whether its tag was accepted over an earlier link.
    pub fn resume(&mut self, number: u32, tag: &[u8]) -> bool {
        // Clients differ on whether that needs credit.
        self.credit = self.credit.saturating_sub(1);
        self.count = self.count.wrapping_add(1);
        let Some(retained) = &mut self.retained else {
            return false;
        };
        let Some(tag) = retained.resumable.take(tag) else {
            return false;
        };
        retained.unsettled.insert(number, tag);
        self.unanswered += 1;
        true
    }

    /// Submits a message to the engine, with a ticket if its result matters to the link.
    pub fn send(
        &mut self,
        number: u32,
        is_settled: bool,
        mut send: Send,
        endpoint: Endpoint,
        cx: &mut Context<'_>,
    ) {
        if let Some(site) = &self.site {
            site.stamp(&mut send.message, cx);
            if is_settled {
                self.report_stored(cx);
            }
        }
        if let Some(arriving) = &self.arriving {
            let is_counted = self.site.as_ref().is_some_and(|it| it.counts_hops());
            arriving.stamp(&mut send.message, is_counted, cx);
        }
        let is_awaited = !is_settled || self.reports_presettled(send.transaction);
        send.ticket = is_awaited.then(|| Request::Transfer(endpoint.channel, number).ticket());
        self.renew_if_low(endpoint.channel, endpoint.handle, endpoint.session, cx);
        if let Some(retained) = &mut self.retained
            && let Some(tag) = retained.arriving.take()
            && !is_settled
            && send.transaction.is_none()
        {
            retained.unsettled.insert(number, tag.clone());
            let send = TerminusCommand::Send(endpoint.session, tag, Box::new(send));
            return cx.submit(Command::Terminus(endpoint.consumer(), send));
        }
        cx.submit(Command::Send(endpoint.session, send));
    }

    /// Releases the tag of a settled delivery.
    pub fn forget(&mut self, number: u32, endpoint: Endpoint, cx: &mut Context<'_>) {
        let retained = self.retained.as_mut();
        if let Some(tag) = retained.and_then(|it| it.unsettled.remove(&number)) {
            cx.submit(Command::Terminus(
                endpoint.consumer(),
                TerminusCommand::Settle(tag),
            ));
        }
    }

    /// Accounts for a complete message of `length` bytes. `is_answered`: it will get an outcome.
    pub fn arrived(&mut self, length: u64, is_answered: bool) {
        self.unanswered += u32::from(is_answered);
        self.average_length = (7 * self.average_length + length) / 8;
    }

    /// Accounts for a message that has been settled.
    pub fn answered(&mut self) {
        self.unanswered = self.unanswered.saturating_sub(1);
    }

    /// Counts a message of a link from another site.
    pub fn report_stored(&mut self, cx: &mut Context<'_>) {
        if let Some(site) = &mut self.site {
            site.stored(cx);
        }
    }

    /// Drains a link from another site and grants no more credit, or ends that. Returns whether a flow frame must be sent.
    pub fn pause(&mut self, is_paused: bool, endpoint: Endpoint, cx: &mut Context<'_>) -> bool {
        let Some(site) = self.site.as_mut().filter(|it| it.is_paused != is_paused) else {
            return false;
        };
        site.is_paused = is_paused;
        self.drain = (is_paused && self.credit > 0).then_some(None);
        self.renew_if_low(endpoint.channel, endpoint.handle, endpoint.session, cx);
        self.credit > 0
    }

    /// Asks for the credit of the next batch.
    pub fn pull(&mut self, endpoint: Endpoint, cx: &mut Context<'_>) {
        if !self.awaits_capacity {
            self.request_capacity(endpoint.channel, endpoint.handle, endpoint.session, cx);
        }
    }

    /// Runs the timer of a link from another site.
    pub fn expire(&mut self, endpoint: Endpoint, cx: &mut Context<'_>) {
        if self.site.as_mut().is_some_and(|it| it.expire(cx)) {
            self.request_capacity(endpoint.channel, endpoint.handle, endpoint.session, cx);
        }
    }

    /// Whether no message is in flight, and none can follow.
    pub fn is_quiet(&self) -> bool {
        self.credit == 0 && self.unanswered == 0 && self.partial.is_none()
    }

    /// The full credit, and the rest at which it is renewed.
    fn credits(&self, options: &Options) -> (u32, u32) {
        match &self.site {
            Some(site) => site.credits(options),
            None => (options.credits, options.low_credits),
        }
    }

    /// The number of messages that may be in flight.
    fn window(&self, options: &Options) -> u32 {
        let by_size = CREDIT_BYTES / self.average_length.max(1);
        let by_size = u32::try_from(by_size).unwrap_or(u32::MAX);
        self.credits(options).0.min(by_size.max(10))
    }

    /// Asks the engine whether the address has capacity, if the credit is low. The reply renews the credit.
    pub fn renew_if_low(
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
        let (credits, low_credits) = self.credits(cx.options);
        // Fast path: no window exceeds `credits`, so no threshold exceeds `low_credits`.
        if self.awaits_capacity || left > u64::from(low_credits) {
            return;
        }
        let low = u64::from(self.window(cx.options)) * u64::from(low_credits) / u64::from(credits);
        match &mut self.site {
            _ if left > low => {}
            Some(site) if site.is_paused => {}
            Some(site) if site.pulls() => site.starve(cx),
            _ => self.request_capacity(channel, handle, session, cx),
        }
    }

    fn request_capacity(
        &mut self,
        channel: u16,
        handle: u32,
        session: SessionId,
        cx: &mut Context<'_>,
    ) {
        self.awaits_capacity = true;
        if self.site.as_mut().is_some_and(|it| it.postpone_request()) {
            return;
        }
        let address = match (self.full.take(), &self.target) {
            (Some(full), _) => full,
            (None, Target::Node(node) | Target::Within(node)) => Arc::clone(&node.address),
            // An anonymous relay has no address to wait for.
            (None, Target::Anonymous) => Arc::from(""),
        };
        let request = SessionCommand::Room {
            address,
            patient: true,
            ticket: Request::Capacity(channel, handle).ticket(),
        };
        cx.submit(Command::Session(session, request));
    }

    /// Starts to drain the credit because the address `full` has refused a message [AMQP 2.6.7]. It is renewed when the
    /// address has capacity. Returns whether a flow frame must be sent.
    pub fn drain(
        &mut self,
        full: &Arc<str>,
        channel: u16,
        handle: u32,
        session: SessionId,
        cx: &mut Context<'_>,
    ) -> bool {
        self.full = Some(Arc::clone(full));
        if let Some(site) = &mut self.site {
            site.back_off(cx);
        }
        if self.drain.is_some() || self.credit == 0 {
            return false;
        }
        let limit = cx.options.drain_time_out;
        let until = limit.map(|limit| cx.now.monotonic.after(limit));
        if let Some(until) = until {
            cx.wake_at(until);
        }
        self.drain = Some(until);
        // Some clients do not answer a drain. They too must continue when there is capacity.
        if !self.awaits_capacity {
            self.request_capacity(channel, handle, session, cx);
        }
        true
    }

    /// Whether the next message needs credit that the engine has been asked for.
    pub fn awaits_credit(&self) -> bool {
        self.credit == 0 && self.awaits_capacity && self.partial.is_none()
    }

    /// Whether the credit is being drained.
    pub fn is_draining(&self) -> bool {
        self.drain.is_some()
    }

    /// Whether the drain has timed out. If it has not, the next check is scheduled.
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

    /// Applies the `delivery-count` of the client's flow frame. Advancing it without transfers uses up credit
    /// [AMQP 2.6.7].
    pub fn counted(&mut self, count: Option<u32>) {
        let back = count.map_or(0, |count| count.wrapping_sub(self.count));
        if let Some(left) = self.credit.checked_sub(back) {
            self.credit = left;
            self.count = self.count.wrapping_add(back);
        }
    }

    /// The engine has refused the request for capacity.
    pub fn capacity_refused(&mut self) {
        self.awaits_capacity = false;
    }

    /// Renews the credit, because the address has capacity.
    pub fn grant_credit(&mut self, options: &Options) {
        self.awaits_capacity = false;
        if let Some(site) = &mut self.site {
            site.feed();
            if site.is_paused {
                return;
            }
        }
        self.drain = None;
        let window = self.window(options);
        self.credit = self.credit.max(window.saturating_sub(self.unanswered));
    }

    /// The link's flow state.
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

/// Checks the fields that the first transfer of a delivery must have and later ones must not change [AMQP 2.7.5].
pub(crate) fn check_part(
    transfer: &Transfer<'_>,
    partial: Option<&Partial>,
    settles_second: bool,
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
    if !transfer.settled && transfer.rcv_settle_mode == Some(1) && !settles_second {
        let detail = "a transfer has rcv-settle-mode second on a link whose mode is first";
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
        let detail = "a new delivery-id arrived before the last transfer of the previous delivery";
        return wrong("AMQP 2.7.5 delivery-id", detail);
    }
    if transfer
        .delivery_tag
        .is_some_and(|tag| *tag != *partial.tag)
    {
        let detail = "the transfers of one delivery have different delivery-tags";
        return wrong("AMQP 2.7.5 delivery-tag", detail);
    }
    if transfer
        .message_format
        .is_some_and(|format| format != partial.format)
    {
        let detail = "the transfers of one delivery have different message-formats";
        return wrong("AMQP 2.7.5 message-format", detail);
    }
    Ok(())
}
