// SPDX-License-Identifier: Apache-2.0
//! Publishes will messages.

use std::sync::Arc;

use hind_model::command::Send;
use hind_model::id::{ClientSessionId, ConnectionId};

use crate::clients::Clients;
use crate::clients::session::Session;
use crate::journal::record::{Record, SignedWill};
use crate::routing::Router;
use crate::routing::address_stamps::stamp_will;
use crate::routing::origin::Custody;
use crate::routing::sender::Sender;
use crate::store::Store;
use crate::turn::{Turn, Unit};

/// Sends the will of a session, if it has one that has not been sent.
pub(super) fn send_will_of(router: &mut Router<'_>, id: ClientSessionId, turn: &mut Turn<'_>) {
    let Some(session) = router.store.client_sessions_mut().get_mut(id) else {
        return;
    };
    let Some(will) = session.will.take() else {
        return;
    };
    // Committed with the message, so that the will is published exactly once across crashes.
    let sent = session.logged.then(|| session.left_record());
    let client_id = Arc::clone(&session.client_id);
    execute_will(router, &will, client_id, sent.into_iter().collect(), turn);
}

/// Gives the will of a connection the roles that its user has now.
pub(crate) fn sign_again(
    store: &mut Store,
    clients: &Clients,
    from: ConnectionId,
    turn: &mut Turn<'_>,
) {
    let client = clients.get(from);
    let roles =
        client.and_then(|it| Some(Arc::clone(&it.sessions.values().next()?.identity.roles)));
    if let Some((id, roles)) = clients.client_session_of(from).zip(roles)
        && let Some(session) = store.client_sessions_mut().get_mut(id)
        && let Some(will) = &mut session.will
    {
        Arc::make_mut(will).identity.roles = roles;
        let record = Record::ClientSession(session.record());
        store.write(Some(from), &[record], true, turn);
    }
}

fn execute_will(
    router: &mut Router<'_>,
    signed: &Arc<SignedWill>,
    client_id: Arc<str>,
    mut unit: Unit,
    turn: &mut Turn<'_>,
) {
    let will = &signed.will;
    let mut message = will.message.clone();
    if let Some(interval) = message.expiration.checked_sub(message.timestamp) {
        // The expiry interval starts at publication (MQTT 5.0, 3.1.3.2.4).
        if message.expiration != 0 {
            message.expiration = turn.wall().stamp().saturating_add(interval);
        }
    }
    message.timestamp = turn.wall().stamp();
    stamp_will(router.store, &mut message, turn.wall());
    let send = Send {
        message: message.into(),
        retain: will.retain,
        packet: None,
        routing: will.routing,
        transaction: None,
        upload: None,
        ticket: None,
    };
    let left = unit.clone();
    let session = Session::new(signed.identity.clone(), Some(client_id));

    let sent = router.on_behalf(session, |router, from, session| {
        let sender = Sender {
            custody: Custody::Will,
            will_made_at: Some(will.message.timestamp),
            ..Sender::client(from, session)
        };
        router.send(&sender, send, &mut unit, turn)
    });

    if sent.is_err() {
        router.store.write(None, &left, true, turn);
    }
}
