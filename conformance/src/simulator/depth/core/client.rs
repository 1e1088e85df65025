// SPDX-License-Identifier: Apache-2.0
//! The connection state of a simulated Core client, and its XA branches, which outlive connections.

use bytes::BytesMut;
use hind_core::codec::packet::connection::Ping;
use hind_core::codec::packet::session::CreateSession;
use hind_core::codec::{Form, Packet, Version, channel};
use hind_core::is_confirmable;

use super::branch::{Branch, XaRequest};
use super::session::{Expected, Session, SessionKind};
use crate::simulator::depth::context::Context;
use crate::simulator::depth::model::{ConnectionNumber, Uid};
use crate::simulator::network::LinkId;
use crate::simulator::settings::LARGE_FROM;

/// The connection TTL that the client announces, in milliseconds.
const TTL_MS: i64 = 1_500;

/// The state of the client's connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stage {
    /// Not connected.
    Away,
    /// Its sessions are being created.
    Connecting,
    /// The client may send any packet.
    Connected,
    /// Its sessions are being closed; then it closes the connection.
    Leaving,
    /// It is reattaching the sessions of an earlier network link.
    Returning,
    /// Reattaching failed, so it closes the link and starts a new connection.
    Forgotten,
}

/// The result of one step of the client.
#[derive(Debug, Default)]
pub struct ClientOutput {
    /// The bytes to send.
    pub bytes: Vec<u8>,
    /// The client closes its network link after sending them.
    pub closes: bool,
}

/// A simulated Core client that works at the byte level.
#[derive(Debug)]
pub struct Client {
    /// Its index among the Core clients.
    pub number: usize,
    /// The state of its connection.
    pub stage: Stage,
    /// Its current network link.
    pub link: Option<LinkId>,
    /// When it last sent something.
    pub last_sent: u64,
    /// Incomplete XA branches, including those of earlier connections.
    pub branches: Vec<Branch>,
    /// Branches with an unanswered PREPARE that a recovery did not find.
    pub(super) presumed_aborted: Vec<Branch>,
    pub(super) connection: Option<ConnectionNumber>,
    pub(super) input: BytesMut,
    pub(super) sessions: [Session; 3],
    /// The network link on which the sessions were created; part of their names.
    first_link: u64,
    /// The confirmation window of its sessions, in bytes. Only sessions with one can reattach.
    pub(super) window: Option<i32>,
    /// Messages whose confirmation the client never received.
    pub(super) unconfirmed: Vec<Uid>,
    /// How many sessions the broker has created, reattached or closed so far.
    pub(super) answered: usize,
    /// The outstanding XA request.
    pub(super) xa_request: Option<XaRequest>,
    /// An XA recovery request is outstanding.
    pub(super) recovers: bool,
    pub(super) last_name: u32,
    pub(super) last_correlation: i64,
}

impl Client {
    /// A client that has never connected.
    pub fn new(number: usize) -> Self {
        Self {
            number,
            stage: Stage::Away,
            link: None,
            last_sent: 0,
            branches: Vec::new(),
            presumed_aborted: Vec::new(),
            connection: None,
            input: BytesMut::new(),
            sessions: Default::default(),
            first_link: 0,
            window: None,
            unconfirmed: Vec::new(),
            answered: 0,
            xa_request: None,
            recovers: false,
            last_name: 0,
            last_correlation: 1,
        }
    }

    pub(super) fn connection(&self) -> ConnectionNumber {
        self.connection.expect("acts only while connected")
    }

    pub(super) fn session(&self, session_kind: SessionKind) -> &Session {
        &self.sessions[session_kind as usize]
    }

    pub(super) fn session_mut(&mut self, session_kind: SessionKind) -> &mut Session {
        &mut self.sessions[session_kind as usize]
    }

    /// A packet of a session as bytes.
    pub(super) fn packet(&mut self, session_kind: SessionKind, packet: &Packet) -> Vec<u8> {
        let mut bytes = BytesMut::new();
        packet.encode(session_kind.channel(), Version::NEWEST, &mut bytes);
        if self.window.is_some() && is_confirmable(packet) {
            self.session_mut(session_kind).resend_cache.sent(&bytes);
        }
        bytes.to_vec()
    }

    pub(super) fn session_name(&self, session_kind: SessionKind) -> String {
        format!("{}-{}-{session_kind:?}", self.number, self.first_link)
    }

    /// Returns the handshake and the session creations for a new network link.
    pub fn connect(
        &mut self,
        link: LinkId,
        connection: ConnectionNumber,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        self.link = Some(link);
        self.connection = Some(connection);
        self.stage = Stage::Connecting;
        self.input.clear();
        self.sessions = Default::default();
        self.first_link = link.0;
        self.window = cx.random.pick(&[None, Some(500), Some(20_000)]);
        self.answered = 0;
        cx.counters.hit("core_out.connect");
        let mut bytes = BytesMut::from(&b"ARTEMIS"[..]);
        bytes.extend_from_slice(&self.ping());
        for session_kind in SessionKind::ALL {
            let create = Packet::CreateSession(Box::new(CreateSession {
                name: self.session_name(session_kind),
                channel: session_kind.channel(),
                version: Version::NEWEST.number(),
                username: Some("client".to_owned()),
                password: Some("secret".to_owned()),
                large_message_size_min: i32::try_from(LARGE_FROM).expect("small"),
                xa: session_kind == SessionKind::Xa,
                auto_commit_sends: session_kind == SessionKind::Auto,
                auto_commit_acks: session_kind == SessionKind::Auto,
                confirmation_window: self.window.unwrap_or(-1),
                pre_acknowledge: false,
                default_address: None,
                client_id: Form(None),
            }));
            create.encode(channel::SESSION, Version::NEWEST, &mut bytes);
        }
        bytes.to_vec()
    }

    /// A ping packet.
    pub fn ping(&self) -> Vec<u8> {
        let mut bytes = BytesMut::new();
        let ping = Packet::Ping(Ping {
            connection_ttl: TTL_MS,
        });
        ping.encode(channel::CONTROL, Version::NEWEST, &mut bytes);
        bytes.to_vec()
    }

    /// Counts a created session. Once all exist, starts them and requests XA recovery.
    pub(super) fn created(&mut self) -> Vec<u8> {
        self.answered += 1;
        if self.answered < SessionKind::ALL.len() {
            return Vec::new();
        }
        self.stage = Stage::Connected;
        self.recovers = true;
        let mut bytes = Vec::new();
        for session_kind in SessionKind::ALL {
            bytes.extend(self.packet(session_kind, &Packet::StartSession(())));
        }
        bytes.extend(self.packet(SessionKind::Xa, &Packet::XaInDoubt(())));
        bytes
    }

    /// Closes all sessions, in order.
    pub fn leave(&mut self, cx: &mut Context<'_>) -> Vec<u8> {
        cx.counters.hit("core_out.leave");
        self.stage = Stage::Leaving;
        self.answered = 0;
        cx.model.leaving(self.connection());
        let mut bytes = Vec::new();
        for session_kind in SessionKind::ALL {
            let session = self.session_mut(session_kind);
            session.expected.push_back((None, Expected::Closed));
            bytes.extend(self.packet(session_kind, &Packet::CloseSession(())));
        }
        bytes
    }

    /// Resets the client after its network link has ended, unless it is going to reattach.
    pub fn disconnected(&mut self, cx: &mut Context<'_>) {
        let connection = self.connection();
        self.link = None;
        let reattaches = self.reattaches(connection);
        self.stage = Stage::Away;
        if reattaches && cx.random.chance(90) {
            return;
        }
        cx.model.ended(connection, false);
        self.connection = None;
        self.recovers = false;
        self.forget_unprepared();
        for mut session in std::mem::take(&mut self.sessions) {
            self.unconfirmed.extend(session.unconfirmed());
        }
    }
}
