// SPDX-License-Identifier: Apache-2.0
//! The state machine of one connection: it reads frames, dispatches them and engine events, and closes [AMQP 2.4].

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, BytesMut};
use hind_model::command::Command;
use hind_model::event::{Answer, Event, Refusal};
use hind_model::protocol::routing::{Routable, Routing};
use hind_model::protocol::{self, Close as Closing, Outbound, PeerViolation};
use hind_model::run::RunReport;
use hind_model::security::login::{LoginExpiry, Proof};
use hind_model::security::user::Identity;
use hind_model::time::{Instant, Now};
use hind_model::topology::Topology;

use crate::channels::Channels;
use crate::codec::{
    Close, ErrorCondition, Frame, FrameKind, Performative, ProtocolHeader, write_frame,
};
use crate::context::Ending;
use crate::failover;
use crate::fault::{Fault, Scope, condition};
use crate::idle_timeout::IdleTimeout;
use crate::options::Options;
use crate::payload::Payload;
use crate::sasl::{Chosen, LoginKind};
use crate::site::describe;
use crate::ticket::Request;

/// How long a client may take to answer a close.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
/// The largest AMQP frame before the connection is open, in bytes. The specification's 512 are too few for long names;
/// Artemis has the same limit.
const HANDSHAKE_FRAME_MAX: usize = 4096;
/// The largest SASL frame, in bytes. It holds a token of 32 KiB, or Active Directory's largest ticket.
const SASL_FRAME_MAX: usize = 64 * 1024;

/// One AMQP connection.
///
/// Bytes and events go in, bytes and commands come out; see [`protocol::Connection`] for the contract.
///
/// Producers are throttled by link credit, not by pausing the socket, so a client that sends and consumes on one
/// connection can still acknowledge while an address is full.
///
/// *Limits*: frames are bounded by `max-frame-size`; sessions, links and transactions by count; outgoing messages by
/// the client's credit and session window; incoming messages by the broker's credit.
#[derive(Debug)]
pub struct Connection {
    pub(crate) options: Arc<Options>,
    /// The broker's container id, which stays the same after a failover.
    pub(crate) node_id: Arc<str>,
    pub(crate) seed: u64,
    pub(crate) tunnel: crate::tunnel::Tunnel,
    pub(crate) state: State,
    /// Which broker is active, if the node has more than one.
    pub(crate) topology: Option<Arc<Topology>>,
    /// The other brokers of the node, until the open frame has named them.
    pub(crate) other_brokers: Option<Arc<[Arc<str>]>>,
    /// Why the broker is about to close this connection, if it goes on serving others.
    dismissal: Option<&'static str>,
    pub(crate) routing: Routing,
    pub(crate) idle: Option<IdleTimeout>,
    login_expiry: Option<Box<LoginExpiry>>,
    /// How the client has logged in.
    pub(crate) proof: Proof,
    /// Whether the broker has sent its open frame.
    pub(crate) has_opened: bool,
    /// The node waits for a sign of life from the broker at the other end.
    pub(crate) is_asked: bool,
    /// The length of the input after the last call. A longer input means that the client is not idle.
    unread: usize,
}

/// What the connection waits for.
#[derive(Debug)]
pub(crate) enum State {
    /// The protocol header.
    AwaitingHeader,
    /// `sasl-init` if `None`; otherwise `sasl-response`.
    AwaitingSasl(Option<Chosen>),
    /// The result of the login.
    AwaitingLogin(LoginKind),
    /// The AMQP header after SASL. `None`: another broker is active, so the client was not authenticated.
    AwaitingSecondHeader(Option<Identity>),
    /// The open frame.
    AwaitingOpen(Option<Identity>),
    /// The admission of a broker's run, the verdict of a connection router, if any, and the engine's
    /// confirmation that the container id is available.
    AwaitingContainer(Box<Channels>),
    /// Frames and events.
    Open(Box<Channels>),
    /// The client has closed: the engine's replies to all earlier commands.
    AwaitingLastAnswers,
    /// The broker has closed: the client's close frame, or the timeout.
    CloseSent { until: Instant, why: String },
    /// Nothing; the connection is closed.
    Closed,
}

/// Tells the node about the broker at the other end.
pub(crate) fn report_run(report: RunReport, out: &mut Outbound) {
    out.commands.push(Command::Run(Box::new(report)));
}

impl Connection {
    /// A connection to the node `node_id` that has just been accepted. `seed` must be unpredictable: the names of
    /// temporary queues derive from it.
    pub fn new(options: Arc<Options>, node_id: Arc<str>, seed: u64) -> Self {
        Self {
            options,
            node_id,
            seed,
            tunnel: None,
            state: State::AwaitingHeader,
            topology: None,
            other_brokers: None,
            dismissal: None,
            routing: Routing::Off,
            idle: None,
            login_expiry: None,
            proof: Proof::Ordinary,
            has_opened: false,
            is_asked: false,
            unread: 0,
        }
    }

    /// Lets other brokers exchange messages in their Core encoding.
    #[doc(hidden)]
    #[must_use]
    pub fn with_tunnelling(mut self, tunnelling: &'static dyn protocol::Tunnelling) -> Self {
        self.tunnel = Some(tunnelling);
        self
    }

    pub(crate) fn is_passive(&self) -> bool {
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
                        // Fail early if the first bytes cannot be the start of a header.
                        let is_amqp = b"AMQP".starts_with(&input[..input.len().min(4)]);
                        return if is_amqp {
                            Ok(())
                        } else {
                            self.refuse_header(out)
                        };
                    };
                    let header = ProtocolHeader::read(*header);
                    let _ = input.split_to(ProtocolHeader::LENGTH);
                    self.header(header, out)?;
                }
                State::AwaitingSasl(_) => {
                    let Some(frame) = next_frame(input, FrameKind::Sasl, SASL_FRAME_MAX)? else {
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
                State::CloseSent { .. } => {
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

    /// Handles the next frame. Returns `false` if it is incomplete.
    fn read_frame(&mut self, now: Now, input: &mut BytesMut, out: &mut Outbound) -> bool {
        let max = match self.state {
            State::Open(_) => self.options.frame_size_max as usize,
            _ => HANDSHAKE_FRAME_MAX,
        };
        let end = match next_frame(input, FrameKind::Amqp, max) {
            Ok(None) => return false,
            Ok(Some(frame)) if frame.length < Payload::SHARED => {
                let length = frame.length;
                let end = self.frame(now, frame.channel, Payload::unshared(frame.body), out);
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

    /// Discards all frames except the client's close, after the broker has sent its own [AMQP 2.4.6].
    fn discard(&mut self, input: &mut BytesMut, out: &mut Outbound) {
        let max = self.options.frame_size_max as usize;
        while let State::CloseSent { .. } = self.state {
            match Frame::next(input, max) {
                Ok(Some(frame)) => {
                    let (length, performative) = (frame.length, Performative::read(frame.body));
                    if let Ok((Performative::Close(_), _)) = performative {
                        self.finish_close(out);
                    }
                    input.advance(length);
                }
                Ok(None) => return,
                Err(_) => input.clear(),
            }
        }
    }

    /// Closes the socket after the client's close frame or the timeout.
    fn finish_close(&mut self, out: &mut Outbound) {
        if let State::CloseSent { why, .. } = mem::replace(&mut self.state, State::Closed) {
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
            // An empty frame is a heartbeat.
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
                    let detail = "the open frame arrived on a channel other than 0";
                    let condition = condition::FRAMING_ERROR;
                    let scope = Scope::Connection;
                    return Err(Fault::violation(scope, condition, "AMQP 2.4.1", detail));
                }
                self.open(open, now, out)
            }
            (State::Open(channels), Performative::Close(close)) if channels.is_dialled() => {
                write_frame(0, &Close { error: None }, out.bytes.head());
                out.close = Some(Closing::Refused(describe(
                    "the connection",
                    close.error.as_ref(),
                )));
                self.state = State::Closed;
                Ok(())
            }
            (State::Open(_), Performative::Close(_)) => {
                if let State::Open(mut channels) =
                    mem::replace(&mut self.state, State::AwaitingLastAnswers)
                {
                    channels.close(now, out);
                }
                Ok(())
            }
            (State::Open(_), Performative::Open(_)) => illegal("a second open frame arrived"),
            (State::Open(channels), performative) => {
                let payload = body.part(rest);
                channels.frame(now, channel, performative, &body, payload, out)
            }
            _ => illegal("the first frame is not an open frame"),
        }
    }

    /// Closes the connection with a redirect to the active broker, if one is known.
    pub(crate) fn redirect(&mut self, now: Now, out: &mut Outbound) {
        let next = self.active_broker();
        let mut info = BytesMut::new();
        let mut error = failover::redirect_error(next.as_deref(), &self.options, &mut info);
        error.description = self.dismissal.or(error.description);
        self.close(now, error, self.closing_reason(), out);
    }

    /// Closes the socket without the close frame of [AMQP 2.4.3], as if the broker had died. Only then does a client
    /// that does not follow redirects try its next address: after an open frame Proton starts again with the first
    /// address, and after a close frame it ignores the socket until its idle timeout.
    pub(crate) fn drop_client(&mut self, out: &mut Outbound) {
        out.close = Some(Closing::Refused(self.closing_reason()));
        self.state = State::Closed;
    }

    fn active_broker(&self) -> Option<Arc<str>> {
        self.topology.as_ref()?.redirect_target().cloned()
    }

    fn closing_reason(&self) -> String {
        if let Some(why) = self.dismissal {
            return why.to_owned();
        }
        match self.active_broker() {
            Some(next) => format!("this broker is not active; clients should connect to {next}"),
            None => "this broker is stopping or not active, and knows no active broker".to_owned(),
        }
    }

    pub(crate) fn fail(&mut self, now: Now, fault: &Fault, out: &mut Outbound) {
        if matches!(self.state, State::Closed | State::CloseSent { .. }) {
            return;
        }
        if !self.has_opened {
            self.send_open(None, false, out);
        }
        let why = match fault.as_violation() {
            Some(violation) => violation.to_string(),
            None => fault.description.clone(),
        };
        self.close(now, fault.error(), why, out);
    }

    pub(crate) fn close(
        &mut self,
        now: Now,
        error: ErrorCondition<'_>,
        why: String,
        out: &mut Outbound,
    ) {
        let close = Close { error: Some(error) };
        write_frame(0, &close, out.bytes.head());
        let until = now.monotonic.after(CLOSE_TIMEOUT);
        self.state = State::CloseSent { until, why };
    }

    fn answered(
        &mut self,
        now: Now,
        request: Request,
        answer: Result<Option<Box<Answer>>, Refusal>,
        out: &mut Outbound,
    ) {
        match (request, &mut self.state) {
            (Request::Login, _) => {
                if let Err(refusal) = answer {
                    self.login_refused(&refusal, out);
                }
            }
            (Request::Container, _) => self.container_checked(now, answer.err().as_ref(), out),
            (Request::Close, State::AwaitingLastAnswers) => {
                write_frame(0, &Close { error: None }, out.bytes.head());
                self.state = State::Closed;
                out.close = Some(Closing::Orderly);
            }
            (request, State::Open(channels)) => channels.answered(now, request, answer, out),
            _ => {}
        }
    }

    fn handle_event(&mut self, now: Now, event: Event, out: &mut Outbound) {
        match event {
            Event::LoggedIn(_, identity) => self.logged_in(now, identity, out),
            Event::Done(ticket) => self.answered(now, Request::of(ticket), Ok(None), out),
            Event::Answer(ticket, answer) => {
                self.answered(now, Request::of(ticket), Ok(Some(answer)), out);
            }
            Event::Refused(Some(ticket), refusal) => {
                self.answered(now, Request::of(ticket), Err(refusal), out);
            }
            Event::Topology(topology) => self.topology = Some(topology),
            Event::Run(order) => self.run_order(now, *order, out),
            Event::OtherBrokers(addresses) => self.other_brokers = Some(addresses),
            Event::Dismissed(why) => self.dismissal = Some(why),
            Event::Stopping => match &self.state {
                State::Closed | State::CloseSent { .. } => {}
                State::Open(channels) if channels.remote_open.follows_redirects() => {
                    self.redirect(now, out)
                }
                _ => self.drop_client(out),
            },
            // These concern MQTT sessions or blocking; AMQP producers are throttled by credit.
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

    /// Closes a connection between two sites, if its session has asked for that.
    #[inline]
    fn end_if_asked(&mut self, now: Now, out: &mut Outbound) {
        let State::Open(channels) = &mut self.state else {
            return;
        };
        match channels.ending.take().map(|it| *it) {
            None => {}
            Some(Ending::Failed(why)) => {
                self.fail(
                    now,
                    &Fault::refused(Scope::Connection, condition::FORCED, why),
                    out,
                );
            }
            Some(Ending::Finished) => {
                write_frame(0, &Close { error: None }, out.bytes.head());
                let (until, why) = (now.monotonic.after(CLOSE_TIMEOUT), "stopped".to_owned());
                self.state = State::CloseSent { until, why };
            }
        }
    }

    fn note_output(&mut self, now: Now, before: usize, out: &Outbound) {
        if let Some(idle) = &mut self.idle
            && out.bytes.len() > before
        {
            idle.sent(now);
        }
    }
}

/// The next frame, which must be of type `kind`; `None` if it is incomplete.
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
        let detail = match kind {
            FrameKind::Amqp => "a SASL frame arrived where an AMQP frame is expected",
            FrameKind::Sasl => "an AMQP frame arrived before the SASL exchange was complete",
        };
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
        let output_before = out.bytes.len();
        if let Some(idle) = &mut self.idle
            && input.len() > self.unread
        {
            idle.received(now);
        }
        if self.is_asked && input.len() > self.unread {
            self.is_asked = false;
            report_run(RunReport::Answers, out);
        }
        let result = self.read(now, input, out);
        if result.is_err() {
            self.state = State::Closed;
        }
        self.end_if_asked(now, out);
        if matches!(self.state, State::Closed) {
            input.clear();
        }
        self.unread = input.len();
        self.note_output(now, output_before, out);
        result
    }

    fn event(&mut self, now: Now, event: Event, out: &mut Outbound) {
        let (output_before, was_paused) = (out.bytes.len(), self.paused());
        self.handle_event(now, event, out);
        self.end_if_asked(now, out);
        self.note_output(now, output_before, out);
        // The time during which the socket was not read does not count as the client's idle time.
        if was_paused
            && !self.paused()
            && let Some(idle) = &mut self.idle
        {
            idle.received(now);
        }
    }

    fn deadline(&self) -> Option<Instant> {
        match &self.state {
            State::Closed => None,
            State::CloseSent { until, .. } => Some(*until),
            state => {
                let idle = (self.idle.as_ref()).and_then(|idle| idle.deadline(!self.paused()));
                let drain = match state {
                    State::Open(channels) => channels.deadline(),
                    _ => None,
                };
                let own = idle.into_iter().chain(drain).min();
                LoginExpiry::before(self.login_expiry.as_deref(), own)
            }
        }
    }

    fn expire(&mut self, now: Now, out: &mut Outbound) {
        if let State::CloseSent { until, .. } = &self.state {
            if *until <= now.monotonic {
                self.finish_close(out);
            }
            return;
        }
        if let Some(expiry) = self.login_expiry.take_if(|it| it.is_due(now)) {
            return self.end_login(&expiry, now, out);
        }
        if let State::Open(channels) = &mut self.state {
            channels.expire(now, out);
            self.end_if_asked(now, out);
        }
        let is_read = !self.paused();
        let Some(idle) = &mut self.idle else {
            return;
        };
        if matches!(self.state, State::Closed | State::CloseSent { .. }) {
            return;
        }
        if idle.is_heartbeat_due(now) {
            Frame::write(FrameKind::Amqp, 0, out.bytes.head(), |_| {});
            idle.sent(now);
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

    fn limit_credit(&mut self, messages: Option<u32>) {
        if let State::AwaitingContainer(channels) | State::Open(channels) = &mut self.state {
            channels.options = match messages {
                Some(most) => Arc::new(self.options.with_credits_max(most)),
                None => Arc::clone(&self.options),
            };
        }
    }

    fn keep_alive(&mut self, now: Now, _: &mut Outbound) {
        if let Some(idle) = &mut self.idle {
            idle.received(now);
        }
    }

    fn login_proof(&self) -> Proof {
        match self.state {
            State::AwaitingLogin(LoginKind::Sasl(proof, _)) => proof,
            _ => Proof::Ordinary,
        }
    }

    fn close_reason(&self) -> Option<&str> {
        match &self.state {
            State::CloseSent { why, .. } => Some(why),
            _ => None,
        }
    }

    fn limit_login(&mut self, expiry: Option<Box<LoginExpiry>>) {
        self.login_expiry = expiry;
        self.proof = self.login_proof();
    }

    fn routable(&mut self) -> Option<&mut dyn Routable> {
        Some(self)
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
