// SPDX-License-Identifier: Apache-2.0
//! DISCONNECT.

use hind_model::client_session::SessionExpiry;
use hind_model::command::{ClientSessionCommand, Command, SessionCommand};
use hind_model::protocol::Close;

use crate::driver::{Driver, octets};

fn left(driver: &mut Driver) -> (bool, Option<SessionExpiry>) {
    assert_eq!(driver.close, Some(Close::Orderly));
    assert_eq!(driver.output(), [0_u8; 0]);
    match &driver.asked()[..] {
        [
            Command::ClientSession(_, ClientSessionCommand::Leave { will, expiry }),
            Command::Session(_, SessionCommand::Close(_)),
        ] => (*will, *expiry),
        other => panic!("expected the client to leave: {other:?}"),
    }
}

#[test]
fn mqtt_3_14_4_3_a_normal_disconnect_discards_the_will() {
    for mut driver in [Driver::v3_1(), Driver::v3_1_1(), Driver::v5()] {
        driver.sends(0xe0, "");
        assert_eq!(left(&mut driver), (false, None));
    }
    for (body, will) in [
        ("00", false),
        ("00 00", false),
        ("04", true),
        ("80", true),
        ("99", true),
    ] {
        let mut driver = Driver::v5();
        driver.sends(0xe0, body);
        assert_eq!(left(&mut driver), (will, None), "{body}");
    }
}

#[test]
fn mqtt_3_14_2_2_2_disconnect_may_change_the_session_expiry_unless_it_was_0() {
    let mut driver = Driver::new().connect("<MQTT> 05 00 003c 05 11 0000003c <c>");
    driver.sends(0xe0, "00 05 11 00000005");
    assert_eq!(left(&mut driver), (false, Some(SessionExpiry(5))));
    let mut driver = Driver::v5();
    driver.sends(0xe0, "00 05 11 00000001");
    assert_eq!(driver.violated(), octets("e0 01 82"));
    let mut driver = Driver::v5();
    driver.sends(0xe0, "00 05 11 00000000");
    assert_eq!(left(&mut driver), (false, Some(SessionExpiry::AT_ONCE)));
}

#[test]
fn mqtt_3_14_2_1_a_reason_that_only_a_server_gives_ends_the_connection_as_if_it_was_lost() {
    for reason in ["01", "05", "8b", "8d", "8e", "9c", "a2", "ff"] {
        let mut driver = Driver::v5();
        driver.sends(0xe0, reason);
        assert_eq!(driver.violated(), [0_u8; 0], "{reason}");
        assert!(driver.asked().is_empty());
    }
}

#[test]
fn mqtt_3_14_a_disconnect_that_cannot_be_read_is_answered_by_one() {
    for (body, reason) in [
        ("00 01 00", 0x81),
        ("00 01 11", 0x81),
        ("00 02 0100", 0x82),
        ("00 00 00", 0x81),
    ] {
        let mut driver = Driver::v5();
        driver.sends(0xe0, body);
        assert_eq!(driver.violated(), [0xe0, 1, reason], "{body}");
    }
    let mut driver = Driver::v3_1_1();
    driver.sends(0xe0, "00");
    assert_eq!(driver.violated(), [0_u8; 0]);
}

#[test]
fn mqtt_3_14_4_2_nothing_is_read_after_a_disconnect() {
    let mut driver = Driver::v5();
    driver.writes(&octets("e0 00 30 05 <a> 00 'x'"));
    assert_eq!(left(&mut driver), (false, None));
    assert!(driver.unread().is_empty());
}
