// SPDX-License-Identifier: Apache-2.0
//! A target has all of a transaction, or none of it.

use super::*;
use crate::harness::xa;
use crate::work_budget::{ANSWER, OPEN, commit};

const WORKER: u64 = 3;
const HELD: &str = "$ACTIVEMQ_ARTEMIS_MIRROR.held";
/// Several parts of a commit under [`Broker::limit_work`].
const LARGE: u64 = 50;

/// All queues page, and a consumer can hold all jobs.
fn paged() -> AddressSettingsOverrides {
    AddressSettingsOverrides {
        max_read_page_messages: Some(Some(100)),
        page_size_bytes: Some(3_000),
        ..small()
    }
}

/// Sites that have `jobs` inputs.
fn with_inputs(of_all: &AddressSettingsOverrides, mirror: Mirror, jobs: u64) -> (Broker, Broker) {
    let (mut source, mut target) = (site(1, of_all, Some(mirror)), site(2, of_all, None));
    source.create_queue_on("out", "out", "ANYCAST");
    source.meet(&mut target);
    source.connect(4, "a");
    for _ in 0..jobs {
        source.send(4, message("in", "input"), Some(Anycast));
    }
    source.mirror_to(&mut target);
    (source, target)
}

/// Such sites, and the events of a commit of all jobs.
fn committed(of_all: &AddressSettingsOverrides, jobs: u64) -> (Broker, Broker, Vec<Message>) {
    let (mut source, target) = with_inputs(of_all, mirror(), jobs);
    source.work(jobs);
    source.ask(WORKER, commit());
    source.rest();
    let events = source.mirror_events();
    (source, target, events)
}

impl Broker {
    fn work(&mut self, jobs: u64) {
        self.open_reader(WORKER, "in");
        self.transaction(WORKER, 5, TransactionCommand::Begin(SESSION));
        self.work_in(jobs, OPEN);
    }

    fn work_in(&mut self, jobs: u64, transaction: Option<TransactionId>) {
        for delivery in 1..=jobs {
            self.rest();
            self.settle_in(WORKER, 1, delivery, Outcome::Accepted, transaction);
            self.send_in(WORKER, message("out", "result"), Some(Anycast), transaction);
        }
        self.limit_work();
    }

    /// Commits until the first results are durable.
    fn commit_partly(&mut self) {
        self.hold_disk = true;
        self.ask(WORKER, commit());
        while self.count("out") < LARGE / 2 {
            self.input(Input::Time);
            self.complete_disk();
        }
    }

    fn jobs(&self) -> (u64, u64) {
        (self.count("in"), self.count("out"))
    }

    /// Applies events, each twice and over a link of its own. Only the last may change the queues.
    fn apply_singly(&mut self, events: &[Message]) {
        let before = self.jobs();
        for event in events {
            assert_eq!(self.jobs(), before);
            assert_eq!(self.apply_events(&[event.clone(), event.clone()]), 2);
        }
        assert_eq!(self.count(HELD), 0);
    }
}

#[test]
fn a_commit_takes_effect_with_its_last_event_whether_or_not_the_sites_page() {
    for (of_all, jobs) in [
        (Default::default(), 1),
        (Default::default(), LARGE),
        (paged(), LARGE),
    ] {
        let (_, mut target, events) = committed(&of_all, jobs);
        let (first, rest) = events.split_at(events.len() / 2);
        target.apply_events(first);
        target.restart();
        target.result("broker", "takeOverMirrors", "");
        assert_eq!(target.jobs(), (jobs, 0));
        target.apply_singly(rest);
        target.apply_events(&events);
        assert_eq!((target.jobs(), target.count(HELD)), ((0, jobs), 0));
    }
}

#[test]
fn a_prepared_branch_crosses_whole() {
    for jobs in [1, LARGE] {
        let (mut source, mut target) = with_inputs(&Default::default(), mirror(), jobs);
        let (xid, ask) = (|| xa::xid("x"), |it| Command::Xa(SESSION, it, ANSWER));
        source.open_reader(WORKER, "in");
        source.ask(WORKER, ask(XaCommand::Start(xid(), xa::WORK)));
        source.work_in(jobs, xa::IN);
        for step in [
            XaCommand::End {
                xid: xid(),
                failed: false,
            },
            XaCommand::Prepare(xid()),
            XaCommand::Commit {
                xid: xid(),
                one_phase: false,
            },
        ] {
            source.ask(WORKER, ask(step));
            source.rest();
        }
        target.apply_singly(&source.mirror_events());
        assert_eq!(target.jobs(), (0, jobs));
    }
}

#[test]
fn a_move_crosses_whole_and_a_plain_send_is_not_held() {
    let (mut source, mut target) = with_inputs(&Default::default(), mirror(), 1);
    assert_eq!(target.queue_len(HELD), None);
    source.result("queue.in", "moveMessages", r#"["", "out"]"#);
    target.apply_singly(&source.mirror_events());
    assert_eq!(target.jobs(), (0, 1));
}

#[test]
fn a_target_that_crashes_in_the_middle_finishes_without_its_source_and_passes_it_on_whole() {
    for of_all in [Default::default(), paged()] {
        let [mut source, mut middle] = [1, 2].map(|it| site(it, &of_all, Some(mirror())));
        let mut end = site(3, &of_all, None);
        source.meet(&mut middle);
        middle.meet(&mut end);
        source.create_queue_on("out", "out", "ANYCAST");
        source.send_many(1, "in", 0..LARGE as u32);
        source.mirror_to(&mut middle);
        middle.mirror_to(&mut end);
        source.work(LARGE);
        source.ask(WORKER, commit());
        let mut events = source.mirror_events();
        let last = events.pop().expect("the end");
        middle.apply_events(&events);
        middle.accept_link();

        middle.limit_work();
        middle.hold_disk = true;
        middle.send(IN, last, None);
        while middle.count("out") < LARGE / 2 {
            middle.input(Input::Time);
            middle.complete_disk();
        }
        assert!(middle.count("in") > 0, "the transaction is applied in part");
        middle.hold_disk = false;
        middle.restart();
        assert_eq!((middle.jobs(), middle.count(HELD)), ((0, LARGE), 0));
        end.apply_singly(through_end(&middle.mirror_events()));
        assert_eq!(end.jobs(), (0, LARGE));
    }
}

/// The events up to the first end of a transaction.
fn through_end(events: &[Message]) -> &[Message] {
    let is_end = |it| MirrorEvent::of(it).expect("an event").action == Action::Transaction;
    &events[..=events.iter().position(is_end).expect("an end")]
}

#[test]
fn a_source_that_crashes_in_a_large_commit_continues_the_same_transaction() {
    let (mut source, mut target) = with_inputs(&Default::default(), mirror(), LARGE);
    source.work(LARGE);
    source.commit_partly();
    source.hold_disk = false;
    source.restart();
    target.apply_singly(through_end(&source.mirror_events()));
    assert_eq!(target.jobs(), (0, LARGE));
}

#[test]
fn with_sync_all_clients_of_a_large_commit_wait_for_its_end() {
    for of_all in [Default::default(), paged()] {
        let (mut source, mut target) = with_inputs(
            &of_all,
            Mirror {
                sync: true,
                ..mirror()
            },
            LARGE,
        );
        let node = source.node_id();
        source.open_reader(5, "out");
        source.work(LARGE);
        source.commit_partly();
        let first = source.take_deliveries(5).swap_remove(0);
        source.accept_all(5, &[first]);
        source.send(4, message("out", "other"), Some(Anycast));
        while !source.waiting.is_empty() {
            source.complete_disk();
        }
        source.hold_disk = false;
        source.open_reader(OUT, &queue_name("dr"));
        while let events @ [_, ..] = &source.take_deliveries(OUT)[..] {
            for event in events {
                assert_eq!(
                    (source.told(WORKER), source.told(4), target.jobs()),
                    (vec![], vec![], (LARGE, 0))
                );
                target.apply_events(&[arriving(&event.message, &node)]);
                source.accept_all(OUT, std::slice::from_ref(event));
            }
        }
        assert_eq!(
            (
                source.told(WORKER).len(),
                source.told(4).len(),
                target.jobs()
            ),
            (1, 1, (0, LARGE))
        );
    }
}

#[test]
fn a_transaction_that_has_lost_its_end_blocks_nothing_and_a_comparison_makes_up_for_it() {
    let (mut source, mut target, events) = committed(&Default::default(), LARGE);
    target.apply_events(&events[..events.len() - 9]);
    source.send_many(1, "out", 0..1);
    source.mirror_to(&mut target);
    assert_eq!(target.jobs(), (LARGE, 1));
    target.accept_link();
    source.compare_with(&mut target);
    assert_eq!((target.jobs(), target.count(HELD)), ((0, LARGE + 1), 0));
}

#[test]
fn the_events_of_a_source_that_never_returns_are_discarded_after_a_week() {
    let (_, mut target, events) = committed(&Default::default(), 1);
    target.apply_events(&events[..2]);
    target.pass(7 * 24 * 3_600_000 - 1);
    assert_eq!(target.count(HELD), 2);
    target.pass(1);
    assert_eq!(
        target.mirror_notices(),
        [MirrorNotice::TransactionAbandoned(2)]
    );
    assert_eq!((target.count("in"), target.count(HELD)), (1, 0));
}

#[test]
fn a_transaction_beyond_the_limit_is_applied_in_parts_and_loses_nothing() {
    let (mut source, _, events) = committed(&Default::default(), LARGE);
    let mut limited = settings(&Default::default());
    limited.engine.limits.transaction_bytes = 2_000;
    let mut target = Broker::come_up_as(3, limited, PairOptions::default());
    target.restart();
    assert_eq!(target.apply_events(&events), events.len());
    assert!(
        target
            .mirror_notices()
            .contains(&MirrorNotice::TransactionSplit)
    );
    assert_eq!(target.consume_all("out"), source.consume_all("out"));
}
