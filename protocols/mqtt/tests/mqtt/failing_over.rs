// SPDX-License-Identifier: Apache-2.0
//! What clients are told of a node that another broker serves.

use std::sync::Arc;

use hind_model::event::Event;
use hind_model::topology::Topology;

use crate::driver::{Driver, packet};

fn served_by(active: Option<&str>, is_here: bool) -> Event {
    Event::Topology(Arc::new(Topology {
        active: active.map(Into::into),
        is_here,
        ..Topology::default()
    }))
}

#[test]
fn mqtt_5_4_11_a_standby_names_the_active_one_to_whoever_connects() {
    let mut driver = Driver::new();
    driver.notify(served_by(Some("b:61616"), false));
    driver.sends(0x10, "<MQTT> 05 02 000a 00 <p>");
    let expected = packet(0x20, "00 9c 25 1c <b:61616> 1f <another broker is active>");
    assert_eq!(driver.given_up(), expected);
}

#[test]
fn before_mqtt_5_a_standby_is_unavailable() {
    let mut driver = Driver::new();
    driver.notify(served_by(Some("b:61616"), false));
    driver.sends(0x10, "<MQTT> 04 02 000a <p>");
    assert_eq!(driver.given_up(), [0x20, 2, 0, 3]);
}

#[test]
fn a_standby_that_knows_of_no_active_one_is_unavailable() {
    let mut driver = Driver::new();
    driver.notify(served_by(None, false));
    driver.sends(0x10, "<MQTT> 05 02 000a 00 <p>");
    let expected = packet(0x20, "00 88 16 1f <no broker is active>");
    assert_eq!(driver.given_up(), expected);
}

#[test]
fn mqtt_5_4_11_an_active_one_that_hands_over_names_the_other() {
    let mut driver = Driver::v5();
    driver.notify(served_by(Some("a:61616"), true));
    driver.notify(served_by(Some("b:61616"), false));
    driver.notify(Event::Stopping);
    let expected = packet(0xe0, "9c 23 1c <b:61616> 1f <the broker is stopping>");
    assert_eq!(driver.given_up(), expected);
}
