// SPDX-License-Identifier: Apache-2.0
//! The lock of a shared store: what its file holds, and what a node and its host exchange about it.

use std::sync::Arc;

use hind_engine::journal::Level;
use hind_model::time::Instant;

/// Whether the last holder of a shared store's lock lets the backup take over.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum FailoverIntent {
    /// No broker has served yet: the primary goes first.
    #[default]
    None,
    /// Either broker may serve. A crash leaves this too.
    Open,
    /// The holder has stopped in order: the backup waits for the primary.
    Kept,
    /// The holder is about to release the lock, and the waiting broker may serve.
    Leaving,
}

/// What the holder of a shared store's lock writes into the lock file.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Signature {
    /// Whether the backup may take over.
    pub legacy: FailoverIntent,
    /// The node id.
    pub node_id: Arc<str>,
    /// The epoch in which it serves.
    pub epoch: u64,
    /// Where its clients reach it.
    pub address: Option<Arc<str>>,
}

/// An event at the lock of a shared store.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum StoreEvent {
    /// Another process held the lock at this time, with this signature.
    Held(Instant, Signature),
    /// This process has obtained the lock: the previous holder's signature, and the peer's status.
    Locked(Signature, PeerStatus),
    /// The peer has started or stopped while this broker serves.
    Other(PeerStatus),
    /// A [signature](StoreRequest::Sign) has been written. For a hand-over, the host has also waited for the successor to listen.
    Signed(FailoverIntent),
    /// The lock was lost although this process did not release it, for this reason.
    Lost(String),
    /// The brokers that wait for the lock, in the order in which they take over: at most the primary and two backups. It
    /// replaces [`StoreEvent::Other`], and comes before [`StoreEvent::Locked`] and after each change. During a hand-over it
    /// also comes before [`StoreEvent::Held`], and then includes a primary that holds the lock.
    #[doc(hidden)]
    Waiting(Vec<WaitingBroker>),
    /// Another backup holds the backup lock, so this one does not request the store's. With the time at which a process
    /// held that, if one did, and the signature.
    #[doc(hidden)]
    BackupLockHeld(Option<Instant>, Signature),
    /// The file server has confirmed the lock, and gives it to no other broker before this time. It comes before
    /// [`StoreEvent::Locked`], and then periodically.
    #[doc(hidden)]
    Leased(Instant),
}

/// The status of the other broker of a shared store, as its lock shows it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct PeerStatus {
    /// Its address for clients, if it has ever run.
    pub address: Option<Arc<str>>,
    /// It runs, and waits for the lock.
    pub waits: bool,
}

/// A running broker that waits for the lock of a shared store.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct WaitingBroker {
    /// Its address for clients, if it has one.
    pub address: Option<Arc<str>>,
    /// It is configured as the primary.
    pub is_primary: bool,
    /// The highest format level that it supports. A broker of level 2 or below states none.
    pub level: Option<Level>,
}

impl WaitingBroker {
    /// Whether it can open a store of this format level.
    pub(crate) fn reads(&self, level: Level) -> bool {
        level <= self.level.unwrap_or(Level::REPAIR)
    }
}

/// A request to the host about the lock of a shared store, carried out in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum StoreRequest {
    /// Keep the lock, and open the store.
    Open,
    /// Release the lock, and request it again after a pause.
    LetGo,
    /// Write this signature, and report when it is written.
    Sign(Signature),
}
