// SPDX-License-Identifier: Apache-2.0
//! Stores owners, at once or when the format level allows it.

use std::sync::Arc;

use hind_model::id::ClientSessionId;
use hind_model::security::rights::OwnershipPolicy;

use super::Store;
use crate::journal::Level;
use crate::journal::record::{OwnerRecord, Record};
use crate::turn::Turn;

impl Store {
    /// The policy in force. Without security there are no users, and so no owners.
    pub(crate) fn ownership(&self) -> OwnershipPolicy {
        match self.settings().security_enabled {
            true => self.settings().security.access().ownership,
            false => OwnershipPolicy::None,
        }
    }

    /// The owner of the persistent MQTT session or the prepared XA branch with this id.
    pub(crate) fn owner(&self, of: u64) -> Option<&Arc<str>> {
        self.state.owners().of(of)
    }

    /// Sets an owner; `None` changes nothing. For a new session or branch, call it before that is written: a crash in between then
    /// leaves nothing without its owner.
    pub(crate) fn set_owner(&mut self, of: u64, user: Option<Arc<str>>, turn: &mut Turn<'_>) {
        let is_wanted = self.ownership() != OwnershipPolicy::None;
        let Some(user) = user.filter(|it| is_wanted && self.owner(of) != Some(it)) else {
            return;
        };
        if self.mirrors.is_on() {
            self.note_session_change(ClientSessionId(of), None);
        }
        if turn.storage.allows(Level::FIFTH) {
            self.write(
                None,
                &[Record::Owner(OwnerRecord { of, user })],
                false,
                turn,
            );
        } else {
            self.state.owners.unstored.insert(of, user);
        }
    }

    /// Writes the owners that are only in memory, if the format level allows it, until the work budget ends.
    pub(crate) fn store_owners(&mut self, turn: &mut Turn<'_>) {
        while turn.storage.allows(Level::FIFTH)
            && !self.is_exhausted()
            && let Some((of, user)) = self.state.owners.unstored.pop_first()
        {
            self.write(None, &[Record::Owner(OwnerRecord { of, user })], true, turn);
        }
    }
}
