// SPDX-License-Identifier: Apache-2.0
//! Stops and starts delivery to the consumers of a session.

use hind_model::id::SessionId;

use super::Queue;
use crate::consumer_key::ConsumerKey;

impl Queue {
    /// Stops or starts a consumer. Returns whether it is on this queue and belongs to `session`.
    pub(crate) fn stop(&mut self, key: ConsumerKey, session: SessionId, stopped: bool) -> bool {
        let consumer = self.consumers.get_mut(&key);
        let Some(consumer) = consumer.filter(|consumer| consumer.session == session) else {
            return false;
        };
        consumer.stopped = stopped;
        self.changed(key);
        true
    }
}
