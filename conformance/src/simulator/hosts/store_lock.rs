// SPDX-License-Identifier: Apache-2.0
//! The locks of a shared store, as a file server keeps them. They follow `StoreLock` of `hind-disk`.

use hind_engine::journal::Level;
use hind_ha::shared_store::{FailoverIntent, PeerStatus, Signature, StoreEvent, WaitingBroker};
use hind_model::time::Instant;

use super::Broker;

/// The locks of one store, and the content of its lock file.
#[derive(Debug, Default)]
pub(super) struct StoreLock {
    pub signature: Signature,
    holder: Option<Broker>,
    /// The holder has opened the store.
    is_kept: bool,
    primary: Option<Broker>,
    /// The one backup that requests the store's lock.
    backup: Option<Broker>,
    /// The one further backup that requests that role.
    next_backup: Option<Broker>,
}

impl StoreLock {
    pub fn is_held_by(&self, broker: Broker) -> bool {
        self.holder == Some(broker)
    }

    pub fn is_kept_by(&self, broker: Broker) -> bool {
        self.is_held_by(broker) && self.is_kept
    }

    /// A broker that does not hold the lock requests it. Returns the events for its node.
    pub fn request(&mut self, broker: Broker, now: Instant) -> Vec<StoreEvent> {
        let signature = self.signature.clone();
        self.advance_role(broker);
        let other = match broker.rank {
            0 => self.backup,
            _ if self.backup == Some(broker) => self.primary,
            _ => {
                let held = self.holder.map(|_| now);
                return vec![StoreEvent::BackupLockHeld(held, signature)];
            }
        };
        if self.holder.is_none() {
            self.holder = Some(broker);
            let other = PeerStatus {
                address: other.map(|it| it.address().into()),
                waits: other.is_some(),
            };
            return vec![self.waiting(broker), StoreEvent::Locked(signature, other)];
        }
        let list = (signature.legacy == FailoverIntent::Leaving).then(|| self.waiting(broker));
        Vec::from_iter(list.into_iter().chain([StoreEvent::Held(now, signature)]))
    }

    fn advance_role(&mut self, broker: Broker) {
        if broker.rank == 0 {
            self.primary = Some(broker);
        } else if self.backup != Some(broker) {
            self.next_backup.get_or_insert(broker);
            if self.backup.is_none() && self.next_backup == Some(broker) {
                self.backup = self.next_backup.take();
            }
        }
    }

    /// The other brokers that have a role, in the order in which they take over.
    pub fn waiting(&self, beside: Broker) -> StoreEvent {
        let roles = [self.primary, self.backup, self.next_backup];
        let others = roles.into_iter().flatten().filter(|it| *it != beside);
        StoreEvent::Waiting(Vec::from_iter(others.map(|it| WaitingBroker {
            address: Some(it.address().into()),
            is_primary: it.rank == 0,
            level: Some(Level::HIGHEST),
        })))
    }

    /// The holder keeps the lock. A backup thereby frees its role for the next one.
    pub fn keep(&mut self) {
        self.is_kept = true;
        self.backup.take_if(|it| Some(*it) == self.holder);
    }

    /// The holder declines the lock, and keeps its role.
    pub fn release(&mut self) {
        (self.holder, self.is_kept) = (None, false);
    }

    /// Releases all locks of a broker.
    pub fn leave(&mut self, broker: Broker) {
        if self.is_held_by(broker) {
            self.release();
        }
        for role in [&mut self.primary, &mut self.backup, &mut self.next_backup] {
            role.take_if(|it| *it == broker);
        }
    }
}
