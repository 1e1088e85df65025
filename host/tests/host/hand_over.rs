// SPDX-License-Identifier: Apache-2.0
//! Which thread executes the journal's requests: the worker that queued them, or the disk thread.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc;
use std::thread::{self, JoinHandle, ThreadId};
use std::time::Duration;

use bytes::Bytes;
use hind_acceptors::disk::group_commit::{self, DiskQueue, FollowUp};
use hind_acceptors::disk::pace::Pace;
use hind_acceptors::disk::parking::Parking;
use hind_engine::journal::Position;
use hind_engine::journal::request::{Batch, Completion, Request, Segment, Write};
use parking_lot::Mutex;
use tokio::runtime::{Builder, Runtime};

/// Tells the fake disk what to do beside answering.
type Script = Box<dyn FnMut(&[Request]) + Send>;

/// A queue over a fake disk.
struct Rig {
    queue: Arc<DiskQueue>,
    thread: Option<JoinHandle<()>>,
    /// The completed positions, each with the thread that executed it.
    answered: Arc<Mutex<Vec<(u64, ThreadId)>>>,
    failures: Arc<AtomicU64>,
    reliefs: mpsc::Receiver<()>,
    last: u64,
}

/// Longer than anything here lasts, however busy the machine is.
const TIMEOUT: Duration = Duration::from_secs(60);

impl Rig {
    fn new(fast: Duration, script: Script) -> Self {
        Self::over(DiskQueue::new(Duration::ZERO, fast), script)
    }

    fn over(queue: DiskQueue, mut script: Script) -> Self {
        let queue = Arc::new(queue);
        let answered: Arc<Mutex<Vec<_>>> = Arc::default();
        let failures: Arc<AtomicU64> = Arc::default();
        let (relieve, reliefs) = mpsc::channel();
        let disk = Box::new(move |requests: &mut Vec<Request>| {
            script(requests);
            let end = requests.drain(..).filter_map(|request| match request {
                Request::Batch(batch) => Some(Completion::Stored(batch.end)),
                _ => None,
            });
            end.collect()
        });
        let thread = group_commit::start(
            disk,
            Arc::clone(&queue),
            note(&answered, &failures),
            move || relieve.send(()).unwrap_or_default(),
        );
        Self {
            queue,
            thread: Some(thread.expect("a thread")),
            answered,
            failures,
            reliefs,
            last: 0,
        }
    }

    /// Queues what ends at the next position, and serves. Returns that position.
    fn serve(&mut self, awaited: bool, request: impl FnOnce(Position) -> Request) -> u64 {
        assert_eq!(self.try_serve(awaited, request), FollowUp::Nothing);
        self.last
    }

    fn try_serve(&mut self, awaited: bool, request: impl FnOnce(Position) -> Request) -> FollowUp {
        self.last += 1;
        self.queue.push(&mut vec![request(Position(self.last))]);
        let answer = note(&self.answered, &self.failures);
        self.queue.serve(awaited, answer)
    }

    fn flush_idle(&self) {
        let answer = note(&self.answered, &self.failures);
        self.queue.flush_idle(answer);
    }

    /// Commits until a batch is left for an idle flush.
    fn commit_until_idle_flush(&mut self) -> u64 {
        while self.try_serve(true, plain) != FollowUp::Lull {
            thread::sleep(Duration::from_micros(200));
        }
        self.last
    }

    fn commit(&mut self) -> u64 {
        self.serve(false, plain)
    }

    /// Waits until the batch that ends at `position` is executed, and returns whether this thread did it.
    fn ran_here(&self, position: u64) -> bool {
        loop {
            let by = |(end, by): &(u64, ThreadId)| (*end == position).then_some(*by);
            let by = self.answered.lock().iter().find_map(by);
            match by {
                Some(by) => return by == thread::current().id(),
                None => thread::yield_now(),
            }
        }
    }

    /// Commits one at a time until this thread carries them out.
    fn reach_light_load(&mut self) -> u64 {
        let mut rounds = 0;
        loop {
            rounds += 1;
            let position = self.commit();
            if self.ran_here(position) {
                return rounds;
            }
            // The disk thread answers before it puts the disk back.
            thread::sleep(Duration::from_micros(200));
        }
    }
}

impl Drop for Rig {
    fn drop(&mut self) {
        self.queue.close();
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            assert!(thread::panicking(), "the disk thread panicked");
        }
    }
}

fn note(
    answered: &Arc<Mutex<Vec<(u64, ThreadId)>>>,
    failures: &Arc<AtomicU64>,
) -> impl FnMut(Vec<Completion>) + Send + 'static {
    let (answered, failures) = (Arc::clone(answered), Arc::clone(failures));
    move |completions| {
        for completion in completions {
            match completion {
                Completion::Stored(Position(end)) => {
                    answered.lock().push((end, thread::current().id()));
                }
                Completion::Failed(_) => drop(failures.fetch_add(1, Ordering::SeqCst)),
                other => panic!("unexpected {other:?}"),
            }
        }
    }
}

fn batch(end: Position, sync: bool, offset: u64, size: usize) -> Request {
    Request::Batch(Batch {
        writes: vec![Write {
            segment: Segment(1),
            offset,
            pieces: vec![Bytes::from(vec![0; size])],
        }],
        sync,
        end,
    })
}

fn plain(end: Position) -> Request {
    batch(end, true, 4096, 1024)
}

fn fast() -> Script {
    Box::new(|_| {})
}

/// Two workers under write load, of which one is parked.
struct OneWorker {
    parking: Arc<Parking>,
    over: Arc<AtomicBool>,
    writing: Option<JoinHandle<Runtime>>,
}

impl OneWorker {
    fn new() -> Self {
        let parking = Arc::new(Parking::new(2));
        let over = Arc::new(AtomicBool::new(false));
        let runtime = Builder::new_multi_thread().worker_threads(1).build();
        let runtime = runtime.expect("a runtime");
        let (shared, until) = (Arc::clone(&parking), Arc::clone(&over));
        let writing = thread::spawn(move || {
            while !until.load(Ordering::Relaxed) {
                shared.parked();
                shared.round(runtime.handle());
                thread::sleep(Duration::from_millis(1));
            }
            runtime
        });
        while !parking.is_complete() {
            thread::yield_now();
        }
        Self {
            parking,
            over,
            writing: Some(writing),
        }
    }

    fn rig(&self, fast: Duration, script: Script) -> Rig {
        let queue = DiskQueue::new(Duration::ZERO, fast).served_by(Arc::clone(&self.parking));
        Rig::over(queue, script)
    }
}

impl Drop for OneWorker {
    fn drop(&mut self) {
        self.over.store(true, Ordering::Relaxed);
        drop(self.writing.take().map(JoinHandle::join));
    }
}

#[test]
fn light_load_begins_after_some_fast_lone_syncs_and_ends_with_a_slow_or_shared_one() {
    let mut pace = Pace::new(Duration::ZERO, Pace::FAST);
    let reach_light_load = |pace: &mut Pace| {
        for _ in 0..Pace::CALM_AFTER {
            assert!(!pace.is_calm());
            pace.learn(1, 0, Duration::from_micros(80));
        }
        assert!(pace.is_calm());
    };
    reach_light_load(&mut pace);
    pace.learn(0, 5, Duration::from_secs(1));
    assert!(pace.is_calm(), "a round without a sync teaches nothing");
    pace.learn(1, 0, Pace::FAST);
    reach_light_load(&mut pace);
    pace.learn(1, 1, Duration::from_micros(80));
    reach_light_load(&mut pace);
    pace.learn(2, 0, Duration::from_micros(80));
    reach_light_load(&mut pace);
    pace.disturb();
    reach_light_load(&mut pace);
}

#[test]
fn under_light_load_the_worker_executes_its_own_requests() {
    let mut rig = Rig::new(TIMEOUT, fast());
    assert!(rig.reach_light_load() > u64::from(Pace::CALM_AFTER));
}

#[test]
fn with_a_single_worker_the_disk_thread_executes_every_request() {
    let mut rig = Rig::new(Duration::ZERO, fast());
    for _ in 0..50 {
        let position = rig.commit();
        assert!(!rig.ran_here(position));
    }
}

#[test]
fn an_idle_flush_executes_all_queued_requests_in_one_round() {
    let rounds: Arc<Mutex<Vec<usize>>> = Arc::default();
    let counted = Arc::clone(&rounds);
    let workers = OneWorker::new();
    let script = move |requests: &[Request]| counted.lock().push(requests.len());
    let mut rig = workers.rig(TIMEOUT, Box::new(script));
    loop {
        let first = rig.commit_until_idle_flush();
        rig.last += 1;
        rig.queue.push(&mut vec![plain(Position(rig.last))]);
        rig.flush_idle();
        // The disk thread wakes every 10 ms, and may have been first.
        if rig.ran_here(first) && rig.ran_here(first + 1) {
            break;
        }
    }
    assert!(rounds.lock().last().is_some_and(|requests| *requests > 1));
}

#[test]
fn a_slow_disk_is_not_left_to_the_only_worker() {
    let workers = OneWorker::new();
    let slow = Duration::from_millis(2);
    let mut rig = workers.rig(slow / 2, Box::new(move |_| thread::sleep(slow)));
    if rig.try_serve(true, plain) == FollowUp::Lull {
        rig.flush_idle();
    }
    for _ in 0..50 {
        rig.ran_here(rig.last);
        let position = rig.serve(true, plain);
        assert!(!rig.ran_here(position));
    }
}

#[test]
fn closing_does_not_wait_for_an_idle_flush() {
    let workers = OneWorker::new();
    let mut rig = workers.rig(TIMEOUT, fast());
    let position = rig.commit_until_idle_flush();
    rig.queue.close();
    assert!(!rig.ran_here(position));
}

#[test]
fn a_slow_kind_of_request_goes_to_the_disk_thread_even_under_light_load() {
    let slow: [fn(Position) -> Request; 3] = [
        |end| batch(end, true, 0, 1024),
        |end| batch(end, true, 4096, 64 * 1024),
        |end| batch(end, false, 0, 1024),
    ];
    for request in slow {
        let mut rig = Rig::new(TIMEOUT, fast());
        rig.reach_light_load();
        let position = rig.serve(false, request);
        assert!(!rig.ran_here(position));
    }
    let mut rig = Rig::new(TIMEOUT, fast());
    rig.reach_light_load();
    // What comes after a request that is not a batch waits with it.
    rig.queue.push(&mut vec![Request::Release(Segment(0))]);
    let position = rig.commit();
    assert!(!rig.ran_here(position));
}

#[test]
fn a_large_batch_ends_light_load() {
    let mut rig = Rig::new(TIMEOUT, fast());
    rig.reach_light_load();
    let position = rig.serve(false, |end| batch(end, true, 4096, 64 * 1024));
    assert!(!rig.ran_here(position));
    assert!(rig.reach_light_load() > u64::from(Pace::CALM_AFTER));
}

#[test]
fn a_worker_that_tasks_wait_for_writes_but_does_not_sync() {
    let mut rig = Rig::new(TIMEOUT, fast());
    rig.reach_light_load();
    let position = rig.serve(true, |end| batch(end, false, 4096, 1024));
    assert!(rig.ran_here(position));
    let position = rig.serve(true, plain);
    assert!(!rig.ran_here(position));
}

#[test]
fn after_one_slow_sync_the_worker_leaves_the_disk_alone() {
    const SLOW: Duration = Duration::from_millis(300);
    let slow: Arc<AtomicU64> = Arc::default();
    let until = Arc::clone(&slow);
    let script = move |requests: &[Request]| {
        if matches!(&requests[0], Request::Batch(it) if it.end.0 == until.load(Ordering::SeqCst)) {
            thread::sleep(SLOW);
        }
    };
    let mut rig = Rig::new(SLOW, Box::new(script));
    rig.reach_light_load();
    slow.store(rig.last + 1, Ordering::SeqCst);
    let position = rig.commit();
    assert!(rig.ran_here(position), "the slow sync was not predictable");
    for _ in 0..Pace::CALM_AFTER {
        let position = rig.commit();
        assert!(!rig.ran_here(position));
    }
}

/// A disk that stops before one position until it is let go.
struct Stopper {
    at: Arc<AtomicU64>,
    reached: mpsc::Receiver<()>,
    go: mpsc::Sender<()>,
}

impl Stopper {
    fn new() -> (Self, Script) {
        let at: Arc<AtomicU64> = Arc::default();
        let ((reach, reached), (go, going)) = (mpsc::channel(), mpsc::channel());
        let stop_at = Arc::clone(&at);
        let script = move |requests: &[Request]| {
            let stop_at = stop_at.load(Ordering::SeqCst);
            if matches!(&requests[0], Request::Batch(it) if it.end.0 == stop_at) {
                reach.send(()).expect("the test waits");
                going.recv_timeout(TIMEOUT).expect("the test lets go");
            }
        };
        (Self { at, reached, go }, Box::new(script))
    }
}

#[test]
fn requests_queued_while_a_worker_has_the_disk_go_to_the_disk_thread_in_order() {
    let (stopper, script) = Stopper::new();
    let mut rig = Rig::new(TIMEOUT, script);
    rig.reach_light_load();
    stopper.at.store(rig.last + 1, Ordering::SeqCst);
    let rig = thread::scope(|scope| {
        let (queue, answered) = (Arc::clone(&rig.queue), Arc::clone(&rig.answered));
        let (first, failures) = (rig.last + 1, Arc::clone(&rig.failures));
        let worker = scope.spawn(move || {
            queue.push(&mut vec![plain(Position(first))]);
            queue.serve(false, note(&answered, &failures))
        });
        stopper.reached.recv_timeout(TIMEOUT).expect("reached");
        rig.last += 1;
        rig.commit();
        rig.reliefs
            .recv_timeout(TIMEOUT)
            .expect("another worker is woken");
        stopper.go.send(()).expect("the disk waits");
        assert_eq!(worker.join().expect("ends"), FollowUp::Nothing);
        rig
    });
    assert!(!rig.ran_here(rig.last));
    let ends: Vec<u64> = rig.answered.lock().iter().map(|(end, _)| *end).collect();
    assert!(ends.is_sorted(), "{ends:?}");
}

#[test]
fn closing_waits_for_a_worker_that_has_the_disk() {
    let (stopper, script) = Stopper::new();
    let mut rig = Rig::new(TIMEOUT, script);
    rig.reach_light_load();
    stopper.at.store(rig.last + 1, Ordering::SeqCst);
    thread::scope(|scope| {
        let (queue, answered) = (Arc::clone(&rig.queue), Arc::clone(&rig.answered));
        let (last, failures) = (rig.last + 1, Arc::clone(&rig.failures));
        scope.spawn(move || {
            queue.push(&mut vec![plain(Position(last))]);
            queue.serve(false, note(&answered, &failures))
        });
        stopper.reached.recv_timeout(TIMEOUT).expect("reached");
        rig.queue.close();
        let thread = rig.thread.take().expect("not joined yet");
        assert!(!thread.is_finished());
        stopper.go.send(()).expect("the disk waits");
        thread.join().expect("ends");
        assert_eq!(rig.answered.lock().last().map(|(end, _)| *end), Some(last));
    });
}

#[test]
fn a_disk_that_panics_has_failed_and_is_not_asked_again() {
    let script = |requests: &[Request]| {
        let end = matches!(&requests[0], Request::Batch(batch) if batch.end.0 == 3);
        assert!(!end, "the disk was told to");
    };
    let mut rig = Rig::new(TIMEOUT, Box::new(script));
    for _ in 0..2 {
        let position = rig.commit();
        assert!(!rig.ran_here(position));
    }
    rig.commit();
    rig.thread
        .take()
        .expect("not joined yet")
        .join()
        .expect("it ends in order");
    rig.commit();
    assert_eq!(rig.failures.load(Ordering::SeqCst), 1);
    assert_eq!(rig.answered.lock().len(), 2);
}

#[test]
fn all_requests_complete_in_order_when_workers_and_the_disk_thread_race() {
    let mut rig = Rig::new(TIMEOUT, fast());
    rig.reach_light_load();
    race(&mut rig);
    rig.reach_light_load();
}

#[test]
fn all_requests_complete_in_order_when_idle_flushes_and_the_disk_thread_race() {
    let workers = OneWorker::new();
    let mut rig = workers.rig(TIMEOUT, fast());
    rig.commit_until_idle_flush();
    rig.flush_idle();
    race(&mut rig);
}

/// Workers commit as fast as they can; then everything has been carried out, in order.
fn race(rig: &mut Rig) {
    const WORKERS: u64 = 4;
    const EACH: u64 = 10_000;
    // As under the node's lock: what is numbered first is queued first.
    let last = Mutex::new(rig.last);
    thread::scope(|scope| {
        for worker in 0..WORKERS {
            let (queue, last) = (&rig.queue, &last);
            let (answered, failures) = (&rig.answered, &rig.failures);
            scope.spawn(move || {
                for n in 0..EACH {
                    let mut last = last.lock();
                    *last += 1;
                    // Mostly writes without a sync, which do not end light load.
                    let request = batch(Position(*last), n % 64 == worker, 4096, 100);
                    queue.push(&mut vec![request]);
                    drop(last);
                    if queue.serve(n % 7 == 0, note(answered, failures)) == FollowUp::Lull {
                        queue.flush_idle(note(answered, failures));
                    }
                }
            });
        }
    });
    rig.last = *last.lock();
    // Nothing is queued any more: what is not there yet must come without a push.
    while rig.answered.lock().len() as u64 != rig.last {
        thread::yield_now();
    }
    let ends: Vec<u64> = rig.answered.lock().iter().map(|(end, _)| *end).collect();
    assert!(ends.into_iter().eq(1..=rig.last));
}
