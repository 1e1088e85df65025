// SPDX-License-Identifier: Apache-2.0
//! Large messages, whose bodies are never in memory: in part by part, and out window by window.
//!
//! The body of a text message is UTF-16 behind its length here and UTF-8 in the engine, so it is translated on its way
//! ([`text`]); all others pass as they are.

mod text;

use std::collections::VecDeque;

use bytes::Bytes;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::{self, Command, TransactionCommand};
use hind_model::event::{Delivery, Refusal};
use hind_model::id::{DownloadId, Ticket, UploadId};
use hind_model::message::content::LARGE_SIZE;
use hind_model::message::properties::TEXT_IS_NULL;
use hind_model::message::{Kind, LargeBody, Message, Value};
use hind_model::protocol::{Download, UploadWindow};

use crate::answers::Expected;
use crate::body::Description;
use crate::channel::Channel;
use crate::codec::Packet;
use crate::codec::packet::consumer::{ReceiveContinuation, ReceiveLarge};
use crate::codec::packet::producer::{SendContinuation, SendLarge};
use crate::consumer::{Consumer, Waiting};
use crate::context::Context;
use crate::convert;
use crate::session::Session;
use text::{Admitted, Shown};

/// What clients send and expect in one part.
const PART: usize = 100 * 1024;

/// A message whose head has come and whose body is on its way. A session has one at a time.
#[derive(Debug)]
pub(crate) struct Upload {
    pub window: UploadWindow,
    message: Message,
    routing: Option<RoutingType>,
    text: Option<Admitted>,
    /// Named if the engine does not want the message.
    begun: Ticket,
    /// Why it does not.
    refusal: Option<Refusal>,
    /// Bytes given to the engine.
    size: u64,
    /// Bytes that the client has sent.
    received: u64,
    /// All of it has come; what its sender waits for.
    end: Option<(bool, Option<i64>)>,
}

impl Upload {
    fn append(&mut self, part: &Bytes, cx: &mut Context<'_>) {
        self.received += part.len() as u64;
        let part = match &mut self.text {
            Some(text) => text.push(part),
            None => part.clone(),
        };
        if !part.is_empty() {
            self.size += part.len() as u64;
            cx.ask(self.window.append(part));
        }
    }

    /// What its last part says of the whole, and what its body has turned out to be.
    fn complete(&mut self, total: i64) {
        if self.text.as_ref().is_some_and(Admitted::is_bytes) {
            self.message.kind = Kind::Bytes;
        }
        let is_null = self.text.as_ref().is_some_and(Admitted::is_null);
        // A bridge states no total, and passes on the property instead.
        let carried = self.message.properties.get(LARGE_SIZE);
        let total = (total >= 0).then_some(total);
        let total = total.or_else(|| carried?.as_integer());
        let mut properties = self.message.properties.without(&[LARGE_SIZE]);
        let total = total.unwrap_or(self.received.cast_signed());
        properties.push(LARGE_SIZE, Value::Long(total));
        if is_null {
            properties.push(TEXT_IS_NULL, Value::Null);
        }
        self.message.properties = properties.finish();
    }
}

impl Session {
    /// The head of a large message. An unfinished one before it is forgotten.
    pub(crate) fn send_large(&mut self, send: &SendLarge, cx: &mut Context<'_>) {
        self.abort_upload(cx);
        let Some((address, by_prefix)) = self.addresses.of(&send.head, cx) else {
            return;
        };
        let (message, wanted, compressed) =
            convert::envelope(&send.head, address, cx.dialect, &mut cx.out.scratch);
        let routing = by_prefix.or(wanted);
        let id = UploadId(self.next_body());
        let begun = cx.patient_ticket(&self.channel, Expected::UploadBegun(id));
        let window = UploadWindow::new(id);
        cx.ask(window.begin(self.id(), &message, routing, Some(begun)));
        let text = message.kind == Kind::Text && !compressed;
        self.upload = Some(Upload {
            window,
            message,
            routing,
            text: text.then(Admitted::default),
            begun,
            refusal: None,
            size: 0,
            received: 0,
            end: None,
        });
    }

    /// The next part of its body. Only the last one is followed by an answer about the message.
    pub(crate) fn send_continuation(&mut self, part: &SendContinuation, cx: &mut Context<'_>) {
        let correlation = part.correlation.0;
        let Some(upload) = self.upload.as_mut() else {
            return self.send_nowhere(part.requires_response, correlation, cx);
        };
        if upload.refusal.is_none() {
            upload.append(&part.body, cx);
        }
        let Some(total) = part.total else {
            if part.requires_response {
                self.say_done(correlation, cx);
            }
            return;
        };
        upload.complete(total);
        upload.end = Some((part.requires_response, correlation));
        if upload.refusal.is_some() || upload.size == 0 {
            return self.uploaded(cx);
        }
        // What is prepared outlives a crash, whatever the message says of itself.
        let durable = upload.message.durable || self.terms.xa;
        let ticket = cx.ticket(&self.channel, Expected::Upload);
        cx.ask(upload.window.end(durable, ticket));
    }

    fn abort_upload(&mut self, cx: &mut Context<'_>) {
        if let Some(upload) = self.upload.take() {
            cx.requests.take(upload.begun);
            cx.ask(upload.window.abort());
        }
    }

    /// The engine does not want the message; its sender hears of it when it has said all.
    pub(crate) fn upload_unwanted(&mut self, id: UploadId, refusal: Refusal) {
        if let Some(upload) = self.upload.as_mut().filter(|it| it.window.id() == id) {
            upload.window.refused();
            upload.refusal = Some(refusal);
        }
    }

    /// The body is on the disk: now the message is sent.
    pub(crate) fn uploaded(&mut self, cx: &mut Context<'_>) {
        let Some(mut upload) = self.upload.take() else {
            return;
        };
        cx.requests.take(upload.begun);
        let (is_awaited, correlation) = upload.end.unwrap_or_default();
        if let Some(refusal) = upload.refusal.take() {
            cx.ask(upload.window.abort());
            if is_awaited {
                self.say_refused(correlation, &refusal, cx);
            }
            if let Some(transaction) = self.transaction_of_sends(cx) {
                let fail = TransactionCommand::Fail(refusal);
                cx.ask(Command::Transaction(transaction, fail));
            }
            return;
        }
        if upload.size == 0 {
            cx.ask(upload.window.abort());
        }
        let send = command::Send {
            message: upload.message.into(),
            retain: false,
            packet: None,
            routing: upload.routing,
            transaction: self.transaction_of_sends(cx),
            upload: (upload.size > 0).then_some(upload.window.id()),
            ticket: self.ticket_if(is_awaited, correlation, cx),
        };
        cx.ask(Command::Send(self.id(), send));
        self.hold_confirmations(cx);
    }

    /// The end of the body has not reached the disk.
    pub(crate) fn upload_refused(&mut self, refusal: &Refusal, cx: &mut Context<'_>) {
        if let Some(upload) = &mut self.upload {
            upload.refusal.get_or_insert_with(|| refusal.clone());
        }
        self.uploaded(cx);
    }

    /// A window of a body on its way out has been read.
    pub(crate) fn window(&mut self, id: DownloadId, window: Bytes, cx: &mut Context<'_>) {
        let mut consumers = self.consumers.iter_mut();
        let found = consumers.find_map(|(number, consumer)| {
            let outgoing = consumer.outgoing.as_mut()?;
            outgoing.download.is(id).then_some((*number, outgoing))
        });
        if let Some((number, outgoing)) = found {
            outgoing.windows.push_back(window);
            self.go_on(number, cx);
        }
    }

    /// A body cannot be read (on). Whether the client has seen nothing of it: else it waits for the rest for ever.
    pub(crate) fn download_failed(&mut self, id: DownloadId, cx: &mut Context<'_>) -> bool {
        let failed = self.consumers.iter_mut().find(|(_, consumer)| {
            let outgoing = consumer.outgoing.as_ref();
            outgoing.is_some_and(|outgoing| outgoing.download.is(id))
        });
        let Some((&number, consumer)) = failed else {
            return true;
        };
        let outgoing = consumer.outgoing.take();
        if outgoing.is_some_and(|outgoing| outgoing.has_begun) {
            return false;
        }
        if let Some(Waiting::Delivery(lost)) = consumer.waiting.pop_front() {
            consumer.forget(lost.message.id);
        }
        self.go_on(number, cx);
        true
    }

    /// Sends what waits, as far as the large messages among it can go out now.
    pub(crate) fn go_on(&mut self, number: u32, cx: &mut Context<'_>) {
        let download = self.next_body();
        let Some(consumer) = self.consumers.get_mut(&number) else {
            return;
        };
        // Who has stopped is given the rest of what it reads, and nothing new.
        let is_stopped = self.is_stopped;
        let waits = |consumer: &Consumer| {
            let reads = consumer.outgoing.as_ref();
            is_stopped && !reads.is_some_and(|outgoing| outgoing.has_begun)
        };
        while !waits(consumer)
            && let Some(next) = consumer.waiting.pop_front()
        {
            match &next {
                Waiting::Mark(sequence) => consumer.send_mark(&mut self.channel, *sequence, cx),
                Waiting::Delivery(delivery) => match delivery.message.body.large() {
                    None => consumer.send(&mut self.channel, delivery, cx),
                    Some(body) => {
                        if !consumer.send_large(&mut self.channel, download, delivery, body, cx) {
                            consumer.waiting.push_front(next);
                            break;
                        }
                    }
                },
            }
        }
        consumer.adjust(cx);
    }
}

/// A large message on its way to a consumer.
#[derive(Debug)]
pub(crate) struct Outgoing {
    download: Download,
    /// Read ahead, and not sent because the client has no credit left.
    windows: VecDeque<Bytes>,
    /// What is left of the last one.
    rest: Bytes,
    kind: Kind,
    text: Option<Shown>,
    /// Its head has gone out.
    has_begun: bool,
}

impl Outgoing {
    fn begin(id: DownloadId, delivery: &Delivery, body: LargeBody, cx: &mut Context<'_>) -> Self {
        let message = &*delivery.message;
        let kind = message.jms_kind();
        let is_text = kind == Kind::Text && !convert::is_compressed(message);
        // AMQP bodies are stored unread; the other protocols validate text when it arrives.
        let is_unchecked = message.original.is_some();
        Self {
            download: Download::begin(id, delivery.clone(), body, &mut cx.out.commands),
            windows: VecDeque::new(),
            rest: Bytes::new(),
            kind,
            text: is_text.then(|| Shown::new(is_unchecked)),
            has_begun: false,
        }
    }

    /// Nothing more of it is wanted.
    pub fn close(&self) -> Command {
        self.download.close()
    }

    /// How long a text is in this protocol's encoding must be said before its first character: it is read once to be
    /// measured. Whether that is done, or need not be.
    fn is_measured(
        &mut self,
        next: DownloadId,
        delivery: &Delivery,
        body: LargeBody,
        cx: &mut Context<'_>,
    ) -> bool {
        let Some(text) = self.text.as_mut().filter(|text| !text.is_measured()) else {
            return true;
        };
        while let Some(window) = self.windows.pop_front() {
            text.measure(&window);
            self.download.pass(&window, &mut cx.out.commands);
            if self.download.is_over() {
                if !text.end_measuring() {
                    (self.kind, self.text) = (Kind::Bytes, None);
                }
                let commands = &mut cx.out.commands;
                self.download = Download::begin(next, delivery.clone(), body, commands);
                return true;
            }
        }
        false
    }

    /// The next part, and whether more follow; `None`: it has not been read yet.
    fn next_part(&mut self, cx: &mut Context<'_>) -> Option<(Bytes, bool)> {
        if self.rest.is_empty() {
            let window = self.windows.pop_front()?;
            self.download.pass(&window, &mut cx.out.commands);
            self.rest = match &mut self.text {
                Some(text) => text.push(&window),
                None => window,
            };
        }
        let part = self.rest.split_to(self.rest.len().min(PART));
        let continues = !(self.rest.is_empty() && self.download.is_over());
        Some((part, continues))
    }
}

impl Consumer {
    /// Sends as much of a large message as is read and as the client takes. Whether that was the end of it.
    fn send_large(
        &mut self,
        channel: &mut Channel,
        next: u64,
        delivery: &Delivery,
        body: LargeBody,
        cx: &mut Context<'_>,
    ) -> bool {
        let next = DownloadId(next);
        let begin = |cx: &mut Context<'_>| Outgoing::begin(next, delivery, body, cx);
        let mut outgoing = self.outgoing.take().unwrap_or_else(|| begin(cx));
        let mut is_over = false;
        if outgoing.is_measured(next, delivery, body, cx) {
            while !is_over && self.balance.is_open() {
                if !outgoing.has_begun && outgoing.windows.is_empty() {
                    break;
                }
                if !std::mem::replace(&mut outgoing.has_begun, true) {
                    let size = outgoing.text.as_ref().map_or(body.size, Shown::size);
                    self.send_large_head(channel, delivery, outgoing.kind, size, cx);
                }
                let Some((part, continues)) = outgoing.next_part(cx) else {
                    break;
                };
                let part = ReceiveContinuation {
                    body: part,
                    continues,
                    consumer_id: self.number(),
                };
                let size = cx.say(channel, &Packet::ReceiveContinuation(part));
                self.balance.sent(size);
                is_over = !continues;
            }
        }
        if !is_over {
            self.outgoing = Some(outgoing);
        }
        is_over
    }

    fn send_large_head(
        &mut self,
        channel: &mut Channel,
        delivery: &Delivery,
        kind: Kind,
        size: u64,
        cx: &mut Context<'_>,
    ) {
        let size = i64::try_from(size).unwrap_or(i64::MAX);
        let head = ReceiveLarge {
            consumer_id: self.number(),
            delivery_count: self.attempt(delivery),
            size,
            head: convert::head(
                &delivery.message,
                Description::large(&delivery.message, kind, size),
                self.prefix(),
                cx.dialect,
                &mut cx.out.scratch,
            ),
        };
        let size = cx.say(channel, &Packet::ReceiveLarge(head));
        self.balance.sent(size);
    }
}
