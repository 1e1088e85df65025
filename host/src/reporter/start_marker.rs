// SPDX-License-Identifier: Apache-2.0
//! Deletes the file on which `bin/artemis-service start` waits.
//!
//! The script uses a file because `sudo` passes neither variables nor descriptors to the broker.

use std::fs;
use std::path::Path;
use std::time::Instant;

use super::Shared;
use super::readiness::{PERIOD_UNTIL_READY, Readiness};

/// Deletes `marker` when the start is complete, unless the process ends first.
pub(super) fn run(shared: &Shared, marker: &Path) {
    let mut readiness = Readiness::default();
    while !readiness.observe(shared.status().as_ref(), Instant::now()) {
        if !shared.pause(PERIOD_UNTIL_READY) {
            return;
        }
    }
    // The script deletes the file itself after its time limit, and then names the log.
    let _ = fs::remove_file(marker);
}
