// SPDX-License-Identifier: Apache-2.0
//! The other nodes of the cluster, by the latest topology update about each, and this node's links to them.

mod links;
mod membership;
mod plan;
mod runs;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hind_model::topology::Member;

pub use crate::discovery::Search;
pub use crate::event::ClusterEvent;
pub(crate) use membership::{Membership, Own};

/// The limit on nodes, far above the size of any cluster.
const MEMBERS_MAX: usize = 1_000;
/// The limit on the texts about one node, which is sent to every client that subscribes to the topology.
const MEMBER_BYTES_MAX: usize = 16 << 10;

/// The node id that release 0.2.0 announces for a broker that has none yet.
const NIL_ID: &str = "00000000-0000-0000-0000-000000000000";

/// The other nodes of the cluster by node id, and the addresses to which the host reports a link of its own.
///
/// *Invariant*: an update that is not newer than the known one changes nothing, even for a node that has left, because
/// members repeat each other's updates.
#[derive(Debug, Default)]
pub struct Members {
    nodes: BTreeMap<Arc<str>, Member>,
    reached: BTreeSet<Arc<str>>,
    /// The scale-down group of each node whose latest update has named one.
    groups: BTreeMap<Arc<str>, Arc<str>>,
}

impl Members {
    /// Applies an update, and returns whether it was new. A backup's update about itself keeps the active broker's
    /// address.
    pub fn update(&mut self, mut update: Member) -> bool {
        if text_bytes(&update) > MEMBER_BYTES_MAX || !names_node(&update.node_id) {
            return false;
        }
        if self.nodes.len() >= MEMBERS_MAX && !self.nodes.contains_key(&update.node_id) {
            self.nodes.retain(|_, known| !has_left(known));
        }
        let known = self.nodes.get(&update.node_id);
        let is_old = known.is_some_and(|known| known.event >= update.event);
        if is_old || known.is_none() && self.nodes.len() >= MEMBERS_MAX {
            return false;
        }
        if let Some(known) = known
            && update.active.is_none()
            && update.backup.is_some()
        {
            // A passive broker that has lost its peer names only the peer.
            if update.backup == known.active {
                update.backup.clone_from(&known.backup);
            }
            update.active.clone_from(&known.active);
        }
        self.groups.remove(&update.node_id);
        self.nodes.insert(Arc::clone(&update.node_id), update);
        true
    }

    /// The nodes that have not left.
    pub fn present(&self) -> Arc<[Member]> {
        let members = self.nodes.values().filter(|it| !has_left(it)).cloned();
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

    /// The latest update about a node, which may say that it has left.
    fn get(&self, node_id: &str) -> Option<&Member> {
        self.nodes.get(node_id)
    }

    /// Returns whether that is a change.
    fn set_reached(&mut self, address: Arc<str>, is_reached: bool) -> bool {
        match is_reached {
            true => self.reached.insert(address),
            false => self.reached.remove(&address),
        }
    }
}

fn text_bytes(member: &Member) -> usize {
    let texts = [&member.active, &member.backup, &member.connector];
    let optional: usize = texts.into_iter().flatten().map(|it| it.len()).sum();
    member.node_id.len() + optional
}

fn names_node(node_id: &str) -> bool {
    !node_id.is_empty() && node_id != NIL_ID
}

fn has_left(member: &Member) -> bool {
    member.active.is_none() && member.backup.is_none()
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
    fn an_update_without_a_node_id_is_ignored() {
        let mut members = Members::default();
        for node_id in [crate::identity::NodeId([0; 16]).to_string(), String::new()] {
            assert!(!members.update(Member {
                node_id: node_id.into(),
                ..member(1, None, Some("b:1"))
            }));
        }
        assert!(members.present().is_empty());
    }

    #[test]
    fn an_update_from_a_backup_keeps_the_address_of_the_active_broker() {
        let mut members = Members::default();
        members.update(member(1, Some("a:1"), None));
        members.update(member(2, None, Some("b:1")));
        assert_eq!(*members.present(), [member(2, Some("a:1"), Some("b:1"))]);
    }
}
