// SPDX-License-Identifier: Apache-2.0
//! The broker's operations on MQTT sessions, which Artemis does not have.

use hind_model::security::rights::OwnershipPolicy;

use crate::failure::Failure;
use crate::journal::record::Record;
use crate::management::handler::{Handler, operation};
use crate::management::view::MQTT_SESSIONS;
use crate::mqtt::ending::mark_expired;

const NO_OWNERS: &str =
    "MQTT sessions have no owners, because security is disabled or ownership-policy is none";

pub(super) const OPERATIONS: &[Handler<()>] = &[
    operation("listMqttSessions", |call, (), with| {
        call.list(&MQTT_SESSIONS, with)
    }),
    // The session ends as if it had expired. Returns whether it existed.
    operation("deleteMqttSession", |call, (), with| {
        let client = with.name(0)?;
        let Some(session) = call.router.store.client_sessions().of_client(&client) else {
            return Ok(false.into());
        };
        if session.connection.is_some() {
            return Err(is_connected("delete", &client));
        }
        let id = session.id;
        mark_expired(call.router.store, id, call.turn);
        Ok(true.into())
    }),
    // Returns whether the client id has a persistent session.
    operation("setMqttSessionOwner", |call, (), with| {
        let (client, user, store) = (with.name(0)?, with.name(1)?, &mut *call.router.store);
        if store.ownership() == OwnershipPolicy::None {
            return Err(Failure::new(NO_OWNERS));
        }
        let Some(session) = store
            .client_sessions()
            .of_client(&client)
            .filter(|it| it.kept)
        else {
            return Ok(false.into());
        };
        let (id, record) = (session.id, Record::ClientSession(session.record()));
        if session.connection.is_some() {
            return Err(is_connected("change the owner of", &client));
        }
        store.set_owner(id.0, Some(user), call.turn);
        // The reply waits for the sync of this record, and so for that of the owner.
        store.write(Some(call.from), &[record], true, call.turn);
        Ok(true.into())
    }),
];

fn is_connected(action: &str, client: &str) -> Failure {
    Failure::new(format!(
        "Cannot {action} the MQTT session of {client}: it is connected. Close its connection first"
    ))
}
