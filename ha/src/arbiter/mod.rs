// SPDX-License-Identifier: Apache-2.0
//! What an arbiter stores for a node id, and the requests that a pair sends to it. `ha/PROTOCOL.md`, §2 and §5.
//!
//! An arbiter (a lock manager, a witness, or the voters of a cluster) keeps one [`Register`] and one lease for each node
//! id. It offers only compare-and-set and a timer; the brokers enforce the rules. [`crate::quorum`] implements the
//! register over a witness or over voters.

pub mod codec;
#[doc(hidden)]
pub mod identity;

use std::time::Duration;

use hind_model::time::Instant;

use crate::identity::{BrokerId, NodeId, VoterSet};

#[doc(hidden)]
pub use crate::compat::arbiter::*;

/// The arbiter's value for a node id: which broker is active, and which may become so. It changes only by compare-and-set
/// on the whole value.
///
/// *Invariant*: no value recurs. Within an epoch the holder stays the same, and the in-sync set only grows.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Register {
    /// Rises with every new holder, and whenever the in-sync set shrinks.
    pub epoch: u64,
    /// The broker that serves, or is about to.
    pub holder: BrokerId,
    /// The brokers that hold every acknowledged record, sorted by id. Only they may become the holder.
    pub in_sync: Vec<BrokerId>,
}

/// A request to an arbiter. A broker has one in flight at a time, and identifies it by the time of sending, from which a
/// lease runs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Question {
    /// Read the register.
    Read,
    /// Compare-and-set, unless another broker holds the lease. The sender then has the lease if it is the new value's
    /// holder; otherwise the lease is free.
    Set {
        /// The expected value; `None` if the node id has no register yet.
        expected: Option<Register>,
        /// The new value.
        value: Register,
    },
    /// Read or store the node id of the pair. It may be in flight beside another request.
    #[doc(hidden)]
    Identity(identity::IdentityQuestion),
}

/// An arbiter's answer to a [`Question`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Answer {
    /// The new value is durable.
    Done {
        /// How long the lease may be trusted, counted from the sending of the request.
        trusted: Duration,
    },
    /// Nothing has changed.
    Stands {
        /// The current value, if there is one.
        register: Option<Register>,
        /// The remaining time of another broker's lease.
        leased: Option<Duration>,
    },
    /// There was no answer. The request may have taken effect, or may still do so.
    Unknown,
    /// The only answer to [`Question::Identity`].
    #[doc(hidden)]
    Identity(identity::Identity),
}

/// A [`Question`] with its sender and subject, as the host passes it to an arbiter.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Asked {
    /// The time of sending, which identifies the request.
    pub at: Instant,
    /// The node id of the register.
    pub node: NodeId,
    /// The sender.
    pub broker: BrokerId,
    /// The voter set to ask, if the cluster's brokers vote.
    pub electorate: VoterSet,
    /// The request.
    pub question: Question,
}
