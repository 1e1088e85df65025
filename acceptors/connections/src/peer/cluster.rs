// SPDX-License-Identifier: Apache-2.0
//! The host's part of a cluster connection. The node decides on the links to other members; see `hind_ha::members`.

use std::sync::Arc;
use std::time::Duration;

use hind_ha::cluster::{BroadcastGroup, ClusterConnection, ClusterUser, DiscoveryGroup, Peers};
use hind_ha::connector::Connector;
use hind_ha::input::Input;
use hind_model::address::settings::Factor;
use hind_model::topology::host_and_port;

use crate::peer::discovery;
use crate::runtime::turn::Turn;

#[doc(hidden)]
pub use crate::compat::cluster::*;

/// The options of a `<cluster-connection>`. A node whose own settings have cluster connections follows those, and only `reach`
/// and `announce` apply.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClusterOptions {
    /// The credentials that the members share.
    pub user: ClusterUser,
    /// The addresses of the static connectors (`host:port`).
    pub dial: Vec<String>,
    /// The connector parameters, beside host and port, that are needed to reach a member.
    pub reach: Vec<(String, String)>,
    /// `allow-direct-connections-only`: connect only to `dial`, not to the members that those report.
    pub direct_only: bool,
    /// The broadcast groups in which this broker announces itself.
    pub announce: Vec<BroadcastGroup>,
    /// The discovery group in which other brokers announce themselves.
    pub discover: Option<DiscoveryGroup>,
    /// How often a link sends a ping.
    pub check_period: Duration,
    /// A link that receives nothing for this long is closed.
    pub connection_ttl: Duration,
    /// The pause before a link is tried again, and how long it may grow.
    pub retry: (Duration, Duration),
}

impl ClusterOptions {
    /// The options as the node takes them: one cluster connection for `dial`, and one for `discover`.
    fn connections(&self) -> Vec<ClusterConnection> {
        let connector = |(host, port): (&str, u16)| Connector {
            name: String::new(),
            host: host.to_owned(),
            port,
            parameters: self.reach.clone(),
        };
        let addresses = self.dial.iter().filter_map(|it| host_and_port(it));
        let configured = Peers::Static {
            connectors: addresses.map(connector).collect(),
            allow_direct_connections_only: self.direct_only,
        };
        let discovered = self.discover.clone().map(Peers::Discovered);
        let connection = |peers| ClusterConnection {
            peers,
            check_period: self.check_period,
            connection_ttl: self.connection_ttl,
            retry_interval: self.retry.0,
            retry_interval_multiplier: Factor::from_millionths(2_000_000),
            max_retry_interval: self.retry.1,
            // The node takes its own address from its settings.
            ..ClusterConnection::new(String::new(), connector(("", 0)))
        };
        let all = std::iter::once(configured).chain(discovered);
        all.map(connection).collect()
    }
}

/// Starts the broadcasts under `name`, and passes the cluster connection to the node.
#[doc(hidden)]
pub fn join(options: &ClusterOptions, broadcasts: &discovery::Broadcasts, name: &str, turn: &Turn) {
    for group in &options.announce {
        broadcasts.spawn(group.clone(), name.to_owned(), Arc::default());
    }
    let user = Box::new(options.user.clone());
    turn.submit(Input::Join(user, options.connections()));
}
