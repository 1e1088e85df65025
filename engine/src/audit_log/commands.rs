// SPDX-License-Identifier: Apache-2.0
//! Audit log lines about the sessions, consumers and resources that clients ask for.

use std::fmt;

use hind_model::command::{
    Command, ConsumerCommand, ConsumerOpen, CreateQueue, ResourceCommand, SessionCommand,
};
use hind_model::id::{ConnectionId, SessionId};
use hind_model::security::user::Identity;
use hind_model::settings::AuditLogger;
use hind_model::terminus::{End, TerminusCommand};

use super::caller;
use crate::audit_log::audit;
use crate::clients::Clients;
use crate::notice::Notice;
use crate::store::Store;
use crate::turn::Turn;

/// Audits a command before it is executed, whatever its outcome.
#[cold]
pub(crate) fn audit_command(
    store: &Store,
    clients: &Clients,
    from: ConnectionId,
    command: &Command,
    turn: &mut Turn<'_>,
) {
    match command {
        _ if clients.role(from).is_outgoing() => {}
        Command::Session(id, SessionCommand::Open { identity, .. }) => {
            audit_session(store, clients, from, *id, identity, turn);
        }
        Command::Consumer(_, ConsumerCommand::Open(open)) => {
            audit_consumer(store, clients, from, open, turn);
        }
        Command::Terminus(_, TerminusCommand::Attach(attach)) => {
            if let End::Source(open) = &attach.end {
                audit_consumer(store, clients, from, open, turn);
            }
        }
        Command::Resource(session, resource, _) => {
            audit_resource(store, clients, from, *session, resource, turn);
        }
        _ => {}
    }
}

fn audit_consumer(
    store: &Store,
    clients: &Clients,
    from: ConnectionId,
    open: &ConsumerOpen,
    turn: &mut Turn<'_>,
) {
    let on = source(from, open.session);
    let what = || {
        let (address, selector) = (&open.address, &open.selector);
        format!(
            "is creating a core consumer on target resource {on} with parameters: [{address}, {selector}]"
        )
    };
    audit(store, clients, AuditLogger::Base, 601_265, from, what, turn);
}

fn audit_session(
    store: &Store,
    clients: &Clients,
    from: ConnectionId,
    id: SessionId,
    identity: &Identity,
    turn: &mut Turn<'_>,
) {
    let remote = clients.get(from).map(|client| client.facts.remote());
    let caller = caller(Some(identity), remote.as_deref());
    let mut log = |logger, text: String| {
        if store.settings().audit.is_enabled(logger) {
            turn.notices.push(Notice::Audit(logger, text));
        }
    };
    let text = format!("AMQ601715: User {caller} successfully authenticated on connection {from}");
    log(AuditLogger::Resource, text);
    let on = source(from, id);
    let text =
        format!("AMQ601267: User {caller} is creating a core session on target resource {on}");
    log(AuditLogger::Base, text);
}

fn audit_resource(
    store: &Store,
    clients: &Clients,
    from: ConnectionId,
    session: SessionId,
    resource: &ResourceCommand,
    turn: &mut Turn<'_>,
) {
    let (number, what, with) = match resource {
        ResourceCommand::CreateAddress { address, .. } => {
            (601_262, "is creating address", address.to_string())
        }
        ResourceCommand::CreateQueue(create) if create.shared => (
            601_266,
            "is creating a shared queue",
            describe_queue(create),
        ),
        ResourceCommand::CreateQueue(create) => {
            (601_065, "is creating a queue", describe_queue(create))
        }
        ResourceCommand::DeleteQueue { queue } => {
            (601_072, "is deleting a queue", queue.to_string())
        }
        ResourceCommand::DeleteAddress { address } => {
            (601_063, "is deleting an address", address.to_string())
        }
        ResourceCommand::Target { .. }
        | ResourceCommand::QueryQueue { .. }
        | ResourceCommand::QueryAddress { .. } => return,
    };
    let on = source(from, session);
    let what = || format!("{what} on target resource: {on} with parameters: [{with}]");
    audit(store, clients, AuditLogger::Base, number, from, what, turn);
}

/// The session as the "target resource" of an audit line.
fn source(client: ConnectionId, session: SessionId) -> impl fmt::Display {
    fmt::from_fn(move |f| write!(f, "session {client}-{session}"))
}

fn describe_queue(create: &CreateQueue) -> String {
    let CreateQueue {
        queue,
        address,
        filter,
        durable,
        temporary,
        ..
    } = create;
    format!(
        "name={queue}, address={address}, filter={filter}, durable={durable}, temporary={temporary}"
    )
}
