// SPDX-License-Identifier: Apache-2.0
//! The addresses that bridges connect to, and the brokers that discovery groups have found.

use std::sync::Arc;

use hind_model::ha::cluster::Peers;
use hind_model::ha::connector::Connector;
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::topology;

/// The most brokers that are remembered for one discovery group.
const DISCOVERED_MAX: usize = 1_000;

/// A broker's address, with the connector parameters that are used for it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Endpoint {
    /// `host:port`.
    pub address: Arc<str>,
    pub parameters: Arc<[(String, String)]>,
}

impl Endpoint {
    /// A configured connector.
    pub fn of(connector: &Connector) -> Self {
        Self {
            address: address_of(connector).into(),
            parameters: connector.parameters.as_slice().into(),
        }
    }

    /// An address that another broker has announced. It gets the parameters of the connector with that address, or else
    /// `otherwise`: announced parameters would name files of the other host, and could switch TLS off.
    pub fn announced(
        address: &Arc<str>,
        connectors: &[Connector],
        otherwise: &[(String, String)],
    ) -> Self {
        let configured = connector_at(connectors, address);
        let parameters = configured.map_or(otherwise, |it| &it.parameters);
        Self {
            address: Arc::clone(address),
            parameters: parameters.into(),
        }
    }
}

fn address_of(connector: &Connector) -> String {
    topology::address(&connector.host, connector.port)
}

/// The connector with this address.
pub(super) fn connector_at<'a>(all: &'a [Connector], address: &str) -> Option<&'a Connector> {
    let (host, port) = topology::host_and_port(address)?;
    all.iter()
        .find(|it| it.port == port && it.host.eq_ignore_ascii_case(host))
}

/// The static connectors; none for a discovery group.
pub(crate) fn static_connectors(peers: &Peers) -> &[Connector] {
    match peers {
        Peers::Static { connectors, .. } => connectors,
        Peers::Discovered(_) | Peers::Resolved(_) => &[],
    }
}

/// The name of the discovery group, if there is one.
pub(crate) fn group_name(peers: &Peers) -> Option<&str> {
    match peers {
        Peers::Static { .. } => None,
        Peers::Discovered(group) => Some(&group.name),
        Peers::Resolved(group) => Some(&group.name),
    }
}

/// The addresses that each discovery group has found. They are sorted, so that a bridge prefers the same broker after a
/// restart.
#[derive(Debug, Default)]
pub(super) struct Discovered(OrderedMap<Arc<str>, OrderedSet<Arc<str>>>);

impl Discovered {
    /// Adds or removes an address, and returns whether that is a change.
    pub fn update(&mut self, group: &Arc<str>, address: Arc<str>, is_there: bool) -> bool {
        let addresses = self.0.entry(Arc::clone(group)).or_default();
        match is_there {
            true => addresses.len() < DISCOVERED_MAX && addresses.insert(address),
            false => addresses.remove(&address),
        }
    }

    /// The addresses of a group.
    pub fn of(&self, group: &str) -> impl Iterator<Item = &Arc<str>> {
        self.0.get(group).into_iter().flatten()
    }
}
