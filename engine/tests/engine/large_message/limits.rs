// SPDX-License-Identifier: Apache-2.0
//! Large bodies and the `max-size-bytes` of their address.

use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::address::settings::{AddressFullPolicy, AddressSettingsOverrides};
use hind_model::command::Outcome;

use crate::harness::broker::*;
use crate::harness::large_messages::{append, begin};
use crate::large_message::bodies::{SIZE, body, end, send_large, send_uploaded};

/// A broker whose address `q` holds one large message, and has a limit of that body's size.
fn with_one_large_message(policy: AddressFullPolicy) -> Broker {
    let settings = AddressSettingsOverrides {
        max_size_bytes: Some(Some(SIZE as u64)),
        address_full_policy: Some(policy),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = Broker::with(&[("q", settings)]);
    broker.connect(1, "a");
    send_large(&mut broker, message("q", ""), Some(Anycast));
    broker
}

fn send_small(broker: &mut Broker) -> String {
    broker.told(1);
    broker.send(1, message("q", "small"), Some(Anycast));
    broker.told(1).join(", ")
}

#[test]
fn a_large_body_fills_an_address_that_fails_until_it_is_consumed_also_after_a_restart() {
    let mut broker = with_one_large_message(AddressFullPolicy::Fail);
    assert!(send_small(&mut broker).starts_with("refused AMQ229102"));
    broker.crash_and_restart();
    broker.connect(1, "a");
    assert!(send_small(&mut broker).starts_with("refused AMQ229102"));
    broker.connect(2, "b");
    broker.consume(2, 1, "q", Some(Anycast));
    broker.settle(2, 1, 1, Outcome::Accepted);
    assert!(send_small(&mut broker).starts_with("done"));
}

#[test]
fn a_large_body_blocks_producers_until_it_is_consumed() {
    let mut broker = with_one_large_message(AddressFullPolicy::Block);
    assert!(send_small(&mut broker).contains("Blocked"));
    broker.connect(2, "b");
    broker.consume(2, 1, "q", Some(Anycast));
    broker.settle(2, 1, 1, Outcome::Accepted);
    assert_eq!(broker.told(1), ["Unblocked"]);
}

#[test]
fn a_large_message_for_a_full_address_that_drops_leaves_no_file() {
    let mut broker = with_one_large_message(AddressFullPolicy::Drop);
    begin(&mut broker, 1, 2, "q");
    append(&mut broker, 1, 2, &body(SIZE));
    end(&mut broker, 1, 2);
    let answer = send_uploaded(&mut broker, 1, 2, message("q", ""), Some(Anycast), None);
    assert!(answer.starts_with("done"), "{answer}");
    assert_eq!((broker.count("q"), broker.large.files.len()), (1, 1));
}

#[test]
fn a_large_body_does_not_make_an_address_page() {
    let mut broker = with_one_large_message(AddressFullPolicy::Page);
    assert!(send_small(&mut broker).starts_with("done"));
    assert_eq!((broker.count("q"), broker.queue_len("q")), (2, Some(2)));
}
