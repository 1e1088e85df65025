// SPDX-License-Identifier: Apache-2.0
//! The Core client's handling of the broker's packets.

use bytes::{Bytes, BytesMut};
use hind_core::codec::packet::connection::{PacketsConfirmed, UNCORRELATED, code};
use hind_core::codec::packet::consumer::{Expired, Receive, ReceiveContinuation, ReceiveLarge};
use hind_core::codec::{Body, Frame, Head, Packet, Value, Version};
use hind_core::is_confirmable;

use super::broken;
use super::client::{Client, ClientOutput, Stage};
use super::session::{Expected, Incoming, SessionKind};
use crate::simulator::check::Violation;
use crate::simulator::clock;
use crate::simulator::depth::context::Context;
use crate::simulator::depth::model::{AckMode, Message, Model, Uid};

/// The property that marks the reply to a forced delivery.
const MARK: &str = "_hornetq.forced.delivery.seq";

impl Client {
    /// Handles bytes from the broker.
    ///
    /// # Errors
    /// They are not of the protocol, or the broker violated a guarantee.
    pub fn receive(
        &mut self,
        bytes: &[u8],
        cx: &mut Context<'_>,
    ) -> Result<ClientOutput, Violation> {
        self.input.extend_from_slice(bytes);
        let mut output = ClientOutput::default();
        loop {
            let frame = Frame::take(&mut self.input, usize::MAX);
            let frame = frame.map_err(|why| Violation::new("core", why.to_string()))?;
            let Some(frame) = frame else {
                return Ok(output);
            };
            let packet = Packet::decode(&frame, Version::NEWEST);
            let packet = packet.map_err(|why| Violation::new("core", why.to_string()))?;
            let number = self.number;
            cx.trace.line(
                cx.now,
                format_args!("core{number}"),
                format_args!("< {} {:?}", frame.channel, packet.kind()),
            );
            let size = i32::try_from(frame.size()).expect("frames are small");
            match SessionKind::of_channel(frame.channel) {
                Some(session_kind) => {
                    if self.window.is_some() && is_confirmable(&packet) {
                        self.session_mut(session_kind).resend_cache.received();
                    }
                    output
                        .bytes
                        .extend(self.of_session(session_kind, packet, size, cx)?);
                    output.bytes.extend(self.confirm(session_kind, cx));
                }
                None => output.bytes.extend(self.of_connection(packet, cx)?),
            }
            if self.stage == Stage::Forgotten {
                output.closes = true;
                return Ok(output);
            }
            if self.stage == Stage::Leaving && self.answered == SessionKind::ALL.len() {
                cx.model.ended(self.connection(), true);
                output.closes = true;
                return Ok(output);
            }
        }
    }

    /// Occasionally confirms the packets received.
    fn confirm(&mut self, session_kind: SessionKind, cx: &mut Context<'_>) -> Vec<u8> {
        if self.window.is_none() || !cx.random.chance(10) {
            return Vec::new();
        }
        match self
            .session_mut(session_kind)
            .resend_cache
            .pending_confirmation()
        {
            Some(command_id) => {
                let confirmed = PacketsConfirmed { command_id };
                self.packet(session_kind, &Packet::PacketsConfirmed(confirmed))
            }
            None => Vec::new(),
        }
    }

    fn of_connection(
        &mut self,
        packet: Packet,
        cx: &mut Context<'_>,
    ) -> Result<Vec<u8>, Violation> {
        match packet {
            Packet::ReattachSessionResponse(response) => self.reattached(&response, cx),
            Packet::CreateSessionResponse(_) => Ok(self.created()),
            Packet::Ping(_) | Packet::ClusterTopology(_) => Ok(Vec::new()),
            Packet::DisconnectV3(_) | Packet::Exception(_) if cx.ending => Ok(Vec::new()),
            other => broken(format!("core{} is told {other:?}", self.number)),
        }
    }

    fn of_session(
        &mut self,
        session_kind: SessionKind,
        packet: Packet,
        size: i32,
        cx: &mut Context<'_>,
    ) -> Result<Vec<u8>, Violation> {
        match packet {
            Packet::NullResponse(done) => {
                let correlation = done.correlation.0.filter(|it| *it != UNCORRELATED);
                self.done(session_kind, correlation, cx)
            }
            Packet::QueueQueryResponse(_) => {
                let session = self.session_mut(session_kind);
                let beginning = |(_, it): &(_, Expected)| matches!(it, Expected::Consumes(_));
                let at = session.expected.iter().position(beginning);
                let begun = at.and_then(|at| session.expected.remove(at));
                let Some((_, Expected::Consumes(number))) = begun else {
                    return broken("a queue that nobody has asked for".to_owned());
                };
                if let Some(consumer) = session.consumers.get_mut(&number) {
                    consumer.is_open = true;
                    cx.model.subscribed(consumer.id);
                }
                Ok(Vec::new())
            }
            Packet::PacketsConfirmed(confirmed) => {
                let resend_cache = &mut self.session_mut(session_kind).resend_cache;
                resend_cache.confirmed(confirmed.command_id)?;
                Ok(Vec::new())
            }
            Packet::Exception(exception) => {
                let correlation = exception.correlation.0.filter(|it| *it != UNCORRELATED);
                let refused = self.session_mut(session_kind).take(correlation);
                match refused {
                    // The queue was auto-deleted between its creation and the consumer's.
                    Some(Expected::Consumes(number))
                        if exception.code == code::QUEUE_DOES_NOT_EXIST =>
                    {
                        cx.counters.hit("core.queue_gone");
                        self.session_mut(session_kind).browsers.remove(&number);
                        if let Some(gone) = self.session_mut(session_kind).consumers.remove(&number)
                        {
                            cx.model.unsubscribing(gone.id, false);
                            cx.model.unsubscribed(gone.id);
                        }
                        Ok(Vec::new())
                    }
                    // An earlier connection that the broker has not timed out yet still consumes from it.
                    Some(Expected::Deleted) if exception.code == code::ILLEGAL_STATE => {
                        cx.counters.hit("core.not_deleted");
                        Ok(Vec::new())
                    }
                    _ if cx.ending => Ok(Vec::new()),
                    other => broken(format!("{other:?} was refused: {exception:?}")),
                }
            }
            Packet::XaResponse(response) => self.managed(response.code, cx),
            Packet::XaInDoubtResponse(found) => {
                self.recovered(&found, cx)?;
                Ok(Vec::new())
            }
            Packet::Receive(receive) => self.message(session_kind, receive, size, cx),
            Packet::ReceiveLarge(receive) => Ok(self.large(session_kind, receive, size)),
            Packet::ReceiveContinuation(part) => self.part(session_kind, &part, size, cx),
            other => broken(format!("core{} is told {other:?}", self.number)),
        }
    }

    fn done(
        &mut self,
        session_kind: SessionKind,
        correlation: Option<i64>,
        cx: &mut Context<'_>,
    ) -> Result<Vec<u8>, Violation> {
        let Some(expected) = self.session_mut(session_kind).take(correlation) else {
            return broken(format!("an answer {correlation:?} that nobody asked for"));
        };
        match expected {
            Expected::Sent(uid) => cx.model.sent(uid),
            Expected::Acknowledged(id, uids) => cx.model.acknowledged(id, &uids),
            Expected::Committed(number) => cx.model.committed(number),
            Expected::Deleted => {}
            Expected::Unsubscribed(number) => {
                self.session_mut(session_kind).browsers.remove(&number);
                self.session_mut(session_kind).unfinished.remove(&number);
                if let Some(gone) = self.session_mut(session_kind).consumers.remove(&number) {
                    cx.model.unsubscribed(gone.id);
                }
            }
            Expected::Stopped if session_kind == SessionKind::Xa => {
                return Ok(self.roll_back_now(cx));
            }
            Expected::Stopped => return Ok(self.rollback_now(cx)),
            Expected::RolledBack => return Ok(self.start_again(session_kind)),
            Expected::Closed => self.answered += 1,
            Expected::Consumes(_) => return broken("a consumer without a queue".to_owned()),
        }
        Ok(Vec::new())
    }

    /// Gives back the credit for a frame, if the consumer has a window.
    fn give_credit(&mut self, session_kind: SessionKind, consumer: i64, size: i32) -> Vec<u8> {
        let of = self.session(session_kind).consumers.get(&consumer);
        match of.is_some_and(|of| of.has_window && !of.closed) {
            true => self.credits(session_kind, consumer, size),
            false => Vec::new(),
        }
    }

    fn message(
        &mut self,
        session_kind: SessionKind,
        receive: Receive,
        size: i32,
        cx: &mut Context<'_>,
    ) -> Result<Vec<u8>, Violation> {
        let Receive {
            message,
            consumer_id,
            delivery_count,
        } = receive;
        if message.head.properties().get(MARK).is_some() {
            cx.counters.hit("core_in.mark");
            let session = self.session(session_kind);
            return Ok(match session.browsers.contains_key(&consumer_id) {
                true => self.close_consumer(session_kind, consumer_id, cx),
                false => Vec::new(),
            });
        }
        let body = message.body;
        let mut bytes = self.delivered(
            session_kind,
            consumer_id,
            &message.head,
            &body,
            delivery_count,
            cx,
        )?;
        bytes.extend(self.give_credit(session_kind, consumer_id, size));
        Ok(bytes)
    }

    /// Whether the client is receiving a large message whose file is damaged, so that the broker has to disconnect it.
    pub fn is_broken_off(&self, model: &Model) -> bool {
        let mut unfinished = self.sessions.iter().flat_map(|it| it.unfinished.values());
        // A reattaching client may have lost the start of such a message with its link.
        let may_have_begun = self.stage == Stage::Returning;
        unfinished.any(|uid| model.messages[uid.0].body_damaged)
            || may_have_begun && model.messages.iter().any(|message| message.body_damaged)
    }

    fn large(&mut self, session_kind: SessionKind, receive: ReceiveLarge, size: i32) -> Vec<u8> {
        if let Some(uid) = uid_property(&receive.head) {
            let unfinished = &mut self.session_mut(session_kind).unfinished;
            unfinished.insert(receive.consumer_id, uid);
        }
        let consumers = &mut self.session_mut(session_kind).consumers;
        if let Some(consumer) = consumers.get_mut(&receive.consumer_id) {
            consumer.incoming = Some(Incoming {
                head: receive.head,
                attempt: receive.delivery_count,
                body: BytesMut::new(),
            });
        }
        self.give_credit(session_kind, receive.consumer_id, size)
    }

    fn part(
        &mut self,
        session_kind: SessionKind,
        part: &ReceiveContinuation,
        size: i32,
        cx: &mut Context<'_>,
    ) -> Result<Vec<u8>, Violation> {
        let id = part.consumer_id;
        let mut bytes = self.give_credit(session_kind, id, size);
        if !part.continues {
            self.session_mut(session_kind).unfinished.remove(&id);
        }
        let consumers = &mut self.session_mut(session_kind).consumers;
        let incoming = consumers
            .get_mut(&id)
            .and_then(|consumer| consumer.incoming.take());
        if let Some(mut incoming) = incoming {
            incoming.body.extend_from_slice(&part.body);
            if part.continues {
                if let Some(consumer) = self.session_mut(session_kind).consumers.get_mut(&id) {
                    consumer.incoming = Some(incoming);
                }
            } else {
                cx.counters.hit("core_in.large");
                let body = incoming.body.freeze();
                bytes.extend(self.delivered(
                    session_kind,
                    id,
                    &incoming.head,
                    &body,
                    incoming.attempt,
                    cx,
                )?);
            }
        }
        Ok(bytes)
    }

    /// Checks a complete message and records its delivery. If it has expired in transit, perhaps behind a large one,
    /// the client reports that instead, as Artemis's client does.
    fn delivered(
        &mut self,
        session_kind: SessionKind,
        consumer_id: i64,
        head: &Head,
        body: &Bytes,
        attempt: i32,
        cx: &mut Context<'_>,
    ) -> Result<Vec<u8>, Violation> {
        cx.counters.hit("core_in.message");
        cx.counters.hit("event.message");
        let uid = read_uid(head, body, cx)?;
        check_content(uid, head, body, cx)?;
        let number = self.number;
        cx.trace.line(
            cx.now,
            format_args!("core{number}"),
            format_args!(
                "is given {uid} by consumer {consumer_id} of {session_kind:?}, attempt {attempt}"
            ),
        );
        if let Some(on_browsed) = self.on_browsed(session_kind, consumer_id, uid, cx) {
            return on_browsed.map(|()| Vec::new());
        }
        let resumes = self.window.is_some();
        let consumers = &mut self.session_mut(session_kind).consumers;
        let Some(consumer) = consumers.get_mut(&consumer_id) else {
            return broken(format!("{uid} for an unknown consumer {consumer_id}"));
        };
        let expires = cx.model.messages[uid.0].sending.expires;
        let is_expired = expires.is_some_and(|at| at <= clock::wall(cx.now));
        if is_expired && consumer.closed && resumes {
            // It was kept for resending while the client was disconnected.
            return Ok(Vec::new());
        }
        if is_expired && !consumer.closed {
            cx.counters.hit("core_out.expired");
            let expired = Expired {
                consumer_id,
                message_id: head.id,
            };
            return Ok(self.packet(session_kind, &Packet::Expired(expired)));
        }
        let again = attempt > 1;
        let mine = cx.model.delivered(consumer.id, uid, again, cx.now)?;
        if mine && consumer.mode != AckMode::Auto {
            consumer.unanswered.push((uid, head.id));
        }
        Ok(Vec::new())
    }
}

fn text(head: &Head, name: &str) -> Option<String> {
    match head.properties().get(name)? {
        Value::Text(text) => text.to_text(),
        _ => None,
    }
}

fn uid_property(head: &Head) -> Option<Uid> {
    text(head, "uid")?.parse().ok().map(Uid)
}

/// What came by MQTT has no properties.
fn read_uid(head: &Head, body: &Bytes, cx: &Context<'_>) -> Result<Uid, Violation> {
    match uid_property(head).or_else(|| Message::read_uid(body)) {
        Some(uid) if uid.0 < cx.model.messages.len() => Ok(uid),
        _ => broken(format!("a message nobody sent: {head:?}")),
    }
}

/// Checks that the message is as it was sent, over whichever protocol.
fn check_content(uid: Uid, head: &Head, body: &Bytes, cx: &Context<'_>) -> Result<(), Violation> {
    let sending = &cx.model.messages[uid.0].sending;
    let expected = Message::body(uid, sending.size);
    let same = match Body::of(head.kind(), body) {
        Body::Text(Some(text)) => text.to_text().is_some_and(|it| it.as_bytes() == expected),
        _ => expected == body[..],
    };
    let shade = text(head, "shade");
    let as_sent = head.is_durable() == sending.persistent
        && head.priority().cast_unsigned() == sending.priority
        && shade == Some(sending.shade.to_string());
    let right = same && (as_sent || cx.model.messages[uid.0].of_mqtt);
    match right {
        true => Ok(()),
        false => broken(format!(
            "{uid} came changed: {head:?}, {} bytes",
            body.len()
        )),
    }
}
