// SPDX-License-Identifier: Apache-2.0
//! A byte-level client of the Core protocol: what belongs to its connection, and the branches that do not.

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

/// How long the broker may wait for a sign of life, in ms.
const TTL_MS: i64 = 1_500;

/// Where a client is in its life.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stage {
    /// Not connected.
    Away,
    /// Its sessions are being created.
    Connecting,
    /// May say anything.
    Connected,
    /// Its sessions are being closed; then it closes the connection.
    Leaving,
    /// It asks for the sessions that it had over an earlier link.
    Returning,
    /// The broker does not know them any more, so that it closes its link and begins anew.
    Forgotten,
}

/// What the client does next, apart from saying something.
#[derive(Debug, Default)]
pub struct ClientOutput {
    /// What it says.
    pub bytes: Vec<u8>,
    /// Then it closes its connection.
    pub closes: bool,
}

/// One client.
#[derive(Debug)]
pub struct Client {
    /// Which one.
    pub number: usize,
    /// Where it is in its life.
    pub stage: Stage,
    /// Its present link.
    pub link: Option<LinkId>,
    /// When it last said something.
    pub spoke: u64,
    /// Branches that are not over, also those of earlier connections.
    pub branches: Vec<Branch>,
    pub(super) connection: Option<ConnectionNumber>,
    pub(super) input: BytesMut,
    pub(super) sessions: [Session; 3],
    /// The link over which they were created.
    born: u64,
    /// The confirmation window of its sessions, in bytes: with one they go on over another link.
    pub(super) window: Option<i32>,
    /// Messages with a duplicate id of which it does not know whether they arrived.
    pub(super) unconfirmed: Vec<Uid>,
    /// Sessions that are created, found again, or closed.
    pub(super) answered: usize,
    /// The request about a branch that is under way.
    pub(super) asked: Option<Asked>,
    /// The broker has been asked which branches are prepared.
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

    /// A new link is up: the client greets, and creates its sessions.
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

    /// A sign of life.
    pub fn ping(&self) -> Vec<u8> {
        let mut bytes = BytesMut::new();
        let ping = Packet::Ping(Ping {
            connection_ttl: TTL_MS,
        });
        ping.encode(channel::CONTROL, Version::NEWEST, &mut bytes);
        bytes.to_vec()
    }

    /// Its sessions are there: they are started, and the one for branches asks which are prepared.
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

    /// The link has ended, whoever ended it.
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
