// SPDX-License-Identifier: Apache-2.0
//! One link of a Core federation: a consumer at the other broker, whose messages are sent here.

use std::collections::BTreeMap;
use std::sync::Arc;

use hind_model::command::{Command, Send, SessionCommand};
use hind_model::event::Refusal;
use hind_model::id::{Ticket, UploadId};
use hind_model::message::Message;
use hind_model::protocol::{TunnelReader, UploadWindow};
use hind_model::site::{Link, LinkStamp, Scope, SiteCommand, TransferName};

use super::stamp::{Destination, stamp};
use super::window::{self, Need, Window};
use super::{SESSION, Upstream, queue};
use crate::codec::packet::connection::{Exception, code};
use crate::codec::packet::consumer::{
    Acknowledge, CloseConsumer, CreateConsumer, ReceiveContinuation, ReceiveLarge,
};
use crate::codec::packet::queue::{QueueQuery, QueueQueryResponse};
use crate::codec::{Head, Packet, Since, Value};
use crate::forwarded::tunnelled::{LargeFromBroker, from_broker};
use crate::outgoing::link::{Context, JobResult, failed, refusal_text};

/// The lower half of the ticket of a request for capacity. The other tickets count from 1.
const CAPACITY: u64 = 0;

/// Tickets and upload ids have their consumer's number in the upper half.
pub(super) fn number_of(id: u64) -> u32 {
    (id >> 32) as u32
}

/// The failed deliveries of a message, whose count includes the present one.
fn attempts(delivery_count: i32) -> u32 {
    u32::try_from(delivery_count).unwrap_or(0).saturating_sub(1)
}

/// The name of an arriving message. Any broker but a Hind that names transfers would pass on a producer's header.
fn name_of(head: &Head, cx: &Context<'_>) -> Option<TransferName> {
    match cx
        .client
        .names_transfers()
        .then(|| head.properties().get(TransferName::HEADER))??
    {
        Value::Bytes(bytes) => TransferName::read(bytes),
        _ => None,
    }
}

/// The link has ended; if it has failed, for this reason.
pub(super) struct End(pub Option<String>);

/// What a consumer waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    /// The reply to the query of its queue.
    Query,
    /// The creation of the subscription for an address.
    Queue,
    /// Its own creation.
    Creation,
    /// Messages; or, once it is to close, the storing of those that have arrived.
    Open,
    /// The reply to its closing, which returns the unacknowledged messages to their queue.
    Closing,
    /// Nothing.
    Closed,
}

/// *Invariant*: a message is acknowledged only after the engine has confirmed its send. A cumulative acknowledgement is used
/// only if that holds for every earlier message too.
#[derive(Debug)]
pub(super) struct Consumer {
    pub link: Arc<Link>,
    pub window: Window,
    number: u32,
    state: State,
    /// The connector's `consumerWindowSize`.
    window_size: Option<i64>,
    destination: Destination,
    /// The id at the other broker and the cost of each message that is being stored, by its ticket.
    in_flight: BTreeMap<u64, (i64, usize)>,
    last_ticket: u32,
    /// The id up to which all messages are stored, until it is acknowledged.
    stored: Option<i64>,
    /// The failed deliveries of the arriving message at the other broker.
    attempts: u32,
    /// The name of the arriving message.
    name: Option<TransferName>,
    /// A message has arrived that will not be stored.
    has_gap: bool,
    large: Option<Box<Large>>,
    /// Set once it is to close, with the reason if it has failed.
    end: Option<Option<String>>,
}

/// A large message whose body is arriving.
#[derive(Debug)]
struct Large {
    /// Its id at the other broker.
    id: i64,
    reader: LargeFromBroker,
    upload: UploadWindow,
    /// For the refusal of its start, and the reply to its end.
    ticket: Ticket,
    has_content: bool,
}

impl Consumer {
    /// Begins with a query: the user may have no permission to create a queue that exists.
    pub fn attach(
        number: u32,
        link: Arc<Link>,
        window_size: Option<i64>,
        upstream: &mut Upstream,
        cx: &mut Context<'_>,
    ) -> Self {
        let name = queue::name(&link, &upstream.stream).as_str().into();
        upstream.request(number, &Packet::QueueQuery(QueueQuery { name }), cx);
        let size = window_size.filter(|it| *it != 0).unwrap_or(window::SIZE);
        Self {
            destination: Destination::of(&link),
            link,
            window: Window::new(size),
            number,
            state: State::Query,
            window_size,
            in_flight: BTreeMap::new(),
            last_ticket: 0,
            stored: None,
            attempts: 0,
            name: None,
            has_gap: false,
            large: None,
            end: None,
        }
    }

    /// Takes the next step after the other broker's reply.
    pub fn reply(
        &mut self,
        reply: Result<Packet, Exception>,
        upstream: &mut Upstream,
        cx: &mut Context<'_>,
    ) {
        let name = queue::name(&self.link, &upstream.stream);
        let fail = |this: &mut Self, why: String| {
            this.end.get_or_insert(Some(why));
            State::Closed
        };
        self.state = match (self.state, reply) {
            (State::Closing, _) => State::Closed,
            (State::Creation, Ok(_)) => {
                let attached = SiteCommand::Attached(self.link.id);
                cx.out.commands.push(Command::Site(attached));
                State::Open
            }
            _ if self.end.is_some() => State::Closed,
            (State::Query, Ok(Packet::QueueQueryResponse(found))) if found.exists => {
                self.size_batches(&found);
                self.create(&name, upstream, cx)
            }
            (State::Query, Ok(_)) if self.link.policy.scope == Scope::Address => {
                let create = queue::create(&self.link, &upstream.stream, &upstream.task.node_id);
                upstream.request(self.number, &create, cx);
                State::Queue
            }
            (State::Query, Ok(_)) => fail(self, format!("the other broker has no queue {name}")),
            (State::Queue, Err(it)) if it.code == code::QUEUE_EXISTS => {
                self.create(&name, upstream, cx)
            }
            (_, Ok(_)) => self.create(&name, upstream, cx),
            (_, Err(exception)) => {
                let text = refusal_text(&exception);
                fail(self, format!("the other broker refused it: {text}"))
            }
        };
    }

    /// With `consumerWindowSize=0`, a queue pulls batches of the default window size of its namesake.
    fn size_batches(&mut self, found: &QueueQueryResponse) {
        if self.window_size == Some(0) && self.link.policy.scope == Scope::Queue {
            let details = found.details.0.as_ref();
            let size = details.and_then(|it| it.options.default_consumer_window_size);
            let size = size.map(i64::from).filter(|it| *it > 0);
            self.window.pull_batches_of(size.unwrap_or(window::SIZE));
        }
    }

    fn create(&self, queue: &str, upstream: &mut Upstream, cx: &mut Context<'_>) -> State {
        let selector = Some(&*self.link.selector).filter(|it| !it.is_empty());
        let create = Packet::CreateConsumer(CreateConsumer {
            id: self.number.into(),
            queue: queue.into(),
            filter: selector.map(Into::into),
            browse_only: false,
            requires_response: true,
            priority: Since(Some(self.link.priority.unwrap_or(0))),
        });
        upstream.request(self.number, &create, cx);
        State::Creation
    }

    /// Takes no more messages. `failure` is why, unless the engine has asked for it.
    pub fn close(&mut self, failure: Option<String>, cx: &mut Context<'_>) {
        self.end.get_or_insert(failure);
        if let Some(large) = self.large.take() {
            cx.out.commands.push(large.upload.abort());
        }
    }

    /// Handles a message, or a part of one.
    ///
    /// # Errors
    /// The other broker breaks the protocol.
    pub fn delivery(
        &mut self,
        packet: Packet,
        cost: usize,
        upstream: &Upstream,
        cx: &mut Context<'_>,
    ) -> JobResult {
        if self.end.is_some() {
            return Ok(());
        }
        if self.state != State::Open || self.window.is_overdrawn() {
            return Err(failed("the other broker sends messages without credit"));
        }
        let is_part = !matches!(packet, Packet::Receive(_));
        self.window.received(cost, is_part);
        match (packet, self.large.is_some()) {
            (Packet::Receive(receive), false) => {
                let head = &receive.message.head;
                let address = self.destination.address(head);
                let (message, _) = from_broker(&receive.message, address, &mut cx.out.scratch);
                self.attempts = attempts(receive.delivery_count);
                self.name = name_of(head, cx);
                self.send(message, None, head.id, cost, upstream, cx);
            }
            (Packet::ReceiveLarge(receive), false) => self.begin_large(&receive, cx),
            (Packet::ReceiveContinuation(part), true) => self.append(&part, upstream, cx),
            _ => return Err(failed("the parts of a large message are out of order")),
        }
        Ok(())
    }

    fn ticket(&mut self) -> Ticket {
        self.last_ticket = self.last_ticket.wrapping_add(1).max(1);
        // The order of the tickets is that of the messages only until they wrap around.
        self.has_gap |= self.last_ticket == u32::MAX;
        Ticket(u64::from(self.number) << 32 | u64::from(self.last_ticket))
    }

    fn send(
        &mut self,
        mut message: Message,
        upload: Option<UploadId>,
        id: i64,
        cost: usize,
        upstream: &Upstream,
        cx: &mut Context<'_>,
    ) {
        stamp(&mut message, &self.link, upstream.node.as_deref());
        let bytes = id.to_be_bytes();
        // Without a source, a message that several wildcard links bring to one address is recognised too.
        let link_stamp = LinkStamp {
            node: upstream.node.as_deref().unwrap_or_default(),
            source: "",
            id: if upstream.node.is_some() && id > 0 {
                &bytes
            } else {
                &[]
            },
            attempts: self.attempts,
            name: self.name,
        };
        link_stamp.put(&mut message, cx.out.scratch.bytes());
        let ticket = self.ticket();
        self.in_flight.insert(ticket.0, (id, cost));
        let send = Send {
            message: message.into(),
            retain: false,
            packet: None,
            routing: Some(self.link.routing),
            transaction: None,
            upload,
            ticket: Some(ticket),
        };
        cx.out.commands.push(Command::Send(SESSION, send));
    }

    fn begin_large(&mut self, receive: &ReceiveLarge, cx: &mut Context<'_>) {
        self.attempts = attempts(receive.delivery_count);
        self.name = name_of(&receive.head, cx);
        let address = self.destination.address(&receive.head);
        let mut reader = LargeFromBroker::new(&receive.head, address, &mut cx.out.scratch);
        let ticket = self.ticket();
        let upload = UploadWindow::new(UploadId(ticket.0));
        let (message, routing) = (&reader.head().0, Some(self.link.routing));
        let begin = upload.begin(SESSION, message, routing, Some(ticket));
        cx.out.commands.push(begin);
        self.large = Some(Box::new(Large {
            id: receive.head.id,
            reader,
            upload,
            ticket,
            has_content: false,
        }));
    }

    fn append(&mut self, part: &ReceiveContinuation, upstream: &Upstream, cx: &mut Context<'_>) {
        let Some(large) = &mut self.large else {
            return;
        };
        let stored = large.reader.push(&part.body);
        if !stored.is_empty() {
            large.has_content = true;
            cx.out.commands.push(large.upload.append(stored));
        }
        match (part.continues, large.has_content) {
            (true, _) => {}
            (false, true) => {
                let is_durable = large.reader.head().0.durable;
                let end = large.upload.end(is_durable, large.ticket);
                cx.out.commands.push(end);
            }
            (false, false) => {
                cx.out.commands.push(large.upload.abort());
                self.send_large(upstream, cx);
            }
        }
    }

    fn send_large(&mut self, upstream: &Upstream, cx: &mut Context<'_>) {
        if let Some(large) = self.large.take() {
            self.window.large_ended();
            let upload = large.has_content.then(|| large.upload.id());
            let (message, _) = Box::new(large.reader).finish();
            self.send(message, upload, large.id, 0, upstream, cx);
        }
    }

    /// More of a large body is on the disk.
    pub fn written(&mut self, id: UploadId, bytes: u64) {
        if let Some(large) = &mut self.large {
            large.upload.written(id, bytes);
        }
    }

    /// Whether the connection must not be read until more of a large body is on the disk.
    pub fn must_wait(&self) -> bool {
        self.large.as_ref().is_some_and(|it| it.upload.must_wait())
    }

    /// Handles the engine's reply.
    pub fn answer(
        &mut self,
        ticket: Ticket,
        refusal: Option<Refusal>,
        upstream: &Upstream,
        cx: &mut Context<'_>,
    ) {
        let is_oldest = self.in_flight.keys().next() == Some(&ticket.0);
        let sent = self.in_flight.remove(&ticket.0);
        match (refusal, sent) {
            (Some(refusal), _) => {
                self.has_gap = true;
                self.close(
                    Some(format!("this broker refused a message: {refusal}")),
                    cx,
                );
            }
            (None, Some((id, cost))) => {
                self.window.stored(cost);
                let moved = SiteCommand::Moved(self.link.id);
                cx.out.commands.push(Command::Site(moved));
                match is_oldest && !self.has_gap {
                    true => self.stored = Some(id),
                    false => upstream.send(&Packet::AcknowledgeOne(self.ack(id)), cx),
                }
            }
            (None, None) if ticket.0 & u64::from(u32::MAX) == CAPACITY => {
                self.window.has_capacity();
            }
            (None, None) => {
                if (self.large.as_ref()).is_some_and(|it| it.upload.ends_with(ticket)) {
                    self.send_large(upstream, cx);
                }
            }
        }
    }

    fn ack(&self, message_id: i64) -> Acknowledge {
        Acknowledge {
            consumer_id: self.number.into(),
            message_id,
            requires_response: false,
        }
    }

    /// Acknowledges the stored messages with one packet.
    pub fn acknowledge(&mut self, upstream: &Upstream, cx: &mut Context<'_>) {
        if let Some(id) = self.stored.take() {
            upstream.send(&Packet::Acknowledge(self.ack(id)), cx);
        }
    }

    /// Acknowledges, and grants credit or closes.
    pub fn proceed(&mut self, upstream: &mut Upstream, cx: &mut Context<'_>) -> Option<End> {
        // Each acknowledgement is a transaction at Artemis, and the engine confirms many messages in a row.
        if self.in_flight.is_empty() || self.window.has_owed_batch() {
            self.acknowledge(upstream, cx);
        }
        match self.state {
            State::Open if self.end.is_none() => self.renew_credit(upstream, cx),
            State::Open if self.in_flight.is_empty() => {
                let consumer_id = self.number.into();
                let close = Packet::CloseConsumer(CloseConsumer { consumer_id });
                upstream.request(self.number, &close, cx);
                self.state = State::Closing;
            }
            State::Closed => return Some(End(self.end.take().flatten())),
            _ => {}
        }
        None
    }

    fn renew_credit(&mut self, upstream: &Upstream, cx: &mut Context<'_>) {
        let is_within_large = self.large.as_ref().map(|it| !it.upload.has_ended());
        if is_within_large == Some(false) {
            return;
        }
        let is_settled = self.in_flight.is_empty();
        while let Some(need) = self.window.next(is_within_large.is_some(), is_settled) {
            match need {
                Need::Grant(credit) => {
                    let (session, out) = (upstream.session, &mut cx.out.bytes);
                    cx.client.grant(session, self.number.into(), credit, out);
                }
                Need::Capacity => {
                    let request = SessionCommand::Room {
                        address: Arc::clone(&self.link.local.address),
                        patient: true,
                        ticket: Ticket(u64::from(self.number) << 32 | CAPACITY),
                    };
                    cx.out.commands.push(Command::Session(SESSION, request));
                }
                Need::Batch => {
                    let starved = SiteCommand::Starved(self.link.id);
                    cx.out.commands.push(Command::Site(starved));
                }
            }
        }
    }
}
