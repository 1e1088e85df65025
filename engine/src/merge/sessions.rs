// SPDX-License-Identifier: Apache-2.0
//! Merges MQTT sessions that only the source has, so that a client finds its subscriptions on the active broker.
//!
//! Messages that were in flight to the client are delivered again under new packet ids.

use hind_model::client_session::SessionExpiry;
use hind_model::id::ClientSessionId;

use super::Item;
use super::target::MergeTarget;
use crate::journal::record::{ClientSessionRecord, OwnerRecord, Record, SubscriptionRecord};
use crate::mqtt::attach::{exclude_publishers, set_session_timers};
use crate::settings::store_and_forward::is_store_and_forward;
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;

impl MergeTarget {
    /// Merges a session. A local session of the same client wins, and a session that has ended here stays ended unless it
    /// `has_returned`.
    pub(super) fn merge_client_session(
        &mut self,
        store: &mut Store,
        record: ClientSessionRecord,
        has_returned: bool,
        turn: &mut Turn<'_>,
    ) {
        let there = record.id;
        let here = store.client_sessions().of_client(&record.client_id);
        let outlives_connection = record.expiry != SessionExpiry::AT_ONCE;
        let here = match here {
            Some(session) => session.kept.then_some(session.id),
            None if (self.is_new(there.0) || has_returned)
                && (outlives_connection || record.will.is_some()) =>
            {
                let id = ClientSessionId(store.new_id(turn));
                let left = match record.left {
                    0 => turn.wall().stamp().max(1),
                    left => left,
                };
                let record = ClientSessionRecord { id, left, ..record };
                store.write(None, &[Record::ClientSession(record)], true, turn);
                set_session_timers(store, id, turn.now);
                // Otherwise it ends as soon as its will is published, and needs no subscriptions.
                outlives_connection.then_some(id)
            }
            None => {
                self.ended = Some((record, None));
                None
            }
        };
        if let Some(here) = here {
            self.sessions.insert(there, here);
        }
    }

    /// Merges the owner of a session. A local session of another user gets none of that session's subscriptions.
    pub(super) fn merge_owner(
        &mut self,
        store: &mut Store,
        record: OwnerRecord,
        turn: &mut Turn<'_>,
    ) {
        let there = ClientSessionId(record.of);
        let Some(here) = self.sessions.get(&there).copied() else {
            if let Some((_, owner)) = self.ended.as_mut().filter(|it| it.0.id == there) {
                *owner = Some(record);
            }
            return;
        };
        match store.owner(here.0) {
            None => store.set_owner(here.0, Some(record.user), turn),
            // If both brokers had the session, one of them has allowed the change of its owner.
            Some(owner) if *owner == record.user || !self.is_new(there.0) => {}
            Some(_) => _ = self.sessions.remove(&there),
        }
    }

    /// Merges a subscription, unless the local session has one with that filter. Creates its queue if necessary.
    pub(super) fn merge_subscription(
        &mut self,
        store: &mut Store,
        record: &SubscriptionRecord,
        turn: &mut Turn<'_>,
    ) {
        let queue = self.queue_named(&record.queue);
        let has_returned = queue.is_some_and(|it| self.returned.contains(&it));
        if !has_returned && !self.is_new(record.id.0) {
            return;
        }
        if let Some((session, owner)) = self
            .ended
            .take_if(|it| has_returned && it.0.id == record.session)
        {
            self.merge_client_session(store, session, true, turn);
            if let Some(owner) = owner {
                self.merge_owner(store, owner, turn);
            }
        }
        let Some(session) = self.sessions.get(&record.session).copied() else {
            return;
        };
        let Some(record) = store.gained_subscription(session, record, turn) else {
            return;
        };
        if queue.is_some_and(|queue| self.queue_to_merge(store, queue, turn).is_none()) {
            return;
        }
        let is_no_local = record.subscription.no_local;
        let unit = [Record::Subscription(record)];
        store.write(None, &unit, true, turn);
        if is_no_local {
            exclude_publishers(store);
        }
    }
}

/// The items for sessions and subscriptions that are not in the common part. In a cluster, a common one may have left the target, and
/// have come back here.
pub(super) fn diverged_items(state: &State, highest_id: u64) -> Vec<Item> {
    let sessions = state.client_sessions();
    let mut items = Vec::new();
    let is_clustered = state
        .queues()
        .by_id()
        .any(|it| is_store_and_forward(state.settings(), it.name()));
    for session in sessions.iter().filter(|session| session.logged) {
        let subscriptions = sessions.subscriptions_of(session.id);
        let new = subscriptions.into_iter().filter(|it| {
            it.id.0 > highest_id || is_clustered && state.queues().named(&it.queue).is_some()
        });
        let new: Vec<_> = new.cloned().map(Record::Subscription).collect();
        if session.id.0 > highest_id || !new.is_empty() {
            items.push(Record::ClientSession(ClientSessionRecord {
                sent: Vec::new(),
                received: Vec::new(),
                ..session.record()
            }));
            items.extend(state.owners().record(session.id.0).map(Record::Owner));
            items.extend(new);
        }
    }
    items.into_iter().map(Item::Record).collect()
}
