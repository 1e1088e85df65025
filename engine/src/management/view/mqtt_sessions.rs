// SPDX-License-Identifier: Apache-2.0
//! The columns of `listMqttSessions`, which Artemis does not have. It lists offline sessions too.

use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

use hind_model::id::ClientSessionId;
use hind_model::json::Json;

use super::job::Row;
use super::{Column, List, Shown};
use crate::clients::Clients;
use crate::journal::record::SubscriptionRecord;
use crate::management::operation::Look;
use crate::mqtt_state::ClientSession;
use crate::state::State;
use crate::store::Store;

/// The topic filters that a row shows.
const FILTERS_MAX: usize = 5;

pub(in crate::management) const MQTT_SESSIONS: List<ClientSession> = List {
    columns: &[
        column("clientID", |of| (&of.at.client_id).into()),
        column("connected", |of| of.at.connection.is_some().into()),
        column("connectionID", |of| {
            of.at.connection.map(|id| id.to_string()).into()
        }),
        column("disconnectedTime", |of| of.at.left.into()),
        column("expiryInterval", |of| of.at.expiry.0.into()),
        column("will", |of| of.at.will.is_some().into()),
        column("subscriptionCount", |of| {
            subscriptions(of.store.state(), of.at).count().into()
        }),
        column("topicFilters", |of| {
            let first = subscriptions(of.store.state(), of.at).take(FILTERS_MAX);
            Vec::from_iter(first.map(|it| &it.subscription.filter)).into()
        }),
        column("messageCount", |of| {
            let state = of.store.state();
            let queues = subscriptions(of.store.state(), of.at)
                .filter_map(|it| state.queues().named(&it.queue));
            queues
                .map(|queue| state.message_count(queue.id()))
                .sum::<u64>()
                .into()
        }),
        column("owner", |of| {
            of.clients
                .session_owner(of.store, of.at)
                .map_or("", |it| it)
                .into()
        }),
    ],
    sorted_by: "clientID",
};

const fn column(
    name: &'static str,
    value: fn(Look<'_, ClientSession>) -> Json,
) -> Column<ClientSession> {
    let shown = Shown::Plain;
    Column { name, shown, value }
}

fn subscriptions<'a>(
    state: &'a State,
    session: &ClientSession,
) -> impl Iterator<Item = &'a SubscriptionRecord> + use<'a> {
    state.client_sessions().subscriptions_by_filter(session.id)
}

impl Row for ClientSession {
    type Cursor = Option<Arc<str>>;
    type Handle = ClientSessionId;

    fn visit_next(
        store: &Store,
        _: &Clients,
        cursor: &mut Self::Cursor,
        visit: &mut dyn FnMut(&Self),
    ) -> bool {
        let after = cursor.as_deref().map_or(Unbounded, Excluded);
        let next = store.client_sessions().by_client_from(after).next();
        *cursor = next.map(|session| session.client_id.clone());
        next.map(visit).is_some()
    }

    fn handle(&self) -> ClientSessionId {
        self.id
    }

    fn find<'a>(store: &'a Store, id: &ClientSessionId) -> Option<&'a Self> {
        store.client_sessions().get(*id)
    }

    fn extra_units(&self, store: &Store) -> u64 {
        subscriptions(store.state(), self).count() as u64
    }
}
