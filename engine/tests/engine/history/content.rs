// SPDX-License-Identifier: Apache-2.0
//! Which messages a history has, after restarts, failovers and damage too.

use hind_model::message::{Message, properties};

use super::*;
use crate::harness::pairs::{self, Pair, take_over};
use crate::harness::resources::temporary;
use crate::large_message::bodies::{SIZE, body, download, send_large};

#[test]
fn a_history_keeps_consumed_and_unrouted_messages_with_their_offsets_across_restarts() {
    let mut broker = keeping(ON);
    broker.send_many(1, "q", 0..30);
    broker.send_many(1, "news", 0..5);
    let news = broker.node.engine().state().addresses.named("news");
    assert_eq!(news.map(|it| (it.routed, it.unrouted)), Some((5, 0)));
    broker.consume(2, 1, "q", Some(Anycast));
    assert_eq!(broker.drain(2, 1).len(), 30);
    for end in [33, 34, 60] {
        restart(&mut broker);
        let known = read(&mut broker, "q", "first").len();
        broker.send_many(1, "q", known.try_into().expect("few")..end);
        assert_eq!(read(&mut broker, "q", "first"), numbered(0..end.into()));
    }
    assert_eq!(read(&mut broker, "news", "first"), numbered(0..5));
    assert_eq!(broker.count("q"), 30, "reading removes nothing");
    assert_eq!(events(&mut broker), []);
}

#[test]
fn only_committed_durable_messages_are_kept_and_duplicates_once() {
    let mut broker = keeping(ON);
    let volatile = Message {
        durable: false,
        ..message("q", "volatile")
    };
    broker.send(1, volatile, Some(Anycast));
    for (id, end) in [
        (1, TransactionCommand::Rollback(None)),
        (2, TransactionCommand::Commit(None)),
    ] {
        broker.transaction(1, id, TransactionCommand::Begin(SESSION));
        let sent = message("q", &format!("in {id}"));
        broker.send_in(1, sent, Some(Anycast), Some(TransactionId(id)));
        let once = with_property(
            message("q", "once"),
            properties::DUPLICATE_ID,
            Value::Text("d"),
        );
        broker.send(1, once, Some(Anycast));
        broker.transaction(1, id, end);
    }
    let kept = [(0, "once".to_owned()), (1, "in 2".to_owned())];
    assert_eq!(read(&mut broker, "q", "first"), kept);
}

#[test]
fn a_message_is_read_only_when_it_is_durable() {
    let mut broker = keeping(ON);
    broker.send_many(1, "q", 0..1);
    broker.consume(2, 1, "q;x-stream-offset=first", None);
    broker.hold_disk = true;
    broker.send_many(1, "q", 1..20);
    assert_eq!(received(&mut broker), numbered(0..1));
    broker.hold_disk = false;
    broker.complete_disk();
    assert_eq!(received(&mut broker), numbered(1..20));
}

#[test]
fn a_paging_address_and_a_compacted_journal_keep_the_history_whole() {
    let mut settings = with_history(Settings::default(), ON);
    settings.journal.file_size = 8_192;
    let paging = AddressSettingsOverrides {
        max_size_messages: Some(Some(3)),
        ..AddressSettingsOverrides::default()
    };
    let matches = &mut settings.engine.address_settings;
    matches.insert("q", paging).expect("a valid match");
    let mut broker = started(settings);
    broker.send_many(1, "quiet", 0..2);
    broker.consume(2, 1, "q", Some(Anycast));
    for round in 0..10 {
        broker.send_many(1, "q", round * 50..round * 50 + 50);
        assert_eq!(broker.drain(2, 1).len(), 50);
    }
    assert!(
        broker.files.keys().all(|it| it.0 > 3),
        "the first segments are released"
    );
    let before = broker.node.engine().state().durable_digest();
    restart(&mut broker);
    assert_eq!(broker.node.engine().state().durable_digest(), before);
    assert_eq!(read(&mut broker, "q", "first"), numbered(0..500));
    assert_eq!(read(&mut broker, "quiet", "first"), numbered(0..2));
}

#[test]
fn a_history_outlasts_its_address() {
    let mut broker = keeping(ON);
    broker.send_many(1, "q", 0..3);
    let (address, ticket) = ("q".into(), broker.ticket());
    broker.ask(
        1,
        Command::Resource(SESSION, ResourceCommand::DeleteAddress { address }, ticket),
    );
    assert_eq!(broker.queue_len("q"), None);
    broker.send_many(1, "q", 3..5);
    assert_eq!(read(&mut broker, "q", "first"), numbered(0..5));
}

#[test]
fn a_topic_that_a_non_durable_subscriber_has_created_keeps_a_history_and_a_temporary_queue_none() {
    let mut broker = keeping(ON);
    let subscription = CreateQueue {
        address: "news".into(),
        routing: Some(Multicast),
        ..temporary("subscription")
    };
    broker.create(1, subscription);
    broker.create(1, temporary("reply"));
    broker.send(1, message("news", "m0"), Some(Multicast));
    broker.send(1, message("reply", "m0"), Some(Anycast));
    assert_eq!(read(&mut broker, "news", "first"), numbered(0..1));
    assert_eq!(broker.count("reply"), 1);
    assert!(
        broker
            .node
            .engine()
            .state()
            .histories
            .named("reply")
            .is_none()
    );
}

#[test]
fn a_large_body_stays_until_its_page_is_deleted() {
    let mut broker = keeping(HistoryOverrides {
        max_age: Some(Some(std::time::Duration::from_secs(60))),
        ..ON
    });
    for _ in 0..2 {
        send_large(&mut broker, message("news", ""), Some(Multicast));
    }
    restart(&mut broker);
    broker.consume(2, 1, "news;x-stream-offset=first", None);
    let given = deliveries(&mut broker);
    assert_eq!(Vec::from_iter(given.iter().map(offset_of)), [0, 1]);
    assert!(download(&mut broker, 2, 1, &given[1]) == body(SIZE));
    close(&mut broker, 1);
    assert_eq!(broker.node.engine().state().large_bodies().len(), 2);
    broker.pass(60_000);
    assert_eq!(broker.node.engine().state().large_bodies().len(), 0);
}

#[test]
fn a_backup_has_the_same_offsets_and_repairs_a_damaged_file() {
    let mut pair = Pair::with(|primary| with_history(pairs::settings(primary), ON));
    let primary = &mut pair.brokers[0];
    primary.connect(1, "a");
    primary.connect(2, "a");
    for round in 0..5 {
        pair.brokers[0].send_many(1, "q", round * 9..round * 9 + 9);
        pair.exchange();
    }
    assert_eq!(pair.digest(0), pair.digest(1));
    let page = files(&pair.brokers[0])[1];
    pair.brokers[0].pages.get_mut(&page).expect("a file")[300] ^= 1;
    pair.brokers[0].consume(2, 1, "q;x-stream-offset=first", None);
    let mut all = Vec::new();
    for _ in 0..5 {
        pair.pass(100);
        all.extend(received(&mut pair.brokers[0]));
    }
    assert_eq!(all, numbered(0..45));
    assert_eq!(pair.brokers[0].pages[&page], pair.brokers[1].pages[&page]);
    take_over(&mut pair);
    let backup = &mut pair.brokers[1];
    backup.send_many(2, "q", 45..50);
    assert_eq!(read(backup, "q", "first"), numbered(0..50));
}

#[test]
fn a_damaged_file_waits_for_an_absent_backup_that_has_it() {
    let mut pair = Pair::with(|primary| with_history(pairs::settings(primary), ON));
    pair.brokers[0].connect(2, "a");
    pair.brokers[0].send_many(2, "q", 0..15);
    pair.pass(500);
    pair.kill(1);
    pair.pass(1_000);
    let primary = &mut pair.brokers[0];
    let page = files(primary)[0];
    primary.pages.get_mut(&page).expect("a file")[300] ^= 1;
    primary.consume(2, 1, "q;x-stream-offset=first", None);
    assert_eq!(received(primary), []);
    pair.restart(1);
    pair.pass(2_000);
    assert_eq!(received(&mut pair.brokers[0]), numbered(0..15));
}

#[test]
fn damaged_truncated_and_given_up_files_are_reported_once_and_skipped() {
    let mut broker = keeping(ON);
    broker.send_many(1, "q", 0..60);
    let pages = files(&broker);
    broker.pages.get_mut(&pages[0]).expect("a file")[300] ^= 1;
    broker
        .pages
        .get_mut(&pages[1])
        .expect("a file")
        .truncate(333);
    broker.pages.remove(&pages[3]);
    restart(&mut broker);
    let missing = HistoryEvent::Missing {
        files: 1,
        first: pages[3],
    };
    assert_eq!(events(&mut broker), [missing]);
    broker.give_up_files();
    let got = read(&mut broker, "q", "first");
    let (mut expected, mut damaged) = (numbered(0..60), Vec::new());
    for event in events(&mut broker) {
        let HistoryEvent::Damaged { page, offsets, .. } = event else {
            panic!("{event:?}");
        };
        expected.retain(|(offset, _)| !offsets.contains(offset));
        damaged.push((page, offsets.count() == 1));
    }
    assert_eq!(
        damaged,
        [(pages[0], true), (pages[1], false), (pages[3], false)]
    );
    assert_eq!(got, expected);
    assert_eq!(read(&mut broker, "q", "first"), expected);
    assert_eq!(events(&mut broker), []);
}

/// Passes messages through `q`, which keeps no history, until the first segment has been released.
fn compact(broker: &mut Broker) {
    let first = *broker.files.keys().next_back().expect("a segment");
    broker.consume(2, 7, "q", Some(Anycast));
    while broker.files.keys().any(|it| *it <= first) {
        broker.send_many(1, "q", 0..20);
        assert_eq!(broker.drain(2, 7).len(), 20);
    }
    close(broker, 7);
}

#[test]
fn quiet_histories_get_no_files_from_compaction_or_a_start_and_keep_their_times() {
    let mut settings = with_history(Settings::default(), ON);
    settings.journal.file_size = 8_192;
    let off = HistoryOverrides {
        enabled: Some(false),
        ..ON
    };
    settings.engine.address_settings.put_history("q", off);
    let mut broker = started(settings);
    let mut times = Vec::new();
    for number in 0..4 {
        broker.pass(1_000);
        times.push(broker.now.wall);
        for address in ["a", "b", "c"] {
            broker.send_many(1, address, number..number + 1);
        }
        compact(&mut broker);
        let before = broker.node.engine().state().durable_digest();
        restart(&mut broker);
        assert_eq!(broker.node.engine().state().durable_digest(), before);
    }
    assert_eq!(broker.pages.len(), 0);
    let pages = &broker.node.engine().state().pages;
    for (page, _) in pages.of_histories() {
        assert_eq!(
            Vec::from_iter(pages.history_entries(page).map(|it| it.at.time)),
            times
        );
    }
    assert_eq!(read(&mut broker, "b", "first"), numbered(0..4));
}

#[test]
fn small_pages_of_many_histories_are_sealed_one_at_a_time() {
    let mut broker = keeping(ON);
    broker.page_answers = Some(Vec::new());
    // Each fills its first page, and begins a second.
    (0..5).for_each(|it| broker.send_many(1, &format!("h{it}"), 0..12));
    for files in 1..=5 {
        assert_eq!(broker.pages.len(), files);
        broker.answer_pages();
    }
    broker.page_answers = None;
    assert_eq!(read(&mut broker, "h4", "first"), numbered(0..12));
}
