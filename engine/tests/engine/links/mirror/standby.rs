// SPDX-License-Identifier: Apache-2.0
//! What a target leaves to its source, and what clients find there after a failover.

use hind_model::message::properties::{DUPLICATE_ID, LAST_VALUE, Value};

use super::*;

#[test]
fn a_standby_expires_nothing_until_it_takes_over_which_outlasts_a_restart() {
    let (mut source, mut target) = one_way(&small());
    let expiration = source.now.wall + 50_000;
    for number in 0..30 {
        source.send(
            1,
            Message {
                expiration,
                ..message("orders", &format!("m{number}"))
            },
            Some(Anycast),
        );
    }
    source.mirror_to(&mut target);
    let count_later = |target: &mut Broker| {
        target.restart();
        for _ in 0..4 {
            target.pass(60_000);
            target.rest();
        }
        target.count("orders")
    };
    assert_eq!(count_later(&mut target), 30);
    assert_eq!(target.result("broker", "takeOverMirrors", ""), "1");
    assert_eq!(count_later(&mut target), 0);
}

#[test]
fn a_target_that_has_taken_over_is_repaired_only_when_it_stands_by_again() {
    let (mut source, mut target) = one_way(&Default::default());
    source.send_many(1, "orders", 0..4);
    source.link_to(&mut target);
    target.result("broker", "takeOverMirrors", "");
    target.take("orders", is_even);
    source.compare_with(&mut target);
    assert_eq!(target.count("orders"), 2);
    assert_eq!(target.result("broker", "standByForMirrors", ""), "1");
    source.compare_with(&mut target);
    assert_eq!(target.consume_all("orders"), numbered(0..4));
}

#[test]
fn only_the_source_replaces_a_last_value() {
    let (mut source, mut target) = one_way(&AddressSettingsOverrides {
        default_last_value_queue: Some(true),
        ..Default::default()
    });
    let send = |source: &mut Broker, body| {
        source.send(
            1,
            with_property(message("orders", body), LAST_VALUE, Value::Text("k")),
            Some(Anycast),
        )
    };
    send(&mut source, "m0");
    source.open_reader(3, "orders");
    send(&mut source, "m1");
    source.mirror_to(&mut target);
    assert_eq!((source.count("orders"), target.count("orders")), (2, 2));
    source.lose(3);
    source.mirror_to(&mut target);
    assert_eq!(target.consume_all("orders"), numbered([1]));
}

#[test]
fn a_send_that_is_repeated_at_the_target_is_a_duplicate() {
    let (mut source, mut target) = one_way(&Default::default());
    let send = |site: &mut Broker, body| {
        site.send(
            1,
            with_property(message("orders", body), DUPLICATE_ID, Value::Text(body)),
            Some(Anycast),
        )
    };
    send(&mut source, "m0");
    source.mirror_to(&mut target);
    target.restart();
    send(&mut target, "m0");
    send(&mut target, "m1");
    assert_eq!(target.consume_all("orders"), numbered(0..2));
}
