// SPDX-License-Identifier: Apache-2.0
//! A broker's log and its history (§2), both indexed by epoch.

use std::fmt;

use super::identity::{BrokerId, Host, IdSet};

pub const EPOCH_MAX: u8 = 15;
const EPOCHS: usize = EPOCH_MAX as usize + 1;

/// A set of records. An epoch has two at most: the one that begins it, and a message.
///
/// While `one_holder` holds, two logs with the same record agree on all earlier ones. Their intersection is therefore
/// their common prefix (M1).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Log(u32);

impl Log {
    pub fn start_of(epoch: u8) -> Self {
        Self(1 << (2 * epoch))
    }

    pub fn message_of(epoch: u8) -> Self {
        Self(2 << (2 * epoch))
    }

    pub fn add(&mut self, records: Self) {
        self.0 |= records.0;
    }

    pub fn common(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    pub fn covers(self, other: Self) -> bool {
        self.common(other) == other
    }

    /// The position of the last record.
    pub fn end(self) -> u32 {
        self.0.count_ones()
    }

    pub fn last_epoch(self) -> Option<u32> {
        self.0.checked_ilog2().map(|bit| bit / 2)
    }

    pub fn bytes(self) -> [u8; 4] {
        self.0.to_le_bytes()
    }
}

impl fmt::Display for Log {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let records = (0..u32::BITS).filter(|bit| self.0 >> bit & 1 == 1);
        let name = |bit| format!("{}{}", ["e", "m"][bit as usize % 2], bit / 2);
        write!(f, "[{}]", records.map(name).collect::<Vec<_>>().join(" "))
    }
}

/// An epoch that is not in the history has an empty in-sync set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Entry {
    holder: Host,
    in_sync: IdSet,
}

/// The holder and the in-sync set of each epoch. A replica's history may be ahead of its log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct History([Entry; EPOCHS]);

impl History {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Adds `epoch` with its holder as sole, and drops the epochs of which `log` has no record.
    pub fn enter(&mut self, epoch: u8, holder: BrokerId, log: Log) {
        for (earlier, entry) in (0..).zip(&mut self.0) {
            if !log.covers(Log::start_of(earlier)) {
                *entry = Entry::default();
            }
        }
        self.0[usize::from(epoch)] = Entry {
            holder: holder.host(),
            in_sync: IdSet::only(holder),
        };
    }

    pub fn count_in(&mut self, epoch: u8, replica: BrokerId) {
        let entry = &mut self.0[usize::from(epoch)];
        entry.in_sync = entry.in_sync.with(replica);
    }

    pub fn names(&self, id: BrokerId) -> bool {
        self.0.iter().any(|entry| entry.in_sync.contains(id))
    }

    /// Whether an in-sync set from the epoch `first` on has a member outside `known`.
    pub fn names_other_from(&self, first: u8, known: IdSet) -> bool {
        let mut later = self.0.iter().skip(usize::from(first));
        later.any(|entry| !entry.in_sync.is_within(known))
    }

    /// R1: the latest member of an in-sync set other than `own`, with its epoch. Of two, it is the holder.
    pub fn last_peer(&self, own: BrokerId) -> Option<(u8, BrokerId)> {
        (0..=EPOCH_MAX).rev().find_map(|epoch| {
            let Entry { holder, in_sync } = self.0[usize::from(epoch)];
            let others = in_sync.iter().filter(|id| *id != own);
            Some((epoch, others.min_by_key(|id| id.host() != holder)?))
        })
    }

    pub fn bytes(&self) -> [u8; EPOCHS] {
        self.0
            .map(|Entry { holder, in_sync }| (holder as u8) << 6 | in_sync.bits())
    }
}

impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entries = self.0.iter().enumerate();
        let present = entries.filter(|(_, entry)| **entry != Entry::default());
        let texts = present.map(|(epoch, entry)| format!("{epoch}{}", entry.in_sync));
        write!(f, "[{}]", texts.collect::<Vec<_>>().join(" "))
    }
}
