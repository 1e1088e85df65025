// SPDX-License-Identifier: Apache-2.0
//! The audit log.

use hind_engine::audit::{Audit, AuditLogger};
use hind_engine::notice::Notice;
use hind_ha::Settings;
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::command::{Outcome, TransactionCommand};
use hind_model::id::TransactionId;

use crate::harness::broker::*;

fn broker(audit: Audit) -> Broker {
    let mut settings = Settings::default();
    settings.engine.audit = audit;
    let mut broker = Broker::start(settings);
    broker.connect(1, "ann");
    broker
}

impl Broker {
    /// What a logger has said since the last look.
    fn audited(&mut self, of: AuditLogger) -> Vec<String> {
        let said = |notice| match notice {
            Notice::Audit(logger, text) if logger == of => Some(text),
            _ => None,
        };
        self.noticed().into_iter().filter_map(said).collect()
    }
}

/// Where each line begins so.
fn begin(lines: &[String], expected: &[&str]) {
    assert_eq!(lines.len(), expected.len(), "{lines:#?}");
    for (line, expected) in lines.iter().zip(expected) {
        assert!(line.starts_with(expected), "{line}\n{expected}");
    }
}

#[test]
fn message_events_are_audited_with_their_user() {
    let mut broker = broker(Audit {
        message: true,
        ..Audit::default()
    });
    broker.consume(1, 1, "orders", Some(Anycast));
    broker.send(1, message("orders", "x"), Some(Anycast));
    broker.settle(1, 1, 1, Outcome::Accepted);
    let lines = broker.audited(AuditLogger::Message);
    let told = [
        "AMQ601500: User ann(ann)@unknown sent a message CoreMessage[messageID=",
        "AMQ601501: User ann(ann)@unknown is consuming a message from orders: CoreMessage[messageID=",
        "AMQ601502: User ann(ann)@unknown acknowledged message from orders: CoreMessage[messageID=",
    ];
    begin(&lines, &told);

    broker.transaction(1, 5, TransactionCommand::Begin(SESSION));
    let transaction = Some(TransactionId(5));
    broker.send_in(1, message("orders", "y"), Some(Anycast), transaction);
    let added = "AMQ601760: User ann(ann)@unknown added a message send for: CoreMessage[";
    begin(&broker.audited(AuditLogger::Message), &[added]);
    broker.transaction(1, 5, TransactionCommand::Rollback(None));
    let undone = "AMQ601761: User ann(ann)@unknown rolled back transaction ";
    begin(&broker.audited(AuditLogger::Message), &[undone]);
}

#[test]
fn connections_and_requests_are_audited() {
    let mut broker = broker(Audit {
        base: true,
        resource: true,
        message: false,
    });
    broker.consume(1, 1, "orders", Some(Anycast));
    let notices = broker.noticed();
    let lines = notices.into_iter().filter_map(|notice| match notice {
        Notice::Audit(_, text) => Some(text),
        _ => None,
    });
    let told = [
        "AMQ601715: User ann(ann)@unknown successfully authenticated on connection ",
        "AMQ601267: User ann(ann)@unknown is creating a core session on target resource session ",
        "AMQ601265: User ann(ann)@unknown is creating a core consumer on target resource session ",
    ];
    begin(&lines.collect::<Vec<_>>(), &told);
}

#[test]
fn disabled_audit_loggers_log_nothing() {
    let mut broker = broker(Audit::default());
    broker.send(1, message("orders", "x"), Some(Anycast));
    let notices = broker.noticed();
    assert!(
        !notices
            .iter()
            .any(|notice| matches!(notice, Notice::Audit(..))),
        "{notices:?}"
    );
}

#[test]
fn operators_are_named_with_what_they_change() {
    let mut settings = Settings::default();
    settings.engine.audit.base = true;
    settings.engine.audit.resource = true;
    let mut broker = Broker::managed(settings);
    broker.noticed();
    broker.result("broker", "createAddress", r#"["orders","ANYCAST"]"#);
    let notices = broker.noticed();
    let lines = notices.into_iter().filter_map(|notice| match notice {
        Notice::Audit(_, text) => Some(text),
        _ => None,
    });
    let lines: Vec<String> = lines.collect();
    let who = "User admin(admin)@unknown";
    let told = [
        &format!(
            "AMQ601263: {who} is handling a management message on target resource broker createAddress"
        ),
        &format!(
            "AMQ601061: {who} is creating an address on target resource: broker with parameters: ["
        ),
        &format!(
            "AMQ601701: {who} successfully created address: orders with routing types ANYCAST"
        ),
    ];
    begin(&lines, &told.map(String::as_str));
}
