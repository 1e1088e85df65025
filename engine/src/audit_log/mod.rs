// SPDX-License-Identifier: Apache-2.0
//! Audit log lines in general, and those about connections (manual, chapter Logging, "Configuring the Audit Log").
//!
//! The ids and key words are those of Artemis. A disabled logger costs one flag test.

pub(crate) mod commands;
pub(crate) mod messages;

use hind_model::id::ConnectionId;
use hind_model::security::user::Identity;
use hind_model::settings::AuditLogger;

use crate::clients::Clients;
use crate::notice::Notice;
use crate::store::Store;
use crate::turn::Turn;

/// Writes the audit line `AMQ<number>: User <caller> <what>`, if the logger is enabled.
pub(crate) fn audit(
    store: &Store,
    clients: &Clients,
    logger: AuditLogger,
    number: u32,
    client: ConnectionId,
    what: impl FnOnce() -> String,
    turn: &mut Turn<'_>,
) {
    if store.settings().audit.is_enabled(logger) && !clients.role(client).is_outgoing() {
        let text = format!(
            "AMQ{number}: User {} {}",
            caller_of(clients, client),
            what()
        );
        turn.notices.push(Notice::Audit(logger, text));
    }
}

/// The current identity of a connection, as `user(role,role)@host:port`.
pub(crate) fn caller_of(clients: &Clients, client: ConnectionId) -> String {
    if let Some(query) = clients.caller(client) {
        return caller(Some(&query.identity), Some(&query.remote.to_string()));
    }
    let client = clients.get(client);
    let session = client.and_then(|client| client.sessions.values().next());
    let remote = client.map(|client| client.facts.remote());
    caller(session.map(|session| &session.identity), remote.as_deref())
}

/// Keeps the identity of a connection before it closes a session, for the line about the connection's end.
pub(crate) fn remember_caller(store: &Store, clients: &mut Clients, client: ConnectionId) {
    if store.settings().audit.resource {
        let caller = caller_of(clients, client);
        if let Some(client) = clients.get_mut(client) {
            client.last_caller = Some(caller.into());
        }
    }
}

/// Audits the opening or closing of a connection.
pub(crate) fn audit_connection(
    store: &Store,
    clients: &Clients,
    client: ConnectionId,
    opened: bool,
    turn: &mut Turn<'_>,
) {
    let Some(of) = clients.get(client) else {
        return;
    };
    if !store.settings().audit.resource || clients.role(client).is_outgoing() {
        return;
    }
    let protocol = of.facts.protocol;
    let text = match opened {
        true => {
            let remote = of.facts.remote();
            format!("AMQ601767: {protocol} connection {client} from {remote} created")
        }
        false => {
            let caller = match &of.last_caller {
                Some(last) if of.sessions.is_empty() => last.to_string(),
                _ => caller_of(clients, client),
            };
            format!("AMQ601768: {protocol} connection {client} for user {caller} destroyed")
        }
    };
    turn.notices
        .push(Notice::Audit(AuditLogger::Resource, text));
}

/// Formats an identity as `user(role,role)@host:port`.
pub(super) fn caller(identity: Option<&Identity>, remote: Option<&str>) -> String {
    let (mut user, mut roles) = ("anonymous", String::new());
    if let Some(identity) = identity {
        if !identity.user.is_empty() {
            user = &identity.user;
        }
        if !identity.roles.is_empty() {
            let all: Vec<&str> = identity.roles.iter().map(String::as_str).collect();
            roles = format!("({})", all.join(","));
        }
    }
    let remote = remote.filter(|remote| !remote.is_empty());
    format!("{user}{roles}@{}", remote.unwrap_or("unknown"))
}
