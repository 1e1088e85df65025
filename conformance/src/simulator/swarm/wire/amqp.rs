// SPDX-License-Identifier: Apache-2.0
//! An AMQP 1.0 client with one link. A producer's link is anonymous.

use std::collections::VecDeque;

use bytes::{Buf, BytesMut};
use hind_amqp::codec::{
    Attach, Begin, Body, Composite, DeliveryState, Disposition, Encoder, Flow, Frame, FrameKind,
    Header, Items, Map, Open, Outcome, Performative, Properties, ProtocolHeader, ProtocolId, Role,
    SaslInit, Sections, Source, Symbol, Symbols, Transfer, Value,
};

use super::{Login, Message, Purpose, Reply, Wire, text};
use crate::simulator::depth::amqp::client::frame;
use crate::simulator::depth::amqp::message::{APPLICATION_PROPERTIES, DATA, MESSAGE_ANNOTATIONS};
use crate::simulator::depth::amqp::subscribe::{SELECTOR, attach, source};

/// The payload of a transfer frame.
const PART: usize = 1_900;
const SESSION_WINDOW: u32 = i32::MAX as u32;

#[derive(Debug, Default)]
pub struct Amqp {
    /// The delivery count up to which the link has credit.
    limit: u32,
    /// The uid of each message that was sent, by delivery id.
    sent: Vec<u64>,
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
        priority: None,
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
        let Purpose::Consume {
            name,
            selector,
            is_topic,
            window,
        } = &login.purpose
        else {
            write(
                &Attach {
                    initial_delivery_count: Some(0),
                    ..attach("link", 0, Role::Sender)
                },
                out,
            );
            return Self::default();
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
            ..Self::default()
        }
    }

    fn grant(&self, out: &mut BytesMut) {
        let flow = Flow {
            next_incoming_id: Some(self.next_incoming_id),
            incoming_window: SESSION_WINDOW,
            next_outgoing_id: 0,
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

    fn flush(&mut self, out: &mut BytesMut) {
        while self.sent.len() < self.limit as usize
            && let Some(message) = self.unsent.pop_front()
        {
            let (id, payload) = (self.sent.len() as u32, encode(&message));
            self.sent.push(message.uid as u64);
            for (index, part) in payload.chunks(PART).enumerate() {
                let transfer = Transfer {
                    delivery_id: Some(id),
                    delivery_tag: Some(&id.to_be_bytes()),
                    message_format: Some(0),
                    more: (index + 1) * PART < payload.len(),
                    ..Transfer::default()
                };
                out.extend_from_slice(&frame(0, &transfer, part));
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
            Body::Data(..) => Ok(Some(Reply::Delivery(
                id.into(),
                sections.all_data().to_vec(),
            ))),
            other => Err(text(other)),
        }
    }

    fn outcome(&self, disposition: &Disposition<'_>, id: u32) -> Reply {
        match &disposition.state {
            _ if disposition.role == Role::Sender => Reply::Done(id.into()),
            Some(DeliveryState::Outcome(Outcome::Accepted)) => Reply::Done(self.sent[id as usize]),
            other => Reply::Refused(self.sent[id as usize], text(other)),
        }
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
            Performative::Attach(it) if it.source.is_some() && it.target.is_some() => {
                if it.role == Role::Sender {
                    self.grant(out);
                }
                replies.push(Reply::Ready);
            }
            Performative::Flow(Flow {
                link_credit: Some(credit),
                delivery_count,
                ..
            }) => {
                self.limit = delivery_count.unwrap_or(0) + credit;
                self.flush(out);
            }
            Performative::Transfer(it) => replies.extend(self.transfer(&it, payload)?),
            Performative::Disposition(it) => replies
                .extend((it.first..=it.last.unwrap_or(it.first)).map(|id| self.outcome(&it, id))),
            Performative::Open(_) | Performative::Attach(_) | Performative::Flow(_) => {}
            other => replies.push(Reply::Failed(text(other))),
        }
        Ok(())
    }
}

impl Wire for Amqp {
    fn send(&mut self, messages: &[Message], _: bool, out: &mut BytesMut) {
        self.unsent.extend(messages.iter().cloned());
        self.flush(out);
    }

    fn acknowledge(&mut self, tag: u64, out: &mut BytesMut) {
        let state = Some(DeliveryState::Outcome(Outcome::Accepted));
        write(
            &Disposition {
                role: Role::Receiver,
                first: tag as u32,
                last: None,
                settled: false,
                state,
                batchable: false,
            },
            out,
        );
        self.limit += 1;
        self.grant(out);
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
