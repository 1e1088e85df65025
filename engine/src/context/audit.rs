// SPDX-License-Identifier: Apache-2.0
//! Audit log lines about connections, sessions and resources (manual, chapter Logging, "Configuring the Audit Log").
//!
//! The ids and key words are those of Artemis. A disabled logger costs one flag test.

use std::fmt;

use hind_model::command::{
    Command, ConsumerCommand, ConsumerOpen, CreateQueue, ResourceCommand, SessionCommand,
};
use hind_model::id::{ConnectionId, SessionId};
use hind_model::security::user::Identity;
use hind_model::settings::AuditLogger;
use hind_model::terminus::{End, TerminusCommand};

use super::Context;
use crate::notice::Notice;
use crate::turn::Turn;

impl Context {
    /// Writes the audit line `AMQ<number>: User <caller> <what>`, if the logger is enabled.
    pub(crate) fn audit(
        &self,
        logger: AuditLogger,
        number: u32,
        client: ConnectionId,
        what: impl FnOnce() -> String,
        turn: &mut Turn<'_>,
    ) {
        if self.settings.audit.is_enabled(logger) && !self.is_outgoing(client) {
            let text = format!("AMQ{number}: User {} {}", self.caller_of(client), what());
            turn.notices.push(Notice::Audit(logger, text));
        }
    }

    /// The current identity of a connection, as `user(role,role)@host:port`.
    fn caller_of(&self, client: ConnectionId) -> String {
        if let Some(query) = self.callers.get(client) {
            return caller(Some(&query.identity), Some(&query.remote.to_string()));
        }
        let client = self.clients.get(client);
        let session = client.and_then(|client| client.sessions.values().next());
        let remote = client.map(|client| client.facts.remote());
        caller(session.map(|session| &session.identity), remote.as_deref())
    }

    /// Audits a command before it is executed, whatever its outcome.
    pub(crate) fn audit_command(&self, from: ConnectionId, command: &Command, turn: &mut Turn<'_>) {
        match command {
            _ if self.is_outgoing(from) => {}
            Command::Session(id, SessionCommand::Open { identity, .. }) => {
                self.audit_session(from, *id, identity, turn);
            }
            Command::Consumer(_, ConsumerCommand::Open(open)) => {
                self.audit_consumer(from, open, turn);
            }
            Command::Terminus(_, TerminusCommand::Attach(attach)) => {
                if let End::Source(open) = &attach.end {
                    self.audit_consumer(from, open, turn);
                }
            }
            Command::Resource(session, resource, _) => {
                self.audit_resource(from, *session, resource, turn);
            }
            _ => {}
        }
    }

    fn audit_consumer(&self, from: ConnectionId, open: &ConsumerOpen, turn: &mut Turn<'_>) {
        let on = source(from, open.session);
        let what = || {
            let (address, selector) = (&open.address, &open.selector);
            format!(
                "is creating a core consumer on target resource {on} with parameters: [{address}, {selector}]"
            )
        };
        self.audit(AuditLogger::Base, 601_265, from, what, turn);
    }

    fn audit_session(
        &self,
        from: ConnectionId,
        id: SessionId,
        identity: &Identity,
        turn: &mut Turn<'_>,
    ) {
        let remote = self.clients.get(from).map(|client| client.facts.remote());
        let caller = caller(Some(identity), remote.as_deref());
        let mut log = |logger, text: String| {
            if self.settings.audit.is_enabled(logger) {
                turn.notices.push(Notice::Audit(logger, text));
            }
        };
        let text =
            format!("AMQ601715: User {caller} successfully authenticated on connection {from}");
        log(AuditLogger::Resource, text);
        let on = source(from, id);
        let text =
            format!("AMQ601267: User {caller} is creating a core session on target resource {on}");
        log(AuditLogger::Base, text);
    }

    fn audit_resource(
        &self,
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
        self.audit(AuditLogger::Base, number, from, what, turn);
    }

    /// Audits the opening or closing of a connection.
    pub(crate) fn audit_connection(&self, client: ConnectionId, opened: bool, turn: &mut Turn<'_>) {
        let Some(of) = self.clients.get(client) else {
            return;
        };
        if !self.settings.audit.resource || self.is_outgoing(client) {
            return;
        }
        let protocol = of.facts.protocol;
        let text = match opened {
            true => {
                let remote = of.facts.remote();
                format!("AMQ601767: {protocol} connection {client} from {remote} created")
            }
            false => {
                let caller = self.caller_of(client);
                format!("AMQ601768: {protocol} connection {client} for user {caller} destroyed")
            }
        };
        turn.notices
            .push(Notice::Audit(AuditLogger::Resource, text));
    }
}

/// Formats an identity as `user(role,role)@host:port`.
fn caller(identity: Option<&Identity>, remote: Option<&str>) -> String {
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
