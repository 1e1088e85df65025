// SPDX-License-Identifier: Apache-2.0
//! A differential test of our AMQP 1.0 codec against fe2o3-amqp-types. Both must decode 100,000 generated frames alike,
//! and also mutated frames that both accept. `amqp_codec/differences.rs` lists the exceptions.
//!
//! Each frame is encoded three times: by their codec, by ours, and by a third encoder that picks any valid encoding. A
//! failure names its seed. `HIND_AMQP_SEED=n` runs only that frame of each kind; `HIND_AMQP_FRAMES=n` runs that many of
//! each.

mod differences;
mod frames;
mod generator;
mod mutation;
mod ours;
mod spelling;
mod theirs;

use bytes::BytesMut;
use fe2o3_amqp_types::messaging::message::__private::Serializable;
use generator::Generator;
use hind_amqp::codec::{Encoder, Frame, FrameKind, Performative, Sections};
use hind_conformance::simulator::random::Random;
use serde_amqp::to_vec;
use spelling::Speller;
use theirs::{FieldValues, Kind, brief, code, tree};

#[test]
fn amqp_2_7_both_codecs_agree_on_performatives_for_all_seeds() {
    agree(Kind::Performative, 60_000);
}

#[test]
fn amqp_3_2_both_codecs_agree_on_messages_for_all_seeds() {
    agree(Kind::Message, 20_000);
}

#[test]
fn amqp_5_3_3_both_codecs_agree_on_logins_for_all_seeds() {
    agree(Kind::Sasl, 10_000);
}

#[test]
fn amqp_4_5_both_codecs_agree_on_requests_to_a_coordinator_for_all_seeds() {
    agree(Kind::Request, 10_000);
}

fn agree(kind: Kind, frames: u64) {
    let number = |name| std::env::var(name).ok()?.parse::<u64>().ok();
    let seeds = match number("HIND_AMQP_SEED") {
        Some(seed) => seed..seed + 1,
        None => 0..number("HIND_AMQP_FRAMES").unwrap_or(crate::seed_count(frames / 10, frames)),
    };
    for seed in seeds {
        let outcome = std::panic::catch_unwind(|| compare(kind, seed));
        assert!(
            outcome.is_ok(),
            "{kind:?}; replay: HIND_AMQP_SEED={seed} cargo test -p hind-conformance --test conformance amqp_codec::"
        );
    }
}

/// Generates one frame, encodes it with all three encoders, and decodes it with both codecs.
fn compare(kind: Kind, seed: u64) {
    let mut generator = Generator::new(Random::new(seed));
    let (values, written) = match kind {
        Kind::Performative => {
            let it = generator.performative();
            (vec![tree(&it)], generator.is_plain.then(|| to_vec(&it)))
        }
        Kind::Message => {
            let it = generator.message();
            let written = generator.is_plain.then(|| to_vec(&Serializable(&it)));
            (theirs::sections(&it), written)
        }
        Kind::Sasl | Kind::Request | Kind::Value => {
            let it = match kind {
                Kind::Sasl => generator.sasl(),
                _ => generator.request(),
            };
            (vec![it.clone()], generator.is_plain.then(|| to_vec(&it)))
        }
    };
    let is_plain = generator.is_plain;
    let mut random = generator.random;
    if let Some(written) = written {
        let written = written.expect("a frame that they can write");
        check("theirs", kind, &values, &written, true);
        let again = ours::rewritten(kind, &written).expect("what ours has read");
        check("ours", kind, &values, &again, true);
        let mut valued = BytesMut::new();
        let out = &mut Encoder::new(&mut valued);
        values.iter().for_each(|value| ours::write(value, out));
        check("ours, value by value,", kind, &values, &valued, true);
    }
    let random_spelling = random.fork();
    let spelled = Speller::new(random_spelling, is_plain).all(&values);
    check("the third voice", kind, &values, &spelled, is_plain);
    framed(kind, &spelled, &mut random);
    damaged(kind, spelled, &mut random, is_plain);
}

/// Checks that `bytes` decode to `values` with our codec and, if `ask_theirs`, with theirs.
fn check(writer: &str, kind: Kind, values: &FieldValues, bytes: &[u8], ask_theirs: bool) {
    let read = ours::read(kind, bytes);
    assert!(
        matches!(&read, Ok(read) if *read == brief(kind, values)),
        "ours misreads what {writer} wrote\nsaid {values:?}\nread {read:?}\nof {bytes:02x?}"
    );
    if !ask_theirs {
        return;
    }
    let read = theirs::read(kind, bytes);
    assert!(
        read.as_ref() == Some(values),
        "theirs misreads what {writer} wrote\nsaid {values:?}\nread {read:?}\nof {bytes:02x?}"
    );
    if kind == Kind::Message {
        let bare = Sections::read(bytes).expect("read before").bare;
        let is_bare = |section: &&_| code(section) >= Some(0x73);
        let meant: FieldValues = values.iter().filter(is_bare).cloned().collect();
        let read = theirs::read(kind, bare);
        assert_eq!(read, Some(meant), "the bare message in {bytes:02x?}");
    }
}

/// A frame gives back what was put in, and the payload behind a performative.
fn framed(kind: Kind, bytes: &[u8], random: &mut Random) {
    let (frame_kind, payload) = match kind {
        Kind::Performative => (FrameKind::Amqp, &b"\0Sp\xc0payload"[..random.index(11)]),
        Kind::Sasl => (FrameKind::Sasl, &b""[..]),
        _ => return,
    };
    let body = [bytes, payload].concat();
    let channel = random.number() as u16;
    let mut out = BytesMut::new();
    Frame::write(frame_kind, channel, &mut out, |out| {
        out.extend_from_slice(&body);
    });
    let frame = Frame {
        kind: frame_kind,
        channel,
        body: &body,
        length: out.len(),
    };
    assert_eq!(Frame::next(&out, out.len()), Ok(Some(frame)));
    if kind == Kind::Performative {
        let rest = Performative::read(&body).map(|(_, rest)| rest);
        assert_eq!(rest, Ok(payload), "what follows {bytes:02x?}");
    }
    let mut out = out.to_vec();
    mutation::mutate(&mut out, random);
    if let Ok(Some(frame)) = Frame::next(&out, 1 << 20) {
        assert!(frame.length <= out.len());
        let _ = ours::read(kind, frame.body);
    }
}

/// Checks that mutated bytes never make our codec panic, and that both codecs agree on what both accept.
fn damaged(kind: Kind, mut bytes: Vec<u8>, random: &mut Random, ask_theirs: bool) {
    mutation::mutate(&mut bytes, random);
    let again = ours::rewritten(kind, &bytes);
    let Ok(read) = ours::read(kind, &bytes) else {
        return;
    };
    let again = again.expect("what ours has read");
    let reread = ours::read(kind, &again);
    assert!(
        matches!(&reread, Ok(reread) if *reread == read),
        "ours writes something else than it has read\nread {read:?}\nthen {reread:?}\nof {bytes:02x?}"
    );
    if !ask_theirs || !mutation::is_sound(kind, &bytes) {
        return;
    }
    if let Some(theirs) = theirs::read(kind, &bytes) {
        let theirs = brief(kind, &theirs);
        assert!(
            theirs == read,
            "both take damaged bytes, and differ\nours {read:?}\ntheirs {theirs:?}\nof {bytes:02x?}"
        );
    }
}
