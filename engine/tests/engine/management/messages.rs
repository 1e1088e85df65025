// SPDX-License-Identifier: Apache-2.0
//! What consoles and operators do with the messages of a queue.

use hind_ha::Settings;
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::command::{Outcome, TransactionCommand};
use hind_model::id::TransactionId;
use hind_model::message::properties::Value;
use serde_json::Value as Read;

use super::Ask::Operation;
use crate::harness::broker::*;

/// A broker with so many messages on `orders`, `colour` being red for every second one.
fn with_orders(count: usize) -> Broker {
    let mut settings = Settings::default();
    let dead = AddressSettingsOverrides {
        dead_letter_address: Some(Some("DLQ".to_owned())),
        expiry_address: Some(Some("expired".to_owned())),
        ..AddressSettingsOverrides::default()
    };
    let _ = settings.engine.address_settings.insert("#", dead);
    let mut broker = Broker::managed(settings);
    broker.is_checked = count < 100;
    for queue in ["DLQ", "expired", "other"] {
        let create = format!(r#"["{queue}","{queue}",true,"ANYCAST"]"#);
        assert_eq!(
            broker.manage("broker", &Operation("createQueue", &create)),
            "null"
        );
    }
    for n in 0..count {
        let colour = if n % 2 == 0 { "red" } else { "blue" };
        let order = with_property(
            message("orders", &n.to_string()),
            "colour",
            Value::Text(colour),
        );
        broker.send(1, order, Some(Anycast));
    }
    broker.told(1);
    broker
}

fn parsed(text: &str) -> Read {
    serde_json::from_str(text).expect("JSON")
}

impl Broker {
    fn on_orders(&mut self, operation: &str, with: &str) -> String {
        self.result("queue.orders", operation, with)
    }

    /// The ids of the messages on `orders`, in order.
    fn ids(&mut self) -> Vec<u64> {
        let listed = parsed(&self.on_orders("listMessages", r#"[""]"#));
        let messages = listed.as_array().expect("an array").iter();
        messages
            .map(|it| it["messageID"].as_u64().expect("a number"))
            .collect()
    }
}

#[test]
fn messages_are_listed_counted_and_browsed() {
    let mut broker = with_orders(5);
    let listed = parsed(&broker.on_orders("listMessages", r#"["colour = 'red'"]"#));
    assert_eq!(listed.as_array().map(Vec::len), Some(3));
    let first = &listed[0];
    assert_eq!(
        (&first["address"], &first["colour"]),
        (&"orders".into(), &"red".into())
    );
    assert_eq!(
        (&first["priority"], &first["durable"]),
        (&4.into(), &true.into())
    );
    assert_eq!(
        broker.on_orders("countMessages", r#"["colour = 'blue'"]"#),
        "2"
    );
    assert_eq!(broker.on_orders("countMessages", r#"[null]"#), "5");
    assert_eq!(
        broker.on_orders("countMessages", r#"[null,"colour"]"#),
        r#""{\"blue\":2,\"red\":3}""#
    );
    let page = parsed(&broker.on_orders("browse", r#"[2,2,""]"#));
    let texts: Vec<_> = page.as_array().expect("an array").iter().collect();
    assert_eq!(texts.len(), 2);
    assert_eq!(
        (&texts[0]["text"], &texts[1]["text"]),
        (&"2".into(), &"3".into())
    );
    assert_eq!(texts[0]["StringProperties"]["colour"], "red");
    assert_eq!(
        broker.manage(
            "queue.orders",
            &Operation("listMessages", r#"["colour ="]"#)
        )[..25],
        *r#"!["AMQ229020: Invalid fil"#
    );
}

#[test]
fn one_message_is_removed_expired_moved_copied_or_sent_to_the_dead_letter_address() {
    let mut broker = with_orders(6);
    let ids = broker.ids();
    for (operation, id, more, orders, place, there) in [
        ("removeMessage", ids[0], "", 5, "other", 0),
        ("expireMessage", ids[1], "", 4, "expired", 1),
        ("moveMessage", ids[2], r#","other""#, 3, "other", 1),
        ("copyMessage", ids[3], r#","other""#, 3, "other", 2),
        ("sendMessageToDeadLetterAddress", ids[4], "", 2, "DLQ", 1),
    ] {
        let with = format!("[{id}{more}]");
        assert_eq!(broker.on_orders(operation, &with), "true", "{operation}");
        assert_eq!(
            (broker.count("orders"), broker.count(place)),
            (orders, there)
        );
        let again = operation == "copyMessage";
        assert_eq!(
            broker.on_orders(operation, &with),
            again.to_string(),
            "{operation} again"
        );
    }
    assert_eq!(
        broker.manage(
            "queue.orders",
            &Operation("moveMessage", r#"[1,"nowhere"]"#)
        ),
        r#"!["AMQ229049: No queue found for nowhere"]"#
    );
}

#[test]
fn dead_messages_are_retried_where_they_came_from() {
    let mut broker = with_orders(3);
    let all = r#"[null]"#;
    assert_eq!(
        broker.on_orders("sendMessagesToDeadLetterAddress", all),
        "3"
    );
    assert_eq!((broker.count("orders"), broker.count("DLQ")), (0, 3));
    assert_eq!(broker.result("queue.DLQ", "retryMessages", ""), "3");
    assert_eq!((broker.count("orders"), broker.count("DLQ")), (3, 0));
}

#[test]
fn a_change_of_priority_changes_the_order() {
    let mut broker = with_orders(3);
    let last = broker.ids()[2];
    assert_eq!(
        broker.on_orders("changeMessagePriority", &format!("[{last},9]")),
        "true"
    );
    let first = parsed(&broker.on_orders("browse", ""));
    assert_eq!(
        (&first[0]["text"], &first[0]["priority"]),
        (&"2".into(), &9.into())
    );
    let refused = broker.manage(
        "queue.orders",
        &Operation("changeMessagePriority", "[1,10]"),
    );
    assert!(
        refused.starts_with(r#"!["AMQ229048: invalid new Priority value: 10."#),
        "{refused}"
    );
}

#[test]
fn a_bulk_operation_takes_several_turns_and_then_returns_its_count() {
    let mut broker = with_orders(5_000);
    let request = super::request(
        "queue.orders",
        &Operation("moveMessages", r#"["colour = 'red'","other"]"#),
    );
    broker.hold_disk = true;
    broker.send(1, request, None);
    let moved = broker.count("other");
    assert!((1..2_500).contains(&moved), "{moved} in the first turn");
    broker.hold_disk = false;
    broker.complete_disk();
    (0..10).for_each(|_| broker.pass(0));
    let reply = broker.reply().expect("an answer");
    assert_eq!(reply.body, "[2500]");
    assert_eq!(
        (broker.count("orders"), broker.count("other")),
        (2500, 2500)
    );
}

#[test]
fn a_message_is_sent_by_management() {
    let mut broker = with_orders(0);
    let with = r#"[{"colour":"green"},3,"hello",true,null,null,true]"#;
    let id = broker.result("queue.other", "sendMessage", with);
    let browsed = parsed(&broker.result("queue.other", "browse", ""));
    assert_eq!(browsed[0]["text"], "hello");
    assert_eq!(browsed[0]["messageID"].to_string(), id);
    assert_eq!(browsed[0]["StringProperties"]["colour"], "green");
    let bytes = r#"[null,4,"AAH/",true,"admin",null]"#;
    broker.result("address.other", "sendMessage", bytes);
    let browsed = parsed(&broker.result("queue.other", "browse", ""));
    assert_eq!(browsed[1]["body"], serde_json::json!([0, 1, -1]));
    let other = r#"[null,3,"x",true,"somebody else","secret"]"#;
    broker.result("queue.other", "sendMessage", other);
    assert_eq!(
        broker.count("other"),
        3,
        "without security, any user may be named"
    );
}

#[test]
fn a_paused_queue_gives_nothing_until_it_is_resumed() {
    let mut broker = with_orders(1);
    assert_eq!(
        broker.manage("queue.orders", &Operation("pause", "[]")),
        "null"
    );
    assert_eq!(broker.attribute("queue.orders", "Paused"), "[true]");
    broker.connect(2, "bob");
    broker.consume(2, 1, "orders", Some(Anycast));
    assert_eq!(broker.told(2).len(), 1);
    assert_eq!(
        broker.manage("queue.orders", &Operation("resume", "[]")),
        "null"
    );
    assert_eq!(broker.attribute("queue.orders", "DeliveringCount"), "[1]");
}

#[test]
fn a_retry_whose_subscription_is_gone_stays_and_reaches_no_other_subscription() {
    let mut broker = with_orders(0);
    for queue in ["billing", "mail"] {
        let create = format!(r#"["events","{queue}",true,"MULTICAST"]"#);
        broker.result("broker", "createQueue", &create);
    }
    broker.send(1, message("events", "paid"), None);
    broker.result("queue.mail", "sendMessagesToDeadLetterAddress", "[null]");
    broker.result("broker", "destroyQueue", r#"["mail"]"#);
    assert_eq!(broker.result("queue.DLQ", "retryMessages", ""), "1");
    assert_eq!((broker.count("billing"), broker.count("DLQ")), (1, 1));
}

#[test]
fn messages_stay_if_their_target_is_missing_disabled_or_full() {
    let mut broker = with_orders(3);
    broker.result("broker", "deleteAddress", r#"["DLQ",true]"#);
    broker.on_orders("sendMessagesToDeadLetterAddress", "[null]");
    assert_eq!(broker.count("orders"), 3);
    broker.result("queue.other", "disable", "");
    assert_eq!(broker.on_orders("moveMessages", r#"["","other"]"#), "0");
    broker.result("queue.other", "enable", "");
    let limit = r#"["other","{\"maxSizeMessages\":1,\"addressFullMessagePolicy\":\"FAIL\"}"]"#;
    broker.result("broker", "addAddressSettings", limit);
    let refused = broker.on_orders("moveMessages", r#"["","other"]"#);
    assert!(refused.starts_with(r#"!["AMQ229102"#), "{refused}");
    broker.crash_and_restart();
    assert_eq!((broker.count("orders"), broker.count("other")), (2, 1));
}

#[test]
fn only_a_listing_that_stops_at_the_browse_page_size_is_marked_as_truncated() {
    for (count, mark) in [(200, None), (201, Some(Value::Boolean(true)))] {
        let mut broker = with_orders(count);
        for operation in ["listMessagesAsJSON", "browse"] {
            let ask = Operation(operation, r#"["colour = 'blue'"]"#);
            broker.send(1, super::request("queue.orders", &ask), None);
            let reply = broker.reply().expect("a reply");
            let marked = reply.properties.get("_AMQ_ResultTruncated");
            assert_eq!(marked, mark, "{operation} of {count}");
        }
    }
}

#[test]
fn a_count_with_a_filter_examines_all_messages() {
    let mut broker = with_orders(300);
    let count = broker.on_orders("countMessages", r#"["colour IS NOT NULL"]"#);
    assert_eq!(count, "300");
}

#[test]
fn the_delivering_messages_include_those_of_an_open_transaction() {
    let mut broker = with_orders(3);
    broker.connect(2, "bob");
    broker.consume(2, 1, "orders", Some(Anycast));
    broker.transaction(2, 7, TransactionCommand::Begin(SESSION));
    broker.settle_in(2, 1, 1, Outcome::Accepted, Some(TransactionId(7)));
    let listed = parsed(&broker.on_orders("listDeliveringMessages", "[]"));
    let holders = listed.as_object().expect("an object").iter();
    let held = holders.map(|(name, held)| (name.as_str(), held.as_array().map_or(0, Vec::len)));
    let mut held = Vec::from_iter(held);
    held.sort_unstable();
    let expected = [
        ("consumer 1 of connection 2", 2),
        ("transaction 7 of connection 2", 1),
    ];
    assert_eq!(held, expected);
}
