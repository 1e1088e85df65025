// SPDX-License-Identifier: Apache-2.0
//! The source's repair of one queue: it lists its keys where the target has others, and sends what the target lacks.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::id::{MessageId, QueueId};
use hind_model::message::Message;
use hind_model::site::mirror::{MirrorId, Traits};

use super::message::{Likeness, Request, Verdict};
use super::reconciliation::{KEYS_MAX, Ticks};
use super::source::Session;
use super::summary::{Bounds, Key, Range, bounds, is_within};
use super::{Parts, Verified};
use crate::journal::record::RowKey;
use crate::links::mirror::backlog::WINDOW;
use crate::links::mirror::reader::Read;
use crate::links::mirror::scan::{Portion, Scan};
use crate::store::Store;
use crate::store::commit::mirror_send::{To, repetition, send_event};
use crate::store::commit::placement::Placement;
use crate::store::mirrors::{Findings, Source};
use crate::turn::Turn;

/// The keys that one round lists, unless a single range has more, and the keys in one request.
const ROUND: u64 = 256 * 1024;
const REQUEST: usize = 4_096;
/// To restore their order, a repair also sends the later messages: this many for each missing one, and this many in any case.
const MOVES: (u64, u64) = (8, 10_000);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Progress {
    Unfinished,
    Done,
}

/// What a repair waits for.
#[derive(Debug)]
enum RepairStage {
    /// A turn for its next round.
    Round,
    /// The scan that collects the keys in these ranges.
    Listing(Scan, Vec<Bounds>, Vec<Key>),
    /// The reply to these keys.
    Reconciled(Vec<Key>),
    /// The scan that sends these messages, and those in the empty ranges.
    Sending(Scan, Ticks),
}

#[derive(Debug)]
pub(super) struct Repair {
    queue: QueueId,
    /// The last message that the summary includes.
    last: MessageId,
    stage: RepairStage,
    /// The ranges in which the target has nothing, and the source's messages there.
    empty: (Vec<Bounds>, u64),
    /// The ranges whose keys are still to be listed, each with the source's count.
    different: VecDeque<(Bounds, u64)>,
    /// The target must get no message again: its consumers may have had it.
    is_in_use: bool,
    /// How many later messages this round may move, and whether it has sent one that they must follow.
    moves: (u64, bool),
}

impl Repair {
    /// `None` if no range differs.
    pub fn of(
        queue: QueueId,
        last: MessageId,
        ranges: &[Range],
        verdict: &Verdict,
    ) -> Option<Self> {
        let (mut empty, mut different) = ((Vec::new(), 0), VecDeque::new());
        for (index, (range, likeness)) in ranges.iter().zip(&verdict.ranges).enumerate() {
            match likeness {
                Likeness::Equal => {}
                Likeness::Empty => {
                    empty.0.push(bounds(ranges, index));
                    empty.1 += range.count;
                }
                Likeness::Different => different.push_back((bounds(ranges, index), range.count)),
            }
        }
        (empty.1 > 0 || !different.is_empty()).then_some(Self {
            queue,
            last,
            stage: RepairStage::Round,
            empty,
            different,
            is_in_use: verdict.is_in_use,
            moves: (0, false),
        })
    }

    pub fn complete(&mut self, read: Read<'_>) {
        if let RepairStage::Listing(scan, ..) | RepairStage::Sending(scan, _) = &mut self.stage {
            scan.complete(read);
        }
    }

    pub fn is_ready(&self, store: &Store, source: &Source) -> bool {
        match &self.stage {
            RepairStage::Round => true,
            RepairStage::Listing(scan, ..) => !scan.is_waiting(),
            RepairStage::Reconciled(_) => false,
            RepairStage::Sending(scan, _) => {
                !scan.is_waiting() && store.message_count(source.queue) < WINDOW
            }
        }
    }

    pub fn advance(
        &mut self,
        to: &mut Parts<'_>,
        session: &mut Session,
        verified: &Verified,
        turn: &mut Turn<'_>,
    ) -> Progress {
        let Some(name) = to.store.queue(self.queue).map(|it| Arc::clone(it.name())) else {
            return Progress::Done;
        };
        self.stage = match std::mem::replace(&mut self.stage, RepairStage::Round) {
            RepairStage::Round if !self.different.is_empty() => {
                RepairStage::Listing(Scan::all(self.queue), self.next_ranges(), Vec::new())
            }
            RepairStage::Round if self.empty.1 > 0 => self.begin_sending(to.store, Vec::new()),
            RepairStage::Round => return Progress::Done,
            RepairStage::Listing(mut scan, ranges, mut keys) => {
                match scan.next(to.store, to.depager, turn) {
                    // The target would remove what the keys leave out.
                    _ if scan.is_incomplete() || keys.len() > KEYS_MAX => RepairStage::Round,
                    Portion::Messages(found) => {
                        keys.extend(
                            found
                                .iter()
                                .filter_map(|it| session.scope.key(&it.0))
                                .filter(|it| is_within(&ranges, *it)),
                        );
                        RepairStage::Listing(scan, ranges, keys)
                    }
                    Portion::Waiting => RepairStage::Listing(scan, ranges, keys),
                    Portion::End => {
                        keys.sort();
                        to.store.spend_each(keys.len() / 16);
                        keys.chunks(REQUEST).for_each(|it| {
                            session.send(to.store, None, &Request::Keys(it.to_vec()), turn)
                        });
                        let mut certain = session.own_ids(to.store);
                        certain.0.extend(
                            verified
                                .values()
                                .filter(|it| {
                                    to.store
                                        .queue(self.queue)
                                        .is_some_and(|queue| it.covers(queue))
                                })
                                .flat_map(|it| it.certain.0.clone()),
                        );
                        if to.store.must_target_keep(self.queue) {
                            certain.0.clear();
                        }
                        session.send(
                            to.store,
                            Some(&name),
                            &Request::Reconcile(ranges, certain),
                            turn,
                        );
                        RepairStage::Reconciled(keys)
                    }
                }
            }
            RepairStage::Sending(mut scan, mut missing) => {
                match scan.next(to.store, to.depager, turn) {
                    Portion::Messages(found) => {
                        for (message, _) in found {
                            self.send(to, session, &message, &name, &mut missing, turn);
                        }
                        // Otherwise it would follow the producers for nothing.
                        scan.last = if self.moves.1 && self.moves.0 > 0 {
                            MessageId(u64::MAX)
                        } else {
                            scan.last.min(to.store.last_id())
                        };
                        RepairStage::Sending(scan, missing)
                    }
                    Portion::Waiting => RepairStage::Sending(scan, missing),
                    Portion::End => {
                        self.empty = (Vec::new(), 0);
                        RepairStage::Round
                    }
                }
            }
            waiting @ RepairStage::Reconciled(_) => waiting,
        };
        Progress::Unfinished
    }

    fn next_ranges(&mut self) -> Vec<Bounds> {
        let (mut ranges, mut keys) = (Vec::new(), 0);
        while let Some((range, count)) = self
            .different
            .pop_front_if(|it| ranges.is_empty() || keys + it.1 <= ROUND)
        {
            ranges.push(range);
            keys += count;
        }
        ranges
    }

    /// Handles the reply to its keys.
    pub fn reconciled(
        &mut self,
        store: &Store,
        findings: &mut Findings,
        bits: &[u8],
        removed: u64,
        unknown: u64,
    ) {
        let RepairStage::Reconciled(keys) = &self.stage else {
            return;
        };
        let is_missing = |index: &usize| {
            bits.get(index / 8)
                .is_some_and(|it| it >> (index % 8) & 1 != 0)
        };
        let missing = Vec::from_iter((0..keys.len()).filter(is_missing).map(|index| keys[index]));
        findings.add_surplus(removed, unknown);
        store
            .queue(self.queue)
            .filter(|_| removed > 0 || unknown > 0)
            .into_iter()
            .for_each(|it| findings.name(it.name()));
        self.stage = match missing.is_empty() {
            true => RepairStage::Round,
            false => self.begin_sending(store, missing),
        };
    }

    fn begin_sending(&mut self, store: &Store, missing: Vec<Key>) -> RepairStage {
        let (lacking, all) = (
            self.empty.1 + missing.len() as u64,
            store.message_count(self.queue),
        );
        let allowed = lacking * MOVES.0 + MOVES.1;
        self.moves = (if all <= allowed { allowed } else { 0 }, false);
        RepairStage::Sending(Scan::up_to(self.queue, store.last_id()), Ticks::of(missing))
    }

    /// Sends a message if the target lacks it, or has it ahead of one that it lacked.
    fn send(
        &mut self,
        to: &mut Parts<'_>,
        session: &mut Session,
        message: &Message,
        name: &Arc<str>,
        missing: &mut Ticks,
        turn: &mut Turn<'_>,
    ) {
        let (store, Some(key)) = (&mut *to.store, session.scope.key(message)) else {
            return;
        };
        let is_missing = message.id <= self.last && is_within(&self.empty.0, key)
            || missing.tick(key) == Some(true);
        if !is_missing && (!self.moves.1 || self.moves.0 == 0) {
            return;
        }
        // The target has acknowledged it while a consumer here holds it.
        let identity = MirrorId::of(message).unwrap_or(MirrorId {
            origin: store.node_id(),
            id: message.id.0,
        });
        if store
            .cluster_entries()
            .row(RowKey::MirrorAcknowledgement(self.queue, identity))
            .is_some()
        {
            return;
        }
        session.findings.name(name);
        let traits = match is_missing {
            _ if self.is_in_use => return session.findings.withheld += 1,
            true => {
                (session.findings.sent, self.moves.1) = (session.findings.sent + 1, true);
                Traits::REPAIRED
            }
            false => {
                self.moves.0 -= 1;
                Traits::MOVED
            }
        };
        send_again(to, session.index, message, self.queue, traits, turn);
    }
}

/// Gives a mirror the event for a message that is on a queue.
pub(super) fn send_again(
    to: &mut Parts<'_>,
    index: usize,
    message: &Message,
    queue: QueueId,
    traits: Traits,
    turn: &mut Turn<'_>,
) {
    let store = &mut *to.store;
    let extension = repetition(
        store,
        index,
        message,
        traits.with(Traits::UNRECORDED, true),
        turn,
    );
    let source = &store.mirrors().sources[index];
    let event = send_event(
        store,
        source,
        message,
        To::Queues(&[queue]),
        extension,
        None,
        turn.wall(),
    );
    if let Some(event) = Placement::moved(store, event, source.queue, 0, turn) {
        store.commit_placement(event, false, turn);
    }
    store.spend(4);
}
