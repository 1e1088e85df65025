// SPDX-License-Identifier: Apache-2.0
//! Visits the messages of one queue, in memory and in pages, over several turns and in about the order of their ids.

use std::sync::Arc;

use hind_model::id::{MessageId, QueueId};
use hind_model::message::Message;

pub(super) use super::reader::Portion;
use super::reader::{Read, next_portion};
use crate::journal::record::PagePlace;
use crate::paging::Depager;
use crate::queue::cursor::Cursor;
use crate::store::Store;
use crate::turn::Turn;

/// A position in a queue.
#[derive(Debug)]
pub(super) struct Scan {
    pub queue: QueueId,
    /// Later messages are left out.
    pub last: MessageId,
    cursor: Cursor,
}

impl Scan {
    pub fn up_to(queue: QueueId, last: MessageId) -> Self {
        Self {
            queue,
            last,
            cursor: Cursor::by_id(queue),
        }
    }

    /// A scan that includes the messages which arrive meanwhile.
    pub fn all(queue: QueueId) -> Self {
        Self::up_to(queue, MessageId(u64::MAX))
    }

    pub fn is_waiting(&self) -> bool {
        self.cursor.is_waiting()
    }

    /// Whether a paged message may be missing from the scan.
    pub fn is_incomplete(&self) -> bool {
        self.cursor.is_incomplete()
    }

    pub fn complete(&mut self, read: Read<'_>) {
        self.cursor.end_read(read);
    }

    pub fn next(
        &mut self,
        store: &mut Store,
        depager: &mut Depager,
        turn: &mut Turn<'_>,
    ) -> Portion<(Arc<Message>, Option<PagePlace>)> {
        store.spend(1);
        self.cursor.end_at(self.last);
        next_portion(
            &mut self.cursor,
            store,
            depager,
            |it| Some((it.message, it.place)),
            turn,
        )
    }
}
