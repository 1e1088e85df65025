// SPDX-License-Identifier: Apache-2.0
//! What the journal knows of pages: which paged messages are consumed, and which transactions have committed.

use hind_model::id::QueueId;
use rustc_hash::FxHashSet;

use crate::Error;
use crate::context::Context;
use crate::fields::Fields;
use crate::journal::{Item, Journal, kind};

/// A paged message on a queue.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Position {
    pub queue: QueueId,
    pub page: u64,
    pub index: i32,
}

impl Position {
    pub fn read(mut from: Fields<'_>) -> Option<Self> {
        Some(Self {
            queue: QueueId(from.u64()?),
            page: from.u64()?,
            index: from.i32()?,
        })
    }
}

#[derive(Debug, Default)]
pub(crate) struct Cursors {
    acknowledged: FxHashSet<Position>,
    /// The pages that a queue has consumed entirely.
    complete: FxHashSet<(QueueId, u64)>,
    /// The committed transactions that have paged messages left.
    committed: FxHashSet<u64>,
}

impl Cursors {
    pub fn read(cx: &mut Context<'_>, journal: &Journal) -> Result<Self, Error> {
        let mut cursors = Self::default();
        for item in &journal.items {
            if cursors.apply(item).is_none() {
                cx.skip(journal.malformed(item))?;
            }
        }
        Ok(cursors)
    }

    fn apply(&mut self, item: &Item) -> Option<()> {
        let mut from = item.fields();
        match item.kind {
            kind::PAGE_ACKNOWLEDGE => drop(self.acknowledged.insert(Position::read(from)?)),
            kind::PAGE_COMPLETE => {
                let Position { queue, page, .. } = Position::read(from)?;
                self.complete.insert((queue, page));
            }
            // Updates count the references down. Those of non-durable queues can reach 0 early, so only the deletion counts.
            kind::PAGE_TRANSACTION if !item.is_update => drop(self.committed.insert(from.u64()?)),
            _ => {}
        }
        Some(())
    }

    pub fn is_complete(&self, queue: QueueId, page: u64) -> bool {
        self.complete.contains(&(queue, page))
    }

    pub fn is_consumed(&self, at: Position) -> bool {
        self.is_complete(at.queue, at.page) || self.acknowledged.contains(&at)
    }

    pub fn has_committed(&self, transaction: u64) -> bool {
        self.committed.contains(&transaction)
    }
}
