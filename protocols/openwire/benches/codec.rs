// SPDX-License-Identifier: Apache-2.0
//! What it costs to read a message from a client and to write one to it, in nanoseconds: the best of several rounds.
//!
//! `cargo bench -p hind-openwire` runs all; a word behind `--` picks those that contain it.
// A benchmark measures wall time and prints it.
#![allow(clippy::disallowed_methods, clippy::print_stdout)]

use std::hint::black_box;
use std::time::Instant;

use bytes::BytesMut;
use hind_openwire::codec::{
    Command, ConsumerId, Decoder, Destination, Encoder, Limits, Message, MessageAck,
    MessageDispatch, MessageId, MessageKind, ProducerId, Response, WireFormat,
};

/// Many short rounds, so that the best one ran without interruption.
const ROUNDS: usize = 400;
const BATCH: usize = 50;
const CONNECTION: &str = "ID:host-40521-1700000000000-1:1";
const LIMITS: Limits = Limits {
    buffered: 1 << 20,
    stream_from: 100 << 10,
    cache: 1 << 20,
};

fn main() {
    for (name, tight, cache_size) in [
        ("tight", true, 0),
        ("tight, cached", true, 1024),
        ("loose", false, 0),
    ] {
        let format = WireFormat {
            version: 12,
            tight,
            cache_size,
            ..WireFormat::INITIAL
        };
        let consumer_id = ConsumerId {
            connection_id: CONNECTION.into(),
            session_id: 1,
            value: 1,
        };
        for size in [100, 1024] {
            decode(
                &format!("Message of {size} bytes, {name}, read"),
                format,
                &message(size).into(),
            );
            let dispatch = MessageDispatch {
                consumer_id: consumer_id.clone(),
                destination: message(0).destination,
                message: Some(message(size)),
                ..MessageDispatch::default()
            };
            encode(
                &format!("MessageDispatch of {size} bytes, {name}, written"),
                format,
                &dispatch.into(),
            );
        }
        let Message {
            destination,
            message_id,
            ..
        } = message(0);
        let ack = MessageAck {
            consumer_id,
            destination,
            last_message_id: message_id,
            ..MessageAck::default()
        };
        decode(&format!("MessageAck, {name}, read"), format, &ack.into());
        encode(
            &format!("Response, {name}, written"),
            format,
            &Response::default().into(),
        );
    }
}

fn report(what: &str, mut batch: impl FnMut()) {
    let mut wanted = std::env::args()
        .skip(1)
        .filter(|argument| argument != "--bench");
    if wanted.next().is_some_and(|part| !what.contains(&part)) {
        return;
    }
    let rounds = (0..ROUNDS).map(|_| {
        let start = Instant::now();
        batch();
        start.elapsed().as_nanos() as f64 / BATCH as f64
    });
    println!(
        "{what:<64} {:>8.0} ns",
        rounds.fold(f64::INFINITY, f64::min)
    );
}

fn decode(what: &str, format: WireFormat, command: &Command) {
    let (mut encoder, mut read) = (Encoder::new(format), BytesMut::new());
    (0..BATCH).for_each(|_| encoder.encode(command, &mut read));
    let (mut decoder, mut input) = (Decoder::new(format), BytesMut::new());
    report(what, || {
        input.extend_from_slice(&read);
        while let Some(decoded) = decoder.decode(&mut input, LIMITS).expect("valid") {
            black_box(decoded);
        }
    });
}

fn encode(what: &str, format: WireFormat, command: &Command) {
    let (mut encoder, mut out) = (Encoder::new(format), BytesMut::new());
    report(what, || {
        out.clear();
        (0..BATCH).for_each(|_| encoder.encode(black_box(command), &mut out));
        black_box(&out);
    });
}

/// A message as the Java client sends it.
fn message(size: usize) -> Message {
    let producer_id = Some(ProducerId {
        connection_id: CONNECTION.into(),
        session_id: 1,
        value: 1,
    });
    Message {
        kind: MessageKind::Bytes,
        message_id: Some(MessageId {
            producer_id: producer_id.clone(),
            producer_sequence_id: 70_000,
            ..MessageId::default()
        }),
        producer_id,
        destination: Some(Destination {
            name: "orders.incoming".into(),
            ..Destination::default()
        }),
        persistent: true,
        priority: 4,
        timestamp: 1_795_307_555_978,
        content: Some(vec![b'x'; size].into()),
        ..Message::default()
    }
}
