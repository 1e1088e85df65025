// SPDX-License-Identifier: Apache-2.0
//! Pages and large bodies that cannot be read for a while cost no message, on one broker or in a pair.

use std::mem::take;

use hind_engine::journal::request::{Completion, LargeCompletion, PageCompletion};
use hind_ha::Settings;
use hind_ha::input::Input;
use hind_ha::integrity::Integrity;
use hind_ha::pair::HaEvent;
use hind_ha::peer::{FileMessage, Message, PeerRequest};
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::command::Outcome;
use hind_model::event::Delivery;

use super::pair_files::*;
use crate::harness::broker::*;
use crate::harness::history::deliveries;
use crate::harness::large_messages::{next, open, windows};
use crate::harness::merge::{available, heal};
use crate::harness::paging::bodies;
use crate::harness::pairs::{Pair, is_in_sync, take_over};

/// A broker without a peer that has 120 messages in `q`, most of them paged, and so many large ones. It is side 0.
fn single(large_messages: usize) -> Broker {
    let alone = Settings {
        pair: None,
        ..paging(true)
    };
    let mut pair = Pair::with(|_| alone.clone());
    pair.brokers[0].connect(1, "a");
    send_paged(&mut pair, 0..120);
    for number in 1..=large_messages {
        upload(&mut pair, number);
        finish(&mut pair, number);
    }
    let [mut broker, _] = pair.brokers;
    broker.connect(2, "a");
    broker
}

fn logged(broker: &Broker, is: fn(&Integrity) -> bool) -> usize {
    let is_one = |it: &&HaEvent| matches!(it, HaEvent::Integrity(it) if is(it));
    broker.ha_events.iter().filter(is_one).count()
}

/// What consumer 1 of client 1 gets within so many seconds.
fn drain_for(broker: &mut Broker, seconds: u64) -> Vec<String> {
    let mut got = broker.drain(1, 1);
    for _ in 0..seconds {
        broker.pass(1_000);
        got.extend(broker.drain(1, 1));
    }
    got
}

/// Opens the download, and asks for more windows than the body has.
fn request(broker: &mut Broker, download: u64, delivery: &Delivery) {
    open(broker, 2, download, delivery);
    (0..7).for_each(|_| next(broker, 2, download));
}

#[test]
fn a_queue_keeps_its_order_however_long_the_volume_of_its_pages_is_away() {
    let mut broker = single(0);
    let volume = take(&mut broker.pages);
    broker.consume(1, 1, "q", Some(Anycast));
    let mut got = drain_for(&mut broker, 150);
    assert_eq!((&got, broker.count("q")), (&bodies(0..3), 117));
    assert_eq!(broker.node.unavailable_files(), 1);
    assert_eq!(
        logged(&broker, |it| matches!(
            it,
            Integrity::FilesUnavailable { .. }
        )),
        3
    );
    broker.pages = volume;
    got.extend(drain_for(&mut broker, 3));
    assert_eq!((got, broker.node.unavailable_files()), (bodies(0..120), 0));
    assert_eq!(logged(&broker, |it| *it == Integrity::FilesAvailable), 1);
    nothing_is_lost(&broker);
}

#[test]
fn a_queue_passes_over_one_unavailable_page_after_a_while_and_returns_to_it() {
    for selector in ["", "missing IS NULL"] {
        let mut broker = single(0);
        let page = *broker.pages.keys().nth(1).expect("several pages");
        let file = broker.pages.remove(&page).expect("it exists");
        broker.consume_with(1, 1, "q", Some(Anycast), |it| it.selector = selector.into());
        let mut got = drain_for(&mut broker, 28);
        let before = got.len();
        assert_eq!(got, bodies(0..before as u32));
        got.extend(drain_for(&mut broker, 60));
        assert!(
            got.contains(&"m119".to_owned()) && got.len() < 120,
            "{got:?}"
        );
        assert_eq!(broker.count("q"), 120 - got.len() as u64);
        assert_eq!(
            logged(&broker, |it| matches!(it, Integrity::FilePassedOver(_))),
            1
        );
        broker.pages.insert(page, file);
        let late = drain_for(&mut broker, 12);
        let after = got.split_off(before);
        assert_eq!([got, late, after].concat(), bodies(0..120));
        assert_eq!((broker.count("q"), broker.pages.len()), (0, 0));
        nothing_is_lost(&broker);
    }
}

#[test]
fn a_download_waits_for_its_volume_and_reconnecting_uses_up_no_attempts() {
    let mut broker = single(1);
    let volume = take(&mut broker.large.files);
    for _ in 0..15 {
        broker.lose(2);
        broker.connect(2, "a");
        broker.consume(2, 1, "large", Some(Anycast));
        let delivery = deliveries(&mut broker).pop().expect("it is still queued");
        request(&mut broker, 1, &delivery);
        (0..10).for_each(|_| broker.pass(1_000));
        assert!(windows(&mut broker, 2).is_empty());
    }
    broker.large.files = volume;
    broker.pass(2_000);
    assert!(windows(&mut broker, 2) == large(1));
    nothing_is_lost(&broker);
}

#[test]
fn the_message_of_one_unavailable_body_is_postponed_after_a_while() {
    let mut broker = single(2);
    let (body, file) = broker.large.files.pop_first().expect("two bodies");
    broker.consume(2, 1, "large", Some(Anycast));
    let first = deliveries(&mut broker).remove(0);
    broker.told(2);
    request(&mut broker, 1, &first);
    (0..29).for_each(|_| broker.pass(1_000));
    assert_eq!(broker.told(2), [""; 0]);
    (0..5).for_each(|_| broker.pass(1_000));
    assert_eq!(
        (broker.told(2), broker.count("large")),
        (vec!["download 1 failed".to_owned()], 2)
    );
    broker.large.files.insert(body, file);
    broker.pass(10_000);
    let again = deliveries(&mut broker).pop().expect("it comes again");
    request(&mut broker, 2, &again);
    assert!(windows(&mut broker, 2) == large(1));
    broker.settle(2, 1, again.delivery.0, Outcome::Accepted);
    assert_eq!(broker.count("large"), 1);
    nothing_is_lost(&broker);
}

#[test]
fn one_read_with_wrong_bytes_is_no_damage() {
    let mut broker = single(1);
    broker.page_answers = Some(Vec::new());
    broker.consume(1, 1, "q", Some(Anycast));
    let mut got = broker.drain(1, 1);
    let answer = broker.page_answers.take().and_then(|mut it| it.pop());
    let Some(Input::Disk(Completion::Page(PageCompletion::Read {
        page,
        offset,
        bytes,
    }))) = answer
    else {
        panic!("{answer:?}");
    };
    let bytes = bytes.slice(..150);
    broker.input(Input::Disk(Completion::Page(PageCompletion::Read {
        page,
        offset,
        bytes,
    })));
    got.extend(broker.drain(1, 1));
    assert_eq!(got, bodies(0..120));

    broker.consume(2, 1, "large", Some(Anycast));
    let delivery = deliveries(&mut broker).remove(0);
    broker.large.hold = true;
    request(&mut broker, 1, &delivery);
    broker.large.hold = false;
    let answer = broker.large.carry_out().flatten();
    let Some(LargeCompletion::Read {
        body,
        offset,
        bytes,
    }) = answer
    else {
        panic!("{answer:?}");
    };
    let bytes = vec![0; bytes.len()].into();
    broker.input(Input::Disk(Completion::Large(LargeCompletion::Read {
        body,
        offset,
        bytes,
    })));
    broker.complete_large();
    broker.pass(50);
    assert!(windows(&mut broker, 2) == large(1));
    nothing_is_lost(&broker);
}

#[test]
fn an_operator_gives_up_every_missing_file_at_once_and_no_other() {
    let mut broker = single(0);
    let lost = Vec::from_iter(broker.pages.keys().copied().skip(1).take(2));
    broker.pages.retain(|page, _| !lost.contains(page));
    broker.give_up_files();
    assert_eq!(
        logged(&broker, |it| matches!(
            it,
            Integrity::FilesGivenUp { count: 2, .. }
        )),
        1
    );
    broker.crash_and_restart();
    broker.connect(1, "a");
    broker.consume(1, 1, "q", Some(Anycast));
    let got = broker.drain(1, 1);
    assert!(got.len() > 60 && got.len() < 100, "{got:?}");
    assert_eq!((broker.count("q"), &broker.aside), (0, &lost));
}

#[test]
fn a_primary_that_starts_alone_without_its_volume_keeps_the_messages() {
    let mut pair = with_files();
    pair.kill(1);
    pair.pass(3_000);
    send_paged(&mut pair, 60..120);
    let volume = take(&mut pair.brokers[0].pages);
    pair.start_alone(0);
    pair.pass(5_000);
    let primary = &mut pair.brokers[0];
    assert!(
        primary.node.unavailable_files() > 2,
        "before any consumer asks"
    );
    primary.connect(1, "a");
    primary.consume(1, 1, "q", Some(Anycast));
    let mut got = drain_for(primary, 30);
    primary.pages.extend(volume);
    got.extend(drain_for(primary, 3));
    assert_eq!((got, primary.node.unavailable_files()), (bodies(0..120), 0));
    nothing_is_lost(primary);
}

/// A pair whose backup is down, and lacks a large message.
fn with_a_body_on_the_primary_alone() -> Pair {
    let mut pair = Pair::with(paging);
    pair.kill(1);
    pair.pass(3_000);
    pair.brokers[0].connect(1, "a");
    upload(&mut pair, 1);
    finish(&mut pair, 1);
    pair
}

#[test]
fn a_replica_is_not_in_sync_while_the_active_broker_cannot_read_a_file_for_it() {
    for is_given_up in [false, true] {
        let mut pair = with_a_body_on_the_primary_alone();
        let volume = take(&mut pair.brokers[0].large.files);
        pair.restart(1);
        pair.pass(20_000);
        assert!(!is_in_sync(&pair));
        match is_given_up {
            true => pair.brokers[0].give_up_files(),
            false => pair.brokers[0].large.files = volume,
        }
        pair.pass(1_500);
        assert_eq!(pair.brokers[0].large.files, pair.brokers[1].large.files);
        take_over(&mut pair);
        if !is_given_up {
            assert_eq!(take_large(&mut pair.brokers[1]), [1]);
        }
    }
}

#[test]
fn a_file_that_the_replica_has_without_its_record_replaces_the_lost_one_of_the_active_broker() {
    let mut pair = Pair::with(paging);
    pair.brokers[0].connect(1, "a");
    upload(&mut pair, 1);
    pair.exchange();
    send_uploaded(&mut pair.brokers[0], 1);
    for request in take(&mut pair.brokers[0].peers) {
        if !matches!(request, PeerRequest::Say(_, Message::Records(_))) {
            pair.carry(0, request);
        }
    }
    pair.forget_link();
    let lost = take(&mut pair.brokers[0].large.files);
    assert!(lost.len() == 1 && lost == pair.brokers[1].large.files);
    pair.brokers[0].crash_and_come_up();
    pair.restart(1);
    pair.pass(30_000);
    assert!(is_in_sync(&pair));
    assert!(pair.brokers.iter().all(|it| it.large.files == lost));
    take_over(&mut pair);
    assert_eq!(take_large(&mut pair.brokers[1]), [1]);
}

#[test]
fn a_fetched_file_gets_its_name_only_when_it_is_complete_and_verified() {
    let mut pair = with_a_body_on_the_primary_alone();
    pair.brokers[1].crash_and_come_up();
    pair.revive(1);
    let mut pieces = 0;
    while let Some(side) = (0..2).find(|it| !pair.brokers[*it].peers.is_empty()) {
        let mut request = pair.brokers[side].peers.remove(0);
        if let PeerRequest::Say(_, Message::File(_, FileMessage::Piece { bytes, .. })) =
            &mut request
        {
            // The active broker's disk has returned wrong bytes, this once.
            *bytes = vec![0; bytes.len()].into();
            assert_eq!(pair.brokers[1].large.staged.len(), pieces);
            pieces += 1;
        }
        pair.carry(side, request);
    }
    assert_eq!((pieces, pair.brokers[1].large.staged.len()), (2, 0));
    take_over(&mut pair);
    assert_eq!(take_large(&mut pair.brokers[1]), [1]);
}

#[test]
fn a_replica_verifies_the_files_that_it_finds_before_it_is_in_sync() {
    let between_chunks: Spoil = |file| file.truncate(4 * 128 * 1024);
    for spoil in SPOILS.into_iter().chain([between_chunks]) {
        let mut pair = with_files();
        pair.kill(1);
        let backup = &mut pair.brokers[1];
        let intact = (backup.pages.clone(), backup.large.files.clone());
        spoil(backup.pages.values_mut().nth(1).expect("it exists"));
        spoil(backup.large.only());
        pair.restart(1);
        assert!(is_in_sync(&pair));
        let backup = &pair.brokers[1];
        assert!((&backup.pages, &backup.large.files) == (&intact.0, &intact.1));
    }
}

#[test]
fn a_merge_waits_for_the_files_of_the_broker_that_yields() {
    let mut pair = Pair::with(|primary| Settings {
        engine: paging(primary).engine,
        ..available(primary)
    });
    pair.cut();
    pair.pass(6_000);
    for side in 0..2 {
        let first = 60 * side as u32;
        pair.brokers[side].connect(1, "a");
        pair.brokers[side].send_many(1, "q", first..first + 60);
        upload_to(&mut pair.brokers[side], 1 + side);
        finish_at(&mut pair, side, 1 + side);
        pair.brokers[side].lose(1);
    }
    let volumes = pair
        .brokers
        .each_mut()
        .map(|it| (take(&mut it.pages), take(&mut it.large.files)));
    for _ in 0..20 {
        if !pair.is_linked() {
            pair.connect();
        }
        pair.pass(1_000);
    }
    assert!(
        pair.brokers.iter().all(|it| it.tails.is_empty()),
        "no tail is cut yet"
    );
    for (broker, (pages, bodies)) in pair.brokers.iter_mut().zip(volumes) {
        broker.pages.extend(pages);
        broker.large.files.extend(bodies);
    }
    pair.pass(3_000);
    let active = heal(&mut pair);
    let active = &mut pair.brokers[active];
    assert_eq!(active.count("q"), 120);
    active.connect(2, "a");
    assert_eq!(take_large(active).len(), 2);
}
