// SPDX-License-Identifier: Apache-2.0
//! The state machine of one connection: dispatches frames to their channels and engine events to their sessions.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::BytesMut;
use hind_model::command::Command;
use hind_model::event::{Answer, Event};
use hind_model::id::Ticket;
use hind_model::protocol::routing::{Routable, Routing};
use hind_model::protocol::{self, Close, Embedding, Outbound, PeerViolation};
use hind_model::security::login::{LoginExpiry, LoginStage, Proof};
use hind_model::security::rates::PasswordGuard;
use hind_model::site::SiteCommand;
use hind_model::time::{Instant, Now};
use hind_model::topology::{ScaleDownGroups, Topology};

use crate::admission::Admission;
use crate::blocked::Blocked;
use crate::closing::Closing;
use crate::codec::packet::connection::{DisconnectConsumer, Ping, code};
use crate::codec::{Dialect, Frame, Kind, Malformed, Packet, Version, channel};
use crate::context::{Context, send_packet};
use crate::downstream::{self, REQUEST_BYTES_MAX};
use crate::failover;
use crate::login::{BeforeLogin, LOGIN, Pending};
use crate::login_expiry::LoginExpiries;
use crate::options::Options;
use crate::producer;
use crate::reattach::{ReattachState, next_kind};
use crate::requests::Requests;
use crate::response::{Expected, Outcome};
use crate::session::Session;
use crate::topology::Subscription;
use crate::ttl::ConnectionTtl;
use crate::upload::Upload;

/// The clause reported for a malformed frame. Core has no specification to cite.
const CLAUSE: &str = "Core protocol, frames";
/// The maximum frame size on a connection without a session, in bytes. A token of 32 KiB takes twice that as a password.
pub(crate) const GUEST_FRAME_MAX: usize = 72 * 1024;

/// One connection of a Core or HornetQ client.
///
/// It takes bytes and events, and appends bytes and commands; see [`protocol::Connection`] for the contract. Frames on unknown
/// channels are ignored, as in Artemis. A malformed frame closes the connection.
///
/// *Limits*: the frame size by [`Options::frame_bytes_max`]; the number of sessions; the deliveries in flight by each
/// consumer's credit; and, while producers are blocked, their input by their credit plus a margin, after which the socket is
/// not read.
#[derive(Debug)]
pub struct Connection {
    pub(crate) options: Arc<Options>,
    embedding: Option<Arc<dyn Embedding>>,
    pub(crate) node_id: Arc<str>,
    /// `None`: the broker is standalone.
    pub(crate) topology: Option<Arc<Topology>>,
    pub(crate) scale_down_groups: Option<ScaleDownGroups>,
    /// Which part of the topology the client is sent.
    pub(crate) subscription: Subscription,
    /// The peer has authenticated as a cluster member.
    pub(crate) is_member: bool,
    /// It has done so on the cluster channel, which a Core bridge with the same credentials does not use.
    pub(crate) has_cluster_login: bool,
    /// Set if the peer is a Hind broker that has stated its run.
    pub(crate) admission: Option<Box<Admission>>,
    /// Throttles guesses of the cluster password.
    pub(crate) password_guard: Option<Box<dyn PasswordGuard>>,
    /// A user of the connection has a rate limit, so producers get no more credit than they ask for.
    is_rate_limited: bool,
    /// `None` until the handshake has arrived.
    dialect: Option<Dialect>,
    pub(crate) version: Version,
    /// The client has announced its version.
    pub(crate) has_version: bool,
    pub(crate) ttl: ConnectionTtl,
    /// By channel id.
    pub(crate) sessions: BTreeMap<u32, Session>,
    requests: Requests<Expected>,
    pub(crate) before_login: BeforeLogin,
    /// The client has logged in, in any way.
    pub(crate) is_logged_in: bool,
    /// The login of the client's CONNECT has succeeded.
    pub(crate) has_connected: bool,
    /// The client may ask for its sessions over a new connection, and can prove that they are its own.
    pub(crate) may_be_reattached: bool,
    pub(crate) has_pinged: bool,
    /// The request whose login is in progress.
    pub(crate) login: Option<Pending>,
    /// That login has the cluster's credentials.
    pub(crate) is_member_login: bool,
    /// That login has neither a user nor a password.
    pub(crate) is_anonymous_login: bool,
    /// The next frame waits for that login.
    pub(crate) awaits_login: bool,
    pub(crate) expiries: LoginExpiries,
    pub(crate) routing: Routing,
    /// The progress of a request to reattach a session.
    pub(crate) reattach_state: ReattachState,
    blocked: Blocked,
    pub(crate) closing: Closing,
    /// The node that has taken over this one's messages.
    scaled_down_to: Option<Arc<str>>,
    pub(crate) is_closed: bool,
    /// The length of the input after the last read. Longer input means that the client has sent something.
    unread: usize,
    /// The time of the last read.
    pub(crate) read_at: Now,
}

impl Connection {
    /// A newly accepted connection to the node `node_id`.
    pub fn new(options: Arc<Options>, node_id: Arc<str>, now: Now) -> Self {
        Self {
            ttl: ConnectionTtl::new(now, options.connection_ttl_override),
            options,
            node_id,
            embedding: None,
            topology: None,
            scale_down_groups: None,
            subscription: Subscription::None,
            is_member: false,
            has_cluster_login: false,
            admission: None,
            password_guard: None,
            is_rate_limited: false,
            dialect: None,
            version: Version::default(),
            has_version: false,
            sessions: BTreeMap::new(),
            requests: Requests::default(),
            before_login: BeforeLogin::default(),
            is_logged_in: false,
            has_connected: false,
            may_be_reattached: true,
            has_pinged: false,
            login: None,
            is_member_login: false,
            is_anonymous_login: false,
            awaits_login: false,
            expiries: LoginExpiries::default(),
            routing: Routing::Off,
            reattach_state: ReattachState::None,
            blocked: Blocked::default(),
            closing: Closing::new(now.monotonic),
            scaled_down_to: None,
            is_closed: false,
            unread: 0,
            read_at: now,
        }
    }

    /// Sets the decoder of the AMQP messages that bridges forward. Without one they are refused.
    #[must_use]
    pub fn with_embedding(mut self, embedding: Arc<dyn Embedding>) -> Self {
        self.embedding = Some(embedding);
        self
    }

    /// Sets what the client may do before it has logged in.
    #[doc(hidden)]
    #[must_use]
    pub const fn with_before_login(mut self, rules: BeforeLogin) -> Self {
        self.before_login = rules;
        self
    }

    /// Splits the connection into the context for a session's handlers and the sessions.
    pub(crate) fn cx<'a>(
        &'a mut self,
        out: &'a mut Outbound,
    ) -> (Context<'a>, &'a mut BTreeMap<u32, Session>) {
        let cx = Context {
            options: &self.options,
            embedding: self.embedding.as_deref(),
            dialect: self.dialect.unwrap_or(Dialect::Artemis),
            version: self.version,
            now: self.read_at,
            requests: &mut self.requests,
            out,
        };
        (cx, &mut self.sessions)
    }

    pub(crate) fn each_session(
        &mut self,
        out: &mut Outbound,
        act: impl Fn(&mut Session, &mut Context<'_>),
    ) {
        let (mut cx, sessions) = self.cx(out);
        sessions
            .values_mut()
            .for_each(|session| act(session, &mut cx));
    }

    fn read(
        &mut self,
        now: Now,
        input: &mut BytesMut,
        out: &mut Outbound,
    ) -> Result<(), Malformed> {
        if self.dialect.is_none() {
            let length = Dialect::Artemis.handshake().len();
            if input.len() < length {
                return Ok(());
            }
            // Very old clients of HornetQ begin with a frame.
            self.dialect = Dialect::take(input).or(Some(Dialect::HornetQ));
        }
        while !self.is_closed && !protocol::Connection::paused(self) {
            let limit = match (self.sessions.is_empty(), self.is_logged_in) {
                (true, false) => self.before_login.frame_bytes_max,
                (true, true) => self.before_login.frame_bytes_max.max(GUEST_FRAME_MAX),
                (false, _) => usize::MAX,
            };
            let limit = limit.min(self.options.frame_bytes_max);
            let must_wait = match &self.login {
                Some(Pending::Connect(_)) => !input.is_empty(),
                Some(Pending::Session(_)) => may_log_in(input),
                None => false,
            };
            if must_wait {
                self.awaits_login = true;
                break;
            }
            if self.search_for_session(input, limit, out)? {
                break;
            }
            let Some(frame) = Frame::take(input, limit)? else {
                break;
            };
            self.frame(now, &frame, out)?;
        }
        Ok(())
    }

    fn frame(&mut self, now: Now, frame: &Frame, out: &mut Outbound) -> Result<(), Malformed> {
        match frame.channel {
            channel::CONTROL => {
                let packet = Packet::decode(frame, self.version)?;
                self.handle_control_channel(now, &packet, out);
            }
            channel::SESSION => self.handle_session_channel(now, frame, out)?,
            channel::CLUSTER => {
                let packet = Packet::decode(frame, self.version)?;
                self.handle_cluster_channel(packet, out);
            }
            channel::FEDERATION => self.handle_federation_channel(frame, out)?,
            of_session => {
                let Ok(number) = u32::try_from(of_session) else {
                    return Ok(());
                };
                if !self.sessions.contains_key(&number) {
                    return Ok(());
                }
                let packet = Packet::decode(frame, self.version)?;
                self.blocked.received(&packet, frame.size());
                let is_part = matches!(packet, Packet::SendContinuation(_));
                let (mut cx, sessions) = self.cx(out);
                if let Some(session) = sessions.get_mut(&number) {
                    session.receive(packet, frame.size(), &mut cx);
                }
                if is_part {
                    self.limit_held_uploads(out);
                }
            }
        }
        Ok(())
    }

    /// Passes a request for a downstream to the engine, which knows the roles that may make one.
    fn handle_federation_channel(
        &mut self,
        frame: &Frame,
        out: &mut Outbound,
    ) -> Result<(), Malformed> {
        let upstream = match frame.size() {
            _ if self.sessions.is_empty() => Err("the client has not logged in".to_owned()),
            size if size > REQUEST_BYTES_MAX => {
                Err(format!("it exceeds {REQUEST_BYTES_MAX} bytes"))
            }
            _ => match Packet::decode(frame, self.version)? {
                Packet::FederationDownstreamConnect(request) => downstream::upstream(&request),
                _ => return Ok(()),
            },
        };
        match upstream {
            Ok(it) => out
                .commands
                .push(Command::Site(SiteCommand::Downstream(it.into()))),
            Err(why) => self.close(
                format!("cannot accept its downstream federation: {why}"),
                out,
            ),
        }
        Ok(())
    }

    /// Embedded AMQP bodies that cannot be streamed stay in memory. Together they may take as much as one frame.
    fn limit_held_uploads(&mut self, out: &mut Outbound) {
        let uploads = self.sessions.values().filter_map(|it| it.upload.as_ref());
        let limit = self.options.frame_bytes_max;
        if uploads.map(Upload::held).sum::<usize>() > limit {
            let why = format!(
                "a bridge has sent more than {limit} bytes of an AMQP message whose body is neither a string nor a binary"
            );
            self.close(why, out);
        }
    }

    fn handle_reply(&mut self, ticket: Ticket, mut outcome: Outcome, out: &mut Outbound) {
        if ticket == LOGIN {
            if let Outcome::Refused(refusal) = outcome {
                self.login_refused(&refusal, out);
            }
            return;
        }
        let Some(mut request) = self.requests.take(ticket) else {
            return;
        };
        if let Expected::ProducerCredits(credits) = &mut request.expected {
            if matches!(outcome, Outcome::Answer(Answer::AmpleRoom)) {
                if !self.is_rate_limited {
                    credits.credits = producer::enlarged_credit(credits.credits);
                }
                outcome = Outcome::Done;
            }
            self.blocked.granted(credits.credits);
        }
        let is_over = matches!(request.expected, Expected::Closed);
        self.with_session(request.session, out, |session, cx| {
            session.handle_reply(request.expected, outcome, cx);
        });
        if is_over {
            self.sessions.remove(&request.session);
        }
        // Tickets are ordered per connection, so the confirmations of other sessions may have waited for this reply.
        while let Some(ready) = self.requests.next_ready() {
            self.with_session(ready, out, Session::confirm);
        }
    }

    /// Calls `act` with a session, if it exists.
    fn with_session<R>(
        &mut self,
        number: u32,
        out: &mut Outbound,
        act: impl FnOnce(&mut Session, &mut Context<'_>) -> R,
    ) -> Option<R> {
        let (mut cx, sessions) = self.cx(out);
        let session = sessions.get_mut(&number)?;
        Some(act(session, &mut cx))
    }

    fn handle_event(&mut self, event: Event, out: &mut Outbound) {
        match event {
            Event::LoggedIn(_, identity) => self.login_succeeded(identity, out),
            Event::Done(ticket) => self.handle_reply(ticket, Outcome::Done, out),
            Event::Answer(ticket, answer) => {
                self.handle_reply(ticket, Outcome::Answer(*answer), out);
            }
            Event::Refused(Some(ticket), refusal) => {
                self.handle_reply(ticket, Outcome::Refused(refusal), out);
            }
            // The command had no ticket, so the client expects no response.
            Event::Refused(None, _) => {}
            Event::Deliver(delivery) => {
                let session = session_of(delivery.consumer.0);
                self.with_session(session, out, |it, cx| it.deliver(delivery, cx));
            }
            Event::Uploaded(id, bytes) => {
                let session = self.sessions.get_mut(&session_of(id.0));
                if let Some(upload) = session.and_then(|session| session.upload.as_mut()) {
                    upload.window.written(id, bytes);
                }
            }
            Event::Window(id, window) => {
                let session = session_of(id.0);
                self.with_session(session, out, |it, cx| it.window(id, window, cx));
            }
            Event::DownloadFailed(id) => {
                let session = session_of(id.0);
                let failed = |it: &mut Session, cx: &mut Context<'_>| it.download_failed(id, cx);
                if self.with_session(session, out, failed) == Some(false) {
                    let why = "cannot read the rest of a partly delivered large message";
                    self.close(why.to_owned(), out);
                }
            }
            Event::Blocked(_) => self.blocked.begin(),
            Event::Unblocked => self.blocked.end(),
            Event::Detached(consumer, _) => self.detached(consumer.0, out),
            // These concern MQTT's client sessions.
            Event::Attached(..)
            | Event::TakenOver
            | Event::Temporary(_)
            | Event::Concluded(_)
            | Event::Outgoing(_)
            | Event::Dismissed(_)
            | Event::OtherBrokers(_) => {}
            Event::ScaleDownGroups(groups) => self.scale_down_groups = Some(groups),
            Event::Run(order) => self.run_order(*order, out),
            Event::ScaledDown(target) => self.scaled_down_to = Some(target),
            Event::Topology(topology) => self.update_topology(topology, out),
            Event::Stopping => {
                self.each_session(out, Session::confirm_all);
                self.closing.begin(!self.sessions.is_empty());
            }
        }
    }

    /// The engine has closed a consumer, usually because its queue was deleted.
    fn detached(&mut self, consumer: u64, out: &mut Outbound) {
        let is_known = self.version.knows_disconnect_consumer();
        self.with_session(session_of(consumer), out, |session, cx| {
            let number = (consumer & u64::from(u32::MAX)) as u32;
            if session.consumers.remove(&number).is_some() && is_known {
                let gone = DisconnectConsumer {
                    consumer_id: i64::from(number),
                };
                cx.send(&mut session.channel, &Packet::DisconnectConsumer(gone));
            }
        });
    }

    /// Disconnects the client because this broker is no longer active, and fails any call that it is blocked in.
    pub(crate) fn disconnect_and_unblock(&mut self, out: &mut Outbound) {
        self.disconnect(out);
        // The response to whichever call is pending on channel 1.
        let text = "AMQ219016: Connection failure detected. Unblocking a blocking call that will never get a response";
        self.refuse_session(code::UNBLOCKED, text.to_owned(), out);
    }

    /// Sends DISCONNECT, with a redirect if there is a target, and closes.
    pub(crate) fn disconnect(&mut self, out: &mut Outbound) {
        let elsewhere = self
            .topology
            .as_ref()
            .and_then(|it| it.failover_candidate())
            .filter(|_| !self.must_log_in());
        let notice = match &self.scaled_down_to {
            Some(target) => failover::scaled_down_packet(&self.node_id, target),
            None => failover::disconnect_packet(
                &self.node_id,
                elsewhere,
                &self.options.reach,
                self.version,
            ),
        };
        send_packet(&notice, channel::CONTROL, self.version, out);
        self.is_closed = true;
        out.close = Some(Close::Orderly);
    }

    /// Whether the connection TTL applies. It does not while the broker itself has paused reading, unless the socket is gone.
    fn is_ttl_enforced(&self) -> bool {
        !self.is_closed && (self.ttl.is_detached() || !protocol::Connection::paused(self))
    }

    pub(crate) fn close(&mut self, why: String, out: &mut Outbound) {
        self.is_closed = true;
        out.close = Some(Close::Refused(why));
    }
}

/// Whether the next frame, which may be incomplete, can have credentials.
fn may_log_in(input: &[u8]) -> bool {
    matches!(
        next_kind(input),
        Some(Kind::CreateSession | Kind::CreateSessionV2 | Kind::CheckForFailover)
    )
}

/// The ids of consumers, transactions and large bodies have their session's number in their upper 32 bits.
fn session_of(id: u64) -> u32 {
    (id >> 32) as u32
}

impl protocol::Connection for Connection {
    fn receive(
        &mut self,
        now: Now,
        input: &mut BytesMut,
        out: &mut Outbound,
    ) -> Result<(), PeerViolation> {
        if input.len() > self.unread {
            self.ttl.record_activity(now);
        }
        self.read_at = now;
        let read = self.read(now, input, out);
        if read.is_err() || self.is_closed {
            self.is_closed = true;
            input.clear();
        }
        self.unread = input.len();
        read.map_err(|malformed| PeerViolation {
            clause: CLAUSE,
            detail: malformed.to_string(),
        })
    }

    fn event(&mut self, now: Now, event: Event, out: &mut Outbound) {
        if self.is_closed {
            return;
        }
        let paused = self.paused();
        if matches!(event, Event::LoggedIn(..) | Event::Refused(Some(LOGIN), _)) {
            self.awaits_login = false;
        }
        self.handle_event(event, out);
        if self.closing.is_due(now.monotonic) {
            return self.disconnect_and_unblock(out);
        }
        self.retry_reattach(out);
        if paused && !self.ttl.is_detached() {
            // The time during which the socket was not read does not count against the TTL.
            self.ttl.record_activity(now);
        }
    }

    fn deadline(&self) -> Option<Instant> {
        let ttl = self
            .is_ttl_enforced()
            .then(|| self.ttl.deadline())
            .flatten();
        let ends = self
            .closing
            .deadline()
            .into_iter()
            .chain(self.expiries.earliest);
        let end = ends.min().filter(|_| !self.is_closed);
        ttl.into_iter().chain(end).min()
    }

    fn expire(&mut self, now: Now, out: &mut Outbound) {
        if !self.is_closed && self.closing.is_due(now.monotonic) {
            return self.disconnect_and_unblock(out);
        }
        if !self.is_closed {
            self.expire_logins(now, out);
        }
        if !self.is_ttl_enforced() {
            return;
        }
        if let Some(silent) = self.ttl.overdue(now) {
            let millis = silent.as_millis();
            self.close(
                format!("AMQ229014: Did not receive data from the client within the {millis}ms connection TTL"),
                out,
            );
        }
    }

    fn limit_credit(&mut self, messages: Option<u32>) {
        self.is_rate_limited = messages.is_some();
    }

    fn keep_alive(&mut self, now: Now, out: &mut Outbound) {
        if self.is_ttl_enforced() && !self.ttl.is_detached() {
            self.ttl.record_activity(now);
            // The client's pings are unread, and it gives up on a broker that stays silent.
            let ping = Packet::Ping(Ping { connection_ttl: -1 });
            send_packet(&ping, channel::CONTROL, self.version, out);
        }
    }

    fn guard_passwords(&mut self, guard: Box<dyn PasswordGuard>) {
        self.password_guard = Some(guard);
    }

    fn admit_member(&mut self) {
        (self.is_member, self.is_logged_in) = (true, true);
    }

    fn login_stage(&self) -> LoginStage {
        // Artemis's client pings as soon as it has connected, also if its heartbeats are off.
        match (self.is_member, self.has_pinged) {
            (true, _) => LoginStage::Member,
            (false, true) => LoginStage::Deferred(self.ttl.before_login()),
            (false, false) => LoginStage::Handshake,
        }
    }

    fn login_proof(&self) -> Proof {
        match self.login {
            Some(Pending::Session(_)) if !self.is_passive() => Proof::Ordinary,
            _ => Proof::WithoutSession,
        }
    }

    fn login_client_id(&self) -> Option<&str> {
        match &self.login {
            Some(Pending::Session(create)) => create.client_id.0.as_ref()?.as_deref(),
            _ => None,
        }
    }

    fn limit_login(&mut self, expiry: Option<Box<LoginExpiry>>) {
        self.expiries.pending = expiry;
    }

    fn routable(&mut self) -> Option<&mut dyn Routable> {
        Some(self)
    }

    fn paused(&self) -> bool {
        let uploads = || {
            self.sessions
                .values()
                .filter_map(|session| session.upload.as_ref())
        };
        self.awaits_login
            || self.reattach_state.must_wait()
            || self.blocked.must_wait()
            || uploads().any(|upload| upload.window.must_wait())
    }

    fn disconnected(&mut self, _: Now, out: &mut Outbound) -> bool {
        if self.is_closed || self.login.is_some() {
            return false;
        }
        self.ttl.detach();
        self.unread = 0;
        self.reattach_state = ReattachState::None;
        self.detach_sessions(out)
    }

    fn reconnected(&mut self, now: Now, out: &mut Outbound) {
        if self.login.is_some() {
            // The result of the pending login would be mistaken for that of the next one.
            let why = "the client reconnected while a login was in progress";
            return self.close(why.to_owned(), out);
        }
        self.unread = 0;
        self.reattach_state = ReattachState::None;
        self.detach_sessions(out);
        self.ttl.reattach(now);
    }

    fn unknown(&mut self, _: Now, _: &mut Outbound) {
        self.reattach_state = ReattachState::NotFound;
    }
}
