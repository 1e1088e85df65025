// SPDX-License-Identifier: Apache-2.0
//! The type and body that a message has for consumers of another protocol than its sender's.
//!
//! They are derived at delivery from what is stored, by the rules of Artemis's converters (manual, chapter AMQP), so the
//! stored form never has to change with those rules.

use std::borrow::Cow;

use bytes::{BufMut, Bytes};

use super::properties::{CONTENT_TYPE, TEXT_IS_NULL};
use super::{Body, Kind, Message, Original, Value};
use crate::value::amqp::descriptor::{AMQP_SEQUENCE, AMQP_VALUE, DATA};
use crate::value::amqp::raw;

/// The body is a zlib stream of the body as Core encodes it (boolean).
pub const COMPRESSED: &str = "_AMQ_LARGE_COMPRESSED";
/// The length of a large body as Core encodes it, before compression, in bytes (long).
pub const LARGE_SIZE: &str = "_AMQ_LARGE_SIZE";
/// The AMQP section that held the body: the number of an [`Encoding`] (short).
pub const ORIGINAL_ENCODING: &str = "JMS_AMQP_ORIGINAL_ENCODING";
/// The content type of a serialised Java object.
pub const JAVA_OBJECT: &str = "application/x-java-serialized-object";

/// The first byte of every zlib stream that Java writes: deflate with a window of 32 KiB [RFC 1950 2.2].
const ZLIB: u8 = 0x78;

/// How an AMQP message holds its body, with Artemis's numbers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(i16)]
pub enum Encoding {
    /// No body section.
    Missing = 1,
    /// One or more `data` sections.
    Data = 2,
    /// One or more `amqp-sequence` sections.
    Sequence = 3,
    /// An `amqp-value` that is null.
    Null = 4,
    /// An `amqp-value` with a string.
    String = 5,
    /// An `amqp-value` with a binary.
    Binary = 6,
    /// An `amqp-value` with a map.
    Map = 7,
    /// An `amqp-value` with a list.
    List = 8,
}

impl Encoding {
    /// Finds the body section after the properties [AMQP 3.2]. `None`: it is a value for which JMS has no message type,
    /// such as a number or an array.
    fn of(original: &Original) -> Option<Self> {
        let mut rest = original.head();
        while !rest.is_empty() {
            let (code, value) = raw::split_descriptor(rest)?;
            return Some(match (code, *value.first()?) {
                (Some(DATA), _) => Self::Data,
                (Some(AMQP_SEQUENCE), _) => Self::Sequence,
                (Some(AMQP_VALUE), raw::NULL) => Self::Null,
                (Some(AMQP_VALUE), raw::STR8 | raw::STR32) => Self::String,
                (Some(AMQP_VALUE), raw::VBIN8 | raw::VBIN32) => Self::Binary,
                (Some(AMQP_VALUE), raw::MAP8 | raw::MAP32) => Self::Map,
                (Some(AMQP_VALUE), raw::LIST0 | raw::LIST8 | raw::LIST32) => Self::List,
                (Some(AMQP_VALUE), _) => return None,
                _ => {
                    rest = raw::split(value)?.1;
                    continue;
                }
            });
        }
        original.is_whole().then_some(Self::Missing)
    }
}

impl Message {
    /// Whether a Core producer has compressed the body (`compressLargeMessage`). Only Core clients inflate it themselves.
    #[inline]
    pub fn is_compressed(&self) -> bool {
        // The first byte spares most messages the search of their properties.
        let may_be = |body: &Bytes| body.first() == Some(&ZLIB);
        self.original.is_none()
            && self.body.inline().is_none_or(may_be)
            && self.properties.get(COMPRESSED) == Some(Value::Boolean(true))
    }

    /// The property [`ORIGINAL_ENCODING`] for Core and STOMP consumers of an AMQP message, unless its sender has set one.
    pub fn original_encoding(&self) -> Option<(&'static str, Value<'static>)> {
        let encoding = self.encoding()?;
        let is_set = self.properties.get(ORIGINAL_ENCODING).is_some();
        (!is_set).then_some((ORIGINAL_ENCODING, Value::Short(encoding as i16)))
    }

    /// The type of the message for consumers that do not use AMQP.
    ///
    /// A large AMQP body has not been validated: [`Kind::Text`] then holds only if the body turns out to be UTF-8.
    #[inline]
    pub fn jms_kind(&self) -> Kind {
        let Some(encoding) = self.encoding() else {
            return self.kind;
        };
        let content_type = self.properties.text(CONTENT_TYPE);
        let is_utf8 = |body: &Bytes| str::from_utf8(body).is_ok();
        match encoding {
            Encoding::Missing => match content_type {
                Some(JAVA_OBJECT) => Kind::Object,
                None | Some("application/octet-stream") => Kind::Bytes,
                Some(other) if charset(other).is_some() => Kind::Text,
                Some(_) => Kind::Default,
            },
            Encoding::Data | Encoding::Binary
                if self.kind == Kind::Object || self.is_object_in_parts() =>
            {
                Kind::Object
            }
            Encoding::Data
                if content_type.is_some_and(is_utf8_text)
                    && self.body.inline().is_none_or(is_utf8) =>
            {
                Kind::Text
            }
            Encoding::Data | Encoding::Binary => Kind::Bytes,
            Encoding::Null => Kind::Text,
            _ => self.kind,
        }
    }

    /// The body that belongs to [`Message::jms_kind`].
    #[inline]
    pub fn jms_body(&self) -> Cow<'_, Body> {
        match self.body.inline() {
            Some(object) if self.is_object_in_parts() => {
                let mut body = Vec::with_capacity(4 + object.len());
                body.put_u32(u32::try_from(object.len()).unwrap_or(u32::MAX));
                body.put_slice(object);
                Cow::Owned(Bytes::from(body).into())
            }
            _ => Cow::Borrowed(&self.body),
        }
    }

    /// Whether a text message has no text, which differs from an empty text.
    pub fn is_null_text(&self) -> bool {
        let has_no_value = || matches!(self.encoding(), Some(Encoding::Missing | Encoding::Null));
        self.body.is_empty() && (self.properties.get(TEXT_IS_NULL).is_some() || has_no_value())
    }

    fn encoding(&self) -> Option<Encoding> {
        Encoding::of(self.original.as_ref()?)
    }

    /// A Java object in several data sections is stored as plain bytes, without the length that Core puts before it.
    #[inline]
    fn is_object_in_parts(&self) -> bool {
        self.kind == Kind::Bytes
            && self.original.as_ref().is_some_and(Original::is_whole)
            && self.properties.text(CONTENT_TYPE) == Some(JAVA_OBJECT)
            && self.encoding() == Some(Encoding::Data)
    }
}

/// Whether a content type names text in UTF-8. Text in another character set stays bytes, as in Artemis.
fn is_utf8_text(content_type: &str) -> bool {
    const NAMES: [&str; 3] = ["utf-8", "utf8", "unicode-1-1-utf-8"];
    charset(content_type).is_some_and(|charset| is_one_of(charset, &NAMES))
}

/// The character set of a textual content type; `None` for any other type.
fn charset(content_type: &str) -> Option<&str> {
    const SUBTYPES: [&str; 5] = ["json", "xml", "xml-dtd", "javascript", "ecmascript"];
    let (main, rest) = content_type.split_once('/')?;
    let mut parts = rest.split(';').map(str::trim);
    let subtype = parts.next().filter(|subtype| !subtype.is_empty())?;
    let suffix = subtype.rsplit_once('+').map_or("", |(_, suffix)| suffix);
    let is_textual = is_one_of(main.trim(), &["text"])
        || (is_one_of(main.trim(), &["application"])
            && (is_one_of(subtype, &SUBTYPES) || is_one_of(suffix, &["json", "xml"])));
    let mut parameters = parts.filter_map(|parameter| parameter.split_once('='));
    let named = parameters.find(|(name, _)| is_one_of(name.trim(), &["charset"]));
    is_textual.then(|| named.map_or("utf-8", |(_, value)| value.trim_matches('"')))
}

fn is_one_of(word: &str, words: &[&str]) -> bool {
    words.iter().any(|one| one.eq_ignore_ascii_case(word))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::PropertiesBuilder;

    /// An AMQP message as it is stored: `head` follows an empty properties section.
    fn stored(kind: Kind, head: &[u8], body: &[u8], content_type: Option<&str>) -> Message {
        let mut message = Message::new("q".into(), kind, Bytes::copy_from_slice(body));
        let head = [b"\0\x53\x73\x45", head].concat();
        message.original = Some(Original::whole(&[], &head));
        let mut properties = PropertiesBuilder::default();
        if let Some(content_type) = content_type {
            properties.push(CONTENT_TYPE, Value::Text(content_type));
        }
        message.properties = properties.finish();
        message
    }

    #[test]
    fn a_data_section_is_text_if_its_content_type_is_textual_and_it_is_utf_8() {
        for (content_type, body, kind) in [
            ("application/json", &b"{}"[..], Kind::Text),
            ("Application/JSON ; Charset=\"UTF-8\"", b"{}", Kind::Text),
            ("application/cloudevents+json;v=1;", b"{}", Kind::Text),
            ("application/atom+XML;charset=utf8", b"<a/>", Kind::Text),
            ("application/ecmascript", b"1", Kind::Text),
            ("TEXT/PLAIN", b"a", Kind::Text),
            ("text/plain", b"\xff", Kind::Bytes),
            ("text/plain;charset=iso-8859-1", b"a", Kind::Bytes),
            ("text/", b"a", Kind::Bytes),
            ("text", b"a", Kind::Bytes),
            ("image/svg+xml", b"<a/>", Kind::Bytes),
            ("application/jsonl", b"{}", Kind::Bytes),
        ] {
            let message = stored(Kind::Bytes, b"\0\x53\x75\xa0\x02", body, Some(content_type));
            assert_eq!(message.jms_kind(), kind, "{content_type}");
            assert_eq!(*message.jms_body(), body);
        }
    }

    #[test]
    fn each_amqp_body_has_the_type_and_the_encoding_that_artemis_gives_it() {
        let (text, named) = (Some("text/plain"), b"\0\xa3\x11amqp:amqp-value:*\xa1\0");
        for (stored_kind, head, content_type, kind, encoding) in [
            (Kind::Default, &b""[..], None, Kind::Bytes, 1),
            (Kind::Default, b"\0\x53\x78\xc1\x01\0", text, Kind::Text, 1),
            (Kind::Default, b"", Some("image/png"), Kind::Default, 1),
            (Kind::Default, b"", Some(JAVA_OBJECT), Kind::Object, 1),
            (Kind::Stream, b"\0\x53\x76\x45", None, Kind::Stream, 3),
            (Kind::Default, b"\0\x53\x77\x40", None, Kind::Text, 4),
            (Kind::Text, named, None, Kind::Text, 5),
            (Kind::Text, b"\0\x53\x77\xa0\0", text, Kind::Bytes, 6),
            (Kind::Map, b"\0\x53\x77\xc1\x01\0", None, Kind::Map, 7),
            (Kind::Stream, b"\0\x53\x77\x45", None, Kind::Stream, 8),
        ] {
            let message = stored(stored_kind, head, b"", content_type);
            assert_eq!(message.jms_kind(), kind, "{head:x?}");
            let expected = (ORIGINAL_ENCODING, Value::Short(encoding));
            assert_eq!(message.original_encoding(), Some(expected));
            assert_eq!(message.is_null_text(), matches!(encoding, 1 | 4));
        }
    }

    #[test]
    fn a_number_is_its_text_and_has_no_encoding() {
        let message = stored(Kind::Text, b"\0\x53\x77\x54\x07", b"7", None);
        assert_eq!(message.jms_kind(), Kind::Text);
        assert_eq!(*message.jms_body(), b"7");
        assert_eq!(message.original_encoding(), None);
    }

    #[test]
    fn an_object_in_several_data_sections_is_an_object() {
        let sections = b"\0\x53\x75\xa0\x01a\0\x53\x75\xa0\x01b";
        let message = stored(Kind::Bytes, sections, b"ab", Some(JAVA_OBJECT));
        assert_eq!(message.jms_kind(), Kind::Object);
        assert_eq!(*message.jms_body(), b"\0\0\0\x02ab");
    }
}
