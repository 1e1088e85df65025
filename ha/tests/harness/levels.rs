// SPDX-License-Identifier: Apache-2.0
//! The format level of a store.

use hind_engine::journal::{Level, Manifest};

use crate::harness::broker::*;
use crate::harness::pairs::Pair;

/// The highest record kind that level 2 reads.
pub(crate) const LAST_OLD_KIND: u8 = 36;

impl Broker {
    /// The level in the manifest, and the format of `node.state`.
    pub(crate) fn stated(&self) -> (Option<Level>, Option<u8>) {
        let level = self.manifest.as_deref().and_then(Manifest::level);
        (level, self.state.as_ref().map(|state| state[8]))
    }

    /// Whether a segment holds a record that level 2 cannot read. This follows `FORMAT.md`, not the broker's reader.
    pub(crate) fn has_new_kind(&self) -> bool {
        self.files.values().any(|file| {
            let mut rest = &file[64..];
            while rest.len() >= 40 && rest[4..8] == file[16..20] && rest[12] <= LAST_OLD_KIND {
                let length = u32::from_le_bytes(*rest[8..].first_chunk().expect("a head"));
                rest = &rest[(40 + length as usize).next_multiple_of(8)..];
            }
            rest.len() >= 40 && rest[4..8] == file[16..20]
        })
    }

    /// Checks the files that state the level, and the kinds of the records.
    #[track_caller]
    pub(crate) fn assert_level(&self, level: u32) {
        let format = if level >= 3 { 4 } else { 3 };
        assert_eq!(self.stated(), (Some(Level(level)), Some(format)));
        assert_eq!(self.has_new_kind(), level >= 3);
    }
}

/// A pair whose brokers announce level 2 to each other.
pub(crate) fn at_level_2(mut pair: Pair) -> Pair {
    pair.kill(1);
    pair.level = Level(2);
    pair.restart(1);
    pair.pass(500);
    pair
}
