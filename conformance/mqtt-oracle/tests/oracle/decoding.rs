// SPDX-License-Identifier: Apache-2.0
//! Hind reads what rumqttd writes, and both find the same fields: every packet that a client sends.

mod reading;

use hind_mqtt::codec::Version;
use rumqttd::protocol::{self as oracle, Packet, QoS, RetainForwardRule};

use crate::generator::{Generator, QOS, VARIABLE_MAX, VERSIONS, for_each_seed, publish};
use crate::{read, reasons, written};

pub use reading::decode;

fn connect(it: &mut Generator) -> Packet {
    let connect = oracle::Connect {
        keep_alive: it.two_bytes() - 1,
        client_id: it.text(),
        clean_session: it.flag(),
    };
    let properties = it.maybe_in_v5(|it| {
        let method = it.maybe(Generator::text);
        oracle::ConnectProperties {
            session_expiry_interval: it.maybe(Generator::four_bytes),
            receive_maximum: it.maybe(Generator::two_bytes),
            max_packet_size: it.maybe(Generator::four_bytes),
            topic_alias_max: it.maybe(Generator::two_bytes),
            request_response_info: it.maybe(|it| it.flag().into()),
            request_problem_info: it.maybe(|it| it.flag().into()),
            user_properties: it.user_properties(),
            authentication_data: it.maybe(Generator::bytes).filter(|_| method.is_some()),
            authentication_method: method,
        }
    });
    let will = it.maybe(|it| oracle::LastWill {
        topic: it.name().into(),
        message: it.bytes(),
        qos: it.pick(&QOS).1,
        retain: it.flag(),
    });
    let of_will = it.maybe_in_v5(|it| oracle::LastWillProperties {
        delay_interval: it.maybe(Generator::four_bytes),
        payload_format_indicator: it.maybe(|it| it.flag().into()),
        message_expiry_interval: it.maybe(Generator::four_bytes),
        content_type: it.maybe(Generator::text),
        response_topic: it.maybe(Generator::name),
        correlation_data: it.maybe(Generator::bytes),
        user_properties: it.user_properties(),
    });
    // Avoids `faults::takes_empty_credentials_for_none`: MQTT 3.1.1 gets a user name.
    let login = it.maybe(|it| oracle::Login {
        username: if it.is_v5() { it.text() } else { it.name() },
        password: it.text(),
    });
    Packet::Connect(connect, properties, will, of_will, login)
}

/// The properties that a PUBLISH may have in both directions.
pub fn publish_properties(it: &mut Generator) -> oracle::PublishProperties {
    oracle::PublishProperties {
        payload_format_indicator: it.maybe(|it| it.flag().into()),
        message_expiry_interval: it.maybe(Generator::four_bytes),
        topic_alias: it.maybe(Generator::two_bytes),
        response_topic: it.maybe(Generator::name),
        correlation_data: it.maybe(Generator::bytes),
        user_properties: it.user_properties(),
        subscription_identifiers: Vec::new(),
        content_type: it.maybe(Generator::text),
    }
}

fn publication(it: &mut Generator) -> Packet {
    let properties = it.maybe_in_v5(publish_properties);
    let has_alias = properties
        .as_ref()
        .is_some_and(|it| it.topic_alias.is_some());
    let topic = if has_alias { it.text() } else { it.name() };
    let qos = it.pick(&QOS).1;
    let has_id = qos != QoS::AtMostOnce;
    let (dup, retain) = (has_id && it.flag(), it.flag());
    let packet_id = if has_id { it.two_bytes() } else { 0 };
    Packet::Publish(
        publish(dup, qos, retain, packet_id, &topic, &it.bytes()),
        properties,
    )
}

fn acknowledgement(it: &mut Generator) -> Packet {
    macro_rules! packet {
        ($kind:ident, $properties:ident, $table:expr) => {
            Packet::$kind(
                oracle::$kind {
                    pkid: it.two_bytes(),
                    reason: it.pick($table).1,
                },
                it.maybe_in_v5(|it| oracle::$properties {
                    reason_string: it.maybe(Generator::text),
                    user_properties: it.user_properties(),
                }),
            )
        };
    }
    match it.below(4) {
        0 => packet!(PubAck, PubAckProperties, reasons::PUBACK),
        1 => packet!(PubRec, PubRecProperties, reasons::PUBREC),
        2 => packet!(PubRel, PubRelProperties, reasons::PUBREL),
        _ => packet!(PubComp, PubCompProperties, reasons::PUBCOMP),
    }
}

fn subscribe(it: &mut Generator) -> Packet {
    let count = 1 + it.below(6);
    let filters = it.list(count, |it| {
        let path = it.filter();
        oracle::Filter {
            qos: it.pick(&QOS).1,
            nolocal: it.flag() && !path.starts_with("$share/"),
            preserve_retain: it.flag(),
            retain_forward_rule: it.pick(&[
                RetainForwardRule::OnEverySubscribe,
                RetainForwardRule::OnNewSubscribe,
                RetainForwardRule::Never,
            ]),
            path,
        }
    });
    let properties = it.maybe_in_v5(|it| oracle::SubscribeProperties {
        id: it.maybe(Generator::subscription_identifier),
        user_properties: it.user_properties(),
    });
    let pkid = it.two_bytes();
    Packet::Subscribe(oracle::Subscribe { pkid, filters }, properties)
}

fn unsubscribe(it: &mut Generator) -> Packet {
    let (pkid, count) = (it.two_bytes(), 1 + it.below(6));
    let filters = it.list(count, Generator::filter);
    let properties = it.maybe_in_v5(|it| oracle::UnsubscribeProperties {
        user_properties: it.user_properties(),
    });
    Packet::Unsubscribe(oracle::Unsubscribe { pkid, filters }, properties)
}

fn disconnect(it: &mut Generator) -> Packet {
    // Avoids `faults::miswrites_a_disconnect_without_properties`: a reason comes with a reason string.
    let properties = it.maybe_in_v5(|it| oracle::DisconnectProperties {
        session_expiry_interval: it.maybe(Generator::four_bytes),
        reason_string: Some(it.text()),
        user_properties: it.user_properties(),
        server_reference: it.maybe(Generator::text),
    });
    let reason_code = match properties {
        Some(_) => it.pick(reasons::CLIENT_DISCONNECT).1,
        None => oracle::DisconnectReasonCode::NormalDisconnection,
    };
    Packet::Disconnect(oracle::Disconnect { reason_code }, properties)
}

fn ping(_: &mut Generator) -> Packet {
    Packet::PingReq(oracle::PingReq)
}

#[track_caller]
fn assert_same_reading(bytes: &[u8], version: Version) {
    let theirs = read(bytes, version).expect("rumqttd reads the packet");
    assert_eq!(decode(bytes, version), Ok(reading::as_kept_by_hind(theirs)));
}

fn check(make: fn(&mut Generator) -> Packet) {
    for_each_seed(&VERSIONS, |it| {
        assert_same_reading(&written(make(it), it.version), it.version);
    });
}

#[test]
fn hind_reads_a_connect() {
    check(connect);
}

#[test]
fn hind_reads_a_publish() {
    check(publication);
}

#[test]
fn hind_reads_the_acknowledgements_of_a_publish() {
    check(acknowledgement);
}

#[test]
fn hind_reads_a_subscribe() {
    check(subscribe);
}

#[test]
fn hind_reads_an_unsubscribe() {
    check(unsubscribe);
}

#[test]
fn hind_reads_a_disconnect_and_a_pingreq() {
    check(disconnect);
    check(ping);
}

#[test]
fn hind_reads_a_publish_at_each_step_of_the_remaining_length() {
    for edge in &VARIABLE_MAX[..3] {
        for length in edge - 5..=*edge {
            for version in VERSIONS {
                let publish = publish(false, QoS::AtMostOnce, false, 0, "t", &vec![7; length]);
                assert_same_reading(&written(Packet::Publish(publish, None), version), version);
            }
        }
    }
}

/// One direction only, because of `faults::accepts_malformed_packets`.
#[test]
fn a_damaged_packet_that_hind_accepts_reads_the_same_in_rumqttd() {
    let makers = [
        connect,
        publication,
        acknowledgement,
        subscribe,
        unsubscribe,
        disconnect,
    ];
    let (mut compared, mut all) = (0, 0);
    for_each_seed(&VERSIONS, |it| {
        let intact = written(it.pick(&makers)(it), it.version);
        for _ in 0..4 {
            let mut bytes = intact.clone();
            let place = it.below(bytes.len().min(64));
            bytes[place] ^= 1 << it.below(8);
            all += 1;
            let is_excluded = match decode(&bytes, it.version) {
                Err(_) => true,
                // Hind accepts the flag that Mosquitto's bridges set in the protocol level, and rumqttd does not.
                Ok(packet) if bytes[..place].ends_with(b"\0\x04MQTT") && bytes[place] > 0x80 => {
                    assert_eq!(Ok(packet), decode(&intact, it.version));
                    true
                }
                // As in Artemis, the QoS and retain flag of an absent will are ignored before MQTT 5.0.
                Ok(packet)
                    if bytes[..place].ends_with(b"\0\x04MQTT\x04")
                        && bytes[place] & 0x04 == 0
                        && bytes[place] & 0x38 != 0 =>
                {
                    assert_eq!(Ok(packet), decode(&intact, it.version));
                    true
                }
                // `faults::refuses_a_binary_password`
                Ok(Packet::Connect(.., Some(login))) => {
                    login.password.contains(char::REPLACEMENT_CHARACTER)
                }
                // `faults::refuses_a_disconnect_without_property_length`
                Ok(Packet::Disconnect(..)) => bytes[1] == 1,
                Ok(_) => false,
            };
            if !is_excluded {
                assert_same_reading(&bytes, it.version);
                compared += 1;
            }
        }
    });
    // A replay has too few cases for this.
    assert!(all <= 8 || compared > all / 10, "{compared} of {all}");
}
