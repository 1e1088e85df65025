// SPDX-License-Identifier: Apache-2.0
//! The AMQP client's handling of the broker's frames.

use bytes::{Buf, Bytes, BytesMut};
use hind_amqp::codec::{
    Attach, Close, DeliveryState, Detach, Disposition, Flow, Frame, FrameKind, Outcome,
    Performative, ProtocolHeader, Role, SaslPerformative, Transfer,
};

use super::client::{Client, ClientOutput, Stage, frame};
use super::link::{self, Incoming, Link, LinkKind};
use super::message;
use super::session::{self, Awaited, Held, Sent, Session};
use super::transaction::OpenTransaction;
use super::{broken, send};
use crate::simulator::check::Violation;
use crate::simulator::depth::context::Context;
use crate::simulator::depth::model::AckMode;

/// The most deliveries that one disposition may cover.
const RANGE_MAX: u32 = 10_000;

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
        self.idle.on_receive(cx.now);
        self.input.extend_from_slice(bytes);
        let mut output = ClientOutput::default();
        while self.stage != Stage::Closed {
            if let Some(header) = self.input.first_chunk()
                && header.starts_with(b"AMQP")
            {
                if ProtocolHeader::read(*header).is_none() {
                    return broken(format!("{header:?} is no header of a protocol"));
                }
                self.input.advance(ProtocolHeader::LENGTH);
                continue;
            }
            if b"AMQP".starts_with(&self.input[..self.input.len().min(4)]) {
                break;
            }
            let max = self.frame_max as usize;
            let frame = Frame::next(&self.input, max);
            let frame = frame.map_err(|why| Violation::new("amqp", format!("{why:?}")))?;
            let Some(Frame {
                kind,
                channel,
                body,
                length,
            }) = frame
            else {
                break;
            };
            let start = length - body.len();
            let body = self.input.split_to(length).freeze().slice(start..);
            match kind {
                FrameKind::Sasl => logged_in(&body)?,
                FrameKind::Amqp if body.is_empty() => cx.counters.hit("amqp_in.idle"),
                FrameKind::Amqp => output.bytes.extend(self.frame(channel, &body, cx)?),
            }
        }
        Ok(output)
    }

    fn frame(
        &mut self,
        channel: u16,
        body: &Bytes,
        cx: &mut Context<'_>,
    ) -> Result<Vec<u8>, Violation> {
        let read = Performative::read(body);
        let (performative, payload) =
            read.map_err(|why| Violation::new("amqp", format!("{why:?}")))?;
        let number = self.number;
        cx.trace.line(
            cx.now,
            format_args!("amqp{number}"),
            format_args!("< {channel} {performative:?} and {} bytes", payload.len()),
        );
        match performative {
            Performative::Open(open) => {
                let max = open.max_frame_size.unwrap_or(u32::MAX);
                self.broker_frame_max = max as usize;
                return Ok(Vec::new());
            }
            Performative::Close(close) => return self.closed(&close, cx),
            Performative::Begin(begin) => {
                let mut channels = 0..self.sessions.len();
                let of = channels.find(|at| Some(Self::channel(*at)) == begin.remote_channel);
                let Some(at) = of else {
                    return broken(format!("a session that nobody has begun: {begin:?}"));
                };
                let session = &mut self.sessions[at];
                session.remote = Some(channel);
                session.stage = session::Stage::Open;
                session.next_incoming = begin.next_outgoing_id;
                session.limit = begin.next_outgoing_id.wrapping_add(session.window);
                let is_open = |session: &Session| session.stage == session::Stage::Open;
                if self.stage == Stage::Connecting && self.sessions.iter().all(is_open) {
                    self.stage = Stage::Connected;
                }
                return Ok(Vec::new());
            }
            _ => {}
        }
        let mut sessions = self.sessions.iter();
        let Some(at) = sessions.position(|it| it.remote == Some(channel)) else {
            return broken(format!("{performative:?} on the channel {channel}"));
        };
        match performative {
            Performative::Attach(attach) => self.attached(at, &attach, cx),
            Performative::Flow(flow) => self.flows(at, &flow, cx),
            Performative::Transfer(transfer) => self.transfer(at, &transfer, payload, cx),
            Performative::Disposition(disposition) => match disposition.role {
                Role::Receiver => self.answered(at, &disposition, cx),
                Role::Sender => self.settled(at, &disposition, cx),
            },
            Performative::Detach(detach) => self.detached(at, &detach, cx),
            Performative::End(end) => {
                let session = std::mem::take(&mut self.sessions[at]);
                for sent in session.sent.into_values() {
                    sent.outcome_lost(cx.model);
                }
                for link in session.links.into_values() {
                    if let LinkKind::Consumes(consumer) = link.work {
                        Self::release_subscription(consumer.id, cx);
                    }
                }
                match session.stage {
                    session::Stage::Ending => Ok(Vec::new()),
                    _ => broken(format!("a session is ended: {end:?}")),
                }
            }
            Performative::Open(_) | Performative::Begin(_) | Performative::Close(_) => {
                Ok(Vec::new())
            }
        }
    }

    /// Whether the client may send in this session: neither the session nor the connection is ending, and it has not
    /// gone silent.
    fn may_send(&self, at: usize) -> bool {
        let is_open = self.sessions[at].stage == session::Stage::Open;
        self.stage == Stage::Connected && is_open && !self.idle.is_mute()
    }

    fn closed(&mut self, close: &Close<'_>, cx: &mut Context<'_>) -> Result<Vec<u8>, Violation> {
        let asked = self.stage == Stage::Leaving;
        self.stage = Stage::Closed;
        let Some(error) = &close.error else {
            cx.model.ended(self.connection(), true);
            return match asked {
                true => Ok(Vec::new()),
                false => broken("the broker closes without a reason".to_owned()),
            };
        };
        let has_timed_out =
            error.condition.0 == "amqp:resource-limit-exceeded" && self.idle.has_timed_out(cx.now);
        if !cx.ending && !has_timed_out {
            return broken(format!("amqp{} is told {close:?}", self.number));
        }
        cx.counters.hit(match error.condition.0 {
            _ if has_timed_out => "amqp_in.missed",
            "amqp:connection:redirect" => "amqp_in.redirected",
            _ => "amqp_in.told_to_go",
        });
        Ok(match asked {
            true => Vec::new(),
            false => frame(0, &Close { error: None }, &[]),
        })
    }

    fn attached(
        &mut self,
        at: usize,
        attach: &Attach<'_>,
        cx: &mut Context<'_>,
    ) -> Result<Vec<u8>, Violation> {
        let mut links = self.sessions[at].links.values_mut();
        let Some(link) = links.find(|it| it.name == attach.name && it.remote.is_none()) else {
            return broken(format!("a link that nobody has attached: {attach:?}"));
        };
        link.remote = Some(attach.handle);
        let is_there = match &link.work {
            LinkKind::Consumes(_) => attach.source.is_some(),
            LinkKind::Produces(_) | LinkKind::Coordinates => attach.target.is_some(),
        };
        if link.stage == link::Stage::Attaching {
            link.stage = match is_there {
                true => link::Stage::Attached,
                false => link::Stage::Refused,
            };
        }
        if let LinkKind::Consumes(consumer) = &link.work
            && is_there
        {
            cx.model.subscribed(consumer.id);
        }
        Ok(Vec::new())
    }

    fn detached(
        &mut self,
        at: usize,
        detach: &Detach<'_>,
        cx: &mut Context<'_>,
    ) -> Result<Vec<u8>, Violation> {
        let session = &mut self.sessions[at];
        let handle = session.handle_of(detach.handle);
        let removed = handle.and_then(|handle| Some((handle, session.links.remove(&handle)?)));
        let Some((handle, link)) = removed else {
            return broken(format!("a link that is not there is detached: {detach:?}"));
        };
        let is_durable = match &link.work {
            LinkKind::Consumes(consumer) => {
                if link.stage != link::Stage::Detaching {
                    cx.model.unsubscribing(consumer.id, false);
                }
                Self::release_subscription(consumer.id, cx);
                consumer.is_own
            }
            LinkKind::Produces(_) | LinkKind::Coordinates => false,
        };
        match link.stage {
            link::Stage::Detaching => Ok(Vec::new()),
            // An earlier connection that the broker has not timed out yet still holds the subscription.
            link::Stage::Refused if is_durable || cx.ending => {
                cx.counters.hit("amqp.not_attached");
                let answer = Detach {
                    handle,
                    closed: detach.closed,
                    error: None,
                };
                Ok(match self.may_send(at) {
                    true => frame(Self::channel(at), &answer, &[]),
                    false => Vec::new(),
                })
            }
            _ => broken(format!("{link:?} is detached: {detach:?}")),
        }
    }

    fn flows(
        &mut self,
        at: usize,
        flow: &Flow<'_>,
        cx: &mut Context<'_>,
    ) -> Result<Vec<u8>, Violation> {
        let session = &mut self.sessions[at];
        let handle = flow.handle.and_then(|remote| session.handle_of(remote));
        let Some(link) = handle.and_then(|handle| session.links.get_mut(&handle)) else {
            return match flow.handle {
                None => Ok(Vec::new()),
                Some(_) => broken(format!("credit of a link that is not there: {flow:?}")),
            };
        };
        let credit = flow.link_credit.unwrap_or(0);
        let LinkKind::Consumes(consumer) = &mut link.work else {
            // The broker counts from the messages that it has seen.
            link.limit = flow.delivery_count.unwrap_or(0).wrapping_add(credit);
            return Ok(Vec::new());
        };
        let count = flow.delivery_count.unwrap_or(0);
        if flow.drain {
            let asked = std::mem::take(&mut consumer.drains);
            cx.counters.hit("amqp_in.drained");
            if !asked || credit > 0 || count < link.count || count > link.limit {
                return broken(format!("{link:?} is drained: {flow:?}"));
            }
            (link.count, link.limit) = (count, count);
        } else if count != link.count {
            return broken(format!("{link:?} counts otherwise: {flow:?}"));
        }
        Ok(Vec::new())
    }

    /// Handles the outcomes of deliveries that the client has sent.
    fn answered(
        &mut self,
        at: usize,
        performative: &Disposition<'_>,
        cx: &mut Context<'_>,
    ) -> Result<Vec<u8>, Violation> {
        let last = performative.last.unwrap_or(performative.first);
        let count = last.wrapping_sub(performative.first);
        if count > RANGE_MAX {
            return broken(format!(
                "so many deliveries there are not: {performative:?}"
            ));
        }
        for distance in 0..=count {
            let number = performative.first.wrapping_add(distance);
            let session = &mut self.sessions[at];
            let settled = session.settled.remove(&number);
            let Some(sent) = session.sent.remove(&number).or(settled) else {
                return broken(format!("{number} was not sent: {performative:?}"));
            };
            self.outcome(at, sent, performative.state.as_ref(), cx)?;
        }
        if performative.settled {
            return Ok(Vec::new());
        }
        let settled = Disposition {
            role: Role::Sender,
            first: performative.first,
            last: performative.last,
            settled: true,
            state: None,
            batchable: false,
        };
        let settled = frame(Self::channel(at), &settled, &[]);
        if !self.may_send(at) {
            self.sessions[at].withheld.extend(settled);
            return Ok(Vec::new());
        }
        cx.counters.hit("amqp_out.settles_last");
        Ok(settled)
    }

    fn outcome(
        &mut self,
        at: usize,
        sent: Sent,
        state: Option<&DeliveryState<'_>>,
        cx: &mut Context<'_>,
    ) -> Result<(), Violation> {
        let outcome = match state {
            Some(
                DeliveryState::Outcome(outcome)
                | DeliveryState::Transactional {
                    outcome: Some(outcome),
                    ..
                },
            ) => Some(outcome),
            _ => None,
        };
        match (sent, outcome) {
            (Sent::Message(uid), Some(Outcome::Accepted)) => cx.model.sent(uid),
            (Sent::InTransaction(_) | Sent::RollBack, Some(Outcome::Accepted)) => {}
            (Sent::Commit(number), Some(Outcome::Accepted)) => cx.model.committed(number),
            (Sent::Declare(handle), Some(Outcome::Declared(name))) => {
                let name = name.to_vec();
                if self.sessions[at].coordinator() == Some(handle) && self.may_send(at) {
                    let number = cx.model.beginning(self.connection());
                    self.transactions.push(OpenTransaction { number, name, at });
                } else {
                    // It has ended with its coordinator, which is being detached.
                    self.gone = Some(name);
                }
            }
            (Sent::Late | Sent::BrokenOff, Some(Outcome::Rejected(_))) => {}
            (
                Sent::Message(uid) | Sent::InTransaction(uid) | Sent::Settled(uid),
                Some(Outcome::Rejected(_)),
            ) if cx.model.may_be_refused(uid) => {
                cx.counters.hit("amqp_in.refused");
                cx.model.refused(uid);
            }
            (Sent::Commit(number), Some(Outcome::Rejected(_))) if cx.model.may_fail(number) => {
                cx.counters.hit("amqp_in.not_committed");
                cx.model.rolling_back(number);
            }
            (_, Some(Outcome::Rejected(_))) if cx.ending => {}
            (sent, _) => return broken(format!("{sent:?} has the outcome {state:?}")),
        }
        Ok(())
    }

    /// Handles the broker's settlement of deliveries that the client has received.
    fn settled(
        &mut self,
        at: usize,
        performative: &Disposition<'_>,
        cx: &mut Context<'_>,
    ) -> Result<Vec<u8>, Violation> {
        let last = performative.last.unwrap_or(performative.first);
        for number in performative.first..=last {
            match self.sessions[at].awaited.remove(&number) {
                Some(Awaited::Accepted(id, uid)) => cx.model.acknowledged(id, &[uid]),
                Some(Awaited::Rejected(id, uid)) => cx.model.condemned(id, uid),
                Some(Awaited::GivenBack) => {}
                None => return broken(format!("{number} was not to be settled: {performative:?}")),
            }
        }
        Ok(Vec::new())
    }

    /// A message, or a part of one.
    fn transfer(
        &mut self,
        at: usize,
        transfer: &Transfer<'_>,
        payload: &[u8],
        cx: &mut Context<'_>,
    ) -> Result<Vec<u8>, Violation> {
        let session = &mut self.sessions[at];
        let room = session.limit.wrapping_sub(session.next_incoming);
        if room == 0 || room > u32::MAX / 2 {
            return broken(format!("there is no room for {transfer:?}"));
        }
        session.next_incoming = session.next_incoming.wrapping_add(1);
        let is_short = room - 1 <= session.window / 2;
        // A large message that is aborted later delays those behind it too.
        if session.window < 100 || transfer.aborted {
            cx.model
                .throttled(self.connection.expect("connected"), cx.now);
        }
        let handle = session.handle_of(transfer.handle);
        let link = handle.and_then(|handle| session.links.get_mut(&handle));
        let (Some(handle), Some(link)) = (handle, link) else {
            return broken(format!(
                "a message for a link that is not there: {transfer:?}"
            ));
        };
        let whole = part(link, transfer, payload, cx)?;
        if let Some(whole) = whole {
            self.delivered(at, handle, &whole, cx)?;
        }
        let mut bytes = Vec::new();
        if !self.may_send(at) {
            return Ok(bytes);
        }
        if is_short {
            bytes.extend(self.flow(at, None));
        }
        if cx.random.chance(70) {
            bytes.extend(self.give_credit(at, handle));
        }
        Ok(bytes)
    }

    /// Checks a complete message and records its delivery.
    fn delivered(
        &mut self,
        at: usize,
        handle: u32,
        whole: &Incoming,
        cx: &mut Context<'_>,
    ) -> Result<(), Violation> {
        cx.counters.hit("amqp_in.message");
        cx.counters.hit("event.message");
        let (uid, redelivered) = message::read(&whole.payload, cx)?;
        let (client, number) = (self.number, whole.number);
        let session = &mut self.sessions[at];
        let link = session.links.get(&handle);
        let Some(LinkKind::Consumes(consumer)) = link.map(|link| &link.work) else {
            return broken(format!("{uid} comes on a link for sending"));
        };
        let (id, mode) = (consumer.id, consumer.mode);
        cx.trace.line(
            cx.now,
            format_args!("amqp{client}"),
            format_args!("is given {uid} as {number} by {id:?}, again: {redelivered}"),
        );
        if consumer.declined.contains(&uid) && !cx.model.messages[uid.0].doubled {
            return broken(format!("{uid} comes again to a link that does not want it"));
        }
        if whole.settled != (mode == AckMode::Auto) {
            return broken(format!("{uid} is settled: {}", whole.settled));
        }
        let mine = cx.model.delivered(id, uid, redelivered, cx.now)?;
        if mine && mode != AckMode::Auto {
            session.held.insert(number, Held { handle, id, uid });
        }
        Ok(())
    }

    /// Gives a consumer credit again, if it has little left.
    pub(super) fn give_credit(&mut self, at: usize, handle: u32) -> Vec<u8> {
        let Some(link) = self.sessions[at].links.get(&handle) else {
            return Vec::new();
        };
        match link.consumer() {
            Some(consumer) if !consumer.drains && link.credit() <= consumer.window / 2 => {
                let credit = send::Credit {
                    messages: consumer.window,
                    drain: false,
                    echo: false,
                };
                self.flow(at, Some((handle, credit)))
            }
            _ => Vec::new(),
        }
    }
}

/// Adds a transfer frame to the link's incoming message, and returns the message once it is complete.
fn part(
    link: &mut Link,
    transfer: &Transfer<'_>,
    payload: &[u8],
    cx: &mut Context<'_>,
) -> Result<Option<Incoming>, Violation> {
    let credit = link.credit();
    let LinkKind::Consumes(consumer) = &mut link.work else {
        return broken(format!(
            "a message comes on a link for sending: {transfer:?}"
        ));
    };
    let mut incoming = match (consumer.incoming.take(), transfer.delivery_id) {
        (Some(incoming), _) => incoming,
        (None, Some(number)) => {
            if credit == 0 {
                return broken(format!("{consumer:?} has no credit for {transfer:?}"));
            }
            link.count += 1;
            Incoming {
                number,
                settled: false,
                payload: BytesMut::new(),
            }
        }
        (None, None) => return broken(format!("a part of nothing: {transfer:?}")),
    };
    if transfer.aborted {
        cx.counters.hit("amqp_in.aborted");
        let mut messages = cx.model.messages.iter();
        return match messages.any(|message| message.body_damaged) {
            true => Ok(None),
            false => broken(format!("a sound message is aborted: {transfer:?}")),
        };
    }
    incoming.settled |= transfer.settled;
    incoming.payload.extend_from_slice(payload);
    if transfer.more {
        cx.counters.hit("amqp_in.in_parts");
        consumer.incoming = Some(incoming);
        return Ok(None);
    }
    Ok(Some(incoming))
}

fn logged_in(body: &[u8]) -> Result<(), Violation> {
    match SaslPerformative::read(body) {
        Ok((SaslPerformative::SaslMechanisms(_), _)) => Ok(()),
        Ok((SaslPerformative::SaslOutcome(outcome), _)) if outcome.code == 0 => Ok(()),
        other => broken(format!("the way in is {other:?}")),
    }
}
