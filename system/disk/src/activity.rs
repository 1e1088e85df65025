// SPDX-License-Identifier: Apache-2.0
//! Finds the oldest unfinished operation on the data directories.
//!
//! A thread that uses a directory only counts its operations. [`Activity::sample`] reads the clock, and sees a wait when a
//! count stands still.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// What an operation uses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Place {
    Journal = 1,
    Paging,
    LargeMessages,
    /// The lock files of a shared store.
    Lock,
    /// Several of the directories, one after the other.
    Any,
}

impl Place {
    /// How many low bits of a tracker's state hold the place. They are zero between operations.
    const BITS: u32 = 3;

    fn of(state: u64) -> Option<Self> {
        use Place::{Any, Journal, LargeMessages, Lock, Paging};
        let places = [Journal, Paging, LargeMessages, Lock, Any];
        let bits = state % (1 << Self::BITS);
        places.into_iter().find(|place| *place as u64 == bits)
    }
}

/// An unfinished operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Wait {
    pub place: Place,
    /// The time since a sample first saw it.
    pub age: Duration,
}

/// The trackers of one broker.
#[derive(Debug, Default)]
pub struct Activity {
    watched: Mutex<Vec<Watched>>,
    sampled_at: Mutex<Option<Instant>>,
}

#[derive(Debug)]
struct Watched {
    tracker: Tracker,
    /// The state at the last sample, and for how long it had not changed.
    seen: u64,
    age: Duration,
}

impl Activity {
    /// A tracker for one more sequence of operations.
    pub fn tracker(&self) -> Tracker {
        let tracker = Tracker::default();
        self.watched.lock().push(Watched {
            tracker: tracker.clone(),
            seen: 0,
            age: Duration::ZERO,
        });
        tracker
    }

    /// Brings the ages up to date, and returns the oldest operation. The caller does so every `period`; a much longer time
    /// does not count, because a process that was suspended has not waited for its disk.
    pub fn sample(&self, period: Duration) -> Option<Wait> {
        let before = self.sampled_at.lock().replace(Instant::now());
        self.add_age(before.map_or(Duration::ZERO, |it| it.elapsed().min(2 * period)))
    }

    /// Adds `elapsed` to the age of each operation that the last sample saw too.
    fn add_age(&self, elapsed: Duration) -> Option<Wait> {
        for watched in &mut *self.watched.lock() {
            let state = watched.tracker.0.load(Ordering::Relaxed);
            watched.age = match std::mem::replace(&mut watched.seen, state) == state {
                true => watched.age + elapsed,
                false => Duration::ZERO,
            };
        }
        self.oldest()
    }

    /// The oldest operation that the last two samples have seen.
    pub fn oldest(&self) -> Option<Wait> {
        let all = self.watched.lock();
        let waits = all.iter().filter_map(|it| {
            let place = Place::of(it.seen).filter(|_| !it.age.is_zero())?;
            Some(Wait { place, age: it.age })
        });
        waits.max_by_key(|wait| wait.age)
    }
}

/// Counts the operations of one thread at a time. The default belongs to no [`Activity`].
#[derive(Clone, Debug, Default)]
pub struct Tracker(Arc<AtomicU64>);

thread_local! {
    static CURRENT: RefCell<Option<Tracker>> = const { RefCell::new(None) };
}

impl Tracker {
    /// Runs `work`, which counts as one operation unless it reports its steps.
    pub fn run<T>(&self, place: Place, work: impl FnOnce() -> T) -> T {
        /// Also ends work that panics.
        struct Running<'a>(&'a Tracker, Option<Tracker>);
        impl Drop for Running<'_> {
            fn drop(&mut self) {
                CURRENT.set(self.1.take());
                self.0.advance(|_| 0);
            }
        }
        self.advance(|_| place as u64);
        let _running = Running(self, CURRENT.replace(Some(self.clone())));
        work()
    }

    /// Counts an operation. `place` turns the bits of the last one's place into the new ones.
    fn advance(&self, place: impl FnOnce(u64) -> u64) {
        let state = self.0.load(Ordering::Relaxed);
        let (count, bits) = (state >> Place::BITS, state % (1 << Place::BITS));
        let state = (count + 1) << Place::BITS | place(bits);
        self.0.store(state, Ordering::Relaxed);
    }
}

/// Reports that the disk has answered a call of this thread, so that long work does not look like a stall.
pub(crate) fn step() {
    CURRENT.with_borrow(|tracker| {
        if let Some(tracker) = tracker {
            tracker.advance(|place| place);
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operation_ages_until_the_disk_answers() {
        let activity = Activity::default();
        let (journal, bulk) = (activity.tracker(), activity.tracker());
        let sample = || {
            let wait = activity.add_age(Duration::from_secs(1));
            wait.map(|it| (it.place, it.age.as_secs()))
        };
        assert_eq!([sample(), sample()], [None, None]);
        bulk.run(Place::Paging, || {
            assert_eq!([sample(), sample()], [None, Some((Place::Paging, 1))]);
            journal.run(Place::Journal, || {
                assert_eq!(sample(), Some((Place::Paging, 2)));
                step();
                assert_eq!(sample(), Some((Place::Paging, 3)));
            });
            step();
            assert_eq!([sample(), sample()], [None, Some((Place::Paging, 1))]);
        });
        assert_eq!([sample(), sample()], [None, None]);
    }

    #[test]
    fn two_operations_at_one_place_are_not_one_wait() {
        let activity = Activity::default();
        let tracker = activity.tracker();
        let sample = || tracker.run(Place::Journal, || activity.add_age(Duration::from_secs(1)));
        assert_eq!([sample(), sample(), sample()], [None; 3]);
    }
}
