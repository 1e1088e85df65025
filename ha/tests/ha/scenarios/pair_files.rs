// SPDX-License-Identifier: Apache-2.0
//! A replica has the pages and large bodies that its journal refers to.

use std::collections::VecDeque;

use hind_engine::journal::file::File;
use hind_engine::notice::Notice;
use hind_ha::Settings;
use hind_ha::effect::HostCommand;
use hind_ha::input::{Input, Operation};
use hind_ha::integrity::Integrity;
use hind_ha::pair::HaEvent;
use hind_ha::peer::{FileMessage, Message, PeerRequest};
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::command::*;
use hind_model::event::Event;
use hind_model::id::{ConnectionId, Ticket, UploadId};

use crate::harness::broker::*;
use crate::harness::large_messages::{append, begin, next, open};
use crate::harness::paging::{bodies, small};
use crate::harness::pairs::{Pair, is_in_sync, settings, take_over};

/// Addresses page after three messages, but for those of large ones.
pub(crate) fn paging(primary: bool) -> Settings {
    let mut settings = settings(primary);
    let large = AddressSettingsOverrides {
        max_size_messages: Some(None),
        ..AddressSettingsOverrides::default()
    };
    for (pattern, overrides) in [("#", small()), ("large", large)] {
        let _ = settings
            .engine
            .address_settings
            .insert(pattern, overrides.clone());
    }
    settings
}

/// The body of that number: not two are the same, and each takes several pieces.
pub(crate) fn large(number: usize) -> Vec<u8> {
    let pattern: Vec<u8> = (0..251).map(|at| (at + number % 200) as u8).collect();
    let mut body = pattern.repeat(2_900);
    body.truncate(700_000 + number);
    body
}

/// Everything of the body but its end; then [`finish`].
pub(crate) fn upload(pair: &mut Pair, number: usize) {
    upload_to(&mut pair.brokers[0], number);
}

pub(crate) fn upload_to(broker: &mut Broker, number: usize) {
    let upload = number as u64;
    begin(broker, 1, upload, "large");
    append(broker, 1, upload, &large(number));
}

pub(crate) fn finish(pair: &mut Pair, number: usize) {
    finish_at(pair, 0, number);
}

pub(crate) fn finish_at(pair: &mut Pair, side: usize, number: usize) {
    let ticket = send_uploaded(&mut pair.brokers[side], number);
    pair.exchange();
    let told = pair.brokers[side].told(1);
    assert!(told.contains(&format!("done {ticket}")), "{told:?}");
}

/// Ends the upload and sends its message. Returns the ticket of the send.
pub(crate) fn send_uploaded(broker: &mut Broker, number: usize) -> Ticket {
    let upload = UploadId(number as u64);
    let ticket = broker.ticket();
    let end = UploadCommand::End {
        durable: true,
        ticket,
    };
    broker.ask(1, Command::Upload(upload, end));
    let ticket = broker.ticket();
    let send = Send {
        message: message("large", "").into(),
        routing: Some(Anycast),
        transaction: None,
        retain: false,
        packet: None,
        upload: Some(upload),
        ticket: Some(ticket),
    };
    broker.ask(1, Command::Send(SESSION, send));
    ticket
}

pub(crate) fn send_paged(pair: &mut Pair, numbers: std::ops::Range<u32>) {
    pair.brokers[0].send_many(1, "q", numbers);
    pair.exchange();
}

/// The numbers of the large messages that are delivered with their whole content.
pub(crate) fn take_large(broker: &mut Broker) -> Vec<usize> {
    broker.consume(2, 1, "large", Some(Anycast));
    let mut numbers = Vec::new();
    let mut given = Vec::new();
    for (_, event) in std::mem::take(&mut broker.events) {
        if let Event::Deliver(delivery) = event {
            given.push(delivery);
        }
    }
    for (download, delivery) in (1..).zip(given) {
        let size = delivery.message.body.len() as usize;
        open(broker, 2, download, &delivery);
        let mut all = Vec::new();
        while all.len() < size {
            next(broker, 2, download);
            let window = crate::harness::large_messages::windows(broker, 2);
            assert!(!window.is_empty(), "{:?}", broker.told(2));
            all.extend(window);
        }
        let number = size - 700_000;
        assert!(all == large(number), "the content of {number}");
        numbers.push(number);
        broker.settle(2, 1, delivery.delivery.0, Outcome::Accepted);
    }
    numbers
}

pub(crate) fn nothing_is_lost(broker: &Broker) {
    let lost = broker.notices.iter().find(|notice| {
        let lost = matches!(notice, Notice::BodyLost { .. });
        lost || matches!(
            notice,
            Notice::PageSetAside { .. } | Notice::BodySetAside { .. }
        )
    });
    assert_eq!(lost, None);
}

/// How many files a broker has, of pages and of bodies.
fn files(broker: &Broker) -> (usize, usize) {
    (broker.pages.len(), broker.large.files.len())
}

#[test]
fn what_was_sent_before_while_and_after_a_replica_joined_is_delivered_by_it() {
    let mut pair = Pair::with(paging);
    pair.kill(1);
    pair.pass(3_000);
    pair.brokers[0].connect(1, "a");
    upload(&mut pair, 1);
    finish(&mut pair, 1);
    send_paged(&mut pair, 0..45);
    upload(&mut pair, 2);
    pair.restart(1);
    assert!(is_in_sync(&pair));
    finish(&mut pair, 2);
    upload(&mut pair, 3);
    finish(&mut pair, 3);
    send_paged(&mut pair, 45..100);
    assert!(pair.brokers[1].pages.len() > 3, "there are pages");
    assert_eq!(pair.digest(0), pair.digest(1));
    take_over(&mut pair);
    let standby = &mut pair.brokers[1];
    assert_eq!(take_large(standby), [1, 2, 3]);
    standby.consume(2, 2, "q", Some(Anycast));
    assert_eq!(standby.drain(2, 2), bodies(0..100));
    nothing_is_lost(standby);
    assert_eq!(files(standby), (0, 0));
}

#[test]
fn files_are_the_same_on_both_and_go_from_both() {
    let mut pair = Pair::with(paging);
    pair.brokers[0].connect(1, "a");
    upload(&mut pair, 1);
    finish(&mut pair, 1);
    send_paged(&mut pair, 0..60);
    let [active, replica] = &pair.brokers;
    assert!(active.large.files == replica.large.files);
    let sizes = |broker: &Broker| -> Vec<_> {
        let pages = broker.pages.iter();
        pages.map(|(id, page)| (*id, page.len())).collect()
    };
    assert_eq!(sizes(active), sizes(replica));
    assert!(active.pages == replica.pages, "the same bytes");
    assert!(!active.pages.is_empty(), "{:?}", sizes(active));
    pair.brokers[0].connect(2, "a");
    pair.brokers[0].consume(2, 2, "q", Some(Anycast));
    let mut taken = Vec::new();
    while taken.len() < 60 {
        taken.extend(pair.brokers[0].drain(2, 2));
        pair.exchange();
    }
    assert_eq!(take_large(&mut pair.brokers[0]), [1]);
    pair.exchange();
    assert_eq!([0, 1].map(|side| files(&pair.brokers[side])), [(0, 0); 2]);
    assert_eq!(pair.digest(0), pair.digest(1));
}

#[test]
fn an_upload_that_is_abandoned_leaves_nothing_on_either_side() {
    let mut pair = Pair::with(paging);
    pair.brokers[0].connect(1, "a");
    upload(&mut pair, 1);
    pair.exchange();
    assert_eq!(files(&pair.brokers[1]), (0, 1));
    pair.brokers[0].lose(1);
    pair.exchange();
    assert_eq!([0, 1].map(|side| files(&pair.brokers[side])), [(0, 0); 2]);
    pair.brokers[0].connect(1, "a");
    upload(&mut pair, 2);
    pair.exchange();
    take_over(&mut pair);
    assert_eq!(files(&pair.brokers[1]), (0, 0));
}

/// What is wanted in what a broker has said.
fn wanted(said: &[PeerRequest]) -> Vec<File> {
    let wanted = said.iter().filter_map(|request| match request {
        PeerRequest::Say(_, Message::File(file, FileMessage::Want { .. })) => Some(*file),
        _ => None,
    });
    wanted.collect()
}

/// The two talk; which files the replica asks for meanwhile.
fn exchange_and_list_wanted(pair: &mut Pair) -> Vec<File> {
    let mut files = Vec::new();
    loop {
        let said = [0, 1].map(|side| std::mem::take(&mut pair.brokers[side].peers));
        if said.iter().all(Vec::is_empty) {
            files.dedup();
            return files;
        }
        files.extend(wanted(&said[1]));
        for (side, said) in said.into_iter().enumerate() {
            said.into_iter().for_each(|it| pair.carry(side, it));
        }
    }
}

#[test]
fn a_replica_that_comes_back_asks_only_for_what_it_lacks_and_counts_when_it_has_that() {
    let mut pair = Pair::with(paging);
    pair.brokers[0].connect(1, "a");
    for number in 1..4 {
        upload(&mut pair, number);
        finish(&mut pair, number);
    }
    send_paged(&mut pair, 0..45);
    pair.kill(1);
    pair.pass(3_000);
    let (lost, _) = pair.brokers[1].large.files.pop_first().expect("three");
    pair.brokers[1].crash_and_come_up();
    pair.revive(1);
    assert_eq!(exchange_and_list_wanted(&mut pair), [File::Body(lost)]);
    assert!(is_in_sync(&pair));
    assert!(pair.brokers[0].large.files == pair.brokers[1].large.files);
}

#[test]
fn a_replica_that_fetches_files_delays_no_client() {
    let mut pair = Pair::with(paging);
    pair.kill(1);
    pair.pass(3_000);
    pair.brokers[0].connect(1, "a");
    upload(&mut pair, 1);
    finish(&mut pair, 1);
    pair.brokers[1].crash_and_come_up();
    pair.brokers[1].large.hold = true;
    pair.revive(1);
    pair.exchange();
    let ticket = pair.brokers[0].send(1, message("q", "x"), Some(Anycast));
    let told = pair.brokers[0].told(1);
    assert!(told.contains(&format!("done {ticket}")), "{told:?}");
    assert!(!is_in_sync(&pair));
    pair.brokers[1].large.hold = false;
    pair.brokers[1].complete_large();
    pair.exchange();
    assert!(is_in_sync(&pair));
}

#[test]
fn what_the_replica_has_not_written_counts_as_backlog() {
    let mut pair = Pair::with(paging);
    pair.brokers[0].connect(1, "a");
    pair.brokers[1].large.hold = true;
    upload(&mut pair, 1);
    pair.exchange();
    let written: usize = pair.brokers[0].large.files.values().map(Vec::len).sum();
    assert_eq!(pair.brokers[0].node.backlog(), written as u64);
    pair.brokers[1].large.hold = false;
    pair.brokers[1].complete_large();
    pair.exchange();
    assert_eq!(pair.brokers[0].node.backlog(), 0);
}

/// A few numbers that follow from the first.
struct Dice(u64);

impl Dice {
    fn below(&mut self, n: u64) -> u64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (self.0 >> 33) % n
    }
}

/// The link carries so many messages of each side, and keeps the others.
fn carry_some(pair: &mut Pair, line: &mut [VecDeque<PeerRequest>; 2], most: u64) {
    for _ in 0..most {
        for (side, line) in line.iter_mut().enumerate() {
            line.extend(std::mem::take(&mut pair.brokers[side].peers));
            if let Some(request) = line.pop_front() {
                pair.carry(side, request);
            }
        }
    }
}

#[test]
fn whenever_the_active_one_dies_everything_acknowledged_is_delivered_with_its_content() {
    for seed in 0..12 {
        let mut dice = Dice(seed);
        let mut pair = Pair::with(paging);
        pair.kill(1);
        pair.pass(3_000);
        pair.brokers[0].connect(1, "a");
        send_paged(&mut pair, 0..20);
        upload(&mut pair, 1);
        finish(&mut pair, 1);
        pair.brokers[1].crash_and_come_up();
        pair.revive(1);
        let mut line = [VecDeque::new(), VecDeque::new()];
        let (mut paged, mut uploads) = (20, 2);
        let steps = 10 + dice.below(60);
        for _ in 0..steps {
            match dice.below(6) {
                0..4 => {
                    let more = 1 + dice.below(6) as u32;
                    pair.brokers[0].send_many(1, "q", paged..paged + more);
                    paged += more;
                }
                4 if uploads < 6 => {
                    upload(&mut pair, uploads);
                    uploads += 1;
                }
                _ => {}
            }
            let most = dice.below(12);
            carry_some(&mut pair, &mut line, most);
        }
        while !is_in_sync(&pair) {
            carry_some(&mut pair, &mut line, 1);
        }
        pair.brokers.iter_mut().for_each(|broker| broker.pass(300));
        carry_some(&mut pair, &mut line, 40);
        pair.brokers.iter_mut().for_each(|broker| broker.pass(300));
        let last = dice.below(30);
        pair.brokers[0].send_many(1, "q", paged..paged + 15);
        carry_some(&mut pair, &mut line, last);
        let done = pair.brokers[0]
            .events
            .iter()
            .filter(|(to, event)| *to == ConnectionId(1) && matches!(event, Event::Done(_)));
        // The first twenty and the upload were told before.
        let done = done.count() as u32;
        pair.kill(0);
        pair.pass(100);
        assert_eq!(
            pair.brokers[1].host_commands,
            [HostCommand::Ajar, HostCommand::Open],
            "{seed}"
        );
        let standby = &mut pair.brokers[1];
        standby.connect(2, "a");
        assert_eq!(take_large(standby), [1], "{seed}");
        standby.consume(2, 2, "q", Some(Anycast));
        let taken = standby.drain(2, 2);
        assert!(
            taken.len() as u32 >= 20 + done,
            "{seed}: {} of {done}",
            taken.len()
        );
        assert_eq!(taken, bodies(0..taken.len() as u32), "{seed}");
        nothing_is_lost(standby);
        assert_eq!(files(standby), (0, 0), "{seed}");
    }
}

pub(crate) type Spoil = fn(&mut Vec<u8>);
pub(crate) const SPOILS: [Spoil; 3] =
    [|file| file[100] ^= 1, |file| file.truncate(104), Vec::clear];

/// A pair in sync that holds pages and one large body.
pub(crate) fn with_files() -> Pair {
    let mut pair = Pair::with(paging);
    pair.brokers[0].connect(1, "a");
    send_paged(&mut pair, 0..60);
    upload(&mut pair, 1);
    finish(&mut pair, 1);
    pair
}

#[test]
fn the_scrub_repairs_a_page_and_a_body_on_either_broker() {
    for (side, spoil) in [0, 1]
        .into_iter()
        .flat_map(|side| SPOILS.map(|it| (side, it)))
    {
        let mut pair = with_files();
        let broker = &mut pair.brokers[side];
        let intact = (broker.pages.clone(), broker.large.files.clone());
        spoil(broker.pages.values_mut().nth(1).expect("it exists"));
        spoil(broker.large.only());
        // Between two chunks, where no checksum shows it.
        broker.large.only().truncate(3 * 128 * 1024);
        broker.pages.retain(|_, file| !file.is_empty());
        pair.pass(6_000);
        let broker = &pair.brokers[side];
        assert!(
            (&broker.pages, &broker.large.files) == (&intact.0, &intact.1),
            "{:?}",
            broker.ha_events
        );
    }
}

/// Consumes `q` on the primary while the two exchange messages.
pub(crate) fn drain_paged(pair: &mut Pair) -> Vec<String> {
    let mut got = Vec::new();
    for _ in 0..100 {
        got.extend(pair.brokers[0].drain(1, 1));
        pair.pass(100);
    }
    got
}

#[test]
fn a_damaged_page_waits_for_the_absent_peer_until_that_returns_or_an_operator_gives_up() {
    for returns in [true, false] {
        let mut pair = with_files();
        pair.pass(500);
        pair.kill(1);
        let primary = &mut pair.brokers[0];
        primary
            .pages
            .values_mut()
            .nth(1)
            .expect("it exists")
            .truncate(104);
        primary.consume(1, 1, "q", Some(Anycast));
        let mut got = drain_paged(&mut pair);
        let waits =
            |it: &HaEvent| matches!(it, HaEvent::Integrity(Integrity::FileAwaitsPeer { .. }));
        assert!(pair.brokers[0].ha_events.iter().any(waits));
        nothing_is_lost(&pair.brokers[0]);
        match returns {
            true => pair.restart(1),
            false => pair.brokers[0].input(Input::Operator(Operation::Force)),
        }
        got.extend(drain_paged(&mut pair));
        assert_eq!((got.len() == 60, pair.brokers[0].count("q")), (returns, 0));
    }
}
