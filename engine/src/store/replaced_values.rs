// SPDX-License-Identifier: Apache-2.0
//! Keeps a replaced last value from returning after a crash.
//!
//! A start finds such a message replaced as long as the newer one is on the queue. So a row is needed only when the newer one leaves first,
//! and consumers that acknowledge in order cause none.

use hind_model::id::{MessageId, QueueId};

use super::Store;
use crate::journal::Level;
use crate::journal::record::{Record, Row, RowKey, Table};
use crate::keys::QueuedMessage;
use crate::turn::{Turn, Unit};

impl Store {
    /// Adds to `unit` a row for each replaced message below an id.
    #[cold]
    pub(super) fn record_replaced(
        &mut self,
        queue: QueueId,
        below: MessageId,
        unit: &mut Unit,
        turn: &mut Turn<'_>,
    ) {
        let of = self
            .queue_mut(queue)
            .filter(|_| turn.storage.allows(Level::FIFTH));
        for message in of.map(|it| it.take_unrecorded(below)).unwrap_or_default() {
            self.spend(2);
            unit.push(self.row_record(Row::ReplacedValue(queue, message), 0, turn));
        }
    }

    /// The record that removes the row of a message, if it has one.
    pub(super) fn forget_replaced(&self, queued: QueuedMessage) -> Option<Record> {
        let all =
            Some(self.cluster_entries()).filter(|it| it.of(Table::ReplacedValues).len() > 0)?;
        all.removal(RowKey::ReplacedValue(queued.queue, queued.message))
    }

    /// The messages with a row, each with the record that removes it.
    pub(super) fn replaced_values(&self) -> impl Iterator<Item = (QueuedMessage, Record)> {
        self.cluster_entries()
            .of(Table::ReplacedValues)
            .after(0)
            .filter_map(|it| match *it.row {
                Row::ReplacedValue(queue, message) => Some((
                    QueuedMessage::new(queue, message),
                    Record::SettingRemoved(it.id),
                )),
                _ => None,
            })
    }

    /// After replay, and before the messages are released.
    pub(crate) fn restore_replaced_values(&mut self, turn: &mut Turn<'_>) {
        for (queued, removal) in Vec::from_iter(self.replaced_values()) {
            let count = self.message_count(queued.queue);
            match self
                .queue_mut(queued.queue)
                .filter(|it| it.entry(queued.message).is_some() || count > it.len() as u64)
            {
                Some(queue) => queue.restore_replaced(queued.message),
                None => self.write(None, &[removal], false, turn),
            }
        }
    }
}
