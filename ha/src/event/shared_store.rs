// SPDX-License-Identifier: Apache-2.0
//! The events about the further brokers and the lease of a shared store.

use std::sync::Arc;

use hind_engine::journal::Level;

/// An event about the order in which the brokers of a shared store take over, or about its lease.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SharedStoreEvent {
    /// Another backup holds the backup lock, so this one waits for it (AMQ221032).
    AwaitsBackupLock,
    /// A forced activation was refused, because another backup holds the backup lock.
    NotForced,
    /// The file server has not confirmed the lock in time, so client traffic is suspended.
    LeaseOver,
    /// A waiting broker cannot read the store, so it is neither announced nor failed back to.
    TooOld {
        /// Its address, if it has one.
        address: Option<Arc<str>>,
        /// The format level of the store.
        level: Level,
    },
}
