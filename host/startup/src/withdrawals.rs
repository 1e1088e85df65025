// SPDX-License-Identifier: Apache-2.0
//! Counts how often a broker has withdrawn, across its runs in this process. A stalled disk could not store the count.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// How long a withdrawal lengthens the next probation.
const KEPT_FOR: Duration = Duration::from_secs(24 * 60 * 60);

/// Each withdrawal, with the address that the broker announces to its pair.
static RECENT: Mutex<Vec<(Arc<str>, Instant)>> = Mutex::new(Vec::new());

/// Notes that the broker at this address has withdrawn.
pub fn record(address: &Arc<str>) {
    let mut recent = RECENT.lock();
    recent.retain(|(_, at)| at.elapsed() < KEPT_FOR);
    recent.push((Arc::clone(address), Instant::now()));
}

pub(crate) fn count(address: &str) -> u32 {
    let recent = RECENT.lock();
    let counts = |(of, at): &&(Arc<str>, Instant)| **of == *address && at.elapsed() < KEPT_FOR;
    u32::try_from(recent.iter().filter(counts).count()).unwrap_or(u32::MAX)
}
