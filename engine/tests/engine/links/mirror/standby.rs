// SPDX-License-Identifier: Apache-2.0
//! What a target leaves to its source, and what clients find there after a failover.

use hind_model::message::properties::{DUPLICATE_ID, LAST_VALUE, Value};

use super::repair::purge;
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

/// A site whose exclusive diverts lead through these addresses. Only the last one gets messages.
fn diverting(number: u8, mirror: Option<Mirror>, addresses: &[&str]) -> Broker {
    let mut site = site(number, &Default::default(), mirror);
    for name in addresses {
        site.create_queue_on(name, name, "ANYCAST");
    }
    for [from, to] in addresses.array_windows() {
        let arguments = format!(r#"["to-{to}", "to-{to}", "{from}", "{to}", true, null, null]"#);
        site.result("broker", "createDivert", &arguments);
    }
    site
}

fn send_with_id(site: &mut Broker, address: &str, body: &str) {
    let message = with_property(message(address, body), DUPLICATE_ID, Value::Text(body));
    site.send(1, message, Some(Anycast));
}

#[test]
fn a_diverted_send_that_is_repeated_at_a_target_or_behind_it_is_a_duplicate() {
    for addresses in [&["in", "out"][..], &["in", "between", "out"]] {
        let [mut source, mut target] = [1, 2].map(|it| diverting(it, Some(mirror()), addresses));
        let mut last = diverting(3, None, addresses);
        source.meet(&mut target);
        target.meet(&mut last);
        send_with_id(&mut source, "in", "m0");
        source.mirror_to(&mut target);
        target.mirror_to(&mut last);
        for site in [&mut target, &mut last] {
            site.restart();
            send_with_id(site, "in", "m0");
            send_with_id(site, "in", "m1");
            assert_eq!(site.consume_all("out"), numbered(0..2));
        }
    }
}

#[test]
fn a_refilled_target_knows_the_duplicate_id_of_a_diverted_send() {
    let mut source = diverting(1, Some(mirror()), &["in", "out"]);
    source.meet(&mut diverting(2, None, &["in", "out"]));
    send_with_id(&mut source, "in", "m0");
    purge(&mut source, &queue_name("dr"));
    source.restart();
    let mut target = diverting(3, None, &["in", "out"]);
    source.meet(&mut target);
    assert_eq!(target.count("out"), 1);
    send_with_id(&mut target, "in", "m0");
    assert_eq!(target.consume_all("out"), ["m0"]);
}
