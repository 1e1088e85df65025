// SPDX-License-Identifier: Apache-2.0
//! Marks the queues of shared subscriptions that end with their last member, so that they [drain](super::draining) after a restart.

use hind_model::id::QueueId;

use super::Cluster;
use crate::journal::Level;
use crate::journal::record::{Row, RowKey, SubscriptionMark, Table};
use crate::store::Store;
use crate::turn::Turn;

/// Whether a queue or remote binding has the mark.
pub(super) fn has_shared_mark(store: &Store, id: QueueId) -> bool {
    let entries = store.cluster_entries();
    entries.of(Table::SubscriptionMarks).len() > 0 && entries.row(RowKey::Shared(id)).is_some()
}

/// Stores the mark of a queue or remote binding, or with `None` removes it.
pub(crate) fn set_shared_mark(
    store: &mut Store,
    id: QueueId,
    is_durable: Option<bool>,
    turn: &mut Turn<'_>,
) {
    let (entries, key) = (store.cluster_entries(), RowKey::Shared(id));
    let wanted =
        is_durable.map(|is_durable| Row::Subscription(SubscriptionMark::Shared { id, is_durable }));
    let record = match wanted {
        None if has_shared_mark(store, id) => entries.removal(key),
        Some(row) if entries.row(key) != Some(&row) && turn.storage.allows(Level::FIFTH) => {
            Some(store.row_record(row, 0, turn))
        }
        _ => return,
    };
    store.write(None, record.as_slice(), true, turn);
}

impl Cluster {
    /// After recovery: drains the marked queues, because their members are gone, and removes outdated marks. It precedes the
    /// start of mirrors, which would take those queues for durable ones.
    pub(crate) fn restore_shared(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        let rows = store.cluster_entries().rows(Table::SubscriptionMarks);
        let marks = rows.filter_map(|row| match row {
            Row::Subscription(SubscriptionMark::Shared { id, is_durable }) => {
                Some((*id, *is_durable))
            }
            _ => None,
        });
        for (id, is_durable) in Vec::from_iter(marks) {
            let sessions = store
                .queue(id)
                .map(|it| store.client_sessions().sharing(it.name()));
            if let Some(queue) = store.queue_mut(id).filter(|_| sessions == Some(0)) {
                queue.set_durable(is_durable);
                self.drain_recovered(id, turn.now);
            } else if store.state().remote_bindings().get(id).is_none() {
                set_shared_mark(store, id, None, turn);
            }
        }
    }
}
