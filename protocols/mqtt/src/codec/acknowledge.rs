// SPDX-License-Identifier: Apache-2.0
//! PUBACK, PUBREC, PUBREL and PUBCOMP from a client [MQTT 5.0 §3.4 to §3.7].

use super::cursor::Cursor;
use super::property::{Carrier, PropertyBlock};
use super::{Kind, Malformed, Reason, Version};

/// A PUBACK, PUBREC, PUBREL or PUBCOMP packet.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Acknowledge<'a> {
    /// The packet identifier of the message.
    pub packet_id: u16,
    /// The reason code; always success before MQTT 5.0.
    pub reason: Reason,
    /// The MQTT 5.0 properties.
    pub properties: PropertyBlock<'a>,
}

impl<'a> Acknowledge<'a> {
    pub(super) fn read(kind: Kind, body: &'a [u8], version: Version) -> Result<Self, Malformed> {
        let mut cursor = Cursor::new(body);
        let mut read = Self {
            packet_id: cursor.packet_id()?,
            reason: Reason::Success,
            properties: PropertyBlock::default(),
        };
        if version == Version::V5 && !cursor.is_empty() {
            let code = cursor.byte()?;
            // Properties are decoded first: a malformed packet takes precedence over an invalid reason code.
            if !cursor.is_empty() {
                read.properties = PropertyBlock::read(&mut cursor, Carrier::Acknowledge)?;
            }
            cursor.end()?;
            let reason = Reason::from_code(code).filter(|reason| match kind {
                Kind::PubRel | Kind::PubComp => reason.is_valid_in_pubrel(),
                _ => reason.is_valid_in_puback(),
            });
            read.reason = reason.ok_or(Malformed::protocol(
                "MQTT 5.0 §2.4",
                "reason code is not allowed in this type of packet",
            ))?;
        }
        Ok(read)
    }
}
