// SPDX-License-Identifier: Apache-2.0
//! What the two sides of a mirror keep across restarts, failovers and compaction.

use super::*;

#[test]
fn a_target_has_what_is_left_at_its_source_whichever_side_restarts_and_whether_or_not_they_page() {
    for of_all in [AddressSettingsOverrides::default(), small()] {
        let of_all = AddressSettingsOverrides {
            max_read_page_messages: Some(None),
            ..of_all
        };
        let (mut source, mut target) = one_way(&of_all);
        source.send_many(1, "orders", 0..60);
        source.restart();
        source.mirror_to(&mut target);
        target.restart();
        source.take("orders", is_even);
        source.restart();
        source.mirror_to(&mut target);
        target.restart();
        assert_eq!(target.consume_all("orders"), numbered((1..60).step_by(2)));
    }
}

#[test]
fn events_that_are_sent_again_after_a_restart_of_the_target_change_nothing() {
    let (mut source, mut target) = one_way(&Default::default());
    source.send_many(1, "orders", 0..1);
    source.result("broker", "destroyQueue", r#"["orders"]"#);
    source.send_many(1, "orders", 1..4);
    source.take("orders", is_even);
    let events = source.mirror_events();
    for _ in 0..2 {
        assert_eq!(target.apply_events(&events), events.len());
        target.restart();
    }
    assert_eq!(target.consume_all("orders"), numbered([1, 3]));
}

#[test]
fn a_target_confirms_nothing_before_it_is_on_the_disk_and_nothing_behind_a_refused_event() {
    let (mut source, mut target) = one_way(&Default::default());
    source.send_many(1, "orders", 0..2);
    let events = source.mirror_events();
    let malformed = MirrorEvent::new(Action::CreateQueue, 0)
        .command(&queue_name("dr"), Bytes::from_static(b"{"));
    assert_eq!(
        target.apply_events(&[&[malformed], &events[..]].concat()),
        0
    );
    assert_eq!(target.queue_len("orders"), None);
    target.hold_disk = true;
    assert_eq!(target.apply_events(&events), 0);
    target.restart();
    assert_eq!(target.apply_events(&events), events.len());
    assert_eq!(target.consume_all("orders"), numbered(0..2));
}

#[test]
fn a_crash_leaves_a_message_and_its_event_both_or_neither() {
    let (mut source, mut target) = one_way(&Default::default());
    source.send_many(1, "orders", 0..1);
    source.hold_disk = true;
    source.send_many(1, "orders", 1..2);
    let batch = source.waiting.pop().expect("the send");
    let (write, files) = (&batch.writes[0], source.files.clone());
    let bytes = write.pieces.concat();
    let mut outcomes = Vec::new();
    for length in (0..bytes.len()).step_by(13).chain([bytes.len()]) {
        let mut torn = site(1, &Default::default(), Some(mirror()));
        (torn.files, torn.state, torn.manifest) =
            (files.clone(), source.state.clone(), source.manifest.clone());
        let file = torn
            .files
            .get_mut(&write.segment)
            .expect("the open segment");
        file[write.offset as usize..][..length].copy_from_slice(&bytes[..length]);
        torn.restart();
        target = site(2, &Default::default(), None);
        torn.mirror_to(&mut target);
        outcomes.push((torn.count("orders"), target.count("orders")));
    }
    outcomes.dedup();
    assert_eq!(outcomes, [(1, 1), (2, 2)]);
    assert_eq!(target.consume_all("orders"), numbered(0..2));
}

#[test]
fn an_acknowledgement_that_precedes_its_message_waits_for_it_across_a_restart() {
    let (mut source, mut target) = one_way(&Default::default());
    source.create_queue_on("orders", "orders", "ANYCAST");
    source.mirror_to(&mut target);
    source.send_many(1, "orders", 0..4);
    source.take("orders", is_even);
    let (messages, acknowledgements) = split(source.mirror_events());
    assert_eq!(target.apply_events(&acknowledgements), 2);
    target.restart();
    target.apply_events(&messages);
    assert_eq!(target.consume_all("orders"), numbered([1, 3]));
}

#[test]
fn a_message_that_a_consumer_of_the_target_holds_is_removed_when_it_returns() {
    for is_restarted in [false, true] {
        let (mut source, mut target) = one_way(&small());
        source.send_many(1, "orders", 0..6);
        source.mirror_to(&mut target);
        target.open_reader(3, "orders");
        assert_eq!(target.take_deliveries(3).len(), 6);
        source.take("orders", is_even);
        source.mirror_to(&mut target);
        assert_eq!(target.count("orders"), 6);
        match is_restarted {
            true => target.restart(),
            false => target.lose(3),
        }
        assert_eq!(target.consume_all("orders"), numbered([1, 3, 5]));
    }
}

#[test]
fn acknowledgements_of_paged_messages_read_only_their_pages_and_each_once() {
    let (mut source, mut target) = (
        site(1, &Default::default(), Some(mirror())),
        site(2, &small(), None),
    );
    (source.is_checked, target.is_checked) = (false, false);
    source.send_many(1, "orders", 0..3_000);
    // A page is closed only at the end of a turn.
    for events in source.mirror_events().chunks(20) {
        target.apply_events(events);
    }
    target.restart();
    let pages = target.pages_left();
    assert!(pages > 100, "{pages}");
    source.take("orders", |it| body(it) == "m3");
    source.mirror_to(&mut target);
    assert_eq!((target.count("orders"), target.reads.len()), (2_999, 1));
    source.consume_all("orders");
    let mut backwards = source.mirror_events();
    backwards.reverse();
    assert_eq!(target.apply_events(&backwards), 2_999);
    assert_eq!((target.count("orders"), target.pages_left()), (0, 0));
    assert!(
        target.reads.len() <= pages,
        "{} reads of {pages} pages",
        target.reads.len()
    );
}

#[test]
fn the_backups_of_both_sites_go_on_where_their_primaries_have_stopped() {
    let pair = |of_sites: Arc<SiteSettings>, number| {
        let mut pair = Pair::of([true, false].map(|is_primary| {
            let settings = Settings {
                pair: pairs::settings(is_primary).pair,
                ..settings(&small())
            };
            let mut broker = Broker::come_up_as(number, settings, PairOptions::default());
            broker.sites = Arc::clone(&of_sites);
            broker.crash_and_come_up();
            broker
        }));
        pair.pass(200);
        pair
    };
    let (mut alone, mut target) = (
        site(3, &Default::default(), Some(mirror())),
        pair(Arc::default(), 2),
    );
    let fail_over = |mut pair: Pair| {
        pair.exchange();
        pair.kill(0);
        pair.pass(10_000);
        let [_, mut backup] = pair.brokers;
        backup.open_clients();
        backup
    };
    alone.send_many(1, "orders", 0..30);
    target.brokers[0].connect(IN, "mirror");
    target.brokers[0].ask(
        IN,
        Command::Site(SiteCommand::MaySend(SESSION, queue_name("dr"), Ticket(1))),
    );
    let events = alone.mirror_events();
    for event in &events {
        target.brokers[0].send(IN, event.clone(), None);
    }
    assert!(
        target.brokers[0].told(IN).is_empty(),
        "the backup has nothing yet"
    );
    let mut target = fail_over(target);
    target.apply_events(&events);
    alone.take("orders", is_even);
    alone.mirror_to(&mut target);
    assert_eq!(target.consume_all("orders"), numbered((1..30).step_by(2)));

    let mut source = pair(sites(mirror()), 1);
    source.brokers[0].connect(1, "a");
    source.brokers[0].send_many(1, "failed", 0..30);
    fail_over(source).mirror_to(&mut target);
    assert_eq!(target.consume_all("failed"), numbered(0..30));
}

#[test]
fn compaction_keeps_identities_early_acknowledgements_and_the_spans_of_pages() {
    let journal = JournalSettings {
        file_size: 16 * 1024,
        ..JournalSettings::default()
    };
    let mut target = Broker::come_up_as(
        2,
        Settings {
            journal,
            ..settings(&small())
        },
        PairOptions::default(),
    );
    target.open_clients();
    let mut source = site(1, &Default::default(), Some(mirror()));
    source.send_many(1, "orders", 0..30);
    source.mirror_to(&mut target);
    source.send_many(1, "orders", 30..32);
    source.take("orders", |it| body(it) == "m30");
    let (late, early) = split(source.mirror_events());
    target.apply_events(&early);
    let oldest = *target.files.keys().next_back().expect("a segment");
    while target.files.keys().next().is_some_and(|it| *it <= oldest) {
        target.send_many(1, "churn", 0..50);
        target.consume_all("churn");
    }
    target.restart();
    target.apply_events(&late);
    source.take("orders", is_even);
    source.mirror_to(&mut target);
    assert_eq!(target.consume_all("orders"), numbered((1..32).step_by(2)));
}

/// `conformance/golden/README.md` describes the data.
#[test]
fn the_golden_data_of_a_mirror_keeps_its_meaning() {
    let folder =
        PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../conformance/golden/level-3/mirror");
    let read = |name: &str| fs::read(folder.join(name)).ok();
    let mut broker = Broker::start(Settings::default());
    let segment = |it: Segment| Some((it, read(&format!("journal/{}", it.file_name()))?));
    broker.files = (1..).map(Segment).map_while(segment).collect();
    (broker.state, broker.manifest) = (
        read("journal/node.state").map(Bytes::from),
        read("journal/journal.manifest"),
    );
    for file in fs::read_dir(folder.join("paging")).expect("pages") {
        let name = file
            .expect("a page")
            .file_name()
            .to_string_lossy()
            .into_owned();
        let id = name
            .trim_start_matches("hind-page-")
            .trim_end_matches(".hpg")
            .parse()
            .map(PageId);
        broker
            .pages
            .extend(id.ok().zip(read(&format!("paging/{name}"))));
    }
    broker.sites = sites(mirror());
    broker.restart();
    let events = broker.mirror_events();
    let events = Vec::from_iter(events.iter().filter_map(MirrorEvent::of));
    let count = |action, origin: &str| {
        events
            .iter()
            .filter(|it| it.action == action && it.origin.starts_with(origin))
            .count()
    };
    assert_eq!(
        (count(Action::Send, "elsewhere"), count(Action::Send, "")),
        (20, 21)
    );
    assert_eq!(
        (
            count(Action::Acknowledge, ""),
            count(Action::DeleteQueue, "")
        ),
        (1, 1)
    );
    let event = |action, id: u64| {
        let queues = ["paged.mirrored"]
            .into_iter()
            .filter(|_| action != Action::Send)
            .collect();
        let event = MirrorEvent {
            origin: "elsewhere",
            via: "elsewhere",
            id,
            address: "paged.mirrored",
            queues,
            ..MirrorEvent::new(action, 0)
        };
        event.wrap(&message(&queue_name("dr"), &format!("m{id}")))
    };
    // A repetition, the message of the early acknowledgement, and acknowledgements in memory and in a sealed page.
    let further = [
        event(Action::Send, 5),
        event(Action::Send, 21),
        event(Action::Acknowledge, 1),
        event(Action::Acknowledge, 4),
    ];
    assert_eq!(broker.apply_events(&further), 4);
    assert_eq!(
        broker.consume_all("paged.mirrored"),
        numbered((2..=20).filter(|it| *it != 4))
    );
}
