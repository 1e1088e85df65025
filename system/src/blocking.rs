// SPDX-License-Identifier: Apache-2.0
//! Calls that may never return, such as those on a hung mount. They run outside the runtime's blocking pool, which logins need
//! and for which a stop waits.

use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Weak, mpsc};
use std::time::{Duration, Instant};
use std::{fmt, io, thread};

use hind_logging::catalogue::server;
use hind_logging::line::{self, Line};
use parking_lot::{Condvar, Mutex};
use tokio::runtime::Handle;
use tokio::sync::oneshot;

/// After this time a call is reported as hung. It is also the limit of a caller that has no other.
pub const DEADLINE: Duration = Duration::from_secs(10);
/// How long a thread waits for another call.
const IDLE_MAX: Duration = Duration::from_secs(2);
const CHECK_PERIOD: Duration = Duration::from_secs(1);
/// The shortest interval between two reports about one subject.
const REPORT_INTERVAL: Duration = Duration::from_secs(60);

static REGISTRY: Mutex<Registry> = Mutex::new(Registry {
    queues: Vec::new(),
    has_thread: false,
});

/// Runs the blocking calls on one resource in order, on a thread that exists only while there are calls. Clones share it.
///
/// *Invariants*
/// - A resource that hangs holds one thread, for which nothing waits when a broker stops.
/// - A call whose caller has given up is skipped unless it has begun. One that has begun still takes effect.
/// - A call that takes longer than [`DEADLINE`] is logged once, and so is its end.
pub struct CallQueue(Arc<Queue>);

struct Queue {
    subject: String,
    consequence: &'static str,
    is_shared: bool,
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    waiting: VecDeque<Call>,
    running: Option<Running>,
    has_thread: bool,
    handles: usize,
}

struct Call {
    work: Box<dyn FnOnce() + Send>,
    /// Lives while the caller waits; `None` if there is no caller.
    caller: Option<Weak<()>>,
}

struct Running {
    since: Instant,
    /// The checks that have seen it. They are counted instead of the time, which also passes while the process is suspended.
    checks: u32,
    is_reported: bool,
}

/// All queues of the process, for the thread that reports hung calls. That thread ends with the last queue.
struct Registry {
    queues: Vec<Weak<Queue>>,
    has_thread: bool,
}

impl CallQueue {
    /// For the log, `subject` completes "No answer from", and `consequence` is a sentence about who waits.
    pub fn new(subject: String, consequence: &'static str) -> Self {
        REGISTRY.lock().add(subject, consequence, false)
    }

    /// As [`CallQueue::new`], but the process has one queue for this subject, so that a hung call also holds back the calls of
    /// a broker that has started again.
    pub fn shared(subject: String, consequence: &'static str) -> Self {
        let mut registry = REGISTRY.lock();
        let mut queues = registry.queues.iter().filter_map(Weak::upgrade);
        match queues.find(|it| it.is_shared && it.subject == subject) {
            Some(queue) => Self::handle(queue),
            None => registry.add(subject, consequence, true),
        }
    }

    fn handle(queue: Arc<Queue>) -> Self {
        queue.state.lock().handles += 1;
        Self(queue)
    }

    /// Queues a call that is never skipped. The caller must bound their number.
    ///
    /// # Errors
    /// The system refuses the thread.
    pub fn post(&self, work: impl FnOnce() + Send + 'static) -> io::Result<()> {
        self.push(Box::new(work), None)
    }

    /// Waits for a call without a limit, for a task that has nothing else to do.
    ///
    /// # Errors
    /// The system refuses the thread, or `work` has panicked.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        let (caller, (sender, result)) = (Arc::new(()), oneshot::channel());
        self.push(Box::new(|| drop(sender.send(work()))), Some(&caller))?;
        result.await.map_err(|_| panicked())
    }

    /// Waits at most `limit` for a call, and not at all if an earlier call has already taken that long.
    ///
    /// # Errors
    /// [`io::ErrorKind::TimedOut`], with the subject in its text; or as [`CallQueue::run`].
    pub async fn call<T: Send + 'static>(
        &self,
        limit: Duration,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        self.check(limit)?;
        let result = tokio::time::timeout(limit, self.run(work)).await;
        result.unwrap_or_else(|_| Err(self.timed_out(limit)))
    }

    /// As [`CallQueue::call`], but blocks the thread.
    ///
    /// # Errors
    /// As [`CallQueue::call`].
    pub fn call_blocking<T: Send + 'static>(
        &self,
        limit: Duration,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        self.check(limit)?;
        let (caller, (sender, result)) = (Arc::new(()), mpsc::sync_channel(1));
        self.push(Box::new(move || drop(sender.send(work()))), Some(&caller))?;
        result.recv_timeout(limit).map_err(|error| match error {
            mpsc::RecvTimeoutError::Timeout => self.timed_out(limit),
            mpsc::RecvTimeoutError::Disconnected => panicked(),
        })
    }

    /// Whether the running call has taken `limit`. It may have begun a little after its caller began to wait.
    pub fn is_late(&self, limit: Duration) -> bool {
        let running = &self.0.state.lock().running;
        running
            .as_ref()
            .is_some_and(|it| it.since.elapsed() >= limit - limit / 10)
    }

    fn check(&self, limit: Duration) -> io::Result<()> {
        match self.is_late(limit) {
            true => Err(self.timed_out(limit)),
            false => Ok(()),
        }
    }

    fn timed_out(&self, limit: Duration) -> io::Error {
        let text = format!("no answer from {} within {limit:?}", self.0.subject);
        io::Error::new(io::ErrorKind::TimedOut, text)
    }

    fn push(&self, work: Box<dyn FnOnce() + Send>, caller: Option<&Arc<()>>) -> io::Result<()> {
        let (runtime, label) = (Handle::try_current().ok(), line::thread_label());
        let work = Box::new(move || {
            let _inside = runtime.as_ref().map(Handle::enter);
            line::label_thread(label);
            work();
        });
        let mut state = self.0.state.lock();
        if !state.has_thread {
            let queue = Arc::clone(&self.0);
            let thread = thread::Builder::new().name("hind-call".to_owned());
            thread.spawn(move || queue.serve())?;
            state.has_thread = true;
        }
        // They are dropped after the lock, because they may own a handle of this queue.
        let mut abandoned = Vec::new();
        while let Some(index) = state.waiting.iter().position(Call::is_abandoned) {
            abandoned.push(state.waiting.remove(index));
        }
        let caller = caller.map(Arc::downgrade);
        state.waiting.push_back(Call { work, caller });
        drop(state);
        self.0.changed.notify_one();
        Ok(())
    }
}

fn panicked() -> io::Error {
    io::Error::other("internal error; report the panic message on standard error as a bug")
}

impl Clone for CallQueue {
    fn clone(&self) -> Self {
        Self::handle(Arc::clone(&self.0))
    }
}

impl Drop for CallQueue {
    fn drop(&mut self) {
        self.0.state.lock().handles -= 1;
        self.0.changed.notify_one();
    }
}

impl fmt::Debug for CallQueue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("CallQueue").field(&self.0.subject).finish()
    }
}

impl Call {
    fn is_abandoned(&self) -> bool {
        self.caller
            .as_ref()
            .is_some_and(|it| it.strong_count() == 0)
    }
}

impl State {
    fn begin(&mut self) {
        self.running = Some(Running {
            since: Instant::now(),
            checks: 0,
            is_reported: false,
        });
    }
}

impl Queue {
    fn serve(&self) {
        while let Some(call) = self.next() {
            if !call.is_abandoned() {
                // The panic hook has reported a panic, and the caller sees its sender dropped.
                let _ = catch_unwind(AssertUnwindSafe(call.work));
            }
            self.end();
        }
    }

    /// `None` ends the thread.
    fn next(&self) -> Option<Call> {
        let mut state = self.state.lock();
        let is_idle = |it: &mut State| it.waiting.is_empty() && it.handles > 0;
        self.changed.wait_while_for(&mut state, is_idle, IDLE_MAX);
        let call = state.waiting.pop_front();
        match call {
            Some(_) => state.begin(),
            None => state.has_thread = false,
        }
        call
    }

    fn end(&self) {
        let running = self.state.lock().running.take();
        if let Some(Running { since, .. }) = running.filter(|it| it.is_reported) {
            let (subject, took) = (&self.subject, since.elapsed());
            server::CALL_HANGS.end_for(&format!("No answer from {subject} for"));
            Line::server_info(format!("The wait for {subject} has ended after {took:.0?}")).log();
        }
    }

    /// Counts one check, and logs a call that has become too old.
    fn report(&self, reported: &mut BTreeMap<String, Instant>) {
        let mut state = self.state.lock();
        let Some(running) = &mut state.running else {
            return;
        };
        let is_hung = CHECK_PERIOD * running.checks >= DEADLINE;
        running.checks += 1;
        if !is_hung || running.is_reported || reported.contains_key(&self.subject) {
            return;
        }
        running.is_reported = true;
        let seconds = running.since.elapsed().as_secs();
        drop(state);
        reported.insert(self.subject.clone(), Instant::now());
        server::CALL_HANGS.log(format!(
            "No answer from {} for {seconds} s. {} Check the mount or the server.",
            self.subject, self.consequence
        ));
    }
}

impl Registry {
    fn add(&mut self, subject: String, consequence: &'static str, is_shared: bool) -> CallQueue {
        let queue = Arc::new(Queue {
            subject,
            consequence,
            is_shared,
            state: Mutex::default(),
            changed: Condvar::new(),
        });
        self.queues.push(Arc::downgrade(&queue));
        if !self.has_thread {
            // After a failure, the next queue tries again.
            let thread = thread::Builder::new().name("hind-call-watch".to_owned());
            self.has_thread = thread.spawn(report_hung_calls).is_ok();
        }
        CallQueue::handle(queue)
    }
}

fn report_hung_calls() {
    let mut reported = BTreeMap::<String, Instant>::new();
    loop {
        thread::sleep(CHECK_PERIOD);
        let mut registry = REGISTRY.lock();
        registry.queues.retain(|it| it.strong_count() > 0);
        if registry.queues.is_empty() {
            registry.has_thread = false;
            return;
        }
        let queues = Vec::from_iter(registry.queues.iter().filter_map(Weak::upgrade));
        drop(registry);
        reported.retain(|_, at| at.elapsed() < REPORT_INTERVAL);
        queues.iter().for_each(|it| it.report(&mut reported));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG: Duration = Duration::from_secs(60);

    /// Blocks the queue until the sender is dropped.
    fn hang(queue: &CallQueue) -> mpsc::Sender<()> {
        let ((release, released), (begin, begun)) = (mpsc::channel(), mpsc::channel());
        let work = move || {
            begin.send(()).expect("awaited");
            let _ = released.recv();
        };
        queue.post(work).expect("queued");
        begun.recv().expect("it runs");
        release
    }

    #[tokio::test]
    async fn calls_behind_a_hung_one_time_out_and_never_run() {
        let queue = CallQueue::new("the test's file".to_owned(), "");
        let release = hang(&queue);
        let (ran, has_run) = mpsc::channel();
        for millis in [0, 1, 20, 1] {
            let ran = ran.clone();
            let limit = Duration::from_millis(millis);
            let error = queue.call(limit, move || ran.send(())).await;
            let error = error.expect_err("it hangs");
            assert_eq!(error.kind(), io::ErrorKind::TimedOut);
            assert!(error.to_string().contains("the test's file"));
            assert!(queue.0.state.lock().waiting.len() <= 1);
        }
        drop(release);
        assert_eq!(queue.call(LONG, || 7).await.expect("answered"), 7);
        assert!(has_run.try_recv().is_err());
    }

    #[test]
    fn a_shared_queue_outlives_its_handles_while_a_call_hangs() {
        let shared = || CallQueue::shared("a shared file".to_owned(), "");
        let release = hang(&shared());
        let limit = Duration::from_millis(10);
        assert!(shared().call_blocking(limit, || ()).is_err());
        let own = CallQueue::new("a shared file".to_owned(), "");
        assert!(own.call_blocking(LONG, || ()).is_ok());
        drop(release);
    }

    #[test]
    fn a_panic_fails_only_its_own_call() {
        let queue = CallQueue::new("a file".to_owned(), "");
        let failed = queue.call_blocking::<()>(LONG, || panic!("expected"));
        assert_eq!(failed.expect_err("panicked").kind(), io::ErrorKind::Other);
        assert!(queue.call_blocking(LONG, || ()).is_ok());
    }
}
