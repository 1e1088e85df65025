// SPDX-License-Identifier: Apache-2.0
//! The authenticators that were accepted while their time is still within the clock skew [RFC 4120 3.2.3].

use std::collections::BTreeSet;

use sha2::{Digest, Sha256};

/// About 10 MiB.
const ENTRIES_MAX: usize = 1 << 18;
/// The most old entries that one call removes.
const REMOVALS_MAX: usize = 16;

/// Hashes of authenticators, ordered by their time in seconds since 1970.
#[derive(Debug, Default)]
pub(super) struct ReplayCache {
    seen: BTreeSet<(u64, [u8; 16])>,
    /// The largest clock skew that any service allows, in seconds.
    skew: u64,
}

/// The result of [`ReplayCache::record`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Recorded {
    New,
    Replayed,
    /// It is new, but the cache is full, so its replay will not be recognised.
    Not,
}

impl ReplayCache {
    pub const fn new() -> Self {
        Self {
            seen: BTreeSet::new(),
            skew: 0,
        }
    }

    /// Records an encrypted authenticator that was made at `time`.
    pub fn record(&mut self, authenticator: &[u8], time: u64, now: u64, skew: u64) -> Recorded {
        self.skew = self.skew.max(skew);
        let oldest = now.saturating_sub(self.skew);
        for _ in 0..REMOVALS_MAX {
            if self.seen.first().is_some_and(|(time, _)| *time < oldest) {
                self.seen.pop_first();
            }
        }
        let hash = Sha256::digest(authenticator);
        let entry = (time, *hash.first_chunk().expect("a hash has 32 bytes"));
        if self.seen.contains(&entry) {
            Recorded::Replayed
        } else if self.seen.len() >= ENTRIES_MAX {
            Recorded::Not
        } else {
            self.seen.insert(entry);
            Recorded::New
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_stays_for_the_skew_and_a_full_cache_takes_no_other() {
        let mut cache = ReplayCache::new();
        assert_eq!(cache.record(b"a", 1000, 900, 300), Recorded::New);
        assert_eq!(cache.record(b"a", 1000, 1300, 5), Recorded::Replayed);
        let others = (1..ENTRIES_MAX as u128).map(|it| (2000, it.to_be_bytes()));
        cache.seen.append(&mut others.collect());
        assert_eq!(cache.record(b"b", 1300, 1300, 300), Recorded::Not);
        assert_eq!(cache.record(b"a", 1000, 1300, 300), Recorded::Replayed);
        assert_eq!(cache.record(b"b", 1300, 1301, 300), Recorded::New);
    }
}
