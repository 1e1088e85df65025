// SPDX-License-Identifier: Apache-2.0
//! When another broker's Lease has expired.

use std::time::{Duration, Instant};

/// The lock in a Lease, as one broker reads it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Lock {
    /// It was released, or this broker holds it.
    Available,
    /// The object is missing, or no broker has written it yet.
    Blank,
    /// Another broker holds it.
    Taken {
        /// The object's resource version.
        version: String,
        duration: Duration,
        /// Hind never deletes a Lease. Artemis does, to release it.
        is_hind: bool,
    },
}

/// A Lease has expired when this broker has seen the same resource version for the Lease's whole duration, by its own
/// monotonic clock. The holder counts from before its write and this broker from after it, so the holder stops first. The
/// times in the object are not used, because the hosts' clocks may differ.
#[derive(Default)]
pub(super) struct Expiry(Option<Observation>);

struct Observation {
    lock: Lock,
    until: Instant,
}

impl Expiry {
    /// How long the lock that a read has returned by `now` may still be held; `None`: this broker may take it.
    pub fn remaining(&mut self, lock: Lock, now: Instant) -> Option<Duration> {
        let before = self.0.as_ref().map(|seen| &seen.lock);
        if before != Some(&lock) {
            let duration = match (&lock, before) {
                (Lock::Taken { duration, .. }, _) => *duration,
                // An operator has deleted it, which the holder learns only at its next renewal.
                (
                    Lock::Blank,
                    Some(Lock::Taken {
                        duration,
                        is_hind: true,
                        ..
                    }),
                ) => *duration,
                _ => Duration::ZERO,
            };
            let until = now + duration;
            self.0 = Some(Observation { lock, until });
        }
        let remaining = self.0.as_ref()?.until.saturating_duration_since(now);
        (!remaining.is_zero()).then_some(remaining)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn taken(version: &str, is_hind: bool) -> Lock {
        Lock::Taken {
            version: version.to_owned(),
            duration: Duration::from_secs(10),
            is_hind,
        }
    }

    /// The remaining seconds after each read.
    fn remaining<const N: usize>(reads: [(u64, Lock); N]) -> [u64; N] {
        let (mut expiry, start) = (Expiry::default(), Instant::now());
        reads.map(|(second, lock)| {
            let remaining = expiry.remaining(lock, start + Duration::from_secs(second));
            remaining.map_or(0, |it| it.as_secs())
        })
    }

    #[test]
    fn a_lease_expires_its_duration_after_the_last_change_was_seen() {
        let reads = [(0, "1"), (9, "1"), (10, "2"), (19, "2"), (20, "2")];
        let reads = reads.map(|(second, version)| (second, taken(version, true)));
        assert_eq!(remaining(reads), [10, 1, 10, 1, 0]);
    }

    #[test]
    fn a_released_lease_is_free_at_once() {
        assert_eq!(remaining([(0, Lock::Blank)]), [0]);
        assert_eq!(
            remaining([(0, taken("1", true)), (1, Lock::Available)]),
            [10, 0]
        );
        assert_eq!(
            remaining([(0, taken("1", false)), (1, Lock::Blank)]),
            [10, 0]
        );
    }

    #[test]
    fn a_lease_that_is_deleted_under_its_holder_lasts_one_more_duration() {
        let reads = [
            (0, taken("1", true)),
            (5, Lock::Blank),
            (14, Lock::Blank),
            (15, Lock::Blank),
        ];
        assert_eq!(remaining(reads), [10, 10, 1, 0]);
    }
}
