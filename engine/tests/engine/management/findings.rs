// SPDX-License-Identifier: Apache-2.0
//! The list of findings: those of the host, their counts, and those that take a pass over all connections.

use std::sync::Arc;

use hind_engine::management::facts::{ConnectionFacts, Traffic};
use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::finding::{Cause, HostFault, HostFindings, Standing, Warning};
use hind_model::id::ConnectionId;
use hind_model::json::Json;
use hind_model::management::{Answer, Resource};

use super::causes::members;
use super::queries::invoke;
use crate::harness::broker::*;

impl Broker {
    /// The result of an operation that may take several turns.
    fn awaited(&mut self, operation: &str, parameters: &str) -> Json {
        self.begin_query("admin", invoke(Resource::broker(), operation, parameters));
        for _ in 0..1_000 {
            if let Some((_, Ok(Answer::Value(text)))) = self.answers().pop() {
                return Json::parse(&text.to_word()).expect("JSON");
            }
            self.pass(0);
        }
        panic!("no answer");
    }

    fn connect_at(&mut self, id: u64, user: &str, host: u32) -> Arc<Traffic> {
        self.connect(id, user);
        let (remote, traffic) = (
            Some((host.to_be_bytes(), 1).into()),
            Arc::<Traffic>::default(),
        );
        let facts = ConnectionFacts {
            remote,
            ..ConnectionFacts::default()
        };
        self.input(Input::Introduced(ConnectionId(id), facts.into()));
        self.input(Input::Traffic(ConnectionId(id), Arc::clone(&traffic)));
        traffic
    }
}

#[test]
fn only_a_warning_whose_condition_lasts_is_a_finding_and_one_whose_finding_has_ended_is_gone() {
    let mut broker = Broker::with(&[]);
    let warning = |id, standing| Warning {
        id,
        meaning: "M.",
        action: "A.",
        standing,
        count: 2,
        last: 0,
        lines: vec!["L".to_owned()],
    };
    let warnings = vec![
        warning("HIND0001", Standing::Event),
        warning("HIND0002", Standing::Lasting),
        warning("HIND0003", Standing::With(&[Cause::ReplicaMissing])),
        warning("HIND0004", Standing::With(&[Cause::DiskFull])),
    ];
    let (cause, text, remedy) = (Cause::ReplicaMissing, "T.".to_owned(), "R.".to_owned());
    let faults = vec![HostFault {
        cause,
        text,
        remedy,
    }];
    broker.input(Input::Findings(Box::new(HostFindings { faults, warnings })));
    let report = broker.awaited("explainBroker", "[]");
    assert_eq!(
        members(&report, "cause"),
        ["replica-missing", "log-warning"]
    );
    let text = report.to_string();
    assert_eq!(
        [1, 2, 3, 4].map(|it| text.contains(&format!("HIND000{it}"))),
        [true, true, true, false]
    );
}

#[test]
fn the_counts_include_the_findings_that_the_list_leaves_out() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    (0..130).for_each(|it| broker.produce_for(&format!("q{it}"), 1));
    assert_eq!(
        members(&broker.awaited("explainBroker", "[]"), "cause").len(),
        100
    );
    assert_eq!(
        broker.awaited("countFindings", "[]").to_string(),
        r#"{"no-consumer":130}"#
    );
}

#[test]
fn a_user_and_a_leak_are_found_behind_more_connections_than_one_turn_examines() {
    let mut broker = Broker::with(&[]);
    (1..=10_100).for_each(|id| drop(broker.connect_at(id, "device", id as u32)));
    let leaked =
        Vec::from_iter((20_000..20_200).map(|id| broker.connect_at(id, "shop", 0x0a00_0001)));
    let notes = broker
        .awaited("explainClient", r#"[null,"shop"]"#)
        .to_string();
    assert!(notes.contains("Connected now: 200 connections"), "{notes}");
    assert_eq!(
        members(&broker.awaited("explainBroker", "[]"), "cause"),
        [""; 0]
    );
    broker.pass(300_000);
    let report = broker.awaited("explainBroker", "[]");
    assert_eq!(members(&report, "cause"), ["connection-leak"]);
    assert!(
        members(&report, "text")[0].starts_with("The user shop at 10.0.0.1 has 200 connections")
    );
    leaked[0].note_command(broker.now.wall);
    assert_eq!(
        members(&broker.awaited("explainBroker", "[]"), "cause"),
        [""; 0]
    );
}

#[test]
fn replies_to_temporary_queues_that_are_gone_are_one_finding() {
    for (routing, cause) in [(Multicast, "replies-lost"), (Anycast, "no-consumer")] {
        let mut broker = Broker::with(&[]);
        broker.connect(1, "a");
        for number in 100..300 {
            let name = format!("0f8fad5b-d9cb-469f-a165-708677289{number}");
            broker.send(1, message(&name, "x"), Some(routing));
        }
        let report = broker.awaited("explainBroker", "[]");
        assert_eq!(members(&report, "cause"), [cause]);
        assert!(
            members(&report, "text")[0].contains("199 further names"),
            "{report}"
        );
    }
}
