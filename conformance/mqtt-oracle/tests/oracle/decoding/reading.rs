// SPDX-License-Identifier: Apache-2.0
//! What Hind's decoder finds in a packet, expressed in rumqttd's types.

use bytes::Bytes;
use hind_mqtt::codec::{
    self, Connect, Frame, Kind, Limits, Property, PropertyBlock, RetainHandling, Version,
};
use rumqttd::protocol::{self as oracle, Packet, RetainForwardRule};

use crate::generator::{QOS, publish};
use crate::reasons::{self, theirs};

/// The value of a property in a block.
macro_rules! find {
    ($block:expr, $name:ident) => {
        find!($block, $name, Into::into)
    };
    ($block:expr, $name:ident, $convert:expr) => {
        $block.iter().find_map(|it| match it {
            Property::$name(value) => Some($convert(value)),
            _ => None,
        })
    };
}

/// The packet that Hind reads from all of `bytes`, or why it refuses them.
pub fn decode(bytes: &[u8], version: Version) -> Result<Packet, String> {
    let connected = (bytes[0] >> 4 != Kind::Connect as u8).then_some(version);
    let frame = Frame::peek(bytes, connected, Limits { packet: usize::MAX });
    let frame = frame.map_err(|why| format!("{why:?}"))?;
    let frame = frame.filter(|it| it.length == bytes.len());
    let frame = frame.ok_or("not exactly one packet")?;
    if frame.kind == Kind::Connect {
        return match Connect::read(frame.flags, &bytes[frame.header..]) {
            Ok(it) if it.version == version => Ok(connect(&it)),
            other => Err(format!("{other:?}")),
        };
    }
    macro_rules! acknowledgement {
        ($it:ident, $kind:ident, $properties:ident, $table:expr) => {
            Packet::$kind(
                oracle::$kind {
                    pkid: $it.packet_id,
                    reason: theirs($table, &$it.reason),
                },
                if_any($it.properties).map(|block| oracle::$properties {
                    reason_string: find!(block, ReasonString),
                    user_properties: user_properties(block),
                }),
            )
        };
    }
    let packet = codec::Packet::read(frame, bytes, None, version);
    Ok(match packet.map_err(|why| format!("{why:?}"))? {
        codec::Packet::Publish(it) => publication(&it),
        codec::Packet::PubAck(it) => {
            acknowledgement!(it, PubAck, PubAckProperties, reasons::PUBACK)
        }
        codec::Packet::PubRec(it) => {
            acknowledgement!(it, PubRec, PubRecProperties, reasons::PUBREC)
        }
        codec::Packet::PubRel(it) => {
            acknowledgement!(it, PubRel, PubRelProperties, reasons::PUBREL)
        }
        codec::Packet::PubComp(it) => {
            acknowledgement!(it, PubComp, PubCompProperties, reasons::PUBCOMP)
        }
        codec::Packet::Subscribe(it) => subscribe(&it),
        codec::Packet::Unsubscribe(it) => {
            let filters = it.filters.iter().map(|it| (*it).to_owned()).collect();
            let pkid = it.packet_id;
            Packet::Unsubscribe(oracle::Unsubscribe { pkid, filters }, None)
        }
        codec::Packet::PingReq => Packet::PingReq(oracle::PingReq),
        codec::Packet::Disconnect(it) => {
            let reason_code = theirs(reasons::CLIENT_DISCONNECT, &it.reason);
            Packet::Disconnect(
                oracle::Disconnect { reason_code },
                it.session_expiry.map(only_expiry),
            )
        }
        codec::Packet::Auth(_) => return Err("rumqttd has no AUTH".into()),
    })
}

/// A packet without the properties that Hind validates and then drops.
pub fn as_kept_by_hind(packet: Packet) -> Packet {
    match packet {
        Packet::Subscribe(it, all) => {
            Packet::Subscribe(it, all.and_then(|it| it.id).map(only_identifier))
        }
        Packet::Unsubscribe(it, _) => Packet::Unsubscribe(it, None),
        Packet::Disconnect(it, all) => {
            let expiry = all.and_then(|it| it.session_expiry_interval);
            Packet::Disconnect(it, expiry.map(only_expiry))
        }
        other => other,
    }
}

fn only_identifier(id: usize) -> oracle::SubscribeProperties {
    oracle::SubscribeProperties {
        id: Some(id),
        user_properties: Vec::new(),
    }
}

fn only_expiry(seconds: u32) -> oracle::DisconnectProperties {
    oracle::DisconnectProperties {
        session_expiry_interval: Some(seconds),
        reason_string: None,
        user_properties: Vec::new(),
        server_reference: None,
    }
}

fn if_any(block: PropertyBlock<'_>) -> Option<PropertyBlock<'_>> {
    (!block.is_empty()).then_some(block)
}

fn user_properties(block: PropertyBlock<'_>) -> Vec<(String, String)> {
    let pairs = block.iter().filter_map(|it| match it {
        Property::UserProperty(name, value) => Some((name.into(), value.into())),
        _ => None,
    });
    pairs.collect()
}

fn connect(it: &Connect<'_>) -> Packet {
    let connect = oracle::Connect {
        keep_alive: it.keep_alive,
        client_id: it.client_id.into(),
        clean_session: it.clean_start,
    };
    let properties = if_any(it.properties).map(|block| oracle::ConnectProperties {
        session_expiry_interval: find!(block, SessionExpiryInterval),
        receive_maximum: find!(block, ReceiveMaximum),
        max_packet_size: find!(block, MaximumPacketSize),
        topic_alias_max: find!(block, TopicAliasMaximum),
        request_response_info: find!(block, RequestResponseInformation),
        request_problem_info: find!(block, RequestProblemInformation),
        user_properties: user_properties(block),
        authentication_method: find!(block, AuthenticationMethod),
        authentication_data: find!(block, AuthenticationData, Bytes::copy_from_slice),
    });
    let will = it.will.map(|will| oracle::LastWill {
        topic: will.topic.to_owned().into(),
        message: Bytes::copy_from_slice(will.payload),
        qos: theirs(&QOS, &will.qos),
        retain: will.retain,
    });
    let of_will = it.will.and_then(|will| if_any(will.properties));
    let of_will = of_will.map(|block| oracle::LastWillProperties {
        delay_interval: find!(block, WillDelayInterval),
        payload_format_indicator: find!(block, PayloadFormatIndicator),
        message_expiry_interval: find!(block, MessageExpiryInterval),
        content_type: find!(block, ContentType),
        response_topic: find!(block, ResponseTopic),
        correlation_data: find!(block, CorrelationData, Bytes::copy_from_slice),
        user_properties: user_properties(block),
    });
    // As in `faults::takes_empty_credentials_for_none`.
    let login = oracle::Login {
        username: it.user.unwrap_or_default().into(),
        password: String::from_utf8_lossy(it.password.unwrap_or_default()).into(),
    };
    let login = Some(login).filter(|it| !it.username.is_empty() || !it.password.is_empty());
    Packet::Connect(connect, properties, will, of_will, login)
}

fn publication(it: &codec::Publish<'_>) -> Packet {
    let properties = if_any(it.properties).map(|block| oracle::PublishProperties {
        payload_format_indicator: find!(block, PayloadFormatIndicator),
        message_expiry_interval: find!(block, MessageExpiryInterval),
        topic_alias: it.alias,
        response_topic: find!(block, ResponseTopic),
        correlation_data: find!(block, CorrelationData, Bytes::copy_from_slice),
        user_properties: user_properties(block),
        subscription_identifiers: Vec::new(),
        content_type: find!(block, ContentType),
    });
    Packet::Publish(
        publish(
            it.dup,
            theirs(&QOS, &it.qos),
            it.retain,
            it.packet_id,
            it.topic,
            it.payload.bytes(),
        ),
        properties,
    )
}

fn subscribe(it: &codec::Subscribe<'_>) -> Packet {
    let filters = it.entries.iter().map(|entry| oracle::Filter {
        path: entry.filter.into(),
        qos: theirs(&QOS, &entry.qos),
        nolocal: entry.no_local,
        preserve_retain: entry.retain_as_published,
        retain_forward_rule: match entry.retain_handling {
            RetainHandling::Always => RetainForwardRule::OnEverySubscribe,
            RetainHandling::IfNew => RetainForwardRule::OnNewSubscribe,
            RetainHandling::Never => RetainForwardRule::Never,
        },
    });
    let subscribe = oracle::Subscribe {
        pkid: it.packet_id,
        filters: filters.collect(),
    };
    Packet::Subscribe(
        subscribe,
        it.identifier.map(|id| only_identifier(id as usize)),
    )
}
