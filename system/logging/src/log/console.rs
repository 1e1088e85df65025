// SPDX-License-Identifier: Apache-2.0
//! Standard output and standard error of a server process, which must not block it.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{self, Write};
use std::panic::{self, PanicHookInfo};
use std::sync::Arc;
use std::thread;

use jiff::Zoned;
use parking_lot::Mutex;

use super::sink::{ON_WRITER_START, Output, Sink};
use crate::line::Line;

/// By [`Stream`]. Each is started at its first use.
static SINKS: Mutex<[Option<Arc<Sink>>; 2]> = Mutex::new([None, None]);

/// A standard stream.
#[derive(Clone, Copy, Debug)]
pub enum Stream {
    /// Standard output.
    Out,
    /// Standard error.
    Error,
}

/// From now on, [`Stream::print`] and the messages of panics do not block; the program must call [`flush`](super::flush)
/// before it exits. Each thread that writes a log first calls `on_writer_start`.
pub fn detach(on_writer_start: fn()) {
    if ON_WRITER_START.set(on_writer_start).is_ok() {
        panic::set_hook(Box::new(print_panic));
    }
}

/// The default hook would block the panicking thread, which may hold the node's lock.
fn print_panic(info: &PanicHookInfo<'_>) {
    let (thread, backtrace) = (thread::current(), Backtrace::capture());
    let mut text = format!("thread '{}' {info}\n", thread.name().unwrap_or("<unnamed>"));
    if backtrace.status() == BacktraceStatus::Captured {
        text.push_str(&format!("stack backtrace:\n{backtrace}"));
    }
    // There is nowhere else to report a panic.
    let _ = Stream::Error.print(text);
}

impl Stream {
    /// Writes whole lines, or queues them after [`detach`].
    ///
    /// # Errors
    /// A direct write has failed.
    pub fn print(self, text: String) -> io::Result<()> {
        match ON_WRITER_START.get().and_then(|_| self.sink().ok()) {
            Some(sink) => sink
                .push(&Zoned::now(), "", text)
                .iter()
                .for_each(Line::log),
            None => self.write(&text)?,
        }
        Ok(())
    }

    pub(super) fn sink(self) -> io::Result<Arc<Sink>> {
        let mut sinks = SINKS.lock();
        let slot = &mut sinks[self as usize];
        if let Some(sink) = slot {
            return Ok(Arc::clone(sink));
        }
        let name = match self {
            Self::Out => "standard output",
            Self::Error => "standard error",
        };
        let sink = Sink::start(name.to_owned(), move || Ok(Box::new(self)), Line::log)?;
        Ok(Arc::clone(slot.insert(Arc::new(sink))))
    }

    fn write(self, text: &str) -> io::Result<()> {
        match self {
            Self::Out => {
                let mut out = io::stdout().lock();
                out.write_all(text.as_bytes()).and_then(|()| out.flush())
            }
            Self::Error => io::stderr().write_all(text.as_bytes()),
        }
    }
}

impl Output for Stream {
    fn line(&mut self, _now: &Zoned, line: &str) -> io::Result<()> {
        self.write(line)
    }
}
