// SPDX-License-Identifier: Apache-2.0
//! Adds, replaces and removes the connections to other sites.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::id::ConnectionId;
use hind_model::site::{BrokerConnection, SiteSettings, Wire};
use hind_model::topology::Member;

use super::endpoint::{Endpoint, static_connectors};
use super::target::KnownNode;
use super::{Bridge, BridgeId, Bridges, Control, Target, group_name};
use crate::routing::Router;
use crate::turn::Turn;

/// The pair of brokers that a Core federation with `ha` was last connected to.
#[derive(Debug, Default)]
pub(super) struct FollowedPair(Option<KnownNode>);

impl FollowedPair {
    /// The connection is established. `updates` is the other broker's initial topology.
    pub fn connected(
        &mut self,
        connection: &BrokerConnection,
        id: Option<Arc<str>>,
        endpoint: Endpoint,
        updates: &[Member],
    ) {
        if matches!(&connection.wire, Wire::Core(stream) if stream.ha) {
            let same = self.0.take().filter(|it| it.id == id);
            let pair = same.map(|it| it.pair).unwrap_or_default();
            self.0 = Some(KnownNode { id, endpoint, pair });
            updates.iter().for_each(|member| self.learn(member));
        }
    }

    pub fn learn(&mut self, member: &Member) {
        if let Some(node) = &mut self.0 {
            node.learn(member);
        }
    }

    /// Puts its brokers before the other addresses of a round: they have the queues of the federated addresses.
    pub fn prefer(&self, target: &Target, round: &mut VecDeque<Endpoint>) {
        let (Some(node), Target::Site(connection)) = (&self.0, target) else {
            return;
        };
        let connectors = static_connectors(&connection.peers);
        for address in node.pair.iter().rev() {
            round.retain(|it| it.address != *address);
            let parameters = &node.endpoint.parameters;
            round.push_front(Endpoint::announced(address, connectors, parameters));
        }
    }
}

impl Bridges {
    /// The connections to other sites.
    pub(crate) fn sites(
        &self,
    ) -> impl Iterator<Item = (BridgeId, &Bridge, &Arc<BrokerConnection>)> {
        self.iter().filter_map(|(id, bridge)| match &bridge.target {
            Target::Site(connection) => Some((id, bridge, connection)),
            _ => None,
        })
    }

    /// The settings of the site that a connection was made to.
    pub(crate) fn site_of(&self, id: ConnectionId) -> Option<&Arc<BrokerConnection>> {
        let mut sites = self.sites();
        let found = sites.find(|(_, bridge, _)| bridge.connection() == Some(id));
        found.map(|(_, _, connection)| connection)
    }

    /// Makes these the connections to other sites. One that has not changed keeps its socket and its state.
    pub(crate) fn deploy_sites(
        &mut self,
        router: &mut Router<'_>,
        wanted: &SiteSettings,
        turn: &mut Turn<'_>,
    ) {
        self.review_downstreams(router.store, router.clients, wanted, turn);
        let configured =
            (self.sites()).filter(|(id, ..)| !self.downstreams.senders.contains_key(id));
        let present = Vec::from_iter(configured.map(|(id, _, it)| (id, Arc::clone(it))));
        for (id, connection) in &present {
            if !wanted.connections.contains(connection) {
                self.has_group_change |= group_name(&connection.peers).is_some();
                self.control(router, *id, Control::Removed, turn);
            }
        }
        for connection in &wanted.connections {
            if present.iter().all(|(_, it)| it != connection) {
                self.has_group_change |= group_name(&connection.peers).is_some();
                let target = Target::Site(Arc::clone(connection));
                let starts = target.starts_by_itself();
                let id = self.add(Bridge::new(Arc::clone(&connection.name), "".into(), target));
                if starts {
                    self.control(router, id, Control::Started, turn);
                }
            }
        }
    }
}
