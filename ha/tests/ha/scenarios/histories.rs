// SPDX-License-Identifier: Apache-2.0
//! Histories when the brokers of a pair differ: in their format level, or in their content after a split brain.

use std::ops::Range;

use hind_engine::journal::Level;
use hind_engine::notice::history::HistoryEvent;
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::command::*;
use hind_model::history::settings::HistoryOverrides;

use crate::harness::broker::*;
use crate::harness::history::*;
use crate::harness::levels::at_level_2;
use crate::harness::merge::{available, heal};
use crate::harness::pairs::{self, Pair, take_over};
use crate::harness::resources::queue;

fn send(pair: &mut Pair, side: usize, numbers: Range<u32>) {
    pair.brokers[side].connect(1, "a");
    pair.brokers[side].send_many(1, "q", numbers);
    pair.exchange();
    pair.brokers[side].lose(1);
    pair.exchange();
}

/// The history of `q` on an active broker.
fn history(pair: &mut Pair, side: usize) -> Vec<(u64, String)> {
    pair.brokers[side].connect(2, "a");
    pair.brokers[side].consume(2, 1, "q;x-stream-offset=first", None);
    let mut all = Vec::new();
    for _ in 0..5 {
        pair.pass(10);
        all.extend(received(&mut pair.brokers[side]));
    }
    pair.brokers[side].lose(2);
    pair.exchange();
    all
}

/// The messages with these numbers, at the offsets from 0 on.
fn counted(numbers: impl Iterator<Item = u32>) -> Vec<(u64, String)> {
    (0..).zip(numbers.map(|it| format!("m{it}"))).collect()
}

#[test]
fn the_first_message_of_a_history_raises_a_single_store() {
    let mut broker = keeping(ON);
    broker.assert_level(2);
    broker.send_many(1, "q", 0..1);
    broker.assert_level(3);
}

#[test]
fn no_history_is_kept_until_an_older_peer_is_upgraded() {
    let mut pair = at_level_2(Pair::with(|it| with_history(pairs::settings(it), ON)));
    send(&mut pair, 0, 0..3);
    pair.kill(1);
    pair.pass(1_000);
    send(&mut pair, 0, 3..6);
    pair.brokers.iter().for_each(|it| it.assert_level(2));
    assert_eq!(events(&mut pair.brokers[0]), [HistoryEvent::Suspended]);
    pair.level = Level(3);
    pair.restart(1);
    pair.pass(500);
    send(&mut pair, 0, 6..9);
    pair.brokers.iter().for_each(|it| it.assert_level(3));
    assert_eq!(history(&mut pair, 0), counted(6..9));
    assert_eq!(pair.brokers[0].count("q"), 9);
}

#[test]
fn a_history_begins_while_a_peer_of_level_3_is_away() {
    let mut pair = Pair::with(|it| with_history(pairs::settings(it), ON));
    pair.kill(1);
    pair.pass(1_000);
    send(&mut pair, 0, 0..20);
    pair.brokers[0].assert_level(3);
    pair.restart(1);
    pair.pass(500);
    pair.kill(0);
    pair.pass(5_000);
    assert_eq!(history(&mut pair, 1), numbered(0..20));
}

#[test]
fn a_merge_appends_the_queued_and_then_the_consumed_messages_of_the_broker_that_yields() {
    let mut pair = Pair::with(|it| with_history(available(it), ON));
    pair.pass(500);
    send(&mut pair, 0, 0..13);
    pair.cut();
    pair.pass(5_000);
    for (side, first) in [(0, 100), (1, 200)] {
        send(&mut pair, side, first..first + 30);
        let broker = &mut pair.brokers[side];
        broker.connect(3, "a");
        broker.consume_with(3, 1, "q", Some(Anycast), |it| {
            it.credit = Credit::messages(15)
        });
        assert_eq!(broker.drain(3, 1).len(), 15);
        broker.lose(3);
    }
    let active = heal(&mut pair);
    pair.pass(500);
    let (own, other) = [(100, 200), (200, 100)][active];
    let of_other = (other + 2..other + 30).chain(other..other + 2);
    let merged = counted((0..13).chain(own..own + 30).chain(of_other));
    assert_eq!(history(&mut pair, active), merged);
    pair.kill(active);
    pair.pass(5_000);
    assert_eq!(history(&mut pair, 1 - active), merged);
    assert_eq!(events(&mut pair.brokers[1 - active]), []);
}

#[test]
fn a_merged_message_enters_the_history_once_whichever_of_its_addresses_pages() {
    for limits in [[None, None], [Some(2), None], [None, Some(2)], [Some(2); 2]] {
        let mut pair = Pair::with(|it| {
            let mut settings = with_history(available(it), ON);
            for (pattern, limit) in ["q", "*"].into_iter().zip(limits) {
                let paging = AddressSettingsOverrides {
                    max_size_messages: Some(limit),
                    ..AddressSettingsOverrides::default()
                };
                let matches = &mut settings.engine.address_settings;
                matches.insert(pattern, paging).expect("a valid match");
            }
            settings
        });
        pair.pass(500);
        pair.brokers[0].connect(1, "a");
        for (name, address) in [("own", "q"), ("wildcard", "*")] {
            let subscription = CreateQueue {
                address: address.into(),
                routing: Some(Multicast),
                ..queue(name)
            };
            pair.brokers[0].create(1, subscription);
        }
        pair.exchange();
        pair.brokers[0].lose(1);
        pair.cut();
        pair.pass(5_000);
        for (side, first) in [(0, 100), (1, 200)] {
            pair.brokers[side].connect(1, "a");
            for number in first..first + 7 {
                let sent = message("q", &format!("m{number}"));
                pair.brokers[side].send(1, sent, Some(Multicast));
            }
            pair.brokers[side].lose(1);
        }
        let active = heal(&mut pair);
        pair.pass(500);
        assert_eq!(pair.brokers[active].count("wildcard"), 14, "{limits:?}");
        let (own, other) = [(100, 200), (200, 100)][active];
        let merged = counted((own..own + 7).chain(other..other + 7));
        assert_eq!(history(&mut pair, active), merged, "{limits:?}");
    }
}

#[test]
fn a_merge_keeps_the_messages_of_an_address_that_is_only_a_stream() {
    let mut pair = Pair::with(|it| with_history(available(it), ON));
    pair.pass(500);
    let publish = |pair: &mut Pair, side: usize, numbers: Range<u32>| {
        pair.brokers[side].connect(1, "a");
        for number in numbers {
            pair.brokers[side].send(1, message("q", &format!("m{number}")), Some(Multicast));
        }
        pair.exchange();
        pair.brokers[side].lose(1);
    };
    publish(&mut pair, 0, 0..13);
    pair.cut();
    pair.pass(5_000);
    publish(&mut pair, 0, 100..130);
    publish(&mut pair, 1, 200..230);
    let active = heal(&mut pair);
    pair.pass(500);
    let (own, other) = [(100, 200), (200, 100)][active];
    let merged = counted((0..13).chain(own..own + 30).chain(other..other + 30));
    assert_eq!(history(&mut pair, active), merged);
}

#[test]
fn a_quiet_history_stays_in_both_journals_unless_the_peer_is_older() {
    for level in [3, 4] {
        let mut pair = Pair::with(|it| {
            let mut settings = with_history(pairs::settings(it), ON);
            settings.journal.file_size = 8_192;
            let off = HistoryOverrides {
                enabled: Some(false),
                ..ON
            };
            settings.engine.address_settings.put_history("other", off);
            settings
        });
        pair.kill(1);
        pair.level = Level(level);
        pair.restart(1);
        pair.pass(500);
        send(&mut pair, 0, 0..2);
        pair.brokers[0].connect(2, "a");
        pair.brokers[0].consume_with(2, 1, "other", Some(Anycast), |it| {
            it.settling = Settling::BySending
        });
        for _ in 0..40 {
            pair.brokers[0].send_many(2, "other", 0..10);
            pair.exchange();
        }
        for broker in &pair.brokers {
            broker.assert_level(level);
            assert!(broker.files.keys().all(|it| it.0 > 2), "level {level}");
        }
        assert_eq!(pair.brokers[0].pages.is_empty(), level == 4);
        take_over(&mut pair);
        assert_eq!(history(&mut pair, 1), counted(0..2));
    }
}
