// SPDX-License-Identifier: Apache-2.0
//! Keeps requests to stop while a process goes from one run of its broker to the next.

use std::path::Path;

use parking_lot::Mutex;

use super::markers;
use crate::system::signals::Retention;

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
pub(crate) fn discard_stale_marker(directory: &Path) {
    let is_restart = HAS_DISCARDED
        .lock()
        .as_mut()
        .is_some_and(|it| std::mem::replace(it, true));
    if !is_restart {
        markers::take(directory, true);
    }
}
