// SPDX-License-Identifier: Apache-2.0
//! The sections of a message [AMQP 3.2].
//!
//! The header and annotations may change at each hop. The sections after them are the bare message, which is forwarded
//! byte for byte.

use hind_model::value::amqp::descriptor::{
    AMQP_SEQUENCE, AMQP_VALUE, APPLICATION_PROPERTIES, DATA, DELIVERY_ANNOTATIONS, FOOTER,
    MESSAGE_ANNOTATIONS,
};
use hind_model::value::amqp::{Cursor, Descriptor, Items, Malformed, Map, Value};

use super::Composite;
use super::composite::{Field as _, composite};

composite! {
    /// The transport header of a message [AMQP 3.2.1].
    Header = 0x70 {
        /// The message must survive a restart.
        durable: bool,
        /// The default is 4.
        priority: Option<u8>,
        /// The time to live in milliseconds.
        ttl: Option<u32>,
        /// No other link has acquired the message.
        first_acquirer: bool,
        /// The number of earlier failed delivery attempts.
        delivery_count: Option<u32>,
    }
    /// The immutable standard properties of a message [AMQP 3.2.4].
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
    /// The properties at the start of a bare message, if it has any, and the bytes after them.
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

/// The body of a message [AMQP 3.2.6 to 3.2.8].
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub enum Body<'a> {
    /// No body section. The specification requires one, but some clients omit it.
    #[default]
    Missing,
    /// The content of the first `data` section, and whether more follow.
    Data(&'a [u8], bool),
    /// The list in the first `amqp-sequence` section.
    Sequence(Value<'a>),
    /// An `amqp-value` section.
    Value(Value<'a>),
}

/// The decoded sections of a message, without the footer.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Sections<'a> {
    pub header: Option<Header>,
    /// Annotations for the next hop only.
    pub delivery_annotations: Option<Map<'a>>,
    pub message_annotations: Option<Map<'a>>,
    /// The `message-annotations` section as it was encoded, with its descriptor.
    pub annotations: &'a [u8],
    pub properties: Option<Properties<'a>>,
    pub application_properties: Option<Map<'a>>,
    pub body: Body<'a>,
    /// The encoded bare message and footer, which are forwarded unchanged.
    pub bare: &'a [u8],
}

/// The location of a body that is a binary or a string, and can therefore be streamed as it arrives.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BodyHead {
    /// The offset of the body section from the start of the message, in bytes.
    pub section: usize,
    /// The offset of the section's content.
    pub content: usize,
    /// The length of the content in bytes.
    pub length: u64,
    /// The content is a string, not a binary.
    pub is_text: bool,
    /// It is a `data` section, so more sections may follow.
    pub is_data: bool,
}

impl BodyHead {
    /// Finds the body in the first bytes of a message. `None`: it has not arrived yet, or has another type.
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
                Value::Symbol(name) => Descriptor::Name(name).code()?,
                _ => return None,
            };
            if matches!(code, DATA | AMQP_VALUE) {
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
    /// Decodes the sections of a message.
    ///
    /// # Errors
    /// A section is malformed or out of order.
    pub fn read(message: &'a [u8]) -> Result<Self, Malformed> {
        let mut sections = Self::default();
        sections.fill(message)?;
        Ok(sections)
    }

    /// Like [`Sections::read`], but fills a default value in place, which avoids moving 600 bytes for each message.
    ///
    /// # Errors
    /// As for [`Sections::read`].
    pub fn fill(&mut self, message: &'a [u8]) -> Result<(), Malformed> {
        const ORDER: Malformed = Malformed::encoding(
            "AMQP 3.2",
            "a message section is unknown, repeated or out of order",
        );
        let map = |value| match value {
            Value::Map(map) => Ok(Some(map)),
            _ => Err(Malformed::encoding(
                "AMQP 3.2",
                "an annotations or application-properties section is not a map",
            )),
        };
        let mut cursor = Cursor::new(message);
        let mut last = 0;
        let mut bare = None;
        while !cursor.is_empty() {
            let rest = cursor.rest();
            let Value::Described(section) = Value::next(&mut cursor)? else {
                let detail = "a message contains a value that is not a section";
                return Err(Malformed::encoding("AMQP 3.2", detail));
            };
            let code = section.descriptor.code().unwrap_or_default();
            let is_body = matches!(code, DATA | AMQP_SEQUENCE);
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
                DATA | AMQP_SEQUENCE | AMQP_VALUE => {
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

    /// The concatenated content of all `data` sections.
    pub fn all_data(&self) -> bytes::Bytes {
        let mut all = bytes::BytesMut::new();
        for value in self.all(DATA) {
            if let Value::Binary(data) = value {
                all.extend_from_slice(data);
            }
        }
        all.freeze()
    }

    /// The items of all `amqp-sequence` sections as one list. `out` holds it if there are several sections.
    pub fn all_items<'o>(&'o self, out: &'o mut bytes::BytesMut) -> Items<'o> {
        if let Body::Sequence(Value::List(only)) = self.body
            && self.all(AMQP_SEQUENCE).nth(1).is_none()
        {
            return only;
        }
        let mut count = 0;
        for value in self.all(AMQP_SEQUENCE) {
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

    /// The values of all sections with this descriptor code.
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
            (AMQP_SEQUENCE, Body::Missing, list @ Value::List(_)) => Ok(Body::Sequence(list)),
            (AMQP_SEQUENCE, body @ Body::Sequence(_), Value::List(_)) => Ok(body),
            (AMQP_VALUE, Body::Missing, value) => Ok(Body::Value(value)),
            _ => Err(Malformed::encoding(
                "AMQP 3.2",
                "a message mixes kinds of body section, or a body section has the wrong type",
            )),
        }
    }
}
