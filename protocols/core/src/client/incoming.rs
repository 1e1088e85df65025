// SPDX-License-Identifier: Apache-2.0
//! What a [`Client`](super::Client) reports to its owner.

use std::fmt;
use std::time::Duration;

use super::{Sequence, SessionChannel};
use crate::codec::packet::connection::{Exception, reason};
use crate::codec::packet::topology::ClusterTopology;
use crate::codec::{Malformed, Packet, TransportConfiguration};

/// Something that the broker has sent.
#[derive(Clone, PartialEq, Debug)]
pub enum Incoming {
    /// A node has joined, changed or left.
    Topology(Box<ClusterTopology>),
    /// Whether the broker has accepted the cluster credentials.
    ClusterLogin(bool),
    /// Any other packet on the cluster channel.
    Cluster(Packet),
    /// The session was created, or refused.
    Session(SessionChannel, Result<(), Exception>),
    /// The reply to the session's oldest request.
    Reply(SessionChannel, Result<Packet, Exception>),
    /// The broker has stored a message, durably if it is durable, or has refused it. Outcomes can arrive out of order.
    Outcome(SessionChannel, Sequence, Result<(), Exception>),
    /// The producer credit of one of the session's addresses has grown, or was refused.
    Credit(SessionChannel),
    /// `Receive`, `ReceiveLarge` or `ReceiveContinuation`, and its cost in consumer credit.
    Delivery(SessionChannel, Packet, usize),
    /// The broker has closed a consumer.
    ConsumerClosed,
    /// The broker is about to close the connection.
    Disconnect(Box<Departure>),
    /// The broker has answered the login that precedes the subscription to the topology.
    #[doc(hidden)]
    Connected(Result<(), Exception>),
}

/// Why the broker closes the connection, from any of the three forms of DISCONNECT.
#[derive(Clone, PartialEq, Debug)]
pub struct Departure {
    /// The broker's node id.
    pub node_id: Option<String>,
    /// One of the numbers in [`reason`].
    pub reason: i8,
    /// The node that takes over its clients or its messages.
    pub target_node_id: Option<String>,
    /// The connector of that node.
    pub target_connector: Option<TransportConfiguration>,
}

impl Departure {
    pub(super) fn of(packet: Packet) -> Option<Self> {
        let (node_id, reason, target_node_id, target_connector) = match packet {
            Packet::Disconnect(it) => (it.node_id, reason::SHUT_DOWN, None, None),
            Packet::DisconnectV2(it) => {
                (it.node_id, reason::SCALE_DOWN, it.scale_down_node_id, None)
            }
            Packet::DisconnectV3(it) => (
                it.node_id,
                it.reason,
                it.target_node_id,
                it.target_connector,
            ),
            _ => return None,
        };
        Some(Self {
            node_id: node_id.map(|it| it.0),
            reason,
            target_node_id: target_node_id.map(|it| it.0),
            target_connector,
        })
    }

    /// Whether the broker sends its clients to another broker, instead of stopping.
    pub const fn is_redirect(&self) -> bool {
        matches!(self.reason, reason::REDIRECT | reason::REDIRECT_CRITICAL)
    }

    /// The node that has taken over the broker's messages, if it has scaled down.
    pub fn scale_down_target(&self) -> Option<&str> {
        let scales_down = matches!(
            self.reason,
            reason::SCALE_DOWN | reason::SCALE_DOWN_CRITICAL
        );
        self.target_node_id.as_deref().filter(|_| scales_down)
    }
}

/// Why a connection cannot be used any longer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Failure {
    /// A frame cannot be decoded.
    Malformed(Malformed),
    /// Nothing has arrived within this connection TTL.
    Silent(Duration),
    /// A reply has not arrived within this call timeout.
    NoReply(Duration),
}

impl From<Malformed> for Failure {
    fn from(malformed: Malformed) -> Self {
        Self::Malformed(malformed)
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Malformed(malformed) => malformed.fmt(f),
            Self::Silent(ttl) => write!(
                f,
                "no data from the other broker within the connection TTL of {} ms",
                ttl.as_millis()
            ),
            Self::NoReply(timeout) => write!(
                f,
                "no reply from the other broker within the call timeout of {} ms",
                timeout.as_millis()
            ),
        }
    }
}

impl std::error::Error for Failure {}
