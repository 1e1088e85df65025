// SPDX-License-Identifier: Apache-2.0
//! Keeps unfinished hand-overs in the journal. FORMAT.md, "Cluster entries".
//!
//! A message that the target has stored may still be here after a crash. Only that target recognises it, so the hand-over must
//! continue before the message goes anywhere else.

use std::sync::Arc;

use hind_model::id::{ConnectionId, SettingId};

use crate::context::Context;
use crate::state::State;
use crate::storage::record::{ClusterEntry, Record, Table};
use crate::turn::Turn;

/// The target that takes the messages of a node.
#[derive(Debug)]
pub(super) struct StoredTarget {
    pub node_id: Arc<str>,
    /// Where it was reached; empty if the node is not this one.
    pub address: Arc<str>,
}

/// The target of the unfinished hand-over of a node's messages.
pub(super) fn target_of(state: &State, node: &str) -> Option<StoredTarget> {
    let entry = state.cluster_entries().of(Table::ScaleDowns).get(node)?;
    let (address, node_id) = entry.value.split_once(' ')?;
    Some(StoredTarget {
        node_id: node_id.into(),
        address: address.into(),
    })
}

/// Stores the target of a node's messages. Later orders for `link` wait until that is durable.
pub(super) fn store(
    cx: &mut Context,
    node: Arc<str>,
    target: &StoredTarget,
    link: Option<ConnectionId>,
    turn: &mut Turn<'_>,
) {
    let entry = ClusterEntry {
        id: SettingId(cx.new_id(turn)),
        table: Table::ScaleDowns,
        key: node,
        time: turn.now.wall,
        value: format!("{} {}", target.address, target.node_id).into(),
    };
    cx.commit(link, &[Record::ClusterEntry(entry)], true, turn);
}

/// Records that the hand-over of a node's messages is over.
pub(super) fn remove(cx: &mut Context, node: &str, turn: &mut Turn<'_>) {
    if let Some(id) = (cx.state.cluster_entries().of(Table::ScaleDowns).get(node)).map(|it| it.id) {
        cx.commit(None, &[Record::SettingRemoved(id)], true, turn);
    }
}
