// SPDX-License-Identifier: Apache-2.0
//! The addresses and the broker ids of a set.

use std::fmt;

/// The address of a broker. `A` is the configured primary.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Host {
    #[default]
    A,
    B,
    C,
}

impl Host {
    pub const ALL: [Self; 3] = [Self::A, Self::B, Self::C];

    pub fn others(self) -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().filter(move |host| *host != self)
    }
}

/// A broker id. Each host has two: its first, and the one that it takes when it gives up its files (M1).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct BrokerId(u8);

impl BrokerId {
    pub fn first(host: Host) -> Self {
        Self(host as u8)
    }

    /// `None` if this is the host's second id.
    pub fn renewed(self) -> Option<Self> {
        (self.0 < 3).then_some(Self(self.0 + 3))
    }

    pub fn host(self) -> Host {
        Host::ALL[usize::from(self.0 % 3)]
    }

    pub fn number(self) -> u8 {
        self.0
    }
}

impl fmt::Display for BrokerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(["A", "B", "C", "A'", "B'", "C'"][usize::from(self.0)])
    }
}

/// A set of broker ids, such as an in-sync set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IdSet(u8);

impl IdSet {
    pub fn only(id: BrokerId) -> Self {
        Self(1 << id.0)
    }

    pub fn with(self, id: BrokerId) -> Self {
        Self(self.0 | Self::only(id).0)
    }

    pub fn contains(self, id: BrokerId) -> bool {
        self.0 & Self::only(id).0 != 0
    }

    pub fn is_within(self, other: Self) -> bool {
        self.0 & !other.0 == 0
    }

    pub fn iter(self) -> impl Iterator<Item = BrokerId> {
        (0..6).map(BrokerId).filter(move |id| self.contains(*id))
    }

    /// Six bits.
    pub fn bits(self) -> u8 {
        self.0
    }
}

impl fmt::Display for IdSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ids: Vec<String> = self.iter().map(|id| id.to_string()).collect();
        write!(f, "{{{}}}", ids.join(","))
    }
}
