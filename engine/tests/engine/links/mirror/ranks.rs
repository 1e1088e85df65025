// SPDX-License-Identifier: Apache-2.0
//! Last-value and ring queues that get messages at both sites.

use hind_model::message::Value;
use hind_model::message::properties::{LAST_VALUE, SCHEDULED_DELIVERY};
use hind_model::site::mirror::Rank;

use super::*;

const HOUR: u64 = 3_600_000;

fn last_values() -> AddressSettingsOverrides {
    AddressSettingsOverrides {
        default_last_value_queue: Some(true),
        ..Default::default()
    }
}

/// Two sites that have exchanged the value `first`.
fn dual(of_all: &AddressSettingsOverrides) -> (Broker, Broker) {
    let [mut main, mut spare] = [1, 2].map(|it| site(it, of_all, Some(mirror())));
    put(&mut main, "first");
    exchange(&mut main, &mut spare);
    (main, spare)
}

fn value(body: &str) -> Message {
    with_property(message("orders", body), LAST_VALUE, Value::Text("k"))
}

fn put(site: &mut Broker, body: &str) {
    site.send(1, value(body), Some(Anycast));
}

/// The events of the two sites cross each other, until there are none.
fn exchange(one: &mut Broker, other: &mut Broker) {
    loop {
        let events = one.mirror_events();
        let returned = other.mirror_to(one);
        if other.apply_events(&events) + returned == 0 {
            return;
        }
    }
}

#[track_caller]
fn assert_both_have(mut sites: [Broker; 2], expected: &[&str]) {
    let [one, other] = &mut sites;
    exchange(one, other);
    for mut site in sites {
        assert_eq!(site.count("orders"), expected.len() as u64);
        let mut bodies = site.consume_all("orders");
        bodies.sort();
        assert_eq!(bodies, expected);
    }
}

#[test]
fn the_later_of_two_concurrent_values_wins_at_both_sites_after_a_restart() {
    let (mut main, mut spare) = dual(&last_values());
    let timestamp = main.now.wall + HOUR;
    main.send(
        1,
        Message {
            timestamp,
            ..value("older")
        },
        Some(Anycast),
    );
    spare.pass(60_000);
    put(&mut spare, "newer");
    main.restart();
    spare.restart();
    assert_both_have([main, spare], &["newer"]);
}

#[test]
fn of_two_values_of_one_millisecond_both_sites_keep_the_same() {
    let (mut main, mut spare) = dual(&last_values());
    let wall = main.now.wall + HOUR;
    (main.now.wall, spare.now.wall) = (wall, wall);
    put(&mut main, "main");
    put(&mut spare, "spare");
    exchange(&mut main, &mut spare);
    let kept = main.consume_all("orders");
    assert_eq!((kept.len(), spare.consume_all("orders")), (1, kept));
}

#[test]
fn a_value_replaces_one_that_its_site_has_seen_although_its_clock_is_behind() {
    let (mut main, mut spare) = dual(&last_values());
    main.now.wall += HOUR;
    put(&mut main, "seen");
    exchange(&mut main, &mut spare);
    spare.restart();
    put(&mut spare, "answer");
    assert_both_have([main, spare], &["answer"]);
}

#[test]
fn sites_that_have_exchanged_a_value_allow_for_the_difference_of_their_clocks() {
    let (mut main, mut spare) = dual(&last_values());
    main.now.wall += HOUR;
    put(&mut main, "seen");
    exchange(&mut main, &mut spare);
    main.pass(1_000);
    put(&mut main, "older");
    spare.pass(60_000);
    put(&mut spare, "newer");
    assert_both_have([main, spare], &["newer"]);
}

#[test]
fn an_older_value_does_not_follow_a_newer_one_that_was_consumed() {
    let (mut main, mut spare) = dual(&last_values());
    put(&mut main, "older");
    spare.pass(60_000);
    put(&mut spare, "newer");
    assert_eq!(spare.consume_all("orders"), ["newer"]);
    main.mirror_to(&mut spare);
    assert_eq!(spare.consume_all("orders"), [""; 0]);
    assert_both_have([main, spare], &[]);
}

#[test]
fn a_refill_does_not_replace_a_value_that_the_empty_site_has_accepted() {
    let (mut main, _) = dual(&last_values());
    let mut empty = site(3, &last_values(), Some(mirror()));
    empty.pass(60_000);
    put(&mut empty, "newer");
    main.link_to(&mut empty);
    assert_eq!(empty.result("queue.orders", "getMessagesAdded", ""), "2");
    assert_eq!(empty.consume_all("orders"), ["newer"]);
}

#[test]
fn a_clock_that_was_behind_for_a_while_gives_later_values_no_advantage() {
    let (mut main, _) = dual(&last_values());
    let behind = main.now.wall;
    for wall in [behind + HOUR, behind, behind + HOUR] {
        main.now.wall = wall;
        put(&mut main, "older");
    }
    let mut empty = site(3, &last_values(), Some(mirror()));
    empty.pass(HOUR + 60_000);
    put(&mut empty, "newer");
    main.link_to(&mut empty);
    assert_eq!(empty.consume_all("orders"), ["newer"]);
}

#[test]
fn a_standby_does_not_deliver_a_replaced_value_that_the_source_still_has() {
    let (mut main, mut spare) = dual(&last_values());
    main.open_reader(3, "orders");
    put(&mut main, "second");
    main.mirror_to(&mut spare);
    spare.restart();
    assert_eq!(spare.count("orders"), 2);
    assert_eq!(spare.consume_all("orders"), ["second"]);
    assert_eq!(spare.count("orders"), 0);
}

#[test]
fn a_scheduled_value_also_wins_at_a_site_that_gets_it_after_its_time() {
    let (mut main, mut spare) = dual(&last_values());
    let due = Value::Long(main.now.wall.cast_signed() + 30_000);
    let mut scheduled = value("scheduled");
    let mut properties = scheduled.properties.without(&[]);
    properties.push(SCHEDULED_DELIVERY, due);
    scheduled.properties = properties.finish();
    main.send(1, scheduled, Some(Anycast));
    put(&mut main, "meanwhile");
    main.pass(60_000);
    spare.pass(60_000);
    assert_both_have([main, spare], &["scheduled"]);
}

#[test]
fn a_ring_keeps_the_latest_messages_of_both_sites() {
    let (mut main, mut spare) = dual(&Default::default());
    main.result(
        "broker",
        "updateQueue",
        r#"["{\"name\":\"orders\",\"ring-size\":3}"]"#,
    );
    exchange(&mut main, &mut spare);
    main.send_many(1, "orders", 0..3);
    spare.pass(60_000);
    spare.send_many(1, "orders", 3..5);
    assert_both_have([main, spare], &["m2", "m3", "m4"]);
}

#[test]
fn a_rank_with_any_byte_changed_is_refused_or_read_as_it_is() {
    let rank = Rank {
        time: 1,
        node: 2,
        due: 3,
        is_scheduled: true,
    };
    let golden = *b"\0\0\0\0\0\0\0\x01\0\0\0\x02\0\0\0\0\0\0\0\x03\x01";
    assert_eq!(Rank::read(&golden), Some(rank));
    for at in 0..golden.len() {
        assert_eq!(Rank::read(&golden[..at]), None);
        for byte in 0..=u8::MAX {
            let mut changed = golden;
            changed[at] = byte;
            assert!(Rank::read(&changed).is_none_or(|it| it.bytes() == changed));
        }
    }
}
