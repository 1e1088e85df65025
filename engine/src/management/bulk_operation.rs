// SPDX-License-Identifier: Apache-2.0
//! Bulk queue operations: a pass over a queue's messages, a portion per turn, that changes or lists them.
//!
//! The messages in memory come first, then those in [`pages`]. Messages that a consumer holds are left alone.

mod change;
mod listing;
mod pages;

use std::collections::BTreeSet;

use hind_model::id::{ConnectionId, MessageId, QueueId, SessionId};
use hind_model::json::Json;
use hind_model::message::Message;

use super::operation::{Call, Outcome};
use super::relocate::Subject;
use super::request::Reply;
use super::{Management, send_reply};
use crate::context::Context;
use crate::failure::Failure;
use crate::paging::Depager;
use crate::queue::overview::Seen;
use crate::queue::page_cursor::Place;
use crate::routing::Router;
use crate::turn::Turn;
use change::{apply_change, end_change};
use pages::{has_paged_backlog, scan_after_pages, scan_pages};

pub(super) use change::{Action, Change};
pub(super) use listing::{Form, Listing};

/// Messages examined in one turn.
const PORTION: usize = 1_024;
/// Bulk operations that may be in progress at the same time.
const SWEEPS_MAX: usize = 64;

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
    met: BTreeSet<MessageId>,
}

/// What a bulk operation examines next.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Step {
    /// Ready and scheduled messages; ends when all have been seen.
    Memory(Seen),
    /// Pages, from this place on; the next read needs this length to hold a whole message. Ends with the last page.
    Pages(Place, u64),
    /// Messages after this one that are in memory but wait behind paged ones; ends with the last of them.
    Behind(MessageId),
    /// The operation has ended.
    Over,
}

impl BulkOperation {
    /// False for a message that the task would ignore.
    fn concerns(&self, message: &Message) -> bool {
        let is_selected = match &self.task {
            Task::Change(change) => change.selects(message),
            Task::List(_) => true,
        };
        is_selected && message.id <= self.last && !self.met.contains(&message.id)
    }

    fn is_over(&self) -> bool {
        self.step == Step::Over
            || match &self.task {
                Task::Change(change) => change.is_over(),
                Task::List(listing) => listing.is_over(),
            }
    }
}

/// A bulk operation and the client that waits for its result.
#[derive(Debug)]
pub(crate) struct Pending {
    pub session: SessionId,
    pub reply: Option<Reply>,
    pub sweep: BulkOperation,
}

impl Call<'_, '_> {
    /// Starts a bulk operation. A short one ends at once; otherwise the reply is deferred and the returned value is not used.
    pub(super) fn sweep(&mut self, queue: QueueId, task: Task) -> Outcome {
        let is_busy = self.management.sweeps_under_way() >= SWEEPS_MAX;
        let (id, is_change, start) = match &task {
            Task::Change(change) => (change.id(), true, Seen::default()),
            Task::List(it) if it.of_scheduled => (None, false, Seen::Scheduled(0, MessageId(0))),
            Task::List(_) => (None, false, Seen::default()),
        };
        // A change must not stop halfway for this reason.
        if is_busy && is_change && id.is_none() {
            return Err(busy());
        }
        let mut sweep = BulkOperation {
            from: self.from,
            queue,
            task,
            step: Step::Memory(start),
            last: self.router.cx.last_id(),
            met: BTreeSet::new(),
        };
        let of = self.router.cx.state.queues.get(queue);
        match id {
            Some(id) if of.is_some_and(|queue| queue.entry(id).is_some()) => {
                visit(self.router, &mut sweep, id, self.turn);
                sweep.step = Step::Over;
            }
            Some(_) => sweep.step = Step::Pages(Place::default(), 0),
            None => scan_memory(self.router, &mut sweep, self.turn),
        }
        let has_seen_memory = !matches!(sweep.step, Step::Memory(_));
        if sweep.is_over() || has_seen_memory && !has_paged_backlog(&self.router.cx, queue) {
            let (outcome, is_truncated) = finish_bulk_operation(&self.router.cx, sweep, self.turn);
            self.is_truncated = is_truncated;
            return outcome;
        }
        if is_busy {
            return Err(busy());
        }
        self.later = Some(sweep);
        Ok(Json::Null)
    }
}

impl Management {
    /// Continues the oldest bulk operation by one portion, and replies if it has ended.
    pub(crate) fn continue_bulk_operation(
        &mut self,
        router: &mut Router,
        depager: &mut Depager,
        turn: &mut Turn<'_>,
    ) {
        let Some(mut pending) = self.sweeps.pop_front() else {
            return;
        };
        let sweep = &mut pending.sweep;
        match sweep.step {
            _ if sweep.is_over() => {}
            Step::Memory(_) => scan_memory(router, sweep, turn),
            Step::Pages(place, at_least) => {
                if let Some(part) = scan_pages(router, depager, sweep, (place, at_least), turn) {
                    let reading = &mut self.reading;
                    return reading.entry(part).or_default().push(pending);
                }
            }
            Step::Behind(after) => scan_after_pages(router, sweep, after, turn),
            Step::Over => {}
        }
        if !pending.sweep.is_over() {
            self.sweeps.push_back(pending);
            return;
        }
        let from = pending.sweep.from;
        let (outcome, is_truncated) = finish_bulk_operation(&router.cx, pending.sweep, turn);
        router.cx.wait_for_everything(from, turn);
        let reply = pending.reply.map(|reply| reply.truncated(is_truncated));
        // There is no reply if the client has disconnected or may not send to the reply address.
        let _ = send_reply(router, from, pending.session, reply, outcome, turn);
    }
}

/// The result, and whether it is truncated.
fn finish_bulk_operation(
    cx: &Context,
    sweep: BulkOperation,
    turn: &mut Turn<'_>,
) -> (Outcome, bool) {
    match sweep.task {
        Task::Change(change) => (end_change(cx, sweep.queue, change, turn), false),
        Task::List(listing) => {
            let is_truncated = listing.is_truncated();
            (Ok(listing.result(turn.now.wall)), is_truncated)
        }
    }
}

/// Visits the next portion of the messages in memory.
fn scan_memory(router: &mut Router, sweep: &mut BulkOperation, turn: &mut Turn<'_>) {
    let mut examined = 0;
    while examined < PORTION
        && !sweep.is_over()
        && let Step::Memory(seen) = sweep.step
    {
        let Some(queue) = router.cx.state.queues.get(sweep.queue) else {
            sweep.step = Step::Over;
            return;
        };
        let (found, seen) = queue.look_further(seen, sweep.last, PORTION - examined);
        sweep.step = seen.map_or(Step::Pages(Place::default(), 0), Step::Memory);
        examined += found.len().max(1);
        for id in found {
            visit(router, sweep, id, turn);
            let queue = router.cx.state.queues.get(sweep.queue);
            let entry = queue.and_then(|queue| queue.entry(id));
            if entry.is_some_and(|entry| entry.paged.is_some()) {
                sweep.met.insert(id);
            }
        }
    }
}

/// Applies the task to a message that is in memory.
fn visit(router: &mut Router, sweep: &mut BulkOperation, id: MessageId, turn: &mut Turn<'_>) {
    let queue = router.cx.state.queues.get(sweep.queue);
    let Some(entry) = queue.and_then(|queue| queue.entry(id)) else {
        return;
    };
    let is_held = entry.place == crate::queue::Place::Delivering;
    if is_held || sweep.is_over() || !sweep.concerns(&entry.message) {
        return;
    }
    let is_scheduled = entry.scheduled > turn.now.wall;
    match &mut sweep.task {
        Task::List(listing) => listing.add(&entry.message, entry.attempts, is_scheduled),
        Task::Change(change) => {
            let subject = Subject {
                from: sweep.from,
                queue: sweep.queue,
                message: id,
            };
            apply_change(router, change, subject, is_scheduled, turn);
        }
    }
}

fn busy() -> Failure {
    Failure::new("AMQ229245: Management controller is busy with another task. Please try again")
}
