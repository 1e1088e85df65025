// SPDX-License-Identifier: Apache-2.0
//! The parts of an MQTT session that the engine stores: expiry, subscriptions and the will.

use std::sync::Arc;

use crate::address::routing_type::RoutingType;
use crate::message::{Message, Qos};

/// How long a client session outlives its connection, in seconds.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct SessionExpiry(pub u32);

impl SessionExpiry {
    /// The session ends with the connection.
    pub const AT_ONCE: Self = Self(0);
    /// The session never expires.
    pub const NEVER: Self = Self(u32::MAX);
}

/// An MQTT subscription as the client requested it. The engine stores it for the protocol and reads only the filter,
/// which is unique within a session.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClientSubscription {
    /// The topic filter as the client wrote it, `$share/…` included.
    pub filter: Arc<str>,
    /// The QoS granted.
    pub qos: Qos,
    /// The client's own messages are not delivered to it.
    pub no_local: bool,
    /// Deliveries keep the RETAIN flag that the message was published with.
    pub retain_as_published: bool,
    /// When retained messages are sent: 0 always, 1 if the subscription is new, 2 never.
    pub retain_handling: u8,
    /// The Subscription Identifier.
    pub identifier: Option<u32>,
}

/// An MQTT will: a message that is published when the client's connection is lost, unless the client reconnects within
/// the delay. It is sent with the client's permissions.
#[derive(Clone, PartialEq, Debug)]
pub struct Will {
    /// The message, as in [`Send`](crate::command::Send).
    pub message: Message,
    /// As [`Send::routing`](crate::command::Send::routing).
    pub routing: Option<RoutingType>,
    /// As [`Send::retain`](crate::command::Send::retain).
    pub retain: bool,
    /// The Will Delay Interval in seconds. The end of the session cuts it short.
    pub delay_s: u32,
}
