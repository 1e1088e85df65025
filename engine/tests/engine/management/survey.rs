// SPDX-License-Identifier: Apache-2.0
//! `explainBroker` and `listQueueStates`: all queues at a glance.

use hind_engine::work::BUDGET;
use hind_ha::input::{DiskUsage, Input};
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::{AddressFullPolicy, AddressSettingsOverrides};
use hind_model::command::{Credit, Settling};
use hind_model::json::Json;
use hind_model::management::{Answer, Kind, Resource};
use hind_model::message::Message;

use super::causes::members;
use super::queries::{invoke, queue};
use crate::cluster::nodes::{Nodes, connector};
use crate::harness::broker::*;

impl Broker {
    pub(super) fn json_of(&mut self, operation: &str, parameters: &str) -> Json {
        let text = self.query_value(invoke(Resource::broker(), operation, parameters));
        Json::parse(&text.to_word()).expect("JSON")
    }

    /// These columns of each row of `listQueueStates`.
    pub(super) fn states(&mut self, options: &str, columns: &[&str]) -> Vec<String> {
        let parameters = Json::List(vec![options.into(), 1.into(), 50.into()]);
        let list = self.json_of("listQueueStates", &parameters.to_string());
        let Some(Json::List(rows)) = list.get("data") else {
            panic!("{list}");
        };
        let cells =
            |row: &Json| Vec::from_iter(columns.iter().map(|it| row.get(it).expect(it).to_word()));
        Vec::from_iter(rows.iter().map(|row| cells(row).join(" ")))
    }

    pub(super) fn produce_for(&mut self, address: &str, count: usize) {
        for _ in 0..count {
            self.send(1, message(address, "x"), Some(Anycast));
        }
    }
}

/// A queue in each state.
fn mixed() -> Broker {
    let small = |policy| AddressSettingsOverrides {
        address_full_policy: Some(policy),
        max_size_messages: Some(Some(2)),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = Broker::with(&[
        ("full", small(AddressFullPolicy::Fail)),
        ("paged", small(AddressFullPolicy::Page)),
    ]);
    broker.connect(1, "a");
    broker.create_anycast("empty", "");
    broker.consume_with(1, 1, "Busy", Some(Anycast), |it| {
        it.settling = Settling::BySending
    });
    broker.consume_with(1, 2, "held", Some(Anycast), |it| {
        it.credit = Credit::messages(1)
    });
    for (address, count) in [("abandoned", 1), ("full", 2), ("held", 2)] {
        broker.produce_for(address, count);
    }
    broker.pass(2_000);
    broker.consume_with(1, 3, "paged", Some(Anycast), |it| {
        it.credit = Credit::messages(1)
    });
    broker.produce_for("paged", 5);
    broker.produce_for("Busy", 1);
    broker
}

#[test]
fn each_queue_has_its_state() {
    let expected = [
        "Busy flowing",
        "abandoned stuck",
        "empty idle",
        "full blocked",
        "held stuck",
        "paged paging",
    ];
    assert_eq!(mixed().states("{}", &["name", "state"]), expected);
}

#[test]
fn queues_are_sorted_by_rate_and_found_whatever_the_case() {
    let mut broker = mixed();
    assert_eq!(
        broker.states("{}", &["inRate"])[0],
        "",
        "no rate before the second sample"
    );
    broker.produce_for("Busy", 3);
    broker.produce_for("empty", 25);
    broker.pass(2_000);
    let fastest = r#"{"sortField":"inRate","sortOrder":"desc","field":"inRate","operation":"GREATER_THAN","value":"0"}"#;
    assert_eq!(
        broker.states(fastest, &["name", "inRate", "outRate"]),
        ["empty 12.5 0.0", "Busy 1.5 1.5"]
    );
    let search = |more| format!(r#"{{"field":"name","operation":"CONTAINS","value":"bUS"{more}}}"#);
    assert_eq!(
        broker.states(&search(r#","ignoreCase":true"#), &["name"]),
        ["Busy"]
    );
    assert_eq!(broker.states(&search(""), &["name"]), [""; 0]);
}

#[test]
fn all_that_needs_attention_is_listed_once_and_the_most_severe_first() {
    let mut broker = mixed();
    broker.send(
        1,
        Message {
            expiration: 1,
            ..message("Busy", "x")
        },
        Some(Anycast),
    );
    broker.send(1, message("topic.without.subscriber", "x"), Some(Multicast));
    broker.input(Input::DiskUsage(DiskUsage {
        total: 100,
        free: 1,
    }));
    let report = broker.json_of("explainBroker", "[]");
    let (causes, addresses) = (members(&report, "cause"), members(&report, "address"));
    let found = Vec::from_iter(
        causes
            .iter()
            .zip(addresses)
            .map(|(cause, of)| format!("{cause} {of}")),
    );
    let expected = [
        "disk-full ",
        "address-full full",
        "no-credit held",
        "expired Busy",
        "no-consumer full",
        "no-consumer abandoned",
    ];
    assert_eq!(found, expected);
    assert_eq!(report.get("count"), Some(&6.into()));
}

#[test]
fn thousands_of_stuck_queues_are_surveyed_over_several_bounded_turns() {
    let mut broker = Broker::with(&[]);
    broker.is_checked = false;
    broker.connect(1, "a");
    (0..3_000).for_each(|it| broker.produce_for(&format!("q{it}"), 1));
    broker.call(queue("q2999"), "pause", "[]");
    broker.begin_query("admin", invoke(Resource::broker(), "explainBroker", "[]"));
    let text = loop {
        let before = broker.node.engine().work_done();
        broker.pass(0);
        assert!(broker.node.engine().work_done() - before < 3 * BUDGET);
        if let Some((_, Ok(Answer::Value(text)))) = broker.answers().pop() {
            break text.to_word();
        }
    };
    let report = Json::parse(&text).expect("JSON");
    let queues = members(&report, "queue");
    assert_eq!(
        (&*queues[0], queues.len(), report.get("count")),
        ("q2999", 100, Some(&3_000.into()))
    );
}

#[test]
fn every_node_lists_what_needs_attention_on_all_nodes() {
    let mut nodes = Nodes::start(2);
    nodes[0].produce_for("a", 1);
    nodes[1].create_anycast("b", r#","enabled":false"#);
    for node in 0..2 {
        let report = nodes.inquire(node, "explainBroker", "[]");
        assert_eq!(members(&report, "queue"), ["b", "a"], "{report}");
    }
}

#[test]
fn a_dead_letter_or_expiry_queue_with_messages_is_not_stuck() {
    let settings = AddressSettingsOverrides {
        dead_letter_address: Some(Some("dead".to_owned())),
        expiry_address: Some(Some("expired".to_owned())),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = Broker::with(&[("orders", settings)]);
    broker.connect(1, "a");
    for address in ["dead", "expired", "orders"] {
        broker.produce_for(address, 1);
    }
    let expected = ["dead idle", "expired idle", "orders stuck"];
    assert_eq!(broker.states("{}", &["name", "state"]), expected);
}

#[test]
fn a_lost_node_is_listed_once_and_after_the_bridges_that_hold_messages() {
    let mut nodes = Nodes::with(3, |_, settings| {
        settings.cluster.connectors = vec![connector(9)]
    });
    for (name, count) in [("few", 1), ("many", 3)] {
        nodes[1].produce_for(name, count);
        let bridge =
            format!(r#"{{"name":"{name}","queue-name":"{name}","static-connectors":["n9"]}}"#);
        let parameters = Json::List(vec![bridge.into()]).to_string();
        nodes[1].call(Resource::broker(), "createBridge", &parameters);
    }
    nodes[1].call(Resource::new(Kind::Bridge, "few"), "stop", "[]");
    nodes.exchange();
    nodes.isolate(2);
    let report = nodes.inquire(0, "explainBroker", "[]");
    let causes = [
        "bridge-disconnected",
        "bridge-stopped",
        "bridge-disconnected",
    ];
    assert_eq!(members(&report, "cause"), causes, "{report}");
    assert_eq!(members(&report, "messageCount"), ["3", "1", "0"]);
}
