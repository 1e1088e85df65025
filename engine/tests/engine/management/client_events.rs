// SPDX-License-Identifier: Apache-2.0
//! The record of refusals and disconnections, and what `hind why` makes of it.

use hind_engine::management::client_events::{ClientEvent, ClientFacts, ENTRIES_MAX, Reason};
use hind_ha::input::Input;
use hind_model::security::certificate::ServerCertificate;

use super::causes::members;
use crate::cluster::nodes::Nodes;
use crate::harness::broker::*;

/// The causes that only the host can report, each with a reason that gives it.
const CAUSES: &[(&str, Reason)] = &[
    ("connection-limit", Reason::AcceptorLimit),
    ("session-limit", Reason::SessionLimit),
    ("tls-failed", Reason::Tls),
    ("wrong-protocol", Reason::WrongProtocol),
    ("handshake-timeout", Reason::HandshakeTimeout),
    ("login-refused", Reason::LoginRefused),
    ("login-unavailable", Reason::LoginUnavailable),
    ("login-ended", Reason::LoginEnded),
    ("client-id-conflict", Reason::TakenOver),
    ("not-owner", Reason::NotOwner),
    ("destination-refused", Reason::DestinationRefused),
    ("request-refused", Reason::RequestRefused),
    ("protocol-error", Reason::Violation),
    ("client-timeout", Reason::TimedOut),
    ("slow-consumer", Reason::SlowConsumer),
    ("closed-by-broker", Reason::Dismissed),
    ("client-error", Reason::Failed),
    ("connection-lost", Reason::Lost),
];

/// With the first and the last day of a certificate, where today is 100.
const CERTIFICATES: &[(&str, [u64; 2])] = &[
    ("certificate-expired", [0, 99]),
    ("certificate-expiring", [0, 113]),
    ("certificate-not-yet-valid", [101, 200]),
];

fn report(broker: &mut Broker, client_id: &str, reason: Reason) {
    let client = ClientFacts {
        client_id: Some(client_id.into()),
        user: Some("ann".into()),
        ..ClientFacts::default()
    };
    let event = ClientEvent::new(client, reason, &"€".repeat(1_000), broker.now);
    broker.input(Input::ClientEvents(vec![event]));
}

fn alone() -> Broker {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    broker
}

#[test]
fn every_node_names_the_cause_of_a_client_of_one_node() {
    let mut nodes = Nodes::start(2);
    for (cause, reason) in CAUSES {
        report(&mut nodes[1], cause, *reason);
        for node in 0..2 {
            let answer = nodes.inquire(node, "explainClient", &format!(r#"["{cause}",null]"#));
            assert_eq!(members(&answer, "cause"), [*cause]);
            assert!(answer.to_string().len() < 4_000, "{answer}");
        }
    }
}

#[test]
fn a_flood_of_clients_displaces_only_the_oldest_of_the_same_reason() {
    let mut broker = alone();
    report(&mut broker, "slow", Reason::SlowConsumer);
    for number in 0..=ENTRIES_MAX {
        report(&mut broker, &number.to_string(), Reason::LoginRefused);
    }
    for (id, cause) in [("slow", "slow-consumer"), ("0", ""), ("1", "login-refused")] {
        assert_eq!(
            broker
                .causes_of("explainClient", &format!(r#"["{id}",null]"#))
                .concat(),
            cause
        );
    }
    assert_eq!(broker.causes_of("explainBroker", "[]").len(), 4);
}

#[test]
fn only_repeated_and_recent_takeovers_need_attention() {
    let mut broker = alone();
    for (pause, cause) in [(0, ""), (0, ""), (0, "client-id-conflict"), (300_000, "")] {
        broker.pass(pause);
        report(&mut broker, "pump", Reason::TakenOver);
        assert_eq!(broker.causes_of("explainBroker", "[]").concat(), cause);
    }
}

#[test]
fn no_purge_is_offered_while_a_client_is_refused() {
    let mut broker = alone();
    broker.produce_for("q", 1);
    let offers = |broker: &mut Broker| {
        broker
            .explanation(r#"["q"]"#)
            .to_string()
            .contains("queue purge")
    };
    report(&mut broker, "pump", Reason::LoginRefused);
    assert!(!offers(&mut broker));
    broker.pass(300_000);
    assert!(offers(&mut broker));
}

#[test]
fn a_certificate_needs_attention_outside_its_dates_and_in_its_last_two_weeks() {
    const DAY: u64 = 86_400_000;
    let mut broker = alone();
    broker.now.wall += 100 * DAY;
    for (cause, days) in CERTIFICATES.iter().chain(&[("", [0, 115])]) {
        let [not_before, not_after] = days.map(|it| broker.now.wall + it * DAY - 100 * DAY);
        let (listener, subject) = ("tls".to_owned(), "CN=broker".to_owned());
        broker.input(Input::Certificates(vec![ServerCertificate {
            listener,
            subject,
            not_before,
            not_after,
            is_reloaded: false,
        }]));
        assert_eq!(broker.causes_of("explainBroker", "[]").concat(), *cause);
    }
}
