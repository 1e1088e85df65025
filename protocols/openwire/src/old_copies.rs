// SPDX-License-Identifier: Apache-2.0
//! Resolves the acknowledgements of a client that has two copies of a message.
//!
//! A `failover:` client drops its prefetched messages when its connection breaks, but it misses those that it is about to deliver
//! or redeliver. Such an *old copy* has a sequence id of the former connection. The new connection dispatches the message again.

use std::ops::Range;

use crate::codec::{AckType, MessageAck, MessageId};
use crate::dispatched::{Dispatch, Dispatched, Named, SEQUENCE_STEP};

/// Whether a message has as many failed attempts as a broken connection and then a close because of an old copy give it.
fn has_outlasted_close(dispatch: &Dispatch) -> bool {
    dispatch.attempts >= 2
}

impl Dispatched {
    /// Checks that a transaction which acknowledges `range` has consumed no message a second time. Returns whether the
    /// transaction may commit.
    ///
    /// If both copies are in one transaction, a reconnect drops only one of them, and brings another. Refusals would then never
    /// end, so such a transaction is admitted once a reconnect has been tried.
    pub fn admit(&mut self, ack: &MessageAck, range: &Range<usize>, own: &Range<i64>) -> bool {
        let last = ack.last_message_id.as_ref();
        let first = ack.first_message_id.as_ref();
        let ends = || first.into_iter().chain(last);
        let is_second_copy = |id: &MessageId| {
            own.contains(&id.broker_sequence_id)
                && Some(id.broker_sequence_id) <= self.consumed_as_old_copy
                && self
                    .position(id, own)
                    .map(|at| &self.list[at])
                    .is_none_or(|it| it.is_in_transaction && !has_outlasted_close(it))
        };
        if ends().any(is_second_copy) {
            return false;
        }
        if ends().all(|id| own.contains(&id.broker_sequence_id)) {
            return true;
        }
        let has_surplus = usize::try_from(ack.message_count).is_ok_and(|count| count > range.len());
        let mut named = self.list.range(range.clone());
        if has_surplus && !named.any(has_outlasted_close) {
            return false;
        }
        let newest = self.list.range(range.clone()).next_back();
        self.consumed_as_old_copy = self
            .consumed_as_old_copy
            .max(newest.map(|it| it.place.sequence));
        true
    }

    /// Whether a transaction may acknowledge old copies that are out of order, of which only the two ends are known.
    ///
    /// An XA client keeps such copies and their order through each reconnect, so refusals would never end. They end when one of the
    /// two messages [has outlasted a close](has_outlasted_close).
    pub fn admits_reordered(&self, named: &Named) -> bool {
        let ends = [named.range.start, named.range.end - 1];
        named.range.len() > 1 && ends.iter().any(|at| has_outlasted_close(&self.list[*at]))
    }

    /// Whether an acknowledgement begins with old copies, and then has every dispatch up to the one at `last`.
    pub fn follows_old_copies(&self, ack: &MessageAck, last: usize, own: &Range<i64>) -> bool {
        let is_own = |id: &Option<MessageId>| {
            id.as_ref()
                .is_some_and(|id| own.contains(&id.broker_sequence_id))
        };
        let place = self.list[last].place;
        !is_own(&ack.first_message_id)
            && is_own(&ack.last_message_id)
            && self.is_plain(ack)
            && usize::try_from(ack.message_count).is_ok_and(|count| count > last + 1)
            && self.list.range(..last).all(|it| it.place.precedes(place))
    }

    /// Resolves an acknowledgement whose last message is settled already, for example as an old copy. If it counts every
    /// dispatch from its first to its last, it names those that are left of them.
    pub fn named_before_settled(&self, ack: &MessageAck) -> Named {
        let ends = ack
            .first_message_id
            .as_ref()
            .zip(ack.last_message_id.as_ref());
        let ends = ends.map(|(first, last)| (first.broker_sequence_id, last.broker_sequence_id));
        let span = (i64::from(ack.message_count) - 1) * SEQUENCE_STEP;
        match ends {
            Some((first, last)) if span > 0 && last - span == first && self.is_plain(ack) => {
                let before = |end| self.list.partition_point(|it| it.place.sequence < end);
                Named::range(before(first)..before(last))
            }
            _ => Named::default(),
        }
    }

    /// Whether an acknowledgement accepts all that the application has received, from a client that keeps the order.
    fn is_plain(&self, ack: &MessageAck) -> bool {
        ack.ack_type == AckType::Standard && self.is_complete(ack) && !self.reorders
    }
}
