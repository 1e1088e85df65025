// SPDX-License-Identifier: Apache-2.0
//! What the machine of a pair wants done, and what it is told.

use hind_engine::merge::Tail;
use hind_engine::storage::{Branch, Position};
use hind_model::time::Instant;

use super::HaEvent;
use crate::arbiter::Question;
use crate::identity::{Mark, NodeState, TailState};
use crate::peer::PeerRequest;

/// What a turn of the machine sees and may change.
#[derive(Debug)]
pub struct View<'a> {
    /// The time.
    pub now: Instant,
    /// What is durable about this broker. Changes count when [`Order::Write`] has been carried out.
    pub state: &'a mut NodeState,
    /// The last record of the log here.
    pub end: Position,
    /// No id of anything in it is higher.
    pub highest_id: u64,
    /// Up to here everything has been acknowledged to whom it concerned, if this broker serves.
    pub acknowledged: Position,
    /// What is to be done, in order.
    pub orders: &'a mut Vec<Order>,
}

impl View<'_> {
    /// This broker holds nothing and claims nothing: it may follow whichever node takes it.
    pub(super) fn is_blank(&self) -> bool {
        self.state.is_new() || self.end == Position(0) && self.state.mark == Mark::Out
    }
}

/// Something that whoever drives the machine has to do, in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Order {
    /// Something about links.
    Peer(PeerRequest),
    /// Ask the arbiter; then call [`Pair::arbitrated`](super::Pair::arbitrated).
    Arbiter(Instant, Question),
    /// Make `node.state` durable; then call [`Pair::written`](super::Pair::written).
    Write,
    /// Begin this branch and serve clients.
    Serve(Branch),
    /// Nobody else is needed for an acknowledgement from now on: go on in this branch.
    GoOn(Branch),
    /// Give the active one whatever of this tail was acknowledged and still counts; then call
    /// [`Pair::merged`](super::Pair::merged).
    Merge(Tail),
    /// Set aside everything behind this position, cut it off, and start again.
    Cut {
        /// The last record that stays.
        after: Position,
        /// What becomes of the rest.
        tail: TailState,
    },
    /// Set the whole log aside, because the other one has all of it and more. Start again.
    Clear,
    /// Send the log from behind this position, and then everything that comes.
    Feed(Position),
    /// Send no more of the log.
    EndFeed,
    /// Take no more commands of clients; say when everything is durable on both sides ([`Pair::drained`](super::Pair::drained)).
    Freeze,
    /// Take commands again.
    Thaw,
    /// Answer nothing, deliver nothing and take no commands of clients, until there is a lease again.
    Mute,
    /// Go on where that began.
    Unmute,
    /// From now on nothing is answered or delivered.
    Cease,
    /// Another broker serves: let clients go, and start again as if the process had just come up.
    StartAgain,
    /// Let clients go, and end.
    Stop,
    /// For the log.
    Tell(HaEvent),
}
