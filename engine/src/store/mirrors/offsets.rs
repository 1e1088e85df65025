// SPDX-License-Identifier: Apache-2.0
//! Notes the stored offsets that have changed, until the mirrors have been told.

use std::sync::Arc;

use hind_model::ordered::OrderedMap;

use crate::journal::record::{HistoryId, HistoryRecord, StoredOffset};
use crate::store::Store;

/// By history and name: the greatest change, and the node from whose mirror all changes have come.
pub(crate) type OffsetChanges = OrderedMap<(HistoryId, Arc<str>), (OffsetChange, Option<Arc<str>>)>;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum OffsetChange {
    /// Its consumer has gone on, or is still there.
    Advanced,
    Created,
    /// It was set, removed, or given to another user. That needs a new [`Revision`](crate::journal::record::Revision).
    Revised,
}

impl Store {
    /// Notes what a record is about to change.
    pub(in crate::store) fn note_history_record(
        &mut self,
        record: &HistoryRecord,
        via: Option<&str>,
    ) {
        let histories = self.histories();
        let (stored, change) = match record {
            HistoryRecord::Offset(it) if histories.stored(it.id).is_none() => {
                (Some(it), OffsetChange::Created)
            }
            HistoryRecord::Offset(it) => (Some(it), OffsetChange::Advanced),
            HistoryRecord::Owner(it) => {
                let before = histories.owners.get(it.offset);
                let change = match before
                    .is_some_and(|before| before.user.is_some() && before.user != it.user)
                {
                    true => OffsetChange::Revised,
                    false => OffsetChange::Advanced,
                };
                (histories.stored(it.offset), change)
            }
            HistoryRecord::Removed(id) => (histories.stored(*id), OffsetChange::Revised),
            _ => return,
        };
        if let Some(StoredOffset { history, name, .. }) = stored.cloned() {
            self.note_offset((history, name), change, via);
        }
    }

    pub(crate) fn note_offset(
        &mut self,
        offset: (HistoryId, Arc<str>),
        change: OffsetChange,
        via: Option<&str>,
    ) {
        if self.mirrors.sources.iter().any(|it| it.has_addenda) {
            let noted = self
                .mirrors
                .offsets
                .entry(offset)
                .or_insert_with(|| (change, via.map(Arc::from)));
            noted.0 = noted.0.max(change);
            noted.1.take_if(|it| Some(&**it) != via);
        }
    }
}
