// SPDX-License-Identifier: Apache-2.0
//! AUTH: an exchange by a method that both sides know.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::event::{Attached, Refusal};
use hind_model::id::Ticket;
use hind_model::security::exchange::{Exchange, Method, Step};
use hind_model::security::user::Identity;
use hind_mqtt::Options;

use crate::driver::{Driver, octets};

/// Asks for the answer to a question.
#[derive(Debug)]
struct Riddle;

#[derive(Debug)]
struct Asked;

impl Method for Riddle {
    fn name(&self) -> &str {
        "RIDDLE"
    }

    fn begin(&self) -> Box<dyn Exchange> {
        Box::new(Asked)
    }
}

impl Exchange for Asked {
    fn step(&mut self, data: Option<&[u8]>) -> Step {
        match data {
            Some(b"hello") => Step::Continue(Bytes::from_static(b"6*7?")),
            Some(b"42") => Step::Accept {
                identity: Identity {
                    user: Arc::from("sphinx"),
                    ..Identity::default()
                },
                data: Some(Bytes::from_static(b"right")),
            },
            _ => Step::Refuse,
        }
    }
}

fn driver() -> Driver {
    Driver::with(Options {
        methods: vec![Arc::new(Riddle)],
        ..Options::default()
    })
}

const CONNECT: &str = "<MQTT> 05 02 003c 11 15 <RIDDLE> 16 <hello> <c>";

/// The AUTH with this reason and data.
fn auth(reason: &str, method: &str, data: &str) -> String {
    let length = 6 + method.len() + data.len();
    format!("{reason} {length:02x} 15 <{method}> 16 <{data}>")
}

fn authenticated() -> Driver {
    let mut driver = driver();
    driver.sends(0x10, CONNECT);
    assert_eq!(
        driver.output(),
        crate::driver::packet(0xf0, &auth("18", "RIDDLE", "6*7?"))
    );
    driver.sends(0xf0, &auth("18", "RIDDLE", "42"));
    // The host decides on the login, as it does for a password.
    driver.accept_login();
    driver.attach(Attached::default());
    driver
}

#[test]
fn mqtt_4_12_0_a_successful_auth_exchange_connects_the_client() {
    let mut driver = authenticated();
    let output = driver.output();
    assert_eq!((output[0], output[3]), (0x20, 0));
    let last = octets("15 <RIDDLE> 16 <right>");
    assert!(
        output.windows(last.len()).any(|window| window == last),
        "{output:x?}"
    );
}

#[test]
fn mqtt_4_12_0_1_a_method_that_is_not_known_is_refused() {
    for mut driver in [Driver::new(), driver()] {
        driver.sends(0x10, "<MQTT> 05 02 003c 08 15 <NOISE> <c>");
        assert_eq!(driver.closed_with_error(), octets("20 03 00 8c 00"));
    }
}

#[test]
fn mqtt_4_12_0_4_a_failed_auth_exchange_is_refused() {
    let mut driver = driver();
    driver.sends(0x10, CONNECT);
    driver.output();
    driver.sends(0xf0, &auth("18", "RIDDLE", "43"));
    driver.login();
    let refusal = Refusal::NotAuthenticated {
        user: None,
        subject: None,
    };
    driver.refuse(Some(Ticket(0)), refusal);
    assert_eq!(driver.closed_with_error()[3], 0x87);
}

#[test]
fn mqtt_3_1_2_30_only_auth_and_disconnect_are_allowed_during_the_exchange() {
    for (first, body) in [(0xc0, ""), (0x30, "<a> 00"), (0x82, "0001 00 <a> 00")] {
        let mut driver = driver();
        driver.sends(0x10, CONNECT);
        driver.output();
        driver.sends(first, body);
        assert_eq!(driver.violated()[..4], [0x20, 3, 0, 0x82]);
    }
    let mut driver = driver();
    driver.sends(0x10, CONNECT);
    driver.output();
    driver.sends(0xe0, "");
    assert!(!driver.is_open() && driver.output().is_empty());
}

#[test]
fn mqtt_4_12_0_5_the_method_stays_the_same() {
    for (reason, method) in [("18", "NOISE"), ("19", "RIDDLE")] {
        let mut driver = driver();
        driver.sends(0x10, CONNECT);
        driver.output();
        driver.sends(0xf0, &auth(reason, method, "42"));
        assert_eq!(driver.violated()[3], 0x82);
    }
}

#[test]
fn mqtt_4_12_1_a_client_may_authenticate_again() {
    let mut driver = authenticated();
    driver.output();
    driver.sends(0xf0, &auth("19", "RIDDLE", "hello"));
    assert_eq!(
        driver.output(),
        crate::driver::packet(0xf0, &auth("18", "RIDDLE", "6*7?"))
    );
    // Meanwhile everything goes on.
    driver.sends(0xc0, "");
    assert_eq!(driver.output(), octets("d0 00"));
    driver.sends(0xf0, &auth("18", "RIDDLE", "42"));
    assert_eq!(
        driver.output(),
        crate::driver::packet(0xf0, &auth("00", "RIDDLE", "right"))
    );
    driver.sends(0xf0, &auth("19", "RIDDLE", "wrong"));
    assert_eq!(driver.closed_with_error()[2], 0x87);
}

#[test]
fn mqtt_4_12_0_6_auth_without_a_method_in_connect_is_a_protocol_error() {
    let mut driver = Driver::v5();
    driver.sends(0xf0, &auth("19", "RIDDLE", "hello"));
    assert_eq!(driver.violated(), octets("e0 01 82"));
    let mut driver = Driver::v3_1_1();
    driver.sends(0xf0, "");
    assert_eq!(driver.violated(), [0_u8; 0]);
}
