// SPDX-License-Identifier: Apache-2.0
//! The events about the further brokers of a shared store.

use std::sync::Arc;

use hind_engine::journal::Level;

/// An event about the order in which the brokers of a shared store take over.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SharedStoreEvent {
    /// Another backup holds the backup lock, so this one waits for it (AMQ221032).
    AwaitsBackupLock,
    /// A forced activation was refused, because another backup holds the backup lock.
    NotForced,
    /// A waiting broker cannot read the store, so it is neither announced nor failed back to.
    TooOld {
        /// Its address, if it has one.
        address: Option<Arc<str>>,
        /// The format level of the store.
        level: Level,
    },
}
