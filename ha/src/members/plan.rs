// SPDX-License-Identifier: Apache-2.0
//! Which brokers a cluster connection keeps a link to.

use std::sync::Arc;

use hind_model::backoff::Backoff;
use hind_model::ha::cluster::{ClusterConnection, Peers};
use hind_model::ha::connector::Connector;
use hind_model::ordered::OrderedSet;
use hind_model::outgoing::Timeouts;
use hind_model::topology;

/// A connector's parameters other than host and port.
pub(super) type Parameters = Arc<[(String, String)]>;

/// The part of a `<cluster-connection>` that decides where and when links are dialled.
#[derive(Debug)]
pub(super) struct Plan {
    /// The static connectors.
    pub configured: Vec<(Arc<str>, Parameters)>,
    /// The name of the discovery group.
    pub group: Option<Arc<str>>,
    /// The addresses that the discovery group has found.
    pub discovered: OrderedSet<Arc<str>>,
    /// `allow-direct-connections-only`.
    pub is_direct_only: bool,
    /// The parameters of this broker's own connector, which apply to an address that is not configured.
    pub parameters: Parameters,
    pub timeouts: Timeouts,
    pub backoff: Backoff,
    /// After this many failed attempts a member that was reached is taken to have left.
    pub reconnect_attempts: Option<u32>,
}

impl Plan {
    /// A static connector that equals `witness` leads to no broker, and is left out.
    pub fn new(connection: &ClusterConnection, witness: Option<&Connector>) -> Self {
        let (connectors, group, is_direct_only) = match &connection.peers {
            Peers::Static {
                connectors,
                allow_direct_connections_only,
            } => (&connectors[..], None, *allow_direct_connections_only),
            Peers::Discovered(group) => (&[][..], Some(&group.name), false),
            Peers::Resolved(group) => (&[][..], Some(&group.name), false),
        };
        let brokers = connectors.iter().filter(|it| Some(*it) != witness);
        let configured = brokers.map(|it| {
            let address = topology::address(&it.host, it.port);
            (address.into(), parameters(it))
        });
        Self {
            configured: configured.collect(),
            group: group.map(|name| name.as_str().into()),
            discovered: OrderedSet::new(),
            is_direct_only,
            parameters: parameters(&connection.connector),
            timeouts: Timeouts {
                check_period: connection.check_period,
                connection_ttl: Some(connection.connection_ttl),
                call_timeout: connection.call_timeout,
            },
            backoff: Backoff {
                first: connection.retry_interval,
                multiplier: connection.retry_interval_multiplier,
                max: connection.max_retry_interval,
            },
            reconnect_attempts: connection.reconnect_attempts,
        }
    }

    /// The configured and the discovered addresses.
    pub fn seeds(&self) -> impl Iterator<Item = &Arc<str>> {
        let configured = self.configured.iter().map(|(address, _)| address);
        configured.chain(&self.discovered)
    }

    /// The parameters with which `address` is dialled.
    pub fn parameters_for(&self, address: &str) -> Parameters {
        let configured = self.configured.iter().find(|it| &*it.0 == address);
        Arc::clone(configured.map_or(&self.parameters, |it| &it.1))
    }
}

fn parameters(connector: &Connector) -> Parameters {
    let all = connector.parameters.iter();
    let others = all.filter(|(name, _)| name != "host" && name != "port");
    others.cloned().collect()
}
