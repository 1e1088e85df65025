// SPDX-License-Identifier: Apache-2.0
//! The open [transactions](crate::store::commit::mirror_transaction) of mirrors.

use bytes::BytesMut;
use hind_model::id::{MessageId, QueueId};
use hind_model::message::Message;
use hind_model::site::mirror::{Addendum, MirrorEvent, Part};

use super::Source;
use crate::journal::record::{Row, Table};
use crate::store::state::State;

#[derive(Debug, Default)]
pub(crate) struct OpenTransactions {
    /// How many jobs are applying a transaction in several changes.
    pub(in crate::store) long: usize,
    /// The change that is being committed is indivisible.
    pub(in crate::store) is_short: bool,
    /// The mirrors that have an event of that change, each with its index and the number of its transaction.
    pub(in crate::store) short: Vec<(usize, u64)>,
}

/// The number of the long transaction that is open on a mirror's queue. It is an id from the change that has its first event.
pub(in crate::store) fn long_transaction(state: &State, queue: QueueId) -> Option<u64> {
    let mut open = state
        .cluster_entries()
        .of(Table::MirrorTransactions)
        .after(0);
    Some(
        open.find(|it| *it.row == Row::MirrorTransaction(queue))?
            .id
            .0,
    )
}

/// The number of the transaction that an event belongs to, or ends.
#[inline]
pub(crate) fn transaction_of(event: &MirrorEvent<'_>) -> Option<u64> {
    let content = event.addendum.get(Part::Transaction)?;
    content.first_chunk().copied().map(u64::from_be_bytes)
}

/// An event with one more part in its addendum; `None` if it has that part already.
pub(in crate::store) fn with_part(
    message: &Message,
    part: Part,
    content: &[u8],
) -> Option<Message> {
    let mut parts = BytesMut::new();
    let mut event = MirrorEvent::of(message).filter(|it| it.addendum.get(part).is_none())?;
    parts.reserve(event.addendum.0.len() + 5 + content.len());
    parts.extend_from_slice(event.addendum.0);
    part.write(content, &mut parts);
    event.addendum = Addendum(&parts);
    Some(event.wrap(&MirrorEvent::unwrap(message)))
}

impl Source {
    /// Whether this event belongs to or follows a transaction whose end the target has not confirmed. The target only holds such
    /// an event, and would lack its effect after a takeover.
    pub(super) fn is_in_transaction(&self, state: &State, event: MessageId) -> bool {
        // If the queue is empty, an operator has removed the end.
        let held = self
            .held_from
            .filter(|_| state.message_count(self.queue) > 0);
        held.or_else(|| long_transaction(state, self.queue))
            .is_some_and(|it| it <= event.0)
    }
}
