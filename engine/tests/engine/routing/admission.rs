// SPDX-License-Identifier: Apache-2.0
//! A plan tells a refusal from a discard, through every divert. A refused message stays where it is.

use hind_engine::address::divert::DivertDeployment;
use hind_ha::Settings;
use hind_ha::input::{DiskUsage, Input};
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::{AddressFullPolicy, AddressSettingsOverrides, DiskFullPolicy};
use hind_model::command::{Command, TransactionCommand};
use hind_model::event::{Event, Refusal};
use hind_model::id::TransactionId;
use hind_model::json::Json;
use hind_model::message::properties::{BRIDGED, Value};
use hind_model::security::rights::PeerRole;

use super::diverts::{divert, exclusive};
use crate::harness::broker::*;

const PRODUCER: u64 = 2;
const SITE: u64 = 3;
const BRIDGE: u64 = 4;

/// Has an anycast queue of each of these names, and the topic `topic`. `drop` and `fail` are full, with those policies.
fn broker(diverts: Vec<DivertDeployment>) -> Broker {
    let mut settings = Settings::default();
    let full = |policy| AddressSettingsOverrides {
        max_size_messages: Some(Some(1)),
        address_full_policy: Some(policy),
        ..AddressSettingsOverrides::default()
    };
    let on_disk = |policy| AddressSettingsOverrides {
        disk_full_policy: Some(Some(policy)),
        ..AddressSettingsOverrides::default()
    };
    let undelivered = AddressSettingsOverrides {
        dead_letter_address: Some(Some("in".to_owned())),
        expiry_address: Some(Some("in".to_owned())),
        ..AddressSettingsOverrides::default()
    };
    for (address, overrides) in [
        ("drop", full(AddressFullPolicy::Drop)),
        ("fail", full(AddressFullPolicy::Fail)),
        ("disk-drop", on_disk(DiskFullPolicy::Drop)),
        ("disk-fail", on_disk(DiskFullPolicy::Fail)),
        ("work", undelivered),
    ] {
        settings
            .engine
            .address_settings
            .insert(address, overrides)
            .expect("a match");
    }
    let mut broker = Broker::managed(settings);
    for name in [
        "in",
        "middle",
        "open",
        "work",
        "drop",
        "fail",
        "disk-drop",
        "disk-fail",
        "disabled",
        "filtered",
    ] {
        let filter = if name == "filtered" { "n = 1" } else { "" };
        let queue = Json::object([
            ("name", name.into()),
            ("routing-type", "ANYCAST".into()),
            ("enabled", (name != "disabled").into()),
            ("filter-string", filter.into()),
        ]);
        broker.result(
            "broker",
            "createQueue",
            &Json::List(vec![queue.to_string().into()]).to_string(),
        );
    }
    for client in [PRODUCER, SITE, BRIDGE] {
        broker.connect(client, "a");
    }
    broker.ask(SITE, Command::Peer(SESSION, PeerRole::BrokerConnection));
    broker.send(PRODUCER, message("topic", "first"), Some(Multicast));
    for address in ["drop", "fail", "work"] {
        assert_eq!(send(&mut broker, PRODUCER, address), "confirmed");
    }
    for divert in diverts {
        broker
            .operate(|engine, _| engine.create_divert(divert))
            .expect("a new divert");
    }
    broker
}

/// Two exclusive diverts lead from `in` to these addresses.
fn diverted_to(last: &[&str]) -> Broker {
    broker(vec![
        exclusive(divert("first", "in", &["middle"])),
        exclusive(divert("second", "middle", last)),
    ])
}

/// What the sender of an anycast message is told.
fn send(broker: &mut Broker, client: u64, address: &str) -> String {
    let mut sent = message(address, "x");
    if client == BRIDGE {
        sent = with_property(sent, BRIDGED, Value::Boolean(true));
    }
    broker.told(client);
    let ticket = broker.send(client, sent, Some(Anycast));
    let refusal = broker.events.iter().find_map(|(_, event)| match event {
        Event::Refused(Some(of), refusal) if *of == ticket => Some(refusal.clone()),
        _ => None,
    });
    match refusal {
        Some(Refusal::AddressFull(name)) => format!("{name} is full"),
        Some(Refusal::QueueMissing(name)) => format!("no queue at {name}"),
        Some(other) => other.to_string(),
        None => {
            assert!(broker.told(client).contains(&format!("done {ticket}")));
            "confirmed".to_owned()
        }
    }
}

#[test]
fn a_link_keeps_a_message_that_would_be_lost_behind_exclusive_diverts() {
    for link in [SITE, BRIDGE] {
        for (last, answer, stored) in [
            (&["open"][..], "confirmed", 1),
            (&["topic"], "confirmed", 0),
            (&["disabled"], "no queue at disabled", 0),
            (&["filtered"], "no queue at filtered", 0),
            (&["drop"], "drop is full", 0),
            (&["fail"], "fail is full", 0),
            (&["filtered", "open"], "confirmed", 1),
            (&["open", "disabled"], "no queue at disabled", 0),
        ] {
            let mut broker = diverted_to(last);
            assert_eq!(send(&mut broker, link, "in"), answer, "{link} {last:?}");
            assert_eq!(broker.count("open"), stored, "{link} {last:?}");
        }
    }
}

#[test]
fn a_producers_message_is_discarded_where_the_configuration_says_so() {
    for (last, left) in [("disabled", 0), ("filtered", 0), ("drop", 1)] {
        let mut broker = diverted_to(&[last]);
        assert_eq!(send(&mut broker, PRODUCER, "in"), "confirmed", "{last}");
        assert_eq!(broker.count(last), left, "{last}");
    }
}

#[test]
fn the_copy_of_another_divert_neither_holds_up_a_link_nor_replaces_a_disabled_queue() {
    let mut broker = broker(vec![
        divert("lost", "in", &["disabled", "drop"]),
        divert("kept", "disabled", &["open"]),
        divert("nowhere", "filtered", &["topic"]),
    ]);
    assert_eq!(send(&mut broker, SITE, "disabled"), "no queue at disabled");
    assert_eq!(send(&mut broker, SITE, "filtered"), "no queue at filtered");
    assert_eq!(broker.count("open"), 0);
    assert_eq!(send(&mut broker, SITE, "in"), "confirmed");
    assert_eq!((broker.count("in"), broker.count("drop")), (1, 1));
}

#[test]
fn a_full_disk_drops_only_a_producers_message_also_behind_diverts() {
    for (client, last, answer) in [
        (PRODUCER, "disk-drop", "confirmed"),
        (PRODUCER, "disk-fail", "disk-fail is full"),
        (SITE, "disk-drop", "disk-drop is full"),
        (BRIDGE, "disk-drop", "disk-drop is full"),
    ] {
        for address in [last, "in"] {
            let mut broker = diverted_to(&[last]);
            broker.input(Input::DiskUsage(DiskUsage {
                total: 100,
                free: 5,
            }));
            assert_eq!(
                send(&mut broker, client, address),
                answer,
                "{client} {address}"
            );
            assert_eq!(broker.count(last), 0);
        }
    }
}

#[test]
fn a_full_address_passes_a_message_on_to_its_diverts() {
    let mut broker = broker(vec![
        exclusive(divert("first", "fail", &["drop"])),
        divert("second", "drop", &["open"]),
    ]);
    assert_eq!(send(&mut broker, PRODUCER, "fail"), "confirmed");
    assert_eq!(["fail", "drop", "open"].map(|it| broker.count(it)), [1; 3]);
}

#[test]
fn a_full_address_behind_diverts_fails_a_transaction_at_its_send() {
    let mut broker = diverted_to(&["fail"]);
    broker.transaction(PRODUCER, 1, TransactionCommand::Begin(SESSION));
    for address in ["open", "in"] {
        broker.send_in(
            PRODUCER,
            message(address, "x"),
            Some(Anycast),
            Some(TransactionId(1)),
        );
    }
    assert_eq!(
        broker.told(PRODUCER)[1],
        r#"refused AMQ229102: Address "fail" is full."#
    );
    broker.transaction(PRODUCER, 1, TransactionCommand::Commit(None));
    assert_eq!((broker.count("open"), broker.count("fail")), (0, 1));
}

#[test]
fn a_message_that_an_operator_dead_letters_or_expires_stays_if_its_copy_is_refused() {
    for operation in ["sendMessagesToDeadLetterAddress", "expireMessages"] {
        for (last, left, there) in [
            ("open", 0, 1),
            ("drop", 0, 2),
            ("disabled", 1, 0),
            ("filtered", 1, 0),
        ] {
            let mut broker = diverted_to(&[last]);
            broker.result("queue.work", operation, "[null]");
            assert_eq!(
                (broker.count("work"), broker.count(last)),
                (left, there),
                "{operation} {last}"
            );
        }
    }
}

#[test]
fn a_retried_message_stays_if_it_would_be_lost_behind_a_divert() {
    for (last, left) in [
        ("open", 0),
        ("disabled", 1),
        ("filtered", 1),
        ("drop", 1),
        ("topic", 1),
    ] {
        let mut broker = broker(vec![exclusive(divert("away", "work", &[last]))]);
        broker.result("queue.work", "sendMessagesToDeadLetterAddress", "[null]");
        broker.result("queue.in", "retryMessages", "");
        assert_eq!(
            (broker.count("in"), broker.count("open")),
            (left, 1 - left),
            "{last}"
        );
    }
}

#[test]
fn the_address_counts_the_messages_of_a_deleted_queue() {
    let mut broker = broker(Vec::new());
    broker.result("broker", "destroyQueue", r#"["work",false,false]"#);
    send(&mut broker, PRODUCER, "work");
    let report = broker.result("broker", "explainQueue", r#"["work"]"#);
    assert!(
        report.contains("1 message (1 second ago) was deleted with a queue of work."),
        "{report}"
    );
}
