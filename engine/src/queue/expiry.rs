// SPDX-License-Identifier: Apache-2.0
//! Finds the expired messages of a queue.

use hind_model::id::MessageId;

use super::standby::Standby;
use super::{Place, Queue};
use crate::mqtt_state::ClientSessions;
use crate::wall_time::WallTime;

impl Queue {
    /// At most `limit` messages that have expired by `wall` and are not being delivered. A message in flight to one of
    /// `sessions` counts as being delivered, even while its client is disconnected.
    pub(crate) fn expired(
        &self,
        wall: WallTime,
        limit: usize,
        sessions: &ClientSessions,
        standby: Option<&Standby>,
    ) -> Vec<MessageId> {
        if standby.is_some_and(|it| it.includes_expiring(self)) {
            return Vec::new();
        }
        let due = self.expiring.range(..=(wall.stamp(), MessageId(u64::MAX)));
        let idle = due.filter(|(_, id)| {
            let entry = self.entries.get(*id);
            entry.is_some_and(|entry| {
                entry.place != Place::Delivering
                    && !standby.is_some_and(|it| it.includes(&entry.message))
            }) && !sessions.is_away(self.id(), *id)
        });
        idle.map(|(_, id)| *id).take(limit).collect()
    }
}
