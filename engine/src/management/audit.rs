// SPDX-License-Identifier: Apache-2.0
//! Audit log lines about management requests and their results.

use hind_model::id::ConnectionId;
use hind_model::json::Json;
use hind_model::management::declaration::notes_on;

use super::request::{Ask, Request};
use crate::audit::AuditLogger::{Base, Resource};
use crate::audit_log::audit;
use crate::clients::Clients;
use crate::store::Store;
use crate::turn::Turn;

/// The attributes whose reading by name, not only by getter, has an audit line; and their getters.
const AUDITED_BY_NAME: [(&str, &str); 3] = [
    ("consumersBeforeDispatch", "getConsumersBeforeDispatch"),
    ("delayBeforeDispatch", "getDelayBeforeDispatch"),
    ("lastValueKey", "getLastValueKey"),
];

/// How a request ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum End {
    /// It succeeded, or continues as a bulk operation.
    Done,
    Failed,
}

/// Logs that a management message calls an operation or reads an attribute.
pub(super) fn audit_request(
    store: &Store,
    clients: &Clients,
    from: ConnectionId,
    request: &Request,
    turn: &mut Turn<'_>,
) {
    let what = || {
        let (on, method, with) = (&request.resource, method(request), parameters(request));
        format!("is handling a management message on target resource {on} {method}{with}")
    };
    audit(store, clients, Base, 601_263, from, what, turn);
    audit_call(store, clients, from, request, turn);
}

/// Logs a call under the id that Artemis has for its method, if there is one.
pub(super) fn audit_call(
    store: &Store,
    clients: &Clients,
    from: ConnectionId,
    request: &Request,
    turn: &mut Turn<'_>,
) {
    if store.settings().audit.base
        && let Some((number, words)) = audit_entry(method(request))
    {
        let on = &request.resource;
        let what = || format!("{words} on target resource: {on}{}", parameters(request));
        audit(store, clients, Base, number, from, what, turn);
    }
}

fn method(request: &Request) -> &str {
    match &request.ask {
        Ask::Operation(method, _) | Ask::Attribute(method) => method,
    }
}

/// The parameters as the end of a line, without a password.
fn parameters(request: &Request) -> String {
    let Ask::Operation(method, parameters) = &request.ask else {
        return String::new();
    };
    let mut parameters = parameters.clone();
    let password = match method.as_str() {
        "sendMessage" => parameters.get_mut(5),
        "addUser" | "resetUser" => parameters.get_mut(1),
        // The last parameter is the password, or JSON that may hold it.
        "createBridge" => parameters.last_mut(),
        _ => None,
    };
    if let Some(password) = password {
        *password = "****".into();
    }
    if method == "addConnector"
        && let Some(Json::Text(url)) = parameters.get_mut(1)
    {
        *url = without_secrets(url);
    }
    format!(" with parameters: {}", Json::List(parameters))
}

/// A URL without its user and its parameters, which may hold passwords.
fn without_secrets(url: &str) -> String {
    match url.split_once('?') {
        _ if url.contains('@') => "****".to_owned(),
        Some((address, _)) => format!("{address}?****"),
        None => url.to_owned(),
    }
}

/// Logs the result of an operation.
pub(super) fn audit_end(
    store: &Store,
    clients: &Clients,
    from: ConnectionId,
    request: &Request,
    end: End,
    turn: &mut Turn<'_>,
) {
    let Ask::Operation(method, parameters) = &request.ask else {
        return;
    };
    let text = |place: usize| {
        let parameter = parameters.get(place);
        parameter.and_then(Json::as_text).unwrap_or("null")
    };
    let on = &request.resource;
    let name = on.split_once('.').map_or(&**on, |(_, name)| name);
    let is_queue = on.starts_with("queue.");
    let done = end == End::Done;
    let (number, what) = match (&**method, done) {
        ("createAddress", true) => (601_701, created_address("successfully created", text)),
        ("createAddress", false) => (601_702, created_address("failed to created", text)),
        ("updateAddress", true) => (601_703, created_address("successfully updated", text)),
        ("deleteAddress", true) => (
            601_705,
            format!("successfully deleted address: {}", text(0)),
        ),
        ("deleteAddress", false) => (601_706, format!("failed to deleted address: {}", text(0))),
        ("createQueue", true) => (601_707, created_queue("successfully created", text)),
        ("createQueue", false) => (601_708, created_queue("failed to create", text)),
        ("destroyQueue", true) => (601_711, format!("successfully deleted queue: {}", text(0))),
        ("destroyQueue", false) => (601_712, format!("failed to delete queue: {}", text(0))),
        ("pause", true) if is_queue => (601_719, format!("has paused queue {name}")),
        ("pause", false) if is_queue => (601_720, format!("failed to pause queue {name}")),
        ("resume", true) if is_queue => (601_721, format!("has resumed queue {name}")),
        ("resume", false) if is_queue => (601_722, format!("failed to resume queue {name}")),
        ("pause", true) if on.starts_with("address.") => {
            (601_731, format!("has paused address {name}"))
        }
        ("resume", true) if on.starts_with("address.") => {
            (601_733, format!("has resumed address {name}"))
        }
        (_, true) => (
            601_717,
            format!("accessed {method} on management object {on}"),
        ),
        (_, false) => return,
    };
    audit(store, clients, Resource, number, from, || what, turn);
}

fn created_address<'a>(how: &str, text: impl Fn(usize) -> &'a str) -> String {
    format!("{how} address: {} with routing types {}", text(0), text(1))
}

/// The parameters begin with address and name, or with address, routing type and name. A single parameter is JSON.
fn created_queue<'a>(how: &str, text: impl Fn(usize) -> &'a str) -> String {
    let routing = text(1);
    match routing {
        "ANYCAST" | "MULTICAST" => {
            format!(
                "{how} queue: {} on address: {} with routing type {routing}",
                text(2),
                text(0)
            )
        }
        name => format!(
            "{how} queue: {name} on address: {} with routing type null",
            text(0)
        ),
    }
}

/// The audit id and text of a method, if Artemis has one for it.
fn audit_entry(method: &str) -> Option<(u32, &'static str)> {
    let by_name = AUDITED_BY_NAME.iter().find(|(name, _)| *name == method);
    notes_on(by_name.map_or(method, |(_, getter)| getter)).find_map(|notes| notes.audit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_method_is_audited_under_its_declared_id() {
        let ids = AUDITED_BY_NAME.map(|(name, _)| audit_entry(name).map(|(id, _)| id));
        assert_eq!(ids, [601_744, 601_745, 601_743].map(Some));
        assert_eq!(audit_entry("create"), None);
        assert_eq!(
            audit_entry("destroyQueue"),
            Some((601_072, "is deleting a queue"))
        );
    }
}
