// SPDX-License-Identifier: Apache-2.0
//! Ends a session with thousands of subscriptions over several turns.
//!
//! The session is first stored as expired, so no client can resume a part of it, also after a crash. The timer of expired
//! sessions then removes a portion of its subscriptions per turn, and a CONNECT with its client id waits until it is gone.

use hind_model::client_session::SessionExpiry;
use hind_model::id::ClientSessionId;

use super::MqttSessions;
use super::attach::set_session_timers;
use super::takeover::WaitingConnect;
use super::unsubscribe::drop_subscription;
use crate::clients::Clients;
use crate::routing::Router;
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;

/// A time of disconnection that is in the past whatever happens to the clock. 0 would mean connected.
const LONG_AGO: u64 = 1;

/// How many subscriptions one turn removes.
fn at_once(state: &State) -> usize {
    const LEAST: usize = 4;
    (state.work().portion() / 4).max(LEAST)
}

/// Whether a session has more subscriptions than one turn removes.
pub(super) fn has_surplus(state: &State, id: ClientSessionId) -> bool {
    let mut subscriptions = state.client_sessions().subscriptions_by_filter(id);
    subscriptions.nth(at_once(state)).is_some()
}

/// Marks a disconnected session as expired.
pub(crate) fn mark_expired(store: &mut Store, id: ClientSessionId, turn: &mut Turn<'_>) {
    let session = store.client_sessions_mut().get_mut(id);
    let Some(session) =
        session.filter(|it| (it.left, it.expiry) != (LONG_AGO, SessionExpiry::AT_ONCE))
    else {
        return;
    };
    session.left = LONG_AGO;
    session.expiry = SessionExpiry::AT_ONCE;
    let left = session.logged.then(|| session.left_record());
    store.write(None, left.as_slice(), false, turn);
    set_session_timers(store, id, turn.now);
}

/// Removes one portion of the subscriptions of a session that ends.
pub(super) fn drop_portion(router: &mut Router<'_>, id: ClientSessionId, turn: &mut Turn<'_>) {
    mark_expired(router.store, id, turn);
    let subscriptions = router.store.client_sessions().subscriptions_by_filter(id);
    for record in Vec::from_iter(subscriptions.take(at_once(router.store.state())).cloned()) {
        drop_subscription(router, None, &record, turn);
    }
}

impl MqttSessions {
    /// Defers a CONNECT, and its connection's next commands, until the session `id` has ended.
    pub(super) fn wait_for_end(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        id: ClientSessionId,
        connect: WaitingConnect,
        turn: &mut Turn<'_>,
    ) {
        mark_expired(store, id, turn);
        clients.begin_job(Some(connect.from));
        self.after_end.push((id, connect));
    }

    /// Whether a CONNECT waits for a session that has ended.
    pub(crate) fn can_retry(&self, state: &State) -> bool {
        self.after_end.iter().any(|(id, _)| has_ended(state, *id))
    }

    /// Retries the CONNECTs that waited for sessions that have ended.
    pub(crate) fn retry_after_end(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        let ready = self
            .after_end
            .extract_if(.., |(id, _)| has_ended(router.store.state(), *id));
        for (_, connect) in Vec::from_iter(ready) {
            self.attach(router, connect.from, connect.session, connect.attach, turn);
            router
                .clients
                .end_job(router.store, Some(connect.from), turn);
        }
    }
}

fn has_ended(state: &State, id: ClientSessionId) -> bool {
    state.client_sessions().get(id).is_none()
}
