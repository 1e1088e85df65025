// SPDX-License-Identifier: Apache-2.0
//! The reserve beyond the global limits, for `BLOCK` addresses with consumers.

use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::address::settings::{AddressFullPolicy, AddressSettingsOverrides};
use hind_model::event::Event;

use crate::harness::broker::*;

/// An address without a consumer has taken the limit of 160 messages. The reserve is 20.
fn full() -> Broker {
    let mut settings = hind_ha::Settings::default();
    settings.engine.global_max_messages = Some(160);
    let block = AddressSettingsOverrides {
        address_full_policy: Some(AddressFullPolicy::Block),
        ..Default::default()
    };
    settings
        .engine
        .address_settings
        .insert("#", block)
        .expect("a match");
    let mut broker = Broker::start(settings);
    (1..=5).for_each(|client| broker.connect(client, "a"));
    assert_eq!(send_until_blocked(&mut broker, 1, "idle"), 161);
    broker
}

fn is_blocked(broker: &Broker, client: u64) -> bool {
    let own = broker.events.iter().filter(|it| it.0.0 == client);
    own.fold(false, |before, (_, event)| match event {
        Event::Blocked(_) => true,
        Event::Unblocked => false,
        _ => before,
    })
}

fn send_until_blocked(broker: &mut Broker, client: u64, address: &str) -> u32 {
    let count = (1..200).find(|_| {
        broker.send(client, message(address, "x"), Some(Anycast));
        is_blocked(broker, client)
    });
    count.expect("the reserve is bounded")
}

#[test]
fn an_address_is_unblocked_by_its_first_consumer_and_goes_on_while_the_broker_is_full() {
    let mut broker = full();
    assert_eq!(send_until_blocked(&mut broker, 2, "busy"), 1);
    broker.consume(3, 1, "busy", Some(Anycast));
    for _ in 0..50 {
        assert!(!is_blocked(&broker, 2));
        assert_eq!(broker.drain(3, 1), ["x"]);
        broker.send(2, message("busy", "x"), Some(Anycast));
    }
    assert!(is_blocked(&broker, 1));
}

#[test]
fn a_stalled_consumer_leaves_half_of_the_reserve_and_frees_the_rest_when_it_continues() {
    let mut broker = full();
    broker.consume(3, 1, "stalled", Some(Anycast));
    broker.consume(5, 1, "other", Some(Anycast));
    assert_eq!(send_until_blocked(&mut broker, 2, "stalled"), 11);
    assert_eq!(send_until_blocked(&mut broker, 4, "other"), 5);
    broker.drain(3, 1);
    assert_eq!(
        [1, 2, 4].map(|it| is_blocked(&broker, it)),
        [true, false, false]
    );
}
