// SPDX-License-Identifier: Apache-2.0
//! rumqttd reads what Hind writes: every packet that a server sends.

use bytes::{Bytes, BytesMut};
use hind_mqtt::codec::{self, Kind, PublishHead, PublishProperties, Qos, Reason, Version};
use rumqttd::protocol::{self as oracle, ConnAckProperties, Packet, QoS};

use crate::generator::{Generator, QOS, VARIABLE_MAX, VERSIONS, for_each_seed, publish};
use crate::{read, reasons, written};

fn encoded(write: impl FnOnce(&mut BytesMut)) -> BytesMut {
    let mut bytes = BytesMut::new();
    write(&mut bytes);
    bytes
}

#[track_caller]
fn assert_reads(bytes: &[u8], version: Version, expected: Packet) {
    assert_eq!(read(bytes, version), Ok(expected));
}

fn carried(of: &oracle::PublishProperties, out: &mut BytesMut) {
    if let Some(format) = of.payload_format_indicator {
        PublishProperties::carry_payload_format(format == 1, out);
    }
    if let Some(text) = &of.content_type {
        PublishProperties::carry_content_type(text, out);
    }
    if let Some(topic) = &of.response_topic {
        PublishProperties::carry_response_topic(topic, out);
    }
    if let Some(data) = &of.correlation_data {
        PublishProperties::carry_correlation_data(data, out);
    }
    for (name, value) in &of.user_properties {
        PublishProperties::carry_user_property(name, value, out);
    }
}

/// A PUBLISH to a client.
#[derive(Default)]
struct Delivery {
    dup: bool,
    /// An index into [`QOS`].
    qos: usize,
    retain: bool,
    packet_id: u16,
    topic: String,
    properties: oracle::PublishProperties,
    payload: Bytes,
}

impl Delivery {
    fn check(self, version: Version) {
        let (ours, theirs): (Qos, QoS) = QOS[self.qos];
        let identifiers = self.properties.subscription_identifiers.iter();
        let head = PublishHead {
            version,
            dup: self.dup,
            qos: ours,
            retain: self.retain,
            topic: self.topic.as_bytes(),
            packet_id: self.packet_id,
            properties: PublishProperties {
                expiry: self.properties.message_expiry_interval,
                alias: self.properties.topic_alias,
                subscriptions: &Vec::from_iter(identifiers.map(|it| *it as u32)),
                carried: &encoded(|out| carried(&self.properties, out)),
            },
        };
        let size = self.payload.len() as u64;
        let mut bytes = encoded(|out| assert!(head.write(size, out)));
        bytes.extend_from_slice(&self.payload);
        assert_eq!(head.packet_size(size), Some(bytes.len()));
        let publish = publish(
            self.dup,
            theirs,
            self.retain,
            self.packet_id,
            &self.topic,
            &self.payload,
        );
        let properties = Some(self.properties);
        let properties = properties.filter(|it| version == Version::V5 && *it != <_>::default());
        assert_reads(&bytes, version, Packet::Publish(publish, properties));
    }
}

#[test]
fn rumqttd_reads_a_publish() {
    for_each_seed(&VERSIONS, |it| {
        let count = it.pick(&[0, 0, 1, 2, 4]);
        let mut properties = oracle::PublishProperties {
            subscription_identifiers: it.list(count, Generator::subscription_identifier),
            ..crate::decoding::publish_properties(it)
        };
        // Avoids `faults::miscounts_subscription_identifiers`: the last property is longer than the error.
        if count > 1 {
            properties.user_properties.push((it.text(), it.text()));
        }
        let qos = it.below(3);
        let delivery = Delivery {
            dup: qos > 0 && it.flag(),
            qos,
            retain: it.flag(),
            packet_id: if qos > 0 { it.two_bytes() } else { 0 },
            topic: it.text(),
            properties,
            payload: it.bytes(),
        };
        delivery.check(it.version);
    });
}

#[test]
fn rumqttd_reads_a_publish_at_each_step_of_the_remaining_length_and_the_property_length() {
    for edge in &VARIABLE_MAX[..3] {
        for length in edge - 8..=edge + 2 {
            for version in VERSIONS {
                let mut delivery = Delivery::default();
                (delivery.topic, delivery.payload) = ("t".into(), vec![7; length].into());
                delivery.check(version);
            }
            // A user property takes five bytes and its text.
            let mut delivery = Delivery::default();
            let filler = (String::new(), "v".repeat(60_000 - 5));
            let properties = &mut delivery.properties.user_properties;
            properties.resize(length / 60_000, filler);
            properties.push(("n".repeat(length % 60_000 - 5), String::new()));
            delivery.check(Version::V5);
        }
    }
}

#[test]
fn rumqttd_reads_the_acknowledgements_of_a_publish() {
    for_each_seed(&VERSIONS, |it| {
        let (pkid, version) = (it.two_bytes(), it.version);
        macro_rules! check {
            ($kind:ident, $table:expr) => {
                // MQTT 3.1.1 has no reason codes, so each reads as the table's first: success.
                let (ours, theirs) = it.pick($table);
                let reason = if it.is_v5() { theirs } else { $table[0].1 };
                let bytes =
                    encoded(|out| codec::acknowledge(Kind::$kind, pkid, ours, version, out));
                assert_reads(
                    &bytes,
                    version,
                    Packet::$kind(oracle::$kind { pkid, reason }, None),
                );
                // rumqttd's reader ignores the reserved flags.
                let plain = oracle::$kind {
                    pkid,
                    reason: $table[0].1,
                };
                assert_eq!(bytes[0], written(Packet::$kind(plain, None), version)[0]);
            };
        }
        check!(PubAck, reasons::PUBACK);
        check!(PubRec, reasons::PUBREC);
        check!(PubRel, reasons::PUBREL);
        check!(PubComp, reasons::PUBCOMP);
    });
}

/// One reason for each filter of a request.
fn reason_list<T: Clone>(it: &mut Generator, table: &[(Reason, T)]) -> (Vec<Reason>, Vec<T>) {
    let count = it.length().clamp(1, VARIABLE_MAX[1] + 1);
    it.list(count, |it| it.pick(table)).into_iter().unzip()
}

#[test]
fn rumqttd_reads_a_suback_and_writes_the_same() {
    for_each_seed(&VERSIONS, |it| {
        let table = match it.version {
            Version::V5 => reasons::SUBACK,
            _ => reasons::SUBACK_V3,
        };
        let (pkid, (ours, return_codes)) = (it.two_bytes(), reason_list(it, table));
        let bytes = encoded(|out| codec::sub_ack(pkid, &ours, it.version, out));
        let packet = Packet::SubAck(oracle::SubAck { pkid, return_codes }, None);
        assert_eq!(bytes, written(packet.clone(), it.version));
        assert_reads(&bytes, it.version, packet);
    });
}

/// Compares with the writer because of `faults::panics_on_connack_and_unsuback`.
#[test]
fn rumqttd_writes_the_same_unsuback() {
    for_each_seed(&VERSIONS, |it| {
        let (pkid, (ours, reasons)) = (it.two_bytes(), reason_list(it, reasons::UNSUBACK));
        let bytes = encoded(|out| codec::unsub_ack(pkid, &ours, it.version, out));
        let packet = Packet::UnsubAck(oracle::UnsubAck { pkid, reasons }, None);
        assert_eq!(bytes, written(packet, it.version));
    });
}

#[test]
fn rumqttd_reads_a_pingresp() {
    for version in VERSIONS {
        let bytes = encoded(codec::ping_response);
        assert_eq!(bytes, written(Packet::PingResp(oracle::PingResp), version));
        assert_reads(&bytes, version, Packet::PingResp(oracle::PingResp));
    }
}

#[test]
fn rumqttd_reads_a_disconnect() {
    for_each_seed(&[Version::V5], |it| {
        let (ours, reason_code) = it.pick(reasons::SERVER_DISCONNECT);
        let (text, server) = (it.maybe(Generator::text), it.maybe(Generator::text));
        let mut bytes = BytesMut::new();
        codec::disconnect(
            ours,
            text.as_deref(),
            server.as_deref(),
            usize::MAX,
            &mut bytes,
        );
        let properties =
            (text.is_some() || server.is_some()).then(|| oracle::DisconnectProperties {
                session_expiry_interval: None,
                reason_string: text,
                user_properties: Vec::new(),
                server_reference: server,
            });
        // Avoids `faults::refuses_a_disconnect_without_property_length` by adding that length.
        if let [first, 1, code] = bytes[..] {
            bytes = [first, 2, code, 0][..].into();
        }
        let packet = Packet::Disconnect(oracle::Disconnect { reason_code }, properties);
        assert_reads(&bytes, Version::V5, packet);
    });
}

fn connack_properties(it: &mut Generator) -> ConnAckProperties {
    ConnAckProperties {
        session_expiry_interval: it.maybe(Generator::four_bytes),
        receive_max: it.maybe(Generator::two_bytes),
        max_packet_size: it.maybe(Generator::four_bytes),
        assigned_client_identifier: it.maybe(Generator::name),
        topic_alias_max: it.maybe(Generator::two_bytes),
        server_keep_alive: it.maybe(Generator::two_bytes),
        authentication_method: it.maybe(Generator::text),
        authentication_data: it.maybe(Generator::bytes),
        reason_string: it.maybe(Generator::text),
        server_reference: it.maybe(Generator::text),
        ..ConnAckProperties::default()
    }
}

fn connack(
    session_present: bool,
    reason: Reason,
    of: &ConnAckProperties,
    version: Version,
) -> BytesMut {
    let connack = codec::ConnAck {
        session_present,
        session_expiry: of.session_expiry_interval,
        receive_maximum: of.receive_max,
        maximum_packet_size: of.max_packet_size,
        assigned_client_id: of.assigned_client_identifier.as_deref(),
        topic_alias_maximum: of.topic_alias_max,
        server_keep_alive: of.server_keep_alive,
        authentication_method: of.authentication_method.as_deref(),
        authentication_data: of.authentication_data.as_deref(),
        reason_string: of.reason_string.as_deref(),
        server_reference: of.server_reference.as_deref(),
    };
    encoded(|out| assert!(connack.write(version, reason, usize::MAX, out)))
}

#[test]
fn rumqttd_reads_a_connack_of_mqtt_3_1_1() {
    for_each_seed(&[Version::V3_1_1], |it| {
        let (reason, code) = it.pick(reasons::CONNACK_V3);
        let session_present = it.flag();
        let bytes = connack(session_present, reason, &connack_properties(it), it.version);
        let expected = oracle::ConnAck {
            session_present,
            code,
        };
        assert_reads(&bytes, it.version, Packet::ConnAck(expected, None));
    });
}

/// rumqttd's encoding of each of the properties that are set.
fn one_by_one(all: &ConnAckProperties) -> Vec<BytesMut> {
    macro_rules! each {
        ($($field:ident)*) => {
            [$(ConnAckProperties { $field: all.$field.to_owned(), ..ConnAckProperties::default() }),*]
        };
    }
    let each = each!(session_expiry_interval receive_max max_packet_size assigned_client_identifier topic_alias_max
        server_keep_alive authentication_method authentication_data reason_string server_reference);
    let encodings = each.into_iter().map(|one| {
        let head = oracle::ConnAck {
            session_present: false,
            code: oracle::ConnectReturnCode::Success,
        };
        let mut bytes = written(Packet::ConnAck(head, Some(one)), Version::V5);
        let after_length =
            |at: usize| at + 1 + bytes[at..].iter().take_while(|it| **it > 0x7f).count();
        let start = after_length(after_length(1) + 2);
        bytes.split_off(start)
    });
    encodings.filter(|it| !it.is_empty()).collect()
}

/// Compares with the writer because of `faults::panics_on_connack_and_unsuback`. The order of properties is free.
#[test]
fn rumqttd_writes_the_same_connack_of_mqtt_5() {
    for_each_seed(&[Version::V5], |it| {
        let (reason, code) = it.pick(reasons::CONNACK);
        let (session_present, all) = (it.flag(), connack_properties(it));
        let ours = connack(session_present, reason, &all, Version::V5);
        let mut properties = one_by_one(&all);
        let head = oracle::ConnAck {
            session_present,
            code,
        };
        let theirs = written(Packet::ConnAck(head, Some(all)), Version::V5);
        let head = theirs.len() - properties.iter().map(BytesMut::len).sum::<usize>();
        let mut rest = ours.strip_prefix(&theirs[..head]).expect("the same head");
        while !rest.is_empty() {
            let next = properties.iter().position(|it| rest.starts_with(it));
            rest = &rest[properties
                .remove(next.expect("a property that is set"))
                .len()..];
        }
        assert!(properties.is_empty(), "missing: {properties:?}");
    });
}
