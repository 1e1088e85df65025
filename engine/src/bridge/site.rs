// SPDX-License-Identifier: Apache-2.0
//! Adds, replaces and removes the connections to other sites.

use std::sync::Arc;

use hind_model::id::ConnectionId;
use hind_model::site::{BrokerConnection, SiteSettings};

use super::{Bridge, BridgeId, Bridges, Control, Target, group_name};
use crate::routing::Router;
use crate::turn::Turn;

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
        let present = Vec::from_iter(self.sites().map(|(id, _, it)| (id, Arc::clone(it))));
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
