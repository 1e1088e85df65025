// SPDX-License-Identifier: Apache-2.0
//! Messages of the client: from their first transfer to their outcome [AMQP 2.6.12, 2.6.14].

use bytes::BytesMut;
use hind_engine::command::{Command, Send, TransactionCommand};
use hind_engine::event::Refusal;
use hind_engine::id::{TransactionId, UploadId};

use super::{Arrival, Link, Session};
use crate::attach;
use crate::codec::{DeliveryState, Modified, Outcome, Transfer};
use crate::convert::{self, Unfit};
use crate::fault::{Fault, Scope, condition};
use crate::partial::{Content, Partial, Upload};
use crate::payload::Payload;
use crate::receiver::check_part;
use crate::refusal;
use crate::settle::say_outcome;
use crate::talk::Talk;
use crate::ticket::Asked;
use crate::transactions;

impl Session {
    pub(super) fn transfer(
        &mut self,
        transfer: &Transfer<'_>,
        payload: Payload<'_>,
        talk: &mut Talk<'_>,
    ) -> Result<(), Fault> {
        self.next_incoming = self.next_incoming.wrapping_add(1);
        let handle = self.handle(transfer.handle)?;
        let receiver = match self.link(handle) {
            Some(Link::Receiver(receiver)) => receiver,
            Some(Link::Coordinator(_)) => return self.request(handle, transfer, payload, talk),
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
            return self.continue_partial(handle, transfer, payload, talk);
        }
        if !transfer.resume {
            receiver.begin(transfer, handle)?;
        }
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
            return self.resume(handle, number, transfer, talk);
        }
        // Connected again, proton settles what it had sent before with a transfer of nothing: that is no message [AMQP 3.2].
        let is_void = transfer.settled && !transfer.more && payload.is_empty();
        if transfer.aborted || is_void {
            return self.more_credit(handle, talk);
        }
        let transaction = match terms_of(transfer, handle, talk) {
            Ok(transaction) => transaction,
            Err(fault) if transfer.settled => return Err(fault),
            Err(fault) => {
                if let Some(Link::Receiver(receiver)) = self.link(handle) {
                    receiver.arrived(0, true);
                    receiver.partial = transfer.more.then(|| Partial::unwanted(transfer));
                }
                self.reject(handle, number, &fault, talk);
                return self.more_credit(handle, talk);
            }
        };
        if !transfer.more {
            return self.whole(handle, number, transfer.settled, transaction, payload, talk);
        }
        let mut share = talk.hoard.share();
        if !share.hold(payload.len(), talk.options.small_message_bytes_max) {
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
        self.expect(handle, number, transaction);
        if let Some(Link::Receiver(receiver)) = self.link(handle) {
            receiver.partial = Some(Box::new(partial));
        }
        self.upload_if_long(handle, talk)
    }

    /// A request to a coordinator.
    fn request(
        &mut self,
        handle: u32,
        transfer: &Transfer<'_>,
        payload: Payload<'_>,
        talk: &mut Talk<'_>,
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
        coordinator.transfer(transfer, &payload, &arriving, place, talk)?;
        if let Some(state) = coordinator.more_credit(handle) {
            self.say_flow(&state, talk);
        }
        Ok(())
    }

    pub(super) fn expect(&mut self, handle: u32, number: u32, transaction: Option<TransactionId>) {
        let arrival = Arrival {
            handle: Some(handle),
            transaction,
            is_answered: false,
        };
        self.arrivals.push(number, arrival);
    }

    pub(super) fn more_credit(&mut self, handle: u32, talk: &mut Talk<'_>) -> Result<(), Fault> {
        let (channel, id) = (self.channel, self.id);
        if let Some(Link::Receiver(receiver)) = self.link(handle) {
            receiver.ask_for_room(channel, handle, id, talk);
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
        talk: &mut Talk<'_>,
    ) -> Result<(), Fault> {
        if !is_settled {
            self.expect(handle, number, transaction);
        }
        self.send(handle, number, is_settled, transaction, payload, talk)
    }

    /// Hands a message to the engine, or says why not.
    fn send(
        &mut self,
        handle: u32,
        number: u32,
        is_settled: bool,
        transaction: Option<TransactionId>,
        payload: Payload<'_>,
        talk: &mut Talk<'_>,
    ) -> Result<(), Fault> {
        let place = self.place(handle);
        let Some(Link::Receiver(receiver)) = self.link(handle) else {
            return Ok(());
        };
        receiver.arrived(payload.len() as u64, !is_settled);
        match convert::message(payload, &receiver.target, talk.options, talk.now) {
            Ok((message, routing)) => {
                let asked = Asked::Transfer(place.channel, number);
                let send = Send {
                    message,
                    retain: false,
                    packet: None,
                    routing,
                    transaction,
                    upload: None,
                    ticket: (!is_settled).then(|| asked.ticket()),
                };
                receiver.send(number, send, place, talk);
                Ok(())
            }
            Err(unfit) => self.unfit(handle, number, is_settled, transaction, &unfit, talk),
        }
    }

    /// A message that cannot be taken as it is.
    fn unfit(
        &mut self,
        handle: u32,
        number: u32,
        is_settled: bool,
        transaction: Option<TransactionId>,
        unfit: &Unfit,
        talk: &mut Talk<'_>,
    ) -> Result<(), Fault> {
        fail(transaction, &Refusal::Incomplete, talk);
        let scope = Scope::Link(handle);
        let fault = match unfit {
            Unfit::Malformed(malformed) => {
                let (condition, clause) = (malformed.condition, malformed.clause);
                Fault::violation(scope, condition, clause, malformed.detail)
            }
            Unfit::Nowhere => {
                let detail = "the message does not say where it goes";
                Fault::refused(scope, condition::PRECONDITION_FAILED, detail)
            }
        };
        if is_settled {
            return Err(fault);
        }
        self.arrivals.take_one(number);
        self.reject(handle, number, &fault, talk);
        self.more_credit(handle, talk)
    }

    /// Says that a message is refused, in the words that its link has for that.
    fn reject(&mut self, handle: u32, number: u32, fault: &Fault, talk: &mut Talk<'_>) {
        let Some(Link::Receiver(receiver)) = self.link(handle) else {
            return;
        };
        receiver.answered();
        if !receiver.knows_rejected {
            return self.break_link(handle, fault, talk);
        }
        let rejected = DeliveryState::Outcome(Outcome::Rejected(Some(fault.error())));
        say_outcome(self.channel, number, true, &rejected, talk);
    }

    /// More of a message that comes in parts.
    fn continue_partial(
        &mut self,
        handle: u32,
        transfer: &Transfer<'_>,
        payload: Payload<'_>,
        talk: &mut Talk<'_>,
    ) -> Result<(), Fault> {
        let limit = talk.options.small_message_bytes_max;
        let Some(Link::Receiver(receiver)) = self.link(handle) else {
            return Ok(());
        };
        let Some(partial) = &mut receiver.partial else {
            return Ok(());
        };
        partial.is_settled |= transfer.settled;
        if transfer.aborted {
            partial.abort(talk);
            let number = partial.number;
            receiver.partial = None;
            self.arrivals.take_one(number);
            return self.more_credit(handle, talk);
        }
        let fits = match &mut partial.content {
            Content::Memory(came) if partial.share.hold(came.len() + payload.len(), limit) => {
                came.extend_from_slice(&payload);
                true
            }
            Content::Memory(_) => false,
            Content::Upload(upload) => {
                upload.append(payload.keep(&payload), talk)
                    && partial.share.hold(upload.held(), limit)
            }
            Content::Refused => true,
        };
        if !fits {
            return Err(too_long(handle));
        }
        match transfer.more {
            true => self.upload_if_long(handle, talk),
            false => self.end_partial(handle, talk),
        }
    }

    /// A message that has become long has its body written to a file as it comes, if it is of a kind that can be.
    fn upload_if_long(&mut self, handle: u32, talk: &mut Talk<'_>) -> Result<(), Fault> {
        let Some(min) = talk.options.large_message_bytes_min else {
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
        let upload = UploadId(talk.names.next_body(channel));
        match Upload::begin(came, target, upload, session, asked, talk) {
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
                self.unfit(handle, number, is_settled, transaction, &unfit, talk)
            }
        }
    }

    /// All of a message has come.
    fn end_partial(&mut self, handle: u32, talk: &mut Talk<'_>) -> Result<(), Fault> {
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
                if partial.is_settled {
                    self.arrivals.take_one(number);
                }
                self.send(
                    handle,
                    number,
                    partial.is_settled,
                    transaction,
                    Payload::from(&whole),
                    talk,
                )
            }
            Content::Upload(upload) if upload.is_whole() => {
                upload.end(Asked::Upload(channel, handle), talk);
                receiver.partial = Some(partial);
                Ok(())
            }
            Content::Upload(upload) => {
                upload.abort(talk);
                let detail = "a message ends before its body does";
                let malformed = crate::codec::Malformed::encoding("AMQP 3.2.6", detail);
                let unfit = Unfit::Malformed(malformed);
                let (number, is_settled) = (partial.number, partial.is_settled);
                let transaction = partial.transaction;
                self.unfit(handle, number, is_settled, transaction, &unfit, talk)
            }
            Content::Refused => self.more_credit(handle, talk),
        }
    }

    /// The body of a message is on the disk: it is sent.
    pub(super) fn uploaded(&mut self, handle: u32, talk: &mut Talk<'_>) {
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
        let asked = Asked::Transfer(place.channel, partial.number);
        send.ticket = (!partial.is_settled).then(|| asked.ticket());
        receiver.send(partial.number, send, place, talk);
        if partial.is_settled {
            self.arrivals.take_one(partial.number);
        }
    }

    pub(super) fn upload_failed(&mut self, handle: u32, refusal: &Refusal, talk: &mut Talk<'_>) {
        let partial = match self.link(handle) {
            Some(Link::Receiver(receiver)) => receiver.partial.take(),
            _ => None,
        };
        if let Some(partial) = partial
            && matches!(partial.content, Content::Upload(_))
        {
            self.not_taken(partial.number, refusal, talk);
        }
    }

    /// More of a body is on the disk.
    pub fn written(&mut self, id: UploadId, bytes: u64) {
        for link in self.links.iter_mut().flatten() {
            if let Link::Receiver(receiver) = link
                && let Some(partial) = &mut receiver.partial
                && let Content::Upload(upload) = &mut partial.content
                && upload.is(id)
            {
                upload.written(bytes);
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
            |partial| matches!(&partial.content, Content::Upload(upload) if upload.must_wait()),
        )
    }

    /// The engine has a message of the client for good.
    pub(super) fn taken(&mut self, number: u32, talk: &mut Talk<'_>) {
        let Some(arrival) = self.arrivals.get_mut(number) else {
            return;
        };
        let (handle, transaction) = (arrival.handle, arrival.transaction);
        arrival.is_answered = true;
        let (channel, id) = (self.channel, self.id);
        let link = handle.and_then(|handle| Some((handle, self.link(handle)?)));
        let is_second = match link {
            Some((handle, Link::Receiver(receiver))) => {
                if !receiver.is_second {
                    receiver.answered();
                    receiver.ask_for_room(channel, handle, id, talk);
                }
                receiver.is_second
            }
            _ => false,
        };
        if !is_second {
            self.arrivals.take_one(number);
        }
        match transaction {
            None if !is_second => self.accepted.say(channel, number, talk.out.bytes.head()),
            None => {
                let accepted = DeliveryState::Outcome(Outcome::Accepted);
                say_outcome(channel, number, false, &accepted, talk);
            }
            Some(transaction) => {
                let state = DeliveryState::Transactional {
                    txn_id: &transactions::name(transaction),
                    outcome: Some(Outcome::Accepted),
                };
                say_outcome(channel, number, !is_second, &state, talk);
            }
        }
    }

    /// The engine has refused a message of the client.
    pub(super) fn not_taken(&mut self, number: u32, refusal: &Refusal, talk: &mut Talk<'_>) {
        let Some(arrival) = self.arrivals.take_one(number) else {
            return;
        };
        if *refusal == Refusal::LinkStolen {
            // It has no outcome: its client sends it again where the link is now.
            return;
        }
        // The engine knows of what was sent, and not of what was to be.
        fail(arrival.transaction, refusal, talk);
        let condition = refusal::condition(refusal);
        let Some(handle) = arrival.handle else {
            // Its link is gone, and its client may still want to know.
            let fault = Fault::refused(Scope::Session, condition, refusal.to_string());
            let rejected = DeliveryState::Outcome(Outcome::Rejected(Some(fault.error())));
            return say_outcome(self.channel, number, true, &rejected, talk);
        };
        let fault = Fault::refused(Scope::Link(handle), condition, refusal.to_string());
        self.drain(handle, refusal, talk);
        let passes = talk.options.modified_for_transient_errors && refusal::passes(refusal);
        let place = self.place(handle);
        if let Some(Link::Receiver(receiver)) = self.link(handle) {
            receiver.forget(number, place, talk);
            if let Some(partial) = &mut receiver.partial
                && partial.number == number
                && !partial.has_ended()
            {
                partial.refuse();
            }
            if passes && receiver.knows_modified {
                receiver.answered();
                let modified = Modified {
                    delivery_failed: true,
                    undeliverable_here: false,
                    message_annotations: None,
                };
                let modified = DeliveryState::Outcome(Outcome::Modified(modified));
                say_outcome(self.channel, number, true, &modified, talk);
            } else {
                self.reject(handle, number, &fault, talk);
            }
        }
        // Nothing of this can fail.
        let _ = self.more_credit(handle, talk);
    }

    /// An address is full: its sender is not to go on until there is room.
    fn drain(&mut self, handle: u32, refusal: &Refusal, talk: &mut Talk<'_>) {
        let (channel, session) = (self.channel, self.id);
        let Refusal::AddressFull(full) = refusal else {
            return;
        };
        if talk.options.drain_when_full
            && let Some(Link::Receiver(receiver)) = self.link(handle)
            && receiver.drain(full, channel, handle, session, talk)
        {
            let state = receiver.state(handle);
            self.say_flow(&state, talk);
        }
    }

    /// A transaction has ended, or could not be committed.
    pub(super) fn discharged(
        &mut self,
        number: u32,
        refusal: Option<&Refusal>,
        talk: &mut Talk<'_>,
    ) {
        let text = refusal.map(ToString::to_string);
        let state = match &text {
            None => Outcome::Accepted,
            Some(text) => Outcome::Rejected(Some(crate::codec::ErrorCondition {
                condition: crate::codec::Symbol(condition::TRANSACTION_ROLLBACK),
                description: Some(text),
                info: None,
            })),
        };
        let state = DeliveryState::Outcome(state);
        say_outcome(self.channel, number, true, &state, talk);
    }
}

/// A transaction of which a message was refused cannot be committed.
fn fail(transaction: Option<TransactionId>, why: &Refusal, talk: &mut Talk<'_>) {
    if let Some(transaction) = transaction {
        let fail = TransactionCommand::Fail(why.clone());
        talk.ask(Command::Transaction(transaction, fail));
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
    talk: &Talk<'_>,
) -> Result<Option<TransactionId>, Fault> {
    if transfer.message_format.is_some_and(|format| format != 0) {
        let detail = "there is no such message-format here";
        let scope = Scope::Link(handle);
        return Err(Fault::refused(scope, condition::NOT_IMPLEMENTED, detail));
    }
    let Some(DeliveryState::Transactional { txn_id, .. }) = &transfer.state else {
        return Ok(None);
    };
    let transaction = talk.transactions.named(txn_id);
    transaction
        .map(Some)
        .ok_or_else(|| transactions::unknown(Scope::Link(handle)))
}
