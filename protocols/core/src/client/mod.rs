// SPDX-License-Identifier: Apache-2.0
//! The client's side of a Core connection, for the broker's [outgoing](crate::outgoing) connections and the command line.

mod credit;
mod incoming;
mod liveness;
mod probe;
mod session;

use std::time::Duration;

use bytes::{BufMut, BytesMut};
use hind_model::outgoing::Timeouts;
use hind_model::protocol::Segments;
use hind_model::run;
use hind_model::security::user::Credentials;
use hind_model::site::REACH;
use hind_model::time::Instant;

use crate::codec::connect::{self, Plain};
use crate::codec::packet::cluster::ClusterConnect;
use crate::codec::packet::topology::{ClusterTopology, SubscribeTopology};
use crate::codec::{Dialect, Form, Frame, Malformed, Packet, Version, channel};
use crate::context::write_packet;
use crate::{admission, greeting};

pub use credit::{ConsumerWindow, ProducerCredit};
pub use incoming::{Departure, Failure, Incoming};
use liveness::Liveness;
use probe::Probe;
use session::Session;
pub use session::{Sequence, SessionChannel, SessionOptions};

/// The version of a broker whose topology does not state one (Artemis 2.7 to 2.17).
const UNSTATED_VERSION: Version = Version::spoken_with(130);
/// The first version that takes a client id with the request for a session.
const CLIENT_ID_VERSION: Version = Version::spoken_with(131);

/// What a client is to the broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Role {
    /// An ordinary client.
    Application,
    /// Another broker, which asks whether the peer is Hind.
    Broker,
    /// Like `Broker`, and subscribed to the topology as a cluster member.
    Member,
}

/// The state machine of one connection to a broker: handshake, framing, pings, topology subscription, cluster login and
/// sessions with their requests, sends and producer credit.
///
/// Methods that take `out` append frames for the broker. [`Client::next`] handles the broker's bytes, and
/// [`Client::expire`] the passing of [`Client::deadline`]. After a [`Failure`] the owner closes the connection.
///
/// Sessions have no confirmation window, so the broker keeps nothing for them once the connection is lost.
///
/// *Limits*: a frame has at most `frame_bytes_max` bytes. Nothing that the broker sends is stored: frames for unknown
/// channels, and replies and credit that were not requested, are dropped.
#[derive(Debug)]
pub struct Client {
    version: Version,
    frame_bytes_max: usize,
    liveness: Liveness,
    /// The node id in the greeting of a Hind broker.
    hind_node_id: Option<String>,
    names_transfers: bool,
    probe: Probe,
    /// The initial topology is incomplete.
    awaits_topology: bool,
    awaits_cluster_login: bool,
    /// What is sent once the broker has answered the CONNECT; `None`: no answer is awaited.
    after_connect: Option<Vec<(Packet, i64)>>,
    /// The broker is Artemis from 2.57 on, which by default closes the connection at a frame above 128 KiB.
    limits_frames: bool,
    /// In the order of their channels, which is that of their creation.
    sessions: Vec<Session>,
    /// The consumer of the last [`Incoming::ConsumerClosed`], if the broker has named one.
    closed_consumer: Option<i64>,
    /// The broker has answered that it takes the reach of a federation.
    pub(crate) takes_reach: bool,
    /// The length of the input after the last call. Longer input means that the broker has sent something.
    unread: usize,
}

impl Client {
    /// Begins a connection: appends the handshake, the first ping and the subscription to the topology. Sessions and the
    /// cluster login may be requested at once; a session that is requested after [`Client::has_topology`] also works with
    /// older brokers.
    pub fn connect(
        role: Role,
        timeouts: Timeouts,
        frame_bytes_max: usize,
        now: Instant,
        out: &mut Segments,
    ) -> Self {
        Self::connect_as(role, None, timeouts, frame_bytes_max, now, out)
    }

    /// As [`Client::connect`]. With `login` it first sends a CONNECT, because a secured broker tells the topology only to a
    /// client that has logged in. The owner answers [`Incoming::Connected`] with [`Client::subscribe`].
    pub(crate) fn connect_as(
        role: Role,
        login: Option<&Credentials>,
        timeouts: Timeouts,
        frame_bytes_max: usize,
        now: Instant,
        out: &mut Segments,
    ) -> Self {
        let mut client = Self {
            version: Version::NEWEST,
            frame_bytes_max,
            liveness: Liveness::new(timeouts, now),
            hind_node_id: None,
            names_transfers: false,
            probe: Probe::Idle,
            awaits_topology: true,
            awaits_cluster_login: false,
            after_connect: None,
            limits_frames: false,
            sessions: Vec::new(),
            closed_consumer: None,
            takes_reach: false,
            unread: 0,
        };
        out.head().put_slice(Dialect::Artemis.handshake());
        client.ping(now, out);
        if role != Role::Application {
            client.write(
                &greeting::packet(greeting::TRANSFERS),
                channel::CONTROL,
                out,
            );
        }
        let subscribe = Packet::SubscribeTopology(SubscribeTopology {
            cluster_connection: role == Role::Member,
            client_version: Form(Some(client.version.number())),
        });
        if let Some(credentials) = login {
            let Credentials { user, password } = credentials.clone();
            connect::write(&Plain { user, password }, out.head());
            client.after_connect = Some(Vec::new());
        }
        client.write_after_connect(subscribe, channel::CONTROL, out);
        client.liveness.call(now);
        client
    }

    /// Sends what has waited for [`Incoming::Connected`].
    pub(crate) fn subscribe(&mut self, out: &mut Segments) {
        for (packet, channel) in self.after_connect.take().unwrap_or_default() {
            self.write(&packet, channel, out);
        }
    }

    fn write_after_connect(&mut self, packet: Packet, channel: i64, out: &mut Segments) {
        match &mut self.after_connect {
            Some(waiting) => waiting.push((packet, channel)),
            None => drop(self.write(&packet, channel, out)),
        }
    }

    /// The size from which a message must be sent in parts, in bytes: `configured`, unless the broker takes no such frame.
    pub(crate) fn large_message_size_min(&self, configured: u64) -> u64 {
        const WHOLE_MAX: u64 = 127 * 1024;
        match self.limits_frames {
            true => configured.min(WHOLE_MAX),
            false => configured,
        }
    }

    /// Whether the initial topology is complete.
    pub const fn has_topology(&self) -> bool {
        !self.awaits_topology
    }

    /// The broker's node id if it is Hind, and newer than 0.1.0. It is known before the first topology update, but never
    /// in the role [`Role::Application`].
    pub fn hind_node_id(&self) -> Option<&str> {
        self.hind_node_id.as_deref()
    }

    /// Whether the broker takes [named transfers](hind_model::site::TransferName).
    pub(crate) const fn names_transfers(&self) -> bool {
        self.names_transfers
    }

    /// Logs in as a cluster member. Answered by [`Incoming::ClusterLogin`].
    pub fn cluster_login(&mut self, credentials: &Credentials, now: Instant, out: &mut Segments) {
        let connect = Packet::ClusterConnect(ClusterConnect {
            user: credentials.user.clone().unwrap_or_default(),
            password: credentials.password.clone().unwrap_or_default(),
        });
        self.write_after_connect(connect, channel::CLUSTER, out);
        if !std::mem::replace(&mut self.awaits_cluster_login, true) {
            self.liveness.call(now);
        }
    }

    /// Sends a packet on the cluster channel, such as an announcement.
    pub fn send_to_cluster(&self, packet: &Packet, out: &mut Segments) {
        self.write(packet, channel::CLUSTER, out);
    }

    /// Sends this broker's statement of its run, or other data under that key.
    pub(crate) fn send_run(&mut self, data: &str, out: &mut Segments) {
        self.write_after_connect(admission::packet(data), channel::CONTROL, out);
    }

    /// Sends a packet on the federation channel.
    pub(crate) fn send_to_federation(&self, packet: &Packet, out: &mut Segments) {
        self.write(packet, channel::FEDERATION, out);
    }

    /// Takes the id of the consumer that [`Incoming::ConsumerClosed`] is about; `None` if the broker closes the connection too.
    pub(crate) fn closed_consumer(&mut self) -> Option<i64> {
        self.closed_consumer.take()
    }

    /// Takes frames from `input` until one concerns the owner; `None`: more bytes are needed.
    ///
    /// # Errors
    /// A frame is malformed or too long. Packets of unknown types are skipped.
    pub fn next(
        &mut self,
        now: Instant,
        input: &mut BytesMut,
    ) -> Result<Option<Incoming>, Failure> {
        if input.len() > self.unread {
            self.liveness.record_activity(now);
        }
        let mut incoming = None;
        while incoming.is_none()
            && let Some(frame) = Frame::take(input, self.frame_bytes_max)?
        {
            incoming = match Packet::decode(&frame, self.version) {
                Ok(packet) => self.dispatch(packet, &frame, now),
                Err(Malformed::UnknownPacket(_)) => None,
                Err(malformed) => return Err(malformed.into()),
            };
        }
        self.unread = input.len();
        Ok(incoming)
    }

    /// When [`Client::expire`] must be called at the latest.
    pub fn deadline(&self) -> Instant {
        self.liveness.deadline()
    }

    /// Sends a ping if one is due.
    ///
    /// # Errors
    /// The broker has been silent for the connection TTL, or a reply is overdue.
    pub fn expire(&mut self, now: Instant, out: &mut Segments) -> Result<(), Failure> {
        self.liveness.check(now)?;
        if self.liveness.is_ping_due(now) {
            self.ping(now, out);
        }
        Ok(())
    }

    /// Fails the connection after this much silence, even if the connection TTL is longer. The broker's own limit stays.
    pub fn limit_silence(&mut self, limit: Duration) {
        self.liveness.limit_silence(limit);
    }

    /// Sends a ping now, for an owner that keeps the time limits itself.
    pub fn ping(&mut self, now: Instant, out: &mut Segments) {
        let ping = Packet::Ping(self.liveness.ping(now));
        self.write(&ping, channel::CONTROL, out);
    }

    fn write(&self, packet: &Packet, channel: i64, out: &mut Segments) -> usize {
        write_packet(packet, channel, self.version, out)
    }

    fn dispatch(&mut self, packet: Packet, frame: &Frame, now: Instant) -> Option<Incoming> {
        match frame.channel {
            channel::CONTROL => self.handle_control_channel(packet, now),
            channel::SESSION if self.after_connect.is_some() => match packet {
                // A passive broker declines, and names the active one at the subscription.
                Packet::CheckForFailoverReply(_) => {
                    self.limits_frames = connect::is_response(frame);
                    Some(Incoming::Connected(Ok(())))
                }
                Packet::Exception(exception) => Some(Incoming::Connected(Err(exception))),
                _ => None,
            },
            channel::SESSION if self.probe.takes(&packet) => None,
            channel::SESSION => self.handle_creation(packet, now),
            channel::CLUSTER => self.handle_cluster_channel(packet, now),
            _ => self.handle_session_channel(packet, frame, now),
        }
    }

    fn handle_control_channel(&mut self, packet: Packet, now: Instant) -> Option<Incoming> {
        match packet {
            // A passive broker that declines a CONNECT sends its node unasked.
            Packet::ClusterTopology(_) if self.after_connect.is_some() => None,
            Packet::ClusterTopology(update) => {
                self.note_topology(&update, now);
                Some(Incoming::Topology(update))
            }
            Packet::AddMetadata(metadata) if metadata.key == greeting::TRANSFERS => {
                self.names_transfers = true;
                None
            }
            Packet::AddMetadata(metadata) if metadata.key == run::KEY => {
                Some(Incoming::Cluster(Packet::AddMetadata(metadata)))
            }
            Packet::AddMetadata(metadata) if self.awaits_topology => {
                self.hind_node_id = greeting::is_greeting(&metadata).then_some(metadata.data);
                None
            }
            Packet::AddMetadata(metadata) if metadata.key == REACH => {
                self.takes_reach = true;
                None
            }
            Packet::DisconnectConsumerKill(_) => Some(Incoming::ConsumerClosed),
            other => Departure::of(other).map(|it| Incoming::Disconnect(Box::new(it))),
        }
    }

    fn note_topology(&mut self, update: &ClusterTopology, now: Instant) {
        let Some(member) = update.member.as_ref().filter(|_| self.awaits_topology) else {
            return;
        };
        if self.sessions.is_empty() {
            // An older broker refuses a session of a newer version.
            let stated = update.server_version.0.map(Version::spoken_with);
            self.version = stated.map_or(UNSTATED_VERSION, |it| it.max(UNSTATED_VERSION));
        }
        if member.last {
            self.awaits_topology = false;
            self.liveness.answered(now);
        }
    }

    fn handle_cluster_channel(&mut self, packet: Packet, now: Instant) -> Option<Incoming> {
        let Packet::ClusterConnectReply(reply) = packet else {
            return Some(Incoming::Cluster(packet));
        };
        std::mem::take(&mut self.awaits_cluster_login).then(|| {
            self.liveness.answered(now);
            Incoming::ClusterLogin(reply.authorized)
        })
    }
}
