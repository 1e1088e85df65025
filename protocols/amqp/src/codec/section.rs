// SPDX-License-Identifier: Apache-2.0
//! The sections of a message [AMQP 3.2].
//!
//! Header and annotations belong to the way, and are written anew on every part of it. What follows them is the bare message:
//! it is passed on as it came, byte for byte.

use super::composite::{Field as _, composite};
use super::cursor::Cursor;
use super::value::{Items, Map, Value};
use super::{Composite, Malformed};

composite! {
    /// How it is to be delivered [AMQP 3.2.1].
    Header = 0x70 {
        /// It has to outlive a restart.
        durable: bool,
        /// 4 if nothing is said.
        priority: Option<u8>,
        /// Milliseconds.
        ttl: Option<u32>,
        /// Nobody else has had it.
        first_acquirer: bool,
        /// Attempts before this one that have failed.
        delivery_count: Option<u32>,
    }
    /// What is the same on every part of the way [AMQP 3.2.4].
    #[derive(Default)]
    Properties<'a> = 0x73 {
        message_id: Option<Value<'a>>,
        user_id: Option<&'a [u8]>,
        to: Option<Value<'a>>,
        subject: Option<&'a str>,
        reply_to: Option<Value<'a>>,
        correlation_id: Option<Value<'a>>,
        content_type: Option<super::Symbol<'a>>,
        content_encoding: Option<super::Symbol<'a>>,
        absolute_expiry_time: Option<i64>,
        creation_time: Option<i64>,
        group_id: Option<&'a str>,
        group_sequence: Option<u32>,
        reply_to_group_id: Option<&'a str>,
    }
}

impl<'a> Properties<'a> {
    /// Those with which a bare message begins, if it does, and what follows them.
    pub fn leading(bare: &'a [u8]) -> Option<(Self, &'a [u8])> {
        let mut cursor = Cursor::new(bare);
        match Value::next(&mut cursor).ok()? {
            Value::Described(section) if section.descriptor.code() == Some(Self::CODE) => {
                Some((Self::of(&section).ok()?, cursor.rest()))
            }
            _ => None,
        }
    }
}

/// What a body is [AMQP 3.2.6 to 3.2.8].
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub enum Body<'a> {
    /// There is none, which the specification does not allow, and some send.
    #[default]
    Missing,
    /// Bytes: those of the first section; `true`: others follow.
    Data(&'a [u8], bool),
    /// Lists, each in a section; this is the first.
    Sequence(Value<'a>),
    /// One value.
    Value(Value<'a>),
}

/// A message taken apart as far as its body.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Sections<'a> {
    pub header: Option<Header>,
    /// From this peer to the next alone.
    pub delivery_annotations: Option<Map<'a>>,
    pub message_annotations: Option<Map<'a>>,
    /// The same as it came, with what says that it is this.
    pub annotations: &'a [u8],
    pub properties: Option<Properties<'a>>,
    pub application_properties: Option<Map<'a>>,
    pub body: Body<'a>,
    /// All that is passed on as it came.
    pub bare: &'a [u8],
}

const DELIVERY_ANNOTATIONS: u64 = 0x71;
const MESSAGE_ANNOTATIONS: u64 = 0x72;
const APPLICATION_PROPERTIES: u64 = 0x74;
const DATA: u64 = 0x75;
const SEQUENCE: u64 = 0x76;
const VALUE: u64 = 0x77;
const FOOTER: u64 = 0x78;

/// The head of a body that is one run of bytes or text: what follows can be passed on as it arrives.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BodyHead {
    /// Where its section begins, in bytes from the start of the message.
    pub section: usize,
    /// Where its content does.
    pub content: usize,
    /// How long that is, in bytes.
    pub length: u64,
    /// It is text, not bytes.
    pub is_text: bool,
    /// It is a data section, on which others may follow.
    pub is_data: bool,
}

impl BodyHead {
    /// Looks for it in the beginning of a message. `None`: it has not come yet, or the body is something else.
    pub fn find(message: &[u8]) -> Option<Self> {
        let mut cursor = Cursor::new(message);
        loop {
            let section = message.len() - cursor.rest().len();
            let mut ahead = cursor;
            if ahead.byte().ok()? != 0 {
                return None;
            }
            let code = match Value::next(&mut ahead).ok()? {
                Value::Ulong(code) => code,
                Value::Symbol(name) => super::composite::code_of(name)?,
                _ => return None,
            };
            if matches!(code, DATA | VALUE) {
                let constructor = ahead.byte().ok()?;
                let is_text = matches!(constructor, 0xa1 | 0xb1);
                if !is_text && !matches!(constructor, 0xa0 | 0xb0) {
                    return None;
                }
                let length = ahead.data_length(constructor).ok()? as u64;
                return Some(Self {
                    section,
                    content: message.len() - ahead.rest().len(),
                    length,
                    is_text,
                    is_data: code == DATA,
                });
            }
            cursor.encoded().ok()?;
        }
    }
}

impl<'a> Sections<'a> {
    /// Takes a message apart.
    ///
    /// # Errors
    /// A section cannot be read, or stands where it must not.
    pub fn read(message: &'a [u8]) -> Result<Self, Malformed> {
        let mut sections = Self::default();
        sections.fill(message)?;
        Ok(sections)
    }

    /// The same where nothing is there yet. They are 600 bytes, which each message would have to carry about.
    ///
    /// # Errors
    /// As of [`Sections::read`].
    pub fn fill(&mut self, message: &'a [u8]) -> Result<(), Malformed> {
        const ORDER: Malformed = Malformed::encoding(
            "AMQP 3.2",
            "a section of a message stands where it must not",
        );
        let map = |value| match value {
            Value::Map(map) => Ok(Some(map)),
            _ => Err(Malformed::encoding("AMQP 3.2", "a section is no map")),
        };
        let mut cursor = Cursor::new(message);
        let mut last = 0;
        let mut bare = None;
        while !cursor.is_empty() {
            let rest = cursor.rest();
            let Value::Described(section) = Value::next(&mut cursor)? else {
                let detail = "a message is made of sections";
                return Err(Malformed::encoding("AMQP 3.2", detail));
            };
            let code = section.descriptor.code().unwrap_or_default();
            let is_body = matches!(code, DATA | SEQUENCE);
            if code < last || (code == last && !is_body) {
                return Err(ORDER);
            }
            if code >= Properties::CODE {
                bare.get_or_insert(rest);
            }
            match code {
                Header::CODE => self.header = Some(Header::of(&section)?),
                DELIVERY_ANNOTATIONS => self.delivery_annotations = map(section.value()?)?,
                MESSAGE_ANNOTATIONS => {
                    self.message_annotations = map(section.value()?)?;
                    self.annotations = &rest[..rest.len() - cursor.rest().len()];
                }
                Properties::CODE => self.properties = Some(Properties::of(&section)?),
                APPLICATION_PROPERTIES => self.application_properties = map(section.value()?)?,
                DATA | SEQUENCE | VALUE => {
                    let value = match <&[u8]>::glance(section.encoded) {
                        Some((bytes, _)) => Value::Binary(bytes),
                        None => section.value()?,
                    };
                    self.body = self.body_with(code, &value)?;
                }
                FOOTER => {}
                _ => return Err(ORDER),
            }
            last = code;
        }
        self.bare = bare.unwrap_or_default();
        Ok(())
    }

    /// The bytes of all data sections, one behind the other.
    pub fn all_data(&self) -> bytes::Bytes {
        let mut all = bytes::BytesMut::new();
        for value in self.all(DATA) {
            if let Value::Binary(data) = value {
                all.extend_from_slice(data);
            }
        }
        all.freeze()
    }

    /// The values of all sequence sections as one list; it is written to `out` if there are several.
    pub fn all_items<'o>(&'o self, out: &'o mut bytes::BytesMut) -> Items<'o> {
        if let Body::Sequence(Value::List(only)) = self.body
            && self.all(SEQUENCE).nth(1).is_none()
        {
            return only;
        }
        let mut count = 0;
        for value in self.all(SEQUENCE) {
            if let Value::List(items) = value {
                count += items.count;
                out.extend_from_slice(items.encoded);
            }
        }
        Items {
            count,
            encoded: out,
        }
    }

    /// What the sections of one kind hold.
    fn all(&self, code: u64) -> impl Iterator<Item = Value<'a>> {
        let mut cursor = Cursor::new(self.bare);
        let sections = std::iter::from_fn(move || Value::next(&mut cursor).ok());
        sections.filter_map(move |section| match section {
            Value::Described(it) if it.descriptor.code() == Some(code) => it.value().ok(),
            _ => None,
        })
    }

    fn body_with(&self, code: u64, value: &Value<'a>) -> Result<Body<'a>, Malformed> {
        match (code, self.body, *value) {
            (DATA, Body::Missing, Value::Binary(bytes)) => Ok(Body::Data(bytes, false)),
            (DATA, Body::Data(first, _), Value::Binary(_)) => Ok(Body::Data(first, true)),
            (SEQUENCE, Body::Missing, list @ Value::List(_)) => Ok(Body::Sequence(list)),
            (SEQUENCE, body @ Body::Sequence(_), Value::List(_)) => Ok(body),
            (VALUE, Body::Missing, value) => Ok(Body::Value(value)),
            _ => Err(Malformed::encoding(
                "AMQP 3.2",
                "a message has two kinds of bodies",
            )),
        }
    }
}
