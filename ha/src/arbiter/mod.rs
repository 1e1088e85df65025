// SPDX-License-Identifier: Apache-2.0
//! What an arbiter stores for a node id, and the requests that a pair sends to it. `docs/ha-protocol.md`, §2 and §5.
//!
//! An arbiter (a lock manager, a witness, or the voters of a cluster) keeps one [`Register`] and one lease for each node
//! id. It offers only compare-and-set and a timer; the brokers enforce the rules. [`crate::quorum`] implements the
//! register over a witness or over voters.

pub mod codec;

use std::time::Duration;

use hind_model::time::Instant;

use crate::identity::{BrokerId, NodeId, VoterSet};

#[doc(hidden)]
pub use crate::compat::arbiter::*;

/// Who serves a node id, and who could. Never changed but as a whole, by somebody who knew what stood there.
///
/// *Invariants*: no value ever comes back: within an epoch the holder stays and the set only grows.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Register {
    /// Counts up with every holder, and whenever the set shrinks.
    pub epoch: u64,
    /// Who serves, or is to.
    pub holder: BrokerId,
    /// Who holds everything that was acknowledged, in order of their ids: nobody else may become the holder.
    pub in_sync: Vec<BrokerId>,
}

/// What a broker asks, one question at a time. The number of a question is the moment at which it was asked, because a
/// lease runs from there.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Question {
    /// What stands there?
    Read,
    /// Make it so, if it is what is expected and nobody else holds the lease. Then the lease is the asker's if it is the
    /// holder of the new value, and free if it is not.
    Set {
        /// What has to stand there; `None`: nothing, because this node id has never been served.
        expected: Option<Register>,
        /// What is to stand there.
        value: Register,
    },
}

/// What an arbiter says.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Answer {
    /// It is so, for good.
    Done {
        /// For how long the lease may be trusted, from the moment at which this was asked.
        trusted: Duration,
    },
    /// Nothing has changed: this stands there.
    Stands {
        /// The value, if there is one.
        register: Option<Register>,
        /// Somebody else's lease runs for so long.
        leased: Option<Duration>,
    },
    /// None: it may be done, or be done later, or not.
    Unknown,
}

/// A question on its way.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Asked {
    /// Its number.
    pub at: Instant,
    /// About whom.
    pub node: NodeId,
    /// Who asks.
    pub broker: BrokerId,
    /// Which brokers vote, if they do.
    pub electorate: VoterSet,
    /// What.
    pub question: Question,
}
