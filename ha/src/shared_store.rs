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

use hind_engine::engine::Engine;
use hind_engine::management::facts::Backup;
use hind_engine::storage::Level;
use hind_model::time::Instant;
use hind_model::topology::Topology;

use crate::activation::stage::Stage;
use crate::effect::Effects;
use crate::event::HaEvent;
use crate::identity::NodeState;

pub use crate::store_lock::{FailoverIntent, PeerStatus, Signature, StoreEvent, StoreRequest};
pub use hind_model::ha::StoreSettings;

#[doc(hidden)]
pub use crate::compat::shared_store::*;

/// What a node does after an event at the lock.
#[derive(Debug)]
pub(crate) enum AfterLockEvent {
    /// It holds the lock, and recovers the store.
    Recover,
    /// It stops in order.
    Stop,
    /// It has lost the lock for this reason, and acknowledges nothing more.
    Fail(String),
    /// Its store may rise to this format level.
    AllowLevel(Level),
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
    pub fn set_failover_on_shutdown(&mut self, fails_over: bool) {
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

    /// Handles an event at the lock of the store.
    #[must_use]
    pub fn on_event(
        &mut self,
        now: Instant,
        event: StoreEvent,
        stage: &Stage,
        engine: &mut Engine,
        effects: &mut Effects,
    ) -> Option<AfterLockEvent> {
        match event {
            StoreEvent::Held(asked, signature) if matches!(stage, Stage::AwaitingLock) => {
                self.held = (signature.legacy != FailoverIntent::Leaving).then_some(asked);
                self.other.clone_from(&signature.address);
                let epoch = signature.epoch;
                self.signature = signature;
                self.publish_topology(epoch, false, effects);
                let primary = self.settings.primary;
                let node_id = Arc::clone(&self.signature.node_id);
                self.log_once(HaEvent::AwaitsLock { primary, node_id }, effects);
            }
            StoreEvent::Locked(signature, other) if matches!(stage, Stage::AwaitingLock) => {
                self.held = None;
                let may_serve = self.may_serve(signature.legacy, &other, now);
                self.other = other.address.or(self.other.take());
                if other.waits {
                    engine.set_backup_state(Backup::Waiting);
                }
                if !may_serve {
                    effects.store.push(StoreRequest::LetGo);
                    if !other.waits {
                        self.log_once(HaEvent::LeftToPrimary, effects);
                    }
                    return None;
                }
                let primary = self.settings.primary;
                self.log_once(HaEvent::HasLock { primary }, effects);
                effects.store.push(StoreRequest::Open);
                return Some(AfterLockEvent::Recover);
            }
            StoreEvent::Other(other) => {
                self.other = other.address.or(self.other.take());
                engine.set_backup_state(if other.waits {
                    Backup::Waiting
                } else {
                    Backup::Absent
                });
                if !matches!(stage, Stage::Serving) {
                    return None;
                }
                let epoch = self.signature.epoch;
                self.publish_topology(epoch, true, effects);
                if other.waits && !self.settings.primary && self.settings.standby.allow_failback {
                    self.is_failing_back = true;
                    self.log_once(HaEvent::PrimaryReturns, effects);
                    return Some(AfterLockEvent::Stop);
                }
            }
            StoreEvent::OtherLevel(level) => {
                return Some(AfterLockEvent::AllowLevel(level.unwrap_or(Level::FIRST)));
            }
            StoreEvent::Signed(FailoverIntent::Leaving) => {
                self.is_leaving = true;
                return Some(AfterLockEvent::Stop);
            }
            StoreEvent::Signed(_) => {}
            StoreEvent::Lost(why) => return Some(AfterLockEvent::Fail(why)),
            // It was in flight when the stage changed.
            StoreEvent::Held(..) | StoreEvent::Locked(..) => {}
        }
        None
    }

    /// Writes this broker's signature and publishes the topology, as it begins to serve.
    pub fn sign(&mut self, identity: &NodeState, effects: &mut Effects) {
        assert_eq!(
            self.held, None,
            "§5: only the holder of the store's lock serves"
        );
        self.signature = Signature {
            legacy: FailoverIntent::Open,
            node_id: identity.node_id.to_string().into(),
            epoch: identity.epoch,
            address: self.settings.address.clone(),
        };
        effects
            .store
            .push(StoreRequest::Sign(self.signature.clone()));
        self.publish_topology(identity.epoch, true, effects);
        if !self.settings.primary {
            effects.turnings.push(HaEvent::BackupServes);
        }
    }

    /// Before a stop with failover: redirects the clients to the peer, but only after the peer has learnt that the lock
    /// is about to be free, or it would send them back. Returns whether the stop has to wait for that.
    pub fn redirect_to_peer(&mut self, effects: &mut Effects) -> bool {
        if !self.is_failing_back && !self.settings.failover_on_shutdown {
            return false;
        }
        if self.is_leaving {
            // Newer than this broker's updates, and older than its successor's.
            let epoch = self.signature.epoch + 1;
            self.publish_topology(epoch, false, effects);
            return false;
        }
        self.signature.legacy = FailoverIntent::Leaving;
        let signature = self.signature.clone();
        effects.store.push(StoreRequest::Sign(signature));
        true
    }

    /// After an orderly stop without failover: reserves the store for the primary.
    pub fn leave(&mut self, effects: &mut Effects) {
        if !self.is_failing_back && !self.settings.failover_on_shutdown {
            self.signature.legacy = FailoverIntent::Kept;
            let signature = self.signature.clone();
            effects.store.push(StoreRequest::Sign(signature));
        }
    }
}
