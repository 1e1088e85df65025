// SPDX-License-Identifier: Apache-2.0
//! PUBLISH from a client [MQTT 5.0 §3.3].

use bytes::Bytes;

use super::cursor::Cursor;
use super::property::{Carrier, Property, PropertyBlock};
use super::{Frame, Malformed, Qos, Version, text};

/// A client's PUBLISH packet.
#[derive(Clone, Copy, Debug)]
pub struct Publish<'a> {
    /// The DUP flag: the packet may have been sent before.
    pub dup: bool,
    /// The quality of service.
    pub qos: Qos,
    /// The RETAIN flag.
    pub retain: bool,
    /// The topic name; empty if the alias replaces it.
    pub topic: &'a str,
    /// Its identifier; 0 at QoS 0.
    pub packet_id: u16,
    /// The Topic Alias, which the packet uses or defines.
    pub alias: Option<u16>,
    /// The other properties.
    pub properties: PropertyBlock<'a>,
    /// The payload.
    pub payload: Payload<'a>,
}

/// A payload that is borrowed from the read buffer.
#[derive(Clone, Copy, Debug)]
pub struct Payload<'a> {
    bytes: &'a [u8],
    whole: Option<&'a Bytes>,
}

impl<'a> Payload<'a> {
    /// The bytes.
    pub const fn bytes(self) -> &'a [u8] {
        self.bytes
    }

    /// An owned payload: a slice of the packet if that has its own buffer, otherwise an exact-size copy.
    pub fn to_bytes(self) -> Bytes {
        match self.whole {
            Some(whole) => whole.slice_ref(self.bytes),
            None => Bytes::copy_from_slice(self.bytes),
        }
    }
}

impl<'a> Publish<'a> {
    /// The number of bytes before the payload, which may be known long before they have all arrived. `input` begins with the
    /// fixed header.
    pub fn head_length(frame: Frame, input: &[u8], version: Version) -> Option<usize> {
        end_of_head(frame, input, version).map(|end| end.min(frame.length))
    }

    /// Decodes everything before the payload, once it has arrived, and returns it with its length. `input` begins with the
    /// fixed header.
    ///
    /// # Errors
    /// It is malformed.
    pub fn head(
        frame: Frame,
        input: &'a [u8],
        version: Version,
    ) -> Result<Option<(Self, usize)>, Malformed> {
        let Some(end) = Self::head_length(frame, input, version) else {
            return Ok(None);
        };
        let head = input.get(frame.header..end);
        let head = head.map(|head| Self::read(frame.flags, head, None, version));
        Ok(head.transpose()?.map(|head| (head, end)))
    }

    pub(super) fn read(
        flags: u8,
        body: &'a [u8],
        whole: Option<&'a Bytes>,
        version: Version,
    ) -> Result<Self, Malformed> {
        let dup = flags & 0b1000 != 0;
        let qos = Qos::from_number(flags >> 1 & 0b11).ok_or(Malformed::packet(
            "MQTT-3.3.1-4",
            "PUBLISH has the invalid QoS 3",
        ))?;
        if dup && qos == Qos::AtMostOnce && version == Version::V5 {
            return Err(Malformed::packet(
                "MQTT-3.3.1-2",
                "PUBLISH with QoS 0 has the DUP flag set",
            ));
        }
        let mut cursor = Cursor::new(body);
        let topic = match qos {
            Qos::AtMostOnce => text::spaced_name(cursor.binary()?)?,
            _ => text::resent_name(cursor.binary()?)?,
        };
        let packet_id = match qos {
            Qos::AtMostOnce => 0,
            _ => cursor.packet_id()?,
        };
        let (mut properties, mut alias) = (PropertyBlock::default(), None);
        if version == Version::V5 {
            properties = PropertyBlock::read(&mut cursor, Carrier::Publish)?;
            if !properties.is_empty() {
                alias = properties.iter().find_map(|property| match property {
                    Property::TopicAlias(alias) => Some(alias),
                    _ => None,
                });
            }
        }
        if topic.is_empty() && version == Version::V5 {
            if alias.is_none() {
                return Err(Malformed::protocol(
                    "MQTT 5.0 §3.3.2.1",
                    "PUBLISH has neither a topic name nor a Topic Alias",
                ));
            }
        } else {
            text::topic(topic)?;
        }
        Ok(Self {
            dup,
            qos,
            retain: flags & 1 != 0,
            topic,
            packet_id,
            alias,
            properties,
            payload: Payload {
                bytes: cursor.rest(),
                whole,
            },
        })
    }
}

/// The offset of the payload, once it is known. If the property length is malformed, the offset up to which decoding detects
/// that.
fn end_of_head(frame: Frame, input: &[u8], version: Version) -> Option<usize> {
    let mut cursor = Cursor::new(input.get(frame.header..)?);
    let topic = usize::from(cursor.two_bytes().ok()?);
    let has_id = frame.flags & 0b0110 != 0;
    let variable = frame.header + 2 + topic + if has_id { 2 } else { 0 };
    if version < Version::V5 {
        return Some(variable);
    }
    let rest = input.get(variable..)?;
    let mut cursor = Cursor::new(rest);
    match cursor.variable() {
        Ok(length) => Some(input.len() - cursor.rest().len() + length as usize),
        Err(_) => (rest.len() >= 4).then_some(variable + 4),
    }
}
