// SPDX-License-Identifier: Apache-2.0
//! Message operations of management also reach paged messages.

use hind_engine::notice::Notice;
use hind_ha::Settings;
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::message::properties::{SCHEDULED_DELIVERY, Value};

use super::Ask::Operation;
use crate::harness::broker::*;
use crate::harness::paging::small;

const COUNT: u32 = 60;

/// `q` has three messages in memory and the rest in pages; every second one is red.
fn broker() -> Broker {
    let mut settings = Settings::default();
    let paging = AddressSettingsOverrides {
        dead_letter_address: Some(Some("dead".to_owned())),
        expiry_address: Some(Some("dead".to_owned())),
        ..small()
    };
    let _ = settings.engine.address_settings.insert("q", paging);
    let mut broker = Broker::managed(settings);
    for queue in ["other", "dead"] {
        let create = format!(r#"["{queue}","{queue}",true,"ANYCAST"]"#);
        assert_eq!(broker.result("broker", "createQueue", &create), "null");
    }
    for n in 0..COUNT {
        let colour = if n % 2 == 0 { "red" } else { "blue" };
        let sent = message("q", &format!("m{n}"));
        let sent = with_property(sent, "colour", Value::Text(colour));
        broker.send(1, sent, Some(Anycast));
    }
    broker.told(1);
    assert_eq!(broker.queue_len("q"), Some(3), "in memory");
    broker
}

fn every_second(first: u32) -> Vec<String> {
    let numbers = (first..COUNT).step_by(2);
    numbers.map(|n| format!("m{n}")).collect()
}

impl Broker {
    /// The answer to an operation that takes several turns.
    fn in_time(&mut self, operation: &str, with: &str) -> String {
        let request = super::request("queue.q", &Operation(operation, with));
        self.send(1, request, None);
        (0..50).for_each(|_| self.pass(0));
        let reply = self.reply().expect("an answer");
        let body = reply.body.inline().expect("short");
        String::from_utf8_lossy(body).into_owned()
    }

    fn all_of(&mut self, queue: &str) -> Vec<String> {
        self.connect(7, "a");
        self.consume(7, 7, queue, Some(Anycast));
        let all = self.drain(7, 7);
        self.lose(7);
        all
    }
}

#[test]
fn paged_messages_that_match_a_filter_are_moved_removed_expired_or_dead_lettered() {
    for (operation, with, to) in [
        ("moveMessages", r#"["colour = 'red'","other"]"#, "other"),
        ("removeMessages", r#"["colour = 'red'"]"#, ""),
        ("expireMessages", r#"["colour = 'red'"]"#, "dead"),
        (
            "sendMessagesToDeadLetterAddress",
            r#"["colour = 'red'"]"#,
            "dead",
        ),
    ] {
        let mut broker = broker();
        assert_eq!(broker.in_time(operation, with), "[30]", "{operation}");
        assert_eq!(broker.count("q"), 30, "{operation}");
        let digest = broker.node.engine().state().durable_digest();
        broker.crash_and_restart();
        let folded = broker.node.engine().state().durable_digest();
        assert_eq!(folded, digest, "{operation}");
        assert_eq!(broker.all_of("q"), every_second(1), "{operation}");
        if !to.is_empty() {
            assert_eq!(broker.all_of(to), every_second(0), "{operation}");
        }
        assert_eq!(broker.pages_left(), 0, "{operation}");
    }
}

#[test]
fn a_move_respects_its_limit_and_skips_messages_in_delivery() {
    let mut broker = broker();
    broker.connect(2, "a");
    broker.consume_with(2, 1, "q", Some(Anycast), crate::paging::basics::one_by_one);
    let with = r#"[1000,"colour = 'red'","other",false,20]"#;
    assert_eq!(broker.in_time("moveMessages", with), "[20]");
    assert_eq!((broker.count("q"), broker.count("other")), (40, 20));
    assert_eq!(broker.all_of("other"), every_second(2)[..20]);
}

#[test]
fn a_scheduled_message_in_a_page_can_be_delivered_early() {
    let mut broker = broker();
    let later = Value::Long(i64::MAX);
    for n in 0..5 {
        let sent = message("q", &format!("late{n}"));
        let sent = with_property(sent, SCHEDULED_DELIVERY, later);
        broker.send(1, sent, Some(Anycast));
    }
    assert_eq!(broker.all_of("q").len(), COUNT as usize);
    assert_eq!(broker.in_time("deliverScheduledMessages", "[null]"), "");
    let late: Vec<String> = (0..5).map(|n| format!("late{n}")).collect();
    assert_eq!(broker.all_of("q"), late);
}

/// The ids of all messages on `q`, in order.
fn listed_ids(broker: &mut Broker) -> Vec<u64> {
    let listed = broker.in_time("listMessages", "[null]");
    let listed: serde_json::Value = serde_json::from_str(&listed).expect("JSON");
    let rows = listed[0].as_array().expect("an array").iter();
    rows.map(|it| it["messageID"].as_u64().expect("an id"))
        .collect()
}

#[test]
fn paged_messages_are_listed_and_counted_once_each() {
    let mut broker = broker();
    assert_eq!(broker.attribute("queue.q", "MessagesAdded"), "[60]");
    assert_eq!(
        broker.in_time("countMessages", r#"["colour = 'red'"]"#),
        "[30]"
    );
    broker.connect(2, "a");
    let one_by_one = crate::paging::basics::one_by_one;
    broker.consume_with(2, 1, "q", Some(Anycast), one_by_one);
    let ids = listed_ids(&mut broker);
    assert_eq!(ids.len(), COUNT as usize - 1, "one is with the consumer");
    assert!(ids.is_sorted_by(|one, next| one < next), "{ids:?}");
}

#[test]
fn a_paged_message_is_found_by_its_id() {
    let mut broker = broker();
    let ids = listed_ids(&mut broker);
    for (operation, with) in [
        ("moveMessage", format!(r#"[{},"other"]"#, ids[30])),
        ("removeMessage", format!("[{}]", ids[31])),
        ("changeMessagePriority", format!("[{},9]", ids[59])),
    ] {
        assert_eq!(broker.in_time(operation, &with), "[true]", "{operation}");
        assert_eq!(broker.in_time(operation, &with), "[false]", "{operation}");
    }
    let first = broker.in_time("browse", "[1,1]");
    assert!(first.contains(r#""text":"m59""#), "{first}");
    let digest = broker.node.engine().state().durable_digest();
    broker.crash_and_restart();
    assert_eq!(broker.node.engine().state().durable_digest(), digest);
    assert_eq!(broker.all_of("other"), ["m30"]);
    assert_eq!(broker.all_of("q").len(), 58);
    assert_eq!(broker.pages_left(), 0);
}

#[test]
fn a_search_and_a_count_report_the_messages_of_a_damaged_page_and_remove_none() {
    let damages: [fn(&mut Vec<u8>); 3] =
        [|file| file[700] ^= 1, |file| file.truncate(701), Vec::clear];
    for damage in damages {
        let mut broker = broker();
        damage(broker.pages.values_mut().next().expect("a page"));
        let rows = broker.in_time("browseMessageBodies", r#"[""]"#);
        let rows: serde_json::Value = serde_json::from_str(&rows).expect("JSON");
        let rows = rows[0].as_array().expect("an array");
        let gaps = Vec::from_iter(rows.iter().filter_map(|it| it["unreadable"].as_u64()));
        let count = u64::from(COUNT) + 1 - rows.len() as u64;
        assert_eq!(gaps, [count]);
        let skipped = Notice::UnreadableSkipped {
            queue: "q".into(),
            count,
        };
        assert!(broker.noticed().contains(&skipped));

        let counting = Operation("countMessages", r#"["colour = 'red'"]"#);
        broker.send(1, super::request("queue.q", &counting), None);
        (0..50).for_each(|_| broker.pass(0));
        let reply = broker.reply().expect("an answer");
        assert!(reply.properties.get("_AMQ_ResultTruncated").is_some());
        assert!(!broker.noticed().contains(&skipped), "once a minute");
        assert_eq!(broker.count("q"), u64::from(COUNT));
    }
}

/// The number of unpaged messages of `q` that wait behind its pages.
fn held(broker: &Broker) -> usize {
    let queue = broker.node.engine().state().queues.named("q");
    queue.expect("there").cursor.after.len()
}

/// A restarted broker on which some do, with the client `admin`.
fn with_held_messages() -> Broker {
    use hind_model::command::Outcome;

    let mut broker = Broker::with(&[(
        "q",
        AddressSettingsOverrides {
            page_size_bytes: Some(100),
            ..small()
        },
    )]);
    broker.connect(1, "a");
    broker.send_many(1, "q", 0..5);
    broker.consume(1, 1, "q", None);
    for delivery in 1..4 {
        broker.settle(1, 1, delivery, Outcome::Accepted);
    }
    broker.send_many(1, "q", 5..9);
    broker.crash_and_restart();
    assert!(held(&broker) > 0);
    broker.connect(1, "admin");
    broker
}

#[test]
fn a_removal_reaches_the_held_messages_that_depaging_releases_meanwhile() {
    use hind_model::command::Credit;

    let mut broker = with_held_messages();
    broker.page_answers = Some(Vec::new());
    let removal = Operation("removeMessages", r#"["AMQPriority >= 0"]"#);
    broker.send(1, super::request("queue.q", &removal), None);
    broker.consume_with(1, 2, "q", None, |open| open.credit = Credit::messages(0));
    (0..50).for_each(|_| broker.answer_pages());
    assert_eq!((held(&broker), broker.count("q")), (0, 0));
}

#[test]
fn a_purge_of_a_paused_queue_ends_although_a_restart_has_held_messages_behind_its_pages() {
    let mut broker = with_held_messages();
    broker.consume(1, 1, "replies", Some(Anycast));
    broker.manage("queue.q", &Operation("pause", "[]"));
    broker.manage("queue.q", &Operation("removeAllMessages", "[]"));
    assert_eq!((held(&broker), broker.count("q")), (0, 0));
}
