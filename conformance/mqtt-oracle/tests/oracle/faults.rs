// SPDX-License-Identifier: Apache-2.0
//! The known faults of rumqttd's codec. The other modules name the one that they avoid. Each has a test here, which fails when
//! a newer rumqttd is mended and the exclusion can go.

use std::panic;

use hind_mqtt::codec::Version::{V3_1_1, V5};
use rumqttd::protocol::{
    Connect, Disconnect, DisconnectProperties, DisconnectReasonCode, Login, Packet,
};

use crate::{decoding, read, written};

/// Its MQTT 5.0 reader has no branch for these packets. Hind's are compared with what its writer makes.
#[test]
fn panics_on_connack_and_unsuback() {
    for packet in [&[0x20, 3, 0, 0, 0][..], &[0xb0, 4, 0, 1, 0, 0]] {
        assert!(panic::catch_unwind(|| read(packet, V5)).is_err());
    }
}

/// The Property Length may be left out [MQTT 5.0 §3.14.2.2.1].
#[test]
fn refuses_a_disconnect_without_property_length() {
    let packet = [0xe0, 1, 0x80];
    assert!(read(&packet, V5).is_err());
    assert!(decoding::decode(&packet, V5).is_ok());
}

/// With a reason and no properties, it writes a byte beyond the Remaining Length, or leaves the reason out.
#[test]
fn miswrites_a_disconnect_without_properties() {
    let reason_code = DisconnectReasonCode::UnspecifiedError;
    let write = |it| written(Packet::Disconnect(Disconnect { reason_code }, it), V5);
    assert_eq!(write(None)[..], [0xe0, 1, 0x80, 0]);
    let empty = DisconnectProperties {
        session_expiry_interval: None,
        reason_string: None,
        user_properties: Vec::new(),
        server_reference: None,
    };
    assert_eq!(write(Some(empty))[..], [0xe0, 0]);
}

/// It counts a byte too many for each, and so takes a short last property for payload.
#[test]
fn miscounts_subscription_identifiers() {
    let packet = [0x30, 10, 0, 1, b't', 6, 0x0b, 1, 0x0b, 2, 0x0b, 3];
    let Ok(Packet::Publish(publish, _)) = read(&packet, V5) else {
        panic!("a PUBLISH");
    };
    assert_eq!(publish.payload[..], [0x0b, 3]);
}

/// A password is binary data [MQTT 5.0 §3.1.3.6].
#[test]
fn refuses_a_binary_password() {
    let packet = b"\x10\x12\0\x04MQTT\x04\xc2\0\0\0\0\0\x01u\0\x01\xff";
    assert!(read(packet, V3_1_1).is_err());
    assert!(decoding::decode(packet, V3_1_1).is_ok());
}

/// It leaves out an empty user name or password, and so can write a password alone, against [MQTT-3.1.2-22] of MQTT 3.1.1.
#[test]
fn takes_empty_credentials_for_none() {
    let connect = Connect {
        keep_alive: 0,
        client_id: "c".into(),
        clean_session: true,
    };
    let login = Login {
        username: String::new(),
        password: "p".into(),
    };
    let packet = Packet::Connect(connect, None, None, None, Some(login));
    let flags = written(packet, V3_1_1)[9];
    assert_eq!(flags & 0xc0, 0x40);
}

/// So a packet that Hind refuses is not compared.
#[test]
fn accepts_malformed_packets() {
    let malformed: [(&str, &[u8]); 5] = [
        ("invalid UTF-8", &[0x30, 4, 0, 1, 0xff, 0]),
        ("a wildcard in a topic", &[0x30, 4, 0, 1, b'#', 0]),
        ("a property twice", &[0x30, 8, 0, 1, b't', 4, 1, 0, 1, 0]),
        ("reserved flags", &[0x4f, 2, 0, 1]),
        ("a length in too many bytes", &[0xc0, 0x80, 0]),
    ];
    for (what, packet) in malformed {
        assert!(read(packet, V5).is_ok(), "{what}");
        assert!(decoding::decode(packet, V5).is_err(), "{what}");
    }
}
