// SPDX-License-Identifier: Apache-2.0
//! The cluster topology as the broker announces it, for failover.

use super::url::Endpoint;
use hind_core::codec::packet::topology::ClusterTopology;
use hind_core::codec::{Parameter, TransportConfiguration};

/// One node id, and where its two brokers are.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Member {
    node_id: String,
    event: i64,
    primary: Option<Endpoint>,
    backup: Option<Endpoint>,
}

impl Member {
    fn endpoints(&self) -> impl Iterator<Item = &Endpoint> {
        self.primary.iter().chain(&self.backup)
    }
}

/// The members in the order in which they were first heard of.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Topology(Vec<Member>);

impl Topology {
    /// Applies a topology update, unless it is older than what is known.
    pub fn apply(&mut self, update: &ClusterTopology) {
        let event = update.unique_event_id.0.unwrap_or(i64::MAX);
        let known = self
            .0
            .iter()
            .position(|known| known.node_id == update.node_id);
        if known.is_some_and(|at| self.0[at].event > event) {
            return;
        }
        let Some(member) = &update.member else {
            self.0.retain(|known| known.node_id != update.node_id);
            return;
        };
        let member = Member {
            node_id: update.node_id.clone(),
            event,
            primary: member.primary.as_ref().and_then(endpoint),
            backup: member.backup.as_ref().and_then(endpoint),
        };
        match known {
            Some(at) => self.0[at] = member,
            None => self.0.push(member),
        }
    }

    /// The primary and the backup of the node that is served at `current`, which has this client's messages. If no member
    /// announces that address, it is the first: Hind sends its own node first.
    pub fn pair_of(&self, current: &Endpoint) -> impl Iterator<Item = &Endpoint> {
        let own = self
            .0
            .iter()
            .find(|it| it.endpoints().any(|it| it == current));
        own.or(self.0.first())
            .into_iter()
            .flat_map(Member::endpoints)
    }
}

/// Where a connector leads.
pub fn endpoint(connector: &TransportConfiguration) -> Option<Endpoint> {
    match connector.parameter("host")? {
        Parameter::Text(host) => Some(Endpoint {
            host: host.clone(),
            port: connector.port()?,
        }),
        _ => None,
    }
}
