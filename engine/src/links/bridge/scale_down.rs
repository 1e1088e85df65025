// SPDX-License-Identifier: Apache-2.0
//! What scale-down needs of the bridges: the addresses of other nodes, the members that have scaled down, and an orderly halt.

use std::sync::Arc;

use hind_model::ha::cluster::Peers;
use hind_model::topology::Member;

use super::endpoint::{Endpoint, group_name, static_connectors};
use super::{Bridges, Control, Target};
use crate::routing::Router;
use crate::settings::ClusteredSettings;
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;

/// A member that has scaled down. Its bridge is removed; its store-and-forward queue and its bindings are still there.
#[derive(Debug)]
pub(crate) struct Departed {
    /// The index of its cluster connection.
    pub connection: usize,
    pub node: Arc<str>,
    /// The node that has taken its messages.
    pub target: Arc<str>,
}

impl Departed {
    /// Whether it is this member of the cluster connection with this index.
    pub fn is(&self, connection: usize, node: &str) -> bool {
        self.connection == connection && *self.node == *node
    }
}

impl Bridges {
    pub(crate) fn has_departed_members(&self) -> bool {
        !self.departed.is_empty()
    }

    pub(crate) fn take_departed_members(&mut self) -> Vec<Departed> {
        std::mem::take(&mut self.departed)
    }

    /// Pauses or resumes the bridge to a member that has scaled down, if it has one again.
    pub(crate) fn pause_member(
        &mut self,
        router: &mut Router<'_>,
        departed: &Departed,
        is_paused: bool,
        turn: &mut Turn<'_>,
    ) {
        let (before, after) = match is_paused {
            true => (Control::Started, Control::Paused),
            false => (Control::Paused, Control::Started),
        };
        let found = self.to_members().find(|(_, bridge, to)| {
            bridge.control == before && departed.is(to.index, &to.member.node_id)
        });
        if let Some(id) = found.map(|(id, ..)| id) {
            self.control(router, id, after, turn);
        }
    }

    /// The addresses of a member's brokers, or this broker's own.
    pub(crate) fn endpoints_of_node(&self, store: &Store, node: &str) -> Vec<Endpoint> {
        if **store.node_id() == *node {
            let connections = store.settings().cluster.connections.iter();
            return connections.map(|it| Endpoint::of(&it.connector)).collect();
        }
        let members = self.members.iter().filter(|it| *it.node_id == *node);
        members
            .flat_map(|it| endpoints_of(store.settings(), it))
            .collect()
    }

    /// The brokers that may become the target of this node: those of `<scale-down>`, and then the members if it names none, or a
    /// group. Their order is the same after a restart.
    pub(crate) fn scale_down_endpoints(&self, settings: &ClusteredSettings) -> Vec<Endpoint> {
        let cluster = &settings.cluster;
        let scale_down = cluster.scale_down.as_ref();
        let peers = scale_down
            .map(|it| &it.peers)
            .filter(|it| **it != Peers::NONE);
        let mut all = peers.map_or_else(Vec::new, |it| self.endpoints_of_peers(settings, it));
        if peers.is_none() || scale_down.is_some_and(|it| it.group_name.is_some()) {
            all.extend(
                self.members
                    .iter()
                    .flat_map(|it| endpoints_of(settings, it)),
            );
            let connections = cluster.connections.iter();
            all.extend(connections.flat_map(|it| self.endpoints_of_peers(settings, &it.peers)));
        }
        all
    }

    fn endpoints_of_peers(&self, settings: &ClusteredSettings, peers: &Peers) -> Vec<Endpoint> {
        let found = group_name(peers).into_iter();
        let found = found.flat_map(|group| self.discovered.of(group));
        let listed = static_connectors(peers).iter().map(Endpoint::of);
        listed
            .chain(found.map(|it| announced(settings, it)))
            .collect()
    }

    /// The messages that connected cluster bridges have yet to forward.
    pub(crate) fn cluster_backlog(&self, state: &State) -> u64 {
        let bridges = self.to_members().map(|(_, bridge, _)| bridge);
        let connected = bridges.filter(|it| it.connected_to().is_some());
        let queues = connected.filter_map(|it| state.queues().named(&it.queue));
        queues.map(|it| state.message_count(it.id())).sum()
    }

    /// Stops the Core bridges, and the cluster bridges if `with_cluster`. Returns whether any of them still has a connection.
    ///
    /// A mirror goes on, so that its target gives up the messages too. With `with_cluster`, its waiting events count as a connection.
    pub(crate) fn stop_all(
        &mut self,
        router: &mut Router<'_>,
        with_cluster: bool,
        turn: &mut Turn<'_>,
    ) -> bool {
        let is_meant = |target: &Target| {
            !target.is_only_mirror() && (with_cluster || !matches!(target, Target::Member(_)))
        };
        let running = self
            .iter()
            .filter(|(_, it)| is_meant(&it.target) && it.control != Control::Stopped);
        for id in Vec::from_iter(running.map(|(id, _)| id)) {
            self.control(router, id, Control::Stopped, turn);
        }
        for bridge in self.all.values().filter(|it| is_meant(&it.target)) {
            if let Target::Site(stopped) = &bridge.target {
                let sources = router.store.mirrors_mut().sources.iter_mut();
                sources
                    .filter(|it| it.name == stopped.name)
                    .for_each(|it| it.is_sync = false);
            }
        }
        let (mut all, store) = (self.all.values(), &*router.store);
        let mut mirrors = store.mirrors().sources.iter().filter(|_| with_cluster);
        all.any(|it| is_meant(&it.target) && it.last_connection.is_some())
            || mirrors.any(|it| it.connection.is_some() && store.message_count(it.queue) > 0)
    }

    /// Starts all bridges that start with the broker.
    pub(crate) fn start_all(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        for source in &mut router.store.mirrors_mut().sources {
            source.is_sync = source.settings.sync && source.suspended_at.is_none();
        }
        let all = self.iter().filter(|(_, it)| it.target.starts_by_itself());
        for id in Vec::from_iter(all.map(|(id, _)| id)) {
            self.control(router, id, Control::Started, turn);
        }
    }
}

fn endpoints_of(settings: &ClusteredSettings, member: &Member) -> impl Iterator<Item = Endpoint> {
    let addresses = member.active.iter().chain(&member.backup);
    addresses.map(|address| announced(settings, address))
}

/// An address that no connector may name gets the parameters of the cluster's connectors.
pub(crate) fn announced(settings: &ClusteredSettings, address: &Arc<str>) -> Endpoint {
    let cluster = &settings.cluster;
    let connection = cluster.connections.first();
    let model = connection.map(|it| {
        static_connectors(&it.peers)
            .first()
            .unwrap_or(&it.connector)
    });
    Endpoint::announced(
        address,
        &cluster.connectors,
        model.map_or(&[], |it| &it.parameters),
    )
}
