// SPDX-License-Identifier: Apache-2.0
//! Converts the bodies of map, stream and object messages between AMQP values and Core's layout, in which the engine
//! stores them for all protocols.
//!
//! ```text
//! map     0, or 1, i32 count and for each: key, tag, value
//! stream  tag, value, … until the body ends
//! object  i32 length, what Java serialized; nothing at all if there is no object
//! ```
//! Numbers are big-endian. Text is a simple string in a map; in a stream it is a byte that is 0 for null, then a Java
//! string. Bytes after a complete map or object are ignored, as by Artemis's clients.

pub(crate) mod streaming;
mod text;

use bytes::{BufMut, Bytes, BytesMut};
use hind_model::uuid::Uuid;
use hind_model::value::core::{self, Cursor};

use crate::codec::{Encoder, Items, Map, Value};

/// The tags that streams and long values need apart from [`core::Value`].
const BOOLEAN: u8 = 2;
const BYTES: u8 = 4;
const TEXT: u8 = 10;

/// Java's serialization of `null`. AMQP clients cannot read an object message with an empty body.
const NO_OBJECT: &[u8] = &[0xac, 0xed, 0, 5, b'p'];

/// Converts a map to the body of a map message; `None` if Core has no type for a key or value.
pub(crate) fn map_to_core(map: &Map<'_>) -> Option<Bytes> {
    if map.0.count == 0 {
        return Some(Bytes::from_static(&[0]));
    }
    let mut out = BytesMut::with_capacity(2 * map.0.encoded.len());
    out.put_u8(1);
    out.put_i32(i32::try_from(map.0.count / 2).ok()?);
    for entry in map.iter() {
        let (Value::String(key) | Value::Symbol(key), value) = entry.ok()? else {
            return None;
        };
        core::put_simple(text::checked(key)?, &mut out);
        Layout::Map.put(value, &mut out)?;
    }
    finished(out)
}

/// Converts a list to the body of a stream message; `None` if Core has no type for a value.
pub(crate) fn list_to_core(items: &Items<'_>) -> Option<Bytes> {
    /// From this size a list is measured first. An item can grow ninefold, and a buffer that doubles would treble that.
    const MEASURED_FROM: usize = 64 << 10;
    let mut size = 2 * items.encoded.len();
    if items.encoded.len() >= MEASURED_FROM {
        let mut item = BytesMut::new();
        size = items.iter().try_fold(0, |size, value| {
            item.clear();
            Layout::Stream.put(value.ok()?, &mut item)?;
            Some(size + item.len())
        })?;
    }
    let mut out = BytesMut::with_capacity(size);
    for value in items.iter() {
        Layout::Stream.put(value.ok()?, &mut out)?;
    }
    finished(out)
}

/// Converts a serialized Java object to the body of an object message; `None` if it is too long for Core.
pub(crate) fn object_to_core(serialized: &[u8]) -> Option<Bytes> {
    i32::try_from(serialized.len()).ok()?;
    let mut out = BytesMut::with_capacity(4 + serialized.len());
    core::put_block(serialized, &mut out);
    finished(out)
}

/// Appends the body of a map message as an AMQP map. Returns `false` and appends nothing if it is malformed.
pub(crate) fn core_to_map(body: &[u8], out: &mut Encoder<'_>) -> bool {
    whole_or_nothing(body, out, |from, out| {
        let count = read_count(from)?;
        let mut written = None;
        out.map(2 * count, |out| {
            written = (0..count).try_for_each(|_| {
                out.value(&Value::String(&text::read_simple(from)?));
                Layout::Map.read(from, out)
            });
        });
        written
    })
}

/// Appends the body of a stream message as an AMQP list. Returns `false` and appends nothing if it is malformed.
pub(crate) fn core_to_list(body: &[u8], out: &mut Encoder<'_>) -> bool {
    whole_or_nothing(body, out, |from, out| {
        let mut written = Some(());
        out.list(|out| {
            let mut count = 0;
            while written.is_some() && !from.is_empty() {
                written = Layout::Stream.read(from, out);
                count += 1;
            }
            count
        });
        written
    })
}

/// The serialized Java object in the body of an object message; `None` if the body is malformed.
pub(crate) fn core_to_object(mut body: &[u8]) -> Option<&[u8]> {
    if body.is_empty() {
        return Some(NO_OBJECT);
    }
    match read_block(&mut body)? {
        [] => Some(NO_OBJECT),
        serialized => Some(serialized),
    }
}

/// The kind of body. Maps and streams encode null, booleans and text differently.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Layout {
    Map,
    Stream,
}

impl Layout {
    /// Appends a value with its tag; `None` if Core has no type for it.
    fn put(self, value: Value<'_>, out: &mut BytesMut) -> Option<()> {
        let (uuid, mut utf_8);
        let value = match value.to_java_type() {
            Value::Null if self == Self::Stream => {
                out.put_slice(&[TEXT, 0]);
                return Some(());
            }
            // Readers take any byte but 0 as true; this is what Artemis's clients write.
            Value::Boolean(true) if self == Self::Stream => {
                out.put_slice(&[BOOLEAN, 0xff]);
                return Some(());
            }
            Value::Null => core::Value::Null,
            Value::Boolean(truth) => core::Value::Boolean(truth),
            Value::Byte(n) => core::Value::Byte(n),
            Value::Short(n) => core::Value::Short(n),
            Value::Int(n) => core::Value::Int(n),
            Value::Long(n) => core::Value::Long(n),
            Value::Float(n) => core::Value::Float(n),
            Value::Double(n) => core::Value::Double(n),
            Value::Char(letter) => match letter.encode_utf16(&mut [0; 2]) {
                [unit] => core::Value::Char(*unit),
                _ => {
                    utf_8 = [0; 4];
                    core::Value::Text(&*letter.encode_utf8(&mut utf_8))
                }
            },
            Value::Binary(bytes) => core::Value::Bytes(bytes),
            Value::String(text) => core::Value::Text(text::checked(text)?),
            Value::Uuid(bytes) => {
                uuid = Uuid(bytes).to_string();
                core::Value::Text(uuid.as_str())
            }
            _ => return None,
        };
        value.put(out, |text, out| match self {
            Self::Map => core::put_simple(text, out),
            Self::Stream => {
                out.put_u8(1);
                core::put_java(text, out);
            }
        });
        Some(())
    }

    /// Converts the next value to AMQP and appends it; `None` if it is malformed or incomplete.
    fn read(self, from: &mut &[u8], out: &mut Encoder<'_>) -> Option<()> {
        let mut cursor = Cursor::new(from);
        let value = core::Value::read(&mut cursor, |cursor| {
            if self == Self::Stream && !cursor.bool()? {
                return Ok(None);
            }
            let mut rest = cursor.rest();
            let text = match self {
                Self::Map => text::read_simple(&mut rest),
                Self::Stream => text::read_java(&mut rest),
            };
            *cursor = Cursor::new(rest);
            text.map(Some).ok_or(core::DecodeError::Text)
        });
        out.value(&match &value.ok()? {
            core::Value::Null | core::Value::Text(None) => Value::Null,
            core::Value::Boolean(truth) => Value::Boolean(*truth),
            core::Value::Byte(n) => Value::Byte(*n),
            core::Value::Bytes(bytes) => Value::Binary(bytes),
            core::Value::Short(n) => Value::Short(*n),
            core::Value::Int(n) => Value::Int(*n),
            core::Value::Long(n) => Value::Long(*n),
            core::Value::Float(n) => Value::Float(*n),
            core::Value::Double(n) => Value::Double(*n),
            core::Value::Text(Some(text)) => Value::String(text),
            core::Value::Char(unit) => {
                Value::Char(char::from_u32((*unit).into()).unwrap_or(char::REPLACEMENT_CHARACTER))
            }
        });
        *from = cursor.rest();
        Some(())
    }
}

/// Runs `write` over a body, and removes what it has appended if it fails.
fn whole_or_nothing<'a>(
    mut body: &'a [u8],
    out: &mut Encoder<'_>,
    write: impl FnOnce(&mut &'a [u8], &mut Encoder<'_>) -> Option<()>,
) -> bool {
    let start = out.len();
    // A Core body is below 2 GiB, which keeps its AMQP form below 4 GiB.
    let is_whole = i32::try_from(body.len()).is_ok() && write(&mut body, out).is_some();
    if !is_whole {
        out.truncate(start);
    }
    is_whole
}

/// The body without spare capacity, because it may be queued for long. `None` if it is too long for Core.
fn finished(body: BytesMut) -> Option<Bytes> {
    i32::try_from(body.len()).ok()?;
    Some(Vec::from(body).into_boxed_slice().into())
}

/// Reads the number of entries of a map; `None` if the remaining bytes cannot hold that many.
fn read_count(from: &mut &[u8]) -> Option<usize> {
    /// An empty key and a null.
    const LEAST: usize = 5;
    if read_array(from)? == [0] {
        return Some(0);
    }
    read_length(from).filter(|count| *count <= from.len() / LEAST)
}

fn read_length(from: &mut &[u8]) -> Option<usize> {
    usize::try_from(i32::from_be_bytes(read_array(from)?)).ok()
}

fn read_block<'a>(from: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = read_length(from)?;
    from.split_off(..length)
}

fn read_array<const N: usize>(from: &mut &[u8]) -> Option<[u8; N]> {
    let (bytes, rest) = from.split_first_chunk()?;
    *from = rest;
    Some(*bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What Artemis's own client sent (2.44.0).
    const MAP: &[u8] = b"\x01\0\0\0\x0b\
        \0\0\0\x02o\0\x00\
        \0\0\0\x02l\0\x07\0\0\0\0\0\0\0\x04\
        \0\0\0\x02i\0\x06\0\0\0\x03\
        \0\0\0\x04b\0s\0\x04\0\0\0\x02\x01\x02\
        \0\0\0\x04b\0y\0\x03\x01\
        \0\0\0\x02f\0\x08\x40\xa0\0\0\
        \0\0\0\x02d\0\x09\x40\x18\0\0\0\0\0\0\
        \0\0\0\x02s\0\x05\0\x02\
        \0\0\0\x02c\0\x0b\0x\
        \0\0\0\x04s\0t\0\x0a\0\0\0\x06s\0t\0r\0\
        \0\0\0\x02b\0\x02\x01";
    /// Recorded likewise.
    const STREAM: &[u8] = b"\x02\xff\x03\x01\x05\0\x02\x0b\0x\x06\0\0\0\x03\x07\0\0\0\0\0\0\0\x04\
        \x08\x40\xa0\0\0\x09\x40\x18\0\0\0\0\0\0\
        \x0a\x01\0\0\0\x03\0s\0t\0r\
        \x0a\x01\0\0\0\x14\0\x14a long enough string\
        \x0a\0\x04\0\0\0\x03\x01\x02\x03";

    fn encoded(write: impl FnOnce(&mut Encoder<'_>) -> bool) -> Option<BytesMut> {
        let mut out = BytesMut::from("before");
        let is_written = write(&mut Encoder::new(&mut out));
        let written = out.split_off("before".len());
        assert_eq!(out, "before");
        assert!(is_written || written.is_empty());
        is_written.then_some(written)
    }

    fn items<'a>(values: &[Value<'a>], out: &'a mut BytesMut) -> Items<'a> {
        let mut encoder = Encoder::new(out);
        values.iter().for_each(|value| encoder.value(value));
        Items {
            count: values.len(),
            encoded: out,
        }
    }

    #[test]
    fn a_recorded_core_map_round_trips_through_amqp() {
        let bytes = encoded(|out| core_to_map(MAP, out)).expect("a map");
        let Ok(Value::Map(map)) = Value::read(&bytes) else {
            panic!("{bytes:?}");
        };
        let entries: Vec<_> = map.iter().map(Result::unwrap).collect();
        let expected = [
            ("o", Value::Null),
            ("l", Value::Long(4)),
            ("i", Value::Int(3)),
            ("bs", Value::Binary(&[1, 2])),
            ("by", Value::Byte(1)),
            ("f", Value::Float(5.0)),
            ("d", Value::Double(6.0)),
            ("s", Value::Short(2)),
            ("c", Value::Char('x')),
            ("st", Value::String("str")),
            ("b", Value::Boolean(true)),
        ];
        assert_eq!(entries, expected.map(|(key, it)| (Value::String(key), it)));
        assert_eq!(map_to_core(&map).as_deref(), Some(MAP));
    }

    #[test]
    fn a_recorded_core_stream_round_trips_through_an_amqp_list() {
        let bytes = encoded(|out| core_to_list(STREAM, out)).expect("a stream");
        let Ok(Value::List(list)) = Value::read(&bytes) else {
            panic!("{bytes:?}");
        };
        let values: Vec<_> = list.iter().map(Result::unwrap).collect();
        let expected = [
            Value::Boolean(true),
            Value::Byte(1),
            Value::Short(2),
            Value::Char('x'),
            Value::Int(3),
            Value::Long(4),
            Value::Float(5.0),
            Value::Double(6.0),
            Value::String("str"),
            Value::String("a long enough string"),
            Value::Null,
            Value::Binary(&[1, 2, 3]),
        ];
        assert_eq!(values, expected);
        assert_eq!(list_to_core(&list).as_deref(), Some(STREAM));
    }

    #[test]
    fn a_type_that_java_lacks_becomes_the_nearest_one_or_is_refused() {
        let uuid = *b"\x12\x34\x56\x78\x9a\xbc\xde\xf0\x01\x02\x03\x04\x05\x06\x07\x08";
        let rows = [
            (Value::Ubyte(127), Some(Value::Byte(127))),
            (Value::Ubyte(128), Some(Value::Short(128))),
            (Value::Ushort(0x7fff), Some(Value::Short(0x7fff))),
            (Value::Ushort(0x8000), Some(Value::Int(0x8000))),
            (Value::Uint(5), Some(Value::Int(5))),
            (Value::Uint(u32::MAX), Some(Value::Long(0xffff_ffff))),
            (Value::Ulong(5), Some(Value::Long(5))),
            (Value::Ulong(u64::MAX), Some(Value::Long(-1))),
            (Value::Timestamp(-5), Some(Value::Long(-5))),
            (Value::Symbol("a"), Some(Value::String("a"))),
            (Value::Char('😀'), Some(Value::String("😀"))),
            (
                Value::Uuid(uuid),
                Some(Value::String("12345678-9abc-def0-0102-030405060708")),
            ),
            (Value::Decimal32([0; 4]), None),
            (Value::List(Items::default()), None),
            (Value::Map(Map::default()), None),
        ];
        for (value, expected) in rows {
            let mut encoded_value = BytesMut::new();
            let body = list_to_core(&items(&[value], &mut encoded_value));
            let list = body.and_then(|body| encoded(|out| core_to_list(&body, out)));
            let read = list.as_ref().map(|list| match Value::read(list) {
                Ok(Value::List(list)) => list.iter().next(),
                _ => None,
            });
            assert_eq!(read, expected.map(|it| Some(Ok(it))), "{value:?}");
            let entry = [Value::Symbol("key"), value];
            let body = map_to_core(&Map(items(&entry, &mut BytesMut::new())));
            assert_eq!(body.is_some(), expected.is_some(), "{value:?}");
        }
    }

    #[test]
    fn a_map_key_that_is_not_a_string_or_symbol_is_refused() {
        for key in [Value::Null, Value::Int(1), Value::Binary(b"a")] {
            let map = [key, Value::Null];
            assert_eq!(map_to_core(&Map(items(&map, &mut BytesMut::new()))), None);
        }
    }

    #[test]
    fn empty_maps_and_streams_stay_empty() {
        let empty_map = encoded(|out| core_to_map(&[0], out));
        assert_eq!(empty_map.as_deref(), Some(&[0xc1, 1, 0][..]));
        assert_eq!(map_to_core(&Map::default()).as_deref(), Some(&[0][..]));
        let empty_list = encoded(|out| core_to_list(&[], out));
        assert_eq!(empty_list.as_deref(), Some(&[0x45][..]));
        assert_eq!(list_to_core(&Items::default()).as_deref(), Some(&[][..]));
    }

    #[test]
    fn an_object_body_holds_the_serialized_bytes_after_their_length() {
        let body = object_to_core(b"\xac\xed\0\x05t\0\x01a").expect("short enough");
        assert_eq!(body[..], *b"\0\0\0\x08\xac\xed\0\x05t\0\x01a");
        assert_eq!(core_to_object(&body), Some(&body[4..]));
        assert_eq!(core_to_object(&[]), Some(NO_OBJECT));
        assert_eq!(core_to_object(&[0; 4]), Some(NO_OBJECT));
        for end in 1..body.len() {
            assert_eq!(core_to_object(&body[..end]), None);
        }
    }

    #[test]
    fn a_truncated_body_is_refused_and_appends_nothing() {
        for end in 0..MAP.len() {
            assert_eq!(encoded(|out| core_to_map(&MAP[..end], out)), None, "{end}");
        }
        // A stream has no count, so it may end after any value.
        let wholes = (0..=STREAM.len())
            .filter(|end| encoded(|out| core_to_list(&STREAM[..*end], out)).is_some());
        assert_eq!(wholes.count(), 13);
    }

    #[test]
    fn a_body_with_any_byte_changed_is_refused_or_gives_valid_amqp() {
        type Write = fn(&[u8], &mut Encoder<'_>) -> bool;
        let bodies: [(_, Write); 2] = [(MAP, core_to_map), (STREAM, core_to_list)];
        for (body, write) in bodies {
            for at in 0..body.len() {
                for byte in 0..=u8::MAX {
                    let mut body = body.to_vec();
                    body[at] = byte;
                    let written = encoded(|out| write(&body, out));
                    assert!(written.is_none_or(|it| Value::read(&it).is_ok()));
                }
            }
        }
    }

    #[test]
    fn a_count_or_length_beyond_the_body_is_refused() {
        for body in [
            &b"\x01\x7f\xff\xff\xff\0\0\0\0\0"[..],
            b"\x01\xff\xff\xff\xff\0\0\0\0\0",
            b"\x01\0\0\0\x01\x7f\xff\xff\xfe\0\0",
        ] {
            assert_eq!(encoded(|out| core_to_map(body, out)), None);
        }
        let bytes = b"\x04\x7f\xff\xff\xff\0";
        assert_eq!(encoded(|out| core_to_list(bytes, out)), None);
        let cut = Items {
            count: 2,
            encoded: &[0x40],
        };
        assert_eq!(list_to_core(&cut), None);
        assert_eq!(map_to_core(&Map(cut)), None);
    }
}
