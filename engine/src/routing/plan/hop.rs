// SPDX-License-Identifier: Apache-2.0
//! The tree of a plan: what becomes of a message at each address, and the outcome that follows from the leaves.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::message::Message;

use super::Arrival;
use super::admission::Limits;
use crate::address::divert::Divert;
use crate::address::full_policy::Admission;
use crate::routing::cluster::forward::Forwards;
use crate::store::chosen::Chosen;
use crate::store::received_sends::SendId;

/// What becomes of a message at one address.
#[derive(Debug)]
pub(crate) struct Hop {
    /// With its id.
    pub message: Arc<Message>,
    pub arrival: Arrival,
    pub outcome: Outcome,
    pub limits: Limits,
    /// The policy `DROP` keeps the message from queues of this address, here or on another node.
    pub is_dropped: bool,
    /// The queues of this node.
    pub queues: Chosen,
    /// The queues of other nodes.
    pub nodes: Forwards,
    pub history: InHistory,
    pub copies: Vec<Copied>,
    /// When it becomes deliverable, ms since 1970; 0: at once.
    pub scheduled: u64,
    /// Its queues were named, so they do not follow from its address.
    pub is_exact: bool,
    /// An exclusive divert has taken it from the queues of the address.
    pub is_taken: bool,
    /// The producer waits for a [fan-out](super::fan_out), so the queues may get the message over several turns.
    pub is_gradual: bool,
    /// Set in a cluster for a producer's message with a duplicate id.
    pub send_id: Option<Box<SendId>>,
    /// Queues are left out, because they have got the same send from another accepting node.
    pub is_repeated: bool,
}

/// What becomes of a message at an address and behind its diverts. All but the first are discards that the configuration asks for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Outcome {
    /// A queue on some node, or a stream, takes the message or a copy of it.
    Placed,
    /// The address has seen the message's duplicate id.
    Duplicate,
    /// An address or the disk is full, and has the policy `DROP`.
    Dropped,
    /// No queue accepts the message.
    Unrouted,
}

/// What the history of an address is to a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum InHistory {
    No,
    /// The history keeps a copy for replays, whether or not the message has a destination.
    Archived,
    /// The history is a destination, because the address is read only as a stream.
    Stream,
}

/// A copy for another address.
#[derive(Debug)]
pub(crate) struct Copied {
    /// `None`: `send-to-dla-on-no-route` makes it.
    pub divert: Option<Arc<Divert>>,
    /// The address or FQQN.
    pub to: Arc<str>,
    pub hop: Result<Hop, NotCopied>,
}

/// Why a copy is not made.
#[derive(Clone, Copy, Debug)]
pub(crate) enum NotCopied {
    /// Its destination does not exist. It would have had this routing type.
    Missing(Option<RoutingType>),
    /// The queues of that address get the message itself.
    Passed,
}

impl Hop {
    /// A hop without a destination.
    #[inline]
    pub(super) fn new(message: Arc<Message>, arrival: Arrival, outcome: Outcome) -> Self {
        Self {
            message,
            arrival,
            outcome,
            limits: Limits::NONE,
            is_dropped: false,
            queues: Chosen::default(),
            nodes: Forwards::default(),
            history: InHistory::No,
            copies: Vec::new(),
            scheduled: 0,
            is_exact: false,
            is_taken: false,
            is_gradual: false,
            send_id: None,
            is_repeated: false,
        }
    }

    /// Whether the message is a leaf of its plan: a queue or the stream of this address takes it.
    #[inline]
    pub(super) fn is_leaf(&self) -> bool {
        !self.queues.is_empty()
            || !self.nodes.is_empty()
            || self.history == InHistory::Stream
            || self.is_repeated
    }

    /// The outcome that follows from the leaves so far.
    #[inline]
    pub(super) fn outcome_of_leaves(&self) -> Outcome {
        let has = |outcome| self.next_hops().any(|it| it.outcome == outcome);
        if self.is_leaf() || has(Outcome::Placed) {
            Outcome::Placed
        } else if self.is_dropped || has(Outcome::Dropped) {
            Outcome::Dropped
        } else {
            Outcome::Unrouted
        }
    }

    /// The hops of the copies that are made here.
    #[inline]
    pub fn next_hops(&self) -> impl Iterator<Item = &Self> {
        self.copies.iter().filter_map(|it| it.hop.as_ref().ok())
    }

    /// The first result of `find` for this hop and all that follow it.
    pub fn find_map<T>(&self, find: &mut impl FnMut(&Self) -> Option<T>) -> Option<T> {
        find(self).or_else(|| self.next_hops().find_map(|it| it.find_map(find)))
    }

    /// The copy that `send-to-dla-on-no-route` asks for.
    #[inline]
    pub fn dead_letter(&self) -> Option<&Copied> {
        self.copies.last().filter(|it| it.divert.is_none())
    }

    /// Whether the address treats the message as if it had not been sent: it is not retained or audited, and leaves no duplicate id.
    #[inline]
    pub fn is_ignored(&self) -> bool {
        self.outcome == Outcome::Duplicate
            || self.outcome == Outcome::Dropped && self.limits.has(Admission::Drop)
    }
}
