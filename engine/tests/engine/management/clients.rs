// SPDX-License-Identifier: Apache-2.0
//! Listing and closing connections, sessions and consumers.

use hind_engine::management::facts::ConnectionFacts;
use hind_ha::Settings;
use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::command::{Command, Producer, SessionCommand};
use hind_model::id::{ConnectionId, SessionId};
use hind_model::security::permissions::{Permission, Permissions};
use serde_json::Value;

use super::Ask::Operation;
use crate::harness::broker::*;

const CLOSED: [&str; 2] = [
    r#"Dismissed("AMQ229108: an operator has closed this connection through management")"#,
    "Stopping",
];

fn with_bob() -> Broker {
    let mut broker = Broker::managed(Settings::default());
    broker.connect(2, "bob");
    let facts = ConnectionFacts {
        protocol: "STOMP",
        remote: "10.0.0.7:50000".parse().ok(),
        local: "10.0.0.1:61613".parse().ok(),
        proxy: None,
    };
    broker.input(Input::Introduced(ConnectionId(2), facts.into()));
    broker.consume(2, 7, "orders", Some(Anycast));
    broker.told(2);
    broker
}

impl Broker {
    fn list(&mut self, operation: &str, options: &str) -> Value {
        let with = serde_json::json!([options, 1, 50]).to_string();
        let text: String =
            serde_json::from_str(&self.result("broker", operation, &with)).expect("a text");
        serde_json::from_str(&text).expect("JSON")
    }
}

#[test]
fn connections_sessions_and_consumers_are_listed_with_filters() {
    let mut broker = with_bob();
    let of_bob = r#"{"field":"remoteAddress","operation":"CONTAINS","value":"10.0.0.7"}"#;
    let connections = broker.list("listConnections", of_bob);
    assert_eq!(connections["count"], 1);
    let bob = &connections["data"][0];
    assert_eq!(
        (&bob["connectionID"], &bob["protocol"]),
        (&"2".into(), &"STOMP".into())
    );
    assert_eq!(
        (&bob["users"], &bob["sessionCount"]),
        (&"bob".into(), &1.into())
    );
    assert_eq!(bob["creationTime"], "Thu Jan 01 00:16:40 UTC 1970");
    assert_eq!(broker.list("listSessions", "")["count"], 2);
    let by_queue = r#"{"field":"QUEUE","operation":"EQUALS","value":"orders"}"#;
    let consumers = broker.list("listConsumers", by_queue);
    let consumer = &consumers["data"][0];
    assert_eq!(
        (&consumer["id"], &consumer["user"]),
        (&"7".into(), &"bob".into())
    );
    assert_eq!(
        (&consumer["queueType"], &consumer["status"]),
        (&"anycast".into(), &"OK".into())
    );
}

#[test]
fn lists_are_sorted_and_cut_into_pages() {
    let mut broker = with_bob();
    for name in ["a", "b", "c"] {
        broker.send(1, message(name, "x"), Some(Anycast));
    }
    broker.told(1);
    let options = r#"{"field":"name","operation":"NOT_CONTAINS","value":"re","sortField":"name","sortOrder":"desc"}"#;
    let mut names = |page: i32, size: i32| -> String {
        let with = serde_json::json!([options, page, size]).to_string();
        let text: String =
            serde_json::from_str(&broker.result("broker", "listQueues", &with)).expect("a text");
        let list: Value = serde_json::from_str(&text).expect("JSON");
        let rows = list["data"].as_array().expect("rows").iter();
        let names: Vec<_> = rows.filter_map(|row| row["name"].as_str()).collect();
        format!("{} of {}", names.join(" "), list["count"])
    };
    assert_eq!(names(1, 2), "orders c of 4");
    assert_eq!(names(2, 2), "b a of 4");
    assert_eq!(names(3, 2), " of 4");
    assert_eq!(names(-1, -1), "orders c b a of 4");
}

#[test]
fn an_operator_closes_a_consumer_and_a_connection() {
    let mut broker = with_bob();
    assert_eq!(
        broker.result("broker", "closeConsumerWithID", r#"["2-1","7"]"#),
        "true"
    );
    assert_eq!(broker.attribute("queue.orders", "ConsumerCount"), "[0]");
    assert_eq!(
        broker.result("broker", "closeConsumerWithID", r#"["2-1","7"]"#),
        "false"
    );
    let request = super::request("broker", &Operation("closeConnectionWithID", r#"["2"]"#));
    broker.send(1, request, None);
    assert_eq!(broker.told(2), CLOSED);
}

#[test]
fn management_needs_the_permission_to_manage() {
    let mut settings = Settings::default();
    settings.engine.security_enabled = true;
    let mut permissions = Permissions::default();
    Permission::ALL
        .iter()
        .for_each(|it| permissions.grant(*it, "admin"));
    permissions.grant(Permission::Send, "bob");
    let _ = settings.engine.security.insert("#", permissions);
    let mut broker = Broker::managed(settings);
    assert_eq!(broker.attribute("broker", "Started"), "[true]");
    broker.connect(2, "bob");
    broker.send(
        2,
        super::request("broker", &Operation("getNodeID", "")),
        None,
    );
    assert_eq!(
        broker.told(2),
        [
            "refused AMQ229032: User: bob does not have permission='MANAGE' on address activemq.management"
        ]
    );
}

fn with_openwire_client() -> Broker {
    let mut broker = Broker::managed(Settings::default());
    broker.connect(2, "bob");
    let facts = ConnectionFacts {
        protocol: "OPENWIRE",
        ..ConnectionFacts::default()
    };
    broker.input(Input::Introduced(ConnectionId(2), facts.into()));
    broker
}

#[test]
fn closing_one_of_several_openwire_sessions_closes_the_connection() {
    let mut broker = with_openwire_client();
    let open = SessionCommand::Open {
        identity: Default::default(),
        client_id: None,
    };
    broker.ask(2, Command::Session(SessionId(2), open));
    let close = Operation("closeSessionWithID", r#"["2","2-2"]"#);
    broker.send(1, super::request("broker", &close), None);
    assert_eq!(broker.told(2), CLOSED);
}

#[test]
fn the_producers_of_an_openwire_connection_are_those_that_it_has_declared() {
    let mut broker = with_openwire_client();
    for (id, address) in [(1, Some("orders")), (2, None), (3, Some("closed"))] {
        let producer = Producer {
            id,
            name: format!("ID:client:1:1:{id}").into(),
            address: address.map(Into::into),
        };
        let add = SessionCommand::AddProducer(Box::new(producer));
        broker.ask(2, Command::Session(SESSION, add));
    }
    broker.ask(
        2,
        Command::Session(SESSION, SessionCommand::RemoveProducer(3)),
    );
    broker.send(2, message("orders", "m"), Some(Anycast));
    let of_openwire = r#"{"field":"protocol","operation":"EQUALS","value":"OPENWIRE"}"#;
    let producers = broker.list("listProducers", of_openwire);
    let producers = producers["data"].as_array().expect("a list").iter();
    let mut shown = Vec::from_iter(producers.map(|it| format!("{} {}", it["name"], it["address"])));
    shown.sort();
    let expected = [
        r#""ID:client:1:1:1" "orders""#,
        r#""ID:client:1:1:2" "ANONYMOUS""#,
    ];
    assert_eq!(shown, expected);
    let sessions = broker.list("listSessions", of_openwire);
    assert_eq!(sessions["data"][0]["producerCount"], 2);
    let connections = broker.list("listConnections", of_openwire);
    assert_eq!(
        connections["data"][0]["implementation"],
        "OpenWireConnection"
    );
}
