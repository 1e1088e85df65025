// SPDX-License-Identifier: Apache-2.0
//! The queues of shared subscriptions that were drained and deleted. FORMAT.md, "Drained queues".

use std::sync::Arc;

use hind_model::id::{QueueId, SettingId};
use hind_model::ordered::OrderedMap;

use crate::journal::Liveness;
use crate::journal::record::{DrainedRecord, Key};

/// It is part of the format, because no record ends an older one.
const DRAINED_MAX: usize = 100_000;

/// The records with the highest ids, whatever the order in which compaction has left them.
#[derive(Debug, Default)]
pub(crate) struct DrainedQueues {
    by_id: OrderedMap<SettingId, DrainedRecord>,
    /// A queue has two records if a crash prevented its first deletion.
    newest: OrderedMap<QueueId, SettingId>,
    newest_by_name: OrderedMap<Arc<str>, SettingId>,
}

impl DrainedQueues {
    pub(super) fn put(&mut self, record: &DrainedRecord, live: &mut Liveness) {
        if let Some(oldest) = self.insert(record.clone()) {
            live.dead(Key::Setting(oldest));
        }
    }

    /// Returns the id of the record that has had to go.
    fn insert(&mut self, record: DrainedRecord) -> Option<SettingId> {
        let newest = self.newest.entry(record.queue).or_insert(record.id);
        *newest = record.id.max(*newest);
        let named = self.newest_by_name.entry(Arc::clone(&record.name));
        let named = named.or_insert(record.id);
        *named = record.id.max(*named);
        self.by_id.insert(record.id, record);
        if self.by_id.len() <= DRAINED_MAX {
            return None;
        }
        let (id, oldest) = self.by_id.pop_first()?;
        if self.newest.get(&oldest.queue) == Some(&id) {
            self.newest.remove(&oldest.queue);
        }
        if self.newest_by_name.get(&oldest.name) == Some(&id) {
            self.newest_by_name.remove(&oldest.name);
        }
        Some(id)
    }

    /// A queue is deleted, drained or not.
    pub(super) fn note_deletion(&mut self, queue: QueueId, name: &str) {
        let newest = self.newest_by_name.get(name).and_then(|it| self.get(*it));
        if newest.is_some_and(|it| it.queue != queue) {
            self.newest_by_name.remove(name);
        }
    }

    /// The records with a higher id.
    pub fn after(&self, id: SettingId) -> impl Iterator<Item = &DrainedRecord> {
        self.by_id
            .range(SettingId(id.0.saturating_add(1))..)
            .map(|(_, it)| it)
    }

    /// Whether the last queue of this name was drained, so that its subscription has gone to another node and has not ended here.
    pub fn has_name(&self, name: &str) -> bool {
        self.newest_by_name.contains_key(name)
    }

    pub(super) fn get(&self, id: SettingId) -> Option<&DrainedRecord> {
        self.by_id.get(&id)
    }

    pub fn of(&self, queue: QueueId) -> Option<&DrainedRecord> {
        self.get(*self.newest.get(&queue)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_records_stay_in_either_order_of_replay() {
        let last = DRAINED_MAX as u64 + 2;
        let record = |id| DrainedRecord {
            id: SettingId(id),
            queue: QueueId(if id == last { 1 } else { id }),
            name: "group.t".into(),
            address: "t".into(),
        };
        for ids in [Vec::from_iter(1..=last), Vec::from_iter((1..=last).rev())] {
            let mut all = DrainedQueues::default();
            let mut ended = Vec::from_iter(ids.into_iter().filter_map(|id| all.insert(record(id))));
            ended.sort_unstable();
            assert_eq!(ended, [SettingId(1), SettingId(2)]);
            let found = [1, 2, 3].map(|queue| all.of(QueueId(queue)).map(|it| it.id.0));
            assert_eq!(found, [Some(last), None, Some(3)]);
        }
    }
}
