// SPDX-License-Identifier: Apache-2.0
//! Management of in-doubt transactions, diverts and acceptors.

use hind_engine::management::facts::AcceptorFacts;
use hind_ha::Settings;
use hind_ha::effect::HostCommand;
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::message::properties::{DUPLICATE_ID, ROUTE_TO, Value};

use crate::harness::broker::*;
use crate::harness::management::Ask;
use crate::routing::diverts::divert;
use crate::transaction::xa::prepared;

#[test]
fn a_prepared_transaction_whose_manager_is_gone_is_listed_and_committed() {
    let mut broker = Broker::start(Settings::default());
    prepared(&mut broker, "one");
    broker.crash_and_restart();
    broker.connect(1, "admin");
    broker.consume(1, 1, "replies", Some(Anycast));
    broker.told(1);
    let details = broker.result("broker", "listPreparedTransactionDetailsAsJSON", "");
    let details: String = serde_json::from_str(&details).expect("a text");
    let details: serde_json::Value = serde_json::from_str(&details).expect("JSON");
    let name = details[0]["xid_as_base64"].clone();
    let messages = &details[0]["tx_related_messages"];
    let operations = [0, 1].map(|place| &messages[place]["message_operation_type"]);
    assert_eq!(operations, ["(-) receive", "(+) send"]);
    let lines = broker.result("broker", "listPreparedTransactions", "");
    assert!(lines.contains(name.as_str().expect("a text")), "{lines}");
    let html = broker.result("broker", "listPreparedTransactionDetailsAsHTML", "");
    assert!(
        html.contains(r#"<th>operation_type</th><td>\"(+) send\"</td>"#),
        "{html}"
    );
    let one = format!("[{name}]");
    assert_eq!(
        broker.result("broker", "commitPreparedTransaction", &one),
        "true"
    );
    assert_eq!(
        broker.result("broker", "rollbackPreparedTransaction", &one),
        "false"
    );
    let ended = broker.result("broker", "listHeuristicCommittedTransactions", "");
    assert_eq!(ended, one);
    assert_eq!((broker.count("in"), broker.count("out")), (0, 1));
}

#[test]
fn diverts_and_acceptors_are_shown() {
    let mut settings = Settings::default();
    settings.engine.diverts = vec![divert("copies", "orders", &["audit", "archive"])];
    settings.engine.management.acceptors = vec![AcceptorFacts {
        name: "artemis".into(),
        parameters: [("port".to_owned(), "61616".to_owned())].into(),
        lock: None,
    }];
    let mut broker = Broker::managed(settings);
    assert_eq!(broker.attribute("broker", "DivertNames"), r#"[["copies"]]"#);
    assert_eq!(
        broker.attribute("divert.copies", "ForwardingAddress"),
        r#"["audit,archive"]"#
    );
    assert_eq!(broker.attribute("divert.copies", "exclusive"), "[false]");
    let acceptor = r#"[["artemis","org.apache.activemq.artemis.core.remoting.impl.netty.NettyAcceptorFactory",{"port":"61616"}]]"#;
    assert_eq!(
        broker.attribute("broker", "Acceptors"),
        format!("[{acceptor}]")
    );
    assert_eq!(broker.attribute("acceptor.artemis", "Started"), "[true]");
}

#[test]
fn an_added_connector_survives_a_restart_and_its_password_is_hidden() {
    let mut broker = Broker::managed(Settings::default());
    let added = r#"["far","tcp://b:1?trustStorePassword=secret"]"#;
    assert_eq!(broker.result("broker", "addConnector", added), "null");
    let refused = broker.result("broker", "addConnector", r#"["bad","vm://0"]"#);
    assert!(refused.contains("expected tcp://"), "{refused}");
    broker.crash_and_restart();
    broker.connect(1, "admin");
    broker.consume(1, 1, "replies", Some(Anycast));
    let factory = "org.apache.activemq.artemis.core.remoting.impl.netty.NettyConnectorFactory";
    assert_eq!(
        broker.attribute("broker", "Connectors"),
        format!(r#"[[["far","{factory}",{{"host":"b","port":"1","trustStorePassword":"****"}}]]]"#)
    );
    assert_eq!(
        broker.result("broker", "removeConnector", r#"["far"]"#),
        "null"
    );
    assert_eq!(broker.attribute("broker", "ConnectorsAsJSON"), r#"["[]"]"#);
}

#[test]
fn an_acceptor_is_stopped_and_started_by_an_operator() {
    let mut settings = Settings::default();
    settings.engine.management.acceptors = vec![AcceptorFacts {
        name: "mqtt".into(),
        parameters: [("port".to_owned(), "1883".to_owned())].into(),
        lock: None,
    }];
    let mut broker = Broker::managed(settings);
    broker.host_commands.clear();
    assert_eq!(broker.result("acceptor.mqtt", "stop", ""), "null");
    assert_eq!(broker.attribute("acceptor.mqtt", "Started"), "[false]");
    assert_eq!(broker.result("acceptor.mqtt", "stop", ""), "null");
    assert_eq!(broker.result("acceptor.mqtt", "start", ""), "null");
    assert_eq!(broker.attribute("acceptor.mqtt", "Started"), "[true]");
    let (stop, start) = (
        HostCommand::Stop("mqtt".into()),
        HostCommand::Start("mqtt".into()),
    );
    assert_eq!(broker.host_commands, [stop, start]);
}

#[test]
fn duplicate_ids_are_forgotten_when_an_operator_says_so_also_after_a_crash() {
    let mut broker = Broker::managed(Settings::default());
    let once = || with_property(message("q", "x"), DUPLICATE_ID, Value::Text("id-1"));
    broker.send(1, once(), Some(Anycast));
    broker.send(1, once(), Some(Anycast));
    assert_eq!(broker.count("q"), 1);
    let clear = |broker: &mut Broker| broker.result("address.q", "clearDuplicateIdCache", "");
    assert_eq!(clear(&mut broker), "true");
    assert_eq!(clear(&mut broker), "false");
    broker.crash_and_restart();
    broker.connect(1, "admin");
    broker.send(1, once(), Some(Anycast));
    assert_eq!(broker.queue_len("q"), Some(2));
}

#[test]
fn a_broker_without_a_backup_cannot_be_made_to_fail_over() {
    let mut broker = Broker::managed(Settings::default());
    let refused = broker.manage("broker", &Ask::Operation("forceFailover", ""));
    assert!(
        refused.starts_with('!') && refused.contains("no backup"),
        "{refused}"
    );
    assert_eq!(
        broker.result("broker", "listNetworkTopology", ""),
        r#""[]""#
    );
    assert!(broker.node.activation().serves());
}

/// `artemis data imp` asks for the numbers of queues, and names those that a message is for.
#[test]
fn a_message_goes_to_the_queues_that_its_sender_names_and_to_no_other_of_the_address() {
    let mut broker = Broker::managed(Settings::default());
    for queue in ["one", "two", "three"] {
        let create = format!(r#"["topic","{queue}",true,"MULTICAST"]"#);
        assert_eq!(broker.result("broker", "createQueue", &create), "null");
    }
    let id = |broker: &mut Broker, queue: &str| {
        let id = broker.attribute(&format!("queue.{queue}"), "ID");
        let id = id.trim_matches(['[', ']']).parse::<u64>();
        id.expect("a number").to_be_bytes()
    };
    let named = [id(&mut broker, "three"), id(&mut broker, "one")].concat();
    let message = with_property(message("topic", "x"), ROUTE_TO, Value::Bytes(&named));
    broker.send(1, message, None);
    let counts = ["one", "two", "three"].map(|queue| broker.count(queue));
    assert_eq!(counts, [1, 0, 1]);
    let browsed = broker.result("queue.one", "browse", "");
    assert!(!browsed.contains(ROUTE_TO), "{browsed}");
}
