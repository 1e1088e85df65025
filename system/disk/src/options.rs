// SPDX-License-Identifier: Apache-2.0
//! Options of the data directories and the journal.

use std::path::PathBuf;
use std::time::Duration;

/// The data directories.
#[derive(Clone, Debug, Default)]
pub struct Directories {
    /// `journal-directory`: all records.
    pub journal: PathBuf,
    /// `node-manager-lock-directory`: where two brokers with one store find its lock; `None`: in the journal directory.
    pub lock: Option<PathBuf>,
    /// `bindings-directory`: kept for its name and place; Hind writes bindings to the journal.
    pub bindings: PathBuf,
    /// `large-messages-directory`.
    pub large_messages: PathBuf,
    /// `paging-directory`.
    pub paging: PathBuf,
    /// Whether a missing journal directory is created (`create-journal-dir`).
    pub create_journal: bool,
    /// Whether a missing bindings directory is created (`create-bindings-dir`).
    pub create_bindings: bool,
}

/// How the journal is written.
#[derive(Clone, Debug)]
pub struct JournalOptions {
    /// `journal-file-size`, in bytes.
    pub segment_size: u64,
    /// `journal-pool-files`: how many idle files are kept; `None` for all.
    pub pool_files: Option<usize>,
    /// `journal-min-files`: how many idle files are prepared ahead.
    pub min_files: usize,
    /// `journal-datasync`: `fdatasync`, else `fsync`.
    pub datasync: bool,
    /// Whether recovery reads segments ahead on other threads, which needs memory for several.
    pub read_ahead: bool,
    /// `journal-buffer-timeout`: the longest that a batch waits for others to share its sync.
    pub buffer_timeout: Duration,
}

impl Default for JournalOptions {
    fn default() -> Self {
        Self {
            segment_size: 10 << 20,
            pool_files: Some(10),
            min_files: 2,
            datasync: true,
            read_ahead: true,
            buffer_timeout: Duration::from_micros(500),
        }
    }
}
