// SPDX-License-Identifier: Apache-2.0
//! Group commit: which thread executes the journal's requests, when, and how many share a sync.
//!
//! The disk and its queue are behind one lock. A thread takes the disk together with all queued requests, reports their
//! completions, puts the disk back, and checks the queue again. So requests are executed and completed in order, and none
//! is left behind.
//!
//! *Under light load* (the last syncs were fast, and each had one small request) the worker that ran the turn executes
//! them. Waking a thread between a message and its receipt would take longer than the sync. The worker's sockets wait
//! meanwhile; if the sync is unexpectedly slow, the disk thread wakes another worker for them.
//!
//! *While one worker is active* (the write load is high, and [`Parking`] holds the others) that worker executes them too,
//! but in an *idle flush*: after it has served all its sockets. All their messages then share a sync, and no thread is
//! woken that would compete with the worker.
//!
//! *Otherwise* the disk thread executes them. With a single writer, a sync starts at once. If the last sync had several
//! requests, it waits for as many again: at most half as long as a sync takes, and never longer than
//! `journal-buffer-timeout`. A sync costs the same up to some 100 KiB, so messages per sync determine the cost. Batches
//! that need no sync are written at once.

use std::any::Any;
use std::fmt;
use std::io;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use hind_engine::journal::request::{Completion, Request};
use hind_system::latencies::Latencies;
use parking_lot::{Condvar, Mutex, MutexGuard};
use tokio::runtime::Handle;

use super::bulk::BulkQueue;
use super::pace::Pace;
use super::parking::Parking;

#[doc(hidden)]
pub use crate::compat::group_commit::*;

/// Executes all requests of a list, in order, and returns the completions.
pub type Executor = Box<dyn FnMut(&mut Vec<Request>) -> Vec<Completion> + Send>;

/// After this many turns without a disk request, each further one counts as a round for [`Parking`].
const DISKLESS_TURNS: u64 = 256;
/// How long a worker may be blocked by the disk before another one is woken for its sockets; at most twice this.
const WORKER_STALL: Duration = Duration::from_millis(10);

/// The queue of requests from the turn to the journal's disk.
///
/// *Invariants*: requests are executed and completed in the order in which they were queued. While requests wait, a thread
/// has the disk and will check again, or the thread that queued them is about to call [`DiskQueue::serve`] or
/// [`DiskQueue::flush_idle`], or the disk thread is awake or in a timed wait for more requests.
#[derive(Debug)]
pub struct DiskQueue {
    inner: Mutex<Inner>,
    called: Condvar,
    /// Takes the requests about pages and large messages.
    bulk: Arc<BulkQueue>,
    parking: Arc<Parking>,
}

/// What the caller of [`DiskQueue::serve`] still has to do.
#[must_use]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FollowUp {
    /// The requests are done, or another thread will execute them.
    Nothing,
    /// Call [`DiskQueue::flush_idle`] once the worker has served its sockets.
    Lull,
}

struct Inner {
    requests: Vec<Request>,
    /// How many of them need a sync.
    sync_requests: usize,
    /// `None` while a thread executes requests, and after the disk thread has ended.
    disk: Option<Executor>,
    /// When the running round began.
    taken: Option<Instant>,
    /// Turns since the last one that had requests.
    turns_without_requests: u64,
    /// How often workers have taken the disk.
    worker_rounds: u64,
    pace: Pace,
    /// The durations of the rounds that had a sync.
    syncs: Latencies,
    wait: Wait,
    closed: bool,
    /// A round panicked, so no more requests are executed.
    broken: bool,
}

/// What the disk thread sleeps for.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Wait {
    /// It is awake.
    #[default]
    None,
    /// Any request: no worker has taken the disk for a while.
    Anything,
    /// A wake-up, with a timeout to check for a worker that is blocked by the disk.
    Monitoring,
    /// This many requests that need a sync.
    Group(usize),
}

/// The disk and the requests of one round.
struct Round {
    disk: Executor,
    requests: Vec<Request>,
    sync_requests: usize,
}

impl fmt::Debug for Inner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Inner")
            .field("waiting", &self.requests.len())
            .field("busy", &self.disk.is_none())
            .field("pace", &self.pace)
            .field("wait", &self.wait)
            .finish_non_exhaustive()
    }
}

fn panicked(payload: &(dyn Any + Send)) -> Completion {
    let owned = payload.downcast_ref::<String>().map(String::as_str);
    let message = owned.or(payload.downcast_ref::<&str>().copied());
    Completion::Failed(format!(
        "internal error: a journal operation panicked: {}",
        message.unwrap_or("no message")
    ))
}

fn needs_sync(request: &Request) -> bool {
    matches!(request, Request::Batch(batch) if batch.sync)
}

/// Whether it needs only a write and at most one sync. The first write of a segment also creates a file.
fn is_plain(request: &Request) -> bool {
    matches!(request, Request::Batch(batch) if batch.writes.iter().all(|write| write.offset > 0))
}

/// Whether it is a few messages at most. A client that sends more at once does not wait for each, and is better read
/// while the disk thread writes.
fn is_light(requests: &[Request]) -> bool {
    const LIGHT: u64 = 4 * 1024;
    let size = |request: &Request| match request {
        Request::Batch(batch) => batch.writes.iter().map(|write| write.len()).sum(),
        _ => 0,
    };
    requests.iter().map(size).sum::<u64>() <= LIGHT
}

impl Inner {
    /// Whether the load is light and the queue short enough for a worker. A worker that is `awaited` by tasks it has woken
    /// does not sync.
    fn suits_worker(&self, awaited: bool) -> bool {
        const FEW: usize = 4;
        self.pace.is_calm()
            && self.sync_requests <= usize::from(!awaited)
            && self.requests.len() <= FEW
            && self.requests.iter().all(is_plain)
            && is_light(&self.requests)
            && !self.closed
    }

    /// Whether the only active worker can execute the queue without being blocked for long.
    #[inline]
    fn suits_idle_flush(&self) -> bool {
        self.pace.is_fast()
            && self.disk.is_some()
            && !self.requests.is_empty()
            && self.requests.iter().all(is_plain)
            && !self.closed
    }

    fn take(&mut self) -> Option<Round> {
        if self.requests.is_empty() {
            return None;
        }
        let disk = self.disk.take()?;
        self.taken = Some(Instant::now());
        Some(Round {
            disk,
            requests: std::mem::take(&mut self.requests),
            sync_requests: std::mem::take(&mut self.sync_requests),
        })
    }
}

impl DiskQueue {
    /// A queue whose disk thread waits at most `longest_wait` for more requests. Under light load, workers execute what is
    /// likely to take less than `fast`: usually [`Pace::FAST`], or zero if there is only one worker.
    pub fn new(longest_wait: Duration, fast: Duration) -> Self {
        Self {
            inner: Mutex::new(Inner {
                requests: Vec::new(),
                sync_requests: 0,
                disk: None,
                taken: None,
                worker_rounds: 0,
                turns_without_requests: 0,
                pace: Pace::new(longest_wait, fast),
                syncs: Latencies::default(),
                wait: Wait::None,
                closed: false,
                broken: false,
            }),
            called: Condvar::new(),
            bulk: Arc::default(),
            parking: Arc::new(Parking::new(1)),
        }
    }

    /// Passes requests about pages and large messages on to `bulk`.
    #[must_use]
    pub fn beside(self, bulk: Arc<BulkQueue>) -> Self {
        Self { bulk, ..self }
    }

    /// Enables idle flushes while `parking` holds all workers but one.
    #[must_use]
    pub fn served_by(self, parking: Arc<Parking>) -> Self {
        Self { parking, ..self }
    }

    /// See [`Parking::dismiss`].
    #[doc(hidden)]
    pub fn release_workers(&self) {
        self.parking.dismiss();
    }

    /// Queues requests, in order. [`DiskQueue::serve`] must follow.
    pub fn push(&self, requests: &mut Vec<Request>) {
        self.bulk.take_from(requests);
        let mut inner = self.inner.lock();
        inner.sync_requests += requests.iter().filter(|it| needs_sync(it)).count();
        inner.requests.append(requests);
        inner.turns_without_requests = 0;
    }

    /// Has the queued requests executed: on this thread, which passes the completions to `answer`, by the disk thread, or
    /// in an idle flush. A worker that is `awaited` by tasks it has woken does not sync.
    pub fn serve(&self, awaited: bool, mut answer: impl FnMut(Vec<Completion>)) -> FollowUp {
        let mut inner = self.inner.lock();
        inner.turns_without_requests += 1;
        if inner.turns_without_requests > DISKLESS_TURNS
            && let Ok(runtime) = Handle::try_current()
        {
            // Non-persistent traffic is cheaper on one worker, too.
            self.parking.round(&runtime);
        }
        while inner.suits_worker(awaited)
            && let Some(taken) = inner.take()
        {
            inner = self.execute_on_worker(inner, taken, &mut answer);
        }
        if self.parking.is_complete() && inner.suits_idle_flush() {
            return FollowUp::Lull;
        }
        self.wake_if_due(&mut inner);
        FollowUp::Nothing
    }

    /// The idle flush: executes the queued requests on this thread, unless another one has the disk.
    pub fn flush_idle(&self, mut answer: impl FnMut(Vec<Completion>)) {
        let mut inner = self.inner.lock();
        if let Some(taken) = inner.take() {
            self.parking.count_round();
            inner = self.execute_on_worker(inner, taken, &mut answer);
        }
        self.wake_if_due(&mut inner);
    }

    /// How long the running round has taken so far.
    pub fn busy_for(&self) -> Option<Duration> {
        self.inner.lock().taken.map(|taken| taken.elapsed())
    }

    /// The durations of the rounds that had a sync.
    #[doc(hidden)]
    pub fn syncs(&self) -> Latencies {
        self.inner.lock().syncs
    }

    /// Ends the disk thread once everything queued is done.
    pub fn close(&self) {
        self.inner.lock().closed = true;
        self.called.notify_all();
    }

    /// Wakes the disk thread if it has work and is asleep.
    #[inline]
    fn wake_if_due(&self, inner: &mut Inner) {
        let due = match inner.wait {
            Wait::None => false,
            Wait::Group(size) => inner.sync_requests >= size,
            // The thread that has the disk checks the queue again.
            Wait::Anything | Wait::Monitoring => {
                inner.disk.is_some() && (!inner.requests.is_empty() || inner.closed) || inner.broken
            }
        };
        if due {
            self.wake(inner);
        }
    }

    fn wake(&self, inner: &mut Inner) {
        inner.wait = Wait::None;
        self.called.notify_one();
    }

    /// Runs a round on a worker, with the disk thread monitoring it.
    fn execute_on_worker<'a>(
        &'a self,
        mut inner: MutexGuard<'a, Inner>,
        taken: Round,
        answer: &mut impl FnMut(Vec<Completion>),
    ) -> MutexGuard<'a, Inner> {
        inner.worker_rounds += 1;
        if inner.wait == Wait::Anything {
            self.wake(&mut inner);
        }
        drop(inner);
        self.execute(taken, answer)
    }

    /// Executes the requests, reports the completions, and only then puts the disk back.
    fn execute(
        &self,
        mut taken: Round,
        answer: &mut impl FnMut(Vec<Completion>),
    ) -> MutexGuard<'_, Inner> {
        let light = is_light(&taken.requests);
        let began = Instant::now();
        let round = AssertUnwindSafe(|| (taken.disk)(&mut taken.requests));
        let done = panic::catch_unwind(round);
        let took = began.elapsed();
        let broken = done.is_err();
        let completions = done.unwrap_or_else(|panic| vec![panicked(&*panic)]);
        if !completions.is_empty() {
            answer(completions);
        }
        let mut inner = self.inner.lock();
        let waiting = inner.sync_requests;
        inner.pace.learn(taken.sync_requests, waiting, took);
        if taken.sync_requests > 0 {
            inner.syncs.record(took);
        }
        if !light {
            inner.pace.disturb();
        }
        inner.broken = broken;
        inner.taken = None;
        inner.disk = (!broken).then_some(taken.disk);
        // The list is kept for its memory.
        if inner.requests.is_empty() && !broken {
            inner.requests = taken.requests;
        }
        inner
    }

    /// Waits for requests, then for more as [`Pace`] advises, and takes them all. `None` when closed and done.
    fn take(&self, monitor: &mut WorkerMonitor) -> Option<Round> {
        let mut inner = self.inner.lock();
        loop {
            if inner.broken {
                return None;
            }
            if inner.disk.is_some() && !inner.requests.is_empty() {
                self.await_group(&mut inner);
                // Workers take the disk neither while a group is awaited, nor while this thread is awake.
                if let Some(taken) = inner.take() {
                    return Some(taken);
                }
            } else if inner.closed && inner.disk.is_some() {
                inner.disk = None;
                return None;
            } else {
                monitor.sleep(self, &mut inner);
            }
        }
    }

    fn await_group(&self, inner: &mut MutexGuard<'_, Inner>) {
        if let Some((size, timeout)) = inner.pace.advice()
            && (1..size).contains(&inner.sync_requests)
            && !inner.closed
        {
            inner.wait = Wait::Group(size);
            self.called.wait_for(inner, timeout);
            inner.wait = Wait::None;
        }
    }
}

/// The disk thread's check for a worker that is blocked by the disk.
struct WorkerMonitor {
    /// The value of `worker_rounds` at the last check.
    seen: u64,
    /// Wakes another worker for the sockets.
    relieve: Box<dyn Fn() + Send>,
}

impl WorkerMonitor {
    /// Sleeps until woken; with a timeout if workers have used the disk since the last check.
    fn sleep(&mut self, queue: &DiskQueue, inner: &mut MutexGuard<'_, Inner>) {
        if inner.disk.is_some() && inner.worker_rounds == self.seen {
            inner.wait = Wait::Anything;
            queue.called.wait(inner);
        } else {
            self.seen = inner.worker_rounds;
            inner.wait = Wait::Monitoring;
            let slept = queue.called.wait_for(inner, WORKER_STALL);
            if slept.timed_out() && inner.disk.is_none() && inner.worker_rounds == self.seen {
                MutexGuard::unlocked(inner, || (self.relieve)());
            }
        }
        inner.wait = Wait::None;
    }
}

/// Starts the disk thread. `answer` gets the completions of each round and may take its time: requests that arrive
/// meanwhile share the next sync. `relieve` wakes another worker for the sockets of one that is blocked by the disk.
///
/// # Errors
/// The thread cannot be started.
pub fn start(
    disk: Executor,
    queue: Arc<DiskQueue>,
    mut answer: impl FnMut(Vec<Completion>) + Send + 'static,
    relieve: impl Fn() + Send + 'static,
) -> io::Result<JoinHandle<()>> {
    queue.inner.lock().disk = Some(disk);
    thread::Builder::new()
        .name("hind-disk".to_owned())
        .stack_size(512 * 1024)
        .spawn(move || {
            let mut monitor = WorkerMonitor {
                seen: 0,
                relieve: Box::new(relieve),
            };
            while let Some(taken) = queue.take(&mut monitor) {
                drop(queue.execute(taken, &mut answer));
            }
        })
}
