// SPDX-License-Identifier: Apache-2.0
//! Messages of the client: from their first transfer to their outcome [AMQP 2.6.12, 2.6.14].

use bytes::BytesMut;
use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::id::{TransactionId, UploadId};

use super::{Arrival, Link, Session};
use crate::attach;
use crate::codec::{DeliveryState, Outcome, Transfer};
use crate::context::Context;
use crate::convert::{self, Unfit};
use crate::fault::{Fault, Scope, condition};
use crate::partial::{Content, Partial, Upload};
use crate::payload::Payload;
use crate::receiver::check_part;
use crate::settle::say_outcome;
use crate::ticket::Asked;
use crate::transactions;

impl Session {
    pub(super) fn transfer(
        &mut self,
        transfer: &Transfer<'_>,
        payload: Payload<'_>,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        self.next_incoming = self.next_incoming.wrapping_add(1);
        let handle = self.handle(transfer.handle)?;
        let receiver = match self.link(handle) {
            Some(Link::Receiver(receiver)) => receiver,
            Some(Link::Coordinator(_)) => return self.request(handle, transfer, payload, cx),
            // What was under way to a link that has been detached is for nobody [AMQP 2.6.5].
            Some(Link::Broken | Link::Leaving(..)) | None => return Ok(()),
            Some(Link::Attaching(attaching)) => {
                attaching.fault = Some(attach::overrun(handle));
                return Ok(());
            }
            Some(Link::Sender(_)) => return Err(attach::overrun(handle)),
        };
        let is_second = receiver.is_second;
        check_part(transfer, receiver.partial.as_deref(), is_second, handle)?;
        if receiver.partial.is_some() {
            return self.continue_partial(handle, transfer, payload, cx);
        }
        if !transfer.resume {
            receiver.begin(transfer, handle)?;
        }
        let relayed = receiver.relayed;
        let number = transfer.delivery_id.unwrap_or(0);
        if !self.arrivals.may_follow(number) {
            let detail = "delivery-ids do not count up";
            let clause = "AMQP 2.7.5 delivery-id";
            return Err(Fault::violation(
                Scope::Session,
                condition::INVALID_FIELD,
                clause,
                detail,
            ));
        }
        if transfer.resume {
            return self.resume(handle, number, transfer, cx);
        }
        // Connected again, proton settles what it had sent before with a transfer of nothing: that is no message [AMQP 3.2].
        let is_void = transfer.settled && !transfer.more && payload.is_empty();
        if transfer.aborted || is_void {
            return self.more_credit(handle, cx);
        }
        let transaction = match terms_of(transfer, handle, cx) {
            Ok(transaction) => transaction,
            Err(fault) if transfer.settled => return Err(fault.naming(relayed)),
            Err(fault) => {
                if let Some(Link::Receiver(receiver)) = self.link(handle) {
                    receiver.arrived(0, true);
                    receiver.partial = transfer.more.then(|| Partial::unwanted(transfer));
                }
                self.reject(handle, number, None, &fault.naming(relayed), cx);
                return self.more_credit(handle, cx);
            }
        };
        if !transfer.more {
            return self.whole(handle, number, transfer.settled, transaction, payload, cx);
        }
        let mut share = cx.partial_budget.share();
        if !share.hold(payload.len(), cx.options.small_message_bytes_max) {
            return Err(too_long(handle));
        }
        let partial = Partial {
            number,
            tag: transfer.delivery_tag.unwrap_or_default().into(),
            format: transfer.message_format.unwrap_or(0),
            is_settled: transfer.settled,
            transaction,
            content: Content::Memory(BytesMut::from(&*payload)),
            share,
        };
        self.expect(handle, number, transfer.settled, transaction);
        if let Some(Link::Receiver(receiver)) = self.link(handle) {
            receiver.partial = Some(Box::new(partial));
        }
        self.upload_if_long(handle, cx)
    }

    /// A request to a coordinator.
    fn request(
        &mut self,
        handle: u32,
        transfer: &Transfer<'_>,
        payload: Payload<'_>,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        let place = self.place(handle);
        let links = self.links.iter().flatten();
        let arriving: Vec<_> = links
            .filter_map(|link| match link {
                Link::Receiver(receiver) => receiver.partial.as_ref()?.transaction,
                _ => None,
            })
            .collect();
        let Some(Link::Coordinator(coordinator)) = self.link(handle) else {
            return Ok(());
        };
        coordinator.transfer(transfer, &payload, &arriving, place, cx)?;
        if let Some(state) = coordinator.more_credit(handle) {
            self.say_flow(&state, cx);
        }
        Ok(())
    }

    pub(super) fn expect(
        &mut self,
        handle: u32,
        number: u32,
        is_settled: bool,
        transaction: Option<TransactionId>,
    ) {
        let relayed = match self.link(handle) {
            Some(Link::Receiver(receiver)) => receiver.relayed,
            _ => None,
        };
        let arrival = Arrival {
            handle: Some(handle),
            transaction,
            is_answered: false,
            is_settled,
            relayed,
        };
        self.arrivals.push(number, arrival);
    }

    /// Whether the engine is asked for the result of such a transfer.
    fn is_awaited(
        &mut self,
        handle: u32,
        is_settled: bool,
        transaction: Option<TransactionId>,
    ) -> bool {
        !is_settled
            || matches!(self.link(handle), Some(Link::Receiver(receiver)) if receiver.reports_presettled(transaction))
    }

    pub(super) fn more_credit(&mut self, handle: u32, cx: &mut Context<'_>) -> Result<(), Fault> {
        let (channel, id) = (self.channel, self.id);
        if let Some(Link::Receiver(receiver)) = self.link(handle) {
            receiver.ask_for_room(channel, handle, id, cx);
        }
        Ok(())
    }

    /// A message that is all in one frame.
    fn whole(
        &mut self,
        handle: u32,
        number: u32,
        is_settled: bool,
        transaction: Option<TransactionId>,
        payload: Payload<'_>,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        if self.is_awaited(handle, is_settled, transaction) {
            self.expect(handle, number, is_settled, transaction);
        }
        self.send(handle, number, is_settled, transaction, payload, cx)
    }

    /// Hands a message to the engine, or says why not.
    fn send(
        &mut self,
        handle: u32,
        number: u32,
        is_settled: bool,
        transaction: Option<TransactionId>,
        payload: Payload<'_>,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        let place = self.place(handle);
        let Some(Link::Receiver(receiver)) = self.link(handle) else {
            return Ok(());
        };
        receiver.arrived(payload.len() as u64, !is_settled);
        match convert::message(payload, &receiver.target, cx.options, cx.now) {
            Ok((message, routing)) => {
                let send = Send {
                    message,
                    retain: false,
                    packet: None,
                    routing,
                    transaction,
                    upload: None,
                    ticket: None,
                };
                receiver.send(number, is_settled, send, place, cx);
                Ok(())
            }
            Err(unfit) => self.unfit(handle, number, is_settled, transaction, &unfit, cx),
        }
    }

    /// More of a message that comes in parts.
    fn continue_partial(
        &mut self,
        handle: u32,
        transfer: &Transfer<'_>,
        payload: Payload<'_>,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        let limit = cx.options.small_message_bytes_max;
        let Some(Some(Link::Receiver(receiver))) = self.links.get_mut(handle as usize) else {
            return Ok(());
        };
        let Some(partial) = &mut receiver.partial else {
            return Ok(());
        };
        partial.is_settled |= transfer.settled;
        if transfer.settled
            && let Some(arrival) = self.arrivals.get_mut(partial.number)
        {
            arrival.is_settled = true;
        }
        if transfer.aborted {
            partial.abort(cx);
            let number = partial.number;
            receiver.partial = None;
            self.arrivals.take_one(number);
            return self.more_credit(handle, cx);
        }
        let fits = match &mut partial.content {
            Content::Memory(came) if partial.share.hold(came.len() + payload.len(), limit) => {
                came.extend_from_slice(&payload);
                true
            }
            Content::Memory(_) => false,
            Content::Upload(upload) => {
                upload.append(payload.keep(&payload), cx)
                    && partial.share.hold(upload.held(), limit)
            }
            Content::Refused => true,
        };
        if !fits {
            return Err(too_long(handle));
        }
        match transfer.more {
            true => self.upload_if_long(handle, cx),
            false => self.end_partial(handle, cx),
        }
    }

    /// A message that has become long has its body written to a file as it comes, if it is of a kind that can be.
    fn upload_if_long(&mut self, handle: u32, cx: &mut Context<'_>) -> Result<(), Fault> {
        let Some(min) = cx.options.large_message_bytes_min else {
            return Ok(());
        };
        let (channel, session) = (self.channel, self.id);
        let Some(Link::Receiver(receiver)) = self.link(handle) else {
            return Ok(());
        };
        let (target, partial) = (&receiver.target, &mut receiver.partial);
        let Some(partial) = partial else {
            return Ok(());
        };
        let Content::Memory(came) = &mut partial.content else {
            return Ok(());
        };
        if (came.len() as u64) < min {
            return Ok(());
        }
        let asked = Asked::Transfer(channel, partial.number);
        let upload = UploadId(cx.names.next_body(channel));
        match Upload::begin(came, target, upload, session, asked, cx) {
            Ok(None) => Ok(()),
            Ok(Some(begun)) => {
                partial.share.hold(begun.held(), usize::MAX);
                partial.content = Content::Upload(begun);
                Ok(())
            }
            Err(unfit) => {
                partial.refuse();
                let (number, is_settled) = (partial.number, partial.is_settled);
                let transaction = partial.transaction;
                self.unfit(handle, number, is_settled, transaction, &unfit, cx)
            }
        }
    }

    /// All of a message has come.
    fn end_partial(&mut self, handle: u32, cx: &mut Context<'_>) -> Result<(), Fault> {
        let channel = self.channel;
        let Some(Link::Receiver(receiver)) = self.link(handle) else {
            return Ok(());
        };
        let Some(mut partial) = receiver.partial.take() else {
            return Ok(());
        };
        match &mut partial.content {
            Content::Memory(came) => {
                let whole = std::mem::take(came).freeze();
                let (number, transaction) = (partial.number, partial.transaction);
                if !self.is_awaited(handle, partial.is_settled, transaction) {
                    self.arrivals.take_one(number);
                }
                self.send(
                    handle,
                    number,
                    partial.is_settled,
                    transaction,
                    Payload::from(&whole),
                    cx,
                )
            }
            Content::Upload(upload) if upload.is_whole() => {
                upload.end(Asked::Upload(channel, handle), cx);
                receiver.partial = Some(partial);
                Ok(())
            }
            Content::Upload(upload) => {
                upload.abort(cx);
                let detail = "a message ends before its body does";
                let malformed = crate::codec::Malformed::encoding("AMQP 3.2.6", detail);
                let unfit = Unfit::Malformed(malformed);
                let (number, is_settled) = (partial.number, partial.is_settled);
                let transaction = partial.transaction;
                self.unfit(handle, number, is_settled, transaction, &unfit, cx)
            }
            Content::Refused => self.more_credit(handle, cx),
        }
    }

    /// The body of a message is on the disk: it is sent.
    pub(super) fn uploaded(&mut self, handle: u32, cx: &mut Context<'_>) {
        let place = self.place(handle);
        let Some(Link::Receiver(receiver)) = self.link(handle) else {
            return;
        };
        let Some(partial) = receiver.partial.take() else {
            return;
        };
        let Content::Upload(upload) = partial.content else {
            return;
        };
        receiver.arrived(0, !partial.is_settled);
        let mut send = upload.finish();
        send.transaction = partial.transaction;
        receiver.send(partial.number, partial.is_settled, send, place, cx);
        if !self.is_awaited(handle, partial.is_settled, partial.transaction) {
            self.arrivals.take_one(partial.number);
        }
    }

    pub(super) fn upload_failed(&mut self, handle: u32, refusal: &Refusal, cx: &mut Context<'_>) {
        let partial = match self.link(handle) {
            Some(Link::Receiver(receiver)) => receiver.partial.take(),
            _ => None,
        };
        if let Some(partial) = partial
            && matches!(partial.content, Content::Upload(_))
        {
            self.not_taken(partial.number, refusal, cx);
        }
    }

    /// More of a body is on the disk.
    pub fn written(&mut self, id: UploadId, bytes: u64) {
        for link in self.links.iter_mut().flatten() {
            if let Link::Receiver(receiver) = link
                && let Some(partial) = &mut receiver.partial
                && let Content::Upload(upload) = &mut partial.content
            {
                upload.window.written(id, bytes);
            }
        }
    }

    /// Nothing is to be read before the engine has written what it has.
    pub fn must_wait(&self) -> bool {
        let receivers = self.links.iter().flatten().filter_map(|link| match link {
            Link::Receiver(receiver) => receiver.partial.as_deref(),
            _ => None,
        });
        receivers.into_iter().any(
            |partial| matches!(&partial.content, Content::Upload(upload) if upload.window.must_wait()),
        )
    }

    /// The engine has a message of the client for good.
    pub(super) fn taken(&mut self, number: u32, cx: &mut Context<'_>) {
        let Some(arrival) = self.arrivals.get_mut(number) else {
            return;
        };
        if arrival.is_settled {
            self.arrivals.take_one(number);
            return;
        }
        let (handle, transaction) = (arrival.handle, arrival.transaction);
        arrival.is_answered = true;
        let (channel, id) = (self.channel, self.id);
        let link = handle.and_then(|handle| Some((handle, self.link(handle)?)));
        let is_second = match link {
            Some((handle, Link::Receiver(receiver))) => {
                if !receiver.is_second {
                    receiver.answered();
                    receiver.ask_for_room(channel, handle, id, cx);
                }
                receiver.is_second
            }
            _ => false,
        };
        if !is_second {
            self.arrivals.take_one(number);
        }
        match transaction {
            None if !is_second => self.accepted.say(channel, number, cx.out.bytes.head()),
            None => {
                let accepted = DeliveryState::Outcome(Outcome::Accepted);
                say_outcome(channel, number, false, &accepted, cx);
            }
            Some(transaction) => {
                let state = DeliveryState::Transactional {
                    txn_id: &transactions::name(transaction),
                    outcome: Some(Outcome::Accepted),
                };
                say_outcome(channel, number, !is_second, &state, cx);
            }
        }
    }
}

fn too_long(handle: u32) -> Fault {
    let detail =
        "what is arriving is too long to be held in memory, and not of a kind that goes to a file";
    let scope = Scope::Link(handle);
    Fault::refused(scope, condition::MESSAGE_SIZE_EXCEEDED, detail)
}

/// The transaction that a message is sent in, if it can be taken at all.
fn terms_of(
    transfer: &Transfer<'_>,
    handle: u32,
    cx: &Context<'_>,
) -> Result<Option<TransactionId>, Fault> {
    if transfer.message_format.is_some_and(|format| format != 0) {
        let detail = "there is no such message-format here";
        let scope = Scope::Link(handle);
        return Err(Fault::refused(scope, condition::NOT_IMPLEMENTED, detail));
    }
    let Some(DeliveryState::Transactional { txn_id, .. }) = &transfer.state else {
        return Ok(None);
    };
    let transaction = cx.transactions.named(txn_id);
    transaction
        .map(Some)
        .ok_or_else(|| transactions::unknown(Scope::Link(handle)))
}
