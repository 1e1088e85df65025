// SPDX-License-Identifier: Apache-2.0
//! Histories are compared and refilled, and their stored offsets are mirrored.

use std::ops::Range;

use hind_model::history::settings::HistoryOverrides;
use hind_model::json::Json;

use super::repair::{purge, repairs};
use super::*;
use crate::harness::history::{ON, with_history};

const BILLING: &str = "news;x-stream-offset=first;x-stream-consumer=billing";
const SHORT: HistoryOverrides = HistoryOverrides {
    max_bytes: Some(Some(4_000)),
    ..ON
};

fn keeping(number: u8, history: HistoryOverrides, mirror: Option<Mirror>) -> Broker {
    let mut settings = with_history(Settings::default(), history);
    settings.journal.file_size = 256 * 1024;
    let mut broker = Broker::come_up_as(number, settings, PairOptions::default());
    broker.sites = mirror.map(sites).unwrap_or_default();
    broker.restart();
    broker
}

fn link(source: &mut Broker, target: &mut Broker) {
    source.greet(target);
    source.exchange_with(target);
}

/// Lets two sites that mirror to each other exchange all, with their offsets.
fn settle(one: &mut Broker, other: &mut Broker) {
    for _ in 0..3 {
        one.exchange_with(other);
        other.exchange_with(one);
        one.pass(200);
        other.pass(200);
    }
}

fn link_both(one: &mut Broker, other: &mut Broker) {
    one.greet(other);
    other.greet(one);
    settle(one, other);
}

fn dual(of_one: HistoryOverrides, of_other: HistoryOverrides) -> (Broker, Broker) {
    let (mut one, mut other) = (
        keeping(1, of_one, Some(mirror())),
        keeping(2, of_other, Some(mirror())),
    );
    link_both(&mut one, &mut other);
    (one, other)
}

fn publish(site: &mut Broker, numbers: Range<u32>) {
    for body in numbered(numbers) {
        site.send(1, message("news", &body), Some(Multicast));
    }
    site.rest();
}

/// All that a stream delivers. The first `acknowledged` messages are acknowledged.
fn read(site: &mut Broker, stream: &str, acknowledged: usize) -> Vec<String> {
    site.connect(READER, "a");
    site.consume(READER, 1, stream, None);
    let all = site.take_deliveries(READER);
    site.accept_all(READER, &all[..acknowledged]);
    site.ask(
        READER,
        Command::Consumer(ConsumerId(1), ConsumerCommand::Close(None)),
    );
    site.lose(READER);
    site.rest();
    all.iter().map(|it| body(&it.message)).collect()
}

fn history(site: &mut Broker) -> Vec<String> {
    read(site, "news;x-stream-offset=first", 0)
}

fn info(site: &mut Broker, member: &str) -> Option<i64> {
    let text = Json::parse(&site.result("broker", "getHistoryInfo", r#"["news"]"#)).ok()?;
    Json::parse(text.as_text()?).ok()?.get(member)?.as_number()
}

#[test]
fn a_new_mirror_copies_the_consumed_and_the_queued_messages_in_order_with_their_times() {
    let (mut source, mut target) = (keeping(1, ON, None), keeping(2, ON, None));
    source.create_queue_on("daily", "news", "MULTICAST");
    publish(&mut source, 0..30);
    source.take("news::daily", is_even);
    source.sites = sites(mirror());
    source.restart();
    source.pass(60_000);
    target.now = source.now;
    link(&mut source, &mut target);
    target.restart();
    assert_eq!(
        (history(&mut target), target.count("daily")),
        (numbered(0..30), 15)
    );
    assert_eq!(
        info(&mut target, "firstTime").expect("a time"),
        info(&mut source, "firstTime").expect("a time")
    );
}

#[test]
fn purged_events_are_made_up_for_in_order_and_are_not_listed_again_after_a_restart() {
    let (mut source, mut target) = (keeping(1, ON, Some(mirror())), keeping(2, ON, None));
    link(&mut source, &mut target);
    publish(&mut source, 0..20);
    source.exchange_with(&mut target);
    publish(&mut source, 20..50);
    purge(&mut source, &queue_name("dr"));
    publish(&mut source, 50..60);
    source.limit_work();
    target.limit_work();
    source.exchange_with(&mut target);
    assert_eq!(
        repairs(&mut source),
        [MirrorNotice::Repaired {
            sent: 40,
            removed: 0
        }]
    );
    source.restart();
    target.restart();
    source.greet(&mut target);
    assert!(source.exchange_with(&mut target) < 1_000);
    assert_eq!(
        (repairs(&mut source), history(&mut target)),
        (vec![], numbered(0..60))
    );
}

#[test]
fn a_target_with_a_gap_still_stores_a_message_whose_producer_waits_for_it() {
    let (mut source, mut target) = (keeping(1, ON, None), keeping(2, ON, None));
    publish(&mut source, 0..3);
    source.sites = sites(Mirror {
        sync: true,
        ..mirror()
    });
    source.restart();
    source.greet(&mut target);
    source.connect(3, "a");
    source.send(3, message("news", "m3"), Some(Multicast));
    source.exchange_with(&mut target);
    assert_eq!(history(&mut target), numbered([3, 0, 1, 2]));
}

#[test]
fn a_wiped_or_restored_site_gets_the_history_and_the_offset_back() {
    for is_wiped in [false, true] {
        let (mut one, mut other) = dual(ON, ON);
        publish(&mut one, 0..3);
        settle(&mut one, &mut other);
        let backup = (
            one.files.clone(),
            one.state.clone(),
            one.manifest.clone(),
            one.pages.clone(),
        );
        publish(&mut one, 3..30);
        read(&mut one, BILLING, 12);
        settle(&mut one, &mut other);
        if is_wiped {
            one = keeping(3, ON, Some(mirror()));
        } else {
            (one.files, one.state, one.manifest, one.pages) = backup;
            one.restart();
        }
        other.restart();
        publish(&mut other, 30..40);
        link_both(&mut one, &mut other);
        for site in [&mut one, &mut other] {
            assert_eq!(history(site), numbered(0..40), "{is_wiped}");
            assert_eq!(read(site, BILLING, 0), numbered(12..40), "{is_wiped}");
        }
    }
}

#[test]
fn the_replacement_of_a_lost_file_does_not_return_to_its_source() {
    let (mut one, mut other) = dual(ON, ON);
    publish(&mut one, 0..30);
    settle(&mut one, &mut other);
    other.compare_with(&mut one);
    other.restart();
    let oldest = *other.pages.keys().min().expect("a file");
    other.pages.remove(&oldest);
    other.restart();
    other.give_up_files();
    assert!(history(&mut other).len() < 30);
    one.restart();
    link_both(&mut one, &mut other);
    settle(&mut one, &mut other);
    assert_eq!(history(&mut one), numbered(0..30));
    let (mut repaired, mut all) = (history(&mut other), numbered(0..30));
    repaired.sort();
    all.sort();
    assert_eq!(repaired, all);
}

#[test]
fn with_different_limits_nothing_returns_and_the_offset_follows() {
    for (of_one, of_other) in [(ON, SHORT), (SHORT, ON)] {
        let (mut one, mut other) = dual(of_one, of_other);
        publish(&mut one, 0..100);
        let kept = history(&mut one).len();
        read(&mut one, BILLING, kept - 5);
        settle(&mut one, &mut other);
        one.compare_with(&mut other);
        other.compare_with(&mut one);
        for site in [&mut one, &mut other] {
            assert_eq!(
                (repairs(site), info(site, "nextOffset")),
                (vec![], Some(100))
            );
            assert_eq!(read(site, BILLING, 0), numbered(95..100));
        }
    }
}

#[test]
fn the_retention_of_one_site_makes_no_consumer_skip_at_the_other() {
    let (mut one, mut other) = dual(ON, SHORT);
    publish(&mut one, 0..100);
    read(&mut one, BILLING, 5);
    settle(&mut one, &mut other);
    other.compare_with(&mut one);
    assert_eq!(read(&mut one, BILLING, 0), numbered(5..100));
}

#[test]
fn a_consumer_skips_nothing_at_a_site_with_another_order() {
    let (mut one, mut other) = dual(ON, ON);
    publish(&mut one, 0..3);
    publish(&mut other, 3..6);
    settle(&mut one, &mut other);
    assert_eq!(read(&mut one, BILLING, 4), numbered(0..6));
    settle(&mut one, &mut other);
    assert_eq!(read(&mut other, BILLING, 2), numbered([4, 5, 0, 1, 2]));
    settle(&mut one, &mut other);
    assert_eq!(read(&mut one, BILLING, 0), numbered([]));
}

#[test]
fn a_reset_and_a_removal_win_over_the_other_site_even_if_their_events_are_lost() {
    for is_lost in [false, true] {
        let (mut one, mut other) = dual(ON, ON);
        publish(&mut one, 0..10);
        read(&mut one, BILLING, 8);
        settle(&mut one, &mut other);
        for (operation, parameters, count) in [
            ("setStoredOffset", r#"["news","billing","2"]"#, 1),
            ("removeStoredOffset", r#"["news","billing"]"#, 0),
            ("setStoredOffset", r#"["news","billing","2"]"#, 1),
        ] {
            one.result("broker", operation, parameters);
            one.rest();
            if is_lost {
                purge(&mut one, &queue_name("dr"));
            }
            other.compare_with(&mut one);
            settle(&mut one, &mut other);
            for site in [&mut one, &mut other] {
                assert_eq!(info(site, "storedOffsetCount"), Some(count), "{operation}");
                assert!(count == 0 || read(site, BILLING, 0) == numbered(2..10));
            }
        }
    }
}
