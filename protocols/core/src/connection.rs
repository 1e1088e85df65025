// SPDX-License-Identifier: Apache-2.0
//! The machine of one connection: who deals with what arrives.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::BytesMut;
use hind_model::event::{Answer, Event};
use hind_model::id::Ticket;
use hind_model::protocol::{self, Close, Outbound, PeerViolation};
use hind_model::time::{Instant, Now};
use hind_model::topology::Topology;

use crate::answers::{Expected, Outcome};
use crate::blocked::Blocked;
use crate::closing::Closing;
use crate::cluster::Subscription;
use crate::codec::packet::connection::{DisconnectConsumer, code};
use crate::codec::packet::session::CreateSession;
use crate::codec::{Dialect, Frame, Kind, Malformed, Packet, Version, channel};
use crate::context::{Context, say};
use crate::failover;
use crate::handshake::LOGIN;
use crate::options::Options;
use crate::ping::LifeSigns;
use crate::producer;
use crate::reattach::{Search, next_kind};
use crate::requests::Requests;
use crate::session::Session;

/// The clause that a frame breaks which cannot be read. There is no specification to cite.
const CLAUSE: &str = "Core protocol, frames";
/// How long a frame may be before anybody has logged in, in bytes.
pub(crate) const GUEST_FRAME_MAX: usize = 64 * 1024;

/// One connection of a Core or HornetQ client.
///
/// Bytes and events go in, bytes and commands come out; see [`protocol::Connection`] for the contract. Frames of unknown
/// channels are passed over, as Artemis does; one that cannot be read ends the connection.
///
/// *Limits*: frames by [`Options::frame_bytes_max`]; sessions per connection; what is under way to a consumer by its
/// credit; what producers send while they are to wait by their credit and a little more, then nothing is read.
#[derive(Debug)]
pub struct Connection {
    pub(crate) options: Arc<Options>,
    pub(crate) node_id: Arc<str>,
    /// `None`: the broker is alone.
    pub(crate) topology: Option<Arc<Topology>>,
    /// What the client is told of it, and told again when it changes.
    pub(crate) subscription: Subscription,
    /// The client is a member of the cluster, and has shown it.
    pub(crate) is_member: bool,
    /// `None`: the client has not said anything yet.
    dialect: Option<Dialect>,
    pub(crate) version: Version,
    /// The client has announced its version.
    pub(crate) has_version: bool,
    pub(crate) life: LifeSigns,
    /// By the number of their channel.
    pub(crate) sessions: BTreeMap<u32, Session>,
    requests: Requests<Expected>,
    /// The session that is being created, while the login modules think.
    pub(crate) login: Option<Box<CreateSession>>,
    /// Another is to be created, and has to wait for that.
    awaits_login: bool,
    /// A session is searched for that the client had over another connection.
    pub(crate) search: Search,
    blocked: Blocked,
    pub(crate) closing: Closing,
    is_closed: bool,
    /// What was left in the input: more than that is something heard.
    unread: usize,
}

impl Connection {
    /// A connection that has just been accepted, by the node of that id.
    pub fn new(options: Arc<Options>, node_id: Arc<str>, now: Now) -> Self {
        Self {
            life: LifeSigns::new(now, options.connection_ttl_override),
            options,
            node_id,
            topology: None,
            subscription: Subscription::None,
            is_member: false,
            dialect: None,
            version: Version::default(),
            has_version: false,
            sessions: BTreeMap::new(),
            requests: Requests::default(),
            login: None,
            awaits_login: false,
            search: Search::None,
            blocked: Blocked::default(),
            closing: Closing::new(now.monotonic),
            is_closed: false,
            unread: 0,
        }
    }

    /// What sessions have at hand, and the sessions.
    pub(crate) fn cx<'a>(
        &'a mut self,
        out: &'a mut Outbound,
    ) -> (Context<'a>, &'a mut BTreeMap<u32, Session>) {
        let cx = Context {
            options: &self.options,
            dialect: self.dialect.unwrap_or(Dialect::Artemis),
            version: self.version,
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
            let limit = match self.sessions.is_empty() {
                true => GUEST_FRAME_MAX.min(self.options.frame_bytes_max),
                false => self.options.frame_bytes_max,
            };
            if self.login.is_some() && creates_session(input) {
                self.awaits_login = true;
                break;
            }
            if self.looks_elsewhere(input, limit, out)? {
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
                self.control(now, &packet, out);
            }
            channel::SESSION => {
                let packet = Packet::decode(frame, self.version)?;
                self.sessions(now, packet, out);
            }
            channel::CLUSTER => {
                let packet = Packet::decode(frame, self.version)?;
                self.cluster(packet, out);
            }
            of_session => {
                let Ok(number) = u32::try_from(of_session) else {
                    return Ok(());
                };
                if !self.sessions.contains_key(&number) {
                    return Ok(());
                }
                let packet = Packet::decode(frame, self.version)?;
                self.blocked.heard(&packet, frame.size());
                let (mut cx, sessions) = self.cx(out);
                if let Some(session) = sessions.get_mut(&number) {
                    session.packet(packet, frame.size(), &mut cx);
                }
            }
        }
        Ok(())
    }

    fn answered(&mut self, ticket: Ticket, mut outcome: Outcome, out: &mut Outbound) {
        if ticket == LOGIN {
            if let Outcome::Refused(refusal) = outcome {
                self.not_logged_in(&refusal, out);
            }
            return;
        }
        let Some(mut request) = self.requests.take(ticket) else {
            return;
        };
        if let Expected::Room(credits) = &mut request.expected {
            if matches!(outcome, Outcome::Told(Answer::AmpleRoom)) {
                credits.credits = producer::ample(credits.credits);
                outcome = Outcome::Done;
            }
            self.blocked.granted(credits.credits);
        }
        let is_over = matches!(request.expected, Expected::Closed);
        self.with_session(request.session, out, |session, cx| {
            session.answered(request.expected, outcome, cx);
        });
        if is_over {
            self.sessions.remove(&request.session);
        }
        // Others may have waited for it: tickets are answered to in the order of the connection.
        while let Some(relieved) = self.requests.next_relieved() {
            self.with_session(relieved, out, Session::confirm);
        }
    }

    /// Lets a session act, if it is there.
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

    fn deal_with(&mut self, event: Event, out: &mut Outbound) {
        match event {
            Event::LoggedIn(_, identity) => self.logged_in(identity, out),
            Event::Done(ticket) => self.answered(ticket, Outcome::Done, out),
            Event::Answer(ticket, answer) => {
                self.answered(ticket, Outcome::Told(*answer), out);
            }
            Event::Refused(Some(ticket), refusal) => {
                self.answered(ticket, Outcome::Refused(refusal), out);
            }
            // Of something that nobody waits for.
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
                    self.close("the rest of a message could not be read".to_owned(), out);
                }
            }
            Event::Blocked(_) => self.blocked.begin(),
            Event::Unblocked => self.blocked.end(),
            Event::Detached(consumer, _) => self.detached(consumer.0, out),
            // Of client sessions, which this protocol has none of.
            Event::Attached(..) | Event::TakenOver => {}
            Event::Topology(topology) => self.learn(topology, out),
            Event::Stopping => {
                self.each_session(out, Session::confirm_all);
                self.closing.begin(!self.sessions.is_empty());
            }
        }
    }

    /// A queue is gone, and with it a consumer.
    fn detached(&mut self, consumer: u64, out: &mut Outbound) {
        let is_known = self.version.knows_disconnect_consumer();
        self.with_session(session_of(consumer), out, |session, cx| {
            let number = (consumer & u64::from(u32::MAX)) as u32;
            if session.consumers.remove(&number).is_some() && is_known {
                let gone = DisconnectConsumer {
                    consumer_id: i64::from(number),
                };
                cx.say(&mut session.channel, &Packet::DisconnectConsumer(gone));
            }
        });
    }

    /// The node is served by others from now on, or by nobody: the client is told where to go, or where to look.
    pub(crate) fn say_farewell(&mut self, out: &mut Outbound) {
        self.disconnect(out);
        // Whatever the client waits for on that channel.
        let what = "AMQ219016: Connection failure detected. Unblocking a blocking call that will never get a response";
        self.no_session(code::UNBLOCKED, what.to_owned(), out);
    }

    /// Sends DISCONNECT, with a redirect if there is a target, and closes.
    pub(crate) fn disconnect(&mut self, out: &mut Outbound) {
        let elsewhere = self
            .topology
            .as_ref()
            .and_then(|it| it.failover_candidate());
        let farewell =
            failover::farewell(&self.node_id, elsewhere, &self.options.reach, self.version);
        say(&farewell, channel::CONTROL, self.version, out);
        self.is_closed = true;
        out.close = Some(Close::Orderly);
    }

    /// Whether a client that is silent is given up: not while nobody listens, except if there is nobody to be heard.
    fn is_judged(&self) -> bool {
        !self.is_closed && (self.life.is_away() || !protocol::Connection::paused(self))
    }

    fn close(&mut self, why: String, out: &mut Outbound) {
        self.is_closed = true;
        out.close = Some(Close::Refused(why));
    }
}

/// Whether the next frame, of which enough is there to tell, creates a session.
fn creates_session(input: &[u8]) -> bool {
    matches!(
        next_kind(input),
        Some(Kind::CreateSession | Kind::CreateSessionV2)
    )
}

/// Consumers, transactions and bodies have the number of their session in their upper half.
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
            self.life.heard(now);
        }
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
        self.deal_with(event, out);
        if self.closing.is_due(now.monotonic) {
            return self.say_farewell(out);
        }
        self.search_on(out);
        if paused && !self.life.is_away() {
            // Nobody listened while the socket was not read.
            self.life.heard(now);
        }
    }

    fn deadline(&self) -> Option<Instant> {
        let life = self.is_judged().then(|| self.life.deadline()).flatten();
        let closing = self.closing.deadline().filter(|_| !self.is_closed);
        life.into_iter().chain(closing).min()
    }

    fn expire(&mut self, now: Now, out: &mut Outbound) {
        if !self.is_closed && self.closing.is_due(now.monotonic) {
            return self.say_farewell(out);
        }
        if !self.is_judged() {
            return;
        }
        if let Some(silent) = self.life.overdue(now) {
            let millis = silent.as_millis();
            self.close(
                format!("AMQ229014: Did not receive data from the client within the {millis}ms connection TTL"),
                out,
            );
        }
    }

    fn paused(&self) -> bool {
        let uploads = || {
            self.sessions
                .values()
                .filter_map(|session| session.upload.as_ref())
        };
        self.awaits_login
            || self.search.must_wait()
            || self.blocked.must_wait()
            || uploads().any(|upload| upload.window.must_wait())
    }

    fn disconnected(&mut self, _: Now, out: &mut Outbound) -> bool {
        if self.is_closed || self.login.is_some() {
            return false;
        }
        self.life.leave();
        self.unread = 0;
        self.search = Search::None;
        self.let_go(out)
    }

    fn reconnected(&mut self, now: Now, out: &mut Outbound) {
        if self.login.is_some() {
            // Its answer would be taken for that to another login.
            return self.close("the client came back while it logged in".to_owned(), out);
        }
        self.unread = 0;
        self.search = Search::None;
        self.let_go(out);
        self.life.come_back(now);
    }

    fn unknown(&mut self, _: Now, _: &mut Outbound) {
        self.search = Search::InVain;
    }
}
