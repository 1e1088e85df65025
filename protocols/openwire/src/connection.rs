// SPDX-License-Identifier: Apache-2.0
//! The state machine of one OpenWire connection: dispatches commands and engine events by state.

mod downloading;
mod routing;
mod uploading;

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_model::event::{Answer, Block, Event, Refusal};
use hind_model::id::Ticket;
use hind_model::protocol::routing::{Routable, Routing};
use hind_model::protocol::{self, Close, Holdback, HoldsBack, Outbound, PeerViolation};
use hind_model::security::login::{LoginExpiry, LoginStage};
use hind_model::security::user::Identity;
use hind_model::time::{Instant, Now};

use crate::advisory::temporary::TemporaryAdvisories;
use crate::client::Client;
use crate::codec::{
    Command, ConnectionInfo, Decoded, Decoder, Encoder, Header, Id, KeepAliveInfo, Limits,
    Throwable, WireFormatInfo,
};
use crate::context::Context;
use crate::download::Download;
use crate::failover::Failover;
use crate::handshake;
use crate::inactivity::InactivityMonitor;
use crate::options::Options;
use crate::refusal::{ILLEGAL_STATE, INVALID_CLIENT_ID, IO, SECURITY, throwable};
use crate::requests::{Purpose, Request, Requests};
use crate::ticket::LOGIN;
use crate::upload::Upload;

/// The longest frame, and the size of the marshalling cache, before the login; in bytes.
const ANONYMOUS_BYTES_MAX: usize = 64 * 1024;
/// The size of the marshalling cache after the login, in bytes.
const CACHE_BYTES_MAX: usize = 4 * 1024 * 1024;
/// How long the socket stays open after a refused `ConnectionInfo`. A `failover:` client would otherwise reconnect before its
/// application has seen the exception.
const REFUSAL_LINGER: Duration = Duration::from_secs(2);

/// One OpenWire connection.
///
/// Bytes and events go in, bytes and commands come out; see [`protocol::Connection`] for the contract. Every command that
/// requires a response gets one, unless the connection closes first. A refused command leaves the connection open; malformed
/// input closes it.
///
/// *Limits*: the size of a frame; the sessions, producers, consumers, transactions, pending requests and deferred sends of the
/// connection; and the deliveries in flight, by each consumer's prefetch size.
#[derive(Debug)]
pub struct Connection {
    options: Arc<Options>,
    decoder: Decoder,
    encoder: Encoder,
    requests: Requests,
    temporary: TemporaryAdvisories,
    state: State,
    inactivity: Option<InactivityMonitor>,
    failover: Failover,
    routing: Routing,
    login_expiry: Option<Box<LoginExpiry>>,
    /// Before a login, the client has sent a command that needs one. The marshalling cache may hold parts of it.
    has_skipped_login: bool,
    /// Why the broker blocks producers, if it does.
    block: Option<Block>,
    upload: Option<Box<Upload>>,
    download: Option<Box<Download>>,
    holdback: Holdback,
    /// A command that ends the client and waits for deferred sends. Reading pauses meanwhile.
    stalled: Option<Box<Command>>,
    /// Bytes left in the input by the last call. Only more input than that counts as activity.
    unread: usize,
}

/// What the connection waits for.
#[derive(Debug)]
enum State {
    /// The client's `WireFormatInfo`. Any other command is a violation.
    AwaitingWireFormat,
    /// A `ConnectionInfo`: the first, or the next after a pooled connection has removed its predecessor.
    AwaitingConnectionInfo,
    /// The result of the login, and the verdict of a connection router if there is one.
    AwaitingLogin(Box<ConnectionInfo>),
    /// The engine's verdict on the client id.
    AwaitingClientId(Box<Client>),
    /// Commands and events, until the client removes its connection.
    Connected(Box<Client>),
    /// After a refused `ConnectionInfo`: the client's close, or this moment. Holds the reason for the log.
    Refused(Instant, String),
    /// After `ShutdownInfo`: the engine's replies to the earlier commands.
    AwaitingLastReplies,
    /// Nothing: the connection is closed.
    Closed,
}

impl Connection {
    /// A connection that has just been accepted.
    pub fn new(options: Arc<Options>) -> Self {
        Self {
            options,
            decoder: Decoder::default(),
            encoder: Encoder::default(),
            requests: Requests::default(),
            temporary: TemporaryAdvisories::default(),
            state: State::AwaitingWireFormat,
            inactivity: None,
            failover: Failover::default(),
            routing: Routing::Off,
            login_expiry: None,
            has_skipped_login: false,
            block: None,
            upload: None,
            download: None,
            holdback: Holdback::default(),
            stalled: None,
            unread: 0,
        }
    }

    fn split<'a>(&'a mut self, now: Now, out: &'a mut Outbound) -> (&'a mut State, Context<'a>) {
        let cx = Context {
            now,
            options: &self.options,
            is_blocked: self.block.is_some(),
            encoder: &mut self.encoder,
            requests: &mut self.requests,
            temporary: &mut self.temporary,
            out,
        };
        (&mut self.state, cx)
    }

    fn limits(&self) -> Limits {
        match self.state {
            State::Connected(_) => Limits {
                buffered: usize::try_from(self.options.small_body_bytes_max).unwrap_or(usize::MAX),
                stream_from: (self.options.large_message_bytes_min)
                    .and_then(|bytes| usize::try_from(bytes).ok())
                    .unwrap_or(usize::MAX),
                cache: CACHE_BYTES_MAX,
            },
            _ => Limits {
                buffered: ANONYMOUS_BYTES_MAX,
                stream_from: usize::MAX,
                cache: match self.requests.has_been_used() {
                    true => CACHE_BYTES_MAX,
                    false => ANONYMOUS_BYTES_MAX,
                },
            },
        }
    }

    fn read(
        &mut self,
        now: Now,
        input: &mut BytesMut,
        out: &mut Outbound,
    ) -> Result<(), PeerViolation> {
        while !protocol::Connection::paused(self) && !self.has_filled_buffer(out) {
            match self.decoder.decode(input, self.limits()) {
                Ok(None) => break,
                Ok(Some(Decoded::Command(command))) => self.command(now, command, out)?,
                Ok(Some(Decoded::MessageStart {
                    message,
                    content_length,
                })) => {
                    self.start_upload(now, &message, content_length, out);
                }
                Ok(Some(Decoded::Content(part))) => self.continue_upload(&part, out),
                Ok(Some(Decoded::MessageEnd(message))) => self.end_upload(now, message, out),
                Err(malformed) => return Err(self.violation(now, malformed.to_string(), out)),
            }
        }
        Ok(())
    }

    fn command(
        &mut self,
        now: Now,
        command: Command,
        out: &mut Outbound,
    ) -> Result<(), PeerViolation> {
        if matches!(self.state, State::AwaitingConnectionInfo) {
            self.has_skipped_login |= needs_login(&command);
        }
        let (state, mut cx) = self.split(now, out);
        match (state, command) {
            (State::AwaitingWireFormat, Command::WireFormatInfo(info)) => {
                return match self.failover.is_passive() {
                    true => self.send_on(now, &info, out),
                    false => self.negotiate(now, &info, out),
                };
            }
            (State::AwaitingWireFormat, command) | (_, command @ Command::WireFormatInfo(_)) => {
                let detail = format!(
                    "unexpected {}: WireFormatInfo must come first, and only once",
                    command.name()
                );
                return Err(self.violation(now, detail, out));
            }
            (_, Command::KeepAliveInfo(info)) if info.header.response_required => {
                cx.send(&KeepAliveInfo::default());
            }
            (
                _,
                command @ (Command::Null
                | Command::KeepAliveInfo(_)
                | Command::ConnectionControl(_)
                | Command::FlushCommand(_)),
            ) => cx.respond(command.header()),
            (_, command) if ends_client(&command) => self.end_client(now, command, out),
            (State::AwaitingConnectionInfo, Command::ConnectionInfo(info)) => {
                self.connect(info, out);
            }
            (State::Connected(_), Command::Message(message)) if Upload::is_needed(&message) => {
                self.upload_whole(now, message, out);
            }
            (State::Connected(client), command) => {
                if let Some(close) = client.command(command, &mut cx) {
                    self.close(close, out);
                }
            }
            (_, command) if command.header().response_required => {
                let message = "The connection has not been registered.";
                cx.fail(command.header(), throwable(ILLEGAL_STATE, message));
            }
            // Late acknowledgements, or what a `failover:` client replays behind a refused ConnectionInfo.
            _ => {}
        }
        Ok(())
    }

    fn negotiate(
        &mut self,
        now: Now,
        info: &WireFormatInfo,
        out: &mut Outbound,
    ) -> Result<(), PeerViolation> {
        match handshake::negotiate(info, &mut self.split(now, out).1) {
            Ok(inactivity) => self.inactivity = inactivity,
            Err(malformed) => return Err(self.violation(now, malformed.to_string(), out)),
        }
        self.decoder = Decoder::new(self.encoder.format());
        self.state = State::AwaitingConnectionInfo;
        Ok(())
    }

    /// Handles a `ConnectionInfo`.
    fn connect(&mut self, info: ConnectionInfo, out: &mut Outbound) {
        out.login = Some(handshake::login(&info));
        self.failover.set_client(&info);
        self.state = State::AwaitingLogin(Box::new(info));
    }

    /// Closes a new connection to a passive broker, after naming the active one if it is known.
    ///
    /// Otherwise the wire format is not even negotiated, so that a `failover:` client counts the attempt as failed. It can miss
    /// a close that comes while it restores its state, and would then wait for ever. An announcement prevents that, because
    /// the client reads nothing after it until its state is restored.
    fn send_on(
        &mut self,
        now: Now,
        info: &WireFormatInfo,
        out: &mut Outbound,
    ) -> Result<(), PeerViolation> {
        if let Some(control) = self.failover.announcement(&self.options) {
            self.negotiate(now, info, out)?;
            self.split(now, out).1.send(&control);
        }
        self.close(Close::Refused("this broker is not active".to_owned()), out);
        Ok(())
    }

    /// Tells a connected client of a change in the addresses of the brokers.
    fn announce_brokers(&mut self, now: Now, out: &mut Outbound) {
        if matches!(self.state, State::Connected(_))
            && let Some(control) = self.failover.update(&self.options)
        {
            self.split(now, out).1.send(&control);
        }
    }

    fn logged_in(&mut self, now: Now, result: Result<Identity, Refusal>, out: &mut Outbound) {
        let (state, mut cx) = self.split(now, out);
        let State::AwaitingLogin(info) = state else {
            return;
        };
        let header = info.header;
        let client = result.map_err(Throwable::from);
        match client.and_then(|identity| Client::open(info, identity, &mut cx)) {
            Ok(client) => *state = State::AwaitingClientId(Box::new(client)),
            Err(exception) => *state = refuse(header, exception, &mut cx),
        }
    }

    /// Answers the `ConnectionInfo`, once the engine has granted or refused the client id.
    fn connected(&mut self, now: Now, request: Request, out: &mut Outbound) {
        let (state, mut cx) = self.split(now, out);
        *state = match (mem::replace(state, State::Closed), request.refusal) {
            (State::AwaitingClientId(mut client), None) => {
                cx.out.commands.extend(client.announcement.take());
                cx.respond(request.header);
                State::Connected(client)
            }
            (State::AwaitingClientId(client), Some(refusal)) => {
                client.close(Header::default(), &mut cx);
                let exception = match refusal {
                    Refusal::MetadataInUse(client_id) => {
                        let name = cx.options.name();
                        let message =
                            format_args!("Broker: {name} - Client: {client_id} already connected");
                        throwable(INVALID_CLIENT_ID, message)
                    }
                    other => other.into(),
                };
                refuse(request.header, exception, &mut cx)
            }
            (other, _) => other,
        };
        self.announce_brokers(now, out);
    }

    /// Handles a `ShutdownInfo`, or the `RemoveInfo` of the connection.
    fn end_client(&mut self, now: Now, command: Command, out: &mut Outbound) {
        let (state, mut cx) = self.split(now, out);
        let (next, last_delivered) = match &command {
            Command::RemoveInfo(info) => (State::AwaitingConnectionInfo, cx.last_delivered(info)),
            _ => (State::AwaitingLastReplies, None),
        };
        if let State::Connected(client) = state
            && !client.begin_close(last_delivered, &mut cx)
        {
            self.stalled = Some(Box::new(command));
            return;
        }
        match mem::replace(state, next) {
            State::Connected(client) => client.close(command.header(), &mut cx),
            State::Refused(_, reason) if matches!(command, Command::ShutdownInfo(_)) => {
                cx.respond(command.header());
                self.close(Close::Refused(reason), out);
            }
            refused @ State::Refused(..) => {
                cx.respond(command.header());
                *state = refused;
            }
            _ => cx.respond(command.header()),
        }
        self.close_if_drained(out);
    }

    fn reply(
        &mut self,
        now: Now,
        ticket: Ticket,
        reply: Result<Option<Answer>, Refusal>,
        out: &mut Outbound,
    ) {
        let Some(request) = self.requests.reply(ticket, reply) else {
            return;
        };
        match (&request.purpose, self.split(now, out)) {
            (Purpose::Connect, _) => self.connected(now, request, out),
            (_, (State::Connected(client), mut cx)) => client.completed(request, &mut cx),
            (_, (_, mut cx)) => cx.complete(request),
        }
        if let Some(command) = self.stalled.take() {
            self.end_client(now, *command, out);
        }
        self.close_if_drained(out);
    }

    fn handle_event(&mut self, now: Now, event: Event, out: &mut Outbound) {
        match (event, self.split(now, out)) {
            (_, (State::Closed, _)) => {}
            (Event::Deliver(delivery), _) if Download::is_needed(&delivery.message) => {
                self.start_download(now, delivery, out);
            }
            (Event::Deliver(delivery), (State::Connected(client), mut cx)) => {
                client.consumers.deliver(&delivery, &mut cx);
            }
            (Event::Done(ticket), _) => self.reply(now, ticket, Ok(None), out),
            (Event::Answer(ticket, answer), _) => self.reply(now, ticket, Ok(Some(*answer)), out),
            (Event::LoggedIn(_, identity), _) => {
                if let Some(identity) = self.routing.admit(identity) {
                    self.logged_in(now, Ok(identity), out);
                }
            }
            // Pending commands stay unanswered, so that a `failover:` client repeats them at the next broker.
            (
                Event::Stopping | Event::Refused(_, Refusal::Stopping | Refusal::StorageFailure),
                _,
            ) => {
                self.close(Close::Refused(Refusal::Stopping.to_string()), out);
            }
            // After an exception, a `failover:` client would not try again.
            (Event::Refused(_, refusal @ Refusal::LoginUnavailable(_)), _) => {
                self.close(Close::Refused(refusal.to_string()), out);
            }
            (Event::Dismissed(why), _) => self.close(Close::Refused(why.to_owned()), out),
            (Event::Refused(Some(LOGIN), refusal), _) => self.logged_in(now, Err(refusal), out),
            (Event::Refused(Some(ticket), refusal), _) => {
                self.reply(now, ticket, Err(refusal), out)
            }
            // The commit, or the end of the branch, reports what a transaction has lost.
            (Event::Refused(None, Refusal::Unknown(_) | Refusal::Xa(_)), _) => {}
            (Event::Refused(None, refusal), (_, mut cx)) => cx.send_error(refusal.into()),
            (Event::Concluded(concluded), (State::Connected(client), mut cx)) => {
                client.consumers.conclude(*concluded, &mut cx);
            }
            // As in Artemis: only a reconnect makes a client create its consumer again.
            (Event::Detached(consumer, refusal), (State::Connected(client), mut cx))
                if client.consumers.contains(consumer) =>
            {
                let reason = format!("the broker has closed a consumer: {refusal}");
                cx.send_error(throwable(IO, &reason));
                self.close(Close::Refused(reason), out);
            }
            (Event::Topology(topology), _) => {
                self.failover.set_topology(topology);
                self.announce_brokers(now, out);
            }
            (Event::Blocked(block), _) => self.set_block(now, Some(block), out),
            (Event::Unblocked, _) => self.set_block(now, None, out),
            (
                Event::Outgoing(_)
                | Event::ScaledDown(_)
                | Event::ScaleDownGroups(_)
                | Event::Run(_)
                | Event::OtherBrokers(_),
                _,
            ) => {}
            (Event::Temporary(changes), (_, mut cx)) => {
                cx.advise(|it, commands| it.changed(&changes, commands));
            }
            _ => {}
        }
    }

    fn handle_deadline(&mut self, now: Now, out: &mut Outbound) {
        if let Some(expiry) = self.login_expiry.take_if(|it| it.is_due(now)) {
            let error = throwable(SECURITY, LoginExpiry::TEXT);
            self.split(now, out).1.send_error(error);
            return self.close(expiry.close(), out);
        }
        let is_due = |at: Instant| at <= now.monotonic;
        if let Some(inactivity) = &self.inactivity
            && self.timeout_at().is_some_and(is_due)
        {
            let reason = format!(
                "AMQ229014: Did not receive data within the {}ms connection TTL. The connection will now be closed.",
                inactivity.duration.as_millis()
            );
            return self.close(Close::Refused(reason), out);
        }
        let sent = out.bytes.len();
        let keep_alive = self
            .inactivity
            .as_ref()
            .map(InactivityMonitor::keep_alive_at);
        let (state, mut cx) = self.split(now, out);
        match state {
            State::Connected(client) => client.consumers.expire_pulls(&mut cx),
            State::Refused(until, reason) if is_due(*until) => {
                let reason = mem::take(reason);
                return self.close(Close::Refused(reason), out);
            }
            _ => {}
        }
        if keep_alive.is_some_and(is_due) {
            cx.send(&KeepAliveInfo::default());
        }
        self.note_sent(now, sent, out);
    }

    fn close_if_drained(&mut self, out: &mut Outbound) {
        if matches!(self.state, State::AwaitingLastReplies) && self.requests.is_empty() {
            self.close(Close::Orderly, out);
        }
    }

    fn close(&mut self, close: Close, out: &mut Outbound) {
        self.state = State::Closed;
        self.stalled = None;
        self.upload = None;
        self.download = None;
        self.holdback.clear();
        self.inactivity = None;
        self.login_expiry = None;
        out.close = Some(close);
    }

    /// Closes the connection because of what the client has sent.
    fn violation(&mut self, now: Now, detail: String, out: &mut Outbound) -> PeerViolation {
        let (state, mut cx) = self.split(now, out);
        if !matches!(state, State::AwaitingWireFormat) {
            cx.send_error(throwable(IO, &detail));
        }
        self.close(Close::Refused(detail.clone()), out);
        PeerViolation {
            clause: "OpenWire",
            detail,
        }
    }

    fn note_sent(&mut self, now: Now, before: usize, out: &Outbound) {
        if let Some(inactivity) = &mut self.inactivity
            && out.bytes.len() > before
        {
            inactivity.sent(now);
        }
    }

    /// When the client has been silent for too long. Silence does not count while reading is paused.
    fn timeout_at(&self) -> Option<Instant> {
        let inactivity = self.inactivity.as_ref();
        let inactivity = inactivity.filter(|_| !protocol::Connection::paused(self))?;
        Some(inactivity.timeout_at())
    }
}

/// A `failover:` client sends a `ConnectionControl` as soon as it has connected.
fn needs_login(command: &Command) -> bool {
    !matches!(
        command,
        Command::KeepAliveInfo(_) | Command::ConnectionControl(_) | Command::ConnectionInfo(_)
    )
}

fn ends_client(command: &Command) -> bool {
    match command {
        Command::RemoveInfo(info) => matches!(info.object_id, Id::Connection(_)),
        command => matches!(command, Command::ShutdownInfo(_)),
    }
}

/// Refuses a `ConnectionInfo`, and returns the next state.
fn refuse(header: Header, exception: Throwable, cx: &mut Context<'_>) -> State {
    let reason = exception.message.as_deref().unwrap_or_default().to_owned();
    cx.fail(header, exception);
    State::Refused(cx.now.monotonic.after(REFUSAL_LINGER), reason)
}

impl protocol::Connection for Connection {
    fn receive(
        &mut self,
        now: Now,
        input: &mut BytesMut,
        out: &mut Outbound,
    ) -> Result<(), PeerViolation> {
        let sent = out.bytes.len();
        if let Some(inactivity) = &mut self.inactivity
            && input.len() > self.unread
        {
            inactivity.received(now);
        }
        let result = self.buffering_output(out, |this, out| this.read(now, input, out));
        if matches!(self.state, State::Closed) {
            input.clear();
        }
        self.unread = input.len();
        self.note_sent(now, sent, out);
        result
    }

    fn event(&mut self, now: Now, event: Event, out: &mut Outbound) {
        let (sent, was_paused) = (out.bytes.len(), self.paused());
        if !self.upload_event(now, &event, out)
            && let Some(event) = self.download_event(now, event, out)
        {
            self.handle_event(now, event, out);
        }
        self.note_sent(now, sent, out);
        if let Some(inactivity) = self.inactivity.as_mut().filter(|_| was_paused) {
            inactivity.received(now);
        }
    }

    fn deadline(&self) -> Option<Instant> {
        let own = match &self.state {
            State::Connected(client) => client.consumers.deadline(),
            State::Refused(until, _) => Some(*until),
            _ => None,
        };
        let keep_alive = self
            .inactivity
            .as_ref()
            .map(InactivityMonitor::keep_alive_at);
        let all = [own, keep_alive, self.timeout_at()];
        LoginExpiry::before(
            self.login_expiry.as_deref(),
            all.into_iter().flatten().min(),
        )
    }

    fn expire(&mut self, now: Now, out: &mut Outbound) {
        self.buffering_output(out, |this, out| this.handle_deadline(now, out));
    }

    fn keep_alive(&mut self, now: Now, _: &mut Outbound) {
        if let Some(inactivity) = &mut self.inactivity {
            inactivity.received(now);
        }
    }

    fn login_stage(&self) -> LoginStage {
        if self.has_skipped_login || matches!(self.state, State::AwaitingWireFormat) {
            return LoginStage::Handshake;
        }
        LoginStage::Deferred(self.inactivity.as_ref().map(|it| it.first_silence))
    }

    fn login_client_id(&self) -> Option<&str> {
        match &self.state {
            State::AwaitingLogin(info) => info.client_id.as_deref(),
            _ => None,
        }
    }

    fn close_reason(&self) -> Option<&str> {
        match &self.state {
            State::Refused(_, why) => Some(why),
            _ => None,
        }
    }

    fn limit_login(&mut self, expiry: Option<Box<LoginExpiry>>) {
        self.login_expiry = expiry;
    }

    fn routable(&mut self) -> Option<&mut dyn Routable> {
        Some(self)
    }

    fn paused(&self) -> bool {
        match &self.state {
            _ if self.holdback.is_full() => true,
            State::AwaitingWireFormat | State::AwaitingConnectionInfo | State::Refused(..) => false,
            State::Connected(client) => {
                self.stalled.is_some()
                    || self.requests.is_full()
                    || client.must_wait()
                    || self
                        .upload
                        .as_ref()
                        .is_some_and(|upload| upload.must_wait())
            }
            State::AwaitingLogin(_)
            | State::AwaitingClientId(_)
            | State::AwaitingLastReplies
            | State::Closed => true,
        }
    }
}
