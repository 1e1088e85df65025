// SPDX-License-Identifier: Apache-2.0
//! Pages that cannot be read at present. No message is removed for that: a reader waits, or goes on and leaves it in its page.

use hind_model::id::{PageId, QueueId};

use super::depage::{Pass, end_read};
use super::read::Part;
use super::store::address_of;
use super::{Depager, Reader};
use crate::journal::retry::{PASSED_OVER_DELAY, RETRIES_FOR_ANSWER};
use crate::notice::Notice;
use crate::queue::page_cursor::{Place, Purpose};
use crate::store::Store;
use crate::turn::Turn;

/// The readers of a failed read.
#[derive(Debug, Default)]
pub(crate) struct FailedRead {
    /// Those that go on without the rest of the file.
    pub leaving: Vec<Reader>,
    /// The stream consumers that wait for a retry.
    pub waiting_streams: Vec<QueueId>,
}

impl Depager {
    /// Sets whether queues go on without a page that is unavailable.
    pub(crate) fn set_passed_over(&mut self, page: PageId, is_passed_over: bool) {
        match is_passed_over {
            true => self.passed_over.insert(page),
            false => self.passed_over.remove(&page),
        };
    }

    /// Handles a failed read, and schedules its retry for the readers that wait.
    pub(crate) fn read_failed(
        &mut self,
        store: &Store,
        part: Part,
        why: &str,
        turn: &mut Turn<'_>,
    ) -> FailedRead {
        let mut read = self.finish_read(part.0, part.1);
        let Some(page) = store.page(part.0) else {
            return FailedRead {
                leaving: read.readers,
                ..FailedRead::default()
            };
        };
        let is_passed_over = self.passed_over.contains(&part.0);
        if read.failures == 0 && !is_passed_over {
            turn.notices.push(Notice::PageReadFailed {
                address: address_of(store.state(), page).cloned().unwrap_or_default(),
                page: part.0,
                why: why.to_owned(),
            });
        }
        let leaves = |reader: &mut Reader| match *reader {
            Reader::Queue(id, _) => store
                .queue(id)
                .is_none_or(|it| is_passed_over && it.may_pass_over()),
            Reader::Stream(id) => store.queue(id).is_none(),
            // The other site would never get what is skipped.
            Reader::Mirror => false,
            // These remove nothing, and report what they have skipped.
            Reader::Browser(..) | Reader::BulkOperation | Reader::HistoryJob => {
                is_passed_over || read.failures >= RETRIES_FOR_ANSWER
            }
        };
        let leaving = read.readers.extract_if(.., leaves).collect();
        let streams = read.readers.iter().filter_map(|reader| match reader {
            Reader::Stream(id) => Some(*id),
            _ => None,
        });
        let waiting_streams = streams.collect();
        if !read.readers.is_empty() {
            self.schedule_retry(part, read, turn.now.monotonic);
        }
        FailedRead {
            leaving,
            waiting_streams,
        }
    }
}

/// Moves a queue past the rest of a page's file. It returns to those messages as it does to scheduled ones.
pub(crate) fn pass_over(store: &mut Store, id: QueueId, purpose: Purpose, turn: &mut Turn<'_>) {
    let Some(from) = end_read(store, id, purpose) else {
        return;
    };
    store.mark_to_depage(id);
    let Some(page) = store.page(from.page) else {
        return;
    };
    let in_file = page.in_file.min(page.visible()).max(from.index);
    let due = turn.wall().stamp_after(PASSED_OVER_DELAY);
    let Some(queue) = store.queue_mut(id) else {
        return;
    };
    let end = match purpose {
        Purpose::Next | Purpose::Search => in_file,
        Purpose::Due => in_file.min(queue.cursor().parts.until),
    };
    queue.pass_over(from, end, due);
    let pass = Pass {
        queue: id,
        purpose,
        from,
        wall: turn.wall(),
    };
    pass.advance_cursor(store, Place { index: end, ..from });
}
