// SPDX-License-Identifier: Apache-2.0
//! The messages that were consumed at the target of a one-way mirror. The source is not told and still has them, so a repair would
//! bring them back.
//!
//! A queue is known by its name, because it may be auto-deleted once it is empty.

use hind_model::id::QueueId;
use hind_model::message::Message;
use hind_model::site::mirror::MirrorId;

use super::origin_hash;
use crate::fate::{DeadReason, Fate};
use crate::journal::Level;
use crate::journal::record::{CopyKey, CopyRow, IdBits, IdBlock, Row, RowKey, Standing, Table};
use crate::keys::QueuedMessage;
use crate::store::Store;
use crate::turn::{Turn, Unit};

/// The row of this block voids all older ones, so that forgetting them takes one record.
const VOID: IdBlock = IdBlock {
    queue: 0,
    origin: 0,
    number: 0,
};

/// The block of a message, and its word and its bit in the block's [`IdBits`].
const fn position(queue: u64, (origin, id): (u64, u64)) -> (IdBlock, usize, u64) {
    let number = id / 512;
    (
        IdBlock {
            queue,
            origin,
            number,
        },
        (id % 512 / 64) as usize,
        1 << (id % 64),
    )
}

impl Store {
    /// Whether a source repairs this message, and would not learn that it was consumed.
    #[inline]
    pub(in crate::store) fn must_note_consumption(&self, message: &Message) -> bool {
        let Some((record, identity)) = self
            .mirrors_record()
            .and_then(|it| Some((it, MirrorId::of(message)?)))
        else {
            return false;
        };
        // In a chain, the origin is not the source.
        let is_direct = record.standing(identity.origin).is_some();
        record.sources.iter().any(|(node, standing)| {
            (!is_direct || **node == *identity.origin)
                && *standing == Standing::Standby
                && self.mirrors.back_to(node).is_none()
        })
    }

    /// Notes a message in memory that is about to leave its queue, if a consumer is the reason.
    pub(in crate::store) fn note_consumption(
        &mut self,
        queued: QueuedMessage,
        fate: Fate,
        turn: &Turn<'_>,
    ) {
        let is_consumed = matches!(
            fate,
            Fate::Acknowledged
                | Fate::Forwarded
                | Fate::DeadLettered(DeadReason::Attempts | DeadReason::Rejected)
        );
        if is_consumed
            && turn.storage.allows(Level::FIFTH)
            && let Some(queue) = self.queue(queued.queue)
            && let Some(entry) = queue.entry(queued.message)
            && self.must_note_consumption(&entry.message)
            && self.is_mirrored(queue)
            && let Some(identity) = MirrorId::of(&entry.message)
        {
            let (block, word, bit) = position(
                origin_hash(queue.name()),
                (origin_hash(identity.origin), identity.id),
            );
            self.mirrors.consumed.entry(block).or_default()[word] |= bit;
        }
    }

    /// Adds the rows for the noted messages to the unit that removes the messages.
    #[inline(never)]
    pub(in crate::store) fn add_consumed_rows(&mut self, unit: &mut Unit, turn: &mut Turn<'_>) {
        unit.extend(self.surplus_rows(Table::MirrorConsumed));
        while let Some((block, new)) = self.mirrors.consumed.pop_first() {
            let before = self.consumed_in(block);
            let row =
                CopyRow::Consumed(block, std::array::from_fn(|word| before[word] | new[word]));
            unit.push(self.row_record(Row::MirrorCopy(row), 0, turn));
        }
    }

    fn consumed_in(&self, block: IdBlock) -> IdBits {
        let entry = |block| {
            self.cluster_entries()
                .entry(RowKey::MirrorCopy(CopyKey::Consumed(block)))
        };
        let valid = entry(block).filter(|it| entry(VOID).is_none_or(|void| void.id < it.id));
        match valid.map(|it| &*it.row) {
            Some(Row::MirrorCopy(CopyRow::Consumed(_, bits))) => *bits,
            _ => IdBits::default(),
        }
    }

    /// Whether [`Store::was_consumed`] may hold for any message.
    pub(crate) fn has_consumed(&self) -> bool {
        self.cluster_entries().of(Table::MirrorConsumed).len() > 0
    }

    /// Whether the message with this hashed origin and this id was consumed from a queue.
    pub(crate) fn was_consumed(&self, queue: QueueId, key: (u64, u64)) -> bool {
        self.queue(queue).is_some_and(|it| {
            let (block, word, bit) = position(origin_hash(it.name()), key);
            self.consumed_in(block)[word] & bit != 0
        })
    }

    /// Lets repairs bring back all that has been consumed so far.
    pub(crate) fn forget_consumed(&mut self, turn: &mut Turn<'_>) {
        if self.has_consumed() {
            self.write_copy_row(CopyRow::Consumed(VOID, IdBits::default()), turn);
        }
    }
}
