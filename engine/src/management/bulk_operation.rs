// SPDX-License-Identifier: Apache-2.0
//! Bulk queue operations: a pass over a queue's messages, a portion per turn, that changes or lists them.
//!
//! The messages in memory come first, then those in [`pages`]. Messages that a consumer holds are left alone.

mod body_part;
mod change;
mod listing;
mod origins;
mod pages;
mod scan;

use hind_model::id::{ConnectionId, MessageId, QueueId, SessionId};
use hind_model::json::Json;
use hind_model::message::{LargeBody, Message};
use hind_model::ordered::OrderedSet;

use super::operation::{Call, Outcome};
use super::relocate::Subject;
use super::request::Reply;
use super::{Management, reply_waits, send_reply};
use crate::failure::Failure;
use crate::large_message::LargeMessages;
use crate::paging::Depager;
use crate::queue::listing::ListPosition;
use crate::queue::page_cursor::Place;
use crate::routing::Router;
use crate::state::State;
use crate::turn::Turn;
use change::end_change;
use pages::has_paged_backlog;

pub(super) use body_part::{BodyPart, BodyReads};
pub(super) use change::{Action, Change};
pub(super) use listing::{Form, Listing};
pub(super) use scan::ScanPosition;

/// Messages examined in one turn.
const PORTION: usize = 1_024;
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
    step: Step,
    /// Younger messages are left alone.
    last: MessageId,
    /// Paged messages that were visited in memory and are still on the queue; their pages show them a second time.
    visited: OrderedSet<MessageId>,
}

/// What a bulk operation examines next.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Step {
    /// Ready and scheduled messages; ends when all have been seen.
    Memory(ListPosition),
    /// In a [`scan`], the messages after this one that are not paged; ends with the last of them.
    Unpaged(MessageId),
    /// Pages, from this place on; the next read needs this length to hold a whole message. Ends with the last page.
    Pages(Place, u64),
    /// Messages after this one that are in memory but wait behind paged ones; ends with the last of them.
    AfterPages(MessageId),
    /// The operation has ended.
    Done,
}

impl BulkOperation {
    /// False for a message that the task would ignore.
    fn concerns(&self, message: &Message) -> bool {
        let is_selected = match &self.task {
            Task::Change(change) => change.selects(message),
            Task::List(_) => true,
        };
        is_selected && message.id <= self.last && !self.visited.contains(&message.id)
    }

    fn is_done(&self) -> bool {
        self.step == Step::Done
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

    /// Visits the next portion of the messages in memory.
    fn scan_memory(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        let mut examined = 0;
        while examined < PORTION
            && !self.is_done()
            && let Step::Memory(seen) = self.step
        {
            let Some(queue) = router.store.queue(self.queue) else {
                self.step = Step::Done;
                return;
            };
            let (found, seen) = queue.list_next(seen, self.last, PORTION - examined);
            self.step = seen.map_or(Step::Pages(Place::default(), 0), Step::Memory);
            examined += found.len().max(1);
            for id in found {
                self.visit(router, id, turn);
                let queue = router.store.queue(self.queue);
                let entry = queue.and_then(|queue| queue.entry(id));
                if entry.is_some_and(|entry| entry.paged.is_some()) {
                    self.visited.insert(id);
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
        let is_held = entry.place == crate::queue::Place::Delivering;
        if is_held || self.is_done() || !self.concerns(&entry.message) {
            return;
        }
        let is_scheduled = entry.scheduled > turn.now.wall;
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
        let (id, is_change, start) = match &task {
            Task::Change(change) => (change.id(), true, ListPosition::default()),
            Task::List(it) if it.of_scheduled => {
                (None, false, ListPosition::Scheduled(0, MessageId(0)))
            }
            Task::List(_) => (None, false, ListPosition::default()),
        };
        // A change must not stop halfway for this reason.
        if is_busy && is_change && id.is_none() {
            return Err(busy());
        }
        let mut bulk = BulkOperation {
            from: self.from,
            queue,
            task,
            step: Step::Memory(start),
            last: self.router.store.last_id(),
            visited: OrderedSet::new(),
        };
        bulk.step = match bulk.position() {
            Some(ScanPosition::Unpaged(id)) => Step::Unpaged(MessageId(id.0.saturating_sub(1))),
            Some(ScanPosition::Paged(page, index)) => {
                Step::Pages(self.management.body_reads.place_of(page, index), 0)
            }
            None => bulk.step,
        };
        let of = self.router.store.queue(queue);
        match id {
            Some(id) if of.is_some_and(|queue| queue.entry(id).is_some()) => {
                bulk.visit(&mut self.router, id, self.turn);
                bulk.step = Step::Done;
            }
            Some(_) => bulk.step = Step::Pages(Place::default(), 0),
            None => bulk.scan_memory(&mut self.router, self.turn),
        }
        let has_seen_memory = !matches!(bulk.step, Step::Memory(_) | Step::Unpaged(_));
        let has_ended = bulk.is_done()
            || has_seen_memory && !has_paged_backlog(self.router.store.state(), queue);
        if has_ended && bulk.wanted_read().is_none() {
            let (outcome, is_truncated) =
                finish_bulk_operation(self.router.store.state(), bulk, self.turn);
            self.is_truncated = is_truncated;
            return outcome;
        }
        if is_busy {
            return Err(busy());
        }
        self.deferred = Some(bulk);
        Ok(Json::Null)
    }
}

impl Management {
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
        match bulk.step {
            _ if bulk.is_done() => {}
            Step::Memory(_) => bulk.scan_memory(router, turn),
            Step::Unpaged(after) => bulk.scan_unpaged(router.store.state(), after),
            Step::Pages(place, at_least) => {
                if let Some(part) = bulk.scan_pages(router, depager, place, at_least, turn) {
                    let awaiting_read = &mut self.awaiting_read;
                    return awaiting_read.entry(part).or_default().push(pending);
                }
            }
            Step::AfterPages(after) => bulk.scan_after_pages(router, after, turn),
            Step::Done => {}
        }
        if !pending.bulk.is_done() {
            self.bulk_operations.push_back(pending);
            return;
        }
        let Some(pending) = self.body_reads.start(router.store, large, pending, turn) else {
            return;
        };
        let from = pending.bulk.from;
        let (outcome, is_truncated) =
            finish_bulk_operation(router.store.state(), pending.bulk, turn);
        if reply_waits(router.store.gate(), pending.is_change) {
            router.store.wait_for_everything(from, turn);
        }
        let reply = pending.reply.map(|reply| reply.truncated(is_truncated));
        // There is no reply if the client has disconnected or may not send to the reply address.
        let _ = send_reply(router, from, pending.session, reply, outcome, turn);
    }
}

/// The result, and whether it is truncated.
fn finish_bulk_operation(
    state: &State,
    bulk: BulkOperation,
    turn: &mut Turn<'_>,
) -> (Outcome, bool) {
    match bulk.task {
        Task::Change(change) => (end_change(state, bulk.queue, change, turn), false),
        Task::List(listing) => {
            let is_truncated = listing.is_truncated();
            (listing.result(turn.now.wall), is_truncated)
        }
    }
}

fn busy() -> Failure {
    Failure::new("AMQ229245: Management controller is busy with another task. Please try again")
}
