// SPDX-License-Identifier: Apache-2.0
//! Tests of the conversion of map and stream bodies.

use hind_model::random::Random;

use super::*;

/// A stream that Artemis's Core client sent.
const CORE_STREAM: &[u8] = b"\x02\x01\x03\x01\x05\0\x02\x0b\0x\x06\0\0\0\x03\x07\0\0\0\0\0\0\0\x04\
    \x08\x40\xa0\0\0\x09\x40\x18\0\0\0\0\0\0\
    \x0a\x01\0\0\0\x03\0s\0t\0r\
    \x0a\x01\0\0\0\x14\0\x14a long enough string\
    \x0a\0\x04\0\0\0\x03\x01\x02\x03";
const STREAM: &[u8] = b"\x01\x01\x02\x01\x04\0\x02\x03\0x\x05\0\0\0\x03\x06\0\0\0\0\0\0\0\x04\
    \x08\x40\xa0\0\0\x07\x40\x18\0\0\0\0\0\0\
    \x09\0\x03str\
    \x09\0\x14a long enough string\
    \0\x0a\0\0\0\x03\x01\x02\x03";
const CORE_MAP: &[u8] = b"\x01\0\0\0\x03\
    \0\0\0\x02o\0\x00\
    \0\0\0\x02b\0\x04\0\0\0\x02\x01\x02\
    \0\0\0\x02s\0\x0a\0\0\0\x04\x34\xd8\x1e\xdd";
const MAP: &[u8] =
    b"\0\0\0\x03\0\x01o\0\0\x01b\x0a\0\0\0\x02\x01\x02\0\x01s\x09\0\x06\xed\xa0\xb4\xed\xb4\x9e";
const BODIES: [(Kind, &[u8], &[u8]); 4] = [
    (Kind::Stream, STREAM, CORE_STREAM),
    (Kind::Map, MAP, CORE_MAP),
    (Kind::Map, b"\0\0\0\0", b"\0"),
    (Kind::Stream, b"", b""),
];

fn to_openwire(kind: Kind) -> Compound {
    Compound::to_openwire(kind, Charset::Modified)
}

/// Runs both passes over a body in parts of `size` bytes.
fn in_parts(mut compound: Compound, body: &[u8], size: usize) -> Option<Bytes> {
    let is_valid = body.chunks(size).all(|part| compound.measure(part));
    let measured = is_valid.then(|| compound.rewind())??;
    let parts = body.chunks(size).map(Bytes::copy_from_slice);
    let converted: Vec<_> = parts.map(|part| compound.convert(part)).collect();
    assert_eq!(converted.concat().len() as u64, measured.length);
    Some(converted.concat().into())
}

#[test]
fn every_type_converts_in_both_directions_wherever_the_body_is_cut() {
    for (kind, openwire, core) in BODIES {
        for size in 1..=core.len().max(1) {
            let stored = in_parts(Compound::to_core(kind), openwire, size);
            assert_eq!(stored.as_deref(), Some(core));
            let delivered = in_parts(to_openwire(kind), core, size);
            assert_eq!(delivered.as_deref(), Some(openwire));
        }
    }
}

#[test]
fn a_java_client_gets_the_texts_of_a_map_in_utf_8_and_those_of_a_stream_modified() {
    let map = Compound::to_openwire(Kind::Map, Charset::Utf8).whole(CORE_MAP);
    assert!(map.is_ok_and(|map| map.ends_with(b"\x09\0\x04\xf0\x9d\x84\x9e")));
    let nul = Compound::to_openwire(Kind::Stream, Charset::Utf8).whole(b"\x0a\x01\0\0\0\x01\0\0");
    assert_eq!(nul.as_deref(), Ok(&b"\x09\0\x02\xc0\x80"[..]));
}

#[test]
fn long_values_are_stored_as_core_encodes_them_and_come_back_unchanged() {
    let (long, bytes) = ("ü𝄞a\0".repeat(LONG / 7), vec![7; LONG + 1]);
    let (longest_short, longest_key) = ("a".repeat(LONG), "k".repeat(LONG - 1));
    let values = [
        Value::Text(long.as_str()),
        Value::Bytes(&bytes),
        Value::Text(longest_short.as_str()),
        Value::Text(&long[8..]),
        Value::Int(7),
    ];
    for kind in [Kind::Map, Kind::Stream] {
        let (mut openwire, mut core) = (BytesMut::new(), BytesMut::new());
        if kind == Kind::Map {
            openwire.put_i32(5);
            core.put_slice(&[1, 0, 0, 0, 5]);
        }
        for value in &values {
            if kind == Kind::Map {
                assert!(value::put_key(&longest_key, &mut openwire));
                core::put_simple(&longest_key, &mut core);
            }
            Charset::Modified.put(value, &mut openwire);
            Compound::to_core(kind).put_core(value, &mut core);
        }
        let (openwire, core) = (openwire.freeze(), core.freeze());
        assert!(Compound::to_core(kind).whole(&openwire) == Ok(core.clone()));
        assert!(to_openwire(kind).whole(&core) == Ok(openwire.clone()));
        for size in [4099, LONG] {
            assert!(in_parts(Compound::to_core(kind), &openwire, size) == Some(core.clone()));
            assert!(in_parts(to_openwire(kind), &core, size) == Some(openwire.clone()));
        }
    }
}

#[test]
fn nested_cut_and_unknown_values_are_refused() {
    for (content, why) in [
        (
            &b"\0\0\0\x01\0\x01a\x0b\0\0\0\0"[..],
            InvalidMessage::Nested,
        ),
        (b"\0\0\0\x01\0\x01a\x0e", InvalidMessage::Value),
        (b"\0\0\0\x01\0\x01a\x0a\xff\0\0\0", InvalidMessage::Value),
        (
            b"\0\0\0\x01\0\x01a\x0d\x7f\0\0\0",
            InvalidMessage::Truncated,
        ),
        (b"\x7f\xff\xff\xff\0\x01a\0", InvalidMessage::Truncated),
        (b"\0\0", InvalidMessage::Truncated),
    ] {
        assert_eq!(Compound::to_core(Kind::Map).whole(content), Err(why));
    }
}

#[test]
fn a_changed_body_converts_in_parts_as_in_memory_and_what_is_stored_can_be_delivered() {
    let mut random = Random::new(34);
    let mut below = |limit: usize| random.number() as usize % limit;
    for (kind, openwire, core) in BODIES[..2].repeat(1000) {
        let (mut openwire, mut core) = (openwire.to_vec(), core.to_vec());
        for body in [&mut openwire, &mut core] {
            let at = below(body.len());
            body[at] = [below(15), below(256)][below(2)] as u8;
            body.truncate(body.len() - below(2) * below(at + 1));
        }
        let size = 1 + below(9);
        let stored = Compound::to_core(kind).whole(&openwire).ok();
        assert_eq!(in_parts(Compound::to_core(kind), &openwire, size), stored);
        assert!(stored.is_none_or(|stored| to_openwire(kind).whole(&stored).is_ok()));
        let delivered = to_openwire(kind).whole(&core).ok();
        assert_eq!(in_parts(to_openwire(kind), &core, size), delivered);
    }
}
