// SPDX-License-Identifier: Apache-2.0
//! Page reads in progress: requests to the disk, retries after errors, and the order in which queues may read.

use std::collections::VecDeque;

use hind_model::id::{PageId, QueueId};
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::time::Instant;

use super::{Depager, Read};
use crate::journal::request::{PageRequest, Request};
use crate::journal::retry;
use crate::paging::Reader;
use crate::queue::page_cursor::Place;
use crate::state::State;
use crate::turn::Turn;

/// A page, and the file offset at which a read begins.
pub(super) type Part = (PageId, u64);

/// Failed reads that wait for a retry.
///
/// *Invariant*: `due` has each of them once.
#[derive(Debug, Default)]
pub(crate) struct Retries {
    reads: OrderedMap<Part, Read>,
    due: OrderedSet<(Instant, Part)>,
}

impl Retries {
    /// The read of this part, if it waits for a retry.
    pub fn get_mut(&mut self, part: Part) -> Option<&mut Read> {
        self.reads.get_mut(&part)
    }

    /// When the next retry is due.
    pub fn deadline(&self) -> Option<Instant> {
        self.due.first().map(|(at, _)| *at)
    }

    fn put(&mut self, part: Part, read: Read, at: Instant) {
        self.due.insert((at, part));
        self.reads.insert(part, read);
    }

    /// Removes the first read whose retry is due.
    fn take_due(&mut self, now: Instant) -> Option<(Part, Read)> {
        let first = *self.due.first().filter(|(at, _)| *at <= now)?;
        self.due.remove(&first);
        Some((first.1, self.reads.remove(&first.1)?))
    }
}

/// The queues that wait to read, in order of arrival and without duplicates.
///
/// *Invariant*: `order` and `members` hold the same queues.
#[derive(Debug, Default)]
pub(crate) struct ReadQueue {
    order: VecDeque<QueueId>,
    members: OrderedSet<QueueId>,
}

impl ReadQueue {
    /// Appends a queue, unless it is waiting already.
    pub fn wait(&mut self, queue: QueueId) {
        if self.members.insert(queue) {
            self.order.push_back(queue);
        }
    }

    /// Removes the queue that has waited longest.
    pub fn next(&mut self) -> Option<QueueId> {
        let queue = self.order.pop_front()?;
        self.members.remove(&queue);
        Some(queue)
    }

    /// Whether no queue is waiting.
    pub fn is_empty(&self) -> bool {
        self.order.is_empty()
    }
}

impl Depager {
    /// Has `reader` get the part of a page that begins at `place`, and returns the offset that the read must reach. Requests
    /// `length` bytes from the disk, unless that read is already in progress or waits for a retry.
    pub(crate) fn request_read(
        &mut self,
        state: &State,
        reader: Reader,
        place: Place,
        length: u64,
        turn: &mut Turn<'_>,
    ) -> u64 {
        let read = self.read_of(state, place, length, turn);
        read.readers.push(reader);
        read.until
    }

    fn read_of(
        &mut self,
        state: &State,
        place: Place,
        length: u64,
        turn: &mut Turn<'_>,
    ) -> &mut Read {
        let part = (place.page, place.offset);
        if let Some(read) = self.retries.get_mut(part) {
            return read;
        }
        let page = state.pages().get(place.page);
        let written = page.map_or(0, |page| page.written);
        self.reads.entry(part).or_insert_with(|| {
            turn.storage.ask(Request::Page(PageRequest::Read {
                page: place.page,
                offset: place.offset,
                length: u32::try_from(length).unwrap_or(u32::MAX),
            }));
            Read {
                until: written.min(place.offset + length),
                ..Read::default()
            }
        })
    }

    /// Removes a completed read, and returns it with its readers.
    pub(crate) fn finish_read(&mut self, page: PageId, offset: u64) -> Read {
        self.reads.remove(&(page, offset)).unwrap_or_default()
    }

    /// Schedules the retry of a failed read.
    pub(super) fn schedule_retry(&mut self, part: Part, mut read: Read, now: Instant) {
        let at = now.after(retry::delay(read.failures));
        read.failures += 1;
        self.retries.put(part, read, at);
    }

    /// Repeats the failed reads that are due, while fewer than `reads_max` are in progress.
    pub(super) fn retry_reads(&mut self, reads_max: usize, turn: &mut Turn<'_>) {
        while self.reads.len() < reads_max
            && let Some((part, read)) = self.retries.take_due(turn.now.monotonic)
        {
            let (page, offset) = part;
            let length = read.until.saturating_sub(offset);
            turn.storage.ask(Request::Page(PageRequest::Read {
                page,
                offset,
                length: u32::try_from(length).unwrap_or(u32::MAX),
            }));
            self.reads.insert(part, read);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queues_read_in_order_of_arrival_and_wait_only_once() {
        let mut turns = ReadQueue::default();
        for queue in [3, 1, 3, 2, 1] {
            turns.wait(QueueId(queue));
        }
        assert_eq!(turns.next(), Some(QueueId(3)));
        turns.wait(QueueId(3));
        let rest: Vec<_> = std::iter::from_fn(|| turns.next()).collect();
        assert_eq!(rest, [1, 2, 3].map(QueueId));
        assert!(turns.is_empty());
    }
}
