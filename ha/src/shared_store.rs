// SPDX-License-Identifier: Apache-2.0
//! A primary and its backups over one disk: the holder of the store's lock serves (`ha/PROTOCOL.md`, §5, "Shared store").
//!
//! ```text
//! AwaitingLock ─ locked, and not reserved ─▶ recovers ─▶ Serving ─ the primary is back ─▶ Stopping ─▶ restarts
//!      ▲  │
//!      └──┘ locked, but reserved for the primary
//! ```
//!
//! There is one journal, so no broker can be behind. No clock decides who may serve: the operating system releases the lock
//! when its holder is gone. A holder that cannot check its lock only suspends its clients.
//! The lock file holds only the last holder's intent and address.
//!
//! A waiting primary takes over first, then the holder of the backup lock, then the further backups. The active broker
//! announces the first of them that can read the store.

use std::sync::Arc;
use std::time::Duration;

use hind_engine::engine::Engine;
use hind_engine::journal::{Level, Storage};
use hind_engine::management::facts::Backup;
use hind_model::time::Instant;
use hind_model::topology::Topology;

use crate::activation::stage::Stage;
use crate::effect::{Effects, HostCommand};
use crate::event::HaEvent;
use crate::identity::NodeState;

pub use crate::store_lock::{FailoverIntent, PeerStatus, Signature, StoreEvent, StoreRequest};
pub use hind_model::ha::StoreSettings;

#[doc(hidden)]
pub use crate::compat::shared_store::*;
#[doc(hidden)]
pub use crate::{event::SharedStoreEvent, store_lock::WaitingBroker};

/// B9: how long a backup serves at least before it fails back.
const SERVICE_MIN: Duration = Duration::from_secs(2);

/// What a node does after an event at the lock.
#[derive(Debug)]
pub(crate) enum AfterLockEvent {
    /// It holds the lock, and recovers the store.
    Recover,
    /// It stops in order.
    Stop,
    /// It has lost the lock for this reason, and acknowledges nothing more.
    Fail(String),
}

/// The state of a node with a shared store.
#[derive(Debug)]
pub(crate) struct Store {
    settings: StoreSettings,
    signature: Signature,
    /// The brokers that wait for the lock, in the order in which they take over.
    waiting: Vec<WaitingBroker>,
    /// Those of them that cannot read the store. Each is logged once.
    too_old: Vec<WaitingBroker>,
    /// The waiting primary did not take the lock that this backup left to it. It is passed over until it restarts.
    is_primary_hung: bool,
    /// The last time at which another process was seen to hold the lock.
    held: Option<Instant>,
    /// An operator has forced this broker to serve, although the store may be reserved for the primary.
    forced: bool,
    /// This backup stops so that the primary may serve.
    is_failing_back: bool,
    /// When this broker began to serve.
    serves_since: Instant,
    /// The primary waits, and this backup fails back at this time.
    fails_back_at: Option<Instant>,
    /// Until when the lock is certainly this broker's, if the host has said so.
    leased_until: Option<Instant>,
    /// That time has passed, and the broker holds back its clients.
    is_suspended: bool,
    /// The waiting broker knows that the lock is about to be free.
    is_leaving: bool,
    /// This broker serves clients after a takeover.
    takes_clients: bool,
    /// Its closed acceptors listen, because it is about to take over.
    listens: bool,
    /// Since when this backup has left the lock to a waiting primary.
    yields_since: Option<Instant>,
    /// The topology last published to clients.
    published: Option<Topology>,
    changes: u32,
    /// What was logged last, while it waits.
    logged: Option<HaEvent>,
}

impl Store {
    pub fn new(settings: StoreSettings, takes_clients: bool) -> Self {
        Self {
            settings,
            signature: Signature::default(),
            waiting: Vec::new(),
            too_old: Vec::new(),
            is_primary_hung: false,
            held: None,
            forced: false,
            is_failing_back: false,
            serves_since: Instant::default(),
            fails_back_at: None,
            leased_until: None,
            is_suspended: false,
            is_leaving: false,
            takes_clients,
            listens: false,
            yields_since: None,
            published: None,
            changes: 0,
            logged: None,
        }
    }

    pub fn held_elsewhere(&self) -> Option<Instant> {
        self.held
    }

    pub fn force(&mut self, effects: &mut Effects) {
        if self.is_further_backup() {
            let refused = HaEvent::SharedStore(SharedStoreEvent::NotForced);
            effects.turnings.push(refused);
        } else {
            self.forced = true;
        }
    }

    fn is_further_backup(&self) -> bool {
        self.logged == Some(HaEvent::SharedStore(SharedStoreEvent::AwaitsBackupLock))
    }

    /// Whether this broker may keep the lock. A waiting primary goes first even without `allow-failback`, because it is the
    /// one that clients were told of. If it does not take the lock it is hung, and is given only a few seconds.
    fn may_serve(&mut self, legacy: FailoverIntent, other: &PeerStatus, now: Instant) -> bool {
        const PRIMARY_TIMEOUT: Duration = Duration::from_secs(3);
        if self.settings.primary || self.forced {
            return true;
        }
        if other.waits {
            let since = *self.yields_since.get_or_insert(now);
            self.is_primary_hung =
                legacy != FailoverIntent::Kept && now.since(since) > PRIMARY_TIMEOUT;
            return self.is_primary_hung;
        }
        self.yields_since = None;
        matches!(legacy, FailoverIntent::Open | FailoverIntent::Leaving)
    }

    /// Whether it serves as soon as the lock is free.
    pub fn may_take_over(&self) -> bool {
        self.logged != Some(HaEvent::LeftToPrimary) && !self.is_further_backup()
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

    /// The waiting brokers that can take over, in the order in which they do.
    fn successors(&self) -> impl Iterator<Item = &WaitingBroker> {
        let is_hung = |it: &WaitingBroker| it.is_primary && self.is_primary_hung;
        let waiting = self.waiting.iter();
        waiting.filter(move |it| !is_hung(it) && !self.too_old.contains(it))
    }

    /// The addresses of the waiting brokers that can take over.
    pub fn successor_addresses(&self) -> impl Iterator<Item = &Arc<str>> {
        self.successors().filter_map(|it| it.address.as_ref())
    }

    fn successor_address(&self, rank: usize) -> Option<Arc<str>> {
        self.successors().nth(rank)?.address.clone()
    }

    /// Publishes the topology to clients, if it has changed. Nothing is published before a holder has written the node id.
    fn publish_topology(
        &mut self,
        epoch: u64,
        is_here: bool,
        active: Option<Arc<str>>,
        backup: Option<Arc<str>>,
        effects: &mut Effects,
    ) {
        if self.signature.node_id.is_empty() {
            return;
        }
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

    /// Publishes this broker as the active one, with the first successor that can read a store of this level.
    fn announce(&mut self, level: Level, effects: &mut Effects) {
        let too_old = self.waiting.iter().filter(|it| !it.reads(level));
        let too_old: Vec<_> = too_old.cloned().collect();
        for broker in too_old.iter().filter(|it| !self.too_old.contains(it)) {
            let address = broker.address.clone();
            let event = SharedStoreEvent::TooOld { address, level };
            effects.turnings.push(HaEvent::SharedStore(event));
        }
        self.too_old = too_old;
        self.publish_topology(
            self.signature.epoch,
            true,
            self.settings.address.clone(),
            self.successor_address(0),
            effects,
        );
    }

    /// The format level to which the store may rise: the lowest of the waiting brokers. While the primary or every backup
    /// is down, its level is unknown, and it must still be able to return.
    fn allowed_level(&self) -> Level {
        let has_primary = self.settings.primary || self.waiting.iter().any(|it| it.is_primary);
        let lowest = self.waiting.iter().map(|it| it.level).min().flatten();
        lowest.filter(|_| has_primary).unwrap_or(Level::FIRST)
    }

    /// Handles an event at the lock of the store.
    #[must_use]
    pub fn on_event(
        &mut self,
        now: Instant,
        event: StoreEvent,
        stage: &Stage,
        engine: &mut Engine,
        storage: &mut Storage,
        effects: &mut Effects,
    ) -> Option<AfterLockEvent> {
        let awaits_lock = matches!(stage, Stage::AwaitingLock);
        match event {
            StoreEvent::Held(asked, signature) if awaits_lock => {
                self.stand_by(asked, signature, effects)
            }
            StoreEvent::BackupLockHeld(held, signature) if awaits_lock => {
                self.await_backup_lock(held, signature, effects)
            }
            StoreEvent::Locked(signature, other) if awaits_lock => {
                return self.on_locked(now, signature, &other, effects);
            }
            // It was in flight when the stage changed.
            StoreEvent::Held(..) | StoreEvent::BackupLockHeld(..) | StoreEvent::Locked(..) => {}
            StoreEvent::Waiting(waiting) => {
                self.is_primary_hung &= waiting.iter().any(|it| it.is_primary);
                self.waiting = waiting;
                return self.apply_waiting(now, stage, engine, storage, effects);
            }
            StoreEvent::Other(PeerStatus { address, waits }) => {
                let peer = waits.then_some(WaitingBroker {
                    address,
                    is_primary: !self.settings.primary,
                    level: None,
                });
                let event = StoreEvent::Waiting(peer.into_iter().collect());
                return self.on_event(now, event, stage, engine, storage, effects);
            }
            StoreEvent::Signed(FailoverIntent::Leaving) => {
                self.is_leaving = true;
                return Some(AfterLockEvent::Stop);
            }
            // The list may have come during the recovery.
            StoreEvent::Signed(_) => {
                return self.apply_waiting(now, stage, engine, storage, effects);
            }
            StoreEvent::Leased(until) => self.leased_until = Some(until),
            StoreEvent::Lost(why) => return Some(AfterLockEvent::Fail(why)),
        }
        None
    }

    /// B6: opens the closed acceptors for a takeover, or closes them again. They hold their clients until the node serves.
    fn listen(&mut self, takes_over: bool, effects: &mut Effects) {
        let listens = takes_over && self.takes_clients;
        if std::mem::replace(&mut self.listens, listens) != listens {
            effects.doors.push(HostCommand::Listen(listens));
        }
    }

    /// Another process holds the lock, and this broker requests it.
    fn stand_by(&mut self, asked: Instant, signature: Signature, effects: &mut Effects) {
        let is_leaving = signature.legacy == FailoverIntent::Leaving;
        self.held = (!is_leaving).then_some(asked);
        let goes_first = |it: &WaitingBroker| it.is_primary && it.address != signature.address;
        let is_next = !std::mem::take(&mut self.waiting).iter().any(goes_first);
        self.listen(is_leaving && is_next, effects);
        let (primary, node_id) = (self.settings.primary, Arc::clone(&signature.node_id));
        self.signature = signature;
        self.publish_topology(
            self.signature.epoch,
            false,
            self.signature.address.clone(),
            self.settings.address.clone(),
            effects,
        );
        self.log_once(HaEvent::AwaitsLock { primary, node_id }, effects);
    }

    /// A further backup redirects its clients to the active broker, and does not name itself as the backup.
    fn await_backup_lock(
        &mut self,
        held: Option<Instant>,
        signature: Signature,
        effects: &mut Effects,
    ) {
        // With any other intent, the holder is stopping or has not begun to serve.
        self.held = held.filter(|_| signature.legacy == FailoverIntent::Open);
        self.signature = signature;
        self.publish_topology(
            self.signature.epoch,
            false,
            self.signature.address.clone(),
            None,
            effects,
        );
        let event = HaEvent::SharedStore(SharedStoreEvent::AwaitsBackupLock);
        self.log_once(event, effects);
    }

    fn on_locked(
        &mut self,
        now: Instant,
        previous: Signature,
        other: &PeerStatus,
        effects: &mut Effects,
    ) -> Option<AfterLockEvent> {
        self.held = None;
        if !self.may_serve(previous.legacy, other, now) {
            effects.store.push(StoreRequest::LetGo);
            self.listen(false, effects);
            if !other.waits {
                self.log_once(HaEvent::LeftToPrimary, effects);
            }
            return None;
        }
        // At an ordinary start, scripts take an open port for a broker that is ready.
        let has_waited = self.logged.is_some();
        self.listen(has_waited, effects);
        let primary = self.settings.primary;
        self.log_once(HaEvent::HasLock { primary }, effects);
        effects.store.push(StoreRequest::Open);
        let is_outdated =
            previous.address != self.settings.address || previous.legacy == FailoverIntent::Leaving;
        if !previous.node_id.is_empty() && is_outdated {
            // During the recovery, the waiting brokers would redirect their clients to the previous holder, or listen.
            effects.store.push(StoreRequest::Sign(Signature {
                legacy: match previous.legacy {
                    FailoverIntent::Leaving => FailoverIntent::Open,
                    legacy => legacy,
                },
                address: self.settings.address.clone(),
                ..previous
            }));
        }
        Some(AfterLockEvent::Recover)
    }

    /// Applies the list of waiting brokers: to the format level, the topology and the failback.
    fn apply_waiting(
        &mut self,
        now: Instant,
        stage: &Stage,
        engine: &mut Engine,
        storage: &mut Storage,
        effects: &mut Effects,
    ) -> Option<AfterLockEvent> {
        storage.allow_level(self.allowed_level());
        let is_serving = matches!(stage, Stage::Serving);
        if is_serving {
            self.announce(storage.level(), effects);
        }
        let successor = self.successors().next();
        engine.set_backup_state(successor.map_or(Backup::Absent, |_| Backup::Waiting));
        let has_returned = successor.is_some_and(|it| it.is_primary);
        let fails_back = is_serving && has_returned && self.settings.standby.allow_failback;
        self.fails_back_at = fails_back.then(|| self.serves_since.after(SERVICE_MIN));
        self.on_time(now, stage, effects)
    }

    /// When [`Store::on_time`] or [`Store::follow_lease`] is due.
    pub fn deadline(&self, stage: &Stage) -> Option<Instant> {
        let lease = (self.leased_until).filter(|_| stage.serves() && !self.is_suspended);
        self.fails_back_at.into_iter().chain(lease).min()
    }

    pub fn awaits_failback(&self) -> bool {
        self.fails_back_at.is_some()
    }

    pub fn is_suspended(&self) -> bool {
        self.is_suspended
    }

    /// B10: suspends a serving broker when its lease has expired, and resumes it on a renewal. Returns whether that has changed.
    pub fn follow_lease(&mut self, now: Instant, stage: &Stage, effects: &mut Effects) -> bool {
        let is_over = stage.serves() && self.leased_until.is_some_and(|until| until <= now);
        if std::mem::replace(&mut self.is_suspended, is_over) == is_over {
            return false;
        }
        if is_over {
            let event = HaEvent::SharedStore(SharedStoreEvent::LeaseOver);
            effects.turnings.push(event);
        } else if stage.serves() {
            effects.turnings.push(HaEvent::AnswersAgain);
        }
        true
    }

    /// Begins the failback, if that is due.
    #[must_use]
    pub fn on_time(
        &mut self,
        now: Instant,
        stage: &Stage,
        effects: &mut Effects,
    ) -> Option<AfterLockEvent> {
        self.fails_back_at.take_if(|at| *at <= now)?;
        if !matches!(stage, Stage::Serving) {
            return None;
        }
        self.is_failing_back = true;
        self.log_once(HaEvent::PrimaryReturns, effects);
        Some(AfterLockEvent::Stop)
    }

    /// Writes this broker's signature and publishes the topology, as it begins to serve.
    pub fn sign(
        &mut self,
        now: Instant,
        identity: &NodeState,
        level: Level,
        effects: &mut Effects,
    ) {
        assert_eq!(
            self.held, None,
            "§5: only the holder of the store's lock serves"
        );
        self.serves_since = now;
        self.signature = Signature {
            legacy: FailoverIntent::Open,
            node_id: identity.node_id.to_string().into(),
            epoch: identity.epoch,
            address: self.settings.address.clone(),
        };
        effects
            .store
            .push(StoreRequest::Sign(self.signature.clone()));
        self.announce(level, effects);
        if !self.settings.primary {
            effects.turnings.push(HaEvent::BackupServes);
        }
    }

    /// Before a stop with failover: redirects the clients to the successor, but only after it has learnt that the lock
    /// is about to be free, or it would send them back. Returns whether the stop has to wait for that.
    pub fn redirect_to_peer(&mut self, effects: &mut Effects) -> bool {
        if !self.is_failing_back && !self.settings.failover_on_shutdown {
            return false;
        }
        if self.is_leaving {
            // Newer than this broker's updates, and older than its successor's.
            let epoch = self.signature.epoch + 1;
            // If no other broker waits, the clients keep this address, so that they find it after a full stop.
            let backup = self.successor_address(1).or(self.settings.address.clone());
            self.publish_topology(epoch, false, self.successor_address(0), backup, effects);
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
