// SPDX-License-Identifier: Apache-2.0
//! The format level: one number for everything on disk and between the brokers of a pair. FORMAT.md, "Levels".

use std::fmt;

/// A version of the journal, the pages, `node.state` and the replication stream.
///
/// A build reads every level up to [`Level::HIGHEST`] and refuses a higher one without changing it. A pair works at the
/// highest level that both brokers support.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Level(pub u32);

impl Level {
    /// What release 0.1.0 writes. It is not stated in the data, nor announced to the peer.
    pub const FIRST: Self = Self(1);
    /// Adds the journal manifest, and the peer messages that repair a broker from its peer.
    pub const REPAIR: Self = Self(2);
    /// Adds record kinds for cluster entries, remote bindings and the parts of large commits.
    #[doc(hidden)]
    pub const THIRD: Self = Self(3);
    /// Adds the records of quiet histories, mirrors and drained queues, and the extended events of mirrors.
    #[doc(hidden)]
    pub const FOURTH: Self = Self(4);
    /// Adds the owners of MQTT sessions and XA branches, the setting that preserves delivery counts, and stand-ins.
    #[doc(hidden)]
    pub const FIFTH: Self = Self(5);
    /// Adds the report of a stalled disk, and frames in parts, between the brokers of a pair; the size of a set; and the mark of a
    /// trial restore.
    #[doc(hidden)]
    pub const SIXTH: Self = Self(6);
    /// The highest level that this build reads and writes.
    pub const HIGHEST: Self = Self::SIXTH;
    /// The level of a store until it needs a record of a higher one.
    #[doc(hidden)]
    pub const INITIAL: Self = Self::REPAIR;
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
