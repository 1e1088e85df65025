// SPDX-License-Identifier: Apache-2.0
//! The dispatches that a consumer has not acknowledged, and the ranges by which acknowledgements name them.

use std::collections::VecDeque;
use std::hash::BuildHasher;
use std::ops::Range;

use hind_model::command::{Command, ConsumerCommand, Deliveries, Outcome, Settle};
use hind_model::event::{Conclusion, Delivery};
use hind_model::id::{ConsumerId, DeliveryId};
use rustc_hash::FxBuildHasher;

use crate::codec::{AckType, Message, MessageAck, MessageId};
use crate::reordering::{self, Meant, Place};
use crate::ticket::UNREPORTED;

/// The distance between the sequence ids of one consumer. The remainder tells the consumers of a connection apart, and the
/// quotient counts the messages of each, so that the highest id of several consumers is a close bound for all of them.
pub(crate) const SEQUENCE_STEP: i64 = 256;

/// What identifies a message across connections: its number at its producer, and a hash of that producer's id.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
struct Fingerprint(i64, u64);

impl Fingerprint {
    fn of(id: &MessageId) -> Self {
        Self(
            id.producer_sequence_id,
            FxBuildHasher.hash_one(&id.producer_id),
        )
    }
}

/// One message that was sent to the client.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Dispatch {
    pub place: Place,
    fingerprint: Fingerprint,
    /// The engine consumer.
    pub part: ConsumerId,
    pub delivery: DeliveryId,
    /// Its place in the prefetch window has been returned to the engine, or it never had one.
    pub is_credited: bool,
    /// It was acknowledged in a transaction that has not ended.
    pub is_in_transaction: bool,
    /// The message's failed attempts from before this dispatch, up to 255.
    pub attempts: u8,
    /// An acknowledgement may have meant it.
    pub is_in_doubt: bool,
    /// The client has discarded it as expired, after acknowledging it in a transaction.
    pub has_expired: bool,
    /// Its transaction was rolled back, and the client has neither reported nor consumed it since.
    pub is_rolled_back: bool,
    /// How often a rollback has returned it to the consumer.
    rollbacks: u16,
    /// How often the client has reported that it delivers the message again.
    redeliveries: u16,
}

impl Dispatch {
    pub fn new(sequence: i64, message: &Message, delivery: &Delivery, is_pulled: bool) -> Self {
        let id = message.message_id.as_ref();
        Self {
            place: Place {
                sequence,
                priority: message.priority.clamp(0, 9),
                batch: 0,
            },
            fingerprint: id.map(Fingerprint::of).unwrap_or_default(),
            part: delivery.consumer,
            delivery: delivery.delivery,
            is_credited: is_pulled,
            is_in_transaction: false,
            attempts: u8::try_from(delivery.attempts).unwrap_or(u8::MAX),
            is_in_doubt: false,
            has_expired: false,
            is_rolled_back: false,
            rollbacks: 0,
            redeliveries: 0,
        }
    }

    /// The known failed attempts. Most rollbacks are also reported as redeliveries, but older clients leave out the first.
    pub fn failures(&self) -> u16 {
        self.rollbacks.max(self.redeliveries)
    }

    /// Records a rollback or a reported redelivery, and has the engine count a new failed attempt. It counts the first one when
    /// the consumer closes or is lost.
    pub fn fail(&mut self, is_rollback: bool, commands: &mut Vec<Command>) {
        let before = self.failures();
        self.is_rolled_back = is_rollback;
        let count = if is_rollback {
            &mut self.rollbacks
        } else {
            &mut self.redeliveries
        };
        *count = count.saturating_add(1);
        if self.failures() > before.max(1) {
            commands.push(Command::Consumer(
                self.part,
                ConsumerCommand::CountAttempt(self.delivery),
            ));
        }
    }

    /// Settles the delivery outside a transaction, without a response to the client.
    pub fn settlement(&self, outcome: Outcome) -> Command {
        let settle = Settle {
            deliveries: Deliveries::One(self.delivery),
            outcome,
            transaction: None,
            ticket: Some(UNREPORTED),
        };
        Command::Consumer(self.part, ConsumerCommand::Settle(settle))
    }
}

/// The dispatches that an acknowledgement names: those in `range` that are not `skipped`.
#[derive(Debug, Default)]
pub(crate) struct Named {
    pub range: Range<usize>,
    /// Ascending positions of messages that the application may not have seen.
    pub skipped: Vec<usize>,
    /// The acknowledgement is no plain range. It may mean further messages, which are then [in doubt](Dispatch::is_in_doubt).
    pub is_inferred: bool,
}

impl Named {
    pub fn range(range: Range<usize>) -> Self {
        Self {
            range,
            ..Self::default()
        }
    }
}

/// How a consumer's client departs from acknowledging every message that it delivers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Omissions {
    /// With `optimizeAcknowledge`, a redelivery makes the client forget some of the messages that it has delivered.
    pub forgets: bool,
    /// With `DUPS_OK_ACKNOWLEDGE` on a topic, the count of a range leaves out the messages whose listener has thrown.
    pub undercounts: bool,
}

/// The outstanding dispatches of one consumer.
///
/// *Invariant*: the sequence ids ascend.
#[derive(Debug)]
pub(crate) struct Dispatched {
    pub list: VecDeque<Dispatch>,
    /// The sequence id of the next dispatch.
    pub next_sequence: i64,
    pub omissions: Omissions,
    /// Some dispatches have returned to their queue, so one that is missing here may not be consumed.
    pub has_requeued: bool,
    /// The last message that the client has reported as delivered, outside a transaction.
    pub reported: Option<Place>,
    /// The type of the latest settling acknowledgement, and the priority of its last message.
    pub settled: Option<(AckType, i8)>,
    /// The consumer works in local transactions, which acknowledge every delivered message, also before a rollback.
    pub is_transacted: bool,
    /// The client has been seen to change the order, so even a range that fits its count may mean other messages.
    pub reorders: bool,
    /// The last [`Place::batch`].
    batches: u32,
    /// The newest dispatch that a transaction has acknowledged with the id of a former connection. The client has then consumed
    /// its old copy of the message, and may still hold the new one.
    pub consumed_as_old_copy: Option<i64>,
}

impl Dispatched {
    pub fn new(first_sequence: i64, omissions: Omissions) -> Self {
        Self {
            list: VecDeque::new(),
            next_sequence: first_sequence,
            omissions,
            has_requeued: false,
            reported: None,
            settled: None,
            is_transacted: false,
            reorders: false,
            batches: 0,
            consumed_as_old_copy: None,
        }
    }

    pub fn push(&mut self, dispatch: Dispatch) {
        debug_assert_eq!(dispatch.place.sequence, self.next_sequence);
        self.next_sequence += SEQUENCE_STEP;
        self.list.push_back(dispatch);
    }

    /// Whether a sequence id may be one of this consumer's.
    pub fn has_assigned(&self, sequence: i64) -> bool {
        (0..self.next_sequence).contains(&sequence)
            && (self.next_sequence - sequence) % SEQUENCE_STEP == 0
    }

    /// The position of the dispatch with this sequence id.
    pub fn find(&self, sequence: i64) -> Option<usize> {
        match self.list.front() {
            Some(front) if front.place.sequence == sequence => Some(0),
            _ => self
                .list
                .binary_search_by_key(&sequence, |it| it.place.sequence)
                .ok(),
        }
    }

    /// Finds a message. After a failover, the client may name it with the sequence id of its former connection.
    pub fn position(&self, id: &MessageId, own: &Range<i64>) -> Option<usize> {
        let (sequence, fingerprint) = (id.broker_sequence_id, Fingerprint::of(id));
        let matches = |dispatch: &Dispatch| dispatch.fingerprint == fingerprint;
        match own.contains(&sequence) {
            true => self.find(sequence).filter(|at| matches(&self.list[*at])),
            false => self.list.iter().position(matches),
        }
    }

    /// Resolves an acknowledgement whose last message is at `last`. `own` are the sequence ids that this connection has
    /// assigned.
    pub fn named_by(&mut self, ack: &MessageAck, last: usize, own: &Range<i64>) -> Named {
        let count = usize::try_from(ack.message_count).unwrap_or(0).max(1);
        let is_own = |id: &MessageId| own.contains(&id.broker_sequence_id);
        let first = match &ack.first_message_id {
            _ if ack.ack_type == AckType::Individual => last,
            // Its count is only a hint, and it settles nothing.
            id if ack.ack_type == AckType::Delivered => {
                let first = id.as_ref().and_then(|id| self.position(id, own));
                return Named::range(0..last.max(first.unwrap_or(0)) + 1);
            }
            _ if count == 1 => {
                self.note_order(ack, last);
                last
            }
            None => (last + 1).saturating_sub(count),
            Some(_) if self.follows_old_copies(ack, last, own) => 0,
            Some(id) => match self.position(id, own) {
                Some(first) if is_own(id) && ack.last_message_id.as_ref().is_some_and(is_own) => {
                    self.note_order(ack, first);
                    match self.out_of_order(ack, first, last, count) {
                        Some(named) => return named,
                        None => first,
                    }
                }
                Some(first) => first,
                // Already settled: the client repeats what an earlier transaction has committed.
                None if is_own(id) => {
                    let is_older = |it: &Dispatch| it.place.sequence <= id.broker_sequence_id;
                    self.list.partition_point(is_older).min(last)
                }
                None => return self.ends(last, last),
            },
        };
        match first <= last && last - first < count {
            true => Named::range(first..last + 1),
            false => self.ends(first, last),
        }
    }

    /// Names only these two positions, which may be the same.
    fn ends(&mut self, one: usize, other: usize) -> Named {
        let (first, last) = (one.min(other), one.max(other));
        let skipped = Vec::from_iter(first + 1..last);
        skipped
            .iter()
            .for_each(|at| self.list[*at].is_in_doubt = true);
        Named {
            range: first..last + 1,
            skipped,
            is_inferred: true,
        }
    }

    /// Whether an acknowledgement names every unacknowledged message that the application has received. One in a transaction
    /// does too, but a client that changes the order acknowledges each message of a transaction by itself.
    pub fn is_complete(&self, ack: &MessageAck) -> bool {
        use AckType::{Poison, Redelivered, Standard};
        matches!(ack.ack_type, Standard | Poison | Redelivered)
            && ack.transaction_id.is_none()
            && !(self.omissions.forgets && self.batches > 0)
    }

    /// Notes whether the first message of an acknowledgement has overtaken the oldest one.
    fn note_order(&mut self, ack: &MessageAck, first: usize) {
        if first > 0 && self.is_complete(ack) && !self.list[0].is_in_transaction {
            self.reorders |= !self.list[0].place.precedes(self.list[first].place);
        }
    }

    /// Resolves an acknowledgement by the orders in which a client may deliver. `None`: only the positions count.
    fn out_of_order(
        &mut self,
        ack: &MessageAck,
        first: usize,
        last: usize,
        count: usize,
    ) -> Option<Named> {
        if !self.is_complete(ack) {
            return None;
        }
        if self.list[first].is_rolled_back && self.list[last].is_rolled_back {
            let meant = |it: &Dispatch| {
                if it.is_rolled_back {
                    Meant::Yes
                } else {
                    Meant::No
                }
            };
            let meant = Vec::from_iter(self.list.iter().map(meant));
            if meant.iter().filter(|it| **it == Meant::Yes).count() == count {
                return self.name_meant(&meant);
            }
        }
        if last + 1 == first + count && !self.reorders {
            return None;
        }
        let mut places = Vec::from_iter(self.list.iter().map(|it| it.place));
        let meant = reordering::meant(&places, places[first], places[last], count).or_else(|| {
            // Older clients do not report a first redelivery. It shows in messages that the first one has overtaken.
            let first = places[first];
            let overtaken = places
                .iter_mut()
                .filter(|it| it.batch == 0 && it.precedes(first));
            overtaken.for_each(|it| it.batch = u32::MAX);
            reordering::meant(&places, first, places[last], count)
        });
        match meant {
            Some(meant) => self.name_meant(&meant),
            None => {
                let is_batch = self.omissions.undercounts && ack.ack_type == AckType::Standard;
                let is_in_order = first < last && !self.reorders && self.batches == 0;
                (is_batch && is_in_order).then(|| Named::range(first..last + 1))
            }
        }
    }

    /// Names the dispatches that an acknowledgement certainly means, and notes those that it may mean.
    fn name_meant(&mut self, meant: &[Meant]) -> Option<Named> {
        for (dispatch, meant) in self.list.iter_mut().zip(meant) {
            dispatch.is_in_doubt |= *meant == Meant::Perhaps;
        }
        let start = meant.iter().position(|it| *it == Meant::Yes)?;
        let range = start..meant.iter().rposition(|it| *it == Meant::Yes)? + 1;
        let skipped = Vec::from_iter(range.clone().filter(|at| meant[*at] != Meant::Yes));
        self.reorders |= !skipped.is_empty();
        Some(Named {
            range,
            skipped,
            is_inferred: true,
        })
    }

    /// Records that the client delivers these messages again.
    pub fn redeliver(&mut self, named: &Named, commands: &mut Vec<Command>) {
        let mut former = None;
        for at in named
            .range
            .clone()
            .filter(|at| named.skipped.binary_search(at).is_err())
        {
            // The client keeps the order of the last delivery, which is known only within a former batch.
            let batch = Some(self.list[at].place.batch);
            if std::mem::replace(&mut former, batch) != batch {
                self.batches = self.batches.saturating_add(1);
            }
            self.list[at].place.batch = self.batches;
            self.list[at].fail(false, commands);
        }
    }

    /// Whether all dispatches before `at` are in transactions, so that the engine has none of them as unsettled.
    pub fn is_first_unsettled(&self, at: usize) -> bool {
        self.list.range(..at).all(|it| it.is_in_transaction)
    }

    /// Removes the dispatches in `range` for which `keep`, which also gets their positions, returns `false`.
    pub fn retain_in(
        &mut self,
        range: Range<usize>,
        mut keep: impl FnMut(usize, &mut Dispatch) -> bool,
    ) {
        let mut kept = range.start;
        for at in range.clone() {
            if keep(at, &mut self.list[at]) {
                self.list.swap(kept, at);
                kept += 1;
            }
        }
        self.list.drain(kept..range.end);
    }

    /// Ends the transaction of these deliveries, which must be sorted.
    pub fn conclude(
        &mut self,
        part: ConsumerId,
        deliveries: &[DeliveryId],
        conclusion: Conclusion,
        commands: &mut Vec<Command>,
    ) {
        self.has_requeued |= conclusion == Conclusion::Requeued;
        let Some(last) = deliveries.last() else {
            return;
        };
        let end = self
            .list
            .iter()
            .position(|it| it.part == part && it.delivery >= *last);
        self.retain_in(
            0..end.map_or(self.list.len(), |at| at + 1),
            |_, dispatch| {
                let is_concluded =
                    dispatch.part == part && deliveries.binary_search(&dispatch.delivery).is_ok();
                if is_concluded && conclusion == Conclusion::Kept {
                    if dispatch.has_expired {
                        commands.push(dispatch.settlement(Outcome::Expired));
                        return false;
                    }
                    dispatch.fail(true, commands);
                }
                dispatch.is_in_transaction &= !is_concluded;
                conclusion == Conclusion::Kept || !is_concluded
            },
        );
    }

    /// Makes the outstanding dispatches return no credit, because the window is replaced.
    pub fn forgo_credit(&mut self) {
        self.list.iter_mut().for_each(|it| it.is_credited = true);
    }
}
