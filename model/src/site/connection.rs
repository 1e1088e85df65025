// SPDX-License-Identifier: Apache-2.0
//! The settings of the connections to other sites.

use std::sync::Arc;

use super::{CoreStream, Policy};
use crate::address::name::WildcardSyntax;
use crate::ha::cluster::Peers;
use crate::outgoing::{Retry, Timeouts};
use crate::security::user::Credentials;

/// `<broker-connections>`, `<federations>` and `<mqtt-bridges>`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SiteSettings {
    /// Their names are unique.
    pub connections: Vec<Arc<BrokerConnection>>,
    /// `downstream-authorization`: the roles whose users may make this broker the downstream of a Core federation.
    pub downstream_roles: Vec<String>,
    pub mqtt_bridges: Vec<Arc<super::MqttBridge>>,
}

/// An `<amqp-connection>`, or an upstream or downstream of a Core federation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BrokerConnection {
    pub name: Arc<str>,
    /// Its target as management shows it, without passwords.
    pub uri: Arc<str>,
    pub wire: Wire,
    /// The brokers that are tried in turn.
    pub peers: Peers,
    pub credentials: Credentials,
    /// Whether it connects when the broker becomes active. With a lock coordinator, that one starts it instead.
    pub auto_start: bool,
    /// The lock coordinator that starts and stops it.
    pub lock_coordinator: Option<Arc<str>>,
    pub timeouts: Timeouts,
    pub retry: Retry,
    /// The policies that this broker carries out, of all bridges and federations.
    pub policies: Vec<Arc<Policy>>,
    /// The AMQP federations.
    pub federations: Vec<Federation>,
    pub mirror: Option<Mirror>,
}

/// The protocol of a [`BrokerConnection`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Wire {
    /// AMQP 1.0. The connector's parameters are those of an AMQP acceptor, and those for TLS.
    Amqp,
    /// Core, for a Core federation.
    Core(Arc<CoreStream>),
}

/// A `<federation>` of an AMQP connection. Its local policies are among [`BrokerConnection::policies`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Federation {
    pub name: Arc<str>,
    /// Its properties, which the peer applies to the remote policies.
    pub properties: Vec<(String, String)>,
    /// The policies that the peer carries out.
    pub remote_policies: Vec<Arc<Policy>>,
}

/// A `<mirror>`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Mirror {
    /// `message-acknowledgements`.
    pub acknowledgements: bool,
    pub queue_creation: bool,
    pub queue_removal: bool,
    /// Whether the mirror's queue survives a restart.
    pub durable: bool,
    pub sync: bool,
    /// Prefixes separated by commas; `!` excludes one. Empty for all addresses.
    pub address_filter: String,
    /// Its `<property>` elements.
    pub properties: Vec<(String, String)>,
}

/// The work of one attempt of a [`BrokerConnection`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SiteTask {
    pub connection: Arc<BrokerConnection>,
    /// This node.
    pub node_id: Arc<str>,
    /// The syntax of the policies' matches.
    pub wildcard: WildcardSyntax,
}
