// SPDX-License-Identifier: Apache-2.0
//! The connection state of a simulated Core client, and its XA branches, which outlive connections.

use bytes::BytesMut;
use hind_core::codec::packet::connection::Ping;
use hind_core::codec::packet::session::CreateSession;
use hind_core::codec::{Form, Packet, Version, channel};
use hind_core::is_confirmable;

use super::branch::{Asked, Branch};
use super::session::{Expected, Session, Work};
use crate::simulator::client::Scene;
use crate::simulator::model::{ConnectionNumber, Uid};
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
    pub spoke: u64,
    /// Incomplete XA branches, including those of earlier connections.
    pub branches: Vec<Branch>,
    pub(super) connection: Option<ConnectionNumber>,
    pub(super) input: BytesMut,
    pub(super) sessions: [Session; 3],
    /// The network link on which the sessions were created; part of their names.
    born: u64,
    /// The confirmation window of its sessions, in bytes. Only sessions with one can reattach.
    pub(super) window: Option<i32>,
    /// Messages whose confirmation the client never received.
    pub(super) unconfirmed: Vec<Uid>,
    /// How many sessions the broker has created, reattached or closed so far.
    pub(super) answered: usize,
    /// The outstanding XA request.
    pub(super) asked: Option<Asked>,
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
            spoke: 0,
            branches: Vec::new(),
            connection: None,
            input: BytesMut::new(),
            sessions: Default::default(),
            born: 0,
            window: None,
            unconfirmed: Vec::new(),
            answered: 0,
            asked: None,
            recovers: false,
            last_name: 0,
            last_correlation: 1,
        }
    }

    pub(super) fn connection(&self) -> ConnectionNumber {
        self.connection.expect("acts only while connected")
    }

    pub(super) fn session(&self, work: Work) -> &Session {
        &self.sessions[work as usize]
    }

    pub(super) fn session_mut(&mut self, work: Work) -> &mut Session {
        &mut self.sessions[work as usize]
    }

    /// A packet of a session as bytes.
    pub(super) fn packet(&mut self, work: Work, packet: &Packet) -> Vec<u8> {
        let mut bytes = BytesMut::new();
        packet.encode(work.channel(), Version::NEWEST, &mut bytes);
        if self.window.is_some() && is_confirmable(packet) {
            self.session_mut(work).tally.sent(&bytes);
        }
        bytes.to_vec()
    }

    pub(super) fn session_name(&self, work: Work) -> String {
        format!("{}-{}-{work:?}", self.number, self.born)
    }

    /// Returns the handshake and the session creations for a new network link.
    pub fn connect(
        &mut self,
        link: LinkId,
        connection: ConnectionNumber,
        scene: &mut Scene<'_>,
    ) -> Vec<u8> {
        self.link = Some(link);
        self.connection = Some(connection);
        self.stage = Stage::Connecting;
        self.input.clear();
        self.sessions = Default::default();
        self.born = link.0;
        self.window = scene.random.pick(&[None, Some(500), Some(20_000)]);
        self.answered = 0;
        scene.counters.hit("core_out.connect");
        let mut bytes = BytesMut::from(&b"ARTEMIS"[..]);
        bytes.extend_from_slice(&self.ping());
        for work in Work::ALL {
            let create = Packet::CreateSession(Box::new(CreateSession {
                name: self.session_name(work),
                channel: work.channel(),
                version: Version::NEWEST.number(),
                username: Some("client".to_owned()),
                password: Some("secret".to_owned()),
                large_message_size_min: i32::try_from(LARGE_FROM).expect("small"),
                xa: work == Work::Xa,
                auto_commit_sends: work == Work::Auto,
                auto_commit_acks: work == Work::Auto,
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
        if self.answered < Work::ALL.len() {
            return Vec::new();
        }
        self.stage = Stage::Connected;
        self.recovers = true;
        let mut bytes = Vec::new();
        for work in Work::ALL {
            bytes.extend(self.packet(work, &Packet::StartSession(())));
        }
        bytes.extend(self.packet(Work::Xa, &Packet::XaInDoubt(())));
        bytes
    }

    /// Closes all sessions, in order.
    pub fn leave(&mut self, scene: &mut Scene<'_>) -> Vec<u8> {
        scene.counters.hit("core_out.leave");
        self.stage = Stage::Leaving;
        self.answered = 0;
        scene.model.leaving(self.connection());
        let mut bytes = Vec::new();
        for work in Work::ALL {
            let session = self.session_mut(work);
            session.expected.push_back((None, Expected::Closed));
            bytes.extend(self.packet(work, &Packet::CloseSession(())));
        }
        bytes
    }

    /// Resets the client after its network link has ended, unless it is going to reattach.
    pub fn disconnected(&mut self, scene: &mut Scene<'_>) {
        let connection = self.connection();
        self.link = None;
        let goes_on = self.goes_on(connection);
        self.stage = Stage::Away;
        if goes_on && scene.random.chance(90) {
            return;
        }
        scene.model.ended(connection, false);
        self.connection = None;
        self.recovers = false;
        self.forget_unprepared();
        for mut session in std::mem::take(&mut self.sessions) {
            self.unconfirmed.extend(session.unconfirmed());
        }
    }
}
