// SPDX-License-Identifier: Apache-2.0
//! The head of a message: everything but its body, kept in encoded form.

use std::borrow::Cow;

use bytes::{Bytes, BytesMut};
use hind_model::value::core::{
    Cursor, Properties, PropertiesBuilder, Utf16, Value, put_properties, put_simple,
};
use hind_model::value::put::Put;

use super::field::{Field, Reader, Writer, take};
use super::{Malformed, Uuid, Version};

/// The message id, in bytes.
const ID: usize = 8;
/// The flag before an address or user id that is not null.
const PRESENT: u8 = 1;
/// From the type to the priority: type, durable, expiration, timestamp, priority.
const FIXED: usize = 1 + 1 + 8 + 8 + 1;

/// The header fields and properties of a message. All but the id stay in the bytes that the sender wrote.
///
/// Only the id can be changed; [`HeadBuilder`] makes a new head.
///
/// *Invariant*: every length in the bytes was checked, so the getters cannot fail.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Head {
    /// The message id that the broker assigns; 0 from a producer.
    pub id: i64,
    /// The bytes after the id, starting with the flag before the address.
    encoded: Bytes,
    /// The offset of the flag before the user id.
    user_id_at: u32,
    /// The offset of the message type.
    fixed_at: u32,
}

impl Head {
    /// Decodes a head, and removes it from `from`.
    pub(crate) fn take(from: &mut Bytes) -> Result<Self, Malformed> {
        take(from, Version::NEWEST)
    }

    /// Validates the bytes after the id. Returns `user_id_at`, `fixed_at` and their length.
    fn check(bytes: &[u8]) -> Result<(u32, u32, usize), Malformed> {
        let mut cursor = Cursor::new(bytes);
        if cursor.bool()? {
            Utf16::read(&mut cursor)?;
        }
        let user_id_at = bytes.len() - cursor.left();
        if cursor.bool()? {
            cursor.array::<16>()?;
        }
        let fixed_at = bytes.len() - cursor.left();
        cursor.take(FIXED)?;
        Properties::read(&mut cursor)?;
        let length = bytes.len() - cursor.left();
        Ok((offset(user_id_at), offset(fixed_at), length))
    }

    /// The address it was sent to; without one it goes to the session's default address.
    pub fn address(&self) -> Option<Utf16<'_>> {
        let mut cursor = self.cursor(0);
        if cursor.bool().ok()? {
            Utf16::read(&mut cursor).ok()
        } else {
            None
        }
    }

    /// The id that the producer assigned: the UUID of the `JMSMessageID`.
    pub fn user_id(&self) -> Option<Uuid> {
        let mut cursor = self.cursor(self.user_id_at as usize);
        if cursor.bool().ok()? {
            cursor.array().ok().map(Uuid)
        } else {
            None
        }
    }

    /// The message type; see [`Body`](super::Body).
    pub fn kind(&self) -> i8 {
        self.encoded[self.fixed_at as usize].cast_signed()
    }

    /// Whether the message survives a restart.
    pub fn is_durable(&self) -> bool {
        self.encoded[self.fixed_at as usize + 1] != 0
    }

    /// When it expires, ms since 1970; 0: never.
    pub fn expiration(&self) -> i64 {
        self.number(2)
    }

    /// When it was sent, ms since 1970.
    pub fn timestamp(&self) -> i64 {
        self.number(10)
    }

    /// The priority as the producer sent it: normally 0 to 9, but not validated.
    pub fn priority(&self) -> i8 {
        self.encoded[self.fixed_at as usize + 18].cast_signed()
    }

    /// The properties.
    pub fn properties(&self) -> Properties<'_> {
        Properties::checked(self.encoded_properties())
    }

    /// The block of properties.
    pub(crate) fn encoded_properties(&self) -> &[u8] {
        &self.encoded[self.fixed_at as usize + FIXED..]
    }

    /// Appends the encoding.
    pub(crate) fn put(&self, out: &mut BytesMut) {
        out.put_i64(self.id);
        out.put_slice(&self.encoded);
    }

    /// The encoded length, in bytes.
    pub fn encoded_len(&self) -> usize {
        ID + self.encoded.len()
    }

    /// A builder with the header fields of this head and no properties.
    pub fn to_builder(&self) -> HeadBuilder<'static> {
        HeadBuilder {
            id: self.id,
            address: self
                .address()
                .map(|address| Cow::Owned(address.to_text_lossy())),
            user_id: self.user_id(),
            kind: self.kind(),
            durable: self.is_durable(),
            expiration: self.expiration(),
            timestamp: self.timestamp(),
            priority: self.priority(),
            properties: PropertiesBuilder::default(),
        }
    }

    fn cursor(&self, at: usize) -> Cursor<'_> {
        Cursor::new(&self.encoded[at..])
    }

    fn number(&self, behind_fixed: usize) -> i64 {
        let at = self.fixed_at as usize + behind_fixed;
        let bytes = self.encoded[at..at + 8].first_chunk();
        i64::from_be_bytes(*bytes.expect("eight bytes were just taken"))
    }
}

impl Field for Head {
    const LEAST: usize = ID + 1 + 1 + FIXED + 1;

    fn read(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let id = from.read()?;
        let (user_id_at, fixed_at, length) = Self::check(from.cursor.rest())?;
        Ok(Self {
            id,
            encoded: from.slice(length)?,
            user_id_at,
            fixed_at,
        })
    }

    fn write(&self, to: &mut Writer<'_>) {
        self.put(to.out);
    }
}

/// The header fields and properties of a new message.
#[derive(Clone, Debug, Default)]
pub struct HeadBuilder<'a> {
    /// The message id that the broker assigns; 0 from a producer.
    pub id: i64,
    /// The address it is sent to.
    pub address: Option<Cow<'a, str>>,
    /// The id that the producer assigned: the UUID of the `JMSMessageID`.
    pub user_id: Option<Uuid>,
    /// The message type; see [`Body`](super::Body).
    pub kind: i8,
    /// Whether the message survives a restart.
    pub durable: bool,
    /// When it expires, ms since 1970; 0: never.
    pub expiration: i64,
    /// When it was sent, ms since 1970.
    pub timestamp: i64,
    /// 0 to 9.
    pub priority: i8,
    /// The properties.
    pub properties: PropertiesBuilder,
}

impl HeadBuilder<'_> {
    /// Encodes the head.
    pub fn finish(&self) -> Head {
        let room = self.properties.encoded_len();
        self.finish_around(room, &mut BytesMut::new(), |out| self.properties.put(out))
    }

    /// Encodes the head with `properties` instead of the builder's, directly into the empty `buffer`. `room` estimates their
    /// size in bytes.
    pub fn finish_with<'p>(
        &self,
        properties: impl Iterator<Item = (&'p str, Value<'p, &'p str>)>,
        room: usize,
        buffer: &mut BytesMut,
    ) -> Head {
        self.finish_around(room, buffer, |out| put_properties(properties, out))
    }

    /// As [`Self::finish_with`], with the [`Head::encoded_properties`] of another head.
    pub(crate) fn finish_with_block(&self, block: &[u8], buffer: &mut BytesMut) -> Head {
        self.finish_around(block.len(), buffer, |out| out.put_slice(block))
    }

    fn finish_around(
        &self,
        room: usize,
        out: &mut BytesMut,
        properties: impl FnOnce(&mut BytesMut),
    ) -> Head {
        let address = self.address.as_ref().map_or(0, |address| address.len());
        let fixed = 1 + 4 + 2 * address + 1 + 16 + FIXED;
        out.reserve(fixed + room);
        match &self.address {
            Some(address) => {
                out.put_u8(PRESENT);
                put_simple(address, out);
            }
            None => out.put_u8(0),
        }
        let user_id_at = out.len();
        match self.user_id {
            Some(Uuid(bytes)) => {
                out.put_u8(PRESENT);
                out.put_slice(&bytes);
            }
            None => out.put_u8(0),
        }
        let fixed_at = out.len();
        out.put_i8(self.kind);
        out.put_u8(u8::from(self.durable));
        out.put_i64(self.expiration);
        out.put_i64(self.timestamp);
        out.put_i8(self.priority);
        properties(out);
        Head {
            id: self.id,
            encoded: out.split().freeze(),
            user_id_at: offset(user_id_at),
            fixed_at: offset(fixed_at),
        }
    }
}

fn offset(at: usize) -> u32 {
    u32::try_from(at).expect("a frame is at most 2 GiB long")
}
