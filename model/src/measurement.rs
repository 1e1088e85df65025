// SPDX-License-Identifier: Apache-2.0
//! What the host measures and the web server reports: durations, and the resources of the process.

use std::time::Duration;

/// A distribution of durations.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Histogram {
    /// Each upper bound, in rising order, and the number of durations up to it.
    pub buckets: Vec<(Duration, u64)>,
    /// The number of all durations.
    pub count: u64,
    /// Their sum.
    pub sum: Duration,
}

/// The resources of the process. What the system does not report is `None`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Process {
    /// When it started, since the Unix epoch.
    pub started: Duration,
    /// The processor time that it has used.
    pub cpu: Duration,
    /// The processors that it may use.
    pub processors: Option<u64>,
    /// Its resident memory.
    pub resident_bytes: Option<u64>,
    /// Its address space.
    pub virtual_bytes: Option<u64>,
    /// Its threads.
    pub threads: Option<u64>,
    /// Its open file descriptors.
    pub descriptors: Option<u64>,
    /// The limit on those.
    pub descriptors_max: Option<u64>,
}
