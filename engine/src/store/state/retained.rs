// SPDX-License-Identifier: Apache-2.0
//! Applies the records of retained messages.

use std::sync::Arc;

use hind_model::id::MessageId;
use hind_model::message::Message;

use super::State;
use crate::journal::Liveness;
use crate::journal::record::Key;
use crate::mqtt_state::retained::Put;

/// Records about retained messages.
impl State {
    pub(super) fn apply_retained(&mut self, message: &Arc<Message>, live: &mut Liveness) {
        match self.retained.put(message) {
            Put::Added(before) => {
                self.large.acquire_of(message);
                self.charge_globally(message);
                if let Some(before) = before {
                    self.release_retained(&before, live);
                }
            }
            Put::Known => {}
            Put::TooOld => live.dead(Key::Retained(message.id)),
        }
    }

    pub(super) fn apply_retained_removed(&mut self, id: MessageId, live: &mut Liveness) {
        match self.retained.remove(id) {
            Some(message) => self.release_retained(&message, live),
            None => live.dead(Key::Retained(id)),
        }
    }

    fn release_retained(&mut self, message: &Arc<Message>, live: &mut Liveness) {
        self.large.release_of(message);
        self.uncharge_globally(message);
        live.dead(Key::Retained(message.id));
    }
}
