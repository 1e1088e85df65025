// SPDX-License-Identifier: Apache-2.0
//! The machine of one connection: what it waits for, and who deals with what arrives.

use std::collections::VecDeque;
use std::mem;
use std::sync::Arc;

use bytes::{BufMut, BytesMut};
use hind_model::event::{Event, Refusal};
use hind_model::id::{ConnectionId, Ticket};
use hind_model::protocol::{self, Close, Download, Outbound, PeerViolation, Segments};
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
/// Bytes and events go in, bytes and commands come out; see [`protocol::Connection`] for the contract. An ERROR frame is
/// always the last one, and always followed by the wish to close [1.2 §ERROR].
///
/// While the broker blocks producers, everything is read and done up to the first SEND: a client that only consumes can
/// go on acknowledging, which is what makes room. One that sends and consumes is read somewhat further, its SENDs waiting
/// in the session. Then the connection is paused.
///
/// While a large MESSAGE goes out window by window, nothing else may stand inside its frame: other messages wait in
/// `waiting`, in order, receipts in `aside`, and no heart-beat is sent. A connection that has to be given up then ends
/// without an ERROR, which would be taken for a part of the body.
///
/// *Limits*: [`Limits`] per frame; subscriptions, transactions and unanswered receipts are bounded per connection, what
/// is under way to a consumer by its window.
#[derive(Debug)]
pub struct Connection {
    options: Arc<Options>,
    id: ConnectionId,
    decoder: Decoder,
    pub(crate) state: State,
    pub(crate) heart_beat: Option<HeartBeat>,
    /// Where the node is served, if it has more than one broker.
    topology: Option<Arc<Topology>>,
    /// The broker blocks producers.
    blocked: bool,
    /// A SEND waits for that to end, and nothing behind it is read.
    stalled: bool,
    /// The MESSAGE whose body comes from a file.
    pub(crate) download: Option<Download>,
    /// Deliveries and bad news that came while it goes out. Bounded by the credit of the consumers.
    pub(crate) waiting: VecDeque<Event>,
    /// What is to be said when the frame that goes out has ended.
    pub(crate) buffered_output: Segments,
    /// What was left in the input: more than that is something heard.
    unread: usize,
}

/// What the connection waits for.
#[derive(Debug)]
pub(crate) enum State {
    /// The first frame; ended by CONNECT, or by anything else as a violation.
    AwaitingConnect,
    /// The login modules' answer.
    AwaitingLogin(Box<ConnectRequest>),
    /// Frames and events, until DISCONNECT or a fault.
    Connected(Box<Session>),
    /// After DISCONNECT: the answers to what came before it.
    AwaitingLastReplies(Box<Session>),
    /// Nothing any more.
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
            blocked: false,
            stalled: false,
            download: None,
            waiting: VecDeque::new(),
            buffered_output: Segments::default(),
            unread: 0,
        }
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

    /// More of the body of the last SEND.
    fn body(&mut self, found: Found, out: &mut Outbound) {
        if let State::Connected(session) = &mut self.state {
            match found {
                Found::Part(part) => session.body_part(part, out),
                Found::End => session.body_end(out),
                Found::Frame | Found::Nothing => {}
            }
        }
    }

    /// Nothing is read because of what is under way: too much is unanswered, or a body arrives while producers wait.
    fn paused_by_session(&self) -> bool {
        match &self.state {
            State::Connected(session) => {
                session.is_full() || (self.blocked && session.is_uploading())
            }
            _ => false,
        }
    }

    /// Producers wait, and the frame that is next is a producer's that cannot be held, or comes after all of them.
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

    fn refused(&mut self, ticket: Option<Ticket>, refusal: &Refusal, out: &mut Outbound) {
        let (fault, receipt) = match &mut self.state {
            State::AwaitingLogin(_) => (crate::refusal::fault(refusal), None),
            State::Connected(session) | State::AwaitingLastReplies(session) => {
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
        // The last answers are said when the message that goes out has gone.
        if !self.is_mid_frame()
            && matches!(&self.state, State::AwaitingLastReplies(session) if session.is_drained())
        {
            self.state = State::Closed;
            out.close = Some(Close::Orderly);
        }
    }

    /// Gives up because of the frame that was just read.
    fn fail_frame(&mut self, fault: &Fault, out: &mut Outbound) -> Result<(), PeerViolation> {
        let receipt = self.decoder.receipt().map(str::to_owned);
        // What came before it was in order.
        self.release(out);
        self.fail(fault, receipt.as_deref(), out);
        fault.as_violation().map_or(Ok(()), Err)
    }

    pub(crate) fn fail(&mut self, fault: &Fault, receipt: Option<&str>, out: &mut Outbound) {
        if matches!(self.state, State::Closed) {
            return;
        }
        if !self.is_mid_frame() {
            fault.write(receipt, self.version(), out);
        }
        self.state = State::Closed;
        self.stalled = false;
        self.decoder = Decoder::new();
        self.download = None;
        self.waiting.clear();
        self.buffered_output = Segments::default();
        out.close = Some(Close::Refused(fault.reason()));
    }

    fn version(&self) -> Version {
        match &self.state {
            State::Connected(session) | State::AwaitingLastReplies(session) => session.version,
            State::AwaitingLogin(request) => request.version,
            State::AwaitingConnect | State::Closed => Version::V1_0,
        }
    }

    /// The SEND that waited is with the decoder, not in the input, so it is carried out here: the host offers the input
    /// again only if something is left in it.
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

    /// SENDs that waited are carried out, and what came behind them.
    fn release(&mut self, out: &mut Outbound) {
        if let State::Connected(session) = &mut self.state {
            out.commands.append(&mut session.deferred.end());
        }
    }

    pub(crate) fn handle_event(&mut self, now: Now, event: Event, out: &mut Outbound) {
        match event {
            Event::LoggedIn(_, identity) => self.logged_in(now, identity, out),
            Event::Done(ticket) => {
                if let State::Connected(session) | State::AwaitingLastReplies(session) =
                    &mut self.state
                {
                    session.done(ticket, out);
                }
                self.close_if_drained(out);
            }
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
            // Of client sessions, which STOMP has none of, and of questions it does not ask.
            Event::Answer(..) | Event::Attached(..) | Event::TakenOver => {}
            Event::Topology(topology) => self.topology = Some(topology),
            Event::Stopping => self.fail(&failover::stopping(self.topology.as_deref()), None, out),
        }
    }

    /// Whether a client that is silent is given up: not while it is not read, except that one that has said good-bye
    /// must go on taking the message that goes out.
    fn enforces_ttl(&self) -> bool {
        let is_disconnecting = matches!(self.state, State::AwaitingLastReplies(_));
        !protocol::Connection::paused(self) || (is_disconnecting && self.download.is_some())
    }

    fn note_sent(&mut self, now: Now, before: usize, out: &Outbound) {
        if let Some(heart_beat) = &mut self.heart_beat
            && out.bytes.len() > before
        {
            heart_beat.sent(now);
        }
    }
}

/// What a client may say once it is let in.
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
            self.waiting.push_back(event);
        } else if matches!(event, Event::Window(..) | Event::DownloadFailed(_)) {
            self.handle_event(now, event, out);
        } else {
            self.buffering_output(out, |it, out| it.handle_event(now, event, out));
        }
        self.note_sent(now, sent, out);
        // Nobody listened while the socket was not read, or expected a word of one that had said good-bye.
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
            _ => self.heart_beat.as_ref()?.deadline(self.enforces_ttl()),
        }
    }

    fn expire(&mut self, now: Now, out: &mut Outbound) {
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

    fn paused(&self) -> bool {
        match &self.state {
            State::AwaitingConnect => false,
            State::Connected(_) => self.stalled || self.paused_by_session(),
            State::AwaitingLogin(_) | State::AwaitingLastReplies(_) | State::Closed => true,
        }
    }
}

/// The number before the first `amqMessageId` of a connection: no other connection of this or an earlier run of the
/// broker counts through the same ones.
fn first_message_id(now: Now, connection: ConnectionId) -> u128 {
    u128::from(now.wall) << 64 | u128::from(connection.0 & u64::from(u32::MAX)) << 32
}
