// SPDX-License-Identifier: Apache-2.0
//! How two copies of an MQTT session combine, whether a mirror, a merge or a move between nodes has brought the second.
//!
//! The local session keeps its subscriptions, and gains those of the other copy for which it has none with that topic filter.

use hind_model::id::{ClientSessionId, SubscriptionId};

use super::Store;
use crate::journal::record::SubscriptionRecord;
use crate::turn::Turn;

impl Store {
    /// The record that gives a local session a subscription of another copy; `None` if the session has one with that filter.
    pub(crate) fn gained_subscription(
        &mut self,
        session: ClientSessionId,
        other: &SubscriptionRecord,
        turn: &mut Turn<'_>,
    ) -> Option<SubscriptionRecord> {
        self.spend(1);
        let own = (self.client_sessions()).subscription(session, &other.subscription.filter);
        own.is_none().then(|| SubscriptionRecord {
            id: SubscriptionId(self.new_id(turn)),
            session,
            owed: None,
            ..other.clone()
        })
    }
}
