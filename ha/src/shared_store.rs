// SPDX-License-Identifier: Apache-2.0
//! Two brokers over one disk: the holder of the store's lock serves (`docs/internals/ha-protocol.md`, §5, "Shared store").
//!
//! ```text
//! AwaitingLock ─ locked, and not reserved ─▶ recovers ─▶ Serving ─ the primary is back ─▶ Stopping ─▶ restarts
//!      ▲  │
//!      └──┘ locked, but reserved for the primary
//! ```
//!
//! There is one journal, so neither broker can be behind. No clock is involved: the operating system releases the lock
//! when its holder is gone. The lock file holds only the last holder's intent and address.

use std::sync::Arc;
use std::time::Duration;

use hind_engine::management::facts::Backup;
use hind_engine::notice::Notice;
use hind_engine::storage::Level;
use hind_engine::storage::request::Request;
use hind_model::time::{Instant, Now};
use hind_model::topology::Topology;

use crate::activation::stage::Stage;
use crate::effect::{Effects, HostCommand};
use crate::node::{IDENTIFIED, Node};
use crate::pair::HaEvent;

pub use hind_model::ha::StoreSettings;

#[doc(hidden)]
pub use crate::compat::shared_store::*;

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
    /// A [signature](StoreRequest::Sign) has been written.
    Signed(FailoverIntent),
    /// The lock was lost although this process did not release it, for this reason.
    Lost(String),
    /// The highest format level that the waiting peer has stated; `None` if it is absent, or states none.
    OtherLevel(Option<Level>),
}

/// The status of the other broker of a shared store, as its lock shows it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct PeerStatus {
    /// Its address for clients, if it has ever run.
    pub address: Option<Arc<str>>,
    /// It runs, and waits for the lock.
    pub waits: bool,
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

/// The state of a node with a shared store.
#[derive(Debug)]
pub(crate) struct Store {
    settings: StoreSettings,
    signature: Signature,
    /// The peer's address.
    other: Option<Arc<str>>,
    /// The last time at which another process was seen to hold the lock.
    held: Option<Instant>,
    /// An operator has forced this broker to serve, although the store may be reserved for the primary.
    forced: bool,
    /// This backup stops so that the primary may serve.
    is_failing_back: bool,
    /// The waiting broker knows that the lock is about to be free.
    is_leaving: bool,
    /// Since when this backup has left the lock to a waiting primary.
    yields_since: Option<Instant>,
    /// The topology last published to clients.
    published: Option<Topology>,
    changes: u32,
    /// What was logged last, while it waits.
    logged: Option<HaEvent>,
}

impl Store {
    pub fn new(settings: StoreSettings) -> Self {
        Self {
            settings,
            signature: Signature::default(),
            other: None,
            held: None,
            forced: false,
            is_failing_back: false,
            is_leaving: false,
            yields_since: None,
            published: None,
            changes: 0,
            logged: None,
        }
    }

    pub fn held_elsewhere(&self) -> Option<Instant> {
        self.held
    }

    pub fn force(&mut self) {
        self.forced = true;
    }

    /// Whether this broker may keep the lock. A waiting primary that does not take it is hung, and is given only a few
    /// seconds.
    fn may_serve(&mut self, legacy: FailoverIntent, other: &PeerStatus, now: Instant) -> bool {
        const PRIMARY_TIMEOUT: Duration = Duration::from_secs(3);
        if self.settings.primary || self.forced {
            return true;
        }
        if other.waits && self.settings.standby.allow_failback {
            let since = *self.yields_since.get_or_insert(now);
            return legacy != FailoverIntent::Kept && now.since(since) > PRIMARY_TIMEOUT;
        }
        self.yields_since = None;
        matches!(legacy, FailoverIntent::Open | FailoverIntent::Leaving)
    }

    /// Whether it serves as soon as the lock is free.
    pub fn may_take_over(&self) -> bool {
        self.logged != Some(HaEvent::LeftToPrimary)
    }

    /// Lets the waiting broker take over when this one stops, whatever the configuration says.
    pub fn enable_failover_on_shutdown(&mut self) {
        self.settings.failover_on_shutdown = true;
    }

    /// Overrides `failover-on-shutdown` until the node restarts.
    pub(crate) fn set_failover_on_shutdown(&mut self, fails_over: bool) {
        self.settings.failover_on_shutdown = fails_over;
    }

    /// Whether the node restarts after it has stopped.
    pub fn restarts(&self) -> bool {
        self.is_failing_back && self.settings.standby.restart_backup
    }

    fn log_once(&mut self, event: HaEvent, effects: &mut Effects) {
        if self.logged.as_ref() != Some(&event) {
            self.logged = Some(event.clone());
            effects.turnings.push(event);
        }
    }

    /// Publishes the topology to clients, if it has changed.
    fn publish_topology(&mut self, epoch: u64, is_here: bool, effects: &mut Effects) {
        let own = self.settings.address.clone();
        let other = self.other.clone();
        let (active, backup) = if is_here { (own, other) } else { (other, own) };
        let mut topology = Topology {
            node_id: Arc::clone(&self.signature.node_id),
            event: 0,
            active,
            backup,
            is_here,
            ..Topology::default()
        };
        let published = self.published.as_ref();
        if published.is_some_and(|published| {
            topology.event = published.event;
            *published == topology
        }) {
            return;
        }
        self.changes = self.changes.saturating_add(1);
        topology.event = Topology::event(epoch, is_here, self.changes);
        self.published = Some(topology.clone());
        effects.topology = Some(topology);
    }
}

impl Node {
    /// Handles an event at the lock of the store.
    pub(crate) fn on_store_event(&mut self, now: Now, event: StoreEvent, effects: &mut Effects) {
        let store = self.store.as_mut();
        let store = store.expect("only a node with a shared store gets the events of its lock");
        match event {
            StoreEvent::Held(asked, signature)
                if matches!(self.activation, Stage::AwaitingLock) =>
            {
                store.held = (signature.legacy != FailoverIntent::Leaving).then_some(asked);
                store.other.clone_from(&signature.address);
                let epoch = signature.epoch;
                store.signature = signature;
                store.publish_topology(epoch, false, effects);
                let primary = store.settings.primary;
                let node_id = Arc::clone(&store.signature.node_id);
                store.log_once(HaEvent::AwaitsLock { primary, node_id }, effects);
            }
            StoreEvent::Locked(signature, other)
                if matches!(self.activation, Stage::AwaitingLock) =>
            {
                store.held = None;
                let may_serve = store.may_serve(signature.legacy, &other, now.monotonic);
                store.other = other.address.or(store.other.take());
                if other.waits {
                    self.engine.set_backup_state(Backup::Waiting);
                }
                if !may_serve {
                    effects.store.push(StoreRequest::LetGo);
                    if !other.waits {
                        store.log_once(HaEvent::LeftToPrimary, effects);
                    }
                    return;
                }
                let primary = store.settings.primary;
                store.log_once(HaEvent::HasLock { primary }, effects);
                effects.store.push(StoreRequest::Open);
                self.activation = Stage::ReadingState;
                effects.disk.push(Request::ReadState);
            }
            StoreEvent::Other(other) => {
                store.other = other.address.or(store.other.take());
                self.engine.set_backup_state(if other.waits {
                    Backup::Waiting
                } else {
                    Backup::Absent
                });
                if !matches!(self.activation, Stage::Serving) {
                    return;
                }
                let epoch = store.signature.epoch;
                store.publish_topology(epoch, true, effects);
                if other.waits && !store.settings.primary && store.settings.standby.allow_failback {
                    store.is_failing_back = true;
                    store.log_once(HaEvent::PrimaryReturns, effects);
                    self.stop_alone(now, effects);
                }
            }
            StoreEvent::OtherLevel(level) => {
                self.storage.allow_level(level.unwrap_or(Level::FIRST))
            }
            StoreEvent::Signed(FailoverIntent::Leaving) => {
                store.is_leaving = true;
                self.stop_alone(now, effects);
            }
            StoreEvent::Signed(_) => {}
            StoreEvent::Lost(why) => {
                effects.notices.push(Notice::StorageFailed(why));
                self.fail_storage(now, effects);
            }
            // It was in flight when the stage changed.
            StoreEvent::Held(..) | StoreEvent::Locked(..) => {}
        }
    }

    /// Waits for the lock; nothing is read before it is obtained.
    pub(crate) fn await_lock(&mut self, effects: &mut Effects) {
        self.activation = Stage::AwaitingLock;
        effects.doors.push(HostCommand::Ajar);
    }

    /// Writes this broker's signature and publishes the topology, as it begins to serve.
    pub(crate) fn sign(&mut self, effects: &mut Effects) {
        let Some(store) = &mut self.store else { return };
        let identity = self.identity.as_ref().expect(IDENTIFIED);
        assert_eq!(
            store.held, None,
            "§5: only the holder of the store's lock serves"
        );
        store.signature = Signature {
            legacy: FailoverIntent::Open,
            node_id: identity.node_id.to_string().into(),
            epoch: identity.epoch,
            address: store.settings.address.clone(),
        };
        effects
            .store
            .push(StoreRequest::Sign(store.signature.clone()));
        store.publish_topology(identity.epoch, true, effects);
        if !store.settings.primary {
            effects.turnings.push(HaEvent::BackupServes);
        }
    }

    /// Before a stop with failover: redirects the clients to the peer, but only after the peer has learnt that the lock
    /// is about to be free, or it would send them back. Returns whether the stop has to wait for that.
    pub(crate) fn redirect_to_peer(&mut self, effects: &mut Effects) -> bool {
        let Some(store) = &mut self.store else {
            return false;
        };
        if !store.is_failing_back && !store.settings.failover_on_shutdown {
            return false;
        }
        if store.is_leaving {
            // Newer than this broker's updates, and older than its successor's.
            let epoch = store.signature.epoch + 1;
            store.publish_topology(epoch, false, effects);
            return false;
        }
        store.signature.legacy = FailoverIntent::Leaving;
        let signature = store.signature.clone();
        effects.store.push(StoreRequest::Sign(signature));
        true
    }

    /// After an orderly stop without failover: reserves the store for the primary.
    pub(crate) fn leave_store(&mut self, effects: &mut Effects) {
        let Some(store) = &mut self.store else { return };
        if !store.is_failing_back && !store.settings.failover_on_shutdown {
            store.signature.legacy = FailoverIntent::Kept;
            let signature = store.signature.clone();
            effects.store.push(StoreRequest::Sign(signature));
        }
    }
}
