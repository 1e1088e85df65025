// SPDX-License-Identifier: Apache-2.0
//! Where a bridge forwards to: the addresses to try, and what a connection to one of them is asked to do.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use hind_model::ha::NodeId;
use hind_model::ha::cluster::{ClusterConnection, Peers};
use hind_model::outgoing::{ClusterLink, Forward, Retry, Task, Timeouts};
use hind_model::security::user::Credentials;
use hind_model::settings::{BridgeDeployment, DivertRouting};
use hind_model::site::{BrokerConnection, MqttBridge, MqttTask, SiteTask};
use hind_model::topology::Member;

use super::endpoint::{Discovered, Endpoint, connector_at, group_name, static_connectors};
use crate::settings::ClusteredSettings;
use crate::store::Store;
use crate::store::own_address::own_prefixes;

/// What kind of bridge it is.
#[derive(Debug)]
pub(crate) enum Target {
    /// A Core bridge or an MQTT bridge.
    Configured(Configured),
    /// A cluster bridge.
    Member(MemberTarget),
    /// A connection to another site. It has no queue; [`Sites`](crate::links::federation::Sites) decides on its links.
    Site(Arc<BrokerConnection>),
}

/// The target of a Core bridge: any of its connectors at first, and then the same node for as long as the settings allow.
#[derive(Debug)]
pub(crate) struct Configured {
    pub deployment: Arc<BridgeDeployment>,
    /// Set for an MQTT bridge, whose `link` is the deployment.
    pub mqtt: Option<Arc<MqttBridge>>,
    /// The node that the bridge was last connected to.
    pub(super) node: Option<KnownNode>,
}

/// A node to which a Core bridge has forwarded.
#[derive(Clone, Debug)]
pub(super) struct KnownNode {
    pub id: Option<Arc<str>>,
    pub endpoint: Endpoint,
    /// The addresses of its two brokers, if it has ever announced a backup.
    pub pair: Vec<Arc<str>>,
}

/// The target of a cluster bridge.
#[derive(Debug)]
pub(crate) struct MemberTarget {
    /// The index of the cluster connection.
    pub index: usize,
    pub connection: Arc<ClusterConnection>,
    /// The node, as it was last announced.
    pub member: Member,
    /// Set once the node has announced its stop: the node that takes its messages, if any.
    pub(super) leaves: Option<Option<Arc<str>>>,
}

impl Target {
    /// The name of a Core bridge's discovery group.
    pub fn discovery_group(&self) -> Option<&str> {
        match self {
            Self::Configured(it) => group_name(&it.deployment.peers),
            Self::Site(it) => group_name(&it.peers),
            Self::Member(_) => None,
        }
    }

    pub fn mqtt(&self) -> Option<&Arc<MqttBridge>> {
        match self {
            Self::Configured(it) => it.mqtt.as_ref(),
            Self::Site(_) | Self::Member(_) => None,
        }
    }

    /// Whether it is a broker connection with a mirror and nothing else.
    pub(super) fn is_only_mirror(&self) -> bool {
        matches!(self, Self::Site(it) if it.mirror.is_some() && it.policies.is_empty() && it.federations.is_empty())
    }

    /// Whether it starts with the broker, and not by an operator or a lock coordinator.
    pub(super) fn starts_by_itself(&self) -> bool {
        !matches!(self, Self::Site(it) if !it.auto_start || it.lock_coordinator.is_some())
    }

    pub(super) fn retry(&self) -> Retry {
        match self {
            Self::Configured(it) => it.deployment.retry,
            Self::Site(it) => it.retry,
            Self::Member(MemberTarget { connection, .. }) => Retry {
                interval: connection.retry_interval,
                multiplier: connection.retry_interval_multiplier,
                max_interval: connection.max_retry_interval,
                initial_attempts: connection.initial_connect_attempts,
                reconnect_attempts: connection.reconnect_attempts,
            },
        }
    }

    pub(super) fn timeouts(&self) -> Timeouts {
        match self {
            Self::Configured(it) => it.deployment.timeouts,
            Self::Site(it) => it.timeouts,
            Self::Member(MemberTarget { connection, .. }) => Timeouts {
                check_period: connection.check_period,
                connection_ttl: Some(connection.connection_ttl),
                call_timeout: connection.call_timeout,
            },
        }
    }

    /// How long a connection may take to finish.
    pub(super) fn finish_timeout(&self) -> Duration {
        match self {
            Self::Configured(it) => it.deployment.pending_ack_timeout,
            Self::Site(it) => it.timeouts.call_timeout,
            Self::Member(it) => it.connection.call_timeout,
        }
    }

    pub(super) fn credentials(&self, settings: &ClusteredSettings) -> Credentials {
        let user = settings.cluster.user.as_ref();
        match self {
            Self::Configured(it) => it.deployment.credentials.clone(),
            Self::Site(it) => it.credentials.clone(),
            Self::Member(_) => Credentials {
                user: user.map(|it| it.name.clone()),
                password: user.map(|it| it.password.clone()),
            },
        }
    }

    /// The addresses that one attempt, as Artemis counts them, tries in turn after `failures` failed ones.
    pub(super) fn round(
        &self,
        store: &Store,
        discovered: &Discovered,
        failures: u32,
    ) -> VecDeque<Endpoint> {
        let all = match self {
            Self::Configured(it) => it.round(store, discovered, failures),
            Self::Member(it) => it.round(),
            Self::Site(it) => listed(&it.peers, store, discovered),
        };
        let mut round = VecDeque::<Endpoint>::new();
        for endpoint in all {
            if round.iter().all(|it| it.address != endpoint.address) {
                round.push_back(endpoint);
            }
        }
        round
    }

    /// The task of a connection.
    pub(super) fn task(&self, store: &Store, name: &Arc<str>, in_flight_max: u32) -> Task {
        let node_id = NodeId::named(store.node_id()).unwrap_or(NodeId::NONE);
        let name = Arc::clone(name);
        let forward = match self {
            Self::Site(connection) => {
                return Task::Site(Box::new(SiteTask {
                    connection: Arc::clone(connection),
                    node_id: Arc::clone(store.node_id()),
                    wildcard: store.settings().wildcard,
                }));
            }
            Self::Configured(Configured {
                mqtt: Some(bridge), ..
            }) => {
                // Both brokers of a pair have the node id, so the session at the other broker follows a failover.
                let generated = || format!("hind-{name}-{}", store.node_id()).into();
                return Task::Mqtt(Box::new(MqttTask {
                    bridge: Arc::clone(bridge),
                    client_id: bridge.link.client_id.clone().unwrap_or_else(generated),
                    wildcard: store.settings().wildcard,
                    own_addresses: own_prefixes(store.settings()).map(Arc::from).collect(),
                }));
            }
            Self::Configured(Configured { deployment, .. }) => Forward {
                name,
                node_id,
                client_id: deployment.client_id.clone(),
                queue: Arc::clone(&deployment.queue),
                filter: deployment.filter.clone(),
                forwarding_address: deployment.forwarding_address.clone(),
                routing: deployment.routing,
                headers: deployment.headers.clone().unwrap_or_default(),
                duplicate_detection: deployment.duplicate_detection,
                in_flight_max,
                confirmation_window: deployment.confirmation_window,
                producer_window: deployment.producer_window,
                min_large_message_size: deployment.min_large_message_size,
                cluster: None,
            },
            Self::Member(target) => Forward {
                queue: Arc::clone(&name),
                name,
                node_id,
                client_id: target.connection.client_id.as_deref().map(Into::into),
                filter: String::new(),
                forwarding_address: None,
                routing: DivertRouting::Pass,
                headers: Vec::new(),
                duplicate_detection: target.connection.use_duplicate_detection,
                in_flight_max,
                confirmation_window: target.connection.confirmation_window_size,
                producer_window: target.connection.producer_window_size,
                min_large_message_size: target.connection.min_large_message_size,
                cluster: Some(target.link(store.settings())),
            },
        };
        Task::Forward(Box::new(forward))
    }
}

/// The static connectors, or the brokers that the discovery group has found.
fn listed(peers: &Peers, store: &Store, discovered: &Discovered) -> Vec<Endpoint> {
    let known = &store.settings().cluster.connectors;
    let found = group_name(peers).map(|group| discovered.of(group));
    // The brokers of a cluster's discovery group are reached like its members, for example with TLS.
    let mut connections = store.settings().cluster.connections.iter();
    let cluster = connections.find(|it| it.peers == *peers);
    let parameters = cluster.map_or(&[][..], |it| &it.connector.parameters);
    let found = found.into_iter().flatten();
    let found = found.map(|address| Endpoint::announced(address, known, parameters));
    Vec::from_iter(
        static_connectors(peers)
            .iter()
            .map(Endpoint::of)
            .chain(found),
    )
}

impl Configured {
    fn round(&self, store: &Store, discovered: &Discovered, failures: u32) -> Vec<Endpoint> {
        let deployment = &self.deployment;
        let connectors = static_connectors(&deployment.peers);
        let listed = listed(&deployment.peers, store, discovered);
        let Some(node) = &self.node else {
            return listed;
        };
        let pair = node.pair.iter();
        let pair = pair.filter(|it| deployment.ha || connector_at(connectors, it).is_some());
        let pair = pair.map(|it| Endpoint::announced(it, connectors, &node.endpoint.parameters));
        let mut round = Vec::from_iter([node.endpoint.clone()].into_iter().chain(pair));
        // Only the same node can recognise the messages that it has received and not confirmed.
        let same_node = deployment.reconnect_attempts_same_node;
        if same_node.is_some_and(|attempts| failures >= attempts) {
            round.extend(listed);
        }
        round
    }
}

impl KnownNode {
    /// Takes the node's addresses from a topology update about it. Those of a lone broker are ignored: Artemis announces
    /// one of its acceptors then, which may be `localhost`.
    pub fn learn(&mut self, member: &Member) {
        let is_about_it = match &self.id {
            Some(id) => *id == member.node_id,
            None => member.active.as_ref() == Some(&self.endpoint.address),
        };
        if is_about_it && member.backup.is_some() {
            let addresses = member.active.iter().chain(&member.backup).chain(&self.pair);
            let mut pair = Vec::from_iter(addresses.cloned());
            pair.dedup();
            pair.truncate(2);
            self.pair = pair;
        }
    }
}

impl MemberTarget {
    /// The backup's address is tried too: this node may not have heard of a failover.
    fn round(&self) -> Vec<Endpoint> {
        let connectors = static_connectors(&self.connection.peers);
        let model = connectors.first().unwrap_or(&self.connection.connector);
        let addresses = self.member.active.iter().chain(&self.member.backup);
        Vec::from_iter(addresses.map(|it| Endpoint::announced(it, connectors, &model.parameters)))
    }

    fn link(&self, settings: &ClusteredSettings) -> ClusterLink {
        let management = &settings.management;
        ClusterLink {
            target: Arc::clone(&self.member.node_id),
            address: self.connection.address.as_str().into(),
            max_hops: self.connection.max_hops,
            management_address: Arc::clone(&management.address),
            notification_address: Arc::clone(&management.notification_address),
            internal_prefix: Arc::clone(&settings.cluster.internal_prefix),
        }
    }
}
