// SPDX-License-Identifier: Apache-2.0
//! What a consumer is willing to take, and the end of what there is for it.

use hind_model::id::SessionId;

use super::Queue;
use crate::consumer_key::ConsumerKey;

impl Queue {
    /// The session of the consumer stops or goes on. Whether the consumer is of that session and on this queue.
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
