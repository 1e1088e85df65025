// SPDX-License-Identifier: Apache-2.0
//! Seeded random sessions: recorded client frames are mixed, mutated and dropped, while the engine replies in any order,
//! refuses and blocks. The connection never panics, sends only whole frames, and issues no command after it has closed.
//!
//! A failure prints its seed; `HIND_CORE_SEED=n` runs that case alone.

use std::panic::{AssertUnwindSafe, catch_unwind};

use bytes::Bytes;
use hind_model::command::{
    Command, ConsumerCommand, DownloadCommand, SessionCommand, TransactionCommand, UploadCommand,
};
use hind_model::event::{Block, Event, Refusal};
use hind_model::id::{LargeId, Ticket};
use hind_model::message::{Kind, LargeBody, Message};
use hind_model::protocol::Connection as _;
use hind_test_driver::fuzz::Random;

use crate::driver::{Driver, text};
use crate::fuzz::mutate;
use crate::recordings::{Recording, all};

const CASES: u64 = 400;
/// Things that happen in one storm.
const STEPS: usize = 150;

/// Tickets of a command, and events that it brings about by itself.
fn consequences(command: Command, tickets: &mut Vec<Ticket>, events: &mut Vec<Event>) {
    match command {
        Command::Session(_, SessionCommand::Stop(ticket) | SessionCommand::Close(ticket)) => {
            tickets.extend(ticket);
        }
        Command::Session(_, SessionCommand::Metadata(metadata)) => tickets.extend(metadata.ticket),
        Command::Session(_, SessionCommand::Room { ticket, .. }) => tickets.push(ticket),
        Command::Send(_, send) => tickets.extend(send.ticket),
        Command::Upload(id, UploadCommand::Append(part)) => {
            events.push(Event::Uploaded(id, part.len() as u64));
        }
        Command::Upload(_, UploadCommand::End { ticket, .. }) => tickets.push(ticket),
        Command::Download(id, DownloadCommand::Next) => {
            events.push(Event::Window(id, Bytes::from(vec![b'x'; 100_000])));
        }
        Command::Consumer(_, command) => match command {
            ConsumerCommand::Open(open) => tickets.push(open.ticket),
            ConsumerCommand::Flush(ticket) => tickets.push(ticket),
            ConsumerCommand::Settle(settle) => tickets.extend(settle.ticket),
            ConsumerCommand::Close(ticket) => tickets.extend(ticket),
            _ => {}
        },
        Command::Transaction(
            _,
            TransactionCommand::Commit(ticket) | TransactionCommand::Rollback(ticket),
        ) => tickets.extend(ticket),
        Command::Xa(_, _, ticket) | Command::Resource(_, _, ticket) => tickets.push(ticket),
        _ => {}
    }
}

fn large(kind: Kind) -> Message {
    let body = LargeBody {
        id: LargeId(1),
        size: 250_000,
    };
    Message::new("q".into(), kind, body)
}

/// An unsolicited event from the engine, or a broken socket.
fn random_event(random: &mut Random, driver: &mut Driver) {
    match random.below(8) {
        0 => driver.notify(Event::Blocked(Block::DiskFull)),
        1 => driver.notify(Event::Unblocked),
        2 => _ = driver.deliver(large(Kind::Bytes)),
        3 => _ = driver.deliver(large(Kind::Text)),
        4 => {
            if driver.breaks() {
                driver.comes_back();
            }
        }
        _ => _ = driver.deliver(text("some text")),
    }
}

fn storm(recordings: &[Recording], seed: u64) {
    let mut random = Random::new(seed);
    let recording = &recordings[random.below(recordings.len())];
    let client_frames = || recording.frames.iter().filter(|frame| frame.from_client);
    let mut frames = client_frames().cycle();
    let mut driver = Driver::new();
    driver.version = recording.version;
    driver.sends(b"ARTEMIS");
    let (mut tickets, mut events) = (Vec::new(), Vec::new());
    for _ in 0..STEPS {
        match random.below(12) {
            0 => random_event(&mut random, &mut driver),
            1 if random.below(8) == 0 => {
                let Some(frame) = frames.next() else { return };
                driver.sends(&mutate(&frame.bytes, &mut random));
            }
            2..6 if !tickets.is_empty() => {
                let ticket = tickets.swap_remove(random.below(tickets.len().min(4)));
                match random.below(6) {
                    0 => driver.refuse(Some(ticket), Refusal::AddressFull("q".into())),
                    _ => driver.done(Some(ticket)),
                }
            }
            6 if !events.is_empty() => driver.notify(events.remove(0)),
            _ => {
                let Some(frame) = frames.next() else { return };
                if random.below(10) > 0 {
                    driver.sends(&frame.bytes);
                }
            }
        }
        if driver.is_logging_in() {
            driver.logs_in();
        }
        if driver.is_searching() {
            driver.search_fails();
        }
        for command in driver.asked() {
            consequences(command, &mut tickets, &mut events);
        }
        driver.discard_frames();
        if driver.close.is_some() || driver.violation.is_some() {
            break;
        }
    }
    let is_over = driver.violation.is_some() || driver.close.is_some();
    if is_over {
        driver.sends(
            &client_frames()
                .flat_map(|frame| frame.bytes.to_vec())
                .collect::<Vec<_>>(),
        );
        assert_eq!(driver.asked(), [], "nothing is asked after the end");
        assert_eq!(driver.machine.deadline(), None);
    }
}

#[test]
fn storms_of_packets_end_in_answers_or_in_a_close() {
    let recordings = all();
    let chosen = std::env::var("HIND_CORE_SEED").ok();
    let chosen = chosen.map(|seed| seed.parse::<u64>().expect("a number"));
    let seeds = chosen.map_or(0..CASES, |seed| seed..seed + 1);
    for seed in seeds {
        let storm = AssertUnwindSafe(|| storm(&recordings, seed));
        assert!(catch_unwind(storm).is_ok(), "HIND_CORE_SEED={seed}");
    }
}
