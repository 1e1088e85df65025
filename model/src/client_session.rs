// SPDX-License-Identifier: Apache-2.0
//! What an MQTT client asks the engine to keep in its session.

use std::sync::Arc;

use crate::address::routing_type::RoutingType;
use crate::message::{Message, Qos};

/// How long a client session outlives its connection, in seconds.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct SessionExpiry(pub u32);

impl SessionExpiry {
    /// It ends with the connection.
    pub const AT_ONCE: Self = Self(0);
    /// It never ends by itself.
    pub const NEVER: Self = Self(u32::MAX);
}

/// A subscription as the client made it. The engine keeps it for the protocol and reads nothing in it but the filter, by
/// which a session has one at most.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClientSubscription {
    /// The topic filter as the client wrote it, `$share/…` included.
    pub filter: Arc<str>,
    /// The QoS granted.
    pub qos: Qos,
    /// What the client publishes itself is not delivered to it.
    pub no_local: bool,
    /// Deliveries say whether the message was published as retained.
    pub retain_as_published: bool,
    /// When retained messages are sent: 0 always, 1 if the subscription is new, 2 never.
    pub retain_handling: u8,
    /// The client's number for it.
    pub identifier: Option<u32>,
}

/// A message that is sent when the connection of its client is lost, unless the client comes back within the delay. It is
/// sent with the permissions that its client had.
#[derive(Clone, PartialEq, Debug)]
pub struct Will {
    /// The message, as in [`Send`](crate::command::Send).
    pub message: Message,
    /// As there.
    pub routing: Option<RoutingType>,
    /// As there.
    pub retain: bool,
    /// How long it waits, in seconds, at most as long as the session.
    pub delay_s: u32,
}
