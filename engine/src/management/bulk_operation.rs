// SPDX-License-Identifier: Apache-2.0
//! Bulk queue operations: a pass over a queue's messages, a portion per turn, that changes or lists them.
//!
//! The messages in memory come first, then those in pages. A paged message is loaded into its queue only while it is
//! changed. Messages that a consumer holds are left alone.

mod body_part;
mod change;
mod listing;
mod origins;
mod scan;

use hind_model::id::{ConnectionId, MessageId, QueueId, SessionId};
use hind_model::json::Json;
use hind_model::message::{LargeBody, Message};

use super::operation::{Call, Outcome};
use super::relocate::Subject;
use super::request::Reply;
use super::{Management, reply_waits, send_reply};
use crate::failure::Failure;
use crate::large_message::LargeMessages;
use crate::paging::damage::report_skipped;
use crate::paging::intake::mark_of_absent;
use crate::paging::paged_message::{deliver_from_page, load_paged, unload_paged};
use crate::paging::{Depager, Reader};
use crate::queue::cursor::{Cursor, Filter, Found, Next, PageRead};
use crate::queue::page_cursor::Place;
use crate::routing::Router;
use crate::store::Store;
use crate::turn::Turn;
use change::end_change;

pub(super) use body_part::{BodyPart, BodyReads};
pub(super) use change::{Action, Change};
pub(super) use listing::{Form, Listing};
pub(super) use scan::ScanPosition;

/// Messages examined in one turn.
const PORTION: usize = 1_024;
/// Bytes of a page that are read at once, unless a message is larger.
const CHUNK: u64 = 256 * 1024;
/// Bulk operations that may be in progress at the same time.
const BULK_OPERATIONS_MAX: usize = 64;

/// What a bulk operation does with the messages.
#[derive(Debug)]
pub(super) enum Task {
    Change(Change),
    List(Listing),
}

/// A bulk operation and its progress through a queue.
#[derive(Debug)]
pub(crate) struct BulkOperation {
    from: ConnectionId,
    queue: QueueId,
    task: Task,
    cursor: Cursor,
    /// Whether no message is left to visit.
    is_at_end: bool,
}

impl BulkOperation {
    fn is_done(&self) -> bool {
        self.is_at_end
            || match &self.task {
                Task::Change(change) => change.is_done(),
                Task::List(listing) => listing.is_done(),
            }
    }

    /// The message whose file must be read before the result is known, with its body and the offset.
    fn wanted_read(&self) -> Option<(MessageId, LargeBody, u64)> {
        let Task::List(listing) = &self.task else {
            return None;
        };
        match *listing.body_part()? {
            BodyPart::InFile(body, offset) => Some((listing.only?, body, offset)),
            _ => None,
        }
    }

    /// Visits the next portion of the messages. Returns the place and the minimum length of a page read, if one is needed next.
    fn advance(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) -> Option<(Place, u64)> {
        for _ in 0..PORTION {
            if self.is_done() {
                break;
            }
            let filter: Filter<'_> = match &self.task {
                Task::Change(change) => Some(&|it: &Message| change.selects(it)),
                Task::List(_) => None,
            };
            let (queue, unreadable) = (router.store.queue(self.queue), self.cursor.unreadable());
            match self.cursor.next(queue, router.store.pages(), filter) {
                Next::Message(found) if self.is_scan() => {
                    self.add_to_scan(router.store.state(), &found)
                }
                Next::Message(found) => self.visit_found(router, &found, turn),
                Next::Skipped => self.add_gap_to_scan(self.cursor.unreadable() - unreadable),
                Next::Read(place, at_least) => return Some((place, at_least)),
                Next::Waiting => break,
                Next::End => self.is_at_end = true,
            }
        }
        None
    }

    /// Applies the task to a message, in memory or in its page.
    fn visit_found(&mut self, router: &mut Router<'_>, found: &Found, turn: &mut Turn<'_>) {
        let (queue, id) = (self.queue, found.message.id);
        let mark = found
            .place
            .and_then(|it| mark_of_absent(router.store.state(), queue, it, id));
        let Some((place, mark)) = found.place.zip(mark) else {
            return self.visit(router, id, turn);
        };
        match &mut self.task {
            Task::List(listing) => listing.add(
                &found.message,
                mark.count,
                mark.scheduled > turn.wall().stamp(),
            ),
            Task::Change(change) if change.delivers() => {
                deliver_from_page(router.store, queue, place, id, turn);
            }
            Task::Change(_) => {
                if load_paged(router.store, queue, place, &found.message) {
                    self.visit(router, id, turn);
                    unload_paged(router.store, queue, id);
                }
            }
        }
    }

    /// Applies the task to a message that is in memory.
    fn visit(&mut self, router: &mut Router<'_>, id: MessageId, turn: &mut Turn<'_>) {
        let queue = router.store.queue(self.queue);
        let Some(entry) = queue.and_then(|queue| queue.entry(id)) else {
            return;
        };
        if entry.place == crate::queue::Place::Delivering {
            return;
        }
        let is_scheduled = entry.scheduled > turn.wall().stamp();
        match &mut self.task {
            Task::List(listing) => listing.add(&entry.message, entry.attempts, is_scheduled),
            Task::Change(change) => {
                let subject = Subject {
                    from: self.from,
                    queue: self.queue,
                    message: id,
                };
                change.apply(router, subject, is_scheduled, turn);
            }
        }
    }
}

/// A bulk operation and the client that waits for its result.
#[derive(Debug)]
pub(crate) struct Pending {
    pub session: SessionId,
    pub reply: Option<Reply>,
    /// The operation may change something.
    pub is_change: bool,
    pub bulk: BulkOperation,
}

impl Call<'_, '_> {
    /// Starts a bulk operation. A short one ends at once; otherwise the reply is deferred and the returned value is not used.
    pub(super) fn start_bulk_operation(&mut self, queue: QueueId, task: Task) -> Outcome {
        let is_busy = self.management.bulk_operations_in_progress() >= BULK_OPERATIONS_MAX;
        let (id, is_change) = match &task {
            Task::Change(change) => (change.id(), true),
            Task::List(_) => (None, false),
        };
        // A change must not stop halfway for this reason.
        if is_busy && is_change && id.is_none() {
            return Err(busy());
        }
        let mut cursor = self.cursor_for(queue, &task).stopping_at_gate();
        cursor.end_at(self.router.store.last_id());
        let mut bulk = BulkOperation {
            from: self.from,
            queue,
            task,
            cursor,
            is_at_end: false,
        };
        let of = self.router.store.queue(queue);
        if let Some(id) = id.filter(|id| of.is_some_and(|queue| queue.entry(*id).is_some())) {
            bulk.visit(&mut self.router, id, self.turn);
            bulk.is_at_end = true;
        }
        // The cursor asks for a page read again when the operation continues.
        bulk.advance(&mut self.router, self.turn);
        if bulk.is_done() && bulk.wanted_read().is_none() {
            let (outcome, is_truncated) = finish_bulk_operation(self.router.store, bulk, self.turn);
            self.is_truncated = is_truncated;
            return outcome;
        }
        if is_busy {
            return Err(busy());
        }
        self.deferred = Some(bulk);
        Ok(Json::Null)
    }

    fn cursor_for(&self, id: QueueId, task: &Task) -> Cursor {
        match (task, self.router.store.queue(id)) {
            (Task::List(listing), Some(queue)) => match listing.position {
                None => Cursor::listing(queue, listing.of_scheduled),
                Some(ScanPosition::Unpaged(first)) => Cursor::unpaged_first(id, first),
                Some(ScanPosition::Paged(page, index)) => Cursor::pages_of_queue(id)
                    .starting_at(self.management.body_reads.place_of(page, index)),
            },
            (Task::Change(change), Some(queue)) if change.id().is_none() => {
                Cursor::listing(queue, false)
            }
            // An id finds a message in memory without a walk.
            _ => Cursor::pages_of_queue(id),
        }
    }
}

impl Management {
    /// Lets the bulk operations that wait for this read continue.
    pub(crate) fn page_read(&mut self, read: PageRead<'_>) {
        let waiting = self.awaiting_read.remove(&(read.page, read.offset));
        for mut pending in waiting.unwrap_or_default() {
            pending.bulk.cursor.end_read(read);
            self.bulk_operations.push_back(pending);
        }
    }

    /// Continues the oldest bulk operation by one portion, and replies if it has ended.
    pub(crate) fn continue_bulk_operation(
        &mut self,
        router: &mut Router<'_>,
        depager: &mut Depager,
        large: &mut LargeMessages,
        turn: &mut Turn<'_>,
    ) {
        let Some(mut pending) = self.bulk_operations.pop_front() else {
            return;
        };
        let bulk = &mut pending.bulk;
        if let Some((place, at_least)) = bulk.advance(router, turn) {
            depager.request_read(
                router.store.state(),
                Reader::BulkOperation,
                place,
                at_least.max(CHUNK),
                turn,
            );
            bulk.cursor.begin_read();
            if bulk.is_scan() {
                self.body_reads.note_chunk(place);
            }
            return self
                .awaiting_read
                .entry((place.page, place.offset))
                .or_default()
                .push(pending);
        }
        if !pending.bulk.is_done() {
            self.bulk_operations.push_back(pending);
            return;
        }
        let Some(pending) = self.body_reads.start(router.store, large, pending, turn) else {
            return;
        };
        let from = pending.bulk.from;
        let (outcome, is_truncated) = finish_bulk_operation(router.store, pending.bulk, turn);
        if reply_waits(router.store.gate(), pending.is_change) {
            router.store.wait_for_everything(from, turn);
        }
        // There is no reply if the client has disconnected or may not send to the reply address.
        let _ = send_reply(
            router,
            from,
            pending.session,
            pending.reply,
            (outcome, is_truncated),
            turn,
        );
    }
}

/// The result, and whether a limit or an unreadable page has left messages out.
fn finish_bulk_operation(
    store: &mut Store,
    bulk: BulkOperation,
    turn: &mut Turn<'_>,
) -> (Outcome, bool) {
    let unreadable = bulk.cursor.unreadable();
    report_skipped(store, bulk.queue, unreadable, turn);
    match bulk.task {
        Task::Change(change) => (
            end_change(store.state(), bulk.queue, change, turn),
            unreadable > 0,
        ),
        Task::List(listing) => {
            let is_truncated = listing.is_truncated() || unreadable > 0;
            (listing.result(turn.wall()), is_truncated)
        }
    }
}

fn busy() -> Failure {
    Failure::new("AMQ229245: Management controller is busy with another task. Please try again")
}
