// SPDX-License-Identifier: Apache-2.0
//! The topology that clients learn of a pair: both addresses, and which broker is active.

use std::sync::Arc;

use hind_engine::management::facts::Backup;
use hind_model::topology::Topology;

use super::{Pair, Progress, Role};
use crate::identity::{NodeId, NodeState};

/// The topology last published to clients.
///
/// *Invariant*: the active broker names as its backup the last broker that it was in sync with. That holds while the
/// backup is down, because clients must find it after any order of restarts.
#[derive(Debug, Default)]
pub(super) struct ClientTopology {
    /// The node id and its text, which is needed in every turn.
    id: Option<(NodeId, Arc<str>)>,
    /// The epoch and content of the last update, without its event number.
    last: Option<(u64, Topology)>,
    changes: u32,
}

impl ClientTopology {
    /// The update with this content, unless it is the last one again.
    fn update(
        &mut self,
        state: &NodeState,
        active: Option<Arc<str>>,
        backup: Option<Arc<str>>,
        is_here: bool,
    ) -> Option<Topology> {
        let topology = Topology {
            node_id: self.id_text(state.node_id),
            event: 0,
            active,
            backup,
            is_here,
            ..Topology::default()
        };
        let last = self.last.as_ref();
        if last.is_some_and(|(epoch, last)| (*epoch, last) == (state.epoch, &topology)) {
            return None;
        }
        self.last = Some((state.epoch, topology.clone()));
        self.changes = self.changes.saturating_add(1);
        let event = Topology::event(state.epoch, is_here, self.changes);
        Some(Topology { event, ..topology })
    }

    /// Whether the last update was that of an active broker in an earlier epoch.
    fn has_served_before(&self, epoch: u64) -> bool {
        self.last
            .as_ref()
            .is_some_and(|(of, last)| last.is_here && *of < epoch)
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
        match self.role.progress() {
            Progress::None => Backup::Absent,
            Progress::Following | Progress::Gated { .. } | Progress::Counting | Progress::Told => {
                Backup::Copying
            }
            Progress::In => Backup::InSync,
        }
    }

    /// The addresses of the set's brokers, as far as they are known.
    pub(crate) fn known_brokers(&self) -> impl Iterator<Item = &Arc<str>> {
        self.known.all(&self.links)
    }

    /// The topology for clients, if it has changed. There is no update while this broker may be about to serve.
    pub fn topology_update(&mut self, state: &NodeState) -> Option<Topology> {
        if state.is_new() {
            return None;
        }
        let own = Some(Arc::clone(&self.settings.address));
        let other = || self.peer_address().or(state.peer.as_ref()).cloned();
        let (active, backup) = match self.role {
            Role::Active(_) | Role::Frozen { .. } => (own, state.peer.clone()),
            Role::Replica { counted: true } | Role::HandedOver(_) => (other(), own),
            Role::Joining { .. } | Role::Merging { .. } | Role::Replica { .. } => (other(), None),
            Role::Idle if self.is_spare() => (other(), None),
            // Unknown: the peer may be active, and unreachable only from here.
            Role::Idle => {
                let configured = self.settings.peer_address.as_ref();
                (None, state.peer.as_ref().or(configured).cloned())
            }
            Role::Starting
            | Role::Probing { .. }
            | Role::Petitioning
            | Role::Claiming
            | Role::Ended => return None,
        };
        let is_here = self.serves();
        // After a crash the broker would take the new epoch again, and repeat numbers that clients have seen.
        if is_here && self.writing.is_some() && self.client_topology.has_served_before(state.epoch)
        {
            return None;
        }
        self.client_topology.update(state, active, backup, is_here)
    }
}
