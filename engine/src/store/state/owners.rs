// SPDX-License-Identifier: Apache-2.0
//! The owners of persistent MQTT sessions and prepared XA branches. FORMAT.md, "Owners".

use std::sync::Arc;

use hind_model::id::{ClientSessionId, PreparedId};
use hind_model::ordered::OrderedMap;

use super::State;
use crate::id_map::IdMap;
use crate::journal::Liveness;
use crate::journal::record::{Key, OwnerRecord};

/// The users, by the id of what they own.
#[derive(Debug, Default)]
pub(crate) struct Owners {
    stored: IdMap<u64, Arc<str>>,
    /// Those that are only in memory, because the other broker of the pair may not read their records.
    pub(in crate::store) unstored: OrderedMap<u64, Arc<str>>,
}

impl Owners {
    pub fn of(&self, id: u64) -> Option<&Arc<str>> {
        self.unstored.get(&id).or_else(|| self.stored.get(id))
    }

    pub fn record(&self, of: u64) -> Option<OwnerRecord> {
        let user = Arc::clone(self.of(of)?);
        Some(OwnerRecord { of, user })
    }

    #[inline]
    pub fn has_unstored(&self) -> bool {
        !self.unstored.is_empty()
    }

    /// Whether the journal has taken an owner, so that it takes the unstored ones too.
    #[inline]
    pub fn can_store_more(&self) -> bool {
        self.has_unstored() && !self.stored.is_empty()
    }

    pub(super) fn stored(&self) -> impl Iterator<Item = (u64, &Arc<str>)> {
        self.stored.iter()
    }

    pub(super) fn remove(&mut self, id: u64, live: &mut Liveness) {
        self.stored.remove(id);
        self.unstored.remove(&id);
        live.dead(Key::Owner(id));
    }
}

impl State {
    pub(crate) fn owners(&self) -> &Owners {
        &self.owners
    }

    pub(super) fn apply_owner(&mut self, record: &OwnerRecord) {
        // It does not raise the highest id, because the log may end before the session or branch that has the id.
        self.owners.unstored.remove(&record.of);
        self.owners
            .stored
            .insert(record.of, Arc::clone(&record.user));
    }

    /// Whether the session or branch of an owner exists. A replica keeps an owner without one until it takes over.
    pub(super) fn has_owned(&self, id: u64) -> bool {
        self.client_sessions.get(ClientSessionId(id)).is_some()
            || self.prepared.get(PreparedId(id)).is_some()
    }

    /// After replay: removes the owners whose session or branch has ended, or was never written.
    pub(super) fn remove_orphan_owners(&mut self, live: &mut Liveness) {
        let orphans = self.owners.stored.keys().filter(|id| !self.has_owned(*id));
        for id in Vec::from_iter(orphans) {
            self.owners.remove(id, live);
        }
    }
}
