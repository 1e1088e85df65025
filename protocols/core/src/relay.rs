// SPDX-License-Identifier: Apache-2.0
//! The Core side of a passive broker's relay to the active broker.
//!
//! A passive Artemis does not listen, so its clients try the next address of their URL only when a connection is refused. A
//! passive Hind has to listen for its peer. A client that it accepts and redirects follows only if it has
//! `reconnectAttempts`, which the wire does not show. So a new client's connection is relayed to the active broker.

use std::sync::Arc;

use bytes::BytesMut;
use hind_model::topology::{self, Member, Topology, host_and_port};

use crate::cluster;
use crate::codec::connect;
use crate::codec::hornetq::LAST_OF_HORNETQ_CLASSES;
use crate::codec::packet::topology::{CheckForFailoverReply, SubscribeTopology};
use crate::codec::{Dialect, Form, Frame, Kind, Malformed, Packet, Parameter, Version, channel};
use crate::connection::GUEST_FRAME_MAX;
use crate::failover::disconnect_packet;
use crate::reattach::next_kind;

/// Bytes within which a client must have sent its [`FirstRequest`].
const OPENING_MAX: usize = 4096;

/// What a client sends first, apart from pings.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FirstRequest {
    /// It subscribes to the topology and waits for it: a new connection of Artemis's client.
    Topology,
    /// It waits for a reply before it goes on: a client that reconnects, or one from 2.57 on that has credentials.
    FailoverCheck,
    /// A cluster member, a client that does not wait for the topology (Hind's own), or malformed input.
    Other,
}

impl FirstRequest {
    /// Classifies everything that a connection has sent so far; `None`: more is needed.
    pub fn of(input: &[u8]) -> Option<Self> {
        if input.len() < Dialect::Artemis.handshake().len() {
            return None;
        }
        let mut opening = BytesMut::from(&input[..input.len().min(OPENING_MAX)]);
        Dialect::take(&mut opening);
        let undecided = (input.len() >= OPENING_MAX).then_some(Self::Other);
        Self::read(&mut opening)
            .unwrap_or(Some(Self::Other))
            .or(undecided)
    }

    /// Takes a failover check without credentials out of the opening, and returns the reply that lets the client go on. It then
    /// subscribes to the topology, and so shows its version. `Some(None)`: there is no such check. `None`: more is needed.
    #[doc(hidden)]
    pub fn accept_failover_check(input: &mut BytesMut) -> Option<Option<BytesMut>> {
        let Some((frame, at)) = find(input, |kind| kind == Kind::CheckForFailover)? else {
            return Some(None);
        };
        if connect::credentials(&frame) != Ok(None) {
            return Some(None);
        }
        let rest = input.split_off(at).split_off(frame.size());
        input.extend_from_slice(&rest);
        let (ok_to_failover, mut bytes) = (true, BytesMut::new());
        let reply = Packet::CheckForFailoverReply(CheckForFailoverReply { ok_to_failover });
        reply.encode(channel::SESSION, Version::NEWEST, &mut bytes);
        Some(Some(bytes))
    }

    /// Whether the client of this opening follows a redirect; `None`: more is needed.
    #[doc(hidden)]
    pub fn follows_redirects(input: &[u8]) -> Option<bool> {
        let request = find(input, |kind| kind != Kind::Ping)?;
        let version = match request.map(|(frame, _)| Packet::decode(&frame, Version::default())) {
            Some(Ok(Packet::SubscribeTopology(it))) => {
                it.client_version.0.map(Version::spoken_with)
            }
            _ => None,
        };
        Some(version.is_some_and(|it| it.disconnect_form() >= 3))
    }

    fn read(frames: &mut BytesMut) -> Result<Option<Self>, Malformed> {
        let mut found = None;
        loop {
            match next_kind(frames) {
                Some(Kind::CheckForFailover) => return Ok(Some(Self::FailoverCheck)),
                Some(Kind::CreateSession | Kind::CreateSessionV2) => return Ok(Some(Self::Other)),
                _ => {}
            }
            let Some(frame) = Frame::take(frames, OPENING_MAX)? else {
                return Ok(found);
            };
            match Packet::decode(&frame, Version::default())? {
                Packet::Ping(_) => {}
                Packet::SubscribeTopology(it) if !it.cluster_connection => {
                    found = Some(Self::Topology);
                }
                _ => return Ok(found.or(Some(Self::Other))),
            }
        }
    }
}

/// The first frame of a wanted type within an opening, and its offset. `Some(None)`: it has none. `None`: more is needed.
fn find(input: &[u8], is_wanted: impl Fn(Kind) -> bool) -> Option<Option<(Frame, usize)>> {
    let length = input.len().min(OPENING_MAX);
    let mut frames = BytesMut::from(&input[..length]);
    Dialect::take(&mut frames);
    loop {
        let at = length - frames.len();
        match Frame::take(&mut frames, OPENING_MAX) {
            Ok(Some(frame)) if frame.kind().is_ok_and(&is_wanted) => {
                return Some(Some((frame, at)));
            }
            Ok(Some(_)) => {}
            Ok(None) if length < OPENING_MAX => return None,
            Ok(None) | Err(_) => return Some(None),
        }
    }
}

/// A broker that has answered a [probe](ActiveBroker::probe) as the active one of its node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ActiveBroker {
    /// The node that it serves.
    pub node_id: Arc<str>,
    /// Where clients reach it (`host:port`).
    pub address: Arc<str>,
    /// Where clients reach its peer.
    pub backup: Option<Arc<str>>,
    /// The other parameters of its connector.
    reach: Vec<(String, String)>,
}

impl ActiveBroker {
    /// Asks a broker for its topology as a cluster member does. That is never relayed, so two passive brokers cannot
    /// relay to each other.
    pub fn probe(dialect: Dialect) -> BytesMut {
        let mut bytes = BytesMut::from(&dialect.handshake()[..]);
        let subscribe = Packet::SubscribeTopology(SubscribeTopology {
            cluster_connection: true,
            client_version: Form(Some(Version::NEWEST.number())),
        });
        subscribe.encode(channel::CONTROL, Version::NEWEST, &mut bytes);
        bytes
    }

    /// Reads the first frame of the answer to a probe; `None`: the broker is not active.
    pub fn from_answer(frame: &Frame) -> Option<Self> {
        let Ok(Packet::ClusterTopology(news)) = Packet::decode(frame, Version::NEWEST) else {
            return None;
        };
        let parameters = news.member.as_ref()?.primary.as_ref()?.parameters.iter();
        let reach = parameters.filter_map(|it| match (&*it.key, &it.value) {
            ("host" | "port", _) => None,
            (_, Parameter::Text(value)) => Some((it.key.clone(), value.clone())),
            _ => None,
        });
        let reach = reach.collect();
        let node = cluster::node_from_topology(*news);
        let is_from_active = node.event & Topology::event(0, true, 0) != 0;
        Some(Self {
            node_id: node.node_id,
            address: node.active.filter(|_| is_from_active)?,
            backup: node.backup,
            reach,
        })
    }

    /// The same with these parameters of its connector, unless it has named some. With security it names none.
    #[doc(hidden)]
    #[must_use]
    pub fn or_reach(mut self, reach: &[(String, String)]) -> Self {
        if self.reach.is_empty() {
            self.reach = reach.to_vec();
        }
        self
    }

    /// The same pair as reached through acceptors whose ports are `offset` above those of the connectors.
    pub fn with_port_offset(self, offset: i32) -> Option<Self> {
        let shifted = |address: &str| {
            let (host, port) = host_and_port(address)?;
            let port = u16::try_from(i32::from(port) + offset).ok()?;
            Some(Arc::from(topology::address(host, port)))
        };
        Some(Self {
            address: shifted(&self.address)?,
            backup: self.backup.as_deref().and_then(shifted),
            ..self
        })
    }
}

/// Forwards the frames of a relayed connection until the client asks for a session. The host copies bytes from then on.
///
/// At that moment the client is told where to fail over when the relaying broker dies. A client takes a backup only from a
/// topology member whose primary is the address that it has connected to. So it is sent such a member under an id of its
/// own, which is then corrected (a client without `ha=true` never removes a member) and removed.
#[derive(Debug)]
pub struct RelayHandshake {
    active: ActiveBroker,
    event: i64,
    has_dialect: bool,
    /// Known once the client has subscribed to the topology.
    version: Option<Version>,
    /// The handshake lasts until the active broker has granted a session.
    awaits_session: bool,
    has_session: bool,
    /// Bytes for the active broker, drained by the host.
    pub to_active: BytesMut,
    /// Bytes for the client, drained by the host. They end at a frame boundary.
    pub to_client: BytesMut,
}

impl RelayHandshake {
    /// `event` dates the extra member; it must be at least three above that of any earlier relay.
    pub fn new(active: ActiveBroker, event: i64) -> Self {
        Self {
            active,
            event,
            has_dialect: false,
            version: None,
            awaits_session: false,
            has_session: false,
            to_active: BytesMut::new(),
            to_client: BytesMut::new(),
        }
    }

    /// Makes the handshake last until the client has logged in, so that it is told no address before.
    #[doc(hidden)]
    #[must_use]
    pub const fn until_login(mut self) -> Self {
        self.awaits_session = true;
        self
    }

    /// Forwards whole frames of the client. `true`: the handshake is over, and what is left in either input is to be
    /// forwarded as it is.
    ///
    /// # Errors
    /// A frame is malformed, or too long for a client that has not logged in.
    pub fn receive_from_client(&mut self, input: &mut BytesMut) -> Result<bool, Malformed> {
        if !self.has_dialect {
            if input.len() < Dialect::Artemis.handshake().len() {
                return Ok(false);
            }
            if let Some(dialect) = Dialect::take(input) {
                self.to_active.extend_from_slice(dialect.handshake());
            }
            self.has_dialect = true;
        }
        loop {
            if self.has_session {
                return Ok(true);
            }
            if let Some(Kind::CreateSession | Kind::CreateSessionV2 | Kind::ReattachSession) =
                next_kind(input).filter(|_| !self.awaits_session)
            {
                self.announce_failover_target();
                return Ok(true);
            }
            let Some(mut bytes) = whole_frame(input)? else {
                return Ok(false);
            };
            self.to_active.extend_from_slice(&bytes);
            if let Some(Kind::SubscribeTopologyV2) = next_kind(&bytes)
                && let Some(frame) = Frame::take(&mut bytes, GUEST_FRAME_MAX)?
                && let Packet::SubscribeTopology(it) = Packet::decode(&frame, Version::default())?
            {
                self.version = it.client_version.0.map(Version::spoken_with);
            }
        }
    }

    /// Forwards whole frames of the active broker.
    ///
    /// # Errors
    /// A frame has an impossible length.
    pub fn receive_from_active(&mut self, input: &mut BytesMut) -> Result<(), Malformed> {
        while !self.has_session
            && let Some(bytes) = whole_frame(input)?
        {
            if self.awaits_session && grants_session(&bytes) {
                self.has_session = true;
                self.announce_failover_target();
            }
            self.to_client.extend_from_slice(&bytes);
        }
        Ok(())
    }

    /// The frame that makes the client reconnect to the active broker directly. It is empty for a client that cannot follow a
    /// redirect, which fails over when its connection closes.
    #[doc(hidden)]
    pub fn redirect(&self) -> BytesMut {
        let mut bytes = BytesMut::new();
        if let Some(version) = self.version.filter(|it| it.disconnect_form() >= 3) {
            let active = &self.active;
            let target = Some(&active.address);
            let packet = disconnect_packet(&active.node_id, target, &active.reach, version);
            packet.encode(channel::CONTROL, version, &mut bytes);
        }
        bytes
    }

    fn announce_failover_target(&mut self) {
        let (Some(version), Some(own)) = (self.version, &self.active.backup) else {
            return;
        };
        let node_id: Arc<str> = format!("{}@{own}", self.active.node_id).into();
        let (own, peer) = (Some(own), Some(&self.active.address));
        let steps = [(own, peer), (peer, own), (None, None)];
        // HornetQ's client handles topology changes concurrently, so a later step could undo the first.
        let count = match version.number() <= LAST_OF_HORNETQ_CLASSES {
            true => 1,
            false => steps.len(),
        };
        for (event, (active, backup)) in (self.event..).zip(steps).take(count) {
            let member = Member {
                node_id: Arc::clone(&node_id),
                event,
                active: active.cloned(),
                backup: backup.cloned(),
                ..Member::default()
            };
            let packet = cluster::member(&member, None, false, &self.active.reach, version);
            packet.encode(channel::CONTROL, version, &mut self.to_client);
        }
    }
}

/// Follows the frames of a copied stream without keeping them, so that a frame can be inserted between two.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct FrameBoundary {
    /// The bytes of the next length field that have passed, and their number.
    length: (u32, usize),
    /// The bytes that the current frame lacks after its length field.
    rest: usize,
}

impl FrameBoundary {
    const LENGTH_BYTES: usize = 4;

    /// These bytes are the next ones of the stream.
    pub fn pass(&mut self, mut bytes: &[u8]) {
        loop {
            let skipped = self.rest.min(bytes.len());
            self.rest -= skipped;
            let Some((byte, after)) = bytes[skipped..].split_first() else {
                return;
            };
            bytes = after;
            self.length = (self.length.0 << 8 | u32::from(*byte), self.length.1 + 1);
            if self.length.1 == Self::LENGTH_BYTES {
                self.rest = std::mem::take(&mut self.length).0 as usize;
            }
        }
    }

    /// How many more bytes certainly belong to the current frame; 0 between two frames.
    pub fn missing(&self) -> usize {
        match self.length.1 {
            0 => self.rest,
            passed => Self::LENGTH_BYTES - passed,
        }
    }
}

/// Whether a whole frame of the active broker creates or reattaches a session.
fn grants_session(bytes: &[u8]) -> bool {
    let frame = Frame::take(&mut BytesMut::from(bytes), GUEST_FRAME_MAX);
    match frame
        .ok()
        .flatten()
        .map(|it| Packet::decode(&it, Version::default()))
    {
        Some(Ok(Packet::CreateSessionResponse(_))) => true,
        Some(Ok(Packet::ReattachSessionResponse(it))) => it.reattached,
        _ => false,
    }
}

fn whole_frame(input: &mut BytesMut) -> Result<Option<BytesMut>, Malformed> {
    let length = Frame::length(input, GUEST_FRAME_MAX)?;
    let length = length.filter(|length| *length <= input.len());
    Ok(length.map(|length| input.split_to(length)))
}
