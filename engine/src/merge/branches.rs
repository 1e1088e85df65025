// SPDX-License-Identifier: Apache-2.0
//! Merges prepared XA branches: the transaction manager will ask the active broker for them, whichever broker prepared them.
//!
//! The source sends a branch's acknowledgements and messages first, then the branch record, and the target commits them all in
//! one unit. For the branches that both had prepared, the source lists those that are still in doubt there. A
//! branch that is in doubt and stored in parts is sent as an ordinary one, so that the target never has only some of them.

use std::ops::RangeInclusive;

use hind_model::id::{LargeId, MessageId, PreparedId, QueueId};
use hind_model::ordered::{OrderedMap, OrderedSet};

use super::Item;
use super::target::{MergeTarget, release_body, replace_body};
use crate::fate::Fate;
use crate::journal::record::merged::Progress;
use crate::journal::record::{MessageRecord, PreparedRecord, PreparedSendRecord, Record};
use crate::queue::Place;
use crate::routing::Router;
use crate::state::State;
use crate::state::commit_part::{Decision, StoredParts};
use crate::state::operation::Operation;
use crate::store::Store;
use crate::store::commit::Change;
use crate::store::commit::placement::Placement;
use crate::store::commit::removal::Removal;
use crate::transaction::end::undo_operations;
use crate::turn::{Turn, Unit};

/// A message on a queue.
type At = (QueueId, MessageId);

/// The target's state while it merges branches.
#[derive(Debug, Default)]
pub(super) struct Branches {
    /// The acknowledgements and messages received for the next branch, each with its large body.
    pieces: Vec<(Record, Option<LargeId>)>,
    /// Messages that a common branch has acknowledged and that are gone at the source.
    gone: OrderedSet<At>,
}

/// A merged branch, with this broker's ids.
#[derive(Default)]
struct Adoption {
    unit: Unit,
    placements: Vec<Placement>,
    acknowledged: Vec<At>,
}

impl MergeTarget {
    /// Adds an acknowledgement or message of the next branch.
    pub(super) fn add_piece(&mut self, piece: Record, body: Option<LargeId>) {
        self.branches.pieces.push((piece, body));
    }

    /// The large bodies received for a branch whose record has not arrived. They are unneeded if it never does.
    pub fn bodies(&self) -> impl Iterator<Item = LargeId> + '_ {
        self.branches.pieces.iter().filter_map(|(_, body)| *body)
    }

    /// Notes which messages that local branches have acknowledged are no longer at the source.
    pub(super) fn note_gone(
        &mut self,
        state: &State,
        queue: QueueId,
        ids: RangeInclusive<MessageId>,
        left: &[MessageId],
    ) {
        let branches = state.prepared().iter().map(|(record, _)| record);
        let acknowledged = branches.flat_map(|record| record.acknowledged.iter().copied());
        let gone = acknowledged.filter(|(on, message)| {
            *on == queue && ids.contains(message) && left.binary_search(message).is_err()
        });
        self.branches.gone.extend(gone);
    }

    /// Ends the common branches that have ended at the source. If one was committed, its messages arrive as ordinary items; if it
    /// was rolled back, the messages that it had acknowledged are still on their queues at the source.
    pub(super) fn end_finished_branches(
        &self,
        router: &mut Router<'_>,
        waiting: &[PreparedId],
        turn: &mut Turn<'_>,
    ) {
        let state = router.store.state();
        let commits = state.prepared().commit_parts();
        let branches = state.prepared().iter().map(|(record, _)| record);
        let ended = branches.filter(|record| {
            let is_common = !self.is_new(record.id.0) && record.heuristic.is_none();
            // A job is applying or discarding the other parts.
            let is_idle = commit_of(state, &commits, record)
                .is_none_or(|it| it.decision == Decision::InDoubt);
            is_common && is_idle && !waiting.contains(&record.id)
        });
        let mut ended: Vec<PreparedRecord> = ended.cloned().collect();
        // A branch ends before its parts, so that a crash cannot leave it in doubt with only some of them.
        ended.sort_by_key(|record| state.prepared().part(record.id).is_some());
        for PreparedRecord {
            id, acknowledged, ..
        } in ended
        {
            let unit = [Record::PreparedEnded(id)];
            router.store.write(None, &unit, true, turn);
            for (queue, message) in acknowledged {
                if self.branches.gone.contains(&(queue, message)) {
                    let fate = Fate::Merged;
                    router.store.commit_removal(
                        None,
                        Removal::Messages(queue, &[message], fate),
                        true,
                        turn,
                    );
                } else {
                    let operation = Operation::acknowledgement(queue, message);
                    undo_operations(router, None, vec![operation], turn);
                }
            }
        }
    }

    /// Merges a branch or a part that only the source has prepared, or a branch that was ended heuristically there.
    pub(super) fn adopt_branch(
        &mut self,
        store: &mut Store,
        mut record: Record,
        turn: &mut Turn<'_>,
    ) {
        let prepared = store.prepared();
        let (is_known, its_id, its_acknowledged) = match &mut record {
            Record::Prepared(it) => (
                prepared.named(&it.xid).is_some(),
                &mut it.id,
                &mut it.acknowledged,
            ),
            Record::CommitPart(it) => (
                prepared.parts().contains_key(&it.part),
                &mut it.id,
                &mut it.acknowledged,
            ),
            _ => unreachable!("only branches and parts are adopted"),
        };
        let pieces = std::mem::take(&mut self.branches.pieces);
        let Progress { message, .. } = &mut self.progress;
        *message = (*message).max(MessageId(its_id.0));
        let bodies = pieces.iter().map(|(_, body)| *body);
        bodies.for_each(|body| release_body(store, body));
        if is_known {
            return;
        }
        let id = PreparedId(store.new_id(turn));
        // An acknowledged message may need a new queue.
        turn.storage.join_units(true);
        let mut adoption = Adoption::default();
        for (piece, body) in pieces {
            match piece {
                Record::PreparedSend(send) => {
                    let mut message = (*send.message.message).clone();
                    message.id = MessageId(store.new_id(turn));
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
                Record::Owner(owner) => store.set_owner(id.0, Some(owner.user), turn),
                Record::Message(message) => {
                    self.adopt_acknowledgement(store, &message, body, &mut adoption, turn);
                }
                _ => {}
            }
        }
        let Adoption {
            unit,
            placements,
            acknowledged,
        } = adoption;
        (*its_id, *its_acknowledged) = (id, acknowledged.clone());
        let mut change = Change::new(None, true);
        change.write_first(unit);
        change.place_all(placements);
        change.write_last([record, self.progress()]);
        store.commit(&mut change, turn);
        for (queue, message) in acknowledged {
            if let Some(queue) = store.queue_mut(queue) {
                queue.reserve(message);
            }
        }
        self.counts.branches += 1;
    }

    /// Merges a message that the branch has acknowledged. If it waits on its queue here, the branch takes it; if it is being
    /// delivered here, it stays with its consumer.
    fn adopt_acknowledgement(
        &self,
        store: &mut Store,
        record: &MessageRecord,
        body: Option<LargeId>,
        adoption: &mut Adoption,
        turn: &mut Turn<'_>,
    ) {
        let Some(route) = record.routes.first().copied() else {
            return;
        };
        let id = record.message.id;
        if !self.is_new(id.0) {
            let queue = store.queue(route.queue);
            let entry =
                queue.and_then(|queue| Some((queue.logs(&record.message), queue.entry(id)?)));
            match entry.map(|(logs, entry)| (entry.place, logs && entry.paged.is_none())) {
                Some((Place::Ready | Place::Scheduled, true)) => {
                    return adoption.acknowledged.push((route.queue, id));
                }
                Some((Place::Delivering, _)) => return,
                _ => {}
            }
        }
        let Some(queue) = self.queue_to_merge(store, route.queue, turn) else {
            return;
        };
        let mut message = (*record.message).clone();
        replace_body(&mut message.body, body);
        let mut copy = Placement::onto(store, message, &[queue], turn).held();
        (copy.attempts, copy.scheduled) = (route.count, route.scheduled);
        adoption.acknowledged.push((queue, copy.message.id));
        adoption.placements.push(copy);
    }
}

/// The commit of which a branch is a part.
fn commit_of<'a>(
    state: &State,
    commits: &'a OrderedMap<u128, StoredParts>,
    record: &PreparedRecord,
) -> Option<&'a StoredParts> {
    commits.get(&state.prepared().part(record.id)?.commit)
}

/// The branches that the target lacks or that were ended heuristically. Parts count only if they were committed here alone,
/// and then all do: the target may have discarded the common ones.
fn diverged(state: &State, highest_id: u64) -> impl Iterator<Item = &PreparedRecord> {
    let commits = state.prepared().commit_parts();
    let is_new = move |id: &PreparedId| id.0 > highest_id;
    let branches = state.prepared().iter().map(|(record, _)| record);
    branches.filter(move |record| match commit_of(state, &commits, record) {
        Some(it) => it.decision == Decision::Committed && it.branches.last().is_some_and(is_new),
        None => is_new(&record.id) || record.heuristic.is_some(),
    })
}

/// The ids of the branches to merge. They are sent in id order among the messages.
pub(super) fn diverged_ids(state: &State, highest_id: u64) -> impl Iterator<Item = MessageId> + '_ {
    diverged(state, highest_id).map(|record| MessageId(record.id.0))
}

/// The messages that new branches have acknowledged; they are sent with their branch.
pub(super) fn acknowledged(state: &State, highest_id: u64) -> OrderedSet<At> {
    let contents = diverged(state, highest_id).flat_map(|it| state.prepared().contents(it.id));
    let acknowledged = contents.flat_map(|(record, _)| record.acknowledged.iter().copied());
    acknowledged.collect()
}

/// The common branches that are still in doubt here. Parts that wait to be discarded have ended.
pub(super) fn still_in_doubt(state: &State, highest_id: u64) -> Item {
    let commits = state.prepared().commit_parts();
    let branches = state.prepared().iter().map(|(record, _)| record);
    let waiting = branches.filter(|it| {
        let is_discarded =
            commit_of(state, &commits, it).is_some_and(|it| it.decision == Decision::None);
        it.id.0 <= highest_id && it.heuristic.is_none() && !is_discarded
    });
    Item::Branches(waiting.map(|record| record.id).collect())
}

/// The items that describe the branch with this id; `None` if the id is not a branch's.
pub(super) fn items_of(state: &State, id: PreparedId) -> Option<Vec<Item>> {
    let record = state.prepared().record(id)?;
    let contents = || state.prepared().contents(id);
    let acknowledged = contents().flat_map(|(part, _)| &part.acknowledged);
    let acknowledged = acknowledged.filter_map(|(queue, message)| {
        let mut message = state.message_record(*message)?;
        message.routes.retain(|route| route.queue == *queue);
        Some(Record::Message(message))
    });
    let sends = contents().flat_map(|(_, part)| part.sends());
    let sends = sends.cloned().map(Record::PreparedSend);
    let owner = state.owners().record(id.0).map(Record::Owner);
    let pieces = acknowledged.chain(sends).chain(owner).map(Item::OfBranch);
    let mut items: Vec<Item> = pieces.collect();
    items.push(Item::Record(record));
    Some(items)
}
