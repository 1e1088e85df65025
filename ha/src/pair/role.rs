// SPDX-License-Identifier: Apache-2.0
//! What a broker of a pair waits for.

use hind_engine::storage::Position;
use hind_model::time::Instant;

use super::Active;

/// What a broker of a pair waits for.
#[derive(Debug)]
pub enum Role {
    /// Its log to be recovered.
    Starting,
    /// Its peer.
    Idle,
    /// The active one to take over what only this one has acknowledged.
    Merging {
        /// Behind this position of its log.
        after: Position,
    },
    /// The active one to say where its log goes on.
    Joining {
        /// The last record here.
        from: Position,
    },
    /// Records.
    Replica {
        /// It is in the in-sync set, and may take over with a proof.
        counted: bool,
    },
    /// To hear whether the active's process is dead.
    Probing {
        /// Its right to take over ends here; or, if the other one's ends, it takes over.
        until: Instant,
    },
    /// The arbiter to let it serve.
    Petitioning,
    /// The new epoch to be durable.
    Claiming,
    /// Clients: it serves.
    Active(Active),
    /// Everything to be durable on both sides, so that the other can go on.
    Frozen {
        /// What it was.
        active: Active,
        /// Why.
        then: AfterHandOver,
    },
    /// The other to serve.
    HandedOver(AfterHandOver),
    /// Nothing more.
    Ended,
}

/// What the broker does after a hand-over.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AfterHandOver {
    /// The process ends.
    Stop,
    /// It follows the other one.
    Follow,
}
