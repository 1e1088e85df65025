// SPDX-License-Identifier: Apache-2.0
//! The limits of histories: age, size, and the free space of the disk.

use std::time::Duration;

use hind_ha::input::{DiskUsage, Input};
use hind_model::history::settings::JournalRetention;

use super::*;

fn bytes_on_disk(broker: &Broker) -> usize {
    files(broker).iter().map(|it| broker.pages[it].len()).sum()
}

#[test]
fn messages_go_at_their_age_and_offsets_go_on_rising() {
    let mut broker = keeping(HistoryOverrides {
        max_age: Some(Some(Duration::from_secs(80))),
        ..ON
    });
    for round in 0..3 {
        broker.send_many(1, "q", round * 2..round * 2 + 2);
        broker.pass(20_000);
    }
    broker.pass(19_999);
    assert_eq!(read(&mut broker, "q", "first"), numbered(0..6));
    broker.pass(1);
    assert_eq!(read(&mut broker, "q", "first"), numbered(2..6));
    restart(&mut broker);
    broker.pass(40_000);
    restart(&mut broker);
    assert_eq!(files(&broker), []);
    broker.send_many(1, "q", 6..7);
    assert_eq!(read(&mut broker, "q", "first"), numbered(6..7));
}

#[test]
fn a_history_stays_within_its_size_and_a_slow_consumer_goes_on_at_the_oldest_message() {
    let mut broker = keeping(HistoryOverrides {
        max_bytes: Some(Some(8_000)),
        ..ON
    });
    broker.consume_with(2, 1, "q;x-stream-offset=first", None, |it| {
        it.credit = Credit::messages(1)
    });
    broker.send_many(1, "q", 0..1);
    assert_eq!(received(&mut broker), numbered(0..1));
    broker.send_many(1, "q", 1..300);
    assert!(
        (6_000..=8_000).contains(&bytes_on_disk(&broker)),
        "{}",
        bytes_on_disk(&broker)
    );
    let credit = ConsumerCommand::Credit(Credit::messages(1_000));
    broker.ask(2, Command::Consumer(ConsumerId(1), credit));
    let rest = received(&mut broker);
    assert_eq!(rest, numbered(rest[0].0..300));
    let missed = HistoryEvent::Missed {
        address: "q".into(),
        consumer: None,
        offsets: 1..rest[0].0,
    };
    assert_eq!(events(&mut broker), [missed]);
}

#[test]
fn the_storage_limit_counts_blocks_and_takes_from_the_largest_history() {
    let mut settings = with_history(Settings::default(), HistoryOverrides::default());
    (settings.engine.address_settings).set_retention(Some(JournalRetention {
        period: None,
        storage_limit: Some(10 * 4_096),
    }));
    let mut broker = started(settings);
    broker.send_many(1, "quiet", 0..20);
    broker.send_many(1, "busy", 0..400);
    broker.send(1, message("oversized", &".".repeat(50_000)), Some(Anycast));
    run(&mut broker);
    assert!(files(&broker).len() <= 10 + 2, "{:?}", files(&broker));
    let busy = read(&mut broker, "busy", "first");
    assert!((20..100).contains(&busy.len()), "{}", busy.len());
    assert_eq!(busy, numbered(busy[0].0..400));
    assert_eq!(
        [
            read(&mut broker, "quiet", "first"),
            read(&mut broker, "oversized", "first")
        ],
        [numbered(0..20), numbered(0..0)]
    );
}

#[test]
fn the_oldest_history_goes_before_a_producer_is_blocked() {
    let mut broker = keeping(ON);
    broker.send_many(1, "q", 0..200);
    broker.told(1);
    // `max-disk-usage` keeps 3,200 bytes free, and the headroom is 1,800 more.
    let measure = |broker: &mut Broker, free| {
        broker.input(Input::DiskUsage(DiskUsage {
            total: 32_000,
            free,
        }));
        run(broker);
    };
    let before = bytes_on_disk(&broker);
    measure(&mut broker, 5_000);
    assert_eq!(bytes_on_disk(&broker), before);
    for _ in 0..2 {
        measure(&mut broker, 3_000);
        let freed = before - bytes_on_disk(&broker);
        assert!((2_000..3_000).contains(&freed), "{freed}");
    }
    assert_eq!(events(&mut broker), [HistoryEvent::DiskShort]);
    // Something else fills the disk as fast as history frees it.
    while broker.node.engine().state().histories.bytes() > 1_000 {
        assert_eq!(broker.told(1), [""; 0]);
        broker.pass(1_000);
        measure(&mut broker, 3_000);
    }
    broker.pass(1_000);
    measure(&mut broker, 3_000);
    assert_eq!(broker.told(1), ["Blocked(DiskFull)"]);
}
