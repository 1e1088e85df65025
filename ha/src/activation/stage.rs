// SPDX-License-Identifier: Apache-2.0
//! What a node waits for: it recovers its log, takes a new epoch, and serves; or stands by for another one.
//!
//! ```text
//! Idle ─start─▶ ReadingState ─▶ Listing ─▶ Replaying ─▶ Syncing ─▶ Claiming ─▶ Serving ─stop─▶ Stopping ─▶ Marking ─▶ Ended
//!                   │              │           │           │  half of a pair     ▲                            ▲
//!                   │              │           │           └──────▶ Standing ────┘                            │
//!                   └──────────────┴───────────┴── the disk fails or is damaged, or stop ────────────────────┤
//!                                                                   Serving ─ the other one serves ─▶ Parting ┘
//! ```

use std::collections::BTreeSet;

use hind_engine::storage::file::File;
use hind_engine::storage::{Branch, Replay, Salvage};

use crate::replication::TailCut;

/// What a node waits for.
#[derive(Debug, Default)]
pub enum Stage {
    /// `Input::Start`.
    #[default]
    Idle,
    /// The lock of a [store that two brokers share](crate::shared_store).
    AwaitingLock,
    /// The content of `node.state`.
    ReadingState,
    /// The manifest, and then the list of segments.
    Listing,
    /// The next segment's content, until all are read.
    Replaying {
        /// What has been read.
        replay: Box<Replay>,
        /// How many segments there are.
        total: u64,
        /// How many were read.
        read: u64,
    },
    /// The next segment of a damaged journal, until all are read.
    Salvaging(Box<Salvage>),
    /// The lists of pages and of large bodies.
    CheckingFiles {
        /// The files that the journal refers to and that no list has named yet.
        missing: BTreeSet<File>,
        /// How many lists have come.
        lists: u8,
    },
    /// Everything recovered to be on the disk for certain.
    Syncing,
    /// The new epoch to be in `node.state`.
    Claiming {
        /// The branch it will write.
        branch: Branch,
    },
    /// What the machine of its [pair](crate::pair) decides: it follows another broker, or waits for one.
    Standing,
    /// Everything received to be stored; then it serves in this branch.
    Arriving {
        /// The branch it will write.
        branch: Branch,
    },
    /// The end of its log to be set aside and cut off: it is not what the active one has.
    Rejoining(TailCut),
    /// Nothing: it serves.
    Serving,
    /// What clients have caused to be stored.
    Stopping,
    /// The other half of the pair to serve: nothing is answered or delivered here any more.
    Ceased,
    /// Clients to leave: another broker serves. Then it begins anew, or ends.
    Parting {
        /// It begins anew.
        again: bool,
    },
    /// The word that it stopped in order to be in `node.state`.
    Marking,
    /// Nothing more, ever.
    Ended,
}

impl Stage {
    /// Whether it acknowledges and delivers.
    pub fn serves(&self) -> bool {
        matches!(self, Self::Serving | Self::Stopping)
    }

    /// Whether it has served until another one did.
    pub fn has_ceased(&self) -> bool {
        matches!(self, Self::Ceased | Self::Parting { .. })
    }
}
