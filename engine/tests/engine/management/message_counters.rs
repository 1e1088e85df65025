// SPDX-License-Identifier: Apache-2.0
//! Message counters.

use hind_ha::Settings;
use hind_model::address::routing_type::RoutingType::Anycast;
use serde_json::Value;

use crate::harness::broker::*;

impl Broker {
    /// The JSON that an operation of a queue returns as text.
    fn listed(&mut self, queue: &str, operation: &str) -> Value {
        let text = self.result(&format!("queue.{queue}"), operation, "");
        let text: String = serde_json::from_str(&text).expect("a text");
        serde_json::from_str(&text).expect("JSON")
    }

    /// Count, its change, depth, and its change.
    fn counter(&mut self, queue: &str) -> [i64; 4] {
        let counter = self.listed(queue, "listMessageCounter");
        ["count", "countDelta", "messageCount", "messageCountDelta"]
            .map(|name| counter[name].as_i64().expect("a number"))
    }
}

#[test]
fn counters_follow_their_samples_until_they_are_disabled() {
    let mut broker = Broker::managed(Settings::default());
    broker.send(1, message("q", "one"), Some(Anycast));
    broker.pass(20_000);
    assert_eq!(broker.counter("q"), [0, 0, 1, 1]);
    broker.result("broker", "setMessageCounterSamplePeriod", "[1000]");
    broker.result("broker", "enableMessageCounters", "");
    assert_eq!(
        broker.attribute("broker", "MessageCounterEnabled"),
        "[true]"
    );
    broker.send(1, message("q", "two"), Some(Anycast));
    broker.pass(999);
    assert_eq!(broker.counter("q"), [0, 0, 2, 1]);
    broker.pass(1);
    assert_eq!(broker.counter("q"), [2, 2, 2, 0]);
    broker.result("queue.q", "removeAllMessages", "");
    assert_eq!(broker.counter("q"), [2, 0, 0, -2]);
    let history = broker.listed("q", "listMessageCounterHistory");
    let day = &history["dayCounters"][0];
    assert_eq!(day["date"], "1/1/70");
    assert_eq!([&day["counters"][0], &day["counters"][1]], [2, -1]);

    broker.result("broker", "disableMessageCounters", "");
    broker.send(1, message("q", "three"), Some(Anycast));
    broker.pass(5_000);
    assert_eq!(broker.counter("q"), [0, 0, 1, 1]);
    let history = broker.listed("q", "listMessageCounterHistory");
    assert_eq!(history["dayCounters"][0]["counters"][0], 0);
}

#[test]
fn configured_counters_sample_more_queues_than_fit_into_a_turn() {
    let mut settings = Settings::default();
    let configuration = &mut settings.engine.management.configuration;
    configuration.insert("isMessageCounterEnabled".to_owned(), true.into());
    let mut broker = Broker::managed(settings);
    broker.is_checked = false;
    for number in 0..5_000 {
        broker.send(1, message(&format!("q{number}"), "x"), Some(Anycast));
    }
    broker.pass(10_000);
    assert_eq!(broker.counter("q4999")[0], 0);
    broker.pass(0);
    assert_eq!(broker.counter("q4999")[0], 1);
    broker.result("broker", "resetAllMessageCounters", "");
    assert_eq!(broker.counter("q4999")[0], 0);
}

#[test]
fn invalid_settings_are_refused_as_in_artemis() {
    let mut broker = Broker::managed(Settings::default());
    assert_eq!(
        broker.result("broker", "setMessageCounterSamplePeriod", "[0]"),
        r#"!["AMQ229047: invalid value: 0 sample period must be greater than 0"]"#
    );
    assert_eq!(
        broker.result("broker", "setMessageCounterMaxDayCount", "[-1]"),
        r#"!["AMQ229046: invalid value: -1 count must be greater than 0"]"#
    );
}

#[test]
fn a_queues_name_stays_text_in_html() {
    let mut broker = Broker::managed(Settings::default());
    broker.send(1, message("<b>", "x"), Some(Anycast));
    for operation in [
        "listMessageCounterAsHTML",
        "listMessageCounterHistoryAsHTML",
    ] {
        let html = broker.result("queue.<b>", operation, "");
        assert!(
            html.contains("&lt;b&gt;") && !html.contains("<b>"),
            "{html}"
        );
    }
}
