// SPDX-License-Identifier: Apache-2.0
//! A backup gets in sync over a slow line, and its copy goes on where the line was cut.

use hind_engine::journal::JournalSettings;
use hind_engine::journal::request::Completion;
use hind_ha::Settings;
use hind_ha::input::Input;
use hind_ha::pair::HaEvent;
use hind_ha::peer::{PeerEvent, PeerRequest};
use hind_ha::policy::IsolationPolicy::{self, Safe, SafeStandby};
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::event::Event;

use super::pair_files::{finish, nothing_is_lost, take_large, upload};
use crate::harness::broker::*;
use crate::harness::pairs::{Pair, is_in_sync, settings, take_over};
use crate::line::{Line, STEP};

/// Bytes per second: a large body takes 2.8 s, which is longer than the timeout of a link.
const RATE: u64 = 250_000;

/// A pair whose messages pass through a [`Line`].
struct SlowPair {
    pair: Pair,
    line: Line,
    /// The time since it was made, in ms.
    now: u64,
}

impl SlowPair {
    /// The primary serves client 1, and the backup is new and has no link yet. The address `paged` pages.
    fn alone(policy: IsolationPolicy) -> Self {
        let mut pair = Pair::with(|primary| {
            let mut settings = Settings {
                journal: JournalSettings {
                    file_size: 256 << 10,
                    ..JournalSettings::default()
                },
                ..settings(primary)
            };
            settings.pair.as_mut().expect("a pair").isolation = Some(policy);
            let paged = AddressSettingsOverrides {
                max_size_messages: Some(Some(1)),
                page_size_bytes: Some(600_000),
                ..AddressSettingsOverrides::default()
            };
            let _ = settings.engine.address_settings.insert("paged", paged);
            settings
        });
        pair.pass(500);
        pair.kill(1);
        pair.pass(3_000);
        pair.brokers[1] =
            Broker::come_up_as(1, pair.brokers[1].settings.clone(), Default::default());
        pair.brokers.iter_mut().for_each(|it| it.is_checked = false);
        pair.brokers[0].connect(1, "a");
        let line = Line::new(RATE, 20);
        Self { pair, line, now: 0 }
    }

    fn with_bodies(count: usize) -> Self {
        let mut slow = Self::alone(Safe);
        (1..=count).for_each(|number| slow.send_large(number));
        slow
    }

    fn send_large(&mut self, number: usize) {
        upload(&mut self.pair, number);
        finish(&mut self.pair, number);
    }

    fn send(&mut self, address: &str, length: usize) {
        let message = message(address, &"x".repeat(length));
        self.pair.brokers[0].send(1, message, Some(Anycast));
    }

    fn link_up(&mut self) {
        self.pair.revive(1);
    }

    /// Both brokers lose the link, and all that is in flight.
    fn cut(&mut self) {
        for side in 0..2 {
            self.pair.is_linked = true;
            self.pair.end_link(side);
        }
        self.line.cut();
    }

    fn step(&mut self) {
        self.now += STEP;
        for (side, broker) in self.pair.brokers.iter_mut().enumerate() {
            broker.pass(STEP);
            for request in broker.peers.drain(..) {
                match request {
                    PeerRequest::Say(link, message) if link == self.pair.link => {
                        self.line.sender(side).push(&message);
                    }
                    PeerRequest::HangUp(_) => panic!("broker {side} drops the link"),
                    _ => {}
                }
            }
        }
        for (broker, messages) in self.pair.brokers.iter_mut().zip(self.line.step()) {
            for message in messages {
                broker.input(Input::Peer(self.pair.link, PeerEvent::Said(message)));
            }
        }
    }

    /// Runs for so many ms, or until the backup is in sync. `load` is called before each step.
    fn run(&mut self, millis: u64, mut load: impl FnMut(&mut Self)) -> bool {
        let end = self.now + millis;
        while self.now < end && !is_in_sync(&self.pair) {
            load(self);
            self.step();
        }
        is_in_sync(&self.pair)
    }

    /// The bytes of the primary's pages and large bodies.
    fn file_bytes(&self) -> u64 {
        let primary = &self.pair.brokers[0];
        let files = primary.pages.values().chain(primary.large.files.values());
        files.map(|file| file.len() as u64).sum()
    }

    /// The line carries the rest, and the backup takes over with the primary's state and large bodies.
    fn take_over(mut self) -> Broker {
        (0..1_000).for_each(|_| self.step());
        let [primary, backup] = &self.pair.brokers;
        assert!(primary.large.files == backup.large.files);
        assert!(backup.tails.is_empty(), "the copy has begun again");
        assert_eq!(self.pair.digest(0), self.pair.digest(1));
        take_over(&mut self.pair);
        let [_, backup] = self.pair.brokers;
        nothing_is_lost(&backup);
        backup
    }

    /// Client 1 sends so many messages of 10 kB and consumes them, which leaves dead records.
    fn churn(&mut self, count: usize) {
        for _ in 0..count {
            self.send("churn", 10_000);
            self.pair.brokers[0].drain(1, 1);
        }
    }
}

fn idle(_: &mut SlowPair) {}

#[test]
fn a_first_copy_of_records_pages_and_bodies_takes_the_time_that_the_line_needs() {
    let mut slow = SlowPair::with_bodies(3);
    for _ in 0..100 {
        slow.send("paged", 10_000);
        slow.send("q", 10_000);
    }
    let journal: usize = slow.pair.brokers[0].files.values().map(Vec::len).sum();
    let bytes = slow.file_bytes() + journal as u64;
    slow.link_up();
    assert!(slow.run(bytes * 1_100 / RATE, idle));
    let mut backup = slow.take_over();
    assert_eq!((backup.count("paged"), backup.count("q")), (100, 100));
    assert_eq!(take_large(&mut backup), [1, 2, 3]);
}

#[test]
fn t4_a_copy_goes_on_although_the_link_is_cut_after_each_megabyte() {
    let mut slow = SlowPair::with_bodies(4);
    // These records would keep the line busy until each cut.
    (0..100).for_each(|_| slow.send("q", 10_000));
    let is_in_sync = (0..10).any(|_| {
        slow.cut();
        slow.link_up();
        slow.run(4_500, idle)
    });
    assert!(is_in_sync);
    assert_eq!(take_large(&mut slow.take_over()), [1, 2, 3, 4]);
}

#[test]
fn t4_a_backup_that_restarts_in_its_copy_keeps_the_files_of_its_records() {
    let mut slow = SlowPair::with_bodies(20);
    slow.line.bytes_per_second = 10 * RATE;
    slow.link_up();
    assert!(!slow.run(5_000, idle));
    slow.cut();
    slow.pair.brokers[1].crash_and_come_up();
    slow.pair.brokers[1].is_checked = false;
    slow.link_up();
    assert!(slow.run(2_500, idle));
    assert_eq!(take_large(&mut slow.take_over()), Vec::from_iter(1..=20));
}

/// The link is cut when the backup has the first piece of each of two bodies.
fn cut_in_two_bodies() -> SlowPair {
    let mut slow = SlowPair::with_bodies(2);
    slow.link_up();
    assert!(!slow.run(4_700, idle));
    slow.cut();
    let lengths = slow.pair.brokers[1].large.files.values().map(Vec::len);
    assert_eq!(Vec::from_iter(lengths), [512 << 10; 2]);
    slow
}

#[test]
fn t4_a_begun_copy_is_not_continued_in_another_epoch() {
    let mut slow = cut_in_two_bodies();
    slow.pair.start_alone(0);
    slow.pair.pass(3_000);
    let before = slow.line.carried;
    slow.link_up();
    assert!(slow.run(10_000, idle));
    assert!(slow.line.carried - before > slow.file_bytes());
    assert_eq!(take_large(&mut slow.take_over()), [1, 2]);
}

#[test]
fn t4_damage_in_a_begun_copy_is_repaired_before_the_backup_is_in_sync() {
    let mut slow = cut_in_two_bodies();
    for file in slow.pair.brokers[1].large.files.values_mut() {
        file[100] ^= 1;
    }
    slow.link_up();
    assert!(slow.run(5_000, idle));
    let [primary, backup] = &slow.pair.brokers;
    assert!(primary.large.files == backup.large.files);
}

#[test]
fn t4_a_begun_copy_is_deleted_if_its_message_is_consumed_before_the_link_returns() {
    let mut slow = cut_in_two_bodies();
    slow.pair.brokers[0].connect(2, "a");
    assert_eq!(take_large(&mut slow.pair.brokers[0]), [1, 2]);
    slow.link_up();
    assert!(slow.run(1_000, idle));
    assert!(slow.pair.brokers[1].large.files.is_empty());
}

#[test]
fn t4_a_copy_that_no_record_needs_after_a_cut_is_deleted_when_the_backup_is_in_sync() {
    let mut slow = SlowPair::with_bodies(1);
    (0..100).for_each(|_| slow.send("q", 10_000));
    slow.link_up();
    assert!(!slow.run(6_000, idle));
    slow.cut();
    slow.pair.brokers[0].connect(2, "a");
    assert_eq!(take_large(&mut slow.pair.brokers[0]), [1]);
    slow.send_large(2);
    slow.link_up();
    // The first body stays as long as a record waits for the second.
    while slow.pair.brokers[1].large.files.len() < 2 {
        assert!(!slow.run(STEP, idle));
    }
    slow.cut();
    slow.link_up();
    assert!(slow.run(3_000, idle));
    assert_eq!(take_large(&mut slow.take_over()), [2]);
}

/// The link is cut in a copy of some segments, all of whose records then die.
fn cut_before_compaction() -> SlowPair {
    let mut slow = SlowPair::alone(Safe);
    (0..100).for_each(|_| slow.send("churn", 10_000));
    slow.link_up();
    assert!(!slow.run(1_700, idle));
    assert!(slow.pair.brokers[1].count("churn") > 0);
    slow.pair.brokers[0].consume(1, 1, "churn", Some(Anycast));
    slow.churn(1);
    slow.cut();
    slow.churn(30);
    slow
}

#[test]
fn t5_the_segments_that_a_cut_copy_lacks_are_kept_for_its_return() {
    let mut slow = cut_before_compaction();
    slow.pair.brokers[0].pass(50_000);
    slow.link_up();
    assert!(slow.run(10_000, idle));
    slow.take_over();
}

#[test]
fn t5_the_segments_of_a_cut_copy_are_released_after_a_minute_or_on_a_full_disk() {
    let full = hind_ha::input::DiskUsage {
        total: 1 << 30,
        free: 0,
    };
    for is_full in [false, true] {
        let mut slow = cut_before_compaction();
        let primary = &mut slow.pair.brokers[0];
        assert!(primary.files.len() > 3);
        match is_full {
            true => primary.input(Input::DiskUsage(full)),
            false => primary.pass(60_000),
        }
        assert!(primary.files.len() <= 2);
    }
}

#[test]
fn t6_a_backup_catches_up_under_load_and_clients_do_not_wait_for_that() {
    let mut slow = SlowPair::with_bodies(4);
    let (mut unconfirmed, mut most) = (0, 0);
    // One message every 100 ms is 70 % of the line.
    let mut load = |slow: &mut SlowPair| {
        if slow.now.is_multiple_of(100) {
            slow.send("q", 17_500);
            unconfirmed += 1;
        }
        let events = slow.pair.brokers[0].events.drain(..);
        unconfirmed -= events.filter(|it| matches!(it.1, Event::Done(_))).count();
        most = most.max(unconfirmed);
    };
    slow.link_up();
    assert!(slow.run(60_000, &mut load));
    for _ in 0..500 {
        load(&mut slow);
        slow.step();
    }
    assert!(most <= 10, "{most}");
    slow.take_over();
}

#[test]
fn a_burst_at_the_count_in_does_not_end_the_lease_of_a_safe_standby_pair() {
    let mut slow = SlowPair::alone(SafeStandby);
    slow.link_up();
    // The next write of `node.state` is the count-in's.
    slow.pair.brokers[0].hold_state = true;
    assert!(!slow.run(1_000, idle));
    (0..100).for_each(|_| slow.send("q", 10_000));
    slow.pair.brokers[0].input(Input::Disk(Completion::StateWritten));
    assert!(slow.run(1_000, idle));
    (0..1_000).for_each(|_| slow.step());
    let events = &slow.pair.brokers[0].ha_events;
    assert!(!events.contains(&HaEvent::MayNotServe), "{events:?}");
    assert_eq!(slow.take_over().count("q"), 100);
}
