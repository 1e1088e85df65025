// SPDX-License-Identifier: Apache-2.0
//! Two brokers over one disk: the holder of the store's lock serves (`docs/ha-protocol.md`, §5, "Shared store").
//!
//! ```text
//! AwaitingLock ─ locked, and not left to the other ─▶ recovers ─▶ Serving ─ the primary is back ─▶ Stopping ─▶ begins anew
//!      ▲  │
//!      └──┘ locked, but left to the primary, which comes back
//! ```
//!
//! There is one log, so neither can be behind; and no clock decides anything: the system lets go of a lock when the process
//! that holds it is gone, and not before. What is written beside the lock says only what the last one that served wants,
//! and where both are for their clients.

use std::sync::Arc;
use std::time::Duration;

use hind_engine::management::facts::Backup;
use hind_engine::notice::Notice;
use hind_engine::storage::request::Request;
use hind_model::time::{Instant, Now};
use hind_model::topology::Topology;

use crate::activation::stage::Stage;
use crate::effect::{Effects, HostCommand};
use crate::node::{IDENTIFIED, Node};
use crate::pair::HaEvent;

pub use hind_model::ha::StoreSettings;

/// What the last one that served wants to happen while it is gone.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Legacy {
    /// Nobody has served yet: the primary does first.
    #[default]
    None,
    /// Whoever comes may serve. Also what a broker leaves that dies.
    Open,
    /// It has stopped and comes back: the backup waits for the primary.
    Kept,
    /// It is about to let go of the lock: whoever waits may serve in a moment.
    Leaving,
}

/// What is written beside the lock by the one that serves.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Signature {
    /// What it leaves behind.
    pub legacy: Legacy,
    /// The node id.
    pub node_id: Arc<str>,
    /// The epoch in which it serves.
    pub epoch: u64,
    /// Where its clients reach it.
    pub address: Option<Arc<str>>,
}

/// Something has happened at the lock.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum StoreEvent {
    /// Another process held it at this moment; what that one has written.
    Held(Instant, Signature),
    /// It belongs to this process; what the last holder has written, and what is known of the other half of the pair.
    Locked(Signature, Other),
    /// The other half of the pair has come or gone, while this one serves.
    Other(Other),
    /// What was to be [written](StoreRequest::Sign) is.
    Signed(Legacy),
    /// It is lost, though this process has not let go of it; why.
    Lost(String),
}

/// What is known at the lock of the other half of the pair.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Other {
    /// Where its clients reach it, if it has ever been there.
    pub address: Option<Arc<str>>,
    /// It runs, and wants the lock.
    pub waits: bool,
}

/// What the host is to do about the lock, in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum StoreRequest {
    /// Keep it, and open the disk.
    Open,
    /// Let go of it, and ask for it again after a while.
    LetGo,
    /// Write this beside it, and say when it is written.
    Sign(Signature),
}

/// What a node has that shares its store.
#[derive(Debug)]
pub(crate) struct Store {
    settings: StoreSettings,
    signature: Signature,
    /// Where the other half is.
    other: Option<Arc<str>>,
    /// Another process held the lock then.
    held: Option<Instant>,
    /// An operator wants it to serve, whatever was left to whom.
    forced: bool,
    /// It stops so that the primary may serve.
    is_failing_back: bool,
    /// Whoever waits for the lock knows that it is about to be free.
    is_leaving: bool,
    /// Since when it has left the lock to a primary that wants it, too.
    yields_since: Option<Instant>,
    /// What clients were told last.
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

    /// Whether the lock is meant for this one: by what the last holder left, and by who wants it. A primary that wants it
    /// and does not take it is hung, and waited for no longer than a moment.
    fn may_serve(&mut self, legacy: Legacy, other: &Other, now: Instant) -> bool {
        const PRIMARY_TIMEOUT: Duration = Duration::from_secs(3);
        if self.settings.primary || self.forced {
            return true;
        }
        if other.waits && self.settings.standby.allow_failback {
            let since = *self.yields_since.get_or_insert(now);
            return legacy != Legacy::Kept && now.since(since) > PRIMARY_TIMEOUT;
        }
        self.yields_since = None;
        matches!(legacy, Legacy::Open | Legacy::Leaving)
    }

    /// Whether it serves as soon as the lock is free.
    pub fn may_take_over(&self) -> bool {
        self.logged != Some(HaEvent::LeftToPrimary)
    }

    /// Whoever waits takes over when this one stops, whatever the configuration says.
    pub fn enable_failover_on_shutdown(&mut self) {
        self.settings.failover_on_shutdown = true;
    }

    /// Whether it begins anew when it has stopped.
    pub fn restarts(&self) -> bool {
        self.is_failing_back && self.settings.standby.restart_backup
    }

    fn log_once(&mut self, event: HaEvent, effects: &mut Effects) {
        if self.logged.as_ref() != Some(&event) {
            self.logged = Some(event.clone());
            effects.turnings.push(event);
        }
    }

    /// Tells clients where the node is served, if that is new to them.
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
            members: Arc::default(),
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
    /// Something has happened at the lock of the store.
    pub(crate) fn on_store_event(&mut self, now: Now, event: StoreEvent, effects: &mut Effects) {
        let store = self.store.as_mut();
        let store = store.expect("only a node with a shared store gets the events of its lock");
        match event {
            StoreEvent::Held(asked, signature)
                if matches!(self.activation, Stage::AwaitingLock) =>
            {
                store.held = (signature.legacy != Legacy::Leaving).then_some(asked);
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
            StoreEvent::Signed(Legacy::Leaving) => {
                store.is_leaving = true;
                self.stop_alone(now, effects);
            }
            StoreEvent::Signed(_) => {}
            StoreEvent::Lost(why) => {
                effects.notices.push(Notice::StorageFailed(why));
                self.fail_storage(now, effects);
            }
            // It was on its way when that changed.
            StoreEvent::Held(..) | StoreEvent::Locked(..) => {}
        }
    }

    /// Comes up beside its store: nothing is read before the lock is there.
    pub(crate) fn await_lock(&mut self, effects: &mut Effects) {
        self.activation = Stage::AwaitingLock;
        effects.doors.push(HostCommand::Ajar);
    }

    /// It serves from now on: whoever waits for the lock, and every client, may know.
    pub(crate) fn sign(&mut self, effects: &mut Effects) {
        let Some(store) = &mut self.store else { return };
        let identity = self.identity.as_ref().expect(IDENTIFIED);
        assert_eq!(
            store.held, None,
            "§5: only the holder of the store's lock serves"
        );
        store.signature = Signature {
            legacy: Legacy::Open,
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

    /// It is about to tell its clients to go. If another one is there for them they hear where to, but not before that one
    /// knows what they come for: it would send them back. Whether it has to wait for that.
    pub(crate) fn redirect_to_peer(&mut self, effects: &mut Effects) -> bool {
        let Some(store) = &mut self.store else {
            return false;
        };
        if !store.is_failing_back && !store.settings.failover_on_shutdown {
            return false;
        }
        if store.is_leaving {
            // Newer than what this one has said, older than what the next one will say.
            let epoch = store.signature.epoch + 1;
            store.publish_topology(epoch, false, effects);
            return false;
        }
        store.signature.legacy = Legacy::Leaving;
        let signature = store.signature.clone();
        effects.store.push(StoreRequest::Sign(signature));
        true
    }

    /// It has stopped in order. Whoever waits learns by that whether to take over.
    pub(crate) fn leave_store(&mut self, effects: &mut Effects) {
        let Some(store) = &mut self.store else { return };
        if !store.is_failing_back && !store.settings.failover_on_shutdown {
            store.signature.legacy = Legacy::Kept;
            let signature = store.signature.clone();
            effects.store.push(StoreRequest::Sign(signature));
        }
    }
}
