// SPDX-License-Identifier: Apache-2.0
//! The operations that describe, search and purge histories, and those that change their settings.

use hind_model::json::Json;
use hind_model::management::Resource;

use super::*;
use crate::management::queries::{invoke, queue};

/// The result of an operation of the broker.
pub(super) fn call(broker: &mut Broker, operation: &str, parameters: &str) -> Json {
    broker.query_value(invoke(Resource::broker(), operation, parameters))
}

/// That result, if it is JSON as text.
pub(super) fn json(broker: &mut Broker, operation: &str, parameters: &str) -> Json {
    Json::parse(&call(broker, operation, parameters).to_word()).expect("JSON")
}

pub(super) fn failure(broker: &mut Broker, operation: &str, parameters: &str) -> String {
    let answer = broker.query_as("admin", invoke(Resource::broker(), operation, parameters));
    answer.expect_err("a failure").message
}

/// The offsets that a search finds, and its continuation.
fn search(broker: &mut Broker, options: &str) -> (Vec<i64>, Option<i64>) {
    let found = json(
        broker,
        "browseHistory",
        &Json::from(vec!["q", options]).to_string(),
    );
    let Some(Json::List(messages)) = found.get("messages") else {
        panic!("{found}");
    };
    let offsets = messages
        .iter()
        .filter_map(|it| it.get("offset")?.as_number());
    (
        offsets.collect(),
        found.get("nextOffset").and_then(Json::as_number),
    )
}

fn info(broker: &mut Broker, members: &str) -> String {
    let info = json(broker, "getHistoryInfo", r#"["q"]"#);
    let member = |name| info.get(name).expect("a member").to_string();
    Vec::from_iter(members.split(' ').map(member)).join(" ")
}

#[test]
fn a_search_goes_by_offset_time_and_selector_and_names_its_continuation() {
    let mut settings = with_history(Settings::default(), ON);
    (settings.engine.management).set_role_properties(vec!["role".to_owned()]);
    let mut broker = started(settings);
    for number in 0..40 {
        let (name, value) = match number {
            38 => ("role", Value::Text("admin")),
            39 => ("role", Value::Text("other")),
            _ => ("n", Value::Int(number % 10)),
        };
        broker.send(
            1,
            with_property(message("q", "m"), name, value),
            Some(Anycast),
        );
        broker.pass(1_000);
    }
    for (options, offsets, next) in [
        (r#"{"filter": "n = 7", "limit": 3}"#, vec![7, 17, 27], None),
        (r#"{"from": 5, "limit": 2}"#, vec![5, 6], Some(7)),
        (r#"{"from": 5, "to": "6", "limit": 2}"#, vec![5, 6], None),
        (r#"{"from": "30s", "to": "28s"}"#, vec![10, 11, 12], None),
        (r#"{"from": 37}"#, vec![37, 38], None),
        (r#"{"from": 99}"#, vec![], None),
    ] {
        let (found, continuation) = search(&mut broker, options);
        assert_eq!(found, offsets, "{options}");
        match options.contains("filter") {
            true => assert!(continuation.is_some_and(|it| (28..=37).contains(&it))),
            false => assert_eq!(continuation, next, "{options}"),
        }
    }
}

#[test]
fn one_search_reads_a_bounded_part_and_the_next_finds_the_rest() {
    let mut broker = keeping(ON);
    broker.is_checked = false;
    for _ in 0..300 {
        broker.send(1, message("q", &"x".repeat(900)), Some(Anycast));
    }
    broker.send(
        1,
        with_property(message("q", "m"), "n", Value::Int(1)),
        Some(Anycast),
    );
    assert_eq!(
        search(&mut broker, r#"{"filter": "n = 1"}"#),
        (vec![], Some(256))
    );
    assert_eq!(
        search(&mut broker, r#"{"filter": "n = 1", "from": 256}"#),
        (vec![300], None)
    );
}

#[test]
fn a_purge_is_durable_and_keeps_the_offsets_and_the_queue() {
    let mut broker = keeping(ON);
    broker.send_many(1, "q", 0..100);
    broker.limit_work();
    assert_eq!(call(&mut broker, "purgeHistory", r#"["q"]"#), 100.into());
    restart(&mut broker);
    assert_eq!(
        info(&mut broker, "firstOffset nextOffset bytes firstTime"),
        "100 100 0 null"
    );
    assert_eq!((files(&broker), broker.count("q")), (Vec::new(), 100));
    broker.send_many(1, "q", 100..102);
    assert_eq!(read(&mut broker, "q", "first"), numbered(100..102));
}

#[test]
fn a_stored_offset_is_listed_with_its_lag_and_removed_only_while_it_is_unused() {
    let mut broker = keeping(ON);
    broker.send_many(1, "q", 0..5);
    broker.consume(2, 1, "q;x-stream-offset=2;x-stream-consumer=c", None);
    let stored = r#"1 [{"consumer":"c","offset":2,"lag":3,"connected":true,"address":"q","user":null,"lagMillis":0,"retentionPercent":0,"missed":0}]"#;
    assert_eq!(info(&mut broker, "consumerCount storedOffsets"), stored);
    assert!(failure(&mut broker, "removeStoredOffset", r#"["q", "c"]"#).contains("in use"));
    close(&mut broker, 1);
    call(&mut broker, "deleteAddress", r#"["q", true]"#);
    let listed = json(&mut broker, "listHistories", "[0, 10]").to_string();
    assert!(
        listed.contains(r#""address":"q""#)
            && listed.ends_with(r#""storedOffsetCount":1}],"count":1,"next":4}"#),
        "{listed}"
    );
    for existed in [true, false] {
        assert_eq!(
            call(&mut broker, "removeStoredOffset", r#"["q", "c"]"#),
            existed.into()
        );
        restart(&mut broker);
    }
}

#[test]
fn history_settings_of_management_apply_at_once_and_outlast_a_restart() {
    let mut broker = started(Settings::default());
    broker.send_many(1, "q", 0..1);
    let settings = r#"{"historyEnabled":true,"historyMaxAge":60000,"historyMaxBytes":-1}"#;
    call(
        &mut broker,
        "addAddressSettings",
        &Json::from(vec!["#", settings]).to_string(),
    );
    broker.send_many(1, "q", 0..2);
    call(
        &mut broker,
        "addAddressSettings",
        &Json::from(vec!["#", r#"{"maxDeliveryAttempts":3}"#]).to_string(),
    );
    restart(&mut broker);
    broker.send_many(1, "q", 2..3);
    assert_eq!(
        info(&mut broker, "enabled messageCount maxAge maxBytes"),
        "true 3 60000 -1"
    );
    let shown = call(&mut broker, "getAddressSettingsAsJSON", r#"["q"]"#).to_word();
    assert!(shown.ends_with(&settings[1..]), "{shown}");
    let listed = call(&mut broker, "listAddressSettings", r#"["q"]"#).to_word();
    assert_eq!(
        listed.matches(r#""history-max-age":60000"#).count(),
        2,
        "{listed}"
    );
    call(&mut broker, "removeAddressSettings", r##"["#"]"##);
    broker.send_many(1, "q", 3..4);
    assert_eq!(info(&mut broker, "enabled messageCount"), "false 3");
}

#[test]
fn other_settings_of_a_match_leave_its_configured_history_on() {
    let mut broker = keeping(ON);
    call(
        &mut broker,
        "addAddressSettings",
        &Json::from(vec!["#", r#"{"maxDeliveryAttempts":3}"#]).to_string(),
    );
    broker.send_many(1, "q", 0..1);
    assert_eq!(info(&mut broker, "enabled messageCount"), "true 1");
    assert!(failure(&mut broker, "replay", r#"["typo", "", ""]"#).contains("has no history"));
}

#[test]
fn bad_parameters_are_refused_and_change_nothing() {
    let mut broker = started(Settings::default());
    assert!(failure(&mut broker, "replay", r#"["q", "", ""]"#).starts_with("AMQ229239"));
    let mut broker = keeping(ON);
    broker.send_many(1, "q", 0..1);

    for (operation, parameters, expected) in [
        ("replay", r#"["q", "", "a ="]"#, "AMQ229020"),
        ("replay", r#"[null, "", ""]"#, "expected a string"),
        (
            "replay",
            r#"["today", "", "q", "", ""]"#,
            "Unparseable date: \"today\"",
        ),
        (
            "replay",
            r#"["20270101000000", "20260101000000", "q", "", ""]"#,
            "start is after its end",
        ),
        (
            "replay",
            r#"["q", "activemq.management", ""]"#,
            "management address",
        ),
        ("startReplay", r#"["unused", ""]"#, "has no history"),
        ("startReplay", r#"["q", "[]"]"#, "expected a JSON object"),
        (
            "startReplay",
            r#"["q", "{\"dryrun\": true}"]"#,
            "dryrun is unknown",
        ),
        (
            "startReplay",
            r#"["q", "{\"dryRun\": \"true\"}"]"#,
            "dryRun cannot be",
        ),
        (
            "startReplay",
            r#"["q", "{\"from\": -1}"]"#,
            "from cannot be -1",
        ),
        (
            "browseHistory",
            r#"["q", "{\"limit\": -1}"]"#,
            "limit cannot be -1",
        ),
        ("purgeHistory", r#"["unused"]"#, "has no history"),
        (
            "addAddressSettings",
            r#"["q", "{\"historyMaxAge\": \"1d\"}"]"#,
            "historyMaxAge cannot be",
        ),
    ] {
        let why = failure(&mut broker, operation, parameters);
        assert!(why.contains(expected), "{parameters}: {why}");
    }
    assert_eq!((broker.count("q"), events(&mut broker)), (1, Vec::new()));
}

#[test]
fn a_retried_message_does_not_enter_its_history_again() {
    let mut broker = keeping(ON);
    broker.send_many(1, "q", 0..3);
    broker.send_many(1, "held", 0..1);
    broker.query_value(invoke(queue("q"), "moveMessages", r#"[null,"held"]"#));
    assert_eq!(broker.count("q"), 0);
    broker.query_value(invoke(queue("held"), "retryMessages", "[]"));
    assert_eq!(broker.count("q"), 3);
    assert_eq!(read(&mut broker, "q", "first"), numbered(0..3));
}
