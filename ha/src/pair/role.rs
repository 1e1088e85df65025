// SPDX-License-Identifier: Apache-2.0
//! The roles of a broker of a pair.

use hind_engine::journal::Position;
use hind_model::time::Instant;

use super::{Active, Progress};
use crate::peer::PeerRole;

/// The role of a broker of a pair. Each variant names what the broker waits for.
#[derive(Debug)]
pub enum Role {
    /// Waits for the journal to be recovered, or for a restart.
    Starting,
    /// Waits for the peer or the arbiter.
    Idle,
    /// Waits for the active broker to merge the records that only this broker has.
    Merging {
        /// The last position that both journals share.
        after: Position,
    },
    /// Waits for [`JoinAt`](crate::peer::Message::JoinAt).
    Joining {
        /// The last position in this broker's journal.
        from: Position,
    },
    /// Receives the active broker's records.
    Replica {
        /// The replica is in the in-sync set, and may take over.
        counted: bool,
    },
    /// Has lost the active broker, and waits for a proof of its death or for the end of a lease.
    Probing {
        /// Under `safe`, the end of the right to take over; otherwise the time of the takeover.
        until: Instant,
    },
    /// Waits for the arbiter to grant its claim.
    Petitioning,
    /// Waits for the new epoch to be durable.
    Claiming,
    /// Serves clients.
    Active(Active),
    /// Hands over: takes no commands, and waits until both brokers have synced the whole journal.
    Frozen {
        /// The state of the replica.
        active: Active,
        /// What follows the hand-over.
        then: AfterHandOver,
    },
    /// Has stopped serving, and waits for the peer to become active.
    HandedOver(AfterHandOver),
    /// Has stopped for good.
    Ended,
}

impl Role {
    /// The role as a `Hello` states it.
    pub(super) fn announced(&self) -> PeerRole {
        match self {
            Self::Active(_) | Self::Frozen { .. } => PeerRole::Active,
            Self::Replica { .. } | Self::Joining { .. } => PeerRole::Replica,
            Self::Idle => PeerRole::Idle,
            _ => PeerRole::Busy,
        }
    }

    /// The step of the count-in of this broker's replica.
    pub(super) fn progress(&self) -> Progress {
        match self {
            Self::Active(active) | Self::Frozen { active, .. } => active.progress,
            _ => Progress::None,
        }
    }
}

/// What the broker does after a hand-over.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AfterHandOver {
    /// The process ends.
    Stop,
    /// It restarts as the peer's replica.
    Follow,
}
