// SPDX-License-Identifier: Apache-2.0
//! The state machine of one MQTT connection: dispatches packets and engine events by state.

use std::mem;
use std::sync::Arc;

use bytes::{Buf, Bytes, BytesMut};
use hind_model::event::{Event, Refusal};
use hind_model::id::{ConnectionId, Ticket};
use hind_model::protocol::routing::{Routable, Routing};
use hind_model::protocol::{self, Close, Download, Holdback, HoldsBack, Outbound, PeerViolation};
use hind_model::security::login::{LoginExpiry, Proof};
use hind_model::security::rates::PasswordGuard;
use hind_model::time::{Instant, Now};
use hind_model::topology::Topology;

use crate::codec::{self, Disconnect, Frame, Kind, Limits, Packet, Publish, Reason, Version};
use crate::fault::Fault;
use crate::handshake::ConnectRequest;
use crate::keep_alive::KeepAlive;
use crate::options::Options;
use crate::refusal;
use crate::session::Session;
use crate::token::RENEWAL;
use crate::upload::Upload;

/// One MQTT connection.
///
/// Bytes and events go in, bytes and commands come out; see [`protocol::Connection`] for the contract.
///
/// After a protocol violation or a fatal refusal, the last packet is a CONNACK or DISCONNECT with the reason, if the client's
/// version has one [MQTT-4.13.1-1, MQTT-3.14.0-1].
///
/// While the broker blocks producers, packets are processed up to the first PUBLISH, and then reading pauses. A client that
/// only consumes can thus keep acknowledging, which frees disk space.
///
/// While a large PUBLISH is being sent, all other output is buffered until the packet ends. Reading pauses while that
/// buffer is full.
///
/// *Limits*: one incoming packet is held in memory, up to the announced maximum size; a large payload is streamed to a file.
/// Pending replies are bounded. Deliveries in flight are bounded by the client's Receive Maximum and each subscription's
/// window. The engine bounds the number of subscriptions.
#[derive(Debug)]
pub struct Connection {
    pub(crate) options: Arc<Options>,
    pub(crate) id: ConnectionId,
    pub(crate) seed: u64,
    pub(crate) state: State,
    pub(crate) keep_alive: Option<KeepAlive>,
    /// Which broker of the node is active, if the node has more than one.
    pub(crate) topology: Option<Arc<Topology>>,
    /// See [`Self::with_hints`].
    pub(crate) sends_hints: bool,
    pub(crate) routing: Routing,
    /// Throttles guesses by re-authentication.
    pub(crate) password_guard: Option<Box<dyn PasswordGuard>>,
    pub(crate) login_expiry: Option<Box<LoginExpiry>>,
    /// The broker blocks producers.
    blocked: bool,
    /// Reading has paused at a PUBLISH until producers are unblocked.
    stalled: bool,
    /// The PUBLISH whose payload comes from a file.
    pub(crate) download: Option<Box<Download>>,
    pub(crate) holdback: Holdback,
    /// Bytes left in the input by the last call. Only more input than that resets the keep-alive timer.
    unread: usize,
}

/// How a large packet is read.
enum Arrival {
    /// Buffered in memory, like a small packet.
    Whole,
    /// Its head has been read; its payload is read as it arrives.
    Streamed,
    /// Undecided until the rest of its head has arrived.
    HeadIncomplete,
}

/// What the connection waits for.
#[derive(Debug)]
pub(crate) enum State {
    /// The CONNECT packet. Any other packet is a violation.
    AwaitingConnect,
    /// The client's next AUTH packet.
    AwaitingAuth(Box<ConnectRequest>),
    /// The result of the login, and the verdict of a connection router if there is one.
    AwaitingLogin(Box<ConnectRequest>),
    /// The engine's reply that it has attached the client's session.
    AwaitingSession(Box<ConnectRequest>),
    /// Packets and events, until DISCONNECT or a fault.
    Connected(Box<Session>),
    /// Nothing: the connection is closed.
    Closed,
}

impl Connection {
    /// A connection that has just been accepted. `seed` must be unpredictable: it is used to generate client ids.
    pub fn new(options: Arc<Options>, id: ConnectionId, seed: u64) -> Self {
        Self {
            options,
            id,
            seed,
            state: State::AwaitingConnect,
            keep_alive: None,
            topology: None,
            sends_hints: true,
            routing: Routing::Off,
            password_guard: None,
            login_expiry: None,
            blocked: false,
            stalled: false,
            download: None,
            holdback: Holdback::default(),
            unread: 0,
        }
    }

    fn version(&self) -> Option<Version> {
        match &self.state {
            State::AwaitingConnect | State::Closed => None,
            State::AwaitingAuth(request)
            | State::AwaitingLogin(request)
            | State::AwaitingSession(request) => Some(request.version),
            State::Connected(session) => Some(session.version),
        }
    }

    fn limits(&self) -> Limits {
        let packet = self.options.packet_limit();
        match &self.state {
            State::Connected(_) => Limits { packet },
            _ => Limits {
                packet: packet.min(Limits::BEFORE_LOGIN.packet),
            },
        }
    }

    fn read(&mut self, now: Now, input: &mut BytesMut, out: &mut Outbound) -> Result<(), Fault> {
        loop {
            match &self.state {
                State::AwaitingConnect | State::AwaitingAuth(_) => {}
                State::Connected(session) if session.is_full() => return Ok(()),
                State::Connected(session) if session.upload.is_some() => {
                    if input.is_empty() || self.must_wait() {
                        return Ok(());
                    }
                    self.payload(input, out);
                    continue;
                }
                State::Connected(_) => {}
                State::AwaitingLogin(_) | State::AwaitingSession(_) => return Ok(()),
                State::Closed => {
                    input.clear();
                    return Ok(());
                }
            }
            let Some(frame) = Frame::begin(input, self.version(), self.limits())? else {
                return Ok(());
            };
            let is_publish = frame.kind == Kind::Publish;
            if !is_publish {
                check_buffered_size(frame.length)?;
            }
            if is_publish && frame.length > Upload::LARGE && !self.must_wait() {
                match self.large(now, frame, input, out)? {
                    Arrival::Whole => {}
                    Arrival::Streamed => continue,
                    Arrival::HeadIncomplete => return Ok(()),
                }
            }
            if frame.length > input.len() || (is_publish && self.must_wait()) {
                return Ok(());
            }
            if frame.length >= Packet::SHARED {
                let whole = input.split_to(frame.length).freeze();
                self.packet(now, frame, &whole, Some(&whole), out)?;
            } else {
                let result = self.packet(now, frame, input, None, out);
                input.advance(frame.length);
                result?;
            }
        }
    }

    /// Called before a PUBLISH is read. Pauses reading and returns `true` if producers are blocked.
    fn must_wait(&mut self) -> bool {
        self.stalled |= self.blocked;
        self.blocked
    }

    /// Reads the head of a large PUBLISH, and starts an upload if the payload itself is large.
    fn large(
        &mut self,
        now: Now,
        frame: Frame,
        input: &mut BytesMut,
        out: &mut Outbound,
    ) -> Result<Arrival, Fault> {
        let State::Connected(session) = &mut self.state else {
            return Ok(Arrival::Whole);
        };
        if let Some(head) = Publish::head_length(frame, input, session.version) {
            check_buffered_size(head)?;
        }
        let Some((publish, head)) = Publish::head(frame, input, session.version)? else {
            return Ok(Arrival::HeadIncomplete);
        };
        let payload = frame.length - head;
        if payload <= Upload::LARGE {
            return Ok(Arrival::Whole);
        }
        session.publish_large(now, &publish, payload, out)?;
        input.advance(head);
        Ok(Arrival::Streamed)
    }

    fn payload(&mut self, input: &mut BytesMut, out: &mut Outbound) {
        if let State::Connected(session) = &mut self.state {
            session.receive_payload(input, out);
        }
    }

    fn packet(
        &mut self,
        now: Now,
        frame: Frame,
        bytes: &[u8],
        whole: Option<&Bytes>,
        out: &mut Outbound,
    ) -> Result<(), Fault> {
        let Some(version) = self.version() else {
            return self.connect(now, frame, &bytes[frame.header..frame.length], out);
        };
        let repaired;
        let packet = match Packet::read(frame, bytes, whole, version) {
            Err(malformed) if version < Version::V5 => {
                repaired =
                    codec::repaired(frame, &bytes[frame.header..frame.length]).ok_or(malformed)?;
                Packet::read(repaired.0, &repaired.1, None, version)?
            }
            read => read?,
        };
        let State::Connected(session) = &mut self.state else {
            return self.packet_before_connack(&packet, out);
        };
        match packet {
            Packet::Publish(publish) => session.publish(now, &publish, out)?,
            Packet::PubAck(ack) => session.acknowledged(&ack, out)?,
            Packet::PubRec(ack) => session.received(&ack, out)?,
            Packet::PubRel(ack) => session.released(&ack, out),
            Packet::PubComp(ack) => session.completed(&ack, out)?,
            Packet::Subscribe(subscribe) => {
                let properties =
                    codec::Subscribe::properties(&bytes[frame.header..frame.length], version);
                session.subscribe(&subscribe, properties, out);
            }
            Packet::Unsubscribe(unsubscribe) => session.unsubscribe(&unsubscribe, out),
            Packet::PingReq => codec::ping_response(out.bytes.head()),
            Packet::Disconnect(disconnect) => return self.disconnect(&disconnect, out),
            Packet::Auth(auth) => return self.reauthenticate(auth, out),
        }
        session.flush(out);
        Ok(())
    }

    fn disconnect(&mut self, disconnect: &Disconnect, out: &mut Outbound) -> Result<(), Fault> {
        if let State::Connected(session) = &self.state {
            session.disconnect(disconnect, out)?;
        }
        self.state = State::Closed;
        self.download = None;
        self.holdback.clear();
        out.close = Some(Close::Orderly);
        Ok(())
    }

    pub(crate) fn handle_event(&mut self, now: Now, event: Event, out: &mut Outbound) {
        match event {
            Event::LoggedIn(RENEWAL, identity) => self.renewed(Some(&identity), out),
            Event::Refused(Some(RENEWAL), _) => self.renewed(None, out),
            Event::LoggedIn(_, identity) => {
                if let Some(identity) = self.routing.admit(identity) {
                    self.logged_in(identity, out);
                }
            }
            Event::Attached(_, attached) => self.attached(now, &attached, out),
            Event::Done(ticket) => {
                if let State::Connected(session) = &mut self.state {
                    session.done(ticket, out);
                }
            }
            Event::Refused(ticket, refusal) => self.refused(ticket, &refusal, out),
            Event::Deliver(delivery) => self.deliver(now, delivery, out),
            Event::Blocked(_) => self.blocked = true,
            Event::Unblocked => {
                self.blocked = false;
                self.stalled = false;
            }
            Event::TakenOver => {
                let what =
                    "session taken over: another connection has connected with the same client id";
                self.fail(&Fault::refused(Reason::SessionTakenOver, what), out);
            }
            Event::Detached(consumer, refusal) => {
                if let State::Connected(session) = &mut self.state
                    && let Some(fault) = session.detached(consumer, &refusal)
                {
                    self.fail(&fault, out);
                }
            }
            Event::Topology(topology) => self.topology = Some(topology),
            Event::Dismissed(why) => {
                self.fail(&Fault::refused(Reason::AdministrativeAction, why), out);
            }
            Event::Stopping => {
                let what = "the broker is stopping";
                let reason = match self.redirect_target() {
                    Some(_) => Reason::UseAnotherServer,
                    None => Reason::ServerShuttingDown,
                };
                self.fail(&self.outage(reason, what), out);
            }
            Event::Window(download, window) => self.window(now, download, window, out),
            Event::DownloadFailed(download) => self.download_failed(now, download, out),
            Event::Uploaded(upload, bytes) => {
                if let State::Connected(session) = &mut self.state {
                    session.uploaded(upload, bytes);
                }
            }
            // MQTT issues no queries.
            Event::Answer(..)
            | Event::Temporary(_)
            | Event::Concluded(_)
            | Event::ScaledDown(_)
            | Event::ScaleDownGroups(_)
            | Event::Run(_)
            | Event::OtherBrokers(_)
            | Event::Outgoing(_) => {}
        }
    }

    fn refused(&mut self, ticket: Option<Ticket>, refusal: &Refusal, out: &mut Outbound) {
        let fault = match &mut self.state {
            State::Connected(session) => session.refused(ticket, refusal, out),
            State::Closed => None,
            // Enhanced authentication failed, so "bad user name or password" does not apply.
            State::AwaitingLogin(request)
                if request.method().is_some()
                    && matches!(refusal, Refusal::NotAuthenticated { .. }) =>
            {
                let what = "enhanced authentication failed";
                Some(Fault::refused(Reason::NotAuthorized, what))
            }
            _ if matches!(refusal, Refusal::Stopping | Refusal::StorageFailure) => {
                Some(self.outage(refusal::of_connect(refusal), &refusal.to_string()))
            }
            _ => {
                let reason = refusal::of_connect(refusal);
                Some(Fault::refused(reason, refusal.to_string()))
            }
        };
        if let Some(fault) = fault {
            self.fail(&fault, out);
        }
    }

    /// Sends the reason, if the version has a packet for it, and closes. In the middle of a large PUBLISH nothing is sent,
    /// because the client would read it as payload.
    pub(crate) fn fail(&mut self, fault: &Fault, out: &mut Outbound) {
        let text = fault.clause.is_none().then_some(&*fault.detail);
        let is_mid_packet = self.is_mid_frame();
        let target = self.redirect_target().cloned();
        let server = target
            .as_deref()
            .filter(|_| fault.reason == Some(Reason::UseAnotherServer));
        match (mem::replace(&mut self.state, State::Closed), fault.reason) {
            (State::Closed, _) => return,
            _ if is_mid_packet => {}
            (
                State::AwaitingAuth(request)
                | State::AwaitingLogin(request)
                | State::AwaitingSession(request),
                Some(reason),
            ) if request.version == Version::V5 || fault.clause.is_none() => {
                request.reject(reason, text, server, out.bytes.head());
            }
            (State::Connected(session), Some(reason)) if session.version == Version::V5 => {
                let size = session.limits.packet_max;
                codec::disconnect(reason, text, server, size, out.bytes.head());
            }
            _ => {}
        }
        self.stalled = false;
        self.download = None;
        self.holdback.clear();
        out.close = Some(fault.close());
    }
}

/// Limits the part of a packet that must be in memory before it can be processed.
fn check_buffered_size(bytes: usize) -> Result<(), Fault> {
    if bytes <= Packet::HELD_MAX {
        return Ok(());
    }
    let what = "packet exceeds the limit of 4 MiB for everything but the payload";
    Err(Fault::refused(Reason::QuotaExceeded, what))
}

impl protocol::Connection for Connection {
    fn receive(
        &mut self,
        now: Now,
        input: &mut BytesMut,
        out: &mut Outbound,
    ) -> Result<(), PeerViolation> {
        if let Some(keep_alive) = &mut self.keep_alive
            && input.len() > self.unread
        {
            keep_alive.received(now);
        }
        let result = self.buffering_output(out, |it, out| it.read(now, input, out));
        if let Err(fault) = &result {
            self.fail(fault, out);
        }
        if matches!(self.state, State::Closed) {
            input.clear();
        }
        self.unread = input.len();
        match result {
            Err(fault) => fault.as_violation().map_or(Ok(()), Err),
            Ok(()) => Ok(()),
        }
    }

    fn event(&mut self, now: Now, event: Event, out: &mut Outbound) {
        let paused = self.paused();
        if let Some(event) = self.defer_event(event) {
            if matches!(event, Event::Window(..) | Event::DownloadFailed(_)) {
                self.handle_event(now, event, out);
            } else {
                self.buffering_output(out, |it, out| it.handle_event(now, event, out));
            }
        }
        // The time during which the socket was not read does not count against the keep-alive.
        if paused
            && !self.paused()
            && let Some(keep_alive) = &mut self.keep_alive
        {
            keep_alive.received(now);
        }
    }

    fn deadline(&self) -> Option<Instant> {
        let keep_alive = match self.state {
            State::Closed => return None,
            State::Connected(_) if !self.paused() => self.keep_alive.and_then(|it| it.deadline()),
            _ => None,
        };
        LoginExpiry::before(self.login_expiry.as_deref(), keep_alive)
    }

    fn expire(&mut self, now: Now, out: &mut Outbound) {
        if let Some(expiry) = self.login_expiry.take_if(|it| it.is_due(now)) {
            // CONNACK has no code for the end of a connection's time.
            let reason = match self.state {
                State::Connected(_) => Reason::MaximumConnectTime,
                _ => Reason::NotAuthorized,
            };
            self.fail(&Fault::refused(reason, LoginExpiry::TEXT), out);
            out.close = Some(expiry.close());
            return;
        }
        let overdue = |keep_alive: KeepAlive| keep_alive.is_overdue(now);
        if !self.paused() && self.keep_alive.is_some_and(overdue) {
            let what =
                "keep-alive timeout: no packet received for 1.5 times the keep-alive interval";
            self.fail(&Fault::refused(Reason::KeepAliveTimeout, what), out);
        }
    }

    fn keep_alive(&mut self, now: Now, _: &mut Outbound) {
        if let Some(keep_alive) = &mut self.keep_alive {
            keep_alive.received(now);
        }
    }

    fn login_proof(&self) -> Proof {
        match &self.state {
            State::AwaitingLogin(request) if request.token.is_some() => Proof::Bearer,
            State::Connected(session) if session.token.is_some() => Proof::Bearer,
            _ => Proof::Ordinary,
        }
    }

    fn limit_login(&mut self, expiry: Option<Box<LoginExpiry>>) {
        if let State::Connected(session) = &mut self.state
            && let Some(token) = &mut session.token
        {
            token.next_expiry = expiry;
        } else {
            self.login_expiry = expiry;
        }
    }

    fn guard_passwords(&mut self, guard: Box<dyn PasswordGuard>) {
        self.password_guard = Some(guard);
    }

    fn routable(&mut self) -> Option<&mut dyn Routable> {
        Some(self)
    }

    fn paused(&self) -> bool {
        match &self.state {
            State::AwaitingConnect | State::AwaitingAuth(_) => false,
            State::Connected(session) => {
                self.stalled || session.is_full() || self.holdback.is_full()
            }
            State::AwaitingLogin(_) | State::AwaitingSession(_) | State::Closed => true,
        }
    }
}
