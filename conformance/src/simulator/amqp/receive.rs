// SPDX-License-Identifier: Apache-2.0
//! The AMQP client's handling of the broker's frames.

use bytes::{Buf, Bytes, BytesMut};
use hind_amqp::codec::{
    Attach, Close, DeliveryState, Detach, Disposition, Flow, Frame, FrameKind, Outcome,
    Performative, ProtocolHeader, Role, SaslPerformative, Transfer,
};

use super::client::{Client, ClientOutput, Stage, frame};
use super::link::{self, Incoming, Link, Work};
use super::message;
use super::session::{self, Awaited, Held, Sent, Session};
use super::transaction::Begun;
use super::{broken, say};
use crate::simulator::check::Violation;
use crate::simulator::client::Scene;
use crate::simulator::model::AckMode;

/// The most deliveries that one disposition may cover.
const RANGE_MAX: u32 = 10_000;

impl Client {
    /// Handles bytes from the broker.
    ///
    /// # Errors
    /// They are not of the protocol, or the broker broke a promise.
    pub fn receive(
        &mut self,
        bytes: &[u8],
        scene: &mut Scene<'_>,
    ) -> Result<ClientOutput, Violation> {
        self.idle.hears(scene.now);
        self.input.extend_from_slice(bytes);
        let mut said = ClientOutput::default();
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
                FrameKind::Amqp if body.is_empty() => scene.counters.hit("amqp_in.idle"),
                FrameKind::Amqp => said.bytes.extend(self.frame(channel, &body, scene)?),
            }
        }
        Ok(said)
    }

    fn frame(
        &mut self,
        channel: u16,
        body: &Bytes,
        scene: &mut Scene<'_>,
    ) -> Result<Vec<u8>, Violation> {
        let read = Performative::read(body);
        let (said, payload) = read.map_err(|why| Violation::new("amqp", format!("{why:?}")))?;
        let number = self.number;
        scene.trace.line(
            scene.now,
            format_args!("amqp{number}"),
            format_args!("< {channel} {said:?} and {} bytes", payload.len()),
        );
        match said {
            Performative::Open(open) => {
                let max = open.max_frame_size.unwrap_or(u32::MAX);
                self.broker_frame_max = max as usize;
                return Ok(Vec::new());
            }
            Performative::Close(close) => return self.closed(&close, scene),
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
            return broken(format!("{said:?} on the channel {channel}"));
        };
        match said {
            Performative::Attach(attach) => self.attached(at, &attach, scene),
            Performative::Flow(flow) => self.flows(at, &flow, scene),
            Performative::Transfer(transfer) => self.transfer(at, &transfer, payload, scene),
            Performative::Disposition(disposition) => match disposition.role {
                Role::Receiver => self.answered(at, &disposition, scene),
                Role::Sender => self.settled(at, &disposition, scene),
            },
            Performative::Detach(detach) => self.detached(at, &detach, scene),
            Performative::End(end) => {
                let session = std::mem::take(&mut self.sessions[at]);
                for sent in session.sent.into_values() {
                    sent.unheard(scene.model);
                }
                for link in session.links.into_values() {
                    if let Work::Consumes(consumer) = link.work {
                        Self::let_go(consumer.id, scene);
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
    fn may_speak(&self, at: usize) -> bool {
        let is_open = self.sessions[at].stage == session::Stage::Open;
        self.stage == Stage::Connected && is_open && !self.idle.is_mute()
    }

    fn closed(&mut self, close: &Close<'_>, scene: &mut Scene<'_>) -> Result<Vec<u8>, Violation> {
        let asked = self.stage == Stage::Leaving;
        self.stage = Stage::Closed;
        let Some(error) = &close.error else {
            scene.model.ended(self.connection(), true);
            return match asked {
                true => Ok(Vec::new()),
                false => broken("the broker closes without a reason".to_owned()),
            };
        };
        let is_missed =
            error.condition.0 == "amqp:resource-limit-exceeded" && self.idle.is_missed(scene.now);
        if !scene.ending && !is_missed {
            return broken(format!("amqp{} is told {close:?}", self.number));
        }
        scene.counters.hit(match error.condition.0 {
            _ if is_missed => "amqp_in.missed",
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
        scene: &mut Scene<'_>,
    ) -> Result<Vec<u8>, Violation> {
        let mut links = self.sessions[at].links.values_mut();
        let Some(link) = links.find(|it| it.name == attach.name && it.remote.is_none()) else {
            return broken(format!("a link that nobody has attached: {attach:?}"));
        };
        link.remote = Some(attach.handle);
        let is_there = match &link.work {
            Work::Consumes(_) => attach.source.is_some(),
            Work::Produces(_) | Work::Coordinates => attach.target.is_some(),
        };
        if link.stage == link::Stage::Attaching {
            link.stage = match is_there {
                true => link::Stage::Attached,
                false => link::Stage::Refused,
            };
        }
        if let Work::Consumes(consumer) = &link.work
            && is_there
        {
            scene.model.subscribed(consumer.id);
        }
        Ok(Vec::new())
    }

    fn detached(
        &mut self,
        at: usize,
        detach: &Detach<'_>,
        scene: &mut Scene<'_>,
    ) -> Result<Vec<u8>, Violation> {
        let session = &mut self.sessions[at];
        let handle = session.handle_of(detach.handle);
        let removed = handle.and_then(|handle| Some((handle, session.links.remove(&handle)?)));
        let Some((handle, link)) = removed else {
            return broken(format!("a link that is not there is detached: {detach:?}"));
        };
        let is_durable = match &link.work {
            Work::Consumes(consumer) => {
                if link.stage != link::Stage::Detaching {
                    scene.model.unsubscribing(consumer.id, false);
                }
                Self::let_go(consumer.id, scene);
                consumer.is_own
            }
            Work::Produces(_) | Work::Coordinates => false,
        };
        match link.stage {
            link::Stage::Detaching => Ok(Vec::new()),
            // An earlier connection that the broker has not timed out yet still holds the subscription.
            link::Stage::Refused if is_durable || scene.ending => {
                scene.counters.hit("amqp.not_attached");
                let answer = Detach {
                    handle,
                    closed: detach.closed,
                    error: None,
                };
                Ok(match self.may_speak(at) {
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
        scene: &mut Scene<'_>,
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
        let Work::Consumes(consumer) = &mut link.work else {
            // The broker counts from the messages that it has seen.
            link.limit = flow.delivery_count.unwrap_or(0).wrapping_add(credit);
            return Ok(Vec::new());
        };
        let count = flow.delivery_count.unwrap_or(0);
        if flow.drain {
            let asked = std::mem::take(&mut consumer.drains);
            scene.counters.hit("amqp_in.drained");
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
        said: &Disposition<'_>,
        scene: &mut Scene<'_>,
    ) -> Result<Vec<u8>, Violation> {
        let last = said.last.unwrap_or(said.first);
        let count = last.wrapping_sub(said.first);
        if count > RANGE_MAX {
            return broken(format!("so many deliveries there are not: {said:?}"));
        }
        for distance in 0..=count {
            let number = said.first.wrapping_add(distance);
            let session = &mut self.sessions[at];
            let settled = session.settled.remove(&number);
            let Some(sent) = session.sent.remove(&number).or(settled) else {
                return broken(format!("{number} was not sent: {said:?}"));
            };
            self.outcome(at, sent, said.state.as_ref(), scene)?;
        }
        if said.settled {
            return Ok(Vec::new());
        }
        let settled = Disposition {
            role: Role::Sender,
            first: said.first,
            last: said.last,
            settled: true,
            state: None,
            batchable: false,
        };
        let settled = frame(Self::channel(at), &settled, &[]);
        if !self.may_speak(at) {
            self.sessions[at].unsaid.extend(settled);
            return Ok(Vec::new());
        }
        scene.counters.hit("amqp_out.settles_last");
        Ok(settled)
    }

    fn outcome(
        &mut self,
        at: usize,
        sent: Sent,
        state: Option<&DeliveryState<'_>>,
        scene: &mut Scene<'_>,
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
            (Sent::Message(uid), Some(Outcome::Accepted)) => scene.model.sent(uid),
            (Sent::InTransaction(_) | Sent::RollBack, Some(Outcome::Accepted)) => {}
            (Sent::Commit(number), Some(Outcome::Accepted)) => scene.model.committed(number),
            (Sent::Declare(handle), Some(Outcome::Declared(name))) => {
                let name = name.to_vec();
                if self.sessions[at].coordinator() == Some(handle) && self.may_speak(at) {
                    let number = scene.model.beginning(self.connection());
                    self.transactions.push(Begun { number, name, at });
                } else {
                    // It has ended with its coordinator, which is being detached.
                    self.gone = Some(name);
                }
            }
            (Sent::Late | Sent::BrokenOff, Some(Outcome::Rejected(_))) => {}
            (
                Sent::Message(uid) | Sent::InTransaction(uid) | Sent::Settled(uid),
                Some(Outcome::Rejected(_)),
            ) if scene.model.may_be_refused(uid) => {
                scene.counters.hit("amqp_in.refused");
                scene.model.refused(uid);
            }
            (Sent::Commit(number), Some(Outcome::Rejected(_))) if scene.model.may_fail(number) => {
                scene.counters.hit("amqp_in.not_committed");
                scene.model.rolling_back(number);
            }
            (_, Some(Outcome::Rejected(_))) if scene.ending => {}
            (sent, _) => return broken(format!("{sent:?} has the outcome {state:?}")),
        }
        Ok(())
    }

    /// Handles the broker's settlement of deliveries that the client has received.
    fn settled(
        &mut self,
        at: usize,
        said: &Disposition<'_>,
        scene: &mut Scene<'_>,
    ) -> Result<Vec<u8>, Violation> {
        let last = said.last.unwrap_or(said.first);
        for number in said.first..=last {
            match self.sessions[at].awaited.remove(&number) {
                Some(Awaited::Accepted(id, uid)) => scene.model.acknowledged(id, &[uid]),
                Some(Awaited::Rejected(id, uid)) => scene.model.condemned(id, uid),
                Some(Awaited::GivenBack) => {}
                None => return broken(format!("{number} was not to be settled: {said:?}")),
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
        scene: &mut Scene<'_>,
    ) -> Result<Vec<u8>, Violation> {
        let session = &mut self.sessions[at];
        let room = session.limit.wrapping_sub(session.next_incoming);
        if room == 0 || room > u32::MAX / 2 {
            return broken(format!("there is no room for {transfer:?}"));
        }
        session.next_incoming = session.next_incoming.wrapping_add(1);
        let is_short = room - 1 <= session.window / 2;
        if session.window < 100 {
            scene
                .model
                .throttled(self.connection.expect("connected"), scene.now);
        }
        let handle = session.handle_of(transfer.handle);
        let link = handle.and_then(|handle| session.links.get_mut(&handle));
        let (Some(handle), Some(link)) = (handle, link) else {
            return broken(format!(
                "a message for a link that is not there: {transfer:?}"
            ));
        };
        let whole = part(link, transfer, payload, scene)?;
        if let Some(whole) = whole {
            self.delivered(at, handle, &whole, scene)?;
        }
        let mut bytes = Vec::new();
        if !self.may_speak(at) {
            return Ok(bytes);
        }
        if is_short {
            bytes.extend(self.flow(at, None));
        }
        if scene.random.chance(70) {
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
        scene: &mut Scene<'_>,
    ) -> Result<(), Violation> {
        scene.counters.hit("amqp_in.message");
        scene.counters.hit("event.message");
        let (uid, redelivered) = message::read(&whole.payload, scene)?;
        let (client, number) = (self.number, whole.number);
        let session = &mut self.sessions[at];
        let link = session.links.get(&handle);
        let Some(Work::Consumes(consumer)) = link.map(|link| &link.work) else {
            return broken(format!("{uid} comes on a link for sending"));
        };
        let (id, mode) = (consumer.id, consumer.mode);
        scene.trace.line(
            scene.now,
            format_args!("amqp{client}"),
            format_args!("is given {uid} as {number} by {id:?}, again: {redelivered}"),
        );
        if consumer.declined.contains(&uid) && !scene.model.messages[uid.0].doubled {
            return broken(format!("{uid} comes again to a link that does not want it"));
        }
        if whole.settled != (mode == AckMode::Auto) {
            return broken(format!("{uid} is settled: {}", whole.settled));
        }
        let mine = scene.model.delivered(id, uid, redelivered, scene.now)?;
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
                let credit = say::Credit {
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
    scene: &mut Scene<'_>,
) -> Result<Option<Incoming>, Violation> {
    let credit = link.credit();
    let Work::Consumes(consumer) = &mut link.work else {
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
        scene.counters.hit("amqp_in.aborted");
        let mut messages = scene.model.messages.iter();
        return match messages.any(|message| message.body_damaged) {
            true => Ok(None),
            false => broken(format!("a sound message is aborted: {transfer:?}")),
        };
    }
    incoming.settled |= transfer.settled;
    incoming.payload.extend_from_slice(payload);
    if transfer.more {
        scene.counters.hit("amqp_in.in_parts");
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
