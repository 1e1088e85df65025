// SPDX-License-Identifier: Apache-2.0
//! The machine of one connection: what it waits for, and who deals with what arrives [AMQP 2.4].

mod login;

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use hind_model::command::{Command, Metadata, SessionCommand};
use hind_model::event::{Answer, Event, Refusal};
use hind_model::id::SessionId;
use hind_model::protocol::{self, Close as Closing, Outbound, PeerViolation};
use hind_model::security::exchange::Exchange;
use hind_model::security::user::Identity;
use hind_model::time::{Instant, Now};
use hind_model::topology::Topology;

use crate::channels::Channels;
use crate::codec::{
    self, Close, ErrorCondition, Frame, FrameKind, Performative, ProtocolHeader, Symbol,
};
use crate::context::say;
use crate::failover;
use crate::fault::{Fault, Scope, condition};
use crate::idle::Idle;
use crate::open::{self, Terms};
use crate::options::Options;
use crate::payload::Payload;
use crate::ticket::Asked;

/// The session of the connection itself: its number is lower than those of all channels.
const OWN: SessionId = SessionId(0);
/// What two connections of one container are known by.
const CONTAINER: &str = "amqp-container-id";
/// How long a client may take to answer a close.
const PARTING: Duration = Duration::from_secs(2);
/// The largest frame of somebody who is not let in yet, in bytes: names and passwords may be longer than the 512 of the
/// specification, and Artemis takes as much.
const STRANGER: usize = 4096;

/// One AMQP connection.
///
/// Bytes and events go in, bytes and commands come out; see [`protocol::Connection`] for the contract.
///
/// Producers have credit, which the engine gives when there is room: so nothing is held back while it blocks them, and a client
/// that sends and consumes over one connection can always go on acknowledging.
///
/// *Limits*: frames as announced; sessions, links and transactions by their numbers; what is under way to the client by its
/// credit and its session's window; what comes from it by the credit that it was given.
#[derive(Debug)]
pub struct Connection {
    options: Arc<Options>,
    /// What the broker calls itself as a container: the same before and after a fail-over.
    node_id: Arc<str>,
    seed: u64,
    state: State,
    /// Where the node is served, if it has more than one broker.
    topology: Option<Arc<Topology>>,
    idle: Option<Idle>,
    /// The broker's open frame has gone out.
    has_opened: bool,
    /// What was left in the input: more than that is something heard.
    unread: usize,
}

/// What the connection waits for.
#[derive(Debug)]
enum State {
    /// The first eight bytes.
    AwaitingHeader,
    /// The mechanism by which the client logs in, or its next word in the exchange that has begun.
    AwaitingSasl(Option<Option<Box<dyn Exchange>>>),
    /// The login modules' answer. With SASL there is perhaps a last word, else the header waits for it.
    AwaitingLogin(Entrance),
    /// The header behind SASL. `None`: the node is not served here, and nobody was asked who it is.
    AwaitingSecondHeader(Option<Identity>),
    /// The open frame.
    AwaitingOpen(Option<Identity>),
    /// The engine's word that nobody else has the container's name.
    AwaitingContainer(Box<Channels>),
    /// Frames and events.
    Open(Box<Channels>),
    /// The client has closed: the answers to what came before it.
    AwaitingLastAnswers,
    /// The broker has closed, and the client has not answered.
    Parting { until: Instant, why: String },
    /// Nothing any more.
    Closed,
}

/// How a client has come to be asked who it is.
#[derive(Debug)]
enum Entrance {
    Sasl(Option<Bytes>),
    Bare,
}

impl Connection {
    /// A connection to that node that has just been accepted. `seed` is unpredictable, for the names of temporary queues.
    pub fn new(options: Arc<Options>, node_id: Arc<str>, seed: u64) -> Self {
        Self {
            options,
            node_id,
            seed,
            state: State::AwaitingHeader,
            topology: None,
            idle: None,
            has_opened: false,
            unread: 0,
        }
    }

    fn is_elsewhere(&self) -> bool {
        self.topology.as_ref().is_some_and(|it| !it.is_here)
    }

    fn read(
        &mut self,
        now: Now,
        input: &mut BytesMut,
        out: &mut Outbound,
    ) -> Result<(), PeerViolation> {
        loop {
            match &self.state {
                State::AwaitingHeader | State::AwaitingSecondHeader(_) => {
                    let Some(header) = input.first_chunk() else {
                        // What begins otherwise is nothing that the rest could make good.
                        let is_amqp = b"AMQP".starts_with(&input[..input.len().min(4)]);
                        return if is_amqp { Ok(()) } else { self.no_header(out) };
                    };
                    let header = ProtocolHeader::read(*header);
                    let _ = input.split_to(ProtocolHeader::LENGTH);
                    self.header(header, out)?;
                }
                State::AwaitingSasl(_) => {
                    let Some(frame) = next_frame(input, FrameKind::Sasl, STRANGER)? else {
                        return Ok(());
                    };
                    self.sasl(frame.body, out)?;
                    let length = frame.length;
                    input.advance(length);
                }
                State::AwaitingLogin(_) | State::AwaitingContainer(_) => return Ok(()),
                State::Open(channels) if channels.must_wait() => return Ok(()),
                State::AwaitingOpen(_) | State::Open(_) => {
                    if !self.read_frame(now, input, out) {
                        return Ok(());
                    }
                }
                State::Parting { .. } => {
                    self.discard(input, out);
                    return Ok(());
                }
                State::AwaitingLastAnswers | State::Closed => {
                    input.clear();
                    return Ok(());
                }
            }
        }
    }

    /// Deals with the next frame; `false`: it has not come whole.
    fn read_frame(&mut self, now: Now, input: &mut BytesMut, out: &mut Outbound) -> bool {
        let max = match self.state {
            State::Open(_) => self.options.frame_size_max as usize,
            _ => STRANGER,
        };
        let end = match next_frame(input, FrameKind::Amqp, max) {
            Ok(None) => return false,
            Ok(Some(frame)) if frame.length < Payload::SHARED => {
                let length = frame.length;
                let end = self.frame(now, frame.channel, Payload::passing(frame.body), out);
                input.advance(length);
                end
            }
            Ok(Some(frame)) => {
                let (channel, length) = (frame.channel, frame.length);
                let head = length - frame.body.len();
                let body = input.split_to(length).freeze().split_off(head);
                self.frame(now, channel, Payload::from(&body), out)
            }
            Err(PeerViolation { clause, detail }) => {
                let (scope, condition) = (Scope::Connection, condition::FRAMING_ERROR);
                Err(Fault::violation(scope, condition, clause, detail))
            }
        };
        if let Err(fault) = end {
            self.fail(now, &fault, out);
        }
        true
    }

    /// What comes when the broker has closed is for nobody, but for the answer [AMQP 2.4.6].
    fn discard(&mut self, input: &mut BytesMut, out: &mut Outbound) {
        let max = self.options.frame_size_max as usize;
        while let State::Parting { .. } = self.state {
            match Frame::next(input, max) {
                Ok(Some(frame)) => {
                    let (length, said) = (frame.length, Performative::read(frame.body));
                    if let Ok((Performative::Close(_), _)) = said {
                        self.part(out);
                    }
                    input.advance(length);
                }
                Ok(None) => return,
                Err(_) => input.clear(),
            }
        }
    }

    /// The client has answered the broker's close, or has had its time.
    fn part(&mut self, out: &mut Outbound) {
        if let State::Parting { why, .. } = mem::replace(&mut self.state, State::Closed) {
            out.close = Some(Closing::Refused(why));
        }
    }

    fn frame(
        &mut self,
        now: Now,
        channel: u16,
        body: Payload<'_>,
        out: &mut Outbound,
    ) -> Result<(), Fault> {
        if body.is_empty() {
            // It only says that it is there.
            return Ok(());
        }
        let (performative, rest) = Performative::read(body.bytes())?;
        let illegal = |detail| {
            let condition = condition::ILLEGAL_STATE;
            Err(Fault::violation(
                Scope::Connection,
                condition,
                "AMQP 2.4.7",
                detail,
            ))
        };
        match (&mut self.state, &performative) {
            (State::AwaitingOpen(_), Performative::Open(open)) => {
                if channel != 0 {
                    let detail = "open comes on channel 0 alone";
                    let condition = condition::FRAMING_ERROR;
                    let scope = Scope::Connection;
                    return Err(Fault::violation(scope, condition, "AMQP 2.4.1", detail));
                }
                self.open(open, now, out)
            }
            (State::Open(_), Performative::Close(_)) => {
                if let State::Open(mut channels) =
                    mem::replace(&mut self.state, State::AwaitingLastAnswers)
                {
                    channels.close(now, out);
                }
                Ok(())
            }
            (State::Open(_), Performative::Open(_)) => illegal("a connection is opened twice"),
            (State::Open(channels), performative) => {
                let payload = body.part(rest);
                channels.frame(now, channel, performative, &body, payload, out)
            }
            _ => illegal("the first frame is to be open"),
        }
    }

    fn open(&mut self, open: &codec::Open<'_>, now: Now, out: &mut Outbound) -> Result<(), Fault> {
        let terms = Terms::read(open)?;
        let State::AwaitingOpen(identity) = mem::replace(&mut self.state, State::Closed) else {
            return Ok(());
        };
        self.idle = Some(Idle::new(
            self.options.idle_time_out,
            terms.idle_time_out,
            now,
        ));
        let Some(identity) = identity.filter(|_| !self.is_elsewhere()) else {
            if terms.follows_redirects() {
                self.say_open(Some(&terms), true, out);
                self.leave(now, out);
            } else {
                self.drop_client(out);
            }
            return Ok(());
        };
        let session = SessionCommand::Open {
            identity: identity.clone(),
            client_id: Some(Arc::clone(&terms.container_id)),
        };
        out.commands.push(Command::Session(OWN, session));
        let metadata = Metadata {
            key: CONTAINER.into(),
            value: Arc::clone(&terms.container_id),
            unique: terms.is_sole,
            ticket: Some(Asked::Container.ticket()),
        };
        let metadata = SessionCommand::Metadata(Box::new(metadata));
        out.commands.push(Command::Session(OWN, metadata));
        let options = Arc::clone(&self.options);
        let channels = Channels::new(options, identity, terms, open.channel_max, self.seed);
        self.state = State::AwaitingContainer(Box::new(channels));
        Ok(())
    }

    fn say_open(&mut self, terms: Option<&Terms>, failed: bool, out: &mut Outbound) {
        self.has_opened = true;
        let topology = self.topology.as_deref();
        let bytes = out.bytes.head();
        open::write(&self.options, &self.node_id, topology, terms, failed, bytes);
    }

    /// Whether nobody else has the container's name.
    fn admitted(&mut self, now: Now, refusal: Option<&Refusal>, out: &mut Outbound) {
        let State::AwaitingContainer(channels) = mem::replace(&mut self.state, State::Closed)
        else {
            return;
        };
        self.say_open(Some(&channels.terms), refusal.is_some(), out);
        let Some(refusal) = refusal else {
            self.state = State::Open(channels);
            return;
        };
        let mut info = BytesMut::new();
        let info = failover::pairs(
            &[("invalid-field", codec::Value::Symbol("container-id"))],
            &mut info,
        );
        let error = ErrorCondition {
            condition: Symbol(condition::INVALID_FIELD),
            description: Some("the container id is in use"),
            info: Some(info),
        };
        self.close(now, error, refusal.to_string(), out);
    }

    /// Tells the client that it has to go, and where to.
    fn leave(&mut self, now: Now, out: &mut Outbound) {
        let next = self.elsewhere();
        let mut info = BytesMut::new();
        let error = failover::farewell(next.as_deref(), &self.options, &mut info);
        self.close(now, error, self.whereabouts(), out);
    }

    /// Ends the connection without the close that [AMQP 2.4.3] asks for, as if the broker had died: whoever does not follow redirects
    /// finds its next address by that alone. After an open proton begins anew with the first one; after a close it does not look
    /// at the socket any more, and waits until it misses the broker.
    fn drop_client(&mut self, out: &mut Outbound) {
        out.close = Some(Closing::Refused(self.whereabouts()));
        self.state = State::Closed;
    }

    fn elsewhere(&self) -> Option<Arc<str>> {
        self.topology.as_ref()?.redirect_target().cloned()
    }

    fn whereabouts(&self) -> String {
        match self.elsewhere() {
            Some(next) => format!("the node is served by {next}"),
            None => "the broker does not serve".to_owned(),
        }
    }

    fn fail(&mut self, now: Now, fault: &Fault, out: &mut Outbound) {
        if matches!(self.state, State::Closed | State::Parting { .. }) {
            return;
        }
        if !self.has_opened {
            self.say_open(None, false, out);
        }
        let why = match fault.as_violation() {
            Some(violation) => violation.to_string(),
            None => fault.description.clone(),
        };
        self.close(now, fault.error(), why, out);
    }

    fn close(&mut self, now: Now, error: ErrorCondition<'_>, why: String, out: &mut Outbound) {
        let close = Close { error: Some(error) };
        say(0, &close, out.bytes.head());
        let until = now.monotonic.after(PARTING);
        self.state = State::Parting { until, why };
    }

    fn answered(
        &mut self,
        now: Now,
        asked: Asked,
        answer: Result<Option<Box<Answer>>, Refusal>,
        out: &mut Outbound,
    ) {
        match (asked, &mut self.state) {
            (Asked::Login, _) => {
                if let Err(refusal) = answer {
                    self.not_logged_in(&refusal, out);
                }
            }
            (Asked::Container, _) => self.admitted(now, answer.err().as_ref(), out),
            (Asked::Close, State::AwaitingLastAnswers) => {
                say(0, &Close { error: None }, out.bytes.head());
                self.state = State::Closed;
                out.close = Some(Closing::Orderly);
            }
            (asked, State::Open(channels)) => channels.answered(now, asked, answer, out),
            _ => {}
        }
    }

    fn deal_with(&mut self, now: Now, event: Event, out: &mut Outbound) {
        match event {
            Event::LoggedIn(_, identity) => self.logged_in(now, identity, out),
            Event::Done(ticket) => self.answered(now, Asked::of(ticket), Ok(None), out),
            Event::Answer(ticket, answer) => {
                self.answered(now, Asked::of(ticket), Ok(Some(answer)), out);
            }
            Event::Refused(Some(ticket), refusal) => {
                self.answered(now, Asked::of(ticket), Err(refusal), out);
            }
            Event::Topology(topology) => self.topology = Some(topology),
            Event::Stopping => match &self.state {
                State::Closed | State::Parting { .. } => {}
                State::Open(channels) if channels.terms.follows_redirects() => self.leave(now, out),
                _ => self.drop_client(out),
            },
            // Of client sessions, which AMQP has none of; and producers are held back by their credit.
            Event::Refused(None, _)
            | Event::Attached(..)
            | Event::TakenOver
            | Event::Blocked(_)
            | Event::Unblocked => {}
            event => {
                if let State::Open(channels) = &mut self.state {
                    channels.event(now, event, out);
                }
            }
        }
    }

    fn note_spoken(&mut self, now: Now, before: usize, out: &Outbound) {
        if let Some(idle) = &mut self.idle
            && out.bytes.len() > before
        {
            idle.spoken(now);
        }
    }
}

/// The next frame of the input, if it is there.
fn next_frame(
    input: &[u8],
    kind: FrameKind,
    max: usize,
) -> Result<Option<Frame<'_>>, PeerViolation> {
    let wrong = |clause, detail: &str| PeerViolation {
        clause,
        detail: detail.to_owned(),
    };
    let frame = Frame::next(input, max).map_err(|it| wrong(it.clause, it.detail))?;
    if frame.is_some_and(|frame| frame.kind != kind) {
        let detail = "a frame is of a type that is not spoken now";
        return Err(wrong("AMQP 2.3.1", detail));
    }
    Ok(frame)
}

impl protocol::Connection for Connection {
    fn receive(
        &mut self,
        now: Now,
        input: &mut BytesMut,
        out: &mut Outbound,
    ) -> Result<(), PeerViolation> {
        let said = out.bytes.len();
        if let Some(idle) = &mut self.idle
            && input.len() > self.unread
        {
            idle.heard(now);
        }
        let result = self.read(now, input, out);
        if result.is_err() {
            self.state = State::Closed;
        }
        if matches!(self.state, State::Closed) {
            input.clear();
        }
        self.unread = input.len();
        self.note_spoken(now, said, out);
        result
    }

    fn event(&mut self, now: Now, event: Event, out: &mut Outbound) {
        let (said, was_paused) = (out.bytes.len(), self.paused());
        self.deal_with(now, event, out);
        self.note_spoken(now, said, out);
        // Nobody listened while the socket was not read.
        if was_paused
            && !self.paused()
            && let Some(idle) = &mut self.idle
        {
            idle.heard(now);
        }
    }

    fn deadline(&self) -> Option<Instant> {
        match &self.state {
            State::Closed => None,
            State::Parting { until, .. } => Some(*until),
            state => {
                let idle = (self.idle.as_ref()).and_then(|idle| idle.deadline(!self.paused()));
                let drain = match state {
                    State::Open(channels) => channels.deadline(),
                    _ => None,
                };
                idle.into_iter().chain(drain).min()
            }
        }
    }

    fn expire(&mut self, now: Now, out: &mut Outbound) {
        if let State::Parting { until, .. } = &self.state {
            if *until <= now.monotonic {
                self.part(out);
            }
            return;
        }
        if let State::Open(channels) = &mut self.state {
            channels.expire(now, out);
        }
        let is_read = !self.paused();
        let Some(idle) = &mut self.idle else {
            return;
        };
        if matches!(self.state, State::Closed) {
            return;
        }
        if idle.must_speak(now) {
            Frame::write(FrameKind::Amqp, 0, out.bytes.head(), |_| {});
            idle.spoken(now);
        }
        if is_read && let Some(ttl) = idle.overdue(now) {
            let detail = format!(
                "AMQ229014: Did not receive data within the {}ms connection TTL. The connection will now be closed.",
                ttl.as_millis()
            );
            if matches!(self.state, State::AwaitingSecondHeader(_)) {
                // No frame may precede the protocol header [AMQP 2.2].
                self.state = State::Closed;
                out.close = Some(Closing::Refused(detail));
                return;
            }
            let condition = condition::RESOURCE_LIMIT_EXCEEDED;
            self.fail(
                now,
                &Fault::refused(Scope::Connection, condition, detail),
                out,
            );
        }
    }

    fn paused(&self) -> bool {
        match &self.state {
            State::AwaitingLogin(_)
            | State::AwaitingContainer(_)
            | State::AwaitingLastAnswers
            | State::Closed => true,
            State::Open(channels) => channels.must_wait(),
            _ => false,
        }
    }
}
