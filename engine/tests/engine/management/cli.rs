// SPDX-License-Identifier: Apache-2.0
//! What the commands of `artemis` ask, in the order in which they were recorded.

use hind_ha::Settings;
use hind_model::address::routing_type::RoutingType::Anycast;

use super::Ask::Operation;
use crate::harness::broker::*;

/// A queue as `createQueue` and `updateQueue` say it.
fn queue(name: &str, address: &str, max: &str, auto_created: bool) -> String {
    format!(
        "[\"Queue [name={name}, address={address}, routingType=ANYCAST, durable=true, {max}purgeOnNoConsumers=false, \
         autoCreateAddress={auto_created}, exclusive=false, lastValue=false, lastValueKey=null, nonDestructive=false, \
         consumersBeforeDispatch=0, delayBeforeDispatch=-1, autoCreateAddress={auto_created}]\"]"
    )
}

#[test]
fn address_create_show_update_delete() {
    let mut broker = Broker::managed(Settings::default());
    let described = |types: &str| {
        format!("[\"Address [name=addr1, routingTypes={{{types}}}, autoCreated=false]\"]")
    };
    for (operation, with, answer) in [
        (
            "createAddress",
            r#"["addr1","ANYCAST,MULTICAST"]"#,
            described("MULTICAST,ANYCAST"),
        ),
        (
            "getAddressInfo",
            r#"["addr1"]"#,
            described("MULTICAST,ANYCAST"),
        ),
        (
            "updateAddress",
            r#"["addr1","ANYCAST"]"#,
            described("ANYCAST"),
        ),
        ("deleteAddress", r#"["addr1",false]"#, "null".to_owned()),
        (
            "getAddressInfo",
            r#"["addr1"]"#,
            r#"!["AMQ229203: Address Does Not Exist: addr1"]"#.to_owned(),
        ),
    ] {
        let said = broker.manage("broker", &Operation(operation, with));
        assert_eq!(said, answer, "{operation}");
    }
}

#[test]
fn queue_create_and_delete() {
    let mut broker = Broker::managed(Settings::default());
    broker.manage(
        "broker",
        &Operation("createAddress", r#"["addr1","ANYCAST,MULTICAST"]"#),
    );
    let create = Operation(
        "createQueue",
        r#"["addr1","ANYCAST","qx",null,true,-1,false,true]"#,
    );
    assert_eq!(
        broker.manage("broker", &create),
        queue("qx", "addr1", "", false)
    );
    assert_eq!(
        broker.manage("broker", &create),
        r#"!["AMQ229019: Queue qx already exists on address addr1"]"#
    );
    let delete = Operation("destroyQueue", r#"["qx",false,false]"#);
    assert_eq!(broker.manage("broker", &delete), "null");
    assert_eq!(
        broker.manage("broker", &delete),
        r#"!["AMQ229017: Queue qx does not exist"]"#
    );
}

#[test]
fn queue_update_changes_what_is_given_and_nothing_else() {
    let mut broker = Broker::managed(Settings::default());
    broker.send(1, message("q1", "one"), Some(Anycast));
    broker.told(1);
    let update = Operation("updateQueue", r#"["q1","ANYCAST",5,null]"#);
    let described = queue("q1", "q1", "maxConsumers=5, ", true);
    assert_eq!(broker.manage("broker", &update), described);
    assert_eq!(broker.attribute("queue.q1", "MessageCount"), "[1]");
}

#[test]
fn queue_purge() {
    let mut broker = Broker::managed(Settings::default());
    broker.send(1, message("q1", "one"), Some(Anycast));
    broker.told(1);
    assert_eq!(
        broker.manage("queue.q1", &Operation("removeAllMessages", "")),
        "[1]"
    );
    assert_eq!(broker.attribute("queue.q1", "MessageCount"), "[0]");
}

#[test]
fn queue_stat() {
    let mut broker = Broker::managed(Settings::default());
    broker.send(1, message("orders", "one"), Some(Anycast));
    broker.told(1);
    let node = broker.result("broker", "getNodeID", "[]");
    assert_eq!(node.len(), 38, "a UUID in quotes: {node}");
    assert_eq!(
        broker.result("broker", "listNetworkTopology", "[]"),
        r#""[]""#
    );
    let options = r#"["{\"field\":\"\",\"value\":\"\",\"operation\":\"\"}",1,50]"#;
    let listed = broker.result("broker", "listQueues", options);
    let text: String = serde_json::from_str(&listed).expect("a text that holds JSON");
    let list: serde_json::Value = serde_json::from_str(&text).expect("JSON");
    assert_eq!(list["count"], 2);
    let orders = &list["data"][0];
    let members = [
        ("name", "orders"),
        ("address", "orders"),
        ("filter", ""),
        ("durable", "true"),
        ("consumerCount", "0"),
        ("maxConsumers", "-1"),
        ("autoCreated", "true"),
        ("routingType", "ANYCAST"),
        ("messagesAdded", "1"),
        ("messageCount", "1"),
        ("deliveringCount", "0"),
        ("scheduledCount", "0"),
        ("internalQueue", "false"),
    ];
    for (name, value) in members {
        assert_eq!(orders[name], value, "{name}");
    }
}

#[test]
fn check_node_and_check_queue() {
    let mut broker = Broker::managed(Settings::default());
    broker.send(1, message("q1", "one"), Some(Anycast));
    broker.told(1);
    assert_eq!(broker.attribute("broker", "Started"), "[true]");
    assert_eq!(broker.attribute("queue.q1", "Paused"), "[false]");
    assert_eq!(broker.attribute("queue.q1", "messageCount"), "[1]");
    assert_eq!(
        broker.attribute("queue.none", "Paused"),
        r#"!["Problem while retrieving attribute Paused"]"#
    );
}

#[test]
fn unknown_operations_unknown_resources_and_malformed_parameters_are_refused() {
    let mut broker = Broker::managed(Settings::default());
    assert_eq!(
        broker.manage("broker", &Operation("nosuch", r#"[1,"a",true,null]"#)),
        r#"!["AMQ229069: no operation nosuch/4"]"#
    );
    assert_eq!(
        broker.manage("bridge.b", &Operation("start", "")),
        r#"!["AMQ229067: Cannot find resource with name bridge.b"]"#
    );
    let broken = broker.manage("broker", &Operation("getNodeID", "[[[["));
    assert!(
        broken.starts_with("![\"Invalid parameters: the body must be a JSON array"),
        "{broken}"
    );
}

#[test]
fn the_pages_behind_a_name_have_each_queue_once_and_cost_in_proportion() {
    let [few, many] = [100, 1_000].map(|count| {
        let mut broker = Broker::managed(Settings::default());
        broker.is_checked = false;
        for number in 0..count {
            broker.send(
                1,
                message(&format!("q{number:04}"), "x"),
                Some(hind_model::address::routing_type::RoutingType::Anycast),
            );
        }
        let (before, mut names) = (broker.node.engine().work_done(), Vec::new());
        let mut after = serde_json::json!("");
        while !after.is_null() {
            let options =
                serde_json::json!({"after": after, "sortField": "name", "sortOrder": "asc"});
            let with = serde_json::json!([options.to_string(), 7, 20]).to_string();
            let text: String = serde_json::from_str(&broker.result("broker", "listQueues", &with))
                .expect("a text");
            let page: serde_json::Value = serde_json::from_str(&text).expect("JSON");
            names.extend(
                page["data"]
                    .as_array()
                    .expect("rows")
                    .iter()
                    .map(|it| it["name"].to_string()),
            );
            after = page["next"].clone();
        }
        names.retain(|it| it.starts_with("\"q"));
        assert_eq!(
            names,
            Vec::from_iter((0..count).map(|it| format!("\"q{it:04}\"")))
        );
        broker.node.engine().work_done() - before
    });
    assert!(many < 12 * few, "{few}, {many}");
}
