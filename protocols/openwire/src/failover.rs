// SPDX-License-Identifier: Apache-2.0
//! What a `failover:` client is told about the brokers of a pair.
//!
//! Only `connectedBrokers` of [`ConnectionControl`] is used; the client adds those addresses to its own. `reconnectTo` would
//! make it forget the addresses of its URL. `rebalanceConnection` would move it to a random broker, of which only one is active.

use std::sync::Arc;

use hind_model::topology::Topology;

use crate::codec::ConnectionControl;
use crate::options::Options;

/// The topology, and what one client knows of it.
#[derive(Default, Debug)]
pub(crate) struct Failover {
    /// `None` on a standalone broker.
    topology: Option<Arc<Topology>>,
    /// The addresses that were last announced.
    announced: Vec<Arc<str>>,
}

impl Failover {
    pub(crate) fn set_topology(&mut self, topology: Arc<Topology>) {
        self.topology = Some(topology);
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
        let (topology, scheme) = (self.topology.as_ref()?, options.peer_scheme?);
        let addresses: Vec<_> = topology
            .active
            .iter()
            .chain(&topology.backup)
            .cloned()
            .collect();
        let has_new = addresses
            .iter()
            .any(|address| !self.announced.contains(address));
        // The client ignores an empty list.
        let has_fewer = (1..self.announced.len()).contains(&addresses.len());
        let is_due = has_new || has_fewer && options.update_cluster_clients_on_remove;
        if !is_due {
            return None;
        }
        let uris: Vec<_> = addresses
            .iter()
            .map(|address| format!("{scheme}://{address}"))
            .collect();
        self.announced = addresses;
        Some(ConnectionControl {
            connected_brokers: Some(uris.join(",").into()),
            ..ConnectionControl::default()
        })
    }
}

#[cfg(test)]
mod tests {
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
}
