// SPDX-License-Identifier: Apache-2.0
//! Derives the options for pairs, arbiters and clusters from the settings.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use hind_arbiters::{ArbiterOptions, CoordinatorOptions, LockOptions, VoterSearch};
use hind_config::Settings;
use hind_connections::connector::cluster_login::ClusterLogin;
use hind_connections::connector::dialer::Dialer;
use hind_connections::peer::cluster::ClusterOptions;
use hind_ha::cluster::{ClusterConnection, Peers};
use hind_ha::connector::Connector;
use hind_ha::identity::NodeId;
use hind_ha::pair::PairSettings;
use hind_ha::peer::codec::Greeting;
use hind_ha::policy::{
    Arbiter, HaPolicy, IsolationPolicy, LockService, Replication, ReplicationRole, SharedStoreRole,
    Standby, Vote,
};
use hind_ha::shared_store::StoreSettings;
use hind_model::topology;
use hind_tls::Client;

use crate::assembly::BadParameter;
use crate::options::{Dials, PeerOptions};

#[doc(hidden)]
pub use crate::compat::pairing::*;

/// With two voters, the loss of either would end the majority.
const VOTERS_MIN: usize = 3;

/// The node's settings if this broker belongs to a replicated pair.
pub fn pair_settings(settings: &Settings) -> Option<PairSettings> {
    let (replication, connection) = replicated(settings)?;
    Some(PairSettings {
        primary: matches!(replication.role, ReplicationRole::Primary { .. }),
        coordination: coordination(&replication.role),
        group: Arc::from(replication.group_name.as_deref().unwrap_or_default()),
        address: address(&connection.connector).into(),
        peer_address: match &connection.peers {
            // The static connectors name other nodes.
            _ if is_colocated(settings) => settings.hosted_for().map(Arc::from),
            Peers::Static { connectors, .. } => {
                match brokers(connectors, &replication.arbiter).as_slice() {
                    [other] => Some(other.as_str().into()),
                    // In a cluster of several pairs, any of them could be the peer.
                    _ => None,
                }
            }
            Peers::Discovered(_) | Peers::Resolved(_) => None,
        },
        allow_failback: match &replication.role {
            ReplicationRole::Backup(standby) => standby.allow_failback,
            ReplicationRole::Primary { .. } => false,
        },
        saved_max: replication.max_saved_replicated_journals_size,
        isolation: match &replication.arbiter {
            Arbiter::Members(vote) => Some(vote.isolation_policy.unwrap_or(IsolationPolicy::Safe)),
            Arbiter::Witnesses(_) | Arbiter::Lock(_) => None,
        },
        arbiter_loss: replication.arbiter_loss,
        merge: replication.merge_policy,
    })
}

/// The arbiter of a replicated pair. Relative directories are resolved against `instance`.
pub fn arbiter(settings: &Settings, instance: &Path) -> Option<ArbiterOptions> {
    match &replicated(settings)?.0.arbiter {
        Arbiter::Witnesses(connectors) => Some(ArbiterOptions::Voters {
            seats: connectors.iter().map(address).collect(),
            member: cluster_greeting(settings)?,
        }),
        Arbiter::Lock(service) => Some(ArbiterOptions::Lock(lock(service, instance))),
        Arbiter::Members(vote) => Some(ArbiterOptions::Cluster(VoterSearch {
            member: cluster_greeting(settings)?,
            enough: voters_needed(vote),
        })),
    }
}

/// The node id that competing primaries share.
fn coordination(role: &ReplicationRole) -> Option<NodeId> {
    match role {
        ReplicationRole::Primary {
            coordination_id, ..
        } => NodeId::named(coordination_id.as_deref()?),
        ReplicationRole::Backup(_) => None,
    }
}

/// The options of a lock manager.
fn lock(service: &LockService, instance: &Path) -> LockOptions {
    match service {
        LockService::File { locks_folder } => LockOptions::Files(instance.join(locks_folder)),
        LockService::ZooKeeper(options) => LockOptions::ZooKeeper(options.clone(), None),
        LockService::Etcd(options) => LockOptions::Etcd(options.clone(), None),
        LockService::Kubernetes(options) => LockOptions::Kubernetes(options.clone()),
    }
}

/// The lock coordinators, which open and close acceptors. Relative directories are resolved against `instance`.
pub fn coordinators(settings: &Settings, instance: &Path) -> Vec<CoordinatorOptions> {
    let all = settings.lock_coordinators.iter();
    let all = all.map(|it| CoordinatorOptions {
        name: it.name.as_str().into(),
        lock_id: it.lock_id.clone(),
        lock: lock(&it.service, instance),
        check_period: it.check_period,
        auto_start: it.auto_start,
    });
    all.collect()
}

/// The number of voters from which the cluster decides; `None` if an isolation policy turns voting off.
fn voters_needed(vote: &Vote) -> Option<usize> {
    let wanted = vote.quorum_size.unwrap_or_default() as usize;
    vote.isolation_policy
        .is_none()
        .then_some(wanted.max(VOTERS_MIN))
}

/// The cluster credentials that a broker must present to get this one's vote. `None` for a shared store, whose two brokers
/// would keep their votes in one file.
pub fn voted_for(settings: &Settings) -> Option<Greeting> {
    let is_shared = matches!(settings.ha_policy, HaPolicy::SharedStore(_));
    cluster_greeting(settings).filter(|_| !is_shared)
}

/// The credentials that cluster members present to each other.
#[doc(hidden)]
pub fn cluster_greeting(settings: &Settings) -> Option<Greeting> {
    let user = settings.cluster.user.as_ref()?;
    Some(Greeting {
        user: user.name.clone(),
        password: user.password.clone(),
    })
}

/// The addresses of the other brokers. A single witness is left out; of several, any may also be a broker, even the peer.
fn brokers(connectors: &[Connector], arbiter: &Arbiter) -> Vec<String> {
    let is_witness =
        |it: &&Connector| matches!(arbiter, Arbiter::Witnesses(all) if all[..] == [(*it).clone()]);
    let brokers = connectors.iter().filter(|it| !is_witness(it));
    brokers.map(address).collect()
}

/// The node's settings if this broker belongs to a shared-store pair.
pub fn store(settings: &Settings) -> Option<StoreSettings> {
    let HaPolicy::SharedStore(store) = &settings.ha_policy else {
        return None;
    };
    let connection = settings.cluster.connection(None);
    let (primary, standby) = match store.role {
        SharedStoreRole::Primary { .. } => (true, Standby::DEFAULT),
        SharedStoreRole::Backup(standby) => (false, standby),
    };
    Some(StoreSettings {
        primary,
        address: connection.map(|connection| address(&connection.connector).into()),
        failover_on_shutdown: store.failover_on_shutdown,
        standby,
    })
}

/// How the broker connects to its peer. A backup always dials, and so does the one of two primaries that has the higher
/// address. Any other broker dials while it is passive.
pub fn peers(settings: &Settings) -> Option<PeerOptions> {
    let (replication, connection) = replicated(settings)?;
    let dials = match &replication.role {
        ReplicationRole::Backup(_) => Dials::Everybody,
        role if coordination(role).is_some() => Dials::Below(address(&connection.connector)),
        ReplicationRole::Primary { .. } => Dials::WhilePassive,
    };
    let (dial, discover) = match &connection.peers {
        Peers::Static { connectors, .. } => (brokers(connectors, &replication.arbiter), None),
        Peers::Discovered(group) => (Vec::new(), Some(group.clone())),
        Peers::Resolved(_) => (Vec::new(), None),
    };
    let (dials, dial, discover) = match settings.hosted_for() {
        Some(primary) => (Dials::Only, vec![primary.to_owned()], None),
        None if is_colocated(settings) => (Dials::Nobody, Vec::new(), None),
        None => (dials, dial, discover),
    };
    Some(PeerOptions {
        greeting: cluster_greeting(settings).unwrap_or_default(),
        dial,
        dials,
        announce: settings.cluster.broadcast_groups.clone(),
        discover,
    })
}

/// Whether the broker hosts backups, or is a hosted one.
fn is_colocated(settings: &Settings) -> bool {
    settings.colocated().is_some() || settings.hosted_for().is_some()
}

/// How the broker finds the other nodes of its cluster, if it has one. [`peers`] covers the peer of a pair.
pub fn cluster(settings: &Settings) -> Option<ClusterOptions> {
    let connection = settings.cluster.connection(None)?;
    let pair = replicated(settings);
    let is_pair = pair.is_some();
    let (dial, discover) = match &connection.peers {
        Peers::Static { connectors, .. } => match pair {
            Some((pair, _)) => (brokers(connectors, &pair.arbiter), None),
            None => (connectors.iter().map(address).collect(), None),
        },
        Peers::Discovered(group) => (Vec::new(), Some(group.clone())),
        Peers::Resolved(_) => (Vec::new(), None),
    };
    let direct_only = matches!(
        connection.peers,
        Peers::Static {
            allow_direct_connections_only: true,
            ..
        }
    );
    Some(ClusterOptions {
        user: settings.cluster.user.clone()?,
        dial,
        reach: reach(settings),
        direct_only,
        announce: match is_pair {
            true => Vec::new(),
            false => settings.cluster.broadcast_groups.clone(),
        },
        discover,
        check_period: connection.check_period,
        connection_ttl: connection.connection_ttl,
        retry: (connection.retry_interval, connection.max_retry_interval),
    })
}

/// The address at which the cluster reaches a broker that is not part of a pair.
pub fn own_address(settings: &Settings) -> Option<Arc<str>> {
    let connection = settings.cluster.connection(None)?;
    settings.cluster.user.as_ref()?;
    Some(address(&connection.connector).into())
}

/// The dialer for the broker's connectors. Relative file names are looked up in the working directory, then in `folder`.
///
/// # Errors
/// A file or a parameter of TLS cannot be used.
pub fn dialer(settings: &Settings, folder: &Path) -> Result<Dialer, BadParameter> {
    if settings.trial_of().is_some() {
        return Ok(Dialer::isolated());
    }
    let mut named = BTreeMap::new();
    for link in &settings.connectors {
        let client = link.tls.as_ref().map(|tls| Client::open(tls, folder));
        let client = client.transpose().map_err(|error| BadParameter {
            position: link.position.clone(),
            what: format!("the connector to {}: {error}", link.address),
        })?;
        named.insert(link.address.clone(), client);
    }
    let own = own_connector(settings).and_then(|own| named.get(&address(own)).cloned());
    let dialer = Dialer::new(named, own.flatten()).in_folder(folder);
    let mut listings = settings.listings.clone();
    if settings.hosted_for().is_some() {
        // These are the addresses of its host.
        listings.announced.clear();
    }
    let dialer = dialer.with_listings(listings);
    Ok(dialer.in_cluster(reach(settings), cluster_login(settings)))
}

fn cluster_login(settings: &Settings) -> Option<ClusterLogin> {
    let cluster = &settings.cluster;
    let announced = cluster
        .broadcast_groups
        .iter()
        .flat_map(|it| &it.connectors);
    let own = announced.chain(cluster.connections.iter().map(|it| &it.connector));
    Some(ClusterLogin::new(
        cluster_greeting(settings)?,
        settings.password_recipients,
        settings
            .connectors
            .iter()
            .map(|it| it.address.clone())
            .collect(),
        own.map(address).collect(),
    ))
}

/// The connector by which others reach this broker.
fn own_connector(settings: &Settings) -> Option<&Connector> {
    let connection = settings.cluster.connection(None)?;
    Some(&connection.connector)
}

/// Whether the broker's own connector has TLS, which is assumed for the whole cluster.
pub fn has_tls(settings: &Settings) -> bool {
    let own = own_connector(settings).map(address);
    let mut links = settings.connectors.iter();
    links.any(|link| link.tls.is_some() && Some(&link.address) == own.as_ref())
}

/// The parameters of the broker's own connector other than host and port, which clients and brokers need to reach the cluster.
pub fn reach(settings: &Settings) -> Vec<(String, String)> {
    const ADDRESS: [&str; 2] = ["host", "port"];
    let own = own_connector(settings).map(|own| own.parameters.clone());
    let mut parameters = own.unwrap_or_default();
    parameters.retain(|(name, _)| !ADDRESS.contains(&name.as_str()));
    parameters
}

pub(crate) fn replicated(settings: &Settings) -> Option<(&Replication, &ClusterConnection)> {
    let HaPolicy::Replication(replication) = &settings.ha_policy else {
        return None;
    };
    let name = replication.cluster_name.as_deref();
    Some((replication, settings.cluster.connection(name)?))
}

fn address(connector: &Connector) -> String {
    topology::address(&connector.host, connector.port)
}
