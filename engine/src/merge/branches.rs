// SPDX-License-Identifier: Apache-2.0
//! Prepared branches of distributed transactions: their manager will ask the broker that serves for them, whichever of the
//! two had prepared them.
//!
//! Who gives way says what a branch acknowledges and sends, piece by piece, and then the branch itself, with which all of it
//! becomes true here at once. Of the branches that both had prepared it says which still wait there.

use std::collections::BTreeSet;

use hind_model::id::{LargeId, MessageId, PreparedId, QueueId};

use super::Item;
use super::taking::{Taking, drop_body, queue_to_merge, replace_body};
use crate::queue::Place;
use crate::queue::tally::Departure;
use crate::queue_operation::remove::remove_messages;
use crate::routing::Router;
use crate::session::transaction::Operation;
use crate::state::State;
use crate::storage::record::merged::Progress;
use crate::storage::record::{MessageRecord, PreparedRecord, PreparedSendRecord, Record, Route};
use crate::transaction::end::undo_operations;
use crate::turn::{Turn, Unit};

/// A message on a queue.
type At = (QueueId, MessageId);

/// What has come about branches.
#[derive(Debug, Default)]
pub(super) struct Branches {
    /// Of the one that comes next, each with its large body.
    pieces: Vec<(Record, Option<LargeId>)>,
    /// Acknowledged by a branch that both had prepared, and gone at the other one.
    gone: BTreeSet<At>,
}

/// What a branch does, in the numbers of this broker.
#[derive(Default)]
struct Adoption {
    unit: Unit,
    acknowledged: Vec<At>,
}

impl Taking {
    /// A piece of the branch that comes next.
    pub(super) fn add_piece(&mut self, piece: Record, body: Option<LargeId>) {
        self.branches.pieces.push((piece, body));
    }

    /// Bodies that were taken over for a branch which has not come: nobody needs them if it does not.
    pub fn bodies(&self) -> impl Iterator<Item = LargeId> + '_ {
        self.branches.pieces.iter().filter_map(|(_, body)| *body)
    }

    /// Of what branches here have acknowledged the other one says only this is left.
    pub(super) fn note_gone(
        &mut self,
        state: &State,
        queue: QueueId,
        (from, to): (MessageId, MessageId),
        left: &[MessageId],
    ) {
        let branches = state.prepared.iter().map(|(record, _)| record);
        let acknowledged = branches.flat_map(|record| record.acknowledged.iter().copied());
        let gone = acknowledged.filter(|(on, message)| {
            *on == queue && (from..=to).contains(message) && left.binary_search(message).is_err()
        });
        self.branches.gone.extend(gone);
    }
}

/// Branches that both had prepared and that have been ended there are ended here: what they sent comes by itself if
/// they were committed, and what they had acknowledged is on its queue there if they were not.
pub(super) fn end_finished_branches(
    router: &mut Router,
    taking: &Taking,
    waiting: &[PreparedId],
    turn: &mut Turn<'_>,
) {
    let branches = router.cx.state.prepared.iter().map(|(record, _)| record);
    let ended = branches.filter(|record| {
        let is_common = !taking.is_new(record.id.0) && record.heuristic.is_none();
        is_common && !waiting.contains(&record.id)
    });
    let ended: Vec<PreparedRecord> = ended.cloned().collect();
    for PreparedRecord {
        id, acknowledged, ..
    } in ended
    {
        router
            .cx
            .commit(None, &[Record::PreparedEnded(id)], true, turn);
        for (queue, message) in acknowledged {
            if taking.branches.gone.contains(&(queue, message)) {
                let why = Departure::Acknowledged;
                remove_messages(&mut router.cx, None, queue, &[message], why, true, turn);
            } else {
                let operation = Operation::acknowledgement(queue, message);
                undo_operations(router, None, vec![operation], turn);
            }
        }
    }
}

/// A branch that only the other one has prepared, or that an operator has ended there.
pub(super) fn adopt_branch(
    router: &mut Router,
    taking: &mut Taking,
    record: PreparedRecord,
    turn: &mut Turn<'_>,
) {
    let pieces = std::mem::take(&mut taking.branches.pieces);
    let Progress { message, .. } = &mut taking.progress;
    *message = (*message).max(MessageId(record.id.0));
    let bodies = pieces.iter().map(|(_, body)| *body);
    bodies.for_each(|body| drop_body(&mut router.cx, body));
    if router.cx.state.prepared.named(&record.xid).is_some() {
        return;
    }
    let id = PreparedId(router.cx.new_id(turn));
    let mut adoption = Adoption::default();
    for (piece, body) in pieces {
        match piece {
            Record::PreparedSend(send) => {
                let mut message = (*send.message.message).clone();
                message.id = MessageId(router.cx.new_id(turn));
                replace_body(&mut message.body, body);
                let message = MessageRecord {
                    message: message.into(),
                    ..send.message
                };
                adoption.unit.push(Record::PreparedSend(PreparedSendRecord {
                    branch: id,
                    message,
                    ..send
                }));
            }
            Record::Message(message) => {
                adopt_acknowledgement(router, taking, &message, body, &mut adoption, turn);
            }
            _ => {}
        }
    }
    let Adoption {
        mut unit,
        acknowledged,
    } = adoption;
    unit.push(Record::Prepared(PreparedRecord {
        id,
        acknowledged: acknowledged.clone(),
        ..record
    }));
    unit.push(taking.progress());
    router.cx.commit(None, &unit, true, turn);
    for (queue, message) in acknowledged {
        if let Some(queue) = router.cx.state.queues.get_mut(queue) {
            queue.reserve(message);
        }
    }
    taking.taken.branches += 1;
}

/// A message that the branch has taken from a queue. If it waits on that queue here, it is the branch's; if somebody has
/// it here, it is theirs.
fn adopt_acknowledgement(
    router: &mut Router,
    taking: &Taking,
    record: &MessageRecord,
    body: Option<LargeId>,
    adoption: &mut Adoption,
    turn: &mut Turn<'_>,
) {
    let Some(route) = record.routes.first().copied() else {
        return;
    };
    let id = record.message.id;
    if !taking.is_new(id.0) {
        let queue = router.cx.state.queues.get(route.queue);
        let entry = queue.and_then(|queue| Some((queue.logs(&record.message), queue.entry(id)?)));
        match entry.map(|(logs, entry)| (entry.place, logs && entry.paged.is_none())) {
            Some((Place::Ready | Place::Scheduled, true)) => {
                return adoption.acknowledged.push((route.queue, id));
            }
            Some((Place::Delivering, _)) => return,
            _ => {}
        }
    }
    let Some(queue) = queue_to_merge(router, taking, route.queue, turn) else {
        return;
    };
    let mut message = (*record.message).clone();
    message.id = MessageId(router.cx.new_id(turn));
    replace_body(&mut message.body, body);
    adoption.acknowledged.push((queue, message.id));
    adoption.unit.push(Record::Message(MessageRecord {
        message: message.into(),
        routes: [Route { queue, ..route }].into_iter().collect(),
    }));
}

/// The branches that the other one lacks or has ended, by number; each counts as a message in the order of what is given.
pub(super) fn to_give(state: &State, highest_id: u64) -> impl Iterator<Item = MessageId> + '_ {
    let branches = state.prepared.iter().map(|(record, _)| record);
    let new = branches.filter(move |it| it.id.0 > highest_id || it.heuristic.is_some());
    new.map(|record| MessageId(record.id.0))
}

/// What branches have acknowledged: it goes with them.
pub(super) fn acknowledged(state: &State, highest_id: u64) -> BTreeSet<At> {
    let branches = state.prepared.iter().map(|(record, _)| record);
    let new = branches.filter(|record| record.id.0 > highest_id);
    let acknowledged = new.flat_map(|record| record.acknowledged.iter().copied());
    acknowledged.collect()
}

/// Those that both had prepared and that still wait here.
pub(super) fn still_waiting(state: &State, highest_id: u64) -> Item {
    let branches = state.prepared.iter().map(|(record, _)| record);
    let waiting = branches.filter(|it| it.id.0 <= highest_id && it.heuristic.is_none());
    Item::Branches(waiting.map(|record| record.id).collect())
}

/// Everything about the branch of that number, if it is one.
pub(super) fn give(state: &State, id: PreparedId) -> Option<Vec<Item>> {
    let record = state.prepared_record(id)?;
    let (_, branch) = state.prepared.named(&record.xid)?;
    let acknowledged = record.acknowledged.iter().filter_map(|(queue, message)| {
        let mut message = state.message_record(*message)?;
        message.routes.retain(|route| route.queue == *queue);
        Some(Record::Message(message))
    });
    let sends = branch.sends().cloned().map(Record::PreparedSend);
    let pieces = acknowledged.chain(sends).map(Item::OfBranch);
    let mut items: Vec<Item> = pieces.collect();
    items.push(Item::Record(Record::Prepared(record)));
    Some(items)
}
