// SPDX-License-Identifier: Apache-2.0
//! Auto-deletion at one site takes nothing that the other uses.

use hind_model::address::routing_type::RoutingType;

use super::*;

/// A source and its target, which both have the empty auto-created queue `orders`.
fn with_empty_queue() -> (Broker, Broker) {
    let (mut source, mut target) = one_way(&AddressSettingsOverrides {
        auto_delete_queues: Some(true),
        auto_delete_addresses: Some(true),
        ..Default::default()
    });
    source.consume(1, 2, "orders", Some(RoutingType::Anycast));
    source.mirror_to(&mut target);
    (source, target)
}

#[test]
fn a_restarted_target_keeps_the_empty_queues_of_its_source() {
    let (_, mut target) = with_empty_queue();
    target.restart();
    target.pass_scans(3);
    assert_eq!(target.queue_len("orders"), Some(0));
}

#[test]
fn a_restarted_source_deletes_an_unused_queue_at_the_target_unless_its_consumer_has_moved_there() {
    for has_moved in [false, true] {
        let (mut source, mut target) = with_empty_queue();
        if has_moved {
            target.consume(1, 2, "orders", Some(RoutingType::Anycast));
        }
        source.restart();
        source.pass_scans(3);
        source.mirror_to(&mut target);
        assert_eq!(
            (source.queue_len("orders"), target.queue_len("orders")),
            (None, has_moved.then_some(0))
        );
    }
}

#[test]
fn unused_addresses_go_at_both_sites_unless_the_target_has_a_subscription() {
    let (mut source, mut target) = with_empty_queue();
    for topic in ["idle", "subscribed"] {
        source.send(1, message(topic, "x"), Some(RoutingType::Multicast));
    }
    source.mirror_to(&mut target);
    target.create_queue_on("one", "subscribed", "MULTICAST");
    target.create_queue_on("other", "orders", "ANYCAST");
    source.restart();
    source.pass_scans(3);
    source.mirror_to(&mut target);
    target.pass_scans(3);
    let names = ["idle", "subscribed", "orders"];
    assert_eq!(names.map(|it| source.keeps_address(it)), [false; 3]);
    assert_eq!(
        names.map(|it| target.keeps_address(it)),
        [false, true, true]
    );
}

#[test]
fn a_restarted_target_keeps_its_empty_queues_for_a_source_that_has_not_named_itself() {
    let of_all = AddressSettingsOverrides {
        auto_delete_queues: Some(true),
        ..Default::default()
    };
    let mut target = site(2, &of_all, None);
    target.accept_link();
    target.consume(1, 2, "orders", Some(RoutingType::Anycast));
    target.restart();
    target.pass_scans(3);
    assert_eq!(target.queue_len("orders"), Some(0));
}

#[test]
fn a_restarted_target_keeps_the_queues_of_artemis_after_it_has_taken_over_from_a_hind() {
    for (has_artemis, expected) in [(false, None), (true, Some(0))] {
        let (mut source, mut target) = with_empty_queue();
        source.send(1, message("other", "x"), Some(RoutingType::Anycast));
        let of_artemis = |it: &Message| {
            MirrorEvent {
                origin: "artemis",
                via: "artemis",
                extension: None,
                ..MirrorEvent::of(it).expect("an event")
            }
            .wrap(&MirrorEvent::unwrap(it))
        };
        let events = source.mirror_events();
        target.apply_events(&if has_artemis {
            events.iter().map(of_artemis).collect()
        } else {
            events
        });
        assert_eq!(target.consume_all("other"), ["x"]);
        target.result("broker", "takeOverMirrors", "");
        target.restart();
        target.pass_scans(3);
        assert_eq!(target.queue_len("orders"), expected);
    }
}

#[test]
fn a_restarted_target_keeps_the_queues_of_an_artemis_that_has_sent_no_message() {
    let (mut source, mut target) = with_empty_queue();
    source.consume(1, 3, "quiet", Some(RoutingType::Anycast));
    let of_artemis = |it: &Message| {
        MirrorEvent {
            origin: "artemis",
            via: "artemis",
            id: 0,
            extension: None,
            ..MirrorEvent::of(it).expect("an event")
        }
        .wrap(&MirrorEvent::unwrap(it))
    };
    let events = source.mirror_events();
    target.apply_events(&Vec::from_iter(events.iter().map(of_artemis)));
    target.result("broker", "takeOverMirrors", "");
    target.restart();
    target.pass_scans(3);
    assert_eq!(target.queue_len("quiet"), Some(0));
}
