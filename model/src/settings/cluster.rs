// SPDX-License-Identifier: Apache-2.0
//! The settings by which messages move between brokers: bridges, cluster connections, message groups and scale-down.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::time::Duration;

use super::DivertRouting;
use crate::ha::cluster::{BroadcastGroup, ClusterConnection, ClusterUser, Peers};
use crate::ha::connector::Connector;
use crate::outgoing::{Retry, Timeouts};
use crate::security::user::Credentials;

/// Settings of the node or the engine, to which it dereferences, together with those of the cluster.
///
/// Programs may build the former with struct literals, so they cannot gain a field.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Clustered<T> {
    /// The other settings.
    pub base: T,
    /// Bridges and cluster connections.
    pub cluster: ClusterSettings,
}

impl<T> From<T> for Clustered<T> {
    /// Without bridges or cluster connections.
    fn from(base: T) -> Self {
        let cluster = ClusterSettings::default();
        Self { base, cluster }
    }
}

impl<T> Deref for Clustered<T> {
    type Target = T;

    #[inline]
    fn deref(&self) -> &T {
        &self.base
    }
}

impl<T> DerefMut for Clustered<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.base
    }
}

/// The engine's part of the cluster settings.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClusterSettings {
    /// The credentials of cluster members; `None`: no cluster bridge is made.
    pub user: Option<ClusterUser>,
    /// The cluster connections.
    pub connections: Vec<ClusterConnection>,
    /// The Core bridges.
    pub bridges: Vec<BridgeDeployment>,
    /// All connectors, for the bridges that management creates.
    pub connectors: Vec<Connector>,
    /// All discovery groups, for the bridges that management creates. None is [`Peers::Static`].
    pub discovery_groups: Vec<Peers>,
    /// The broadcast groups, for management.
    pub broadcast_groups: Vec<BroadcastGroup>,
    /// `<grouping-handler>`.
    pub grouping: Option<GroupingHandler>,
    /// `<scale-down>`, enabled or not.
    pub scale_down: Option<ScaleDown>,
    /// `internal-naming-prefix`: the start of the names of store-and-forward queues.
    pub internal_prefix: Arc<str>,
}

/// What [`ClusterSettings::lacks_credentials`] means for an operator.
#[doc(hidden)]
pub const NO_CREDENTIALS: &str = "The cluster user and password are Artemis's well-known defaults, so this broker joins no cluster \
    and exchanges no messages with other nodes.";
/// What to do about [`NO_CREDENTIALS`].
#[doc(hidden)]
pub const CREDENTIALS_REMEDY: &str = "Add <cluster-user>cluster</cluster-user> <cluster-password>YOUR-SECRET</cluster-password> to \
    <core> on every node, and restart. To join Artemis nodes that use the defaults, add \
    <accept-default-cluster-credentials>true</accept-default-cluster-credentials> instead.";

impl ClusterSettings {
    /// Whether there is a cluster connection that cannot be used for lack of credentials.
    #[doc(hidden)]
    pub fn lacks_credentials(&self) -> bool {
        self.user.is_none() && !self.connections.is_empty()
    }
}

impl Default for ClusterSettings {
    fn default() -> Self {
        Self {
            user: None,
            connections: Vec::new(),
            bridges: Vec::new(),
            connectors: Vec::new(),
            discovery_groups: Vec::new(),
            broadcast_groups: Vec::new(),
            grouping: None,
            scale_down: None,
            internal_prefix: "$.artemis.internal.".into(),
        }
    }
}

/// A `<bridge>`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BridgeDeployment {
    /// Unique among bridges.
    pub name: Arc<str>,
    /// The local queue (`queue-name`).
    pub queue: Arc<str>,
    /// The address at the other broker; `None`: each message's own.
    pub forwarding_address: Option<Arc<str>>,
    /// Only matching messages are forwarded; empty for all.
    pub filter: String,
    /// `routing-type`.
    pub routing: DivertRouting,
    /// The properties of the header transformer, if it is configured.
    pub headers: Option<Vec<(Arc<str>, Arc<str>)>>,
    /// The brokers to connect to.
    pub peers: Peers,
    /// Whether the bridge follows its target to the target's backup.
    pub ha: bool,
    /// `user` and `password`; the cluster's by default.
    pub credentials: Credentials,
    /// The client id that the other broker shows.
    pub client_id: Option<Arc<str>>,
    /// The number of connections.
    pub concurrency: u32,
    /// `use-duplicate-detection`.
    pub duplicate_detection: bool,
    /// `confirmation-window-size`, in bytes.
    pub confirmation_window: u64,
    /// `producer-window-size`, in bytes; `None`: no flow control.
    pub producer_window: Option<u64>,
    /// Messages from this size are sent in parts.
    pub min_large_message_size: u64,
    /// The time limits of its connections.
    pub timeouts: Timeouts,
    /// When a connection is tried again.
    pub retry: Retry,
    /// How often the same node is tried before another one; `None`: without end.
    pub reconnect_attempts_same_node: Option<u32>,
    /// How long a stopping bridge waits for the confirmation of messages in flight.
    pub pending_ack_timeout: Duration,
}

/// A `<grouping-handler>`: keeps a message group on one node of the cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupingHandler {
    /// Its name.
    pub name: Arc<str>,
    /// This node decides (`LOCAL`); otherwise it asks the one that does (`REMOTE`).
    pub is_local: bool,
    /// The address filter of its notifications.
    pub address: Arc<str>,
    /// How long a send waits for the decision.
    pub timeout: Duration,
    /// A group that is unused for this long is forgotten; `None`: never.
    pub group_timeout: Option<Duration>,
    /// How often unused groups are looked for.
    pub reaper_period: Duration,
}

/// A `<scale-down>`: on an orderly stop, the node hands its messages to another one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ScaleDown {
    /// When the node scales down without being asked by management.
    pub trigger: ScaleDownTrigger,
    /// The node announces this group, and chooses only a node that announces it too.
    pub group_name: Option<Arc<str>>,
    /// The brokers to choose from; if there are none, the members of the cluster.
    pub peers: Peers,
}

/// When a node scales down by itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ScaleDownTrigger {
    /// Never: `enabled` is false.
    Never,
    /// On an orderly stop.
    Stop,
    /// As a backup, instead of serving.
    Activation,
}
