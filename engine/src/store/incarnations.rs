// SPDX-License-Identifier: Apache-2.0
//! The random numbers that tell the runs of a node apart in the [names of transfers](crate::queue::naming).
//!
//! A store has none until it first exchanges a named transfer, because they need format level 5. From then on each start and each
//! takeover adds one, which precedes the run's messages in the journal.

use std::sync::Arc;

use hind_model::id::QueueId;
use hind_model::uuid::Uuid;

use super::Store;
use super::mirrors::origin_hash;
use crate::journal::Level;
use crate::journal::record::{Record, Row, RowKey, Table};
use crate::queue::naming::{Naming, Passage};
use crate::turn::{Turn, Unit};

/// The most incarnations. The messages of an older run are sent without a name.
const INCARNATIONS_MAX: usize = 4_096;
/// The rows of deleted queues are removed whenever the number of linked queues reaches a multiple of this.
const PRUNING_STEP: usize = 256;

impl Store {
    /// After replay: begins a new incarnation, if the store has any.
    pub(super) fn renew_incarnation(&mut self, turn: &mut Turn<'_>) {
        if self.cluster_entries().of(Table::Incarnations).len() > 0 {
            self.begin_incarnation(self.next_id, turn);
        }
    }

    /// Returns whether the store may hold names, and raises its format level for them.
    pub(crate) fn admit_names(&mut self, turn: &mut Turn<'_>) -> bool {
        if self.incarnations.is_empty() && turn.storage.allows(Level::FIFTH) {
            self.begin_incarnation(0, turn);
        }
        !self.incarnations.is_empty()
    }

    fn begin_incarnation(&mut self, first: u64, turn: &mut Turn<'_>) {
        // A process that becomes active again begins with the same seed.
        let random = self.random().number() ^ self.next_id;
        let mut unit = Unit::new();
        unit.push(self.row_record(Row::Incarnation { first, random }, 0, turn));
        let all = self.cluster_entries().of(Table::Incarnations);
        let oldest = all
            .after(0)
            .next()
            .filter(|_| all.len() >= INCARNATIONS_MAX);
        unit.extend(oldest.map(|it| Record::SettingRemoved(it.id)));
        self.write(None, &unit, true, turn);
        let rows = self.cluster_entries().rows(Table::Incarnations);
        self.incarnations = rows
            .filter_map(|it| match *it {
                Row::Incarnation { first, random } => Some((first, random)),
                _ => None,
            })
            .collect();
    }

    /// The naming for a link's new consumer, which must wait until the journal is durable.
    pub(crate) fn naming_for(
        &mut self,
        id: QueueId,
        passage: Passage,
        turn: &mut Turn<'_>,
    ) -> Option<Box<Naming>> {
        let (node, queue) = (
            Uuid::parse(self.node_id())?,
            origin_hash(self.queue(id)?.name()),
        );
        if !self.admit_names(turn) {
            return None;
        }
        if passage == Passage::Link && !self.is_linked(id) {
            self.mark_linked(id, turn);
        }
        let incarnations = Arc::clone(&self.incarnations);
        Some(Box::new(Naming {
            node,
            incarnations,
            queue,
            passage,
            downstream: None,
        }))
    }

    /// Whether a bridge or a federation has ever taken named messages from a queue.
    pub(crate) fn is_linked(&self, id: QueueId) -> bool {
        self.cluster_entries()
            .row(RowKey::LinkedQueue(id))
            .is_some()
    }

    fn mark_linked(&mut self, id: QueueId, turn: &mut Turn<'_>) {
        let (all, mut unit) = (self.cluster_entries().of(Table::LinkedQueues), Unit::new());
        let count = all.len();
        if count.is_multiple_of(PRUNING_STEP) {
            let gone = all
                .after(0)
                .filter(|it| matches!(*it.row, Row::LinkedQueue(id) if self.queue(id).is_none()));
            unit.extend(
                gone.take(PRUNING_STEP)
                    .map(|it| Record::SettingRemoved(it.id)),
            );
            self.spend_each(count / 16);
        }
        unit.push(self.row_record(Row::LinkedQueue(id), 0, turn));
        self.write(None, &unit, true, turn);
    }
}
