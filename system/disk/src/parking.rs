// SPDX-License-Identifier: Apache-2.0
//! Parks idle workers under write load or purely non-persistent load, so that they do not compete with the one that runs the
//! turn.
//!
//! Two workers that share a load cost more than one that has all of it: each wakes the other for half of a batch, and frees
//! what the other has allocated. So while the write load is high and one worker can bear it, the others wait here. Under
//! light load they do not: a worker may then be busy with the disk, and another one has to serve its sockets.
//!
//! Workers are parked one at a time. A load that needs several of them is therefore short of at most one, for one tick.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use tokio::runtime::Handle;

#[doc(hidden)]
pub use crate::compat::parking::*;

/// How often a held worker checks whether it is needed.
const TICK: Duration = Duration::from_millis(50);
/// The disk rounds per tick from which the write load counts as high.
const BUSY: u64 = 8;
/// How long parking is suspended after the active workers were not enough.
const SUSPENSION: Duration = Duration::from_secs(1);
/// The time between the parking of two workers. The first has checked by then whether it is needed.
const STEP: Duration = TICK.saturating_mul(2);

/// Holds the workers that are not needed while the write load is high.
///
/// *Invariant*: at least one worker is neither held nor requested.
pub struct Parking {
    /// The number of workers, less one.
    others: usize,
    /// How often a worker has run out of work.
    parks: AtomicU64,
    /// Disk rounds, except those that a worker runs under light load.
    rounds: AtomicU64,
    /// All the other workers are held.
    is_complete: AtomicBool,
    inner: Mutex<Inner>,
    /// Signalled when the held workers are released.
    dismissed: Condvar,
}

struct Inner {
    /// The time and value of the last sample of `rounds`.
    sampled: (Instant, u64),
    /// Workers that are held or about to be.
    requested: usize,
    held: usize,
    /// When the last of them began to wait.
    held_since: Instant,
    /// No worker is held before this time.
    suspended_until: Option<Instant>,
}

impl fmt::Debug for Parking {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Parking")
            .field("held", &self.inner.lock().held)
            .finish_non_exhaustive()
    }
}

impl Inner {
    /// Whether every held worker has seen a tick in which the active ones had time to spare.
    fn is_settled(&self, now: Instant) -> bool {
        let has_checked = self.held == 0 || now.duration_since(self.held_since) >= STEP;
        self.requested == self.held && has_checked
    }

    fn is_suspended(&self, now: Instant) -> bool {
        self.suspended_until.is_some_and(|until| now < until)
    }
}

impl Parking {
    /// For a runtime with this many workers.
    pub fn new(workers: usize) -> Self {
        Self {
            others: workers.saturating_sub(1),
            parks: AtomicU64::new(0),
            rounds: AtomicU64::new(0),
            is_complete: AtomicBool::new(false),
            inner: Mutex::new(Inner {
                sampled: (Instant::now(), 0),
                requested: 0,
                held: 0,
                held_since: Instant::now(),
                suspended_until: None,
            }),
            dismissed: Condvar::new(),
        }
    }

    /// A worker has run out of work.
    pub fn parked(&self) {
        self.parks.fetch_add(1, Ordering::Relaxed);
    }

    /// Whether all workers but one are held.
    #[inline]
    pub fn is_complete(&self) -> bool {
        self.is_complete.load(Ordering::Relaxed)
    }

    /// Counts a disk round that the only active worker has run.
    pub fn count_round(&self) -> u64 {
        self.rounds.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Counts a round of the disk thread, or a turn of a broker that writes nothing. If there are many, parks one more
    /// worker of `runtime`.
    pub fn round(self: &Arc<Self>, runtime: &Handle) {
        let rounds = self.count_round();
        if self.others == 0 || self.is_complete() {
            return;
        }
        let mut inner = self.inner.lock();
        let (since, before) = inner.sampled;
        let now = Instant::now();
        if now.duration_since(since) > TICK {
            inner.sampled = (now, rounds);
            return;
        }
        let has_spare = inner.requested < self.others && inner.is_settled(now);
        if rounds - before < BUSY || !has_spare || inner.is_suspended(now) {
            return;
        }
        inner.requested += 1;
        drop(inner);
        let parking = Arc::clone(self);
        runtime.spawn(async move {
            // No other worker can steal the task that this one woke last. Yielding lets it run first.
            tokio::task::yield_now().await;
            // This blocks the worker: Tokio has no other way to run with fewer.
            parking.hold();
        });
    }

    /// Releases the held workers, because the only active one is blocked by the disk, or has a backlog of TLS handshakes.
    pub fn dismiss(&self) {
        let mut inner = self.inner.lock();
        if inner.requested > 0 {
            inner.suspended_until = Some(Instant::now() + SUSPENSION);
            self.dismissed.notify_all();
        }
    }

    /// Holds the calling worker until it is needed or the write load drops. It checks that every tick, so a runtime that
    /// shuts down need not release it.
    fn hold(&self) {
        self.count(|inner| {
            inner.held += 1;
            inner.held_since = Instant::now();
        });
        let sample = || {
            let parks = self.parks.load(Ordering::Relaxed);
            (parks, self.rounds.load(Ordering::Relaxed))
        };
        let (mut parks, mut rounds) = sample();
        loop {
            let is_dismissed = self.wait();
            let now = sample();
            // No active worker has been idle once in this tick.
            let is_needed = now.0 == parks;
            if is_dismissed || is_needed || now.1 - rounds < BUSY {
                return self.count(|inner| {
                    inner.held -= 1;
                    inner.requested -= 1;
                    if is_needed {
                        inner.suspended_until = Some(Instant::now() + SUSPENSION);
                        self.dismissed.notify_all();
                    }
                });
            }
            (parks, rounds) = now;
        }
    }

    /// Waits for a tick or a release. Returns whether parking is suspended.
    fn wait(&self) -> bool {
        let mut inner = self.inner.lock();
        if !inner.is_suspended(Instant::now()) {
            self.dismissed.wait_for(&mut inner, TICK);
        }
        inner.is_suspended(Instant::now())
    }

    fn count(&self, change: impl FnOnce(&mut Inner)) {
        let mut inner = self.inner.lock();
        change(&mut inner);
        let is_complete = inner.held == self.others;
        self.is_complete.store(is_complete, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use tokio::runtime::{Builder, Runtime};

    use super::*;

    fn two_workers() -> (Arc<Parking>, Runtime) {
        workers(2)
    }

    fn workers(count: usize) -> (Arc<Parking>, Runtime) {
        let parking = Arc::new(Parking::new(count));
        let shared = Arc::clone(&parking);
        let runtime = Builder::new_multi_thread()
            .worker_threads(count)
            .enable_time()
            .global_queue_interval(1)
            .on_thread_park(move || shared.parked())
            .build();
        (parking, runtime.expect("a runtime"))
    }

    /// Simulates the disk thread under write load; each round gives a worker a little work.
    fn write_until(is_complete: bool, parking: &Arc<Parking>, runtime: &Runtime) {
        while parking.is_complete() != is_complete {
            parking.round(runtime.handle());
            runtime.spawn(std::future::ready(()));
            thread::sleep(Duration::from_millis(1));
        }
    }

    #[test]
    fn the_other_workers_are_held_only_under_write_load() {
        let (parking, runtime) = two_workers();
        write_until(true, &parking, &runtime);
        while parking.is_complete() {
            thread::yield_now();
        }
    }

    #[test]
    fn workers_are_parked_one_at_a_time_until_one_is_left() {
        let (parking, runtime) = workers(4);
        while !parking.is_complete() {
            parking.round(runtime.handle());
            let inner = parking.inner.lock();
            assert!(inner.requested <= inner.held + 1);
            drop(inner);
            runtime.spawn(std::future::ready(()));
            thread::sleep(Duration::from_millis(1));
        }
    }

    #[test]
    fn a_further_worker_is_parked_only_after_the_last_has_checked_the_load() {
        let parking = Parking::new(16);
        let mut inner = parking.inner.lock();
        let since = inner.held_since;
        assert!(inner.is_settled(since));
        inner.requested = 1;
        assert!(!inner.is_settled(since + STEP));
        inner.held = 1;
        assert!(!inner.is_settled(since + TICK) && inner.is_settled(since + STEP));
    }

    #[test]
    fn held_workers_are_released_when_the_disk_blocks_the_active_one() {
        let (parking, runtime) = two_workers();
        write_until(true, &parking, &runtime);
        parking.dismiss();
        // The load stays high and the worker is idle now and then, so only the release can end the parking.
        write_until(false, &parking, &runtime);
    }

    /// Tokio does not let other workers steal the task that a worker has woken last.
    #[test]
    fn no_task_waits_behind_a_held_worker() {
        for _ in 0..40 {
            let (parking, runtime) = two_workers();
            let steps: Vec<Arc<AtomicU64>> = (0..4).map(|_| Arc::default()).collect();
            for step in &steps {
                let step = Arc::clone(step);
                runtime.spawn(async move {
                    loop {
                        tokio::time::sleep(Duration::from_micros(100)).await;
                        step.fetch_add(1, Ordering::Relaxed);
                    }
                });
            }
            write_until(true, &parking, &runtime);
            let count = |step: &Arc<AtomicU64>| step.load(Ordering::Relaxed);
            let before: Vec<u64> = steps.iter().map(count).collect();
            let began = Instant::now();
            while steps
                .iter()
                .map(count)
                .zip(&before)
                .any(|(now, before)| now <= *before + 1)
            {
                parking.round(runtime.handle());
                thread::sleep(Duration::from_millis(1));
                assert!(began.elapsed() < Duration::from_secs(2), "a task waits");
            }
        }
    }

    #[test]
    fn held_workers_are_released_when_the_active_one_is_never_idle() {
        let (parking, runtime) = two_workers();
        write_until(true, &parking, &runtime);
        let held = Arc::clone(&parking);
        let busy = runtime.spawn(async move {
            while held.is_complete() {
                std::hint::spin_loop();
            }
        });
        write_until(false, &parking, &runtime);
        runtime.block_on(busy).expect("ends");
    }
}
