// SPDX-License-Identifier: Apache-2.0
//! Who carries the disk's requests out, when, and with how much.
//!
//! The disk lies on a desk, beside what waits for it. Whoever takes requests takes all of them and the disk with them,
//! answers before putting it back, and then sees to what has come meanwhile. So requests are carried out and answered
//! in order, and none is left lying.
//!
//! *In a calm* (the last syncs were demanded by one only, for a few messages at most, and fast) it is the worker that
//! ran the turn: no thread has to be woken between a message and its receipt, which would take longer than the sync
//! does. Its sockets wait meanwhile; if that takes unexpectedly long, the disk thread, which then looks on, has another
//! worker see to them.
//!
//! *While one worker has everything* (much is written, and the [`Parking`] keeps the others) it is that worker too, but
//! only in a lull: when it has seen to all its sockets. So a sync is shared by whatever they bring, and no thread is woken
//! for it that would take turns with the worker.
//!
//! *Otherwise* it is the disk thread. A sync starts at once when nobody else is expected. Where the last one found a
//! crowd, it waits for as many batches that demand a sync as came last time, at most half as long as a sync takes and
//! never longer than `journal-buffer-timeout`: messages per sync decide the bill, because a sync costs the same
//! whatever its size up to some 100 KiB. Batches that demand none are written at once: nobody waits for the disk's word
//! on them.

use std::any::Any;
use std::fmt;
use std::io;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use hind_engine::storage::request::{Completion, Request};
use parking_lot::{Condvar, Mutex, MutexGuard};

use super::bulk::BulkQueue;
use super::pace::Pace;
use crate::disk::parking::Parking;

/// Carries out all requests of a list, in order, and returns the answers.
pub type Executor = Box<dyn FnMut(&mut Vec<Request>) -> Vec<Completion> + Send>;

/// How long a worker may be away with the disk before another one is woken to see to its sockets; at most twice this.
const ABSENCE: Duration = Duration::from_millis(10);

/// The way from the turn to the disk.
///
/// *Invariants*: requests are carried out, and answered, in the order in which they were queued; when requests wait,
/// then somebody has the disk and will look again, or whoever queued them is about to call [`DiskQueue::serve`], or has been
/// told to call [`DiskQueue::serve_in_lull`], or the disk thread is awake or waits for company until a certain time.
#[derive(Debug)]
pub struct DiskQueue {
    inner: Mutex<Inner>,
    called: Condvar,
    /// Where what is not the journal's goes.
    bulk: Arc<BulkQueue>,
    /// Knows whether one worker has everything.
    reserve: Arc<Parking>,
}

/// What is left to do for whoever has called [`DiskQueue::serve`].
#[must_use]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Left {
    Nothing,
    /// [`DiskQueue::serve_in_lull`], once the worker has seen to its sockets.
    Lull,
}

struct Inner {
    requests: Vec<Request>,
    /// How many of them demand a sync.
    demanding: usize,
    /// Away while somebody carries out requests with it, and when the disk thread has ended.
    disk: Option<Executor>,
    /// When it was taken, if somebody carries out requests.
    taken: Option<Instant>,
    /// How often workers have taken the disk.
    helped: u64,
    pace: Pace,
    sleeper: Sleeper,
    closed: bool,
    /// Carrying out requests panicked: nothing is carried out any more.
    broken: bool,
}

/// What the disk thread sleeps for.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Sleeper {
    /// It is awake.
    #[default]
    None,
    /// Anything: workers have not taken the disk for a while.
    Anything,
    /// A call, looking on meanwhile how workers fare with the disk.
    Call,
    /// So many requests that demand a sync.
    Crowd(usize),
}

/// The disk, and what is to be done with it.
struct Taken {
    disk: Executor,
    requests: Vec<Request>,
    demanding: usize,
}

impl fmt::Debug for Inner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Desk")
            .field("waiting", &self.requests.len())
            .field("away", &self.disk.is_none())
            .field("pace", &self.pace)
            .field("sleeper", &self.sleeper)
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

fn demands_sync(request: &Request) -> bool {
    matches!(request, Request::Batch(batch) if batch.sync)
}

/// Whether carrying it out is a write and at most one sync: not the first write of a segment, which creates a file.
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
    /// Whether what waits is little enough for a worker, and the times are calm. A worker that is `awaited` by tasks it
    /// has woken itself does not sync.
    fn suits_worker(&self, awaited: bool) -> bool {
        const FEW: usize = 4;
        self.pace.is_calm()
            && self.demanding <= usize::from(!awaited)
            && self.requests.len() <= FEW
            && self.requests.iter().all(is_plain)
            && is_light(&self.requests)
            && !self.closed
    }

    /// Whether what waits can be left to the only worker there is, because it will not be kept for long.
    fn suits_lull(&self) -> bool {
        self.pace.is_fast()
            && self.disk.is_some()
            && !self.requests.is_empty()
            && self.requests.iter().all(is_plain)
            && !self.closed
    }

    fn take(&mut self) -> Option<Taken> {
        if self.requests.is_empty() {
            return None;
        }
        let disk = self.disk.take()?;
        self.taken = Some(Instant::now());
        Some(Taken {
            disk,
            requests: std::mem::take(&mut self.requests),
            demanding: std::mem::take(&mut self.demanding),
        })
    }
}

impl DiskQueue {
    /// A queue whose disk thread never waits longer than `longest_wait` for company. In a calm workers carry out what is
    /// likely to take less than `fast`, most often [`Pace::FAST`]; zero if there is no other worker to see to the sockets.
    pub fn new(longest_wait: Duration, fast: Duration) -> Self {
        Self {
            inner: Mutex::new(Inner {
                requests: Vec::new(),
                demanding: 0,
                disk: None,
                taken: None,
                helped: 0,
                pace: Pace::new(longest_wait, fast),
                sleeper: Sleeper::None,
                closed: false,
                broken: false,
            }),
            called: Condvar::new(),
            bulk: Arc::default(),
            reserve: Arc::new(Parking::new(1)),
        }
    }

    /// The same, leaving pages and large messages to `bulk`.
    #[must_use]
    pub fn beside(self, bulk: Arc<BulkQueue>) -> Self {
        Self { bulk, ..self }
    }

    /// The same, for the workers that `reserve` knows.
    #[must_use]
    pub fn served_by(self, reserve: Arc<Parking>) -> Self {
        Self { reserve, ..self }
    }

    /// Queues requests, in order. [`DiskQueue::serve`] must follow.
    pub fn push(&self, requests: &mut Vec<Request>) {
        self.bulk.take_from(requests);
        let mut inner = self.inner.lock();
        inner.demanding += requests.iter().filter(|it| demands_sync(it)).count();
        inner.requests.append(requests);
    }

    /// Sees to it that what is queued is carried out: here and now, giving `answer` the completions, or by the disk
    /// thread, or in a lull. A worker that is `awaited` by tasks it has woken itself does not sync.
    pub fn serve(&self, awaited: bool, mut answer: impl FnMut(Vec<Completion>)) -> Left {
        let mut inner = self.inner.lock();
        while inner.suits_worker(awaited)
            && let Some(taken) = inner.take()
        {
            inner = self.help(inner, taken, &mut answer);
        }
        if self.reserve.is_complete() && inner.suits_lull() {
            return Left::Lull;
        }
        self.call(&mut inner);
        Left::Nothing
    }

    /// Carries out what is queued, here and now, unless somebody else does.
    pub fn serve_in_lull(&self, mut answer: impl FnMut(Vec<Completion>)) {
        let mut inner = self.inner.lock();
        if let Some(taken) = inner.take() {
            self.reserve.count_round();
            inner = self.help(inner, taken, &mut answer);
        }
        self.call(&mut inner);
    }

    /// For how long somebody has been carrying out what is carried out now.
    pub fn busy_for(&self) -> Option<Duration> {
        self.inner.lock().taken.map(|taken| taken.elapsed())
    }

    /// Ends the disk thread once everything queued is done.
    pub fn close(&self) {
        self.inner.lock().closed = true;
        self.called.notify_all();
    }

    /// Has the disk thread see to what waits, if it does not anyway.
    fn call(&self, inner: &mut Inner) {
        let due = match inner.sleeper {
            Sleeper::None => false,
            Sleeper::Crowd(crowd) => inner.demanding >= crowd,
            // While the disk is away, whoever has it looks again.
            Sleeper::Anything | Sleeper::Call => {
                inner.disk.is_some() && (!inner.requests.is_empty() || inner.closed) || inner.broken
            }
        };
        if due {
            self.wake(inner);
        }
    }

    fn wake(&self, inner: &mut Inner) {
        inner.sleeper = Sleeper::None;
        self.called.notify_one();
    }

    /// A worker carries out what it has taken, and the disk thread looks on.
    fn help<'a>(
        &'a self,
        mut inner: MutexGuard<'a, Inner>,
        taken: Taken,
        answer: &mut impl FnMut(Vec<Completion>),
    ) -> MutexGuard<'a, Inner> {
        inner.helped += 1;
        if inner.sleeper == Sleeper::Anything {
            self.wake(&mut inner);
        }
        drop(inner);
        self.carry_out(taken, answer)
    }

    /// Carries out, answers, puts the disk back; in this order.
    fn carry_out(
        &self,
        mut taken: Taken,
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
        let waiting = inner.demanding;
        inner.pace.learn(taken.demanding, waiting, took);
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

    /// Waits until there is something for the disk thread, then for company as the pace advises, and takes everything.
    /// `None` when closed and done.
    fn take(&self, look_on: &mut LookOn) -> Option<Taken> {
        let mut inner = self.inner.lock();
        loop {
            if inner.broken {
                return None;
            }
            if inner.disk.is_some() && !inner.requests.is_empty() {
                self.await_company(&mut inner);
                // Nobody else takes the disk when a crowd is expected, nor without one while this thread is awake.
                if let Some(taken) = inner.take() {
                    return Some(taken);
                }
            } else if inner.closed && inner.disk.is_some() {
                inner.disk = None;
                return None;
            } else {
                look_on.sleep(self, &mut inner);
            }
        }
    }

    fn await_company(&self, inner: &mut MutexGuard<'_, Inner>) {
        if let Some((crowd, patience)) = inner.pace.advice()
            && (1..crowd).contains(&inner.demanding)
            && !inner.closed
        {
            inner.sleeper = Sleeper::Crowd(crowd);
            self.called.wait_for(inner, patience);
            inner.sleeper = Sleeper::None;
        }
    }
}

/// The disk thread, looking on while workers have the disk.
struct LookOn {
    /// How often workers had taken the disk when it looked last.
    seen: u64,
    /// Has another worker see to the sockets.
    relieve: Box<dyn Fn() + Send>,
}

impl LookOn {
    /// Sleeps until called, or for a while when workers have been at the disk since it last looked.
    fn sleep(&mut self, queue: &DiskQueue, inner: &mut MutexGuard<'_, Inner>) {
        if inner.disk.is_some() && inner.helped == self.seen {
            inner.sleeper = Sleeper::Anything;
            queue.called.wait(inner);
        } else {
            self.seen = inner.helped;
            inner.sleeper = Sleeper::Call;
            let slept = queue.called.wait_for(inner, ABSENCE);
            if slept.timed_out() && inner.disk.is_none() && inner.helped == self.seen {
                MutexGuard::unlocked(inner, || (self.relieve)());
            }
        }
        inner.sleeper = Sleeper::None;
    }
}

/// Starts the disk thread. `answer` is given the completions of each of its rounds and may take its time: what queues
/// meanwhile shares the next sync. `relieve` has another worker see to the sockets of one that is kept by the disk.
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
            let mut look_on = LookOn {
                seen: 0,
                relieve: Box::new(relieve),
            };
            while let Some(taken) = queue.take(&mut look_on) {
                drop(queue.carry_out(taken, &mut answer));
            }
        })
}
