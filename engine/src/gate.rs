// SPDX-License-Identifier: Apache-2.0
//! The gate: holds replies and deliveries until their journal position is durable.

use std::collections::VecDeque;

use hind_model::event::Event;
use hind_model::id::{ConnectionId, LargeId, MessageId, QueueId, Ticket};

use crate::capacity::release_capacity;
use crate::journal::Position;
use crate::journal::record::{PagePlace, Record};
use crate::keys::ConsumerKey;

/// An effect that waits at the [`Gate`].
#[derive(Clone, Debug)]
pub enum Held {
    /// An event for a client: a delivery whose packet id is not durable yet.
    Reply(ConnectionId, Event),
    /// Makes a message on a queue deliverable.
    Enqueue(QueueId, MessageId),
    /// Makes a paged message visible to its queues.
    Paged(PagePlace),
    /// Activates a consumer.
    Consumer(ConsumerKey, QueueId),
    /// Starts a consumer's flush, which is answered once the messages available at that point have been delivered.
    Flush(ConsumerKey, Ticket),
    /// Deletes the body of a large message.
    LargeMessage(LargeId),
    /// Sends the oldest waiting reply of a client.
    #[doc(hidden)]
    NextReply(ConnectionId),
}

/// A FIFO queue of effects, each of which waits until a journal position is durable.
///
/// *Invariants*: `durable` never falls; positions in `held` never fall from front to back, and all lie above `durable`
/// unless the gate lags.
#[derive(Debug, Default)]
pub struct Gate {
    durable: Position,
    held: VecDeque<(Position, Held)>,
    shut: bool,
    /// Effects whose position is durable are still held, because a turn could not release them all.
    lags: bool,
    /// No further position becomes durable until a replica is in sync, which may take hours (`min-in-sync` 2).
    is_stalled: bool,
}

impl Gate {
    /// The highest durable position.
    pub fn durable(&self) -> Position {
        self.durable
    }

    /// The number of held effects.
    pub fn waiting(&self) -> usize {
        self.held.len()
    }

    /// Whether an effect that depends on `position` may take place now. Effects that were held earlier still precede it.
    pub fn is_open(&self, position: Position) -> bool {
        let is_behind_held = || self.held.front().is_some_and(|(at, _)| *at <= position);
        !self.shut && position <= self.durable && !(self.lags && is_behind_held())
    }

    /// Holds `what` until `position` is durable, behind all effects that are already held. Returns the position that it
    /// waits for; an effect that must follow it must wait for that position too.
    pub fn hold(&mut self, position: Position, what: Held) -> Position {
        debug_assert!(!self.is_open(position), "the position is already durable");
        let position = self
            .held
            .back()
            .map_or(position, |(last, _)| position.max(*last));
        self.held.push_back((position, what));
        position
    }

    /// Marks everything up to `durable` as durable. Call [`Gate::release`] afterwards until it returns `None`.
    pub fn open_to(&mut self, durable: Position) {
        assert!(durable >= self.durable, "durability never falls");
        self.durable = durable;
    }

    /// Removes and returns the next effect whose position is durable.
    pub fn release(&mut self) -> Option<Held> {
        if !self.has_due() {
            self.lags = false;
            release_capacity(&mut self.held);
            return None;
        }
        self.held.pop_front().map(|(_, held)| held)
    }

    /// Leaves the remaining effects for a later turn. Until they are released, their positions count as not durable.
    pub(crate) fn pause(&mut self) {
        self.lags = self.has_due();
    }

    /// Whether a turn has left effects that [`Gate::release`] would return.
    pub fn lags(&self) -> bool {
        self.lags
    }

    fn has_due(&self) -> bool {
        !self.shut && self.held.front().is_some_and(|(at, _)| *at <= self.durable)
    }

    pub(crate) fn set_stalled(&mut self, is_stalled: bool) {
        self.is_stalled = is_stalled;
    }

    /// Whether the gate waits for a replica that is not in sync. Only what must wait is held then, so that an operator can
    /// still inspect the broker.
    pub(crate) fn is_stalled(&self) -> bool {
        self.is_stalled
    }

    /// Whether a client waits for these records of its own. At a stalled gate it does not wait for a temporary or
    /// auto-created address: if that is lost, it is not needed or is created again.
    pub(crate) fn delays(&self, unit: &[Record]) -> bool {
        let is_dispensable = |record: &Record| matches!(record, Record::Address(it) if it.temporary || it.auto_created);
        let is_exempt = self.is_stalled && unit.iter().all(is_dispensable);
        !unit.is_empty() && !is_exempt
    }

    /// The client that waits for a dispensable record: none at a stalled gate.
    pub(crate) fn unless_stalled(&self, client: Option<ConnectionId>) -> Option<ConnectionId> {
        client.filter(|_| !self.is_stalled)
    }

    /// Discards all held effects and releases no more, after a disk failure.
    pub fn shut_for_ever(&mut self) {
        self.shut = true;
        self.held.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reply(n: u64) -> Held {
        Held::Reply(ConnectionId(1), Event::Done(Ticket(n)))
    }

    #[test]
    fn held_effects_are_released_in_order_once_their_position_is_durable() {
        let mut gate = Gate::default();
        gate.hold(Position(2), reply(1));
        gate.hold(Position(1), reply(2)); // of another session, behind the first
        gate.open_to(Position(1));
        assert!(gate.release().is_none());
        gate.open_to(Position(2));
        for expected in [1, 2] {
            match gate.release() {
                Some(Held::Reply(_, Event::Done(Ticket(n)))) => assert_eq!(n, expected),
                other => panic!("{other:?}"),
            }
        }
        assert!(gate.release().is_none());
    }

    #[test]
    fn no_effect_overtakes_those_that_a_turn_has_left() {
        let mut gate = Gate::default();
        gate.hold(Position(1), reply(1));
        gate.hold(Position(2), reply(2));
        gate.open_to(Position(3));
        assert!(gate.release().is_some());
        gate.pause();
        assert!(gate.is_open(Position(1)) && !gate.is_open(Position(2)));
        assert!(gate.release().is_some() && gate.release().is_none());
        assert!(gate.is_open(Position(3)) && !gate.lags());
    }

    #[test]
    fn a_shut_gate_releases_nothing_even_when_durability_rises() {
        let mut gate = Gate::default();
        gate.hold(Position(1), reply(1));
        gate.shut_for_ever();
        gate.open_to(Position(9));
        assert!(gate.release().is_none());
        assert!(!gate.is_open(Position(0)));
    }
}
