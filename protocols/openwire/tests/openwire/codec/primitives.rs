// SPDX-License-Identifier: Apache-2.0
//! Primitive maps and modified UTF-8.

use bytes::BytesMut;
use hind_model::random::Random;
use hind_openwire::codec::primitive::{DEPTH_MAX, List, Map, MapWriter, Value, tag};
use hind_openwire::codec::{Malformed, modified_utf8};

fn every_type() -> Vec<Value<'static>> {
    vec![
        Value::Null,
        Value::Bool(true),
        Value::Byte(-1),
        Value::Char(0xd800),
        Value::Short(-2),
        Value::Int(-3),
        Value::Long(-4),
        Value::Double(0.5),
        Value::Float(1.5),
        Value::Text("nul\0 😀".into()),
        Value::Bytes(b"abc"),
        Value::Map(Map::parse(b"\0\0\0\x01\0\x01k\x01\x01").expect("a map")),
        Value::List(List::parse(b"\0\0\0\x02\0\x02\x07").expect("a list")),
    ]
}

fn map_of(values: &[Value<'_>]) -> BytesMut {
    let mut bytes = BytesMut::new();
    let mut writer = MapWriter::new(&mut bytes);
    values.iter().for_each(|value| writer.put("näme", value));
    bytes
}

#[test]
fn a_map_returns_every_type_and_is_refused_when_cut_anywhere() {
    let bytes = map_of(&every_type());
    let values: Vec<_> = Map::parse(&bytes)
        .expect("valid")
        .iter()
        .map(|(_, value)| value)
        .collect();
    assert_eq!(values, every_type());
    for end in 0..bytes.len() {
        assert_eq!(Map::parse(&bytes[..end]), Err(Malformed::Truncated));
    }
}

#[test]
fn a_mutated_map_that_parses_yields_all_its_entries() {
    let mut random = Random::new(1);
    for _ in 0..2_000 {
        let mut bytes = map_of(&every_type());
        let at = random.number() as usize % bytes.len();
        bytes[at] = random.number() as u8;
        if let Ok(map) = Map::parse(&bytes) {
            assert_eq!(map.iter().count(), map.len());
        }
    }
}

#[test]
fn lists_nest_only_up_to_the_limit() {
    let nested = |depth: usize| [b"\x0c\0\0\0\x01".repeat(depth), vec![tag::NULL]].concat();
    assert!(Value::read(&mut &nested(DEPTH_MAX)[..]).is_ok());
    assert_eq!(
        Value::read(&mut &nested(100_000)[..]),
        Err(Malformed::TooDeep(DEPTH_MAX))
    );
}

#[test]
fn a_string_becomes_a_big_string_at_the_same_length_as_in_java() {
    for (text, expected) in [
        ("€".repeat(8_190), tag::STRING),
        ("a".repeat(8_191), tag::BIG_STRING),
        ("😀".repeat(4_096), tag::BIG_STRING),
    ] {
        let (value, mut bytes) = (Value::Text(text.into()), BytesMut::new());
        value.write(&mut bytes);
        assert_eq!(
            (bytes[0], Value::read(&mut &bytes[..])),
            (expected, Ok(value))
        );
    }
}

#[test]
fn modified_utf8_splits_pairs_and_tolerates_what_java_does_not_write() {
    let (text, java) = ("a\0é😀", b"a\xc0\x80\xc3\xa9\xed\xa0\xbd\xed\xb8\x80");
    let mut bytes = BytesMut::new();
    modified_utf8::encode(text, &mut bytes);
    assert_eq!(
        (&bytes[..], modified_utf8::encoded_len(text)),
        (&java[..], java.len())
    );
    let rows: [(&[u8], &str); 4] = [
        (java, text),
        (text.as_bytes(), text),
        (b"\xed\xa0\xbda", "\u{fffd}a"),
        (b"\xffa\xe2\x82", "\u{fffd}a\u{fffd}"),
    ];
    for (bytes, expected) in rows {
        assert_eq!(modified_utf8::decode(bytes), expected);
    }
}
