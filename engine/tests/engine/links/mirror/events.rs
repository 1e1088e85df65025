// SPDX-License-Identifier: Apache-2.0
//! Which events a source makes, and where they go.

use hind_engine::management::facts::LockState;

use super::*;
use crate::harness::history::{ON, keeping, with_history};
use crate::history;

#[test]
fn a_mirrored_message_keeps_its_priority_and_expiration_and_shows_no_further_property() {
    let (mut source, mut target) = one_way(&Default::default());
    let urgent = Message {
        priority: 9,
        expiration: 9_000_000,
        ..message("orders", "m1")
    };
    source.send_many(1, "orders", 0..1);
    source.send(1, urgent, Some(Anycast));
    source.mirror_to(&mut target);
    let read = target.take("orders", |_| true);
    let read = read.iter().map(|it| {
        (
            it.priority,
            it.expiration,
            &*it.address,
            it.all_properties().count(),
        )
    });
    assert_eq!(
        Vec::from_iter(read),
        [(9, 9_000_000, "orders", 0), (4, 0, "orders", 0)]
    );
}

#[test]
fn a_new_mirror_sends_the_backlog_in_order_and_once_despite_traffic_and_restarts() {
    let of_all = AddressSettingsOverrides {
        max_size_messages: Some(Some(100)),
        page_size_bytes: Some(50_000),
        max_read_page_bytes: Some(None),
        ..Default::default()
    };
    let (mut source, mut target) = (site(1, &of_all, None), site(2, &of_all, None));
    (source.is_checked, target.is_checked) = (false, false);
    for queue in ["daily", "weekly"] {
        source.create_queue_on(queue, "news", "MULTICAST");
    }
    source.send_many(1, "orders", 0..5_000);
    source.send_many(1, "news", 0..150);
    source.take("news::daily", is_even);
    source.sites = sites(mirror());
    source.restart();
    assert!(source.count(&queue_name("dr")) <= 4_096 && source.mirror_notices().is_empty());
    source.send_many(1, "orders", 5_000..5_010);
    source.take("orders", |it| ["m7", "m4999"].contains(&&*body(it)));
    source.restart();
    source.mirror_to(&mut target);
    assert_eq!(source.mirror_notices(), [MirrorNotice::BacklogQueued]);
    source.restart();
    source.send_many(1, "orders", 5_010..5_020);
    source.mirror_to(&mut target);
    assert_eq!(
        target.consume_all("orders"),
        numbered((0..5_020).filter(|it| ![7, 4_999].contains(it)))
    );
    assert_eq!(
        target.consume_all("news::daily"),
        numbered((1..150).step_by(2))
    );
    assert_eq!(target.consume_all("news::weekly"), numbered(0..150));
}

#[test]
fn dual_mirrors_exchange_messages_and_acknowledgements_without_reflecting_them() {
    let of_all = AddressSettingsOverrides {
        max_read_page_messages: Some(None),
        ..small()
    };
    let (mut one, mut other) = (
        site(1, &of_all, Some(mirror())),
        site(2, &of_all, Some(mirror())),
    );
    one.send_many(1, "orders", 0..30);
    other.send_many(1, "orders", 30..60);
    let exchange = |one: &mut Broker, other: &mut Broker| {
        assert!(one.mirror_to(other) + other.mirror_to(one) > 0);
        assert_eq!(one.mirror_to(other) + other.mirror_to(one), 0);
    };
    exchange(&mut one, &mut other);
    one.restart();
    assert_eq!(other.take("orders", is_even).len(), 30);
    exchange(&mut one, &mut other);
    assert_eq!(one.consume_all("orders"), numbered((1..60).step_by(2)));
    exchange(&mut one, &mut other);
    assert_eq!(other.count("orders"), 0);
}

#[test]
fn a_restarted_half_of_a_dual_mirror_announces_its_queues_only_for_a_new_filter() {
    let [mut one, mut other] = [1, 2].map(|it| site(it, &Default::default(), Some(mirror())));
    let has = |site: &mut Broker, queue| site.node.engine().state().queues.named(queue).is_some();
    one.create_queue_on("subscription", "prices", "MULTICAST");
    one.mirror_to(&mut other);
    other.mirror_to(&mut one);
    assert!(has(&mut other, "subscription"));
    one.result("broker", "destroyQueue", r#"["subscription"]"#);
    other.restart();
    other.mirror_to(&mut one);
    assert!(!has(&mut one, "subscription"));

    other.create_queue_on("replies.kept", "replies.kept", "ANYCAST");
    other.mirror_to(&mut one);
    assert!(!has(&mut one, "replies.kept"));
    other.sites = sites(Mirror {
        address_filter: "replies.kept".into(),
        ..mirror()
    });
    other.restart();
    other.mirror_to(&mut one);
    assert!(has(&mut one, "replies.kept"));
}

#[test]
fn a_site_passes_events_on_only_while_it_holds_its_lock() {
    let [mut first, mut second] = [1, 2].map(|it| site(it, &Default::default(), Some(mirror())));
    let mut third = site(3, &Default::default(), None);
    let connection = &mut Arc::make_mut(&mut second.sites).connections[0];
    Arc::make_mut(connection).lock_coordinator = Some("l".into());
    second.restart();
    for (number, state) in [(0, LockState::Unlocked), (1, LockState::Locked)] {
        second.input(Input::Lock("l".into(), state));
        first.send_many(1, "orders", number..number + 1);
        first.mirror_to(&mut second);
    }
    second.mirror_to(&mut third);
    assert_eq!(third.consume_all("orders"), numbered([1]));
}

#[test]
fn a_chain_passes_on_queues_messages_and_the_acknowledgements_of_paged_messages() {
    let mut first = site(1, &Default::default(), Some(mirror()));
    let (mut second, mut third) = (site(2, &small(), Some(mirror())), site(3, &small(), None));
    first.send_many(1, "orders", 0..40);
    first.send_many(1, "gone", 0..1);
    first.take("orders", is_even);
    first.result("broker", "destroyQueue", r#"["gone"]"#);
    first.mirror_to(&mut second);
    second.mirror_to(&mut third);
    assert_eq!(
        (third.consume_all("orders"), third.queue_len("gone")),
        (numbered((1..40).step_by(2)), None)
    );
}

#[test]
fn only_a_committed_transaction_is_mirrored() {
    let (mut source, mut target) = one_way(&Default::default());
    source.send_many(1, "orders", 0..1);
    source.open_reader(3, "orders");
    for (id, end) in [
        (1, TransactionCommand::Rollback(None)),
        (2, TransactionCommand::Commit(None)),
    ] {
        source.transaction(3, id, TransactionCommand::Begin(SESSION));
        source.settle_in(3, 1, id, Outcome::Accepted, Some(TransactionId(id)));
        source.send_in(
            3,
            message("done", &format!("m{id}")),
            Some(Anycast),
            Some(TransactionId(id)),
        );
        source.transaction(3, id, end);
    }
    source.mirror_to(&mut target);
    assert_eq!(
        (target.count("orders"), target.consume_all("done")),
        (0, numbered([2]))
    );
}

#[test]
fn dead_and_expired_messages_are_on_the_same_queues_at_both_sites_until_they_are_consumed() {
    let of_all = AddressSettingsOverrides {
        dead_letter_address: Some(Some("dead".into())),
        expiry_address: Some(Some("expired".into())),
        ..small()
    };
    let (mut source, mut target) = one_way(&of_all);
    for queue in ["dead", "expired"] {
        source.create_queue_on(queue, queue, "ANYCAST");
    }
    source.send_many(1, "orders", 0..30);
    source.mirror_to(&mut target);
    target.restart();
    source.open_reader(3, "orders");
    for delivery in 1..=30 {
        source.rest();
        source.settle(
            3,
            1,
            delivery,
            if delivery <= 10 {
                Outcome::Rejected
            } else {
                Outcome::Expired
            },
        );
    }
    source.mirror_to(&mut target);
    let counts = |it: &Broker| ["orders", "dead", "expired"].map(|queue| it.count(queue));
    assert_eq!(counts(&target), [0, 10, 20]);
    assert_eq!(
        (
            source.consume_all("dead").len(),
            source.consume_all("expired").len()
        ),
        (10, 20)
    );
    source.mirror_to(&mut target);
    assert_eq!(counts(&target), [0, 0, 0]);
}

#[test]
fn a_purge_of_paged_messages_empties_the_target_too() {
    let (mut source, mut target) = one_way(&small());
    source.send_many(1, "orders", 0..50);
    assert_eq!(source.result("queue.orders", "removeAllMessages", ""), "50");
    source.send_many(1, "orders", 50..51);
    source.mirror_to(&mut target);
    assert_eq!(
        (source.consume_all("orders"), target.consume_all("orders")),
        (numbered([50]), numbered([50]))
    );
}

#[test]
fn messages_that_a_consumer_returns_during_a_purge_of_pages_stay_at_both_sites() {
    let (mut source, mut target) = one_way(&small());
    source.send_many(1, "orders", 0..50);
    source.open_reader(3, "orders");
    let held = source.take_deliveries(3).len() as u32;
    assert!(
        (4..50).contains(&held),
        "it holds some paged messages: {held}"
    );
    source.page_answers = Some(Vec::new());
    let purged = source.result("queue.orders", "removeAllMessages", "");
    assert_eq!(purged, (50 - held).to_string());
    source.lose(3);
    for answer in source.page_answers.take().unwrap_or_default() {
        source.input(answer);
    }
    source.mirror_to(&mut target);
    assert_eq!(
        (source.consume_all("orders"), target.consume_all("orders")),
        (numbered(0..held), numbered(0..held))
    );
}

#[test]
fn each_of_several_anycast_queues_gets_the_same_messages_at_both_sites() {
    let (mut source, mut target) = one_way(&Default::default());
    for queue in ["one", "two"] {
        source.create_queue_on(queue, "orders", "ANYCAST");
    }
    source.open_reader(3, "orders::two");
    source.send_many(1, "orders", 0..4);
    source.mirror_to(&mut target);
    assert_eq!((target.count("one"), target.count("two")), (0, 4));
}

#[test]
fn filtered_addresses_and_temporary_queues_cause_no_events() {
    let filtered = Mirror {
        address_filter: "orders,news,!orders.local".into(),
        ..mirror()
    };
    let mut source = site(1, &Default::default(), Some(filtered));
    source.send_many(1, "orders.local", 0..2);
    source.send_many(1, "other", 0..2);
    source.consume_all("other");
    assert_eq!(source.count(&queue_name("dr")), 0);
    source.connect(3, "a");
    source.consume(3, 1, "news", Some(Multicast));
    source.lose(3);
    let actions = source.mirror_events();
    let actions = actions
        .iter()
        .filter_map(|it| Some(MirrorEvent::of(it)?.action));
    assert_eq!(Vec::from_iter(actions), [Action::AddAddress]);
}

#[test]
fn a_synchronous_mirror_delays_the_reply_until_the_target_confirms_or_the_wait_ends() {
    let properties = vec![("sync-timeout".to_owned(), "500".to_owned())];
    let mut source = site(
        1,
        &Default::default(),
        Some(Mirror {
            sync: true,
            properties,
            ..mirror()
        }),
    );
    source.connect(3, "a");
    source.open_reader(OUT, &queue_name("dr"));
    let send = |source: &mut Broker| {
        format!(
            "done {}",
            source.send(3, message("orders", "m"), Some(Anycast))
        )
    };
    let confirm = |source: &mut Broker| {
        let events = source.take_deliveries(OUT);
        source.accept_all(OUT, &events);
    };
    let both = [send(&mut source), send(&mut source)];
    assert_eq!((source.told(3), source.count("orders")), (vec![], 2));
    confirm(&mut source);
    assert_eq!(source.told(3), both);
    source.mirror_notices();
    let late = send(&mut source);
    source.pass(499);
    assert!(source.told(3).is_empty());
    source.pass(1);
    let unconfirmed = send(&mut source);
    assert_eq!(source.told(3), [late, unconfirmed]);
    confirm(&mut source);
    let timed_out = MirrorNotice::SyncTimedOut(Duration::from_millis(500));
    assert_eq!(
        source.mirror_notices(),
        [timed_out, MirrorNotice::SyncResumed]
    );
    send(&mut source);
    assert!(source.told(3).is_empty());
}

#[test]
fn a_queue_that_a_consumer_of_the_target_has_emptied_stays_for_the_next_messages() {
    let of_all = AddressSettingsOverrides {
        auto_delete_queues: Some(true),
        ..Default::default()
    };
    let (mut source, mut target) = one_way(&of_all);
    for number in 0..2 {
        source.send_many(1, "orders", number..number + 1);
        source.mirror_to(&mut target);
        assert_eq!(target.consume_all("orders"), numbered([number]));
        target.pass(60_000);
    }
}

#[test]
fn half_of_a_dual_mirror_keeps_a_queue_in_use_that_the_other_half_has_deleted_as_unused() {
    let of_all = AddressSettingsOverrides {
        auto_delete_queues: Some(true),
        ..Default::default()
    };
    let [mut one, mut other] = [1, 2].map(|it| site(it, &of_all, Some(mirror())));
    one.send_many(1, "orders", 0..1);
    assert_eq!(one.consume_all("orders"), numbered([0]));
    one.mirror_to(&mut other);
    one.pass(60_000);
    assert!(one.node.engine().state().queues.named("orders").is_none());
    other.send_many(1, "orders", 1..2);
    one.mirror_to(&mut other);
    other.mirror_to(&mut one);
    assert!(one.node.engine().state().queues.named("orders").is_some());
    assert_eq!(other.consume_all("orders"), numbered([1]));
}

#[test]
fn a_mirror_whose_queue_is_deleted_sends_everything_to_its_new_target() {
    let (mut source, mut lost) = one_way(&small());
    source.send_many(1, "orders", 0..20);
    source.mirror_to(&mut lost);
    source.result(
        "broker",
        "destroyQueue",
        &format!(r#"["{}"]"#, queue_name("dr")),
    );
    source.send_many(1, "orders", 20..25);
    let mut target = site(3, &small(), None);
    source.mirror_to(&mut target);
    assert_eq!(target.consume_all("orders"), numbered(0..25));
}

#[test]
fn a_message_that_only_a_history_takes_is_mirrored() {
    let mut target = keeping(ON);
    let mut source = Broker::come_up_as(
        1,
        with_history(Settings::default(), ON),
        PairOptions::default(),
    );
    source.sites = sites(mirror());
    source.restart();
    for number in 0..3 {
        source.send(1, message("events", &format!("m{number}")), Some(Multicast));
    }
    let events = source.mirror_events();
    assert_eq!(target.apply_events(&events), events.len());
    assert_eq!(
        history::read(&mut target, "events", "first"),
        crate::harness::history::numbered(0..3)
    );
}

#[test]
fn the_sends_of_a_transaction_precede_its_acknowledgements_also_in_a_large_one() {
    for jobs in [1, 100] {
        let (mut source, _) = one_way(&Default::default());
        for _ in 0..jobs {
            source.send(1, message("orders", "input"), Some(Anycast));
        }
        source.send(1, message("done", "earlier"), Some(Anycast));
        source.mirror_events();
        source.open_reader(3, "orders");
        source.limit_work();
        let id = Some(TransactionId(1));
        source.transaction(3, 1, TransactionCommand::Begin(SESSION));
        for delivery in 1..=jobs {
            source.settle_in(3, 1, delivery, Outcome::Accepted, id);
        }
        for _ in 0..jobs {
            source.send_in(3, message("done", "result"), Some(Anycast), id);
        }
        source.transaction(3, 1, TransactionCommand::Commit(None));
        source.rest();
        let is_removal = |it: &Message| MirrorEvent::of(it).expect("an event").action.is_removal();
        let removals = Vec::from_iter(source.mirror_events().iter().map(is_removal));
        assert_eq!(removals, Vec::from_iter((0..2 * jobs).map(|it| it >= jobs)));
    }
}
