// SPDX-License-Identifier: Apache-2.0
//! Parks idle workers under write load, so that they do not compete with the one that runs the turn.
//!
//! Two workers that share a load cost more than one that has all of it: each wakes the other for half of a batch, and frees
//! what the other has allocated. So while much is written and one worker can bear it, the others wait here. In a calm they
//! do not: there a worker may be away with the disk, and another one has to see to its sockets.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use tokio::runtime::Handle;

#[doc(hidden)]
pub use crate::compat::parking::*;

/// How often whoever waits looks on.
const TICK: Duration = Duration::from_millis(50);
/// So many rounds of the disk in one tick are much.
const BUSY: u64 = 8;
/// For how long nobody is kept after one worker was not enough.
const REST: Duration = Duration::from_secs(1);

/// All workers but one.
///
/// *Invariant*: no more of them are kept, or on their way here, than there are beside the first.
pub struct Parking {
    /// How many there are.
    others: usize,
    /// How often a worker has run out of work.
    parks: AtomicU64,
    /// Rounds of the disk, but not those of a calm.
    rounds: AtomicU64,
    /// All of them are kept.
    is_complete: AtomicBool,
    inner: Mutex<Inner>,
    /// Whoever is kept may go.
    dismissed: Condvar,
}

struct Inner {
    /// When the count of rounds was looked at last, and what it was.
    looked: (Instant, u64),
    /// Those who are kept, and those on their way here.
    called: usize,
    kept: usize,
    /// Nobody is kept before this.
    rests_until: Option<Instant>,
}

impl fmt::Debug for Parking {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reserve")
            .field("kept", &self.inner.lock().kept)
            .finish_non_exhaustive()
    }
}

impl Inner {
    /// Whether nobody is kept at this time.
    fn rests(&self, now: Instant) -> bool {
        self.rests_until.is_some_and(|until| now < until)
    }
}

impl Parking {
    /// Of so many workers.
    pub fn new(workers: usize) -> Self {
        Self {
            others: workers.saturating_sub(1),
            parks: AtomicU64::new(0),
            rounds: AtomicU64::new(0),
            is_complete: AtomicBool::new(false),
            inner: Mutex::new(Inner {
                looked: (Instant::now(), 0),
                called: 0,
                kept: 0,
                rests_until: None,
            }),
            dismissed: Condvar::new(),
        }
    }

    /// A worker has run out of work.
    pub fn parked(&self) {
        self.parks.fetch_add(1, Ordering::Relaxed);
    }

    /// Whether one worker has everything.
    pub fn is_complete(&self) -> bool {
        self.is_complete.load(Ordering::Relaxed)
    }

    /// The one worker has done a round of the disk.
    pub fn count_round(&self) -> u64 {
        self.rounds.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// The disk thread has done a round. If that was one of many, workers are called here from `runtime`.
    pub fn round(self: &Arc<Self>, runtime: &Handle) {
        let rounds = self.count_round();
        if self.others == 0 || self.is_complete() {
            return;
        }
        let mut inner = self.inner.lock();
        let (since, before) = inner.looked;
        let now = Instant::now();
        if now.duration_since(since) > TICK {
            inner.looked = (now, rounds);
            return;
        }
        if rounds - before < BUSY || inner.called > 0 || inner.rests(now) {
            return;
        }
        inner.called = self.others;
        drop(inner);
        for _ in 0..self.others {
            let reserve = Arc::clone(self);
            runtime.spawn(async move {
                // The task that a worker has woken last is its own, and nobody else takes it. It runs before this goes on.
                tokio::task::yield_now().await;
                // That holds the worker: the runtime knows no other way to have fewer.
                reserve.keep();
            });
        }
    }

    /// The one worker is kept by the disk: whoever is here, or on his way, is needed now.
    pub fn dismiss(&self) {
        let mut inner = self.inner.lock();
        if inner.called > 0 {
            inner.rests_until = Some(Instant::now() + REST);
            self.dismissed.notify_all();
        }
    }

    /// Keeps the worker that calls this, until it is needed or little is written again. It looks on of itself, so that a runtime
    /// that ends need not know of it, and waits for a tick at most.
    fn keep(&self) {
        self.count(|inner| inner.kept += 1);
        let look = || {
            let parks = self.parks.load(Ordering::Relaxed);
            (parks, self.rounds.load(Ordering::Relaxed))
        };
        let (mut parks, mut rounds) = look();
        loop {
            let is_dismissed = self.wait();
            let now = look();
            // Whoever is left has not had a moment's rest.
            let is_needed = now.0 == parks;
            if is_dismissed || is_needed || now.1 - rounds < BUSY {
                return self.count(|inner| {
                    inner.kept -= 1;
                    inner.called -= 1;
                    if is_needed {
                        inner.rests_until = Some(Instant::now() + REST);
                    }
                });
            }
            (parks, rounds) = now;
        }
    }

    /// Waits for a tick, or until nobody is kept any longer; says whether it is so.
    fn wait(&self) -> bool {
        let mut inner = self.inner.lock();
        if !inner.rests(Instant::now()) {
            self.dismissed.wait_for(&mut inner, TICK);
        }
        inner.rests(Instant::now())
    }

    fn count(&self, change: impl FnOnce(&mut Inner)) {
        let mut inner = self.inner.lock();
        change(&mut inner);
        let is_complete = inner.kept == self.others;
        self.is_complete.store(is_complete, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use tokio::runtime::{Builder, Runtime};

    use super::*;

    fn two_workers() -> (Arc<Parking>, Runtime) {
        let reserve = Arc::new(Parking::new(2));
        let told = Arc::clone(&reserve);
        let runtime = Builder::new_multi_thread()
            .worker_threads(2)
            .enable_time()
            .global_queue_interval(1)
            .on_thread_park(move || told.parked())
            .build();
        (reserve, runtime.expect("a runtime"))
    }

    /// The disk thread goes on as it does when much is written, and each of its rounds gives a worker a moment's work.
    fn write_until(is_complete: bool, reserve: &Arc<Parking>, runtime: &Runtime) {
        while reserve.is_complete() != is_complete {
            reserve.round(runtime.handle());
            runtime.spawn(std::future::ready(()));
            thread::sleep(Duration::from_millis(1));
        }
    }

    #[test]
    fn one_worker_has_everything_while_much_is_written_and_no_longer() {
        let (reserve, runtime) = two_workers();
        write_until(true, &reserve, &runtime);
        while reserve.is_complete() {
            thread::yield_now();
        }
    }

    #[test]
    fn whoever_is_kept_while_the_one_worker_is_kept_by_the_disk_is_dismissed() {
        let (reserve, runtime) = two_workers();
        write_until(true, &reserve, &runtime);
        reserve.dismiss();
        // The disk goes on as fast, and the worker rests now and then: nothing else ends it.
        write_until(false, &reserve, &runtime);
    }

    /// The runtime gives nobody else what a worker has woken last.
    #[test]
    fn no_task_waits_behind_a_worker_that_is_kept() {
        for _ in 0..40 {
            let (reserve, runtime) = two_workers();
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
            write_until(true, &reserve, &runtime);
            let count = |step: &Arc<AtomicU64>| step.load(Ordering::Relaxed);
            let before: Vec<u64> = steps.iter().map(count).collect();
            let began = Instant::now();
            while steps
                .iter()
                .map(count)
                .zip(&before)
                .any(|(now, before)| now <= *before + 1)
            {
                reserve.round(runtime.handle());
                thread::sleep(Duration::from_millis(1));
                assert!(began.elapsed() < Duration::from_secs(2), "a task waits");
            }
        }
    }

    #[test]
    fn a_worker_that_has_no_rest_is_helped() {
        let (reserve, runtime) = two_workers();
        write_until(true, &reserve, &runtime);
        let kept = Arc::clone(&reserve);
        let busy = runtime.spawn(async move {
            while kept.is_complete() {
                std::hint::spin_loop();
            }
        });
        write_until(false, &reserve, &runtime);
        runtime.block_on(busy).expect("ends");
    }
}
