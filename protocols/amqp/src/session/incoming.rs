// SPDX-License-Identifier: Apache-2.0
//! Incoming deliveries, from their first transfer to their outcome [AMQP 2.6.12, 2.6.14].

use bytes::BytesMut;
use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::id::{TransactionId, UploadId};

use super::{IncomingDelivery, Link, Session};
use crate::codec::{DeliveryState, Outcome, Transfer};
use crate::context::Context;
use crate::convert::{self, InvalidMessage};
use crate::disposition::send_outcome;
use crate::fault::{Fault, Scope, condition};
use crate::link::attach;
use crate::link::receiver::check_part;
use crate::partial::{Content, Partial};
use crate::payload::Payload;
use crate::ticket::Request;
use crate::upload::Upload;
use crate::{transaction, tunnel};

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
            Some(Link::Coordinator(_)) => {
                return self.control_transfer(handle, transfer, payload, cx);
            }
            Some(Link::Control(_)) => {
                return self.federation_transfer(handle, transfer, &payload, cx);
            }
            // Transfers that were in flight when the link detached are discarded [AMQP 2.6.5].
            Some(Link::DetachSent | Link::DetachReceived(..) | Link::Opening(_)) | None => {
                return Ok(());
            }
            Some(Link::Attaching(attaching)) => {
                attaching.fault = Some(attach::unexpected_transfer(handle));
                return Ok(());
            }
            Some(Link::Sender(_)) => return Err(attach::unexpected_transfer(handle)),
        };
        let settles_second = receiver.settles_second;
        check_part(
            transfer,
            receiver.partial.as_deref(),
            settles_second,
            handle,
        )?;
        if receiver.partial.is_some() {
            return self.continue_partial(handle, transfer, payload, cx);
        }
        if !transfer.resume {
            receiver.begin(transfer, handle)?;
        }
        if let Some(arriving) = &mut receiver.arriving {
            arriving.begin(&payload);
        }
        let (relayed, is_tunnelled) = (receiver.relayed, receiver.tunnelled().is_some());
        let number = transfer.delivery_id.unwrap_or(0);
        if !self.incoming.may_follow(number) {
            return Err(out_of_order(number));
        }
        if transfer.resume {
            return self.resume(handle, number, transfer, cx);
        }
        // After a reconnect, Proton settles earlier deliveries with empty transfers, which are not messages [AMQP 3.2].
        let is_void = transfer.settled && !transfer.more && payload.is_empty();
        if transfer.aborted || is_void {
            return self.renew_credit(handle, cx);
        }
        let transaction = match transaction_of(transfer, is_tunnelled, handle, cx) {
            Ok(transaction) => transaction,
            Err(fault) if transfer.settled => return Err(fault.with_tag(relayed)),
            Err(fault) => {
                if let Some(Link::Receiver(receiver)) = self.link(handle) {
                    receiver.arrived(0, true);
                    receiver.partial = transfer.more.then(|| Partial::discarded(transfer));
                }
                self.reject(handle, number, None, &fault.with_tag(relayed), cx);
                return self.renew_credit(handle, cx);
            }
        };
        if !transfer.more {
            let is_settled = transfer.settled;
            return self.single_transfer(handle, number, is_settled, transaction, payload, cx);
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
        self.track_incoming(handle, number, transfer.settled, transaction);
        if let Some(Link::Receiver(receiver)) = self.link(handle) {
            receiver.partial = Some(Box::new(partial));
        }
        self.upload_if_long(handle, cx)
    }

    /// Handles a transfer on a control link.
    fn control_transfer(
        &mut self,
        handle: u32,
        transfer: &Transfer<'_>,
        payload: Payload<'_>,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        let endpoint = self.endpoint(handle);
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
        coordinator.transfer(transfer, &payload, &arriving, endpoint, cx)?;
        if let Some(state) = coordinator.renew_credit(handle) {
            self.send_flow(&state, cx);
        }
        Ok(())
    }

    /// Records an incoming delivery that waits for the engine's reply.
    pub(super) fn track_incoming(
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
        let delivery = IncomingDelivery {
            handle: Some(handle),
            transaction,
            is_answered: false,
            is_settled,
            relayed,
        };
        self.incoming.push(number, delivery);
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

    pub(super) fn renew_credit(&mut self, handle: u32, cx: &mut Context<'_>) -> Result<(), Fault> {
        let (channel, id) = (self.channel, self.id);
        if let Some(Link::Receiver(receiver)) = self.link(handle) {
            receiver.renew_if_low(channel, handle, id, cx);
        }
        Ok(())
    }

    /// Handles a message that consists of one transfer.
    fn single_transfer(
        &mut self,
        handle: u32,
        number: u32,
        is_settled: bool,
        transaction: Option<TransactionId>,
        payload: Payload<'_>,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        if self.is_awaited(handle, is_settled, transaction) {
            self.track_incoming(handle, number, is_settled, transaction);
        }
        self.send(handle, number, is_settled, transaction, payload, cx)
    }

    /// Converts a complete message and submits it to the engine, or refuses it.
    fn send(
        &mut self,
        handle: u32,
        number: u32,
        is_settled: bool,
        transaction: Option<TransactionId>,
        payload: Payload<'_>,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        let endpoint = self.endpoint(handle);
        let Some(Link::Receiver(receiver)) = self.link(handle) else {
            return Ok(());
        };
        receiver.arrived(payload.len() as u64, !is_settled);
        let mut convert = || match receiver.tunnelled() {
            Some(core) => tunnel::message(core, payload, &receiver.target, &mut cx.out.scratch),
            None => convert::message(payload, &receiver.target, cx.options, cx.now),
        };
        let converted = match &receiver.mirror {
            None => convert(),
            Some(mirror) => {
                (mirror.read(&payload, || convert().map(|it| it.0))).map(|it| (it, None))
            }
        };
        match converted {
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
                receiver.send(number, is_settled, send, endpoint, cx);
                Ok(())
            }
            Err(invalid) => {
                self.refuse_invalid(handle, number, is_settled, transaction, &invalid, cx)
            }
        }
    }

    /// Handles a further transfer of a partial message.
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
            && let Some(delivery) = self.incoming.get_mut(partial.number)
        {
            delivery.is_settled = true;
        }
        if transfer.aborted {
            partial.abort(cx);
            let number = partial.number;
            receiver.partial = None;
            self.incoming.take_one(number);
            return self.renew_credit(handle, cx);
        }
        let fits = match &mut partial.content {
            Content::Memory(received)
                if partial.share.hold(received.len() + payload.len(), limit) =>
            {
                received.extend_from_slice(&payload);
                true
            }
            Content::Memory(_) => false,
            Content::Upload(upload) => {
                upload.append(payload.keep(&payload), cx)
                    && partial.share.hold(upload.held(), limit)
            }
            Content::Discarded => true,
        };
        if !fits {
            return Err(too_long(handle));
        }
        match transfer.more {
            true => self.upload_if_long(handle, cx),
            false => self.end_partial(handle, cx),
        }
    }

    /// Starts to stream the body of a partial message to a file, if it has become large and its type allows that.
    fn upload_if_long(&mut self, handle: u32, cx: &mut Context<'_>) -> Result<(), Fault> {
        let Some(min) = cx.options.large_message_bytes_min else {
            return Ok(());
        };
        let (channel, session) = (self.channel, self.id);
        let Some(Link::Receiver(receiver)) = self.link(handle) else {
            return Ok(());
        };
        let tunnelled = receiver.tunnelled();
        let (target, partial) = (&receiver.target, &mut receiver.partial);
        let Some(partial) = partial else {
            return Ok(());
        };
        let Content::Memory(received) = &mut partial.content else {
            return Ok(());
        };
        if (received.len() as u64) < min
            || (receiver.mirror.as_mut()).is_some_and(|it| !it.begin_large(received))
        {
            return Ok(());
        }
        let request = Request::Transfer(channel, partial.number);
        let upload = UploadId(cx.ids.next_body_id(channel));
        match Upload::begin(received, target, tunnelled, upload, session, request, cx) {
            Ok(None) => Ok(()),
            Ok(Some(begun)) => {
                partial.share.hold(begun.held(), usize::MAX);
                partial.content = Content::Upload(begun);
                Ok(())
            }
            Err(invalid) => {
                partial.refuse();
                let (number, is_settled) = (partial.number, partial.is_settled);
                let transaction = partial.transaction;
                self.refuse_invalid(handle, number, is_settled, transaction, &invalid, cx)
            }
        }
    }

    /// Handles the last transfer of a partial message.
    fn end_partial(&mut self, handle: u32, cx: &mut Context<'_>) -> Result<(), Fault> {
        let channel = self.channel;
        let Some(Link::Receiver(receiver)) = self.link(handle) else {
            return Ok(());
        };
        let Some(mut partial) = receiver.partial.take() else {
            return Ok(());
        };
        match &mut partial.content {
            Content::Memory(received) => {
                let whole = std::mem::take(received).freeze();
                let (number, transaction) = (partial.number, partial.transaction);
                if !self.is_awaited(handle, partial.is_settled, transaction) {
                    self.incoming.take_one(number);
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
                let is_transacted = partial.transaction.is_some();
                upload.end(Request::Upload(channel, handle), is_transacted, cx);
                receiver.partial = Some(partial);
                Ok(())
            }
            Content::Upload(upload) => {
                upload.abort(cx);
                let detail = "the message ends before the end of its body section";
                let malformed = crate::codec::Malformed::encoding("AMQP 3.2.6", detail);
                let invalid = InvalidMessage::Malformed(malformed);
                let (number, is_settled) = (partial.number, partial.is_settled);
                let transaction = partial.transaction;
                self.refuse_invalid(handle, number, is_settled, transaction, &invalid, cx)
            }
            Content::Discarded => self.renew_credit(handle, cx),
        }
    }

    /// Submits a large message whose body is now on disk.
    pub(super) fn uploaded(&mut self, handle: u32, cx: &mut Context<'_>) {
        let endpoint = self.endpoint(handle);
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
        if let Some(mirror) = &mut receiver.mirror {
            send.message = mirror.end_large(send.message);
        }
        receiver.send(partial.number, partial.is_settled, send, endpoint, cx);
        if !self.is_awaited(handle, partial.is_settled, partial.transaction) {
            self.incoming.take_one(partial.number);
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
            self.message_refused(partial.number, refusal, cx);
        }
    }

    /// Records that `bytes` more of an upload are on disk.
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

    /// Whether reading must pause until the engine has written more of an upload.
    pub fn must_wait(&self) -> bool {
        let receivers = self.links.iter().flatten().filter_map(|link| match link {
            Link::Receiver(receiver) => receiver.partial.as_deref(),
            _ => None,
        });
        receivers.into_iter().any(
            |partial| matches!(&partial.content, Content::Upload(upload) if upload.window.must_wait()),
        )
    }

    /// The engine has accepted an incoming message: sends the outcome.
    pub(super) fn message_accepted(&mut self, number: u32, cx: &mut Context<'_>) {
        let Some(delivery) = self.incoming.get_mut(number) else {
            return;
        };
        if delivery.is_settled {
            self.incoming.take_one(number);
            return;
        }
        let (handle, transaction) = (delivery.handle, delivery.transaction);
        delivery.is_answered = true;
        let (channel, id) = (self.channel, self.id);
        let link = handle.and_then(|handle| Some((handle, self.link(handle)?)));
        let settles_second = match link {
            Some((handle, Link::Receiver(receiver))) => {
                receiver.report_stored(cx);
                if !receiver.settles_second {
                    receiver.answered();
                    receiver.renew_if_low(channel, handle, id, cx);
                }
                receiver.settles_second
            }
            _ => false,
        };
        if !settles_second {
            self.incoming.take_one(number);
        }
        match transaction {
            None if !settles_second => self.accepted.write(channel, number, cx.out.bytes.head()),
            None => {
                let accepted = DeliveryState::Outcome(Outcome::Accepted);
                send_outcome(channel, number, false, &accepted, cx);
            }
            Some(transaction) => {
                let state = DeliveryState::Transactional {
                    txn_id: &transaction::name(transaction),
                    outcome: Some(Outcome::Accepted),
                };
                send_outcome(channel, number, !settles_second, &state, cx);
            }
        }
    }
}

fn out_of_order(number: u32) -> Fault {
    let detail = format!("delivery-id {number} is not higher than that of the previous delivery");
    let clause = "AMQP 2.7.5 delivery-id";
    Fault::violation(Scope::Session, condition::INVALID_FIELD, clause, detail)
}

fn too_long(handle: u32) -> Fault {
    let detail = "the message exceeds the connection's memory limit for incomplete messages; only a body of data sections, \\\n        a binary or a string can be stored as a large message";
    let scope = Scope::Link(handle);
    Fault::refused(scope, condition::MESSAGE_SIZE_EXCEEDED, detail)
}

/// Checks the message format, and returns the transaction in which the message is posted.
fn transaction_of(
    transfer: &Transfer<'_>,
    is_tunnelled: bool,
    handle: u32,
    cx: &Context<'_>,
) -> Result<Option<TransactionId>, Fault> {
    if !is_tunnelled && transfer.message_format.is_some_and(|format| format != 0) {
        let detail = "the message-format of a transfer is not supported; only 0 is";
        let scope = Scope::Link(handle);
        return Err(Fault::refused(scope, condition::NOT_IMPLEMENTED, detail));
    }
    let Some(DeliveryState::Transactional { txn_id, .. }) = &transfer.state else {
        return Ok(None);
    };
    let transaction = cx.transactions.named(txn_id);
    transaction
        .map(Some)
        .ok_or_else(|| transaction::unknown(Scope::Link(handle)))
}
