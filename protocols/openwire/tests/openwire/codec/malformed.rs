// SPDX-License-Identifier: Apache-2.0
//! Input that breaks a rule or a limit is refused, as early as possible.

use bytes::BytesMut;
use hind_openwire::codec::{
    Command, ConnectionError, Decoded, Decoder, Destination, Encoder, Limits, Malformed, Message,
    Object, ProducerInfo, StackTraceElement, Throwable, WireFormat,
};

use super::{STREAMING, WHOLE, decode_all, encode_all};

const LOOSE: WireFormat = WireFormat {
    version: 12,
    stack_traces: true,
    ..WireFormat::INITIAL
};
const CACHED: WireFormat = WireFormat {
    cache_size: 4,
    ..LOOSE
};
const TIGHT: WireFormat = WireFormat {
    tight: true,
    ..LOOSE
};
const NO_PREFIX: WireFormat = WireFormat {
    size_prefix: false,
    ..LOOSE
};

fn refusal(format: WireFormat, limits: Limits, bytes: &[u8]) -> Malformed {
    decode_all(format, limits, [bytes]).expect_err("malformed input")
}

fn sized(body: &[u8]) -> Vec<u8> {
    [&(body.len() as u32).to_be_bytes(), body].concat()
}

#[test]
fn each_broken_rule_has_its_error() {
    let rows: [(WireFormat, &[u8], Malformed); 13] = [
        (LOOSE, b"", Malformed::Length(0)),
        (LOOSE, b"\xee", Malformed::Type(0xee)),
        (LOOSE, b"\x01ActiveXY\0\0\0\x01\0", Malformed::Magic),
        (
            LOOSE,
            b"\x01ActiveMQ\0\0\0\x01\x01\x7f\xff\xff\xff",
            Malformed::Truncated,
        ),
        (
            LOOSE,
            b"\x01ActiveMQ\0\0\0\x01\x01\xff\xff\xff\xff",
            Malformed::Length(-1),
        ),
        (LOOSE, b"\x04\0\0\0\0\0\0", Malformed::Null),
        (
            LOOSE,
            b"\x04\0\0\0\0\0\x01\x78\x01\0\0",
            Malformed::Type(120),
        ),
        (CACHED, b"\x04\0\0\0\0\0\0\0\x01", Malformed::CacheIndex(1)),
        (
            CACHED,
            b"\x04\0\0\0\0\0\0\xff\xff",
            Malformed::CacheIndex(-1),
        ),
        (
            CACHED,
            b"\x0c\0\0\0\0\0\x01\0\x04\x01\x78\x01\0\0",
            Malformed::CacheIndex(4),
        ),
        // A message as an entry of the cache.
        (
            CACHED,
            b"\x0c\0\0\0\0\0\x01\0\0\x01\x17",
            Malformed::Type(23),
        ),
        (TIGHT, b"\x0a\0\0\0\0\0", Malformed::Truncated),
        (
            TIGHT,
            b"\x20\x01\x06\0\0\0\0\0\0\0\0\x17",
            Malformed::EmbeddedFrame,
        ),
    ];
    for (format, body, expected) in rows {
        assert_eq!(refusal(format, WHOLE, &sized(body)), expected, "{body:?}");
    }
}

#[test]
fn a_declared_length_beyond_the_limit_is_refused_before_its_data_arrives() {
    let rows: [(WireFormat, Limits, &[u8]); 4] = [
        (LOOSE, STREAMING, b"\x7f\xff\xff\xff\x03"),
        (LOOSE, WHOLE, b"\x7f\xff\xff\xff\x18"),
        (
            NO_PREFIX,
            STREAMING,
            b"\x01ActiveMQ\0\0\0\x01\x01\x7f\xff\xff\xff",
        ),
        // The size leaves 2 GiB for a message without content.
        (
            LOOSE,
            STREAMING,
            &[b"\x7f\xff\xff\xff\x18", &[0_u8; 64][..]].concat(),
        ),
    ];
    for (format, limits, bytes) in rows {
        let error = refusal(format, limits, bytes);
        assert!(
            matches!(error, Malformed::FrameTooLong { .. }),
            "{bytes:?}: {error}"
        );
    }
}

#[test]
fn content_of_any_length_is_passed_on_as_it_arrives() {
    for format in [LOOSE, TIGHT, NO_PREFIX] {
        let (mut decoder, mut input) = (Decoder::new(format), BytesMut::new());
        Encoder::new(format).encode_around(&Message::default(), Encoder::CONTENT_MAX, &mut input);
        let start = decoder.decode(&mut input, STREAMING);
        let content_length = Encoder::CONTENT_MAX as usize;
        assert_eq!(
            start,
            Ok(Some(Decoded::MessageStart {
                message: Message::default(),
                content_length
            }))
        );
        input.extend_from_slice(b"part");
        assert_eq!(
            decoder.decode(&mut input, STREAMING),
            Ok(Some(Decoded::Content("part".into())))
        );
        assert_eq!(decoder.decode(&mut input, STREAMING), Ok(None));
    }
}

#[test]
fn content_that_is_longer_than_its_frame_is_refused() {
    let mut bytes = BytesMut::new();
    Encoder::new(LOOSE).encode_around(&Message::default(), 5000, &mut bytes);
    bytes[..4].copy_from_slice(&1000_u32.to_be_bytes());
    assert_eq!(refusal(LOOSE, STREAMING, &bytes), Malformed::Truncated);
}

#[test]
fn deep_nesting_and_long_traces_are_refused() {
    let nested = (0..9).fold(Message::default(), |inner, _| Message {
        data_structure: Some(Object::Command(Box::new(inner.into()))),
        ..Message::default()
    });
    let error = |links: usize, calls: usize| {
        let stack_trace = vec![StackTraceElement::default(); calls];
        let link = |cause: Option<Throwable>, _| {
            Some(Throwable {
                stack_trace: stack_trace.clone(),
                cause: cause.map(Box::new),
                ..Throwable::default()
            })
        };
        Command::from(ConnectionError {
            exception: (0..links).fold(None, link),
            ..ConnectionError::default()
        })
    };
    for (command, expected) in [
        (nested.into(), Malformed::TooDeep(8)),
        (error(65, 0), Malformed::TooDeep(64)),
        (error(2, 20_000), Malformed::TooManyElements(32_768)),
    ] {
        assert_eq!(
            refusal(LOOSE, WHOLE, &encode_all(LOOSE, &[command])),
            expected
        );
    }
}

#[test]
fn the_cache_is_limited_by_what_it_holds_and_not_by_what_passed_through_it() {
    let producers: Vec<Command> = (0..100)
        .map(|number| {
            let destination = Destination {
                name: format!("{number:400}").into(),
                ..Destination::default()
            };
            ProducerInfo {
                destination: Some(destination),
                ..ProducerInfo::default()
            }
            .into()
        })
        .collect();
    let limits = Limits {
        cache: 4096,
        ..WHOLE
    };
    assert_eq!(
        decode_all(CACHED, limits, [&encode_all(CACHED, &producers)[..]]).as_ref(),
        Ok(&producers)
    );
    let large = WireFormat {
        cache_size: 1024,
        ..CACHED
    };
    assert_eq!(
        refusal(large, limits, &encode_all(large, &producers)),
        Malformed::CacheFull(4096)
    );
}
