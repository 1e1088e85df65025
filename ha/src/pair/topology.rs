// SPDX-License-Identifier: Apache-2.0
//! What clients are told about a pair: where both are, and which of them serves.

use std::sync::Arc;

use hind_engine::management::facts::Backup;
use hind_model::topology::Topology;

use super::{Pair, Progress, Role};
use crate::identity::{NodeId, NodeState};

/// What clients know.
///
/// *Invariant*: both addresses are told as soon as they are known, whether their brokers run or not: a client that has
/// lost the one tries the other, in any restart order.
#[derive(Debug, Default)]
pub(super) struct ClientTopology {
    /// Where the other half is.
    other: Option<Arc<str>>,
    /// The node's id, and how it is written: asked for in every turn.
    id: Option<(NodeId, Arc<str>)>,
    /// What they were told last, without its age, and in which epoch.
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

    /// The other half has said where it is.
    pub fn set_peer(&mut self, address: &Arc<str>) {
        self.other = Some(Arc::clone(address));
    }

    /// Where it was when it was met last, if nobody has said more since.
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
    /// How the other one stands by, if this one serves.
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

    /// What clients are to know, if that has changed. While this one may be about to serve there are no news.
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
            // Nobody knows; the other one may serve and be out of reach from here only.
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
            members: Arc::default(),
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
