// SPDX-License-Identifier: Apache-2.0
//! CONNECT and CONNACK.

use std::time::Duration;

use hind_model::client_session::SessionExpiry;
use hind_model::event::{Attached, Event, Refusal};
use hind_model::id::Ticket;
use hind_mqtt::Options;

use crate::driver::{Driver, octets};

/// The reply to a CONNECT with this body, if every login is accepted.
fn answer(body: &str) -> Vec<u8> {
    let mut driver = Driver::new();
    driver.sends(0x10, body);
    if driver.is_open() {
        driver.accept_login();
        driver.attach(Attached::default());
    }
    driver.output()
}

#[test]
fn mqtt_3_1_4_5_a_valid_connect_is_acknowledged_in_its_version() {
    let table = [
        ("<MQIsdp> 03 02 000a <p>", "20 02 00 00"),
        ("<MQIsdp> 03 01 000a <p>", "20 02 00 00"),
        ("<MQTT> 04 02 000a <p>", "20 02 00 00"),
        ("<MQTT> 04 c2 000a <p> <u> <w>", "20 02 00 00"),
        ("<MQTT> 04 02 000a <>", "20 02 00 00"),
        // Topic alias maximum and maximum packet size are announced, the receive maximum is what it is by default.
        (
            "<MQTT> 05 02 000a 00 <p>",
            "20 0b 00 00 08 22 ffff 27 0fffffff",
        ),
    ];
    for (connect, connack) in table {
        assert_eq!(answer(connect), octets(connack), "{connect}");
    }
}

#[test]
fn mqtt_3_1_2_1_and_2_another_protocol_or_version_is_refused() {
    let table = [
        ("<MQTU> 04 02 000a <p>", ""),
        ("<MQT> 04 02 000a <p>", ""),
        ("<MQTT>", ""),
        ("", ""),
        ("<MQIsdp> 04 02 000a <p>", "20 02 00 01"),
        ("<MQTT> 03 02 000a <p>", "20 02 00 01"),
        ("<MQTT> 86 02 000a <p>", "20 02 00 01"),
        ("<MQTT> 02 02 000a <p>", "20 03 00 84 00"),
        ("<MQTT> 06 02 000a <p>", "20 03 00 84 00"),
        ("<MQIsdp> 02 02 000a <p>", "20 03 00 84 00"),
    ];
    for (connect, output) in table {
        let mut driver = Driver::new();
        driver.sends(0x10, connect);
        assert_eq!(driver.violated(), octets(output), "{connect}");
    }
}

#[test]
fn mqtt_3_1_4_1_a_malformed_connect_is_refused_as_its_version_prescribes() {
    let table = [
        // The reserved flag, a will that is not there, one of QoS 3.
        ("<MQTT> 04 03 000a <p>", ""),
        ("<MQTT> 04 1e 000a <p> <t> <m>", ""),
        ("<MQTT> 05 1e 000a 00 <p> 00 <t> <m>", ""),
        ("<MQTT> 05 0a 000a 00 <p>", "20 03 00 81 00"),
        // Too much; too little.
        ("<MQTT> 04 02 000a <p> 00", ""),
        ("<MQTT> 05 02 000a 00 <p> 00", "20 03 00 81 00"),
        ("<MQTT> 05 06 000a 00 <p>", "20 03 00 81 00"),
        ("<MQTT> 05 82 000a 00 <p>", ""),
        // Invalid names.
        ("<MQTT> 04 02 000a 0002 00 70", ""),
        ("<MQTT> 05 02 000a 00 0001 00", "20 03 00 85 00"),
        ("<MQTT> 05 82 000a 00 <p> 0001 00", ""),
        ("<MQTT> 05 06 000a 00 <p> 00 <a/#> <m>", "20 03 00 81 00"),
        (
            "<MQTT> 05 06 000a 00 <p> 00 <$CONTROL/x> <m>",
            "20 03 00 81 00",
        ),
        // Properties.
        ("<MQTT> 05 02 000a 02 0101 <p>", "20 03 00 82 00"),
        ("<MQTT> 05 02 000a 01 11 <p>", "20 03 00 81 00"),
        ("<MQTT> 05 02 000a 04 16 <d> <p>", "20 03 00 82 00"),
    ];
    for (connect, output) in table {
        let mut driver = Driver::new();
        driver.sends(0x10, connect);
        assert_eq!(driver.violated(), octets(output), "{connect}");
    }
}

#[test]
fn mqtt_3_1_0_1_a_first_packet_other_than_connect_closes_silently() {
    for first in [0x00, 0x20, 0x30, 0x40, 0x82, 0xc0, 0xe0, 0xf0] {
        let mut driver = Driver::new();
        driver.writes(&[first]);
        assert_eq!(driver.violated(), [0_u8; 0], "{first:#x}");
    }
}

#[test]
fn mqtt_3_1_0_2_a_second_connect_is_a_protocol_error() {
    let mut driver = Driver::v5();
    driver.sends(0x10, "<MQTT> 05 02 000a 00 <p>");
    assert_eq!(driver.violated(), octets("e0 01 82"));
    let mut driver = Driver::v3_1_1();
    driver.sends(0x10, "<MQTT> 04 02 000a <p>");
    assert_eq!(driver.violated(), [0_u8; 0]);
}

#[test]
fn mqtt_3_1_3_6_to_8_an_empty_client_id_is_replaced_or_refused() {
    for (connect, output) in [
        ("<MQTT> 04 00 000a <>", "20 02 00 02"),
        ("<MQIsdp> 03 02 000a <>", "20 02 00 02"),
    ] {
        let mut driver = Driver::new();
        driver.sends(0x10, connect);
        assert_eq!(driver.violated(), octets(output));
    }
    let mut driver = Driver::new();
    driver.sends(0x10, "<MQTT> 05 00 000a 00 <>");
    driver.accept_login();
    let name = driver.attach(Attached::default()).client_id;
    assert!(name.len() >= 32, "{name}");
    let output = driver.output();
    let assigned = octets(&format!("12 <{name}>"));
    assert!(
        output
            .windows(assigned.len())
            .any(|window| window == assigned)
    );
}

#[test]
fn mqtt_3_2_2_2_session_present_is_set_in_the_versions_that_have_it() {
    for (connect, output) in [
        ("<MQTT> 05 00 000a 00 <p>", 1),
        ("<MQTT> 04 00 000a <p>", 1),
        ("<MQIsdp> 03 00 000a <p>", 0),
    ] {
        let mut driver = Driver::new();
        driver.sends(0x10, connect);
        driver.accept_login();
        driver.attach(Attached {
            present: true,
            ..Attached::default()
        });
        assert_eq!(driver.output()[2], output, "{connect}");
    }
}

#[test]
fn mqtt_3_1_2_4_clean_start_and_session_expiry_follow_the_connect() {
    let table = [
        ("<MQTT> 05 02 000a 00 <p>", true, 0),
        ("<MQTT> 05 00 000a 05 11 00000078 <p>", false, 120),
        ("<MQTT> 05 00 000a 05 11 ffffffff <p>", false, u32::MAX),
        ("<MQTT> 04 02 000a <p>", true, 0),
        ("<MQTT> 04 00 000a <p>", false, 7),
        ("<MQIsdp> 03 00 000a <p>", false, 7),
    ];
    for (connect, clean, expiry) in table {
        let options = Options::parse([("defaultMqttSessionExpiryInterval", "7")]);
        let mut driver = Driver::with(options.expect("a valid parameter"));
        driver.sends(0x10, connect);
        driver.accept_login();
        let attach = driver.attach(Attached::default());
        assert_eq!(
            (attach.clean, attach.expiry),
            (clean, SessionExpiry(expiry)),
            "{connect}"
        );
        assert_eq!(attach.window, 65_535);
        assert!(attach.take_over);
    }
}

#[test]
fn mqtt_3_1_2_5_a_will_is_handed_over_with_all_that_belongs_to_it() {
    let mut driver = Driver::new();
    let will = "1e 18 0000000a 02 0000003c 03 <text> 08 <r> 09 <id> 26 <k> <v>";
    let length = octets(will).len() - 1;
    let will = will.replacen("1e", &format!("{length:02x}"), 1);
    driver.sends(
        0x10,
        &format!("<MQTT> 05 36 000a 00 <p> {will} <w/t> <bye>"),
    );
    driver.accept_login();
    let attach = driver.attach(Attached::default());
    let will = attach.will.expect("a will");
    assert_eq!((will.delay_s, will.retain), (10, true));
    assert_eq!(&*will.message.address, "w.t");
    assert!(will.message.durable);
    assert_eq!(will.message.expiration - will.message.timestamp, 60_000);
    let published = will.message.published.as_ref().expect("published");
    assert_eq!((published.qos as u8, published.retain), (2, true));
    assert_eq!(
        will.message.properties.text("mqtt.content.type"),
        Some("text")
    );
    assert_eq!(
        will.message.body.inline().map(|body| &body[..]),
        Some(&b"bye"[..])
    );
}

#[test]
fn mqtt_3_1_4_2_a_refused_login_gets_the_code_of_its_version() {
    let refusal = || Refusal::NotAuthenticated {
        user: Some("u".into()),
        subject: None,
    };
    for (connect, output) in [
        ("<MQTT> 04 c2 000a <p> <u> <w>", "20 02 00 04"),
        ("<MQIsdp> 03 c2 000a <p> <u> <w>", "20 02 00 04"),
    ] {
        let mut driver = Driver::new();
        driver.sends(0x10, connect);
        let credentials = driver.login().credentials;
        assert_eq!(credentials.user.as_deref(), Some("u"));
        assert_eq!(credentials.password.as_deref(), Some("w"));
        driver.refuse(Some(Ticket(0)), refusal());
        assert_eq!(driver.closed_with_error(), octets(output));
    }
    let mut driver = Driver::new();
    driver.sends(0x10, "<MQTT> 05 c2 000a 00 <p> <u> <w>");
    driver.refuse(Some(Ticket(0)), refusal());
    assert_eq!(driver.closed_with_error()[..4][3], 0x86);
}

#[test]
fn artemis_a_client_id_in_use_is_taken_over_or_refused() {
    let options = Options::parse([("allowLinkStealing", "false")]).expect("a valid parameter");
    let mut driver = Driver::with(options);
    driver.sends(0x10, "<MQTT> 05 02 000a 00 <p>");
    driver.accept_login();
    let commands = format!("{:?}", driver.asked());
    assert!(commands.contains("take_over: false"), "{commands}");
    driver.refuse(Some(Ticket(0)), Refusal::ClientIdInUse("p".into()));
    assert_eq!(driver.closed_with_error()[3], 0x80);
}

#[test]
fn mqtt_3_1_4_3_a_client_whose_session_is_taken_over_is_disconnected_with_that_reason() {
    let mut driver = Driver::v5();
    driver.notify(Event::TakenOver);
    assert_eq!(driver.closed_with_error()[2], 0x8e);
    let mut driver = Driver::v3_1_1();
    driver.notify(Event::TakenOver);
    assert_eq!(driver.closed_with_error(), [0_u8; 0]);
}

#[test]
fn mqtt_3_1_2_22_a_silent_client_is_closed_after_one_and_a_half_times_its_keep_alive() {
    let mut driver = Driver::new().connect("<MQTT> 05 02 000a 00 <c>");
    driver.passes(Duration::from_millis(14_000));
    driver.sends(0xc0, "");
    assert_eq!(driver.output(), octets("d0 00"));
    driver.passes(Duration::from_millis(14_999));
    assert!(driver.is_open());
    driver.passes(Duration::from_millis(1));
    assert_eq!(driver.closed_with_error()[2], 0x8d);
    let mut driver = Driver::new().connect("<MQTT> 04 02 0000 <c>");
    driver.passes(Duration::from_secs(1_000_000));
    assert!(driver.is_open());
}

#[test]
fn mqtt_3_2_2_21_a_different_server_keep_alive_is_announced() {
    let output = answer("<MQTT> 05 02 0000 00 <p>");
    assert!(
        output.windows(3).any(|window| window == [0x13, 0, 60]),
        "{output:x?}"
    );
    let output = answer("<MQTT> 05 02 003c 00 <p>");
    assert!(
        !output.windows(3).any(|window| window == [0x13, 0, 60]),
        "{output:x?}"
    );
}

#[test]
fn mqtt_3_1_2_24_a_connack_too_large_for_the_client_closes_silently() {
    let mut driver = Driver::new();
    driver.sends(0x10, "<MQTT> 05 02 000a 05 27 00000002 <p>");
    driver.accept_login();
    driver.attach(Attached::default());
    assert_eq!(driver.closed_with_error(), [0_u8; 0]);
}

#[test]
fn a_stopping_broker_sends_a_disconnect_in_mqtt_5_only() {
    let mut driver = Driver::v5();
    driver.notify(Event::Stopping);
    assert_eq!(driver.closed_with_error()[2], 0x8b);
    let mut driver = Driver::v3_1_1();
    driver.notify(Event::Stopping);
    assert_eq!(driver.closed_with_error(), [0_u8; 0]);
}
