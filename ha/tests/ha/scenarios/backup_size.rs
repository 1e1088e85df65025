// SPDX-License-Identifier: Apache-2.0
//! A backup needs no more disk space or memory than its primary.

use hind_engine::journal::record::{Key, Record};
use hind_engine::journal::{JournalSettings, Level, Position};
use hind_ha::input::Input;
use hind_ha::peer::{Message, PeerEvent};
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::id::MessageId;

use crate::harness::broker::*;
use crate::harness::pairs::{Pair, take_over};

const RESTARTS: usize = 12;

/// A pair with journal files of 256 KiB, and so many messages of 1,000 bytes.
fn holding(messages: usize) -> Pair {
    let mut pair = Pair::with_journal(&JournalSettings {
        file_size: 256 << 10,
        ..JournalSettings::default()
    });
    pair.brokers[0].connect(1, "a");
    for _ in 0..messages {
        pair.brokers[0].send(1, message("q", &"x".repeat(1_000)), Some(Anycast));
    }
    pair.pass(500);
    pair
}

fn restart_backup(pair: &mut Pair) {
    pair.kill(1);
    pair.restart(1);
    pair.pass(500);
}

#[test]
fn a_backup_that_restarts_keeps_its_journal_within_twice_the_live_data_plus_two_files() {
    for (messages, files_max) in [(1, 2), (400, 5)] {
        let mut pair = holding(messages);
        for _ in 0..RESTARTS {
            restart_backup(&mut pair);
            let files = pair.brokers.each_ref().map(|it| it.files.len());
            assert!(files.iter().all(|it| *it <= files_max), "{files:?}");
            assert_eq!(pair.digest(0), pair.digest(1));
        }
        take_over(&mut pair);
        assert_eq!(pair.brokers[1].queue_len("q"), Some(messages));
    }
}

#[test]
fn a_backup_asks_for_compaction_only_when_its_primary_supports_level_5() {
    let mut pair = holding(1);
    pair.level = Level::FOURTH;
    for _ in 0..RESTARTS {
        restart_backup(&mut pair);
    }
    assert_eq!(pair.brokers[1].files.len(), RESTARTS + 1);
    pair.level = Level::FIFTH;
    restart_backup(&mut pair);
    assert_eq!(pair.brokers[1].files.len(), 1);
}

#[test]
fn a_request_to_compact_beyond_the_end_of_the_journal_rewrites_it_once() {
    let mut pair = holding(1);
    for broker in &mut pair.brokers {
        let request = PeerEvent::Said(Message::Compact(Position(u64::MAX)));
        broker.input(Input::Peer(pair.link, request));
    }
    pair.pass(500);
    let files: Vec<_> = pair.brokers[0].files.keys().map(|it| it.0).collect();
    assert_eq!(files, [2]);
    assert_eq!(pair.digest(0), pair.digest(1));
}

#[test]
fn replicated_and_recovered_messages_share_no_buffer() {
    let unshared = |pair: &Pair| {
        let state = pair.brokers[1].node.engine().state();
        let is_unshared = |id: &u64| match state.record(&Key::Message(MessageId(*id))) {
            Some(Record::Message(it)) => it.message.body.inline().expect("small").is_unique(),
            _ => false,
        };
        (0..=state.highest_id())
            .rev()
            .take(1_000)
            .filter(is_unshared)
            .count()
    };
    let mut pair = holding(10);
    assert_eq!(unshared(&pair), 10);
    restart_backup(&mut pair);
    assert_eq!(unshared(&pair), 10);
}
