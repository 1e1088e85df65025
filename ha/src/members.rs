// SPDX-License-Identifier: Apache-2.0
//! The other nodes of the cluster, by the latest topology update about each.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hind_model::topology::{Member, Topology};

use crate::effect::Effects;
use crate::node::Node;

/// The limit on nodes, far above the size of any cluster.
const MEMBERS_MAX: usize = 1_000;

/// The other nodes of the cluster by node id, and the addresses to which a link is open.
///
/// *Invariant*: an update that is not newer than the known one changes nothing, even for a node that has left, because
/// members repeat each other's updates.
#[derive(Debug, Default)]
pub struct Members {
    nodes: BTreeMap<Arc<str>, Member>,
    reached: BTreeSet<Arc<str>>,
}

impl Members {
    /// Applies an update, and returns whether it was new. A backup's update about itself keeps the active broker's
    /// address.
    pub fn update(&mut self, mut update: Member) -> bool {
        let known = self.nodes.get(&update.node_id);
        let is_old = known.is_some_and(|known| known.event >= update.event);
        if is_old || known.is_none() && self.nodes.len() >= MEMBERS_MAX {
            return false;
        }
        if let Some(known) = known
            && update.active.is_none()
            && update.backup.is_some()
        {
            update.active.clone_from(&known.active);
        }
        self.nodes.insert(Arc::clone(&update.node_id), update);
        true
    }

    /// The nodes that have not left.
    pub fn present(&self) -> Arc<[Member]> {
        let is_there = |it: &&Member| it.active.is_some() || it.backup.is_some();
        let members = self.nodes.values().filter(is_there).cloned();
        let is_reached = |it: &Member| {
            let active = it.active.as_ref();
            active.is_some_and(|active| self.reached.contains(active))
        };
        let members = members.map(|it| Member {
            is_reached: is_reached(&it),
            ..it
        });
        members.collect()
    }
}

impl Node {
    /// A topology update about a node has arrived.
    pub(crate) fn on_member(&mut self, member: Member, effects: &mut Effects) {
        let own = self.identity.as_ref().map(|it| it.node_id.to_string());
        if own.as_deref() == Some(&*member.node_id) || !self.members.update(member) {
            return;
        }
        if effects.topology.is_none() {
            effects.topology = self.engine.topology().cloned();
        }
    }

    /// A link to a broker of the cluster has opened or closed.
    pub(crate) fn on_reachability(
        &mut self,
        address: Arc<str>,
        is_there: bool,
        effects: &mut Effects,
    ) {
        let has_changed = match is_there {
            true => self.members.reached.insert(address),
            false => self.members.reached.remove(&address),
        };
        if has_changed && effects.topology.is_none() {
            effects.topology = self.engine.topology().cloned();
        }
    }

    /// Announces a node without a peer to the cluster when it begins to serve.
    pub(crate) fn announce_standalone(&mut self, epoch: u64, effects: &mut Effects) {
        let is_alone = self.replication.is_none() && self.store.is_none();
        let address = self.settings.address.as_ref().filter(|_| is_alone);
        if let (Some(address), Some(identity)) = (address, &self.identity) {
            effects.topology = Some(Topology {
                node_id: identity.node_id.to_string().into(),
                event: Topology::event(epoch, true, 0),
                active: Some(Arc::clone(address)),
                is_here: true,
                ..Topology::default()
            });
        }
    }

    /// Adds the cluster's members to a topology update of this turn, and passes it to the engine.
    pub(crate) fn publish_topology(&mut self, effects: &mut Effects) {
        if let Some(topology) = &mut effects.topology {
            let scale_down = self.settings.engine.cluster.scale_down.as_ref();
            topology.scale_down_group = scale_down.and_then(|it| it.group_name.clone());
            topology.members = self.members.present();
            self.engine.set_topology(topology);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(event: i64, active: Option<&str>, backup: Option<&str>) -> Member {
        Member {
            node_id: "n".into(),
            event,
            active: active.map(Into::into),
            backup: backup.map(Into::into),
            ..Member::default()
        }
    }

    #[test]
    fn a_repeated_or_older_update_changes_nothing() {
        let mut members = Members::default();
        assert!(members.update(member(5, Some("a:1"), None)));
        assert!(!members.update(member(5, Some("b:1"), None)));
        assert!(members.update(member(7, None, None)), "it leaves");
        assert!(members.present().is_empty());
        assert!(!members.update(member(6, Some("a:1"), None)), "heard late");
        assert!(members.update(member(8, Some("a:1"), None)), "it is back");
        assert_eq!(*members.present(), [member(8, Some("a:1"), None)]);
    }

    #[test]
    fn an_update_from_a_backup_keeps_the_address_of_the_active_broker() {
        let mut members = Members::default();
        members.update(member(1, Some("a:1"), None));
        members.update(member(2, None, Some("b:1")));
        assert_eq!(*members.present(), [member(2, Some("a:1"), Some("b:1"))]);
    }
}
