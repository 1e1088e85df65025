// SPDX-License-Identifier: Apache-2.0
//! Replays: which messages they send, where to, and how they wait.

use hind_engine::notice::history::ReplayEnd;
use hind_ha::input::{DiskUsage, Input};
use hind_model::address::settings::AddressFullPolicy;
use hind_model::history::time_zone::TimeZone;
use hind_model::json::Json;
use hind_model::management::{Kind, Resource};
use hind_model::message::properties;
use hind_model::security::permissions::{Permission, Permissions};

use super::operations::{call, failure, json};
use super::*;
use crate::harness::management::{Ask, request};
use crate::large_message::bodies::{SIZE, body, download, send_large};
use crate::management::queries::invoke;

fn bodies(numbers: Range<u64>) -> Vec<String> {
    numbers.map(|it| format!("m{it}")).collect()
}

/// Consumes all messages of a queue.
fn take(broker: &mut Broker, queue: &str) -> Vec<String> {
    broker.consume(2, 99, queue, None);
    let all = broker.drain(2, 99);
    close(broker, 99);
    all
}

/// Starts a replay, and lets it run as far as it can.
fn start(broker: &mut Broker, address: &str, options: &str) -> Json {
    let parameters = Json::from(vec![address, options]).to_string();
    let id = call(broker, "startReplay", &parameters);
    run(broker);
    id
}

/// These members of the first replay in the list, separated by spaces.
fn progress(broker: &mut Broker, members: &str) -> String {
    let all = json(broker, "listReplays", "[]");
    let member = |name| {
        all.at(0)
            .and_then(|it| it.get(name))
            .expect("a member")
            .to_word()
    };
    Vec::from_iter(members.split(' ').map(member)).join(" ")
}

/// A broker whose address `small` is full with three messages, and whose address `q` has ten.
fn with_small_target(policy: AddressFullPolicy) -> Broker {
    let mut settings = with_history(Settings::default(), ON);
    let small = AddressSettingsOverrides {
        max_size_messages: Some(Some(3)),
        address_full_policy: Some(policy),
        ..AddressSettingsOverrides::default()
    };
    let matches = &mut settings.engine.address_settings;
    matches.insert("small", small).expect("a valid match");
    let mut broker = started(settings);
    broker.send_many(1, "q", 0..10);
    broker
}

#[test]
fn each_replay_sends_the_committed_messages_once_whatever_their_duplicate_ids() {
    let mut broker = keeping(ON);
    broker.send_many(1, "q", 0..30);
    broker.transaction(1, 1, TransactionCommand::Begin(SESSION));
    broker.send_in(
        1,
        message("q", "undone"),
        Some(Anycast),
        Some(TransactionId(1)),
    );
    broker.transaction(1, 1, TransactionCommand::Rollback(None));
    let unique = with_property(
        message("q", "m30"),
        properties::DUPLICATE_ID,
        Value::Text("d"),
    );
    broker.send(1, unique, Some(Anycast));
    assert_eq!(take(&mut broker, "q"), bodies(0..31));
    call(&mut broker, "replay", r#"["q", "", null]"#);
    restart(&mut broker);
    assert_eq!(take(&mut broker, "q"), bodies(0..31));
    broker.send_many(1, "q", 31..32);
    let address = Resource::new(Kind::Address, "q");
    broker.query_value(invoke(address, "replay", r#"["q", ""]"#));
    assert_eq!(
        take(&mut broker, "q"),
        [bodies(31..32), bodies(0..32)].concat()
    );
    assert_eq!(read(&mut broker, "q", "first"), numbered(0..32));
}

#[test]
fn a_new_target_becomes_a_queue_with_its_own_history_and_one_without_a_queue_is_refused() {
    let mut broker = keeping(ON);
    for number in 0..12 {
        let topic = Value::Byte(0);
        let sent = with_property(
            message("news", &format!("m{number}")),
            properties::ROUTING_TYPE,
            topic,
        );
        broker.send(1, sent, Some(Multicast));
    }
    call(&mut broker, "replay", r#"["news", "copy", null]"#);
    assert_eq!(take(&mut broker, "copy"), bodies(0..12));
    assert_eq!(read(&mut broker, "copy", "first"), numbered(0..12));
    let why = failure(&mut broker, "replay", r#"["news", null, null]"#);
    assert!(
        why.contains("offset 0 after 0 messages: Address news has no queue"),
        "{why}"
    );
}

#[test]
fn a_message_for_one_queue_goes_there_again_and_one_that_no_queue_wants_is_counted() {
    let mut broker = keeping(ON);
    for (queue, filter) in [("a", ""), ("b", ""), ("picky", "x = 1")] {
        let parameters = format!(r#"["news", "{queue}", "{filter}", true, "MULTICAST"]"#);
        call(&mut broker, "createQueue", &parameters);
    }
    broker.send(1, message("news::a", "one"), Some(Multicast));
    broker.send(1, message("news", "all"), Some(Multicast));
    start(&mut broker, "news", "{}");
    assert_eq!(["a", "b"].map(|it| broker.count(it)), [4, 2]);
    start(&mut broker, "news", r#"{"target": "news::b"}"#);
    assert_eq!(["a", "b"].map(|it| broker.count(it)), [4, 4]);
    assert_eq!(read(&mut broker, "news", "first").len(), 2);
    call(
        &mut broker,
        "createQueue",
        r#"["other", "none", "x = 1", true, "MULTICAST"]"#,
    );
    start(&mut broker, "news", r#"{"target": "other"}"#);
    assert_eq!(progress(&mut broker, "state messages unrouted"), "done 2 2");
}

#[test]
fn dates_are_in_the_zone_of_the_broker_and_include_their_last_second() {
    let mut settings = with_history(Settings::default(), ON);
    TimeZone(vec![(0, 3_600)]).set_in(&mut settings.engine.management);
    let mut broker = started(settings);
    // 17 December 2026, 16:33:30 UTC; then four messages in each second.
    broker.now.wall = 1_797_525_210_000;
    for number in 0..40 {
        broker.send_many(1, "q", number..number + 1);
        broker.pass(250);
    }
    for (dates, expected) in [
        (r#""20261217173332", "20261217173334""#, 8..20),
        (r#""20261217173339", "99999999999999""#, 36..40),
        (r#"null, "20261217173330""#, 0..4),
        (r#""20261217173340", """#, 0..0),
        (r#""20261217160000", "20261217170000""#, 0..0),
    ] {
        call(
            &mut broker,
            "replay",
            &format!(r#"[{dates}, "q", "copy", null]"#),
        );
        assert_eq!(take(&mut broker, "copy"), bodies(expected), "{dates}");
    }
}

#[test]
fn a_dry_run_counts_what_offsets_and_a_selector_choose_and_sends_nothing() {
    let mut broker = keeping(ON);
    for number in 0..30 {
        let sent = with_property(
            message("q", &format!("m{number}")),
            "n",
            Value::Int(number % 10),
        );
        broker.send(1, sent, Some(Anycast));
    }
    let options = r#""from": 3, "to": 22, "filter": "n = 2 OR n = 3", "target": "copy""#;
    start(
        &mut broker,
        "q",
        &format!(r#"{{{options}, "dryRun": true}}"#),
    );
    assert_eq!(
        progress(&mut broker, "state messages bytes nextOffset"),
        "done 4 11 23"
    );
    assert_eq!(
        (broker.queue_len("copy"), events(&mut broker)),
        (None, Vec::new())
    );
    start(&mut broker, "q", &format!("{{{options}}}"));
    assert_eq!(take(&mut broker, "copy"), ["m3", "m12", "m13", "m22"]);
}

#[test]
fn a_replay_waits_for_a_full_target_under_every_policy_and_loses_nothing() {
    use AddressFullPolicy::{Block, Drop, Fail};
    for policy in [Block, Fail, Drop] {
        let mut broker = with_small_target(policy);
        start(&mut broker, "q", r#"{"target": "small"}"#);
        broker.send_many(1, "q", 10..12);
        assert_eq!(
            progress(&mut broker, "state nextOffset reason"),
            "waiting 3 address small is full or blocked"
        );
        assert_eq!(take(&mut broker, "small"), bodies(0..10), "{policy:?}");
        run(&mut broker);
        assert_eq!(progress(&mut broker, "state messages"), "done 10");
        let logged = events(&mut broker);
        let [
            HistoryEvent::ReplayStarted(_),
            HistoryEvent::ReplayWaits(..),
            HistoryEvent::ReplayEnded(_, ReplayEnd::Done),
        ] = logged[..]
        else {
            panic!("{logged:?}");
        };
    }
}

#[test]
fn a_replay_waits_for_a_full_address_that_its_target_diverts_to() {
    let mut broker = with_small_target(AddressFullPolicy::Drop);
    call(
        &mut broker,
        "createQueue",
        r#"["small", "small", true, "ANYCAST"]"#,
    );
    call(
        &mut broker,
        "createDivert",
        r#"["d", "d", "copy", "small", true, null, null]"#,
    );
    start(&mut broker, "q", r#"{"target": "copy"}"#);
    assert_eq!(progress(&mut broker, "state nextOffset"), "waiting 3");
    assert_eq!(take(&mut broker, "small"), bodies(0..10));
}

#[test]
fn the_consumer_of_a_waiting_caller_can_make_room_for_its_replay() {
    let mut broker = with_small_target(AddressFullPolicy::Block);
    broker.consume(1, 1, "replies", Some(Anycast));
    let asked = request("address.q", &Ask::Operation("replay", r#"["small", null]"#));
    broker.send(2, asked, None);
    run(&mut broker);
    assert!(broker.reply().is_none());
    assert_eq!(take(&mut broker, "small"), bodies(0..10));
    run(&mut broker);
    let reply = broker.reply().expect("a reply");
    assert_eq!(
        reply.properties.get("_AMQ_OperationSucceeded"),
        Some(Value::Boolean(true))
    );
}

#[test]
fn a_cancelled_replay_names_the_offset_from_which_another_goes_on() {
    let mut broker = with_small_target(AddressFullPolicy::Block);
    let waiting = invoke(Resource::broker(), "replay", r#"["q", "small", null]"#);
    broker.begin_query("admin", waiting);
    run(&mut broker);
    let id = progress(&mut broker, "id");
    broker.begin_query(
        "admin",
        invoke(Resource::broker(), "cancelReplay", &format!("[{id}]")),
    );
    run(&mut broker);
    let (_, answer) = broker.answers().remove(1);
    let why = answer.expect_err("it has not ended").message;
    assert_eq!(
        why,
        "The replay stopped at offset 3 after 3 messages: it was cancelled"
    );
    assert_eq!(
        call(&mut broker, "cancelReplay", &format!("[{id}]")),
        false.into()
    );
    assert_eq!(take(&mut broker, "small"), bodies(0..3));
    start(&mut broker, "q", r#"{"target": "small", "from": 3}"#);
    assert_eq!(take(&mut broker, "small"), bodies(3..10));
}

#[test]
fn a_replay_waits_for_the_journal_and_replies_when_all_is_durable() {
    let mut broker = keeping(ON);
    broker.send_many(1, "q", 0..200);
    broker.hold_disk = true;
    broker.begin_query(
        "admin",
        invoke(Resource::broker(), "replay", r#"["q", "", null]"#),
    );
    run(&mut broker);
    let sent = broker.count("q") - 200;
    assert!(
        (1..50).contains(&sent) && broker.answers().is_empty(),
        "{sent}"
    );
    broker.hold_disk = false;
    broker.complete_disk();
    run(&mut broker);
    assert_eq!((broker.count("q"), broker.answers().len()), (400, 1));
}

#[test]
fn a_replay_waits_while_the_disk_is_full() {
    let mut broker = keeping(ON);
    broker.send_many(1, "q", 0..3);
    let disk = |free| {
        Input::DiskUsage(DiskUsage {
            total: 1 << 30,
            free,
        })
    };
    broker.input(disk(0));
    start(&mut broker, "q", "{}");
    assert_eq!(
        progress(&mut broker, "messages reason"),
        "0 the disk is full"
    );
    broker.input(disk(1 << 30));
    run(&mut broker);
    assert_eq!(progress(&mut broker, "state messages"), "done 3");
}

#[test]
fn deleted_and_damaged_messages_are_skipped_and_counted() {
    let mut broker = keeping(ON);
    broker.send_many(1, "q", 0..5);
    call(&mut broker, "purgeHistory", r#"["q"]"#);
    broker.send_many(1, "q", 5..40);
    let page = files(&broker)[0];
    broker.pages.get_mut(&page).expect("a file")[300] ^= 1;
    for _ in 0..2 {
        start(&mut broker, "q", r#"{"from": 1, "target": "copy"}"#);
        assert_eq!(
            progress(&mut broker, "state messages deleted damaged"),
            "done 34 4 1"
        );
    }
}

#[test]
fn replayed_large_messages_outlast_their_history() {
    let mut broker = with_small_target(AddressFullPolicy::Block);
    for _ in 0..5 {
        send_large(&mut broker, message("news", ""), Some(Multicast));
    }
    start(&mut broker, "news", r#"{"target": "small"}"#);
    assert_eq!(progress(&mut broker, "state nextOffset"), "waiting 3");
    for address in ["news", "small"] {
        call(&mut broker, "purgeHistory", &format!(r#"["{address}"]"#));
    }
    assert_eq!(broker.node.engine().state().large_bodies().len(), 3);
    broker.consume(2, 1, "small", None);
    for delivery in deliveries(&mut broker) {
        assert!(download(&mut broker, 2, 1, &delivery) == body(SIZE));
        broker.settle(2, 1, delivery.delivery.0, Outcome::Accepted);
    }
    run(&mut broker);
    assert_eq!(progress(&mut broker, "state messages deleted"), "done 3 2");
    assert_eq!(broker.node.engine().state().large_bodies().len(), 0);
}

#[test]
fn replays_keep_to_the_work_budget_and_their_number_is_limited() {
    let mut broker = keeping(ON);
    broker.send_many(1, "q", 0..100);
    broker.limit_work();
    broker.page_answers = Some(Vec::new());
    let replay = || invoke(Resource::broker(), "startReplay", r#"["q", null]"#);
    for _ in 0..8 {
        broker.query_value(replay());
    }
    let why = broker
        .query_as("admin", replay())
        .expect_err("too many")
        .message;
    assert!(why.contains("replays at the same time"), "{why}");
    let mut turns = 0;
    while broker.count("q") < 900 {
        for answer in broker.page_answers.replace(Vec::new()).expect("held") {
            broker.bounded(answer);
        }
        broker.bounded(Input::Time);
        turns += 1;
        assert!(turns < 10_000, "the replays do not end");
    }
}

#[test]
fn a_replay_needs_browse_on_its_address_and_send_on_its_target() {
    let mut settings = with_history(Settings::default(), ON);
    settings.engine.security_enabled = true;
    for (pattern, lacking) in [
        ("#", None),
        ("secret", Some(Permission::Browse)),
        ("closed", Some(Permission::Send)),
    ] {
        let mut permissions = Permissions::default();
        for &permission in Permission::ALL {
            permissions.grant(permission, "a");
            if Some(permission) != lacking {
                permissions.grant(permission, "admin");
            }
        }
        settings
            .engine
            .security
            .insert(pattern, permissions)
            .expect("a valid match");
    }
    let mut broker = started(settings);
    broker.send_many(1, "q", 0..1);
    broker.send_many(1, "secret", 0..1);
    for (operation, parameters, lacking) in [
        ("replay", r#"["secret", "q", null]"#, "BROWSE"),
        ("browseHistory", r#"["secret", null]"#, "BROWSE"),
        ("replay", r#"["q", "closed", null]"#, "SEND"),
    ] {
        let why = failure(&mut broker, operation, parameters);
        assert!(why.contains(lacking), "{why}");
    }
    call(&mut broker, "replay", r#"["q", null, null]"#);
    assert_eq!(broker.count("q"), 2);
}
