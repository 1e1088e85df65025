// SPDX-License-Identifier: Apache-2.0
//! A client's acknowledgements of deliveries: expected ones, those of the wrong type, and those with unknown identifiers.

use hind_model::command::ClientSessionCommand;
use hind_model::event::Refusal;
use hind_model::id::PacketId;
use hind_model::message::Qos;

use crate::driver::{Driver, octets, published};

fn sent(qos: Qos) -> Driver {
    let mut driver = Driver::v5();
    let consumer = driver.subscribed("00 <a/b> 02");
    driver.deliver_with(consumer, 1, qos, published("x"));
    driver.output();
    driver
}

/// The client has sent PUBREC, and the broker PUBREL.
fn released() -> Driver {
    let mut driver = sent(Qos::ExactlyOnce);
    driver.sends(0x50, "0001");
    let ClientSessionCommand::Received(PacketId(1), ticket) = driver.asked_client_session() else {
        panic!("expected a Received command");
    };
    assert_eq!(driver.output(), [0_u8; 0]);
    driver.done(Some(ticket));
    assert_eq!(driver.output(), octets("62 02 0001"));
    driver
}

#[test]
fn mqtt_4_3_2_a_puback_ends_qos_1() {
    for body in ["0001", "0001 00", "0001 10 00", "0001 80"] {
        let mut driver = sent(Qos::AtLeastOnce);
        driver.sends(0x40, body);
        assert!(matches!(
            driver.asked_client_session(),
            ClientSessionCommand::Acknowledge(PacketId(1), None)
        ));
        // A second PUBACK refers to an unknown identifier.
        driver.sends(0x40, body);
        assert!(driver.asked().is_empty() && driver.is_open());
    }
}

#[test]
fn mqtt_4_3_3_a_pubcomp_ends_qos_2() {
    let mut driver = released();
    driver.sends(0x70, "0001");
    assert!(matches!(
        driver.asked_client_session(),
        ClientSessionCommand::Complete(PacketId(1))
    ));
    driver.sends(0x70, "0001");
    assert!(driver.asked().is_empty() && driver.is_open());
}

#[test]
fn mqtt_4_3_3_a_pubrec_that_refuses_ends_qos_2() {
    let mut driver = sent(Qos::ExactlyOnce);
    driver.sends(0x50, "0001 80");
    assert!(matches!(
        driver.asked_client_session(),
        ClientSessionCommand::Acknowledge(PacketId(1), None)
    ));
    assert_eq!(driver.output(), [0_u8; 0]);
}

#[test]
fn mqtt_4_3_3_a_repeated_pubrec_is_answered_again() {
    let mut driver = released();
    driver.sends(0x50, "0001");
    assert_eq!(driver.output(), octets("62 02 0001"));
    assert!(driver.asked().is_empty());
}

#[test]
fn a_pubrec_that_the_engine_refuses_still_gets_a_pubrel() {
    let mut driver = sent(Qos::ExactlyOnce);
    driver.sends(0x50, "0001");
    let ClientSessionCommand::Received(_, ticket) = driver.asked_client_session() else {
        panic!("expected a Received command");
    };
    driver.refuse(Some(ticket), Refusal::Unknown("packet id"));
    assert_eq!(driver.output(), octets("62 02 0001"));
}

#[test]
fn mqtt_4_3_an_acknowledgement_of_the_wrong_type_is_a_protocol_error() {
    let table = [
        (sent(Qos::AtLeastOnce), 0x50),
        (sent(Qos::AtLeastOnce), 0x70),
        (sent(Qos::ExactlyOnce), 0x40),
        (sent(Qos::ExactlyOnce), 0x70),
        (released(), 0x40),
    ];
    for (mut driver, first) in table {
        driver.sends(first, "0001");
        assert_eq!(driver.violated(), octets("e0 01 82"), "{first:#x}");
    }
}

#[test]
fn acknowledgements_of_unknown_packet_identifiers_keep_the_connection_open() {
    let mut driver = Driver::v5();
    driver.sends(0x40, "0009");
    driver.sends(0x70, "0009 92");
    driver.sends(0x50, "0009 80");
    assert!(driver.asked().is_empty() && driver.output().is_empty());
    driver.sends(0x50, "0009");
    assert_eq!(driver.output(), octets("62 02 0009"));
    assert!(driver.asked().is_empty() && driver.is_open());
}

#[test]
fn mqtt_3_4_to_3_7_answers_that_cannot_be_read_are_malformed() {
    for first in [0x40, 0x50, 0x62, 0x70] {
        let table = [
            ("", 0x81),
            ("01", 0x81),
            ("0000", 0x82),
            ("0001 ff", 0x82),
            ("0001 01", 0x82),
            ("0001 00 00 00", 0x81),
            ("0001 00 01", 0x81),
            ("0001 00 02 0101", 0x82),
            ("0001 00 08 1f <a> 1f <b>", 0x82),
            ("0001 ff 01 1f", 0x81),
        ];
        for (body, reason) in table {
            let mut driver = Driver::v5();
            driver.sends(first, body);
            assert_eq!(driver.violated(), [0xe0, 1, reason], "{first:#x} {body}");
        }
        let mut driver = Driver::v3_1_1();
        driver.sends(first, "01");
        assert_eq!(driver.violated(), [0_u8; 0]);
    }
}
