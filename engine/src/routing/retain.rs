// SPDX-License-Identifier: Apache-2.0
//! Stores, replaces and expires retained messages.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::event::Refusal;
use hind_model::message::Message;

use super::Router;
use crate::storage::record::{MessageRecord, Record};
use crate::turn::{Turn, Unit};

/// How many expired ones are dropped in one go.
const EXPIRY_PORTION: usize = 256;

impl Router {
    /// Whether one more message may be retained: they take memory and go to no page, so there is a limit to them.
    pub(crate) fn admit_retained(&self, message: &Message) -> Result<(), Refusal> {
        let address = split_fqqn(&message.address).0;
        let replaced = self
            .cx
            .state
            .retained
            .of(address)
            .map_or(0, |one| one.size());
        let bytes = self
            .cx
            .state
            .retained
            .memory()
            .bytes
            .saturating_sub(replaced);
        let is_removal = message.body.is_empty();
        if !is_removal && bytes + message.size() > self.cx.settings.limits.retained_bytes {
            return Err(Refusal::LimitReached("bytes of retained messages"));
        }
        Ok(())
    }

    /// Appends what makes a message the retained one of its address, or, if it has no body, the last one none. `message`
    /// is as it was sent, with the id and the expiration it was routed with.
    pub(crate) fn retain(&mut self, message: Arc<Message>, unit: &mut Unit) {
        let address = split_fqqn(&message.address).0;
        if self.cx.settings.wildcard.is_wildcard(address) {
            return;
        }
        if message.body.is_empty() {
            let before = self.cx.state.retained.of(address);
            unit.extend(before.map(|before| Record::RetainedRemoved(before.id)));
            return;
        }
        unit.push(Record::Retained(MessageRecord {
            message,
            routes: Default::default(),
        }));
    }

    /// Drops retained messages whose time is over. Whether there may be more of them.
    pub(crate) fn expire_retained(&mut self, turn: &mut Turn<'_>) -> bool {
        let expired = self
            .cx
            .state
            .retained
            .expired(turn.now.wall, EXPIRY_PORTION);
        let unit: Unit = expired
            .iter()
            .copied()
            .map(Record::RetainedRemoved)
            .collect();
        self.cx.commit(None, &unit, false, turn);
        unit.len() == EXPIRY_PORTION
    }
}
