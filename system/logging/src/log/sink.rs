// SPDX-License-Identifier: Apache-2.0
//! A destination of log lines, with a bounded queue and a thread that does all its I/O.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::{Arc, OnceLock, Weak};
use std::thread::{self, ThreadId};
use std::time::{Duration, Instant};

use hind_config::logging::log4j2::Rollover;
use jiff::Zoned;
use parking_lot::{Condvar, Mutex};

use crate::catalogue::log_files;
use crate::line::Line;

/// A full queue drops lines until half of it is free, so that one warning covers one gap.
const QUEUE_BYTES_MAX: usize = 4 << 20;
/// A full queue still takes so many lines of each id, within as many bytes again. So a flood does not displace a change of state.
const RESERVED_LINES: u32 = 64;
/// From this length of the queue, lines share a write, which lets the writer outrun a burst.
const JOIN_FROM_CHUNKS: usize = 64;
/// `PIPE_BUF`: another writer of the same pipe cannot split a write of this size.
const CHUNK_BYTES_MAX: usize = 4096;
/// How long all callers together wait for their lines in one second.
const WAIT_PER_SECOND: Duration = Duration::from_millis(20);
/// An output that has taken this long for one operation is blocked.
pub(super) const BLOCKED_AFTER: Duration = Duration::from_secs(2);

/// The queues of the process, including those that a reload has closed and that still hold lines.
static QUEUES: Mutex<Vec<Weak<Queue>>> = Mutex::new(Vec::new());
pub(super) static ON_WRITER_START: OnceLock<fn()> = OnceLock::new();

/// An open file or stream. Each method may block for ever.
pub(super) trait Output: Send {
    /// Writes whole lines that were logged at `now`.
    fn line(&mut self, now: &Zoned, line: &str) -> io::Result<()>;

    /// The warning about a failure of this output, if it has not been logged yet.
    fn take_problem(&mut self) -> Option<Line> {
        None
    }

    fn set_rollover(&mut self, _: Rollover) {}
}

/// Takes lines for one [`Output`]. After it is dropped, the thread writes the rest and ends.
///
/// *Invariants*: no lock is held during I/O. Lines keep their order. A line is written, or counted in a warning as soon as
/// the output works again.
pub(super) struct Sink {
    queue: Arc<Queue>,
    writer: ThreadId,
}

struct Queue {
    /// Such as `standard output`, for warnings.
    name: String,
    state: Mutex<State>,
    filled: Condvar,
    progressed: Condvar,
}

#[derive(Default)]
struct State {
    chunks: VecDeque<Chunk>,
    /// Of `chunks`, and of the chunk that is being written.
    bytes: usize,
    /// The lines that were ever queued, and those of them that the writer is done with.
    queued: u64,
    done: u64,
    /// The start of the writer's current operation.
    busy_since: Option<Instant>,
    is_full: bool,
    /// The lines of each id since the queue became full.
    reserved: BTreeMap<String, u32>,
    /// The lines that were dropped since the last warning about that.
    dropped: u64,
    /// The current failure has been logged.
    has_warned: bool,
    /// The start of the current second, and how long callers have waited in it.
    waited: Option<(Instant, Duration)>,
    /// Successive flushes share one deadline until the queue is empty.
    flush_until: Option<Instant>,
    /// The result of the first attempt to open the output.
    opened: Option<io::Result<()>>,
    rollover: Option<Rollover>,
    is_closed: bool,
}

struct Chunk {
    now: Zoned,
    text: String,
    lines: u64,
}

/// Starts a thread that writes a log. `work` must open its files itself, and use no other descriptor than the standard streams.
///
/// # Errors
/// The system refuses the thread.
#[doc(hidden)]
pub fn spawn_writer(name: &str, work: impl FnOnce() + Send + 'static) -> io::Result<ThreadId> {
    let thread = thread::Builder::new().name(name.to_owned()).spawn(|| {
        ON_WRITER_START.get().inspect(|prepare| prepare());
        work();
    })?;
    Ok(thread.thread().id())
}

/// Waits until the lines that were logged so far are written: for at most `limit`, and not for a blocked destination.
#[doc(hidden)]
pub fn flush(limit: Duration) {
    let queues = Vec::from_iter(QUEUES.lock().iter().filter_map(Weak::upgrade));
    let deadline = Instant::now() + limit;
    queues.iter().for_each(|queue| queue.flush(deadline));
}

impl Sink {
    /// Starts the thread, which calls `open` at once, and before each write until it succeeds. The thread passes its warnings
    /// to `warn`.
    pub fn start(
        name: String,
        open: impl FnMut() -> io::Result<Box<dyn Output>> + Send + 'static,
        warn: impl Fn(&Line) + Send + 'static,
    ) -> io::Result<Self> {
        let queue = Arc::new(Queue {
            name,
            state: Mutex::new(State {
                busy_since: Some(Instant::now()),
                ..State::default()
            }),
            filled: Condvar::new(),
            progressed: Condvar::new(),
        });
        let own = Arc::clone(&queue);
        let writer = spawn_writer("hind-log", move || own.write_all(open, warn))?;
        let mut queues = QUEUES.lock();
        queues.retain(|it| it.strong_count() > 0);
        queues.push(Arc::downgrade(&queue));
        Ok(Self { queue, writer })
    }

    /// The error of opening the output, unless that still blocks at `deadline`.
    pub fn await_open(&self, deadline: Instant) -> io::Result<()> {
        let mut state = self.queue.state.lock();
        let is_opening = |it: &mut State| it.opened.is_none();
        let progressed = &self.queue.progressed;
        progressed.wait_while_until(&mut state, is_opening, deadline);
        state.opened.replace(Ok(())).unwrap_or(Ok(()))
    }

    /// Takes effect at the next write.
    pub fn set_rollover(&self, rollover: Rollover) {
        self.queue.state.lock().rollover = Some(rollover);
    }

    /// Queues or drops a line. Returns the warning about a blocked output, once for each time that it blocks.
    ///
    /// It waits a moment for the write. On a healthy output, a line is therefore there before a client sees what it describes,
    /// and survives a crash.
    pub fn push(&self, now: &Zoned, id: &str, line: String) -> Option<Line> {
        let queue = &self.queue;
        let mut state = queue.state.lock();
        let began = Instant::now();
        if state.add(now, id, line) {
            queue.filled.notify_one();
            let wait = state.wait_left(began);
            if !wait.is_zero() && thread::current().id() != self.writer {
                let own = state.queued;
                let is_pending = |it: &mut State| it.done < own;
                let progressed = &queue.progressed;
                progressed.wait_while_until(&mut state, is_pending, began + wait);
                state
                    .waited
                    .iter_mut()
                    .for_each(|it| it.1 += began.elapsed());
            }
        }
        let busy = began.saturating_duration_since(state.busy_since?);
        (busy >= BLOCKED_AFTER && !std::mem::replace(&mut state.has_warned, true)).then(|| {
            log_files::UNWRITABLE.line(format!(
                "Cannot write to {}: it has been blocked for {} s. Up to {} MiB of lines wait in memory, and further ones \
                 are dropped; check its disk, or the program that reads it.",
                queue.name,
                busy.as_secs(),
                QUEUE_BYTES_MAX >> 20
            ))
        })
    }
}

impl Drop for Sink {
    fn drop(&mut self) {
        self.queue.state.lock().is_closed = true;
        self.queue.filled.notify_one();
    }
}

impl State {
    /// Returns whether there was room.
    fn add(&mut self, now: &Zoned, id: &str, text: String) -> bool {
        self.is_full |= self.bytes >= QUEUE_BYTES_MAX;
        if self.is_full && !self.take_reserve(id) {
            self.dropped += 1;
            return false;
        }
        self.bytes += text.len();
        self.queued += 1;
        let may_join = self.chunks.len() >= JOIN_FROM_CHUNKS;
        // A rollover by time is due at a whole second.
        let fits = |last: &Chunk| {
            last.text.len() + text.len() <= CHUNK_BYTES_MAX
                && last.now.timestamp().as_second() == now.timestamp().as_second()
        };
        match self.chunks.back_mut() {
            Some(last) if may_join && fits(last) => {
                last.text.reserve_exact(text.len());
                last.text.push_str(&text);
                last.lines += 1;
            }
            _ => self.chunks.push_back(Chunk {
                now: now.clone(),
                text,
                lines: 1,
            }),
        }
        true
    }

    fn take_reserve(&mut self, id: &str) -> bool {
        if self.bytes >= 2 * QUEUE_BYTES_MAX {
            return false;
        }
        let lines = self.reserved.entry(id.to_owned()).or_default();
        *lines = lines.saturating_add(1);
        *lines <= RESERVED_LINES
    }

    /// How long a caller may wait for its line. Nobody waits behind an operation that is late already.
    fn wait_left(&mut self, now: Instant) -> Duration {
        let is_over = |(began, _): &mut (Instant, _)| now >= *began + Duration::from_secs(1);
        self.waited.take_if(is_over);
        let (_, waited) = *self.waited.get_or_insert((now, Duration::ZERO));
        let busy = self.busy_since.map(|it| now.saturating_duration_since(it));
        WAIT_PER_SECOND.saturating_sub(waited.max(busy.unwrap_or_default()))
    }
}

impl Queue {
    /// The writer's thread.
    fn write_all(
        &self,
        mut open: impl FnMut() -> io::Result<Box<dyn Output>>,
        warn: impl Fn(&Line),
    ) {
        let mut output = None;
        let opened = open().map(|it| output = Some(it));
        self.state.lock().opened.get_or_insert(opened);
        while let Some((chunk, rollover)) = self.next() {
            let written = output.take().map_or_else(&mut open, Ok).and_then(|it| {
                let output = output.insert(it);
                rollover.into_iter().for_each(|it| output.set_rollover(it));
                output.line(&chunk.now, &chunk.text)
            });
            let problem = output.as_mut().and_then(|it| it.take_problem());
            let warning = self.note_write(&chunk, written);
            problem.iter().chain(&warning).for_each(&warn);
            // After the warnings, so that a flush waits for them too.
            self.state.lock().done += chunk.lines;
        }
    }

    /// Waits for the next chunk; `None` if the sink is closed and has no more.
    fn next(&self) -> Option<(Chunk, Option<Rollover>)> {
        let mut state = self.state.lock();
        state.busy_since = None;
        self.progressed.notify_all();
        if state.chunks.is_empty() {
            state.chunks.shrink_to(JOIN_FROM_CHUNKS);
            state.flush_until = None;
        }
        let is_idle = |it: &mut State| it.chunks.is_empty() && !it.is_closed;
        self.filled.wait_while(&mut state, is_idle);
        let chunk = state.chunks.pop_front()?;
        state.busy_since = Some(Instant::now());
        Some((chunk, state.rollover.take()))
    }

    /// Returns the warning about the first failure, or about the lines that were lost until this write.
    fn note_write(&self, chunk: &Chunk, written: io::Result<()>) -> Option<Line> {
        let mut state = self.state.lock();
        state.busy_since = Some(Instant::now());
        state.bytes -= chunk.text.len();
        state.is_full &= state.bytes > QUEUE_BYTES_MAX / 2;
        if !state.is_full {
            state.reserved.clear();
        }
        let had_warned = std::mem::replace(&mut state.has_warned, written.is_err());
        match written {
            Err(error) => {
                state.dropped += chunk.lines;
                (!had_warned).then(|| {
                    log_files::UNWRITABLE.line(format!(
                        "Cannot write to {}: {error}. Its lines are dropped and counted; check its disk, or the program \
                         that reads it.",
                        self.name
                    ))
                })
            }
            Ok(()) if state.is_full || state.dropped == 0 => None,
            Ok(()) => Some(log_files::LINES_DROPPED.line(format!(
                "Dropped {} log lines: {} was blocked, too slow or not writable. No message is affected.",
                std::mem::take(&mut state.dropped),
                self.name
            ))),
        }
    }

    fn flush(&self, deadline: Instant) {
        let mut state = self.state.lock();
        while state.done < state.queued {
            let shared = *state.flush_until.get_or_insert(deadline);
            let blocked = state.busy_since.map_or(deadline, |it| it + BLOCKED_AFTER);
            let until = deadline.min(shared).min(blocked);
            if Instant::now() >= until {
                return;
            }
            self.progressed.wait_until(&mut state, until);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Receiver, Sender, channel};

    use super::*;

    const LONG: Duration = Duration::from_secs(60);

    /// An output whose writes block until the test gives their result, and succeed once the test has dropped its sender.
    struct Gated {
        results: Receiver<io::Result<()>>,
        written: Arc<Mutex<String>>,
    }

    impl Output for Gated {
        fn line(&mut self, _: &Zoned, line: &str) -> io::Result<()> {
            self.results.recv().unwrap_or(Ok(()))?;
            self.written.lock().push_str(line);
            Ok(())
        }
    }

    struct Rig {
        sink: Sink,
        written: Arc<Mutex<String>>,
        warnings: Receiver<String>,
    }

    impl Rig {
        fn start() -> (Self, Sender<io::Result<()>>) {
            let ((gate, results), (warn, warnings)) = (channel(), channel());
            let written = Arc::<Mutex<String>>::default();
            let mut output: Option<Box<dyn Output>> = Some(Box::new(Gated {
                results,
                written: Arc::clone(&written),
            }));
            let open = move || Ok(output.take().expect("opened once"));
            let warn = move |line: &Line| drop(warn.send(line.text.clone()));
            let sink = Sink::start("the pipe".to_owned(), open, warn).expect("a thread");
            let rig = Self {
                sink,
                written,
                warnings,
            };
            (rig, gate)
        }

        fn push(&self, line: &str) -> Option<Line> {
            self.sink
                .push(&Zoned::default(), &line[..1], line.to_owned())
        }

        /// What is written once the queue is empty.
        fn drained(&self) -> String {
            let queue = &self.sink.queue;
            let is_pending = |it: &mut State| it.done < it.queued;
            let progressed = &queue.progressed;
            progressed.wait_while_for(&mut queue.state.lock(), is_pending, LONG);
            self.written.lock().clone()
        }
    }

    #[test]
    fn an_output_that_blocks_for_a_while_loses_nothing_and_keeps_the_order() {
        let (rig, gate) = Rig::start();
        let lines = Vec::from_iter((0..10_000).map(|number| format!("{number}\n")));
        lines.iter().for_each(|line| drop(rig.push(line)));
        drop(gate);
        assert_eq!(rig.drained(), lines.concat());
        assert_eq!(rig.warnings.try_iter().count(), 0);
    }

    #[test]
    fn a_flood_beyond_the_queue_is_dropped_and_counted_but_a_line_of_another_id_stays() {
        let (rig, gate) = Rig::start();
        let line = "x".repeat(1 << 10);
        let kept = (QUEUE_BYTES_MAX >> 10) + RESERVED_LINES as usize;
        (0..kept + 7).for_each(|_| drop(rig.push(&line)));
        rig.push("active");
        drop(gate);
        assert!(rig.drained() == line.repeat(kept) + "active");
        let warnings = Vec::from_iter(rig.warnings.try_iter());
        assert_eq!(warnings.len(), 1, "{warnings:?}");
        assert!(warnings[0].starts_with("HIND1203: Dropped 7 log lines: the pipe "));
    }

    #[test]
    fn failed_writes_are_reported_once_and_counted() {
        let (rig, gate) = Rig::start();
        (0..3).for_each(|_| gate.send(Err(io::Error::other("full"))).expect("sent"));
        drop(gate);
        for line in ["a", "b", "c", "d"] {
            rig.push(line);
        }
        assert_eq!(rig.drained(), "d");
        let warnings = Vec::from_iter(rig.warnings.try_iter());
        assert_eq!(warnings.len(), 2, "{warnings:?}");
        assert!(warnings[0].starts_with("HIND1204: Cannot write to the pipe: full."));
        assert!(warnings[1].starts_with("HIND1203: Dropped 3 log lines"));
    }

    #[test]
    fn a_flush_gives_up_on_a_blocked_output_which_is_then_reported_once() {
        let (rig, _gate) = Rig::start();
        rig.push("a");
        rig.sink.queue.flush(Instant::now() + LONG * 60);
        let warning = rig.push("b").expect("a warning").text;
        assert!(
            warning.contains("the pipe: it has been blocked"),
            "{warning}"
        );
        assert_eq!(rig.push("c"), None);
    }

    #[test]
    fn callers_wait_only_within_the_budget_of_a_second_and_not_behind_a_late_write() {
        let (mut state, start) = (State::default(), Instant::now());
        let at = |ms| start + Duration::from_millis(ms);
        assert_eq!(state.wait_left(start), WAIT_PER_SECOND);
        state.waited = Some((start, WAIT_PER_SECOND));
        assert_eq!(state.wait_left(at(999)), Duration::ZERO);
        assert_eq!(state.wait_left(at(1_000)), WAIT_PER_SECOND);
        state.busy_since = Some(at(1_000));
        assert_eq!(state.wait_left(at(5_000)), Duration::ZERO);
    }
}
