// SPDX-License-Identifier: Apache-2.0
//! Addresses that keep their last messages for queues to come (manual, chapter Retroactive Addresses).

use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::AddressSettingsOverrides;

use crate::harness::broker::*;

fn keeping(count: u64) -> Broker {
    let settings = AddressSettingsOverrides {
        retroactive_message_count: Some(count),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = Broker::with(&[("news.#", settings)]);
    broker.connect(1, "a");
    broker
}

#[test]
fn a_fixed_number_of_messages_is_copied_into_queues_subsequently_created_on_the_address() {
    for crash in [false, true] {
        let mut broker = keeping(3);
        broker.send_many(1, "news.x", 0..5);
        if crash {
            broker.crash_and_restart();
            broker.connect(1, "a");
        }
        broker.told(1);
        broker.consume(1, 1, "news.x", Some(Multicast));
        assert_eq!(broker.drain(1, 1), ["m2", "m3", "m4"]);
        broker.send_many(1, "news.x", 5..6);
        assert_eq!(broker.drain(1, 1), ["m5"]);
        broker.consume(1, 2, "news.x", Some(Multicast));
        assert_eq!(broker.drain(1, 2), ["m3", "m4", "m5"], "and into the next");
    }
}

#[test]
fn the_resources_of_a_retroactive_address_have_names_that_address_settings_match() {
    let mut broker = keeping(3);
    broker.send(1, message("news.y", "one"), Some(Anycast));
    assert_eq!(
        broker.queue_len("$.artemis.internal.news.y.queue.anycast.retro"),
        Some(1)
    );
    assert_eq!(
        broker.queue_len("$.artemis.internal.news.y.queue.multicast.retro"),
        Some(0)
    );
    let engine = broker.node.engine();
    let names: Vec<_> = engine
        .diverts()
        .iter()
        .map(|it| it.deployment.name.to_string())
        .collect();
    assert_eq!(names, ["$.artemis.internal.news.y.divert.retro"]);
}

#[test]
fn new_rings_have_the_internal_naming_prefix_and_stored_ones_keep_their_messages() {
    let mut broker = keeping(3);
    broker.send_many(1, "news.old", 0..2);
    broker.settings.cluster.internal_prefix = "own.".into();
    broker.crash_and_restart();
    broker.connect(1, "a");
    broker.send(1, message("news.new", "one"), Some(Anycast));
    assert_eq!(
        broker.queue_len("own.news.new.queue.anycast.retro"),
        Some(1)
    );
    broker.told(1);
    broker.consume(1, 1, "news.old", Some(Multicast));
    assert_eq!(broker.drain(1, 1), ["m0", "m1"]);
}

#[test]
fn the_resources_of_a_retroactive_address_are_deleted_with_it() {
    let mut broker = keeping(3);
    broker.consume(1, 1, "news.z", Some(Multicast));
    broker.close(1, 1);
    for _ in 0..3 {
        broker.pass(60_000);
    }
    let state = broker.node.engine().state();
    let names: Vec<_> = state
        .addresses
        .iter()
        .map(|it| it.record.name.to_string())
        .collect();
    assert_eq!(names, Vec::<String>::new());
}

#[test]
fn the_rings_of_a_former_custom_prefix_stay_as_queues_and_get_no_more_messages() {
    let mut broker = keeping(3);
    for (prefix, numbers) in [("former.", 0..2), ("present.", 2..3)] {
        broker.settings.cluster.internal_prefix = prefix.into();
        broker.crash_and_restart();
        broker.connect(1, "a");
        broker.send_many(1, "news.x", numbers);
    }
    let lengths = ["former", "present"]
        .map(|it| broker.queue_len(&format!("{it}.news.x.queue.multicast.retro")));
    assert_eq!(lengths, [Some(2), Some(1)]);
}

#[test]
fn thousands_of_retroactive_messages_are_copied_in_several_turns_and_in_order() {
    let mut broker = keeping(3_000);
    broker.is_checked = false;
    broker.send_many(1, "news.x", 0..2_500);
    broker.told(1);
    broker.hold_disk = true;
    broker.consume_with(1, 1, "news.x", Some(Multicast), |open| {
        open.credit = hind_model::command::Credit::messages(0);
    });
    let queue = |broker: &Broker| {
        let state = broker.node.engine().state();
        let of = state.queues.iter().find(|it| *it.address == *"news.x");
        of.map_or(0, |queue| queue.len())
    };
    let first = queue(&broker);
    assert!((1..2_500).contains(&first), "{first} in the first turn");
    broker.hold_disk = false;
    broker.complete_disk();
    (0..10).for_each(|_| broker.pass(0));
    assert_eq!(queue(&broker), 2_500);
}
