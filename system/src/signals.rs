// SPDX-License-Identifier: Apache-2.0
//! The signals that stop a broker, and the one that makes it log its state.

use std::fs;
use std::io;

use hind_logging::line::Line;
use parking_lot::Mutex;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Exists while there is a [`Retention`], and holds the streams while no [`Signals`] does.
static RETAINED: Mutex<Option<Option<Streams>>> = Mutex::new(None);

/// While it lives, a signal that arrives between one [`Signals`] and the next goes to the next. Otherwise it would be lost: the
/// handlers stay installed, and a new stream reports only later signals.
#[derive(Debug)]
pub(crate) struct Retention(());

impl Retention {
    pub fn begin() -> Self {
        *RETAINED.lock() = Some(None);
        Self(())
    }
}

impl Drop for Retention {
    fn drop(&mut self) {
        *RETAINED.lock() = None;
    }
}

/// SIGTERM, SIGINT, SIGHUP and SIGQUIT.
#[derive(Debug)]
pub struct Signals(Option<Streams>);

impl Drop for Signals {
    fn drop(&mut self) {
        if let Some(retained) = RETAINED.lock().as_mut() {
            *retained = self.0.take();
        }
    }
}

#[derive(Debug)]
struct Streams {
    term: Signal,
    int: Signal,
    /// `None` under `nohup`.
    hangup: Option<Signal>,
    quit: Signal,
}

impl Signals {
    /// Installs the handlers, which stay for the life of the process. Must be called inside a runtime.
    ///
    /// # Errors
    /// A handler cannot be installed.
    pub fn new() -> io::Result<Self> {
        if let Some(streams) = RETAINED.lock().as_mut().and_then(Option::take) {
            return Ok(Self(Some(streams)));
        }
        let hangup = SignalKind::hangup();
        Ok(Self(Some(Streams {
            term: signal(SignalKind::terminate())?,
            int: signal(SignalKind::interrupt())?,
            hangup: (!may_be_ignored(hangup))
                .then(|| signal(hangup))
                .transpose()?,
            quit: signal(SignalKind::quit())?,
        })))
    }

    /// Waits for a signal to stop; for ever without signals. SIGQUIT logs the state of the process meanwhile.
    pub async fn next(this: &mut Option<Self>) {
        Self::next_reporting(this, || "no broker is running".to_owned()).await;
    }

    /// As [`Signals::next`], with `state` in the line for SIGQUIT.
    #[doc(hidden)]
    pub async fn next_reporting(this: &mut Option<Self>, state: impl Fn() -> String) {
        let Some(Self(Some(Streams {
            term,
            int,
            hangup,
            quit,
        }))) = this
        else {
            return std::future::pending().await;
        };
        loop {
            tokio::select! {
                _ = term.recv() => return,
                _ = int.recv() => return,
                Some(()) = async { hangup.as_mut()?.recv().await } => return,
                _ = quit.recv() => {
                    Line::server_info(format!("State on SIGQUIT: {}; {}", state(), process())).log();
                }
            }
        }
    }
}

/// Whether the parent process may have asked to ignore the signal, as `nohup` does for SIGHUP. A handler would undo that.
/// True on systems without `/proc`.
#[doc(hidden)]
pub fn may_be_ignored(kind: SignalKind) -> bool {
    let mask = status("SigIgn").and_then(|mask| u64::from_str_radix(&mask, 16).ok());
    mask.is_none_or(|mask| mask & (1 << (kind.as_raw_value() - 1)) != 0)
}

fn process() -> String {
    let known = |value: Option<String>| value.unwrap_or_else(|| "unknown".to_owned());
    let descriptors = fs::read_dir("/proc/self/fd").ok();
    format!(
        "process {}, resident memory {}, threads {}, file descriptors {}",
        std::process::id(),
        known(status("VmRSS")),
        known(status("Threads")),
        known(descriptors.map(|all| all.count().to_string()))
    )
}

/// A field of `/proc/self/status`.
fn status(field: &str) -> Option<String> {
    let text = fs::read_to_string("/proc/self/status").ok()?;
    let value = text
        .lines()
        .find_map(|line| line.strip_prefix(field)?.strip_prefix(':'))?;
    Some(value.trim().to_owned())
}
