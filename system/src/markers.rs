// SPDX-License-Identifier: Apache-2.0
//! The marker files by which scripts ask a broker for something: Artemis's `STOP_ME` and `KILL_ME` in the instance's
//! `etc`, `ACTIVATE_ME` and `GIVE_UP_FILES`.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use parking_lot::Mutex;

use crate::blocking::{CallQueue, DEADLINE};

#[doc(hidden)]
pub use crate::compat::markers::*;

/// The interval at which the directory is polled.
pub const PERIOD: Duration = Duration::from_millis(500);

/// The markers that have been removed and not yet obeyed, by directory. They outlast the run of the broker that asked.
static TAKEN: Mutex<Vec<(PathBuf, Marker)>> = Mutex::new(Vec::new());

/// What a marker asks for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Marker {
    /// Stop in order.
    Stop,
    /// Exit at once.
    Kill,
    /// Force activation, although the peer may hold newer messages.
    Activate,
    /// Give up the messages of the files that are unavailable.
    #[doc(hidden)]
    GiveUpFiles,
}

/// Removes one marker file and returns its request. One call before the start discards a marker of the previous run. `KILL_ME`
/// is left in place unless `kill_allowed`.
pub fn take(directory: &Path, kill_allowed: bool) -> Option<Marker> {
    // On a frozen file system, even the removal of a missing file blocks, and keeps the process from ending.
    let found = |name| {
        let path = directory.join(name);
        path.symlink_metadata().is_ok() && fs::remove_file(path).is_ok()
    };
    if kill_allowed && found("KILL_ME") {
        Some(Marker::Kill)
    } else if found("STOP_ME") {
        Some(Marker::Stop)
    } else if found("ACTIVATE_ME") {
        Some(Marker::Activate)
    } else if found("GIVE_UP_FILES") {
        Some(Marker::GiveUpFiles)
    } else {
        None
    }
}

/// Polls the directory until [`take`] finds a marker; forever if there is no directory. Dropping the future loses no marker.
pub async fn next(directory: Option<PathBuf>, kill_allowed: bool) -> Marker {
    let Some(directory) = directory else {
        return std::future::pending().await;
    };
    let calls = calls(&directory);
    loop {
        let own = directory.clone();
        let look = move || {
            if let Some(marker) = take(&own, kill_allowed) {
                TAKEN.lock().push((own, marker));
            }
        };
        // After a failure, the next round tries again.
        let _ = calls.run(look).await;
        if let Some((_, marker)) = TAKEN.lock().extract_if(.., |it| it.0 == directory).next() {
            return marker;
        }
        tokio::time::sleep(PERIOD).await;
    }
}

/// Removes all markers. If the directory hangs, that is done before the next look at it.
pub(crate) fn discard(directory: &Path) {
    let (calls, own) = (calls(directory), directory.to_owned());
    let discard = move || {
        while take(&own, true).is_some() {}
        TAKEN.lock().retain(|it| it.0 != own);
    };
    // The queue reports a directory that hangs.
    let _ = calls
        .post(discard)
        .and_then(|()| calls.call_blocking(DEADLINE, || ()));
}

fn calls(directory: &Path) -> CallQueue {
    CallQueue::shared(
        format!("the marker files in {}", directory.display()),
        "STOP_ME and the other markers are not obeyed meanwhile, but signals are.",
    )
}
