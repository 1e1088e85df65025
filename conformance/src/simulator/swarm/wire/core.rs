// SPDX-License-Identifier: Apache-2.0
//! A Core client with one session, which can be an XA transaction manager.

use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};

use bytes::{Bytes, BytesMut};
use hind_core::codec::packet::connection::UNCORRELATED;
use hind_core::codec::packet::consumer::{Acknowledge, ConsumerCredits, CreateConsumer};
use hind_core::codec::packet::producer::{Send, SendContinuation, SendLarge};
use hind_core::codec::packet::session::CreateSession;
use hind_core::codec::packet::transaction::{Commit, Rollback, XaCommit, XaEnd, xa};
use hind_core::codec::{
    self, Form, Frame, Head, HeadBuilder, Packet, PropertiesBuilder, Since, Value, Version, Xid,
    channel, message_kind,
};

use super::{Headers, Login, Message, Purpose, Received, Reply, Unit, Wire, properties, text};
use crate::simulator::settings::LARGE_FROM;

const CHANNEL: i64 = 10;

/// A request without a correlation id, by what its response means.
#[derive(Clone, Copy, Debug)]
enum Awaited {
    Nothing,
    Done(u64),
    Prepared(u64),
    Recovered,
}

#[derive(Debug)]
pub struct Core {
    login: Login,
    awaited: VecDeque<Awaited>,
    /// The tag of a large message, and what has arrived of it.
    incoming: Option<(u64, Received)>,
    /// The credit that the acknowledgement of each delivery returns.
    credits: BTreeMap<u64, i32>,
}

fn write(packet: &Packet, out: &mut BytesMut) {
    packet.encode(CHANNEL, Version::NEWEST, out);
}

fn grant(credits: i32, out: &mut BytesMut) {
    write(
        &Packet::ConsumerCredits(ConsumerCredits {
            consumer_id: 0,
            credits,
        }),
        out,
    );
}

fn xid(id: u64) -> Xid {
    Xid {
        format_id: 7,
        branch_qualifier: Bytes::from_static(b"1"),
        global_transaction_id: id.to_string().into(),
    }
}

fn head(message: &Message) -> Head {
    let mut properties = PropertiesBuilder::default();
    let group = message.group.map(|it| ("_AMQ_GROUP_ID", it.to_string()));
    for (name, value) in message.properties().chain(group) {
        properties.push(name, &Value::Text(&*value));
    }
    properties.push(
        "_AMQ_ROUTING_TYPE",
        &Value::Byte(i8::from(!message.is_topic)),
    );
    if let Some(due) = message.due {
        properties.push("_AMQ_SCHED_DELIVERY", &Value::Long(due.cast_signed()));
    }
    let head = HeadBuilder {
        id: 0,
        address: Some(Cow::Borrowed(&message.destination)),
        user_id: None,
        kind: message_kind::BYTES,
        durable: message.is_durable,
        expiration: message.expires.unwrap_or(0).cast_signed(),
        timestamp: message.timestamp.cast_signed(),
        priority: message.priority.cast_signed(),
        properties,
    };
    head.finish()
}

fn send(message: &Message, requires_response: bool, out: &mut BytesMut) {
    let (head, body, id) = (
        head(message),
        Bytes::from(message.body()),
        message.uid as i64,
    );
    if (message.size as u64) < LARGE_FROM {
        let message = codec::Message { body, head };
        return write(
            &Packet::Send(Send {
                message,
                requires_response,
                correlation: Since(Some(id)),
                sender: Since(Some(0)),
            }),
            out,
        );
    }
    write(&Packet::SendLarge(SendLarge { head }), out);
    let total = Some(body.len() as i64);
    write(
        &Packet::SendContinuation(SendContinuation {
            body,
            total,
            requires_response,
            correlation: Since(Some(id)),
            sender: Since(Some(0)),
        }),
        out,
    );
}

fn received(head: &Head, delivery_count: i32, body: Vec<u8>) -> Received {
    let property = |name| match head.properties().get(name)? {
        Value::Text(it) => it.to_text(),
        other => Some(text(other)),
    };
    let attempts = (delivery_count - 1).max(0).cast_unsigned();
    let headers = Headers {
        is_durable: head.is_durable(),
        priority: head.priority().cast_unsigned(),
        group: property("_AMQ_GROUP_ID"),
        expires: Some(head.expiration().cast_unsigned()).filter(|it| *it > 0),
        attempts: attempts..=attempts,
        properties: properties(property),
    };
    Received {
        body,
        headers: Some(headers),
    }
}

impl Core {
    pub fn open(login: Login, out: &mut BytesMut) -> Self {
        out.extend_from_slice(b"ARTEMIS");
        let create = CreateSession {
            name: login.client_id.clone(),
            channel: CHANNEL,
            version: Version::NEWEST.number(),
            username: Some(login.user.to_owned()),
            password: Some("secret".to_owned()),
            large_message_size_min: LARGE_FROM as i32,
            xa: login.unit == Unit::Xa,
            auto_commit_sends: login.unit == Unit::Single,
            auto_commit_acks: login.unit == Unit::Single,
            confirmation_window: -1,
            pre_acknowledge: false,
            default_address: None,
            client_id: Form(None),
        };
        Packet::CreateSession(Box::new(create)).encode(channel::SESSION, Version::NEWEST, out);
        Self {
            login,
            awaited: VecDeque::new(),
            incoming: None,
            credits: BTreeMap::new(),
        }
    }

    fn request(&mut self, packet: &Packet, awaited: Awaited, out: &mut BytesMut) {
        self.awaited.push_back(awaited);
        write(packet, out);
    }

    fn begin(&mut self, id: u64, out: &mut BytesMut) {
        if self.login.unit == Unit::Xa {
            self.request(&Packet::XaStart(xid(id)), Awaited::Nothing, out);
        }
    }

    fn end(&mut self, id: u64, commits: bool, out: &mut BytesMut) {
        match self.login.unit {
            Unit::Single => {}
            Unit::Transaction if commits => write(
                &Packet::Commit(Commit {
                    correlation: Since(Some(id.cast_signed())),
                }),
                out,
            ),
            Unit::Transaction => {
                let rollback = Rollback {
                    consider_last_message_as_delivered: false,
                };
                self.request(&Packet::Rollback(rollback), Awaited::Done(id), out);
            }
            Unit::Xa => {
                self.request(
                    &Packet::XaEnd(XaEnd {
                        xid: xid(id),
                        failed: false,
                    }),
                    Awaited::Nothing,
                    out,
                );
                match commits {
                    true => self.request(&Packet::XaPrepare(xid(id)), Awaited::Prepared(id), out),
                    false => self.request(&Packet::XaRollback(xid(id)), Awaited::Done(id), out),
                }
            }
        }
    }

    fn commit_branch(&mut self, xid: Xid, awaited: Awaited, out: &mut BytesMut) {
        self.request(
            &Packet::XaCommit(XaCommit {
                xid,
                one_phase: false,
            }),
            awaited,
            out,
        );
    }

    fn session_created(&self, out: &mut BytesMut) -> Option<Reply> {
        match &self.login.purpose {
            Purpose::Produce | Purpose::Unsubscribe => return Some(Reply::Ready),
            Purpose::Recover => write(&Packet::XaInDoubt(()), out),
            Purpose::Consume {
                name,
                selector,
                window,
                ..
            } => {
                let create = CreateConsumer {
                    id: 0,
                    queue: name.as_str().into(),
                    filter: selector.as_deref().map(Into::into),
                    browse_only: false,
                    requires_response: true,
                    priority: Since(Some(0)),
                };
                write(&Packet::StartSession(()), out);
                write(&Packet::CreateConsumer(create), out);
                grant(i32::from(*window) * 400, out);
            }
        }
        None
    }

    fn answered(&mut self, out: &mut BytesMut) -> Option<Reply> {
        match self
            .awaited
            .pop_front()
            .expect("a response follows a request")
        {
            Awaited::Nothing => None,
            Awaited::Done(id) => Some(Reply::Done(id)),
            Awaited::Recovered => self.awaited.is_empty().then_some(Reply::Ready),
            Awaited::Prepared(id) => {
                self.commit_branch(xid(id), Awaited::Done(id), out);
                Some(Reply::Prepared)
            }
        }
    }

    fn handle(&mut self, packet: Packet, size: i32, out: &mut BytesMut) -> Option<Reply> {
        let id = |it: Option<i64>| it.filter(|it| *it != UNCORRELATED).map(i64::cast_unsigned);
        match packet {
            Packet::CreateSessionResponse(_) => self.session_created(out),
            Packet::QueueQueryResponse(_) => Some(Reply::Ready),
            Packet::NullResponse(it) => id(it.correlation.0)
                .map(Reply::Done)
                .or_else(|| self.answered(out)),
            Packet::XaResponse(it) if it.code == xa::OK => self.answered(out),
            Packet::Exception(it) if let Some(id) = id(it.correlation.0) => {
                Some(Reply::Refused(id, text(it)))
            }
            Packet::XaInDoubtResponse(branches) => {
                for xid in branches {
                    self.commit_branch(xid, Awaited::Recovered, out);
                }
                self.awaited.is_empty().then_some(Reply::Ready)
            }
            Packet::Receive(it) => {
                let tag = it.message.head.id.cast_unsigned();
                self.credits.insert(tag, size);
                Some(Reply::Delivery(
                    tag,
                    received(
                        &it.message.head,
                        it.delivery_count,
                        it.message.body.to_vec(),
                    ),
                ))
            }
            Packet::ReceiveLarge(it) => {
                self.incoming = Some((
                    it.head.id.cast_unsigned(),
                    received(&it.head, it.delivery_count, Vec::new()),
                ));
                grant(size, out);
                None
            }
            Packet::ReceiveContinuation(it) => {
                self.incoming.as_mut()?.1.body.extend_from_slice(&it.body);
                grant(size, out);
                let (tag, message) = self.incoming.take_if(|_| !it.continues)?;
                Some(Reply::Delivery(tag, message))
            }
            Packet::Ping(_) | Packet::ClusterTopology(_) => None,
            other => Some(Reply::Failed(text(other))),
        }
    }
}

impl Wire for Core {
    fn send(&mut self, messages: &[Message], commits: bool, out: &mut BytesMut) {
        let id = messages[0].uid as u64;
        self.begin(id, out);
        for message in messages {
            send(message, self.login.unit == Unit::Single, out);
        }
        self.end(id, commits, out);
    }

    fn acknowledge(&mut self, tag: u64, out: &mut BytesMut) {
        let requires_response = self.login.unit == Unit::Single;
        self.awaited
            .extend(requires_response.then_some(Awaited::Done(tag)));
        write(
            &Packet::AcknowledgeOne(Acknowledge {
                consumer_id: 0,
                message_id: tag.cast_signed(),
                requires_response,
            }),
            out,
        );
        self.end(tag, true, out);
        if let Some(credits) = self.credits.remove(&tag) {
            grant(credits, out);
        }
    }

    fn process(&mut self, tag: u64, result: &Message, out: &mut BytesMut) {
        send(result, false, out);
        self.acknowledge(tag, out);
    }

    fn read(&mut self, input: &mut BytesMut, out: &mut BytesMut) -> Result<Vec<Reply>, String> {
        let mut replies = Vec::new();
        while let Some(frame) = Frame::take(input, usize::MAX).map_err(text)? {
            let packet = Packet::decode(&frame, Version::NEWEST).map_err(text)?;
            replies.extend(self.handle(packet, frame.size() as i32, out));
            if let Some(Reply::Failed(_)) = replies.last() {
                break;
            }
        }
        Ok(replies)
    }
}
