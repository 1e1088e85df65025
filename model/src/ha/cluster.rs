// SPDX-License-Identifier: Apache-2.0
//! Cluster connections, broadcast groups and discovery groups as typed settings.
//!
//! Fields have the XML names in snake_case and the defaults of Artemis's code. References by name are resolved: a
//! connection holds its connectors.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use crate::address::settings::Factor;
use crate::words;

use super::connector::Connector;

/// The cluster settings of broker.xml, without the HA policy.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Cluster {
    /// The credentials of cluster members; `None`: no broker may join.
    pub user: Option<ClusterUser>,
    /// In the order of the file; their names differ.
    pub connections: Vec<ClusterConnection>,
    /// The groups in which this broker announces its connectors.
    pub broadcast_groups: Vec<BroadcastGroup>,
}

impl Cluster {
    /// The connection of that name, or the first one: what a policy's `cluster-name` means.
    #[must_use]
    pub fn connection(&self, name: Option<&str>) -> Option<&ClusterConnection> {
        let mut connections = self.connections.iter();
        match name {
            Some(name) => connections.find(|connection| connection.name == name),
            None => connections.next(),
        }
    }
}

/// `cluster-user` and `cluster-password`; never Artemis's published defaults.
#[derive(Clone, PartialEq, Eq)]
pub struct ClusterUser {
    /// The same for all members.
    pub name: String,
    /// In the clear.
    pub password: String,
}

/// Passwords never reach a log.
impl fmt::Debug for ClusterUser {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = formatter.debug_struct("ClusterUser");
        shown.field("name", &self.name).finish_non_exhaustive()
    }
}

/// A `<cluster-connection>`: how this broker finds and connects to the other members.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClusterConnection {
    /// Unique.
    pub name: String,
    /// The addresses that are load-balanced: comma-separated prefixes, where `!` excludes one; empty (default): all.
    pub address: String,
    /// The connector at which the other members reach this broker.
    pub connector: Connector,
    /// Where the others are.
    pub peers: Peers,
    /// How often a silent member is looked at. Default 30 s.
    pub check_period: Duration,
    /// A member that is silent for so long is gone. Default 60 s.
    pub connection_ttl: Duration,
    /// How long an answer may take. Default 30 s.
    pub call_timeout: Duration,
    /// The same while the member is failing over; `None` (default): without end.
    pub call_failover_timeout: Option<Duration>,
    /// The pause before a connection is tried again. Default 500 ms.
    pub retry_interval: Duration,
    /// By which the pause grows each time. Default 1.
    pub retry_interval_multiplier: Factor,
    /// The longest pause. Default 2 s.
    pub max_retry_interval: Duration,
    /// How often the first connection is tried; `None` (default): without end.
    pub initial_connect_attempts: Option<u32>,
    /// How often a lost connection is tried; `None` (default): without end.
    pub reconnect_attempts: Option<u32>,
    /// Messages between members carry duplicate ids. Default true.
    pub use_duplicate_detection: bool,
    /// Which members get a message. Default `ON_DEMAND`.
    pub message_load_balancing: MessageLoadBalancing,
    /// How many members a message may pass through; 0: it stays. Default 1.
    pub max_hops: u32,
    /// Messages from this size travel in parts. Default 100 KiB.
    pub min_large_message_size: u64,
    /// Bytes sent to a member and not confirmed. Default 10 MiB.
    pub confirmation_window_size: u64,
    /// Bytes sent to a member and not taken; `None`: any number. Default 1 MiB.
    pub producer_window_size: Option<u64>,
    /// How often a member that has just joined is announced. Default 1 s.
    pub notification_interval: Duration,
    /// How many times. Default 2.
    pub notification_attempts: u32,
    /// How often the whole topology is waited for at start; `None`: without end. Default 30.
    pub topology_scanner_attempts: Option<u32>,
    /// The client id of its connections to other members.
    pub client_id: Option<String>,
}

impl ClusterConnection {
    /// With defaults for all but its own address.
    #[must_use]
    pub const fn new(name: String, connector: Connector) -> Self {
        Self {
            name,
            address: String::new(),
            connector,
            peers: Peers::NONE,
            check_period: Duration::from_secs(30),
            connection_ttl: Duration::from_secs(60),
            call_timeout: Duration::from_secs(30),
            call_failover_timeout: None,
            retry_interval: Duration::from_millis(500),
            retry_interval_multiplier: Factor::ONE,
            max_retry_interval: Duration::from_secs(2),
            initial_connect_attempts: None,
            reconnect_attempts: None,
            use_duplicate_detection: true,
            message_load_balancing: MessageLoadBalancing::OnDemand,
            max_hops: 1,
            min_large_message_size: 100 << 10,
            confirmation_window_size: 10 << 20,
            producer_window_size: Some(1 << 20),
            notification_interval: Duration::from_secs(1),
            notification_attempts: 2,
            topology_scanner_attempts: Some(30),
            client_id: None,
        }
    }
}

/// How the other members are found.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Peers {
    /// `<static-connectors>`: these brokers, and the members that they announce.
    Static {
        /// Maybe none: the others come to us.
        connectors: Vec<Connector>,
        /// Whether only the listed brokers are connected to. Default false.
        allow_direct_connections_only: bool,
    },
    /// `<discovery-group-ref>`: the brokers that announce themselves in the group.
    Discovered(DiscoveryGroup),
    /// `<discovery-group-ref>` to a group of host names: the brokers at all of their addresses.
    Resolved(DnsGroup),
}

/// A `<discovery-group>` that finds brokers by resolving host names, such as that of a headless Kubernetes service.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DnsGroup {
    /// Unique among discovery groups.
    pub name: String,
    /// The names to resolve, each with the port of the brokers' acceptor.
    pub hosts: Vec<(String, u16)>,
    /// How often the names are resolved.
    pub refresh_period: Duration,
}

impl Peers {
    /// No peers are configured.
    pub const NONE: Self = Self::Static {
        connectors: Vec::new(),
        allow_direct_connections_only: false,
    };
}

words! {
    /// Which members get a message that is sent to this one.
    MessageLoadBalancing {
        /// Only this one.
        Off = "OFF",
        /// All, round-robin, with or without a matching consumer.
        Strict = "STRICT",
        /// Those with a matching consumer, round-robin.
        OnDemand = "ON_DEMAND",
        /// This one; messages without a local consumer are redistributed.
        OffWithRedistribution = "OFF_WITH_REDISTRIBUTION",
    }
}

/// A `<broadcast-group>`: announces this broker's connectors periodically.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BroadcastGroup {
    /// Unique among broadcast groups.
    pub name: String,
    /// The multicast group to send to.
    pub udp: UdpGroup,
    /// How often. Default 2 s.
    pub broadcast_period: Duration,
    /// The connectors to announce.
    pub connectors: Vec<Connector>,
}

/// A `<discovery-group>`: receives the announcements of other brokers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DiscoveryGroup {
    /// Unique among discovery groups.
    pub name: String,
    /// Where it listens.
    pub udp: UdpGroup,
    /// A broker that has not announced itself for this long is removed. Default 10 s.
    pub refresh_timeout: Duration,
    /// How long the first announcement is waited for. Default 10 s.
    pub initial_wait_timeout: Duration,
}

/// A UDP multicast group, and the local address from which it is used.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UdpGroup {
    /// A multicast address (`group-address`).
    pub address: IpAddr,
    /// `group-port`.
    pub port: u16,
    /// The interface to use, by its address; `None`: as the system chooses.
    pub local_bind_address: Option<String>,
    /// To send from; `None`: as the system chooses.
    pub local_bind_port: Option<u16>,
}
