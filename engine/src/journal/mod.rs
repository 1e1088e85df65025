// SPDX-License-Identifier: Apache-2.0
//! The durable formats and their state machines. They produce disk requests and do no I/O. FORMAT.md has the layout.

#[doc(hidden)]
pub mod checksum;
pub mod file;
pub mod history;
pub mod index_set;
pub mod large_message;
pub mod layout;
mod level;
pub mod page;
pub mod part;
mod pieces;
pub mod record;
pub mod request;
pub(crate) mod retry;
mod segments;

use std::fmt;

#[doc(hidden)]
pub use crate::compat::journal::*;
pub use hind_model::settings::JournalSettings;
pub use level::Level;
pub use segments::{
    Content, Damage, Footprint, LateTail, Liveness, Manifest, ManifestError, PeerSynced,
    ReceivedUnits, Recovered, Replay, Salvage, Salvaged, Scarcity, SegmentCheck, Storage,
    StreamError, Visitor,
};

/// The index of a record in a node's journal. It counts from 1 across epochs and restarts; 0 is before the first record.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Position(pub u64);

impl Position {
    /// The position of the record after this one.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

/// An epoch and the broker that holds it. Every record is stamped with both.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Branch {
    /// Counts up with every activation and every change of the in-sync set.
    pub epoch: u64,
    /// The first eight bytes of the holder's broker id, big-endian.
    pub holder: u64,
}

impl fmt::Display for Branch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{:016x}", self.epoch, self.holder)
    }
}
