// SPDX-License-Identifier: Apache-2.0
//! Keeps unfinished hand-overs in the journal. FORMAT.md, "Cluster entries".
//!
//! A message that the target has stored may still be here after a crash. Only that target recognises it, so the hand-over must
//! continue before the message goes anywhere else.

use std::sync::Arc;

use hind_model::id::ConnectionId;

use crate::journal::record::{Row, RowKey, StoredTarget};
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;

/// The target of the unfinished hand-over of a node's messages.
pub(super) fn target_of(state: &State, node: &str) -> Option<StoredTarget> {
    match state.cluster_entries().row(RowKey::ScaleDown(node))? {
        Row::ScaleDown { target, .. } => Some(target.clone()),
        _ => None,
    }
}

/// Stores the target of a node's messages. Later orders for `link` wait until that is durable.
pub(super) fn put(
    store: &mut Store,
    node: Arc<str>,
    target: StoredTarget,
    link: Option<ConnectionId>,
    turn: &mut Turn<'_>,
) {
    let record = store.row_record(Row::ScaleDown { node, target }, turn.wall().stamp(), turn);
    store.write(link, &[record], true, turn);
}

/// Records that the hand-over of a node's messages is over.
pub(super) fn remove(store: &mut Store, node: &str, turn: &mut Turn<'_>) {
    let removal = store.cluster_entries().removal(RowKey::ScaleDown(node));
    store.write(None, removal.as_slice(), true, turn);
}
