// SPDX-License-Identifier: Apache-2.0
//! What the host measures for the metrics: latencies, dropped messages and the resources of the process.

use std::time::Duration;

use hind_model::measurement::{Histogram, Process};

/// The host's measurements.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Measurements {
    /// How long turns take.
    pub turns: Histogram,
    /// How long the journal takes to write and sync a group of records.
    pub syncs: Histogram,
    /// The messages that the broker has discarded.
    pub dropped: Dropped,
    /// The process.
    pub process: Process,
}

/// The messages that the broker has discarded since it became active, by reason.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Dropped {
    /// The address or the disk was full, and the policy is `DROP`.
    pub full: u64,
    /// They expired, and no queue of an expiry address took them.
    pub expired: u64,
    /// They used up their delivery attempts, and no queue of a dead-letter address took them.
    pub undeliverable: u64,
}

/// The process against its limits, for the console.
#[doc(hidden)]
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Load {
    pub process: Process,
    /// The memory of the machine or control group, in bytes.
    pub memory_max: Option<u64>,
    /// The connections that were opened per second, over the last seconds.
    pub connection_rate: Option<f64>,
    /// The age of the oldest operation on a data directory that has not finished.
    pub oldest_disk_operation: Option<Duration>,
}
