// SPDX-License-Identifier: Apache-2.0
//! The order and pace of the frames on a link.

use bytes::{Bytes, BytesMut};
use hind_engine::journal::file::File;
use hind_engine::journal::{Level, Position};
use hind_ha::peer::codec::{Malformed, encode};
use hind_ha::peer::transport::Receiver;
use hind_ha::peer::{FileMessage, Message};
use hind_model::id::PageId;
use hind_model::time::Instant;

use crate::line::{Line, STEP};

/// A line on which both ends have announced this level.
fn announced(level: Level, bytes_per_second: u64, latency: u64) -> Line {
    let mut line = Line::new(bytes_per_second, latency);
    for side in 0..2 {
        line.sender(side).push(&Message::Level(level));
    }
    while line.step()[1].is_empty() {}
    line
}

fn records(length: u64) -> Message {
    Message::Records(vec![(0..length).map(|at| (at % 251) as u8).collect()])
}

fn beat(nonce: u64) -> Message {
    let lease = false;
    Message::Beat { nonce, lease }
}

/// Sends one frame of `length` bytes, and a heartbeat every 250 ms until it has arrived. Returns the time that the frame and the
/// slowest heartbeat have taken, in ms.
fn transfer(line: &mut Line, length: u64) -> (u64, u64) {
    let frame = records(length);
    line.sender(0).push(&frame);
    let (mut now, mut slowest) = (0, 0);
    loop {
        if now % 250 == 0 {
            line.sender(0).push(&beat(now));
        }
        now += STEP;
        let [_, arrived] = line.step();
        for message in &arrived {
            if let Message::Beat { nonce, .. } = message {
                slowest = slowest.max(now.saturating_sub(*nonce));
            }
        }
        if arrived.contains(&frame) {
            return (now, slowest);
        }
    }
}

#[test]
fn t2_bulk_data_fills_the_line_and_delays_a_heartbeat_by_less_than_a_second() {
    for rate in [16_000, 125_000, 1_250_000] {
        for latency in [0, 20, 120] {
            let mut line = announced(Level::SIXTH, rate, latency);
            let (took, slowest) = transfer(&mut line, 20 * rate);
            assert!(took < 22_000, "{rate} B/s, {latency} ms: {took}");
            assert!(slowest < 900, "{rate} B/s, {latency} ms: {slowest}");
        }
    }
}

#[test]
fn t2_the_window_follows_a_line_that_becomes_slower_or_faster() {
    let mut line = announced(Level::SIXTH, 1_000_000, 10);
    transfer(&mut line, 3_000_000);
    line.bytes_per_second = 50_000;
    transfer(&mut line, 1_000_000);
    assert!(transfer(&mut line, 1_000_000).1 < 900);
    line.bytes_per_second = 1_000_000;
    assert!(transfer(&mut line, 3_000_000).0 < 3_300);
}

/// The order in which these messages arrive, if they are queued together.
fn order(level: Level, messages: &[Message]) -> Vec<usize> {
    let mut line = announced(level, 1_000_000, 0);
    messages.iter().for_each(|it| line.sender(0).push(it));
    let arrived = (0..100).flat_map(|_| line.step()[1].clone());
    let index = |message| messages.iter().position(|it| *it == message);
    arrived.map(|it| index(it).expect("it was sent")).collect()
}

#[test]
fn t3_a_piece_and_the_count_in_overtake_only_data() {
    let file = |message| Message::File(File::Page(PageId(1)), message);
    let (offset, bytes) = (0, Bytes::from("piece"));
    let piece = file(FileMessage::Piece { offset, bytes });
    let counted_in = Message::CountedIn { epoch: 1 };
    let data = [records(50_000), file(FileMessage::Seal)];
    let mut messages = [&data[..], &[piece, counted_in, beat(1)]].concat();
    assert_eq!(order(Level::SIXTH, &messages), [3, 4, 2, 0, 1]);
    assert_eq!(order(Level::FIFTH, &messages), [4, 0, 1, 2, 3]);
    messages[1] = Message::JoinAt { first: Position(1) };
    assert_eq!(order(Level::SIXTH, &messages), [4, 0, 1, 2, 3]);
}

#[test]
fn a_peer_below_level_6_gets_whole_frames_and_no_reports() {
    let mut line = announced(Level::FIFTH, 1_000_000, 0);
    let before = line.carried;
    line.sender(0).push(&records(100_000));
    while line.step()[1].is_empty() {}
    line.sender(1).push(&Message::Counted);
    assert_eq!(line.step()[0], [Message::Counted]);
    assert_eq!(line.carried - before, 100_005 + 5);
}

#[test]
fn a_closed_link_sends_what_is_queued_without_waiting_for_reports() {
    let mut line = announced(Level::SIXTH, 1_000_000, 0);
    let (sender, mut input) = (line.sender(0), BytesMut::new());
    let messages = [records(100_000), Message::Leave];
    messages.iter().for_each(|it| sender.push(it));
    while sender.pop(Instant::default(), &mut |it| input.extend(it)) {}
    assert!(input.len() < 20_000);
    sender.close();
    while sender.pop(Instant::default(), &mut |it| input.extend(it)) {}
    let mut receiver = Receiver::default();
    for message in messages {
        assert_eq!(receiver.decode(&mut input), Ok(Some(message)));
    }
}

#[test]
fn a_part_of_a_part_or_of_two_frames_and_a_short_report_are_malformed() {
    let part = |bytes: &[u8]| [&[bytes.len() as u8 + 1, 0, 0, 0, 43], bytes].concat();
    let mut leave = Vec::new();
    encode(&Message::Leave, &mut leave);
    let leave = leave.concat();
    let decode = |bytes: Vec<u8>| Receiver::default().decode(&mut bytes[..].into());
    assert_eq!(decode(part(&leave)), Ok(Some(Message::Leave)));
    assert_eq!(decode(part(&part(&leave))), Err(Malformed));
    assert_eq!(decode(part(&leave.repeat(2))), Err(Malformed));
    assert_eq!(decode(vec![2, 0, 0, 0, 44, 1]), Err(Malformed));
}
