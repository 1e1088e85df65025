// SPDX-License-Identifier: Apache-2.0
//! What a `failover:` client is told about the brokers of its node and of the cluster.
//!
//! The client adds the `connectedBrokers` of a [`ConnectionControl`] to its own addresses, and with `randomize=false` tries
//! them in their order. `reconnectTo` is not used: it would make the client forget the addresses of its URL.

use std::sync::Arc;

use hind_model::topology::Topology;

use crate::codec::{ConnectionControl, ConnectionInfo};
use crate::options::Options;

/// The topology, and what one client knows of it.
#[derive(Default, Debug)]
pub(crate) struct Failover {
    /// `None` on a standalone broker.
    topology: Option<Arc<Topology>>,
    /// The topology that was last announced.
    announced: Option<Arc<Topology>>,
    /// Differs between clients, so that a rebalancing spreads them over the nodes.
    spread: usize,
    /// The client has just come from another broker. Asked to move on, it would never settle.
    is_reconnect: bool,
}

impl Failover {
    pub(crate) fn set_topology(&mut self, topology: Arc<Topology>) {
        self.topology = Some(topology);
    }

    pub(crate) fn set_client(&mut self, info: &ConnectionInfo) {
        // The ids of one factory's connections end in consecutive numbers.
        self.spread = info.connection_id.value.bytes().map(usize::from).sum();
        self.is_reconnect = info.failover_reconnect;
    }

    pub(crate) fn is_passive(&self) -> bool {
        self.topology
            .as_ref()
            .is_some_and(|topology| !topology.is_here)
    }

    /// The announcement for a connected client, which is sent only with `updateClusterClients`.
    pub(crate) fn update(&mut self, options: &Options) -> Option<ConnectionControl> {
        options
            .update_cluster_clients
            .then(|| self.announcement(options))?
    }

    /// The command that tells the client of a change in the brokers' addresses, if one is due.
    pub(crate) fn announcement(&mut self, options: &Options) -> Option<ConnectionControl> {
        let (topology, scheme) = (Arc::clone(self.topology.as_ref()?), options.peer_scheme?);
        let announced = self.announced.as_deref();
        let known = announced.map(addresses).unwrap_or_default();
        let mut addresses = addresses(&topology);
        let has_new = addresses.iter().any(|address| !known.contains(address));
        // The client ignores an empty list.
        let has_fewer = (1..known.len()).contains(&addresses.len());
        if !(has_new || has_fewer && options.update_cluster_clients_on_remove) {
            return None;
        }
        let rebalances = options.rebalance_cluster_clients
            && topology.is_here
            && !topology.members.is_empty()
            && announced.map_or(!self.is_reconnect, |it| {
                !node_ids(it).eq(node_ids(&topology))
            });
        if rebalances {
            let others = topology.members.iter().map(|it| &it.active);
            let active: Vec<_> = std::iter::once(&topology.active)
                .chain(others)
                .flatten()
                .collect();
            let chosen = active.get(self.spread % active.len().max(1));
            addresses.sort_by_key(|address| Some(address) != chosen);
        }
        let uris: Vec<_> = addresses
            .iter()
            .map(|address| format!("{scheme}://{address}"))
            .collect();
        self.announced = Some(topology);
        Some(ConnectionControl {
            connected_brokers: Some(uris.join(",").into()),
            rebalance_connection: rebalances,
            ..ConnectionControl::default()
        })
    }
}

/// The brokers of the client's own node, which has its messages, then the active brokers of the other nodes, then their
/// backups. A passive broker names only its own node.
fn addresses(topology: &Topology) -> Vec<&Arc<str>> {
    let others = || topology.members.iter().filter(|_| topology.is_here);
    let own = [&topology.active, &topology.backup].into_iter();
    let active = others().map(|it| &it.active);
    let backups = others().map(|it| &it.backup);
    own.chain(active).chain(backups).flatten().collect()
}

fn node_ids(topology: &Topology) -> impl Iterator<Item = &Arc<str>> {
    topology.members.iter().map(|it| &it.node_id)
}

#[cfg(test)]
mod tests {
    use hind_model::topology::Member;

    use super::*;

    /// What is announced after each topology, given as the active broker, the backup, and whether this broker is active.
    fn announcements(options: &Options, topologies: &[(&str, &str, bool)]) -> Vec<String> {
        let mut failover = Failover::default();
        let known = |address: &str| (!address.is_empty()).then(|| address.into());
        let announce = |&(active, backup, is_here)| {
            failover.set_topology(Arc::new(Topology {
                active: known(active),
                backup: known(backup),
                is_here,
                ..Topology::default()
            }));
            let control = if is_here {
                failover.update(options)
            } else {
                failover.announcement(options)
            };
            let brokers = control.and_then(|control| control.connected_brokers);
            brokers.as_deref().unwrap_or_default().to_owned()
        };
        topologies.iter().map(announce).collect()
    }

    const BACKUP_COMES_AND_GOES: [(&str, &str, bool); 4] = [
        ("a:1", "", true),
        ("a:1", "b:2", true),
        ("a:1", "b:2", true),
        ("a:1", "", true),
    ];

    #[test]
    fn the_active_broker_announces_new_addresses_only_with_update_cluster_clients() {
        assert_eq!(
            announcements(&Options::default(), &BACKUP_COMES_AND_GOES),
            [""; 4]
        );
        let options = Options {
            update_cluster_clients: true,
            ..Options::default()
        };
        assert_eq!(
            announcements(&options, &BACKUP_COMES_AND_GOES),
            ["tcp://a:1", "tcp://a:1,tcp://b:2", "", ""]
        );
    }

    #[test]
    fn a_removal_is_announced_with_update_cluster_clients_on_remove() {
        let options = Options {
            update_cluster_clients: true,
            update_cluster_clients_on_remove: true,
            ..Options::default()
        };
        assert_eq!(
            announcements(&options, &BACKUP_COMES_AND_GOES)[3],
            "tcp://a:1"
        );
    }

    #[test]
    fn a_passive_broker_names_the_active_one_first_unless_its_clients_cannot_use_the_address() {
        for (peer_scheme, expected) in [(Some("ssl"), "ssl://b:2,ssl://a:1"), (None, "")] {
            let options = Options {
                peer_scheme,
                ..Options::default()
            };
            assert_eq!(
                announcements(&options, &[("b:2", "a:1", false)]),
                [expected]
            );
        }
    }

    /// Tells `failover` of the pair a1/a2 and the pairs with these letters; returns the brokers and the request to rebalance.
    fn in_cluster(
        failover: &mut Failover,
        options: &Options,
        others: &str,
    ) -> Option<(String, bool)> {
        let member = |name: char| Member {
            node_id: name.to_string().into(),
            active: Some(format!("{name}:1").into()),
            backup: Some(format!("{name}:2").into()),
            ..Member::default()
        };
        failover.set_topology(Arc::new(Topology {
            active: Some("a:1".into()),
            backup: Some("a:2".into()),
            is_here: true,
            members: others.chars().map(member).collect(),
            ..Topology::default()
        }));
        let control = failover.update(options)?;
        let brokers = control.connected_brokers?.replace("tcp://", "");
        Some((brokers, control.rebalance_connection))
    }

    #[test]
    fn the_clients_own_pair_comes_before_the_other_nodes() {
        let options = Options {
            update_cluster_clients: true,
            ..Options::default()
        };
        let mut failover = Failover::default();
        let all = "a:1,a:2,b:1,c:1,b:2,c:2".to_owned();
        assert_eq!(
            in_cluster(&mut failover, &options, "bc"),
            Some((all, false))
        );
        assert_eq!(in_cluster(&mut failover, &options, "bc"), None);
        assert_eq!(in_cluster(&mut failover, &options, "b"), None);
    }

    #[test]
    fn a_rebalancing_spreads_clients_but_spares_one_that_has_just_reconnected() {
        let options = Options {
            update_cluster_clients: true,
            rebalance_cluster_clients: true,
            ..Options::default()
        };
        let first = |spread, is_reconnect, steps: &[&str]| {
            let mut failover = Failover {
                spread,
                is_reconnect,
                ..Failover::default()
            };
            let told = steps
                .iter()
                .map(|it| in_cluster(&mut failover, &options, it));
            let told: Vec<_> = told.flatten().collect();
            let (brokers, rebalances) = told.last().expect("an announcement");
            format!("{} {rebalances}", &brokers[..3])
        };
        let spread = [0, 1, 2].map(|spread| first(spread, false, &["bc"]));
        assert_eq!(spread, ["a:1 true", "b:1 true", "c:1 true"]);
        assert_eq!(first(1, false, &[""]), "a:1 false", "a lone pair");
        assert_eq!(first(1, true, &["b"]), "a:1 false");
        assert_eq!(first(1, true, &["b", "bc"]), "b:1 true", "a node joins");
    }
}
