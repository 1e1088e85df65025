// SPDX-License-Identifier: Apache-2.0
//! A comparison makes the target equal to its source, and destroys nothing that only the target has.

use hind_model::message::Qos;

use super::*;
use crate::harness::client::attach;

pub(super) fn purge(site: &mut Broker, queue: &str) {
    site.result(&format!("queue.{queue}"), "removeAllMessages", "");
}

pub(super) fn repairs(source: &mut Broker) -> Vec<MirrorNotice> {
    let is_finding = |it: &MirrorNotice| {
        matches!(
            it,
            MirrorNotice::Repaired { .. } | MirrorNotice::Differs { .. }
        )
    };
    source
        .mirror_notices()
        .into_iter()
        .filter(is_finding)
        .collect()
}

#[test]
fn lost_events_are_made_up_for_in_order_whether_or_not_the_sites_page() {
    for of_all in [Default::default(), small()] {
        let (mut source, mut target) = one_way(&of_all);
        source.send_many(1, "orders", 0..6);
        source.mirror_to(&mut target);
        source.take("orders", is_even);
        source.send_many(1, "orders", 6..30);
        source.send_many(1, "new", 0..2);
        purge(&mut source, &queue_name("dr"));
        source.send_many(1, "orders", 30..40);
        source.link_to(&mut target);
        assert_eq!(
            repairs(&mut source),
            [MirrorNotice::Repaired {
                sent: 26,
                removed: 3
            }]
        );
        source.compare_with(&mut target);
        assert_eq!(repairs(&mut source), []);
        target.restart();
        assert_eq!(
            target.consume_all("orders"),
            numbered([1, 3, 5].into_iter().chain(6..40))
        );
        assert_eq!(target.consume_all("new"), numbered(0..2));
    }
}

#[test]
fn a_wiped_target_gets_every_message_once() {
    let (mut source, mut lost) = one_way(&small());
    source.create_queue_on("daily", "news", "MULTICAST");
    source.send_many(1, "news", 0..30);
    source.mirror_to(&mut lost);
    source.send_many(1, "news", 30..35);
    let mut target = site(3, &small(), None);
    source.link_to(&mut target);
    assert_eq!(target.consume_all("news::daily"), numbered(0..35));
}

#[test]
fn a_restarted_source_has_its_target_drop_what_was_not_durable_and_keep_its_own() {
    let (mut source, mut target) = one_way(&Default::default());
    source.send_many(1, "orders", 0..1);
    source.send(
        1,
        Message {
            durable: false,
            ..message("orders", "m1")
        },
        Some(Anycast),
    );
    source.mirror_to(&mut target);
    target.send_many(1, "orders", 2..3);
    source.restart();
    source.link_to(&mut target);
    assert_eq!(target.consume_all("orders"), numbered([0, 2]));
}

#[test]
fn a_restored_source_removes_nothing_that_it_has_lost() {
    let of_all = AddressSettingsOverrides {
        auto_delete_queues: Some(true),
        ..Default::default()
    };
    for is_backup_older_than_mirror in [false, true] {
        let mut source = site(1, &of_all, (!is_backup_older_than_mirror).then(mirror));
        let mut target = site(2, &of_all, None);
        source.send_many(1, "orders", 0..1);
        let backup = (
            source.files.clone(),
            source.state.clone(),
            source.manifest.clone(),
        );
        source.sites = sites(mirror());
        source.restart();
        source.send_many(1, "orders", 1..4);
        source.link_to(&mut target);
        source.pass(1_000);
        (source.files, source.state, source.manifest) = backup;
        source.restart();
        target.restart();
        source.link_to(&mut target);
        let differs = MirrorNotice::Differs {
            withheld: 0,
            unknown: 3,
            queue: Some("orders".into()),
        };
        assert_eq!(repairs(&mut source), [differs]);
        assert_eq!(source.consume_all("orders"), numbered([0]));
        source.pass(60_000);
        assert_eq!(source.queue_len("orders"), None);
        source.compare_with(&mut target);
        assert_eq!(target.consume_all("orders"), numbered(1..4));
    }
}

#[test]
fn a_restored_half_of_a_dual_mirror_gets_its_lost_messages_back() {
    let [mut one, mut other] = [1, 2].map(|it| site(it, &Default::default(), Some(mirror())));
    one.send_many(1, "orders", 0..1);
    let backup = (one.files.clone(), one.state.clone(), one.manifest.clone());
    one.send_many(1, "orders", 1..4);
    one.mirror_to(&mut other);
    one.pass(1_000);
    (one.files, one.state, one.manifest) = backup;
    one.restart();
    other.link_to(&mut one);
    one.link_to(&mut other);
    for _ in 0..2 {
        other.exchange_with(&mut one);
        one.compare_with(&mut other);
    }
    assert_eq!(
        (repairs(&mut one), one.consume_all("orders")),
        (vec![], numbered(0..4))
    );
    one.exchange_with(&mut other);
    assert_eq!(other.count("orders"), 0);
}

#[test]
fn a_changed_queue_is_changed_at_the_target_even_if_its_event_is_lost() {
    let (mut source, mut target) = one_way(&Default::default());
    source.create_queue_on("q", "q", "ANYCAST");
    source.link_to(&mut target);
    for (limit, is_lost) in [(3, false), (4, true)] {
        source.result(
            "broker",
            "updateQueue",
            &format!(r#"["{{\"name\":\"q\",\"max-consumers\":{limit}}}"]"#),
        );
        if is_lost {
            purge(&mut source, &queue_name("dr"));
        }
        source.exchange_with(&mut target);
        assert_eq!(
            target.result("queue.q", "getMaxConsumers", ""),
            limit.to_string()
        );
    }
}

#[test]
fn an_old_deletion_takes_only_the_messages_that_its_site_knew() {
    for of_all in [Default::default(), small()] {
        let [mut one, mut other] = [1, 2].map(|it| site(it, &of_all, Some(mirror())));
        one.send_many(1, "orders", 0..20);
        one.link_to(&mut other);
        other.send_many(1, "orders", 20..22);
        other.link_to(&mut one);
        one.result("broker", "destroyQueue", r#"["orders"]"#);
        other.send_many(1, "orders", 22..25);
        one.exchange_with(&mut other);
        other.exchange_with(&mut one);
        assert_eq!(
            [one.consume_all("orders"), other.consume_all("orders")],
            [numbered(22..25), numbered(22..25)]
        );
    }
}

#[test]
fn a_comparison_forgets_the_early_acknowledgements_that_came_through_another_site() {
    for is_compared in [false, true] {
        let (mut source, mut target) = one_way(&Default::default());
        source.send_many(1, "orders", 0..1);
        source.consume_all("orders");
        source.mirror_to(&mut target);
        source.send_many(1, "orders", 0..3);
        source.consume_all("orders");
        let (late, early) = split(source.mirror_events());
        let indirect = |it: &Message| {
            MirrorEvent {
                via: "replaced",
                extension: None,
                ..MirrorEvent::of(it).expect("an event")
            }
            .wrap(&MirrorEvent::unwrap(it))
        };
        target.apply_events(&Vec::from_iter(early.iter().map(indirect)));
        if is_compared {
            source.link_to(&mut target);
        }
        target.restart();
        target.apply_events(&late);
        assert_eq!(target.count("orders"), if is_compared { 3 } else { 0 });
    }
}

#[test]
fn a_comparison_forgets_more_early_acknowledgements_than_one_turn_examines() {
    for is_compared in [false, true] {
        let (mut source, mut target) = one_way(&Default::default());
        source.send_many(1, "orders", 0..1);
        source.consume_all("orders");
        source.mirror_to(&mut target);
        source.send_many(1, "orders", 0..30);
        source.consume_all("orders");
        let (node, (late, early)) = (source.node_id(), split(source.mirror_events()));
        let unordered = |it: &Message| {
            MirrorEvent {
                via: &node,
                extension: None,
                ..MirrorEvent::of(it).expect("an event")
            }
            .wrap(&MirrorEvent::unwrap(it))
        };
        target.apply_events(&Vec::from_iter(early.iter().map(unordered)));
        if is_compared {
            target.limit_work();
            source.link_to(&mut target);
        }
        target.restart();
        target.apply_events(&late);
        assert_eq!(target.count("orders"), if is_compared { 30 } else { 0 });
    }
}

#[test]
fn half_of_a_dual_mirror_keeps_its_session_when_the_other_half_offers_a_stale_copy() {
    const DEVICE: u64 = 3;
    let subscribe = |site: &mut Broker, topic| {
        site.attach(DEVICE, attach("c"));
        site.subscribe(DEVICE, 1, "c", topic, Qos::AtLeastOnce);
        site.lose(DEVICE);
        site.pass(1_000);
    };
    for acknowledgements in [true, false] {
        let mirror = Mirror {
            acknowledgements,
            ..mirror()
        };
        let [mut one, mut other] =
            [1, 2].map(|it| site(it, &Default::default(), Some(mirror.clone())));
        subscribe(&mut one, "t");
        one.link_to(&mut other);
        subscribe(&mut one, "u");
        purge(&mut one, &queue_name("dr"));
        // A restart forgets that the client has been here.
        one.restart();
        other.link_to(&mut one);
        purge(&mut one, &queue_name("dr"));
        other.compare_with(&mut one);
        let told = one.attach(DEVICE, attach("c"));
        assert_eq!(told, ["attached 0 present [t, u] []"], "{acknowledgements}");
    }
}

#[test]
fn a_stale_copy_of_a_session_is_no_newer_because_its_site_has_a_later_clock() {
    let [mut one, mut other] = [1, 2].map(|it| site(it, &Default::default(), Some(mirror())));
    other.now.wall += 3_600_000;
    one.attach(3, attach("c"));
    one.subscribe(3, 1, "c", "t", Qos::AtLeastOnce);
    one.link_to(&mut other);
    one.subscribe(3, 2, "c", "u", Qos::AtLeastOnce);
    one.pass(1_000);
    purge(&mut one, &queue_name("dr"));
    one.restart();
    other.link_to(&mut one);
    purge(&mut one, &queue_name("dr"));
    other.compare_with(&mut one);
    assert_eq!(one.attach(3, attach("c")), ["attached 0 present [t, u] []"]);
}

#[test]
fn the_requests_of_a_dual_mirror_do_not_grow_with_each_comparison() {
    let [mut one, mut other] = [1, 2].map(|it| site(it, &Default::default(), Some(mirror())));
    one.link_to(&mut other);
    other.link_to(&mut one);
    let bytes = [(); 4].map(|()| {
        other.compare_with(&mut one);
        one.result("broker", "compareMirror", r#"["dr"]"#);
        one.exchange_with(&mut other)
    });
    assert!(bytes[1] > 0 && bytes[1] == bytes[3], "{bytes:?}");
}
