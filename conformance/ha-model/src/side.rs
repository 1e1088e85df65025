// SPDX-License-Identifier: Apache-2.0
//! The two brokers of a node id, and sets of them.

use std::fmt;

/// One of the two brokers, named by its configuration and not by its current role.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Side {
    #[default]
    Primary,
    Backup,
}

impl Side {
    pub const BOTH: [Self; 2] = [Self::Primary, Self::Backup];

    pub fn peer(self) -> Self {
        match self {
            Self::Primary => Self::Backup,
            Self::Backup => Self::Primary,
        }
    }
}

impl fmt::Display for Side {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Primary => "primary",
            Self::Backup => "backup",
        })
    }
}

/// A set of brokers, such as the in-sync set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SideSet(u8);

impl SideSet {
    pub const EMPTY: Self = Self(0);
    pub const BOTH: Self = Self(0b11);
    /// Every set, the empty one first.
    pub const ALL: [Self; 4] = [Self::EMPTY, Self(0b01), Self(0b10), Self::BOTH];

    pub fn only(side: Side) -> Self {
        Self(1 << side as u8)
    }

    pub fn contains(self, side: Side) -> bool {
        self.0 & Self::only(side).0 != 0
    }

    pub fn bits(self) -> u8 {
        self.0
    }
}

impl fmt::Display for SideSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(["{}", "{primary}", "{backup}", "{primary, backup}"][usize::from(self.0)])
    }
}
