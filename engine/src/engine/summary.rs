// SPDX-License-Identifier: Apache-2.0
//! The few figures of the engine that a host publishes after every turn.

use super::Engine;
use crate::management::facts::Backup;

/// The engine's part of a broker's health. Taking it costs a few loads.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Summary {
    /// The memory that messages take, in bytes.
    pub memory_used: u64,
    /// `global-max-size`, in bytes.
    pub memory_limit: Option<u64>,
    /// Whether `disk-full-policy` applies.
    pub is_disk_full: bool,
    /// The state of the backup.
    pub backup: Backup,
    /// Messages dropped because their address or the disk was full.
    pub dropped_full: u64,
    /// Expired messages that no queue of an expiry address took.
    pub dropped_expired: u64,
    /// Undeliverable messages that no queue of a dead-letter address took.
    pub dropped_dead: u64,
}

impl Engine {
    /// The current [`Summary`].
    pub fn summary(&self) -> Summary {
        Summary {
            memory_used: self.store.state().memory().bytes,
            memory_limit: self.store.settings().global_max_bytes,
            is_disk_full: self.flow.is_disk_full(),
            backup: self.management.backup_state(),
            dropped_full: self.store.dropped().full,
            dropped_expired: self.store.dropped().expired,
            dropped_dead: self.store.dropped().dead,
        }
    }
}
