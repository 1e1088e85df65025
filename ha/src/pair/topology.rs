// SPDX-License-Identifier: Apache-2.0
//! The topology that clients learn of a pair: both addresses, and which broker is active.

use std::sync::Arc;

use hind_engine::management::facts::Backup;
use hind_model::topology::Topology;

use super::{Pair, Progress, Role};
use crate::identity::{NodeId, NodeState};

/// The topology last published to clients.
///
/// *Invariant*: both addresses are published as soon as they are known, whether or not their brokers run, so that a
/// client fails over in any restart order.
#[derive(Debug, Default)]
pub(super) struct ClientTopology {
    /// The peer's address.
    other: Option<Arc<str>>,
    /// The node id and its text, which is needed in every turn.
    id: Option<(NodeId, Arc<str>)>,
    /// The epoch and content of the last update, without its event number.
    last: Option<(u64, Topology)>,
    changes: u32,
}

impl ClientTopology {
    pub fn new(other: Option<Arc<str>>) -> Self {
        Self {
            other,
            ..Self::default()
        }
    }

    /// The peer has announced its address.
    pub fn set_peer(&mut self, address: &Arc<str>) {
        self.other = Some(Arc::clone(address));
    }

    /// Falls back to the address in `node.state`.
    pub fn set_peer_if_unknown(&mut self, address: Option<&Arc<str>>) {
        self.other = self.other.take().or_else(|| address.cloned());
    }

    fn id_text(&mut self, id: NodeId) -> Arc<str> {
        match &self.id {
            Some((known, text)) if *known == id => Arc::clone(text),
            _ => {
                let text: Arc<str> = id.to_string().into();
                self.id = Some((id, Arc::clone(&text)));
                text
            }
        }
    }
}

impl Pair {
    /// The state of the backup, as management reports it on the active broker.
    pub fn backup(&self) -> Backup {
        match &self.role {
            Role::Active(active) | Role::Frozen { active, .. } => match active.progress {
                Progress::None => Backup::Absent,
                Progress::Following
                | Progress::Gated { .. }
                | Progress::Counting
                | Progress::Told => Backup::Copying,
                Progress::In => Backup::InSync,
            },
            _ => Backup::Absent,
        }
    }

    /// The topology for clients, if it has changed. There is no update while this broker may be about to serve.
    pub fn topology_update(&mut self, state: &NodeState) -> Option<Topology> {
        let own = Some(Arc::clone(&self.settings.address));
        let client_topology = &mut self.client_topology;
        let other = client_topology.other.clone();
        let (active, backup) = match self.role {
            Role::Active(_) | Role::Frozen { .. } => (own, other),
            Role::Joining { .. }
            | Role::Merging { .. }
            | Role::Replica { .. }
            | Role::HandedOver(_) => (other, own),
            // Unknown: the peer may be active, and unreachable only from here.
            Role::Idle => (None, other),
            Role::Starting
            | Role::Probing { .. }
            | Role::Petitioning
            | Role::Claiming
            | Role::Ended => return None,
        };
        let topology = Topology {
            node_id: client_topology.id_text(state.node_id),
            event: 0,
            active,
            backup,
            is_here: matches!(self.role, Role::Active(_) | Role::Frozen { .. }),
            ..Topology::default()
        };
        let last = client_topology.last.as_ref();
        if last.is_some_and(|(epoch, last)| (*epoch, last) == (state.epoch, &topology)) {
            return None;
        }
        client_topology.last = Some((state.epoch, topology.clone()));
        client_topology.changes = client_topology.changes.saturating_add(1);
        let event = Topology::event(state.epoch, topology.is_here, client_topology.changes);
        Some(Topology { event, ..topology })
    }
}
