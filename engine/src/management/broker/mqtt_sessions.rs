// SPDX-License-Identifier: Apache-2.0
//! The broker's operations on MQTT sessions, which Artemis does not have.

use crate::failure::Failure;
use crate::management::handler::{Handler, operation};
use crate::management::view::MQTT_SESSIONS;
use crate::mqtt_session::ending::mark_expired;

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
            let why = format!(
                "Cannot delete the MQTT session of {client}: it is connected. Close its connection first"
            );
            return Err(Failure::new(why));
        }
        let id = session.id;
        mark_expired(call.router.store, id, call.turn);
        Ok(true.into())
    }),
];
