// SPDX-License-Identifier: Apache-2.0
//! The stages of a node: it recovers its journal, enters a new epoch and serves, or stands by for its peer.
//!
//! ```text
//! Idle ─start─▶ ReadingState ─▶ Listing ─▶ Replaying ─▶ Syncing ─▶ Claiming ─▶ Serving ─stop─▶ Stopping ─▶ Marking ─▶ Ended
//!                   │              │           │           │  in a pair          ▲                            ▲
//!                   │              │           │           └──────▶ Standing ────┘                            │
//!                   └──────────────┴───────────┴── the disk fails or is damaged, or stop ────────────────────┤
//!                                                                   Serving ─ the peer is active ───▶ Parting ┘
//! ```

use std::collections::BTreeSet;

use hind_engine::journal::file::File;
use hind_engine::journal::{Branch, Replay, Salvage};

use crate::rejoin::TailCut;

/// The stage of a node's life cycle. Each variant names what the node waits for.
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
        /// The epoch that it will write.
        branch: Branch,
    },
    /// A decision of its [pair](crate::pair): it replicates from its peer, or waits for it.
    Standing,
    /// Everything received as a replica to be stored; then it serves.
    Arriving {
        /// The epoch that it will write.
        branch: Branch,
    },
    /// The tail that the active broker lacks to be set aside and cut off.
    Rejoining(TailCut),
    /// Nothing: it serves.
    Serving,
    /// What clients have caused to be stored.
    Stopping,
    /// The peer to become active. Nothing is answered or delivered here any more.
    Ceased,
    /// Its clients to leave, because the peer may be active. Then it restarts or stops.
    Parting {
        /// It restarts.
        again: bool,
    },
    /// The stop mark to be in `node.state`.
    Marking,
    /// Nothing more, ever.
    Ended,
}

impl Stage {
    /// Whether it acknowledges and delivers.
    pub fn serves(&self) -> bool {
        matches!(self, Self::Serving | Self::Stopping)
    }

    /// Whether it replicates from its peer, or may begin to.
    pub(crate) fn stands_by(&self) -> bool {
        matches!(self, Self::Standing | Self::Arriving { .. })
    }

    /// Whether it has stopped serving in favour of its peer.
    pub fn has_ceased(&self) -> bool {
        matches!(self, Self::Ceased | Self::Parting { .. })
    }
}
