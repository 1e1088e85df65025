// SPDX-License-Identifier: Apache-2.0
//! The state machine of one STOMP connection: dispatches frames and engine events by state.

use std::mem;
use std::sync::Arc;

use bytes::{BufMut, BytesMut};
use hind_model::event::{Event, Refusal};
use hind_model::id::{ConnectionId, Ticket};
use hind_model::protocol::{self, Close, Download, Holdback, HoldsBack, Outbound, PeerViolation};
use hind_model::security::login::LoginExpiry;
use hind_model::security::user::Identity;
use hind_model::time::{Instant, Now};
use hind_model::topology::Topology;

use crate::codec::{ClientCommand, Decoder, Found, Limits, Version};
use crate::failover;
use crate::fault::Fault;
use crate::handshake::{self, ConnectRequest};
use crate::heart_beat::HeartBeat;
use crate::options::Options;
use crate::session::{Session, UNREPORTED};

/// One STOMP connection.
///
/// Bytes and events go in, bytes and commands come out; see [`protocol::Connection`] for the contract. After an ERROR frame
/// the connection always closes [1.2 §ERROR].
///
/// While the broker blocks producers, frames are processed up to the first SEND, and then reading pauses. A client that only
/// consumes can thus keep acknowledging, which frees space. A client that also has subscriptions is read somewhat further,
/// and its SENDs are deferred.
///
/// No other bytes may appear inside a large MESSAGE while it is being sent: later deliveries are deferred, receipts are
/// buffered, and heart-beats are skipped. A failure at that time closes the connection without an ERROR, which the client
/// would read as body. Reading pauses while the buffer of receipts is full.
///
/// *Limits*: [`Limits`] for each frame. Subscriptions, transactions and pending receipts are bounded for each connection, and
/// deliveries in flight by each consumer's window.
#[derive(Debug)]
pub struct Connection {
    options: Arc<Options>,
    id: ConnectionId,
    decoder: Decoder,
    pub(crate) state: State,
    pub(crate) heart_beat: Option<HeartBeat>,
    /// Which broker of the node is active, if the node has more than one.
    topology: Option<Arc<Topology>>,
    /// See [`Self::with_hints`].
    sends_hints: bool,
    login_expiry: Option<Box<LoginExpiry>>,
    /// The broker blocks producers.
    blocked: bool,
    /// Reading has paused at a decoded frame until producers are unblocked.
    stalled: bool,
    /// The MESSAGE whose body comes from a file.
    pub(crate) download: Option<Download>,
    pub(crate) holdback: Holdback,
    /// Bytes left in the input by the last call. Only more input than that resets the TTL.
    unread: usize,
}

/// What the connection waits for.
#[derive(Debug)]
pub(crate) enum State {
    /// The CONNECT or STOMP frame. Any other frame is a violation.
    AwaitingConnect,
    /// The result of the login.
    AwaitingLogin(Box<ConnectRequest>),
    /// Frames and events, until DISCONNECT or a fault.
    Connected(Box<Session>),
    /// After DISCONNECT: the engine's replies to the earlier frames.
    AwaitingLastReplies(Box<Session>),
    /// Nothing: the connection is closed.
    Closed,
}

impl Connection {
    /// A connection that has just been accepted.
    pub fn new(options: Arc<Options>, id: ConnectionId) -> Self {
        Self {
            options,
            id,
            decoder: Decoder::new(),
            state: State::AwaitingConnect,
            heart_beat: None,
            topology: None,
            sends_hints: true,
            login_expiry: None,
            blocked: false,
            stalled: false,
            download: None,
            holdback: Holdback::default(),
            unread: 0,
        }
    }

    /// Without hints, a broker that stops or is passive closes the connection with no ERROR frame, as Artemis does.
    #[doc(hidden)]
    #[must_use]
    pub fn with_hints(mut self, sends_hints: bool) -> Self {
        self.sends_hints = sends_hints;
        self
    }

    /// Applies `stompInitialMaxFrameSize` and `stompMaxFrameSize`, in bytes. The other [`Limits`] still hold.
    #[doc(hidden)]
    #[must_use]
    pub fn with_frame_sizes(mut self, initial: usize, later: usize) -> Self {
        self.decoder.limit_frames(initial, later);
        self
    }

    fn read(
        &mut self,
        now: Now,
        input: &mut BytesMut,
        out: &mut Outbound,
    ) -> Result<(), PeerViolation> {
        loop {
            match &self.state {
                State::AwaitingConnect => {}
                State::AwaitingLogin(_) => return Ok(()),
                State::Connected(_) if self.paused_by_session() => return Ok(()),
                State::Connected(_) => {}
                State::AwaitingLastReplies(_) | State::Closed => {
                    input.clear();
                    return Ok(());
                }
            }
            match self.decoder.poll(input) {
                Ok(Found::Frame) => {}
                Ok(Found::Nothing) => return Ok(()),
                Ok(found) => {
                    self.body(found, out);
                    continue;
                }
                Err(malformed) => return self.fail_frame(&malformed.into(), out),
            }
            if self.must_wait() {
                self.stalled = true;
                return Ok(());
            }
            if let Err(fault) = self.frame(now, out) {
                return self.fail_frame(&fault, out);
            }
        }
    }

    /// Handles the next part, or the end, of a streamed body.
    fn body(&mut self, found: Found, out: &mut Outbound) {
        if let State::Connected(session) = &mut self.state {
            match found {
                Found::Part(part) => session.body_part(part, out),
                Found::End => session.body_end(out),
                Found::Frame | Found::Nothing => {}
            }
        }
    }

    /// Whether the session pauses reading: it is full, or a large body is arriving while producers are blocked.
    fn paused_by_session(&self) -> bool {
        match &self.state {
            State::Connected(session) => {
                session.is_full() || (self.blocked && session.is_uploading())
            }
            _ => false,
        }
    }

    /// Whether the decoded frame must wait until producers are unblocked, because it can be neither processed nor deferred.
    fn must_wait(&self) -> bool {
        let State::Connected(session) = &self.state else {
            return false;
        };
        let has_capacity = || session.deferred.has_capacity(self.decoder.frame_size());
        self.blocked
            && match self.decoder.command() {
                ClientCommand::Send => {
                    self.decoder.body_follows() || !session.has_subscriptions() || !has_capacity()
                }
                ClientCommand::Subscribe => !session.deferred.is_empty() && !has_capacity(),
                ClientCommand::Disconnect => !session.deferred.is_empty(),
                _ => false,
            }
    }

    fn frame(&mut self, now: Now, out: &mut Outbound) -> Result<(), Fault> {
        let frame = self.decoder.take();
        match &mut self.state {
            State::AwaitingConnect => {
                failover::check_active(self.topology.as_deref())?;
                self.state = State::AwaitingLogin(Box::new(handshake::begin(&frame, out)?));
            }
            State::Connected(session) => {
                let is_last = frame.command == ClientCommand::Disconnect;
                session.frame(now, frame, out)?;
                if is_last {
                    self.begin_disconnect(out);
                }
            }
            State::AwaitingLogin(_) | State::AwaitingLastReplies(_) | State::Closed => {}
        }
        Ok(())
    }

    fn logged_in(&mut self, now: Now, identity: Identity, out: &mut Outbound) {
        match mem::replace(&mut self.state, State::Closed) {
            State::AwaitingLogin(mut request) => {
                let session_name = format!("{:08x}", self.id.0 & u64::from(u32::MAX));
                let head = out.bytes.head();
                self.heart_beat = Some(request.accept(&self.options, &session_name, now, head));
                self.decoder.agree(request.version, limits(&self.options));
                let mut session = Session::open(
                    Arc::clone(&self.options),
                    request.version,
                    identity,
                    request.client_id.take(),
                    first_message_id(now, self.id),
                    out,
                );
                if self.blocked {
                    session.deferred.begin();
                }
                self.state = State::Connected(Box::new(session));
            }
            other => self.state = other,
        }
    }

    fn done(&mut self, ticket: Ticket, out: &mut Outbound) {
        if let State::Connected(session) | State::AwaitingLastReplies(session) = &mut self.state {
            session.done(ticket, out);
        }
        self.close_if_drained(out);
    }

    fn refused(&mut self, ticket: Option<Ticket>, refusal: &Refusal, out: &mut Outbound) {
        let (fault, receipt) = match &mut self.state {
            State::AwaitingLogin(_) => (crate::refusal::fault(refusal), None),
            State::Connected(session) | State::AwaitingLastReplies(session) => {
                if let Some(ticket) = ticket.filter(|it| session.is_already_deleted(*it, refusal)) {
                    return self.done(ticket, out);
                }
                session.refused(ticket, refusal)
            }
            State::AwaitingConnect | State::Closed => return,
        };
        self.fail(&fault, receipt.as_deref(), out);
    }

    fn begin_disconnect(&mut self, out: &mut Outbound) {
        if let State::Connected(session) = mem::replace(&mut self.state, State::Closed) {
            self.state = State::AwaitingLastReplies(session);
        }
        self.close_if_drained(out);
    }

    pub(crate) fn close_if_drained(&mut self, out: &mut Outbound) {
        // The last receipts are sent only after a large MESSAGE has ended.
        if !self.is_mid_frame()
            && matches!(&self.state, State::AwaitingLastReplies(session) if session.is_drained())
        {
            self.state = State::Closed;
            out.close = Some(Close::Orderly);
        }
    }

    /// Closes the connection because of the frame that was just read.
    fn fail_frame(&mut self, fault: &Fault, out: &mut Outbound) -> Result<(), PeerViolation> {
        let receipt = self.decoder.receipt().map(str::to_owned);
        // The deferred frames before it were valid, so they are still processed.
        self.release(out);
        self.fail(fault, receipt.as_deref(), out);
        fault.as_violation().map_or(Ok(()), Err)
    }

    pub(crate) fn fail(&mut self, fault: &Fault, receipt: Option<&str>, out: &mut Outbound) {
        if matches!(self.state, State::Closed) {
            return;
        }
        if !self.is_mid_frame() && (self.sends_hints || !fault.is_outage) {
            fault.write(receipt, self.version(), out);
        }
        self.state = State::Closed;
        self.stalled = false;
        self.decoder = Decoder::new();
        self.download = None;
        self.holdback.clear();
        out.close = Some(Close::Refused(fault.reason()));
    }

    fn version(&self) -> Version {
        match &self.state {
            State::Connected(session) | State::AwaitingLastReplies(session) => session.version,
            State::AwaitingLogin(request) => request.version,
            State::AwaitingConnect | State::Closed => Version::V1_0,
        }
    }

    /// The stalled frame is in the decoder, so it is processed here: the host calls `receive` again only if input is left.
    fn unblocked(&mut self, now: Now, out: &mut Outbound) {
        self.blocked = false;
        self.release(out);
        if mem::take(&mut self.stalled)
            && let Err(fault) = self.frame(now, out)
        {
            // The fault closes the connection; an event has no violation to return.
            let _ = self.fail_frame(&fault, out);
        }
    }

    fn blocked(&mut self) {
        self.blocked = true;
        if let State::Connected(session) = &mut self.state {
            session.deferred.begin();
        }
    }

    /// Issues the deferred commands.
    fn release(&mut self, out: &mut Outbound) {
        if let State::Connected(session) = &mut self.state {
            out.commands.append(&mut session.deferred.end());
        }
    }

    pub(crate) fn handle_event(&mut self, now: Now, event: Event, out: &mut Outbound) {
        match event {
            Event::LoggedIn(_, identity) => self.logged_in(now, identity, out),
            Event::Done(ticket) => self.done(ticket, out),
            Event::Refused(ticket, refusal) => self.refused(ticket, &refusal, out),
            Event::Deliver(delivery) => self.deliver(delivery, out),
            Event::Uploaded(id, bytes) => {
                if let State::Connected(session) = &mut self.state {
                    session.uploaded(id, bytes);
                }
            }
            Event::Window(download, window) => self.window(now, download, window, out),
            Event::DownloadFailed(download) => self.download_failed(now, download, out),
            Event::Blocked(_) => self.blocked(),
            Event::Unblocked => self.unblocked(now, out),
            Event::Detached(consumer, refusal) => {
                if let State::Connected(session) = &mut self.state
                    && let Some(fault) = session.detached(consumer, &refusal)
                {
                    self.fail(&fault, None, out);
                }
            }
            // STOMP has no stored client sessions and issues no queries.
            Event::Answer(..)
            | Event::Attached(..)
            | Event::TakenOver
            | Event::Temporary(_)
            | Event::Concluded(_)
            | Event::ScaledDown(_)
            | Event::ScaleDownGroups(_)
            | Event::Run(_)
            | Event::OtherBrokers(_)
            | Event::Outgoing(_) => {}
            Event::Topology(topology) => self.topology = Some(topology),
            Event::Dismissed(why) => self.fail(&Fault::refused(why), None, out),
            Event::Stopping => self.fail(&failover::stopping(self.topology.as_deref()), None, out),
        }
    }

    /// Whether the connection TTL applies. It does not while reading is paused, except that a client that has sent DISCONNECT
    /// must keep reading a large MESSAGE that has begun.
    fn enforces_ttl(&self) -> bool {
        let is_disconnecting = matches!(self.state, State::AwaitingLastReplies(_));
        !protocol::Connection::paused(self) || (is_disconnecting && self.is_mid_frame())
    }

    fn note_sent(&mut self, now: Now, before: usize, out: &Outbound) {
        if let Some(heart_beat) = &mut self.heart_beat
            && out.bytes.len() > before
        {
            heart_beat.sent(now);
        }
    }
}

/// The frame limits after the login.
fn limits(options: &Options) -> Limits {
    let size = |bytes: u64| usize::try_from(bytes).unwrap_or(usize::MAX);
    let most = size(options.body_bytes_max);
    let limits = Limits::after_login(size(options.small_body_bytes_max).min(most));
    match options.large_message_bytes_min {
        Some(from) => limits.streaming(size(from), most),
        None => limits,
    }
}

impl protocol::Connection for Connection {
    fn receive(
        &mut self,
        now: Now,
        input: &mut BytesMut,
        out: &mut Outbound,
    ) -> Result<(), PeerViolation> {
        let sent = out.bytes.len();
        if let Some(heart_beat) = &mut self.heart_beat
            && input.len() > self.unread
        {
            heart_beat.received(now);
        }
        let result = self.buffering_output(out, |it, out| it.read(now, input, out));
        if matches!(self.state, State::Closed) {
            input.clear();
        }
        self.unread = input.len();
        self.note_sent(now, sent, out);
        result
    }

    fn event(&mut self, now: Now, event: Event, out: &mut Outbound) {
        if let Event::Done(Ticket(ticket)) | Event::Refused(Some(Ticket(ticket)), _) = event
            && ticket & UNREPORTED != 0
        {
            return;
        }
        let (sent, was_enforced) = (out.bytes.len(), self.enforces_ttl());
        if self.must_defer(&event) {
            self.holdback.defer(event);
        } else if matches!(event, Event::Window(..) | Event::DownloadFailed(_)) {
            self.handle_event(now, event, out);
        } else {
            self.buffering_output(out, |it, out| it.handle_event(now, event, out));
        }
        self.note_sent(now, sent, out);
        // The time during which the TTL did not apply does not count against it.
        if !was_enforced
            && self.enforces_ttl()
            && let Some(heart_beat) = &mut self.heart_beat
        {
            heart_beat.received(now);
        }
    }

    fn deadline(&self) -> Option<Instant> {
        match self.state {
            State::Closed => None,
            _ => {
                let heart_beat = self.heart_beat.as_ref();
                let own = heart_beat.and_then(|it| it.deadline(self.enforces_ttl()));
                LoginExpiry::before(self.login_expiry.as_deref(), own)
            }
        }
    }

    fn expire(&mut self, now: Now, out: &mut Outbound) {
        if let Some(expiry) = self.login_expiry.take_if(|it| it.is_due(now)) {
            self.fail(&Fault::refused(LoginExpiry::TEXT), None, out);
            out.close = Some(expiry.close());
            return;
        }
        let (is_mid_frame, enforces_ttl) = (self.is_mid_frame(), self.enforces_ttl());
        let Some(heart_beat) = &mut self.heart_beat else {
            return;
        };
        if heart_beat.must_beat(now) && !matches!(self.state, State::Closed) {
            if !is_mid_frame {
                out.bytes.head().put_u8(b'\n');
            }
            heart_beat.sent(now);
        }
        if let Some(ttl) = heart_beat.overdue(now)
            && enforces_ttl
        {
            let fault = Fault::refused(format!(
                "AMQ229014: Did not receive data within the {}ms connection TTL. The connection will now be closed.",
                ttl.as_millis()
            ));
            self.fail(&fault, None, out);
        }
    }

    fn keep_alive(&mut self, now: Now, _: &mut Outbound) {
        if let Some(heart_beat) = &mut self.heart_beat {
            heart_beat.received(now);
        }
    }

    fn login_client_id(&self) -> Option<&str> {
        match &self.state {
            State::AwaitingLogin(request) => request.client_id.as_deref(),
            _ => None,
        }
    }

    fn limit_login(&mut self, expiry: Option<Box<LoginExpiry>>) {
        self.login_expiry = expiry;
    }

    fn paused(&self) -> bool {
        match &self.state {
            State::AwaitingConnect => false,
            State::Connected(_) => {
                self.stalled || self.paused_by_session() || self.holdback.is_full()
            }
            State::AwaitingLogin(_) | State::AwaitingLastReplies(_) | State::Closed => true,
        }
    }
}

/// The base of a connection's `amqMessageId`s. Its range is unique over all connections and runs of the broker.
fn first_message_id(now: Now, connection: ConnectionId) -> u128 {
    u128::from(now.wall) << 64 | u128::from(connection.0 & u64::from(u32::MAX)) << 32
}
