// SPDX-License-Identifier: Apache-2.0
//! The interface between the pair's state machine and its driver: the state that it sees, and the orders that it gives.

use std::time::Duration;

use hind_engine::journal::{Branch, Position};
use hind_engine::merge::Tail;
use hind_model::time::Instant;

use super::HaEvent;
use crate::arbiter::Question;
use crate::identity::{Mark, NodeState, TailState};
use crate::peer::PeerRequest;

/// The part of the node that one call of the pair's state machine reads and changes.
#[derive(Debug)]
pub struct View<'a> {
    /// The current time.
    pub now: Instant,
    /// The content of `node.state`. A change is durable once [`Order::Write`] has been carried out.
    pub state: &'a mut NodeState,
    /// The last position in the journal.
    pub end: Position,
    /// No id in the journal is higher.
    pub highest_id: u64,
    /// The position up to which the gate is open, if this broker serves.
    pub acknowledged: Position,
    /// The orders that the call appends.
    pub orders: &'a mut Vec<Order>,
}

impl View<'_> {
    /// Whether this broker has no data and no claim, so that it may join any node.
    pub(super) fn is_blank(&self) -> bool {
        self.state.is_new() || self.end == Position(0) && self.state.mark == Mark::Out
    }
}

/// An action that the driver of the state machine must carry out, in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Order {
    /// Send a message, close a link or probe an address.
    Peer(PeerRequest),
    /// Ask the arbiter; then call [`Pair::arbitrated`](super::Pair::arbitrated).
    Arbiter(Instant, Question),
    /// Make `node.state` durable; then call [`Pair::written`](super::Pair::written).
    Write,
    /// Begin this epoch in the journal, and serve clients.
    Serve(Branch),
    /// Continue as sole in this epoch: acknowledgements no longer need the replica.
    GoOn(Branch),
    /// Merge this tail into the active broker; then call [`Pair::merged`](super::Pair::merged).
    Merge(Tail),
    /// Set the records after a position aside, cut them off the journal, and restart.
    Cut {
        /// The last record that stays.
        after: Position,
        /// Whether the tail was merged.
        tail: TailState,
    },
    /// Set all files aside and restart, to copy the active broker's.
    Clear,
    /// Send the replica the records after this position, and all new ones.
    Feed(Position),
    /// Stop sending records.
    EndFeed,
    /// Hold back client commands, and call [`Pair::drained`](super::Pair::drained) when the journal is stored.
    Freeze,
    /// Take client commands again.
    Thaw,
    /// Suspend client traffic, because the lease has expired.
    Mute,
    /// Resume client traffic.
    Unmute,
    /// Stop acknowledging and delivering, for good.
    Cease,
    /// Disconnect the clients and restart the node, because the peer may be active.
    StartAgain,
    /// Disconnect the clients and stop.
    Stop,
    /// Open (`true`) or close the acceptors that have `whilePassive=closed`.
    #[doc(hidden)]
    Listen(bool),
    /// Try an operation on each data directory, so that one that hangs is reported.
    #[doc(hidden)]
    TestDisk,
    /// Disconnect the clients, close the ports and release the arbiter, without waiting for the disk. The machine has ended.
    #[doc(hidden)]
    Withdraw {
        /// `disk-stall-timeout`.
        timeout: Duration,
        /// Restart when the disk has worked for so long. `None`: stop.
        probation: Option<Duration>,
    },
    /// Log this event.
    Tell(HaEvent),
}
