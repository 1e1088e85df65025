// SPDX-License-Identifier: Apache-2.0
//! An AMQP 1.0 client with one link, and one more for transactions. A producer's link is anonymous.

use std::collections::VecDeque;

use bytes::{Buf, BytesMut};
use hind_amqp::codec::{
    Attach, Begin, Body, Composite, Coordinator, Declare, DeliveryState, Descriptor, Discharge,
    Disposition, Encoder, Flow, Frame, FrameKind, Header, Items, Map, Open, Outcome, Performative,
    Properties, ProtocolHeader, ProtocolId, Role, SaslInit, Sections, Source, Symbol, Symbols,
    TargetOrCoordinator, Transfer, Value,
};

use super::{Headers, Login, Message, Purpose, Received, Reply, Unit, Wire, properties, text};
use crate::simulator::depth::amqp::client::frame;
use crate::simulator::depth::amqp::message::{APPLICATION_PROPERTIES, DATA, MESSAGE_ANNOTATIONS};
use crate::simulator::depth::amqp::subscribe::{SELECTOR, attach, source};

/// The payload of a transfer frame.
const PART: usize = 1_900;
const AMQP_VALUE: Descriptor<'static> = Descriptor::Code(0x77);
const SESSION_WINDOW: u32 = i32::MAX as u32;

/// The handle of the link to the transaction coordinator.
const COORDINATOR: u32 = 1;

/// What a transfer to the broker asks for.
#[derive(Clone, Copy, Debug)]
enum Request {
    Declare,
    /// A message of a transaction.
    Part,
    /// A single message or the end of a transaction, with the id of its [`Reply`].
    Whole(u64),
}

/// A transaction sends messages, or else acknowledges the delivery `id`.
#[derive(Debug)]
struct Transaction {
    id: u64,
    messages: Vec<Message>,
    commits: bool,
}

#[derive(Debug, Default)]
pub struct Amqp {
    is_transacted: bool,
    /// The transactions that have not ended. Only the first is declared.
    transactions: VecDeque<Transaction>,
    /// The broker's id of the declared transaction, and the number of its messages without an outcome.
    declared: Option<(Vec<u8>, usize)>,
    /// The broker's handle of the link for messages.
    remote_handle: Option<u32>,
    messages_sent: u32,
    next_outgoing_id: u32,
    /// The delivery count up to which the link has credit.
    limit: u32,
    /// By delivery id.
    sent: Vec<Request>,
    /// The messages that wait for credit.
    unsent: VecDeque<Message>,
    /// The delivery id and the payload so far.
    incoming: (u32, Vec<u8>),
    received: u32,
    next_incoming_id: u32,
}

fn write<'p>(performative: &impl Composite<'p>, out: &mut BytesMut) {
    out.extend_from_slice(&frame(0, performative, &[]));
}

fn encode(message: &Message) -> BytesMut {
    let mut encoded = BytesMut::new();
    let mut out = Encoder::new(&mut encoded);
    let header = Header {
        durable: message.is_durable,
        priority: Some(message.priority),
        ttl: None,
        first_acquirer: false,
        delivery_count: None,
    };
    Composite::write(&header, &mut out);
    out.descriptor(MESSAGE_ANNOTATIONS);
    out.map(if message.due.is_some() { 4 } else { 2 }, |out| {
        out.value(&Value::Symbol("x-opt-jms-dest"));
        out.value(&Value::Byte(message.is_topic.into()));
        if let Some(due) = message.due {
            out.value(&Value::Symbol("x-opt-delivery-time"));
            out.value(&Value::Long(due.cast_signed()));
        }
    });
    let group = message.group.map(|it| it.to_string());
    let properties = Properties {
        to: Some(Value::String(&message.destination)),
        absolute_expiry_time: message.expires.map(u64::cast_signed),
        creation_time: Some(message.timestamp.cast_signed()),
        group_id: group.as_deref(),
        ..Properties::default()
    };
    Composite::write(&properties, &mut out);
    out.descriptor(APPLICATION_PROPERTIES);
    out.map(2 * message.properties().count(), |out| {
        for (name, value) in message.properties() {
            out.value(&Value::String(name));
            out.value(&Value::String(&value));
        }
    });
    out.descriptor(DATA);
    out.value(&Value::Binary(&message.body()));
    encoded
}

fn received(sections: &Sections<'_>) -> Received {
    let maps = [
        sections.application_properties,
        sections.message_annotations,
    ];
    let property = |name| {
        Some(match maps.iter().flatten().find_map(|it| it.get(name))? {
            Value::String(it) => it.to_owned(),
            other => text(other),
        })
    };
    let (header, standard) = (sections.header.as_ref(), sections.properties.as_ref());
    let attempts = header.and_then(|it| it.delivery_count).unwrap_or(0);
    let headers = Headers {
        is_durable: header.is_some_and(|it| it.durable),
        priority: header.and_then(|it| it.priority).unwrap_or(4),
        group: standard.and_then(|it| it.group_id).map(str::to_owned),
        expires: standard
            .and_then(|it| it.absolute_expiry_time)
            .map(i64::cast_unsigned)
            .filter(|it| *it > 0),
        attempts: attempts..=attempts,
        properties: properties(property),
    };
    Received {
        body: sections.all_data().to_vec(),
        headers: Some(headers),
    }
}

fn log_in(login: &Login, out: &mut BytesMut) {
    out.extend(ProtocolHeader(ProtocolId::Sasl).bytes());
    let response = format!("\0{}\0secret", login.user);
    let init = SaslInit {
        mechanism: Symbol("PLAIN"),
        initial_response: Some(response.as_bytes()),
        hostname: None,
    };
    Frame::write(FrameKind::Sasl, 0, out, |out| {
        init.write(&mut Encoder::new(out))
    });
    out.extend(ProtocolHeader(ProtocolId::Amqp).bytes());
    let none = Symbols::default;
    let open = Open {
        container_id: &login.client_id,
        hostname: None,
        max_frame_size: None,
        channel_max: None,
        idle_time_out: Some(1_000),
        outgoing_locales: none(),
        incoming_locales: none(),
        offered_capabilities: none(),
        desired_capabilities: none(),
        properties: None,
    };
    write(&open, out);
    let begin = Begin {
        remote_channel: None,
        next_outgoing_id: 0,
        incoming_window: SESSION_WINDOW,
        outgoing_window: SESSION_WINDOW,
        handle_max: None,
        offered_capabilities: none(),
        desired_capabilities: none(),
        properties: None,
    };
    write(&begin, out);
}

impl Amqp {
    pub fn open(login: &Login, out: &mut BytesMut) -> Self {
        log_in(login, out);
        let is_transacted = login.unit == Unit::Transaction;
        if is_transacted {
            let coordinator = Coordinator {
                capabilities: Symbols(vec!["amqp:local-transactions"]),
            };
            write(
                &Attach {
                    target: Some(TargetOrCoordinator::Coordinator(coordinator)),
                    initial_delivery_count: Some(0),
                    ..attach("coordinator", COORDINATOR, Role::Sender)
                },
                out,
            );
        }
        let Purpose::Consume {
            name,
            selector,
            is_topic,
            window,
            ..
        } = &login.purpose
        else {
            write(
                &Attach {
                    initial_delivery_count: Some(0),
                    ..attach("link", 0, Role::Sender)
                },
                out,
            );
            return Self {
                is_transacted,
                ..Self::default()
            };
        };
        let mut encoded = BytesMut::new();
        if let Some(selector) = selector {
            let mut out = Encoder::new(&mut encoded);
            out.value(&Value::Symbol("jms-selector"));
            out.descriptor(SELECTOR);
            out.value(&Value::String(selector));
        }
        let source = Source {
            filter: selector.as_ref().map(|_| {
                Map(Items {
                    count: 2,
                    encoded: &encoded,
                })
            }),
            ..*source(Some(name), &[if *is_topic { "topic" } else { "queue" }])
        };
        write(
            &Attach {
                source: Some(Box::new(source)),
                ..attach("link", 0, Role::Receiver)
            },
            out,
        );
        Self {
            limit: (*window).into(),
            is_transacted,
            ..Self::default()
        }
    }

    fn grant(&self, out: &mut BytesMut) {
        let flow = Flow {
            next_incoming_id: Some(self.next_incoming_id),
            incoming_window: SESSION_WINDOW,
            next_outgoing_id: self.next_outgoing_id,
            outgoing_window: SESSION_WINDOW,
            handle: Some(0),
            delivery_count: Some(self.received),
            link_credit: Some(self.limit - self.received),
            available: None,
            drain: false,
            echo: false,
            properties: None,
        };
        write(&flow, out);
    }

    fn request(&mut self, handle: u32, request: Request, payload: &[u8], out: &mut BytesMut) {
        let id = self.sent.len() as u32;
        self.sent.push(request);
        for (index, part) in payload.chunks(PART).enumerate() {
            let transfer = Transfer {
                handle,
                delivery_id: Some(id),
                delivery_tag: Some(&id.to_be_bytes()),
                message_format: Some(0),
                more: (index + 1) * PART < payload.len(),
                state: self
                    .declared
                    .as_ref()
                    .map(|(txn_id, _)| DeliveryState::Transactional {
                        txn_id,
                        outcome: None,
                    }),
                ..Transfer::default()
            };
            out.extend_from_slice(&frame(0, &transfer, part));
            self.next_outgoing_id += 1;
        }
    }

    fn flush(&mut self, out: &mut BytesMut) {
        while self.messages_sent < self.limit
            && let Some(message) = self.unsent.pop_front()
        {
            self.messages_sent += 1;
            let request = if self.is_transacted {
                Request::Part
            } else {
                Request::Whole(message.uid as u64)
            };
            self.request(0, request, &encode(&message), out);
        }
    }

    fn accept(&mut self, tag: u64, out: &mut BytesMut) {
        let state = Some(match &self.declared {
            Some((txn_id, _)) => DeliveryState::Transactional {
                txn_id,
                outcome: Some(Outcome::Accepted),
            },
            None => DeliveryState::Outcome(Outcome::Accepted),
        });
        write(
            &Disposition {
                role: Role::Receiver,
                first: tag as u32,
                last: None,
                settled: self.is_transacted,
                state,
                batchable: false,
            },
            out,
        );
        self.limit += 1;
        self.grant(out);
    }

    fn coordinate<'p>(&mut self, request: Request, body: &impl Composite<'p>, out: &mut BytesMut) {
        let mut payload = BytesMut::new();
        let mut encoder = Encoder::new(&mut payload);
        encoder.descriptor(AMQP_VALUE);
        body.write(&mut encoder);
        self.request(COORDINATOR, request, &payload, out);
    }

    fn begin(&mut self, transaction: Transaction, out: &mut BytesMut) {
        self.transactions.push_back(transaction);
        if self.transactions.len() == 1 {
            self.coordinate(Request::Declare, &Declare { global_id: None }, out);
        }
    }

    /// Does the work of the transaction that the broker has declared.
    fn work(&mut self, txn_id: &[u8], out: &mut BytesMut) {
        let messages = std::mem::take(&mut self.transactions[0].messages);
        self.declared = Some((txn_id.to_vec(), messages.len()));
        if messages.is_empty() {
            self.accept(self.transactions[0].id, out);
        }
        self.unsent.extend(messages);
        self.flush(out);
    }

    /// Ends the declared transaction if all its messages have an outcome, and declares the next.
    fn discharge(&mut self, out: &mut BytesMut) {
        if let Some((txn_id, _)) = self.declared.take_if(|it| it.1 == 0)
            && let Some(ended) = self.transactions.pop_front()
        {
            self.coordinate(
                Request::Whole(ended.id),
                &Discharge {
                    txn_id: &txn_id,
                    fail: !ended.commits,
                },
                out,
            );
            if !self.transactions.is_empty() {
                self.coordinate(Request::Declare, &Declare { global_id: None }, out);
            }
        }
    }

    fn transfer(
        &mut self,
        transfer: &Transfer<'_>,
        payload: &[u8],
    ) -> Result<Option<Reply>, String> {
        self.next_incoming_id += 1;
        self.incoming.0 = transfer.delivery_id.unwrap_or(self.incoming.0);
        self.incoming.1.extend_from_slice(payload);
        if transfer.aborted {
            return Ok(Some(Reply::Failed("a delivery is aborted".to_owned())));
        } else if transfer.more {
            return Ok(None);
        }
        self.received += 1;
        let (id, payload) = std::mem::take(&mut self.incoming);
        let sections = Sections::read(&payload).map_err(text)?;
        match sections.body {
            Body::Data(..) => Ok(Some(Reply::Delivery(id.into(), received(&sections)))),
            other => Err(text(other)),
        }
    }

    fn outcome(
        &mut self,
        disposition: &Disposition<'_>,
        id: u32,
        out: &mut BytesMut,
    ) -> Option<Reply> {
        let outcome = match &disposition.state {
            _ if disposition.role == Role::Sender => {
                return (!self.is_transacted).then_some(Reply::Done(id.into()));
            }
            Some(
                DeliveryState::Outcome(it)
                | DeliveryState::Transactional {
                    outcome: Some(it), ..
                },
            ) => it,
            other => return Some(Reply::Failed(text(other))),
        };
        match (self.sent[id as usize], outcome) {
            (Request::Whole(id), Outcome::Accepted) => return Some(Reply::Done(id)),
            (Request::Whole(id), other) => return Some(Reply::Refused(id, text(other))),
            (Request::Declare, Outcome::Declared(txn_id)) => self.work(txn_id, out),
            (Request::Part, Outcome::Accepted) => self.declared.as_mut()?.1 -= 1,
            (_, other) => return Some(Reply::Failed(text(other))),
        }
        self.discharge(out);
        None
    }

    fn handle(
        &mut self,
        body: &[u8],
        replies: &mut Vec<Reply>,
        out: &mut BytesMut,
    ) -> Result<(), String> {
        let (performative, payload) = Performative::read(body).map_err(text)?;
        match performative {
            Performative::Begin(it) => self.next_incoming_id = it.next_outgoing_id,
            Performative::Attach(it)
                if it.source.is_some() && it.target.is_some() && it.name == "link" =>
            {
                self.remote_handle = Some(it.handle);
                if it.role == Role::Sender {
                    self.grant(out);
                }
                replies.push(Reply::Ready);
            }
            Performative::Flow(Flow {
                link_credit: Some(credit),
                delivery_count,
                handle,
                ..
            }) if handle == self.remote_handle => {
                self.limit = delivery_count.unwrap_or(0) + credit;
                self.flush(out);
            }
            Performative::Transfer(it) => replies.extend(self.transfer(&it, payload)?),
            Performative::Disposition(it) => replies.extend(
                (it.first..=it.last.unwrap_or(it.first))
                    .filter_map(|id| self.outcome(&it, id, out)),
            ),
            Performative::Open(_) | Performative::Attach(_) | Performative::Flow(_) => {}
            other => replies.push(Reply::Failed(text(other))),
        }
        Ok(())
    }
}

impl Wire for Amqp {
    fn send(&mut self, messages: &[Message], commits: bool, out: &mut BytesMut) {
        let (id, messages) = (messages[0].uid as u64, messages.to_vec());
        if self.is_transacted {
            return self.begin(
                Transaction {
                    id,
                    messages,
                    commits,
                },
                out,
            );
        }
        self.unsent.extend(messages);
        self.flush(out);
    }

    fn acknowledge(&mut self, tag: u64, out: &mut BytesMut) {
        match self.is_transacted {
            true => self.begin(
                Transaction {
                    id: tag,
                    messages: Vec::new(),
                    commits: true,
                },
                out,
            ),
            false => self.accept(tag, out),
        }
    }

    fn read(&mut self, input: &mut BytesMut, out: &mut BytesMut) -> Result<Vec<Reply>, String> {
        let mut replies = Vec::new();
        loop {
            if input.starts_with(b"AMQP") {
                input.advance(ProtocolHeader::LENGTH);
            }
            let Some(frame) = Frame::next(input, usize::MAX).map_err(text)? else {
                return Ok(replies);
            };
            match frame.kind {
                FrameKind::Sasl => {}
                FrameKind::Amqp if frame.body.is_empty() => {
                    Frame::write(FrameKind::Amqp, 0, out, |_| ())
                }
                FrameKind::Amqp => self.handle(frame.body, &mut replies, out)?,
            }
            let length = frame.length;
            input.advance(length);
        }
    }
}
