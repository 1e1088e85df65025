// SPDX-License-Identifier: Apache-2.0
//! Stores, replaces and expires retained messages.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::event::Refusal;
use hind_model::message::Message;

use super::Router;
use super::cluster::retained::{date_will, remember_expiry, supersede};
use crate::storage::record::{MessageRecord, Record};
use crate::turn::{Turn, Unit};

/// The maximum number of retained messages that one scan expires.
const EXPIRY_PORTION: usize = 256;

impl Router {
    /// Checks the limit on the bytes of retained messages, which stay in memory and are never paged.
    pub(crate) fn admit_retained(&self, message: &Message) -> Result<(), Refusal> {
        let address = split_fqqn(&message.address).0;
        let retained = &self.cx.state.retained;
        let replaced = retained.of(address).map_or(0, |one| one.size());
        let bytes = retained.memory().bytes.saturating_sub(replaced);
        let is_removal = message.body.is_empty();
        if !is_removal && bytes + message.size() > self.cx.settings.limits.retained_bytes {
            return Err(Refusal::LimitReached("bytes of retained messages"));
        }
        Ok(())
    }

    /// Adds to `unit` the record that makes a message the retained message of its address or, if its body is empty, removes
    /// the current one. `message` is the original, with the id and expiration that routing gave it.
    pub(crate) fn retain(&self, mut message: Arc<Message>, unit: &mut Unit) {
        if self
            .cx
            .settings
            .wildcard
            .is_wildcard(split_fqqn(&message.address).0)
        {
            return;
        }
        if !self.cluster.members.is_empty() {
            if let Some(made_at) = self.cluster.mqtt.will_made_at
                && !date_will(&self.cx.state, &mut message, made_at)
            {
                return;
            }
            supersede(&self.cx.state, &mut message, unit);
        }
        if message.body.is_empty() {
            let before = self.cx.state.retained.of(split_fqqn(&message.address).0);
            unit.extend(before.map(|before| Record::RetainedRemoved(before.id)));
            return;
        }
        unit.push(Record::Retained(MessageRecord {
            message,
            routes: Default::default(),
        }));
    }

    /// Removes one portion of expired retained messages. Returns whether there may be more.
    pub(crate) fn expire_retained(&mut self, turn: &mut Turn<'_>) -> bool {
        let retained = &self.cx.state.retained;
        let expired = retained.expired(turn.now.wall, EXPIRY_PORTION);
        for id in &expired {
            let mut unit = Unit::from_iter([Record::RetainedRemoved(*id)]);
            if !self.cluster.members.is_empty() {
                remember_expiry(&mut self.cx, *id, &mut unit, turn);
            }
            self.cx.commit(None, &unit, false, turn);
        }
        expired.len() == EXPIRY_PORTION
    }
}
