// SPDX-License-Identifier: Apache-2.0
//! The dispatches that a consumer has not acknowledged, and the ranges by which acknowledgements name them.

use std::collections::VecDeque;
use std::hash::BuildHasher;
use std::ops::Range;

use hind_model::command::{Command, ConsumerCommand};
use hind_model::event::{Conclusion, Delivery};
use hind_model::id::{ConsumerId, DeliveryId};
use rustc_hash::FxBuildHasher;

use crate::codec::{AckType, MessageAck, MessageId};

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
    sequence: i64,
    fingerprint: Fingerprint,
    /// The engine consumer.
    pub part: ConsumerId,
    pub delivery: DeliveryId,
    /// Its place in the prefetch window has been returned to the engine, or it never had one.
    pub is_credited: bool,
    /// It was acknowledged in a transaction that has not ended.
    pub is_in_transaction: bool,
    /// How often a rollback has returned it to the consumer.
    rollbacks: u16,
    /// How often the client has reported that it delivers the message again.
    redeliveries: u16,
}

impl Dispatch {
    pub fn new(
        sequence: i64,
        id: Option<&MessageId>,
        delivery: &Delivery,
        is_pulled: bool,
    ) -> Self {
        Self {
            sequence,
            fingerprint: id.map(Fingerprint::of).unwrap_or_default(),
            part: delivery.consumer,
            delivery: delivery.delivery,
            is_credited: is_pulled,
            is_in_transaction: false,
            rollbacks: 0,
            redeliveries: 0,
        }
    }

    /// The known failed attempts. Most rollbacks are also reported as redeliveries, but older clients leave out the first.
    fn failures(&self) -> u16 {
        self.rollbacks.max(self.redeliveries)
    }

    /// Records a rollback or a reported redelivery, and has the engine count a new failed attempt. It counts the first one when
    /// the consumer closes or is lost.
    pub fn fail(&mut self, is_rollback: bool, commands: &mut Vec<Command>) {
        let before = self.failures();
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
}

/// The dispatches that an acknowledgement names.
#[derive(PartialEq, Eq, Debug)]
pub(crate) enum Named {
    /// These positions.
    Range(Range<usize>),
    /// Certainly these two positions, which may be the same. What else the client means is unknown: it has lost or changed the
    /// order of dispatch, so a message between them may be one that its application has not seen.
    Ends(usize, usize),
    /// The last message is not outstanding.
    Nothing,
}

/// The outstanding dispatches of one consumer.
///
/// *Invariant*: the sequence ids ascend.
#[derive(Debug, Default)]
pub(crate) struct Dispatched {
    pub list: VecDeque<Dispatch>,
    /// Some dispatches have returned to their queue, so one that is missing here may not be consumed.
    pub has_requeued: bool,
    /// The newest dispatch that a transaction has acknowledged with the id of a former connection. The client has then consumed
    /// its old copy of the message, and may still hold the new one.
    consumed_as_old_copy: Option<i64>,
}

impl Dispatched {
    pub fn push(&mut self, dispatch: Dispatch) {
        debug_assert!(
            self.list
                .back()
                .is_none_or(|last| last.sequence < dispatch.sequence)
        );
        self.list.push_back(dispatch);
    }

    /// Finds a message. After a failover, the client may name it with the sequence id of its former connection.
    fn position(&self, id: &MessageId, own: &Range<i64>) -> Option<usize> {
        let (sequence, fingerprint) = (id.broker_sequence_id, Fingerprint::of(id));
        let matches = |dispatch: &Dispatch| dispatch.fingerprint == fingerprint;
        if !own.contains(&sequence) {
            return self.list.iter().position(matches);
        }
        let at = match self.list.front() {
            Some(front) if front.sequence == sequence => 0,
            _ => self
                .list
                .binary_search_by_key(&sequence, |it| it.sequence)
                .ok()?,
        };
        matches(&self.list[at]).then_some(at)
    }

    /// Resolves an acknowledgement. `own` are the sequence ids that this connection has assigned.
    pub fn named_by(&self, ack: &MessageAck, own: &Range<i64>) -> Named {
        let last_id = ack.last_message_id.as_ref();
        let Some(last) = last_id.and_then(|id| self.position(id, own)) else {
            return Named::Nothing;
        };
        let count = usize::try_from(ack.message_count).unwrap_or(0).max(1);
        let first = match &ack.first_message_id {
            _ if count == 1 || ack.ack_type == AckType::Individual => last,
            None => (last + 1).saturating_sub(count),
            Some(id) => match self.position(id, own) {
                Some(first) => first,
                // Already settled: the client repeats what an earlier transaction has committed.
                None if own.contains(&id.broker_sequence_id) => {
                    let after = self
                        .list
                        .partition_point(|it| it.sequence <= id.broker_sequence_id);
                    after.min(last)
                }
                None => return Named::Ends(last, last),
            },
        };
        match first <= last && last - first < count {
            true => Named::Range(first..last + 1),
            false => Named::Ends(first.min(last), first.max(last)),
        }
    }

    /// Checks that a transaction which acknowledges `range` has consumed no message a second time: after a failover, the client
    /// may have one copy from each connection. Returns whether the transaction may commit.
    pub fn admit(&mut self, ack: &MessageAck, range: &Range<usize>, own: &Range<i64>) -> bool {
        let last = ack.last_message_id.as_ref();
        let first = ack.first_message_id.as_ref();
        let ends = || first.into_iter().chain(last);
        let is_second_copy = |id: &MessageId| {
            own.contains(&id.broker_sequence_id)
                && Some(id.broker_sequence_id) <= self.consumed_as_old_copy
                && self
                    .position(id, own)
                    .is_none_or(|at| self.list[at].is_in_transaction)
        };
        if ends().any(is_second_copy) {
            return false;
        }
        if ends().all(|id| own.contains(&id.broker_sequence_id)) {
            return true;
        }
        // Both copies are in this transaction.
        if usize::try_from(ack.message_count).is_ok_and(|count| count > range.len()) {
            return false;
        }
        let newest = self.list.range(range.clone()).next_back();
        self.consumed_as_old_copy = self.consumed_as_old_copy.max(newest.map(|it| it.sequence));
        true
    }

    /// Whether all dispatches before `at` are in transactions, so that the engine has none of them as unsettled.
    pub fn is_first_unsettled(&self, at: usize) -> bool {
        self.list.range(..at).all(|it| it.is_in_transaction)
    }

    /// Removes the dispatches in `range` for which `keep` returns `false`.
    pub fn retain_in(&mut self, range: Range<usize>, mut keep: impl FnMut(&mut Dispatch) -> bool) {
        let mut kept = range.start;
        for at in range.clone() {
            if keep(&mut self.list[at]) {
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
        self.retain_in(0..end.map_or(self.list.len(), |at| at + 1), |dispatch| {
            let is_concluded =
                dispatch.part == part && deliveries.binary_search(&dispatch.delivery).is_ok();
            if is_concluded && conclusion == Conclusion::Kept {
                dispatch.fail(true, commands);
            }
            dispatch.is_in_transaction &= !is_concluded;
            conclusion == Conclusion::Kept || !is_concluded
        });
    }

    /// Makes the outstanding dispatches return no credit, because the window is replaced.
    pub fn forgo_credit(&mut self) {
        self.list.iter_mut().for_each(|it| it.is_credited = true);
    }

    /// The unsettled dispatches that have reached the application. Without `last_delivered`, all of them may have.
    pub fn attempted(&self, last_delivered: Option<i64>) -> impl Iterator<Item = &Dispatch> {
        self.list.iter().filter(move |it| {
            let is_delivered = last_delivered.is_none_or(|last| it.sequence <= last);
            !it.is_in_transaction && (is_delivered || it.failures() > 0)
        })
    }
}
