// SPDX-License-Identifier: Apache-2.0
//! Visits the messages of one queue, in memory and in pages, over several turns and in about the order of their ids.

use std::sync::Arc;

use hind_model::id::{MessageId, PageId, QueueId};
use hind_model::message::Message;

use super::reader::{PageReader, Read, Step, is_pending};
use crate::journal::record::PagePlace;
use crate::paging::Depager;
use crate::store::Store;
use crate::turn::Turn;

/// The most messages that one portion takes from memory. A smaller budget lowers that.
const PORTION: usize = 256;

/// A position in a queue.
#[derive(Debug)]
pub(super) struct Scan {
    pub queue: QueueId,
    /// Later messages are left out.
    pub last: MessageId,
    /// The last entry in memory that has been visited.
    visited: MessageId,
    /// It is kept at the end of its page, which may grow.
    reader: Option<PageReader>,
    /// The messages that it has found in that page.
    found: u32,
    /// A message could not be read.
    pub is_incomplete: bool,
}

/// The result of [`Scan::next`].
pub(super) enum Portion {
    /// Each is on the queue now. There may be none.
    Messages(Vec<(Arc<Message>, Option<PagePlace>)>),
    /// The disk is reading.
    Waiting,
    /// It has visited every message that is on the queue now, or the queue is gone.
    End,
}

impl Scan {
    pub fn up_to(queue: QueueId, last: MessageId) -> Self {
        Self {
            queue,
            last,
            visited: MessageId(0),
            reader: None,
            found: 0,
            is_incomplete: false,
        }
    }

    /// A scan that includes the messages which arrive meanwhile.
    pub fn all(queue: QueueId) -> Self {
        Self::up_to(queue, MessageId(u64::MAX))
    }

    pub fn is_waiting(&self) -> bool {
        self.reader.as_ref().is_some_and(PageReader::is_waiting)
    }

    pub fn complete(&mut self, read: Read<'_>) {
        self.reader.iter_mut().for_each(|it| it.complete(read));
    }

    pub fn next(
        &mut self,
        store: &mut Store,
        depager: &mut Depager,
        turn: &mut Turn<'_>,
    ) -> Portion {
        store.spend(1);
        let (id, last) = (self.queue, self.last);
        if let Some(reader) = &mut self.reader {
            match reader.next(
                store,
                depager,
                |page, index| is_pending(page, id, index),
                turn,
            ) {
                Step::Waiting => return Portion::Waiting,
                Step::Messages(found) => {
                    self.found += found.len() as u32;
                    let found = found.into_iter().filter(|it| it.message.id <= last);
                    return Portion::Messages(
                        found.map(|it| (it.message, Some(it.place))).collect(),
                    );
                }
                Step::End => {
                    self.is_incomplete |= store
                        .page(reader.page())
                        .is_some_and(|it| it.left(id) > self.found)
                }
            }
        }
        let Some(queue) = store.queue(id) else {
            return Portion::End;
        };
        let from = PageId(self.reader.as_ref().map_or(0, |it| it.page().0 + 1));
        let page = store
            .pages()
            .after(queue.address_id(), from)
            .find(|(_, it)| it.left(id) > 0);
        let page = page
            .filter(|(_, it)| it.first <= last)
            .map(|(id, it)| (id, it.first));
        let (bound, before) = (page.map_or(last, |it| it.1), self.visited);
        let mut messages = Vec::new();
        let mut examined = 0;
        for (message, entry) in queue
            .entries_after(before)
            .take_while(|(id, _)| *id <= bound)
            .take(PORTION.min(store.portion()))
        {
            (self.visited, examined) = (message, examined + 1);
            // A depaged message is visited in its page.
            messages.extend(
                entry
                    .paged
                    .is_none()
                    .then(|| (Arc::clone(&entry.message), None)),
            );
        }
        store.spend(examined);
        match page {
            _ if examined > 0 => {}
            Some((page, _)) => (self.reader, self.found) = (Some(PageReader::at(page, 0, 0)), 0),
            None => return Portion::End,
        }
        Portion::Messages(messages)
    }
}
