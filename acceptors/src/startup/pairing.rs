// SPDX-License-Identifier: Apache-2.0
//! From what broker.xml says of a pair to what its node and its host are told.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use hind_config::Settings;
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

use crate::arbiter::{ArbiterOptions, CoordinatorOptions, LockOptions, VoterSearch};
use crate::connector::dialer::Dialer;
use crate::options::{Dials, PeerOptions};
use crate::peer::cluster::ClusterOptions;
use crate::startup::assembly::BadParameter;

/// Of two neither could be gone.
const VOTERS_MIN: usize = 3;

/// Which half of a replicated pair this broker is, if it is one.
pub fn half(settings: &Settings) -> Option<PairSettings> {
    let (replication, connection) = replicated(settings)?;
    Some(PairSettings {
        primary: matches!(replication.role, ReplicationRole::Primary { .. }),
        coordination: coordination(&replication.role),
        group: Arc::from(replication.group_name.as_deref().unwrap_or_default()),
        address: address(&connection.connector).into(),
        peer_address: match &connection.peers {
            Peers::Static { connectors, .. } => {
                match brokers(connectors, &replication.arbiter).as_slice() {
                    [other] => Some(other.as_str().into()),
                    // In a cluster of several pairs most are of another one.
                    _ => None,
                }
            }
            Peers::Discovered(_) => None,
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

/// Who decides which half of a replicated pair serves, if a third party does. Relative folders are seen from `instance`.
pub fn arbiter(settings: &Settings, instance: &Path) -> Option<ArbiterOptions> {
    match &replicated(settings)?.0.arbiter {
        Arbiter::Witnesses(connectors) => Some(ArbiterOptions::Voters {
            seats: connectors.iter().map(address).collect(),
            member: member(settings)?,
        }),
        Arbiter::Lock(service) => Some(ArbiterOptions::Lock(lock(service, instance))),
        Arbiter::Members(vote) => Some(ArbiterOptions::Cluster(VoterSearch {
            member: member(settings)?,
            enough: enough(vote),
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

/// Where a lock is kept.
fn lock(service: &LockService, instance: &Path) -> LockOptions {
    match service {
        LockService::File { locks_folder } => LockOptions::Files(instance.join(locks_folder)),
        LockService::ZooKeeper(options) => LockOptions::ZooKeeper(options.clone(), None),
        LockService::Etcd(options) => LockOptions::Etcd(options.clone(), None),
    }
}

/// The locks that decide whether some acceptors are open. Relative folders are seen from `instance`.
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

/// How many brokers have to vote, if they are to at all.
fn enough(vote: &Vote) -> Option<usize> {
    let wanted = vote.quorum_size.unwrap_or_default() as usize;
    vote.isolation_policy
        .is_none()
        .then_some(wanted.max(VOTERS_MIN))
}

/// Whose brokers this one votes for: those of its cluster. Over a shared disk two would remember in one file.
pub fn voted_for(settings: &Settings) -> Option<Greeting> {
    let is_shared = matches!(settings.ha_policy, HaPolicy::SharedStore(_));
    member(settings).filter(|_| !is_shared)
}

/// How members of the cluster greet each other.
fn member(settings: &Settings) -> Option<Greeting> {
    let user = settings.cluster.user.as_ref()?;
    Some(Greeting {
        user: user.name.clone(),
        password: user.password.clone(),
    })
}

/// Where other brokers are. A single witness among them is none, but of several any may be one, the other half included.
fn brokers(connectors: &[Connector], arbiter: &Arbiter) -> Vec<String> {
    let is_witness =
        |it: &&Connector| matches!(arbiter, Arbiter::Witnesses(all) if all[..] == [(*it).clone()]);
    let brokers = connectors.iter().filter(|it| !is_witness(it));
    brokers.map(address).collect()
}

/// Which half of a pair over one disk this broker is, if it is one.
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

/// How the host finds the other half: the backup keeps a link to the primary, whichever of them serves; of two primaries the one
/// with the higher address.
pub fn peers(settings: &Settings) -> Option<PeerOptions> {
    let (replication, connection) = replicated(settings)?;
    let dials = match &replication.role {
        ReplicationRole::Backup(_) => Dials::Everybody,
        role if coordination(role).is_some() => Dials::Below(address(&connection.connector)),
        ReplicationRole::Primary { .. } => Dials::Nobody,
    };
    let (dial, discover) = match &connection.peers {
        Peers::Static { connectors, .. } => {
            let mut all = brokers(connectors, &replication.arbiter);
            all.retain(|address| dials.include(address));
            (all, None)
        }
        Peers::Discovered(group) => (Vec::new(), Some(group.clone())),
    };
    Some(PeerOptions {
        greeting: member(settings).unwrap_or_default(),
        dial,
        dials,
        announce: settings.cluster.broadcast_groups.clone(),
        discover,
    })
}

/// How it finds the other nodes of its cluster, if it is in one. A pair looks for its other half by itself.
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

/// Where the other nodes of its cluster reach a broker that is no half of a pair.
pub fn own_address(settings: &Settings) -> Option<Arc<str>> {
    let connection = settings.cluster.connection(None)?;
    settings.cluster.user.as_ref()?;
    Some(address(&connection.connector).into())
}

/// How this broker reaches others. Relative names of files are looked for in the working directory, then in `folder`.
///
/// # Errors
/// A file or a parameter of TLS cannot be used.
pub fn dialer(settings: &Settings, folder: &Path) -> Result<Dialer, BadParameter> {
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
    Ok(Dialer::new(named, own.flatten()))
}

/// The connector by which others reach this broker.
fn own_connector(settings: &Settings) -> Option<&Connector> {
    let connection = settings.cluster.connection(None)?;
    Some(&connection.connector)
}

/// Whether the brokers of its cluster are reached under TLS, as its own connector says it.
pub fn has_tls(settings: &Settings) -> bool {
    let own = own_connector(settings).map(address);
    let mut links = settings.connectors.iter();
    links.any(|link| link.tls.is_some() && Some(&link.address) == own.as_ref())
}

/// What else clients and brokers have to know to reach a broker of this cluster, as its connector says it.
pub fn reach(settings: &Settings) -> Vec<(String, String)> {
    const ADDRESS: [&str; 2] = ["host", "port"];
    let own = own_connector(settings).map(|own| own.parameters.clone());
    let mut parameters = own.unwrap_or_default();
    parameters.retain(|(name, _)| !ADDRESS.contains(&name.as_str()));
    parameters
}

fn replicated(settings: &Settings) -> Option<(&Replication, &ClusterConnection)> {
    let HaPolicy::Replication(replication) = &settings.ha_policy else {
        return None;
    };
    let name = replication.cluster_name.as_deref();
    Some((replication, settings.cluster.connection(name)?))
}

fn address(connector: &Connector) -> String {
    topology::address(&connector.host, connector.port)
}
