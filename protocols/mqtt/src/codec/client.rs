// SPDX-License-Identifier: Apache-2.0
//! The client's side of the codec, for a bridge: encodes CONNECT and SUBSCRIBE, and decodes what a server sends.

use bytes::BytesMut;
use hind_model::value::put::Put;

use super::cursor::Cursor;
use super::encoder::{put_string, put_variable};
use super::property::id;
use super::{Acknowledge, Carrier, Kind, Malformed, PropertyBlock, Publish, Qos, Version, text};

pub(crate) const PING: [u8; 2] = [0xc0, 0];
pub(crate) const DISCONNECT: [u8; 2] = [0xe0, 0];

#[derive(Debug)]
pub(crate) struct Connect<'a> {
    pub version: Version,
    /// Mosquitto's flag for a bridge, in MQTT 3.1.1.
    pub is_bridge: bool,
    pub client_id: &'a str,
    pub user: Option<&'a str>,
    pub password: Option<&'a str>,
    /// In seconds.
    pub keep_alive: u16,
    /// In seconds; 0 asks for a clean session.
    pub session_expiry: u32,
    pub receive_maximum: u16,
}

impl Connect<'_> {
    pub fn write(&self, out: &mut BytesMut) {
        let mut body = BytesMut::new();
        put_string(b"MQTT", &mut body);
        let is_v5 = self.version == Version::V5;
        body.put_u8(if is_v5 {
            5
        } else {
            4 | u8::from(self.is_bridge) << 7
        });
        // Before MQTT 5.0, a password needs a user name [MQTT-3.1.2-22].
        let user = self.user.or(self.password.filter(|_| !is_v5).map(|_| ""));
        let flags = [
            (7, user.is_some()),
            (6, self.password.is_some()),
            (1, self.session_expiry == 0),
        ];
        body.put_u8(
            flags
                .into_iter()
                .map(|(bit, is_set)| u8::from(is_set) << bit)
                .sum(),
        );
        body.put_u16(self.keep_alive);
        if is_v5 {
            body.put_slice(&[8, id::SESSION_EXPIRY_INTERVAL]);
            body.put_u32(self.session_expiry);
            body.put_u8(id::RECEIVE_MAXIMUM);
            body.put_u16(self.receive_maximum);
        }
        for text in [Some(self.client_id), user, self.password]
            .into_iter()
            .flatten()
        {
            put_string(text.as_bytes(), &mut body);
        }
        put_packet(0x10, &body, out);
    }
}

/// Appends a SUBSCRIBE for one filter, because some services limit the filters in a packet. In MQTT 5.0 the subscription gets none
/// of the client's own messages, keeps their RETAIN flags, and gets the retained messages only if it is new.
pub(crate) fn subscribe(
    packet_id: u16,
    filter: &str,
    qos: Qos,
    version: Version,
    out: &mut BytesMut,
) {
    const OPTIONS: u8 = 0b01_1100;
    let mut body = BytesMut::new();
    body.put_u16(packet_id);
    if version == Version::V5 {
        body.put_u8(0);
    }
    put_string(filter.as_bytes(), &mut body);
    body.put_u8(qos.number() | if version == Version::V5 { OPTIONS } else { 0 });
    put_packet(0x82, &body, out);
}

fn put_packet(first: u8, body: &[u8], out: &mut BytesMut) {
    out.put_u8(first);
    put_variable(body.len(), out);
    out.put_slice(body);
}

pub(crate) fn is_filter(filter: &str) -> bool {
    filter.len() <= usize::from(u16::MAX)
        && text::name(filter.as_bytes()).and_then(text::filter).is_ok()
}

/// A packet from a server. A `code` is a return code before MQTT 5.0, and otherwise a reason code.
#[derive(Debug)]
pub(crate) enum ServerPacket<'a> {
    ConnAck {
        code: u8,
        properties: PropertyBlock<'a>,
    },
    Publish(Publish<'a>),
    PubAck(Acknowledge<'a>),
    SubAck {
        packet_id: u16,
        code: u8,
    },
    PingResp,
    Disconnect {
        code: u8,
        properties: PropertyBlock<'a>,
    },
}

impl<'a> ServerPacket<'a> {
    /// The packet at the start of `input` and its length, once all of it is there.
    pub fn read(input: &'a [u8], version: Version) -> Result<Option<(Self, usize)>, Malformed> {
        let Some((&first, rest)) = input.split_first() else {
            return Ok(None);
        };
        if !matches!(first >> 4, 2..=4 | 9 | 13 | 14) {
            return Err(Malformed::protocol(
                "MQTT 5.0 §2.1.2",
                "the bridge expects no packet of this type",
            ));
        }
        let mut cursor = Cursor::new(rest);
        let remaining = match cursor.padded_variable(true) {
            Ok(remaining) => remaining as usize,
            Err(_) if rest.len() < 4 => return Ok(None),
            Err(malformed) => return Err(malformed),
        };
        let Ok(body) = cursor.bytes(remaining) else {
            return Ok(None);
        };
        Ok(Some((
            Self::decode(first, body, version)?,
            input.len() - cursor.rest().len(),
        )))
    }

    fn decode(first: u8, body: &'a [u8], version: Version) -> Result<Self, Malformed> {
        let mut cursor = Cursor::new(body);
        // A server without MQTT 5.0 refuses that version with a CONNACK that has no properties.
        let properties =
            |cursor: &mut Cursor<'a>, carrier| match version == Version::V5 && !cursor.is_empty() {
                true => PropertyBlock::read(cursor, carrier),
                false => Ok(PropertyBlock::default()),
            };
        Ok(match first >> 4 {
            2 => {
                let code = cursor.byte().and_then(|_| cursor.byte())?;
                Self::ConnAck {
                    code,
                    properties: properties(&mut cursor, Carrier::Server)?,
                }
            }
            3 => Self::Publish(Publish::read(first & 0x0f, body, None, version)?),
            4 => Self::PubAck(Acknowledge::read(Kind::PubAck, body, version)?),
            9 => {
                let packet_id = cursor.packet_id()?;
                properties(&mut cursor, Carrier::Acknowledge)?;
                Self::SubAck {
                    packet_id,
                    code: cursor.byte()?,
                }
            }
            13 => Self::PingResp,
            _ => Self::Disconnect {
                code: cursor.byte().unwrap_or(0),
                properties: properties(&mut cursor, Carrier::Server)?,
            },
        })
    }
}
