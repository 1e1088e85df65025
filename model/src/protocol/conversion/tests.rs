// SPDX-License-Identifier: Apache-2.0
//! Conversions, driven through a [`Download`] as a protocol and the engine drive them.

use std::io::Write;

use flate2::Compression;
use flate2::write::ZlibEncoder;

use super::*;
use crate::command::Command;
use crate::id::{ConsumerId, DeliveryId, DownloadId};
use crate::message::PropertiesBuilder;
use crate::protocol::{CoreText, Download};

struct Received {
    message: Arc<Message>,
    body: Vec<u8>,
    failure: Option<InflationFailure>,
}

fn deflated(body: &[u8]) -> Vec<u8> {
    let mut encoder = ZlibEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(body).expect("a vector takes it");
    encoder.finish().expect("a vector takes it")
}

fn core_text(text: &str) -> Vec<u8> {
    let units: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    [&[1], &(units.len() as u32).to_be_bytes()[..], &units].concat()
}

/// Delivers a compressed text message: from memory, or from a file in windows of the given size.
fn receive(stored: &[u8], declared: i64, window: Option<usize>) -> Received {
    let (id, size) = (LargeId(1), stored.len() as u64);
    let body = match window {
        Some(_) => Body::Large(LargeBody { id, size }),
        None => Bytes::copy_from_slice(stored).into(),
    };
    let mut message = Message::new("q".into(), Kind::Text, body);
    let mut properties = PropertiesBuilder::default();
    properties.push(COMPRESSED, Value::Boolean(true));
    properties.push(LARGE_SIZE, Value::Long(declared));
    message.properties = properties.finish();
    let delivery = Delivery {
        consumer: ConsumerId(1),
        delivery: DeliveryId(1),
        packet: None,
        message: message.into(),
        attempts: 0,
    };
    let (mut commands, text) = (Vec::new(), Box::new(CoreText::default()));
    let mut download = Download::converting(DownloadId(1), delivery, Some(text), &mut commands);
    let (mut body, mut failure, mut file) = (Vec::new(), None, None);
    while !commands.is_empty() {
        let Command::Download(_, command) = commands.remove(0) else {
            panic!("a download sends only its own commands");
        };
        let read = match command {
            DownloadCommand::Open(_) => {
                let chunks = stored.chunks(window.expect("a file"));
                assert!(file.replace(chunks).is_none(), "opened twice");
                continue;
            }
            DownloadCommand::Close => {
                file = None;
                continue;
            }
            DownloadCommand::NotInflated { why, .. } => {
                failure = Some(why);
                continue;
            }
            DownloadCommand::Next => file.as_mut().and_then(Iterator::next).expect("a window"),
            DownloadCommand::Resume => &[],
        };
        if let Some(part) = download.convert(Bytes::copy_from_slice(read), &mut commands) {
            assert!(part.len() <= 2 * STEP);
            download.pass(&part, &mut commands);
            body.extend_from_slice(&part);
        }
    }
    assert!(download.is_over() && file.is_none());
    let message = download.converted().message.clone();
    assert_eq!(message.body.len(), body.len() as u64);
    Received {
        message,
        body,
        failure,
    }
}

#[test]
fn a_compressed_text_arrives_as_utf_8_from_memory_and_from_a_file() {
    for text in [String::new(), "grün 𝄞 ".repeat(20_000)] {
        let stored = deflated(&core_text(&text));
        let with_trailer = [&stored[..], &[7; 300]].concat();
        for (stored, window) in [
            (&stored, None),
            (&stored, Some(7)),
            (&with_trailer, Some(99)),
        ] {
            let received = receive(stored, 0, window);
            assert!(received.body == text.as_bytes(), "{window:?}");
            assert_eq!(
                (received.message.kind, received.failure),
                (Kind::Text, None)
            );
            assert_eq!(received.message.properties.get(COMPRESSED), None);
            assert!(!received.message.is_null_text());
        }
    }
}

#[test]
fn a_compressed_null_text_stays_null() {
    assert!(receive(&deflated(&[0]), 1, None).message.is_null_text());
}

#[test]
fn a_compressed_body_that_is_no_text_arrives_inflated_as_bytes() {
    let received = receive(&deflated(b"no text"), 7, Some(5));
    assert_eq!(
        (received.message.kind, received.failure),
        (Kind::Bytes, None)
    );
    assert_eq!(received.body, b"no text");
}

#[test]
fn a_damaged_stream_arrives_as_it_is_stored_and_is_reported() {
    let text = "grün and blue";
    let whole = deflated(&core_text(text));
    let cut = (1..whole.len()).map(|end| whole[..end].to_vec());
    let changed = (1..whole.len()).map(|at| {
        let mut stored = whole.clone();
        stored[at] ^= 0x01;
        stored
    });
    for stored in cut.chain(changed) {
        for window in [None, Some(16)] {
            let received = receive(&stored, 0, window);
            // A bit that only pads a byte changes nothing.
            if received.body != text.as_bytes() {
                assert!(matches!(
                    received.failure,
                    Some(InflationFailure::Corrupt(_))
                ));
                assert_eq!(
                    (received.message.kind, &received.body),
                    (Kind::Bytes, &stored)
                );
                assert!(received.message.properties.get(COMPRESSED).is_some());
            }
        }
    }
}

#[test]
fn the_report_of_a_damaged_stream_names_the_cause() {
    let whole = deflated(&core_text("text"));
    let mut bad_checksum = whole.clone();
    *bad_checksum.last_mut().expect("a checksum") ^= 1;
    let offset = whole.len() as u64;
    for (stored, cause) in [
        (&whole[..whole.len() - 1], ZlibError::Truncated),
        (&bad_checksum[..], ZlibError::Invalid { offset }),
    ] {
        let failure = receive(stored, 0, None).failure;
        assert_eq!(failure, Some(InflationFailure::Corrupt(cause)));
    }
}

#[test]
fn a_body_above_the_limit_arrives_as_it_is_stored_and_is_reported() {
    let stored = deflated(&core_text("text"));
    let received = receive(&stored, INFLATED_MAX.cast_signed() + 1, Some(4));
    assert_eq!(received.failure, Some(InflationFailure::TooLong));
    assert_eq!(received.body, stored);
}

#[test]
fn inflation_stops_at_the_limit_whatever_length_was_declared() {
    let mut reader = Reader::new(&Bytes::from(deflated(&[0; 3 * STEP])).into(), true);
    reader.inflated_max = 2 * STEP as u64;
    let steps: Vec<_> = (0..3).map(|_| reader.step(Bytes::new())).collect();
    let lengths: Vec<_> = steps.into_iter().map(|it| it.map(|it| it.len())).collect();
    assert_eq!(
        lengths,
        [Ok(STEP), Ok(STEP), Err(InflationFailure::TooLong)]
    );
}
