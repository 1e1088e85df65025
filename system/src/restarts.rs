// SPDX-License-Identifier: Apache-2.0
//! Keeps requests to stop while a process goes from one run of its broker to the next.

use std::path::Path;

use parking_lot::Mutex;

use crate::markers;
use crate::signals::Retention;

/// Exists while there is a [`Restarts`]: whether the marker of an earlier process has been discarded.
static HAS_DISCARDED: Mutex<Option<bool>> = Mutex::new(None);

/// While it lives, a signal or marker file that arrives between two runs stops the next run. An import and the wait for the
/// network count as runs. A process has at most one.
#[derive(Debug)]
pub struct Restarts {
    _signals: Retention,
}

impl Restarts {
    /// Call it before the first run.
    #[must_use]
    pub fn begin() -> Self {
        *HAS_DISCARDED.lock() = Some(false);
        Self {
            _signals: Retention::begin(),
        }
    }
}

impl Drop for Restarts {
    fn drop(&mut self) {
        *HAS_DISCARDED.lock() = None;
    }
}

/// A marker file that exists at the first start was meant for the previous broker.
#[doc(hidden)]
pub fn discard_stale_marker(directory: &Path) {
    let is_restart = HAS_DISCARDED
        .lock()
        .as_mut()
        .is_some_and(|it| std::mem::replace(it, true));
    if !is_restart {
        markers::discard(directory);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rustix::process::{Signal, getpid, kill_process};
    use tokio::runtime::Builder;
    use tokio::signal::unix::{SignalKind, signal};

    use super::*;
    use crate::signals::Signals;

    #[test]
    fn a_signal_or_marker_between_two_runs_reaches_the_second() {
        let _restarts = Restarts::begin();
        let runtime = || {
            Builder::new_current_thread()
                .enable_all()
                .build()
                .expect("a runtime")
        };
        runtime().block_on(async {
            drop(Signals::new().expect("handlers"));
            let mut probe = signal(SignalKind::terminate()).expect("a handler");
            kill_process(getpid(), Signal::TERM).expect("sent");
            probe.recv().await;
        });
        runtime().block_on(async {
            let mut signals = Some(Signals::new().expect("handlers"));
            let next = tokio::time::timeout(Duration::from_secs(60), Signals::next(&mut signals));
            next.await.expect("the signal of the first run");
        });

        let folder = tempfile::tempdir().expect("a folder");
        let marker = folder.path().join("STOP_ME");
        let survives_a_start = || {
            std::fs::write(&marker, "").expect("written");
            discard_stale_marker(folder.path());
            marker.exists()
        };
        assert_eq!([survives_a_start(), survives_a_start()], [false, true]);
    }
}
