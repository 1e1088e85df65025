// SPDX-License-Identifier: Apache-2.0
//! The merge after a split brain: prepared XA branches, large messages and empty queues.

use std::collections::BTreeSet;

use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::command::{Command, Credit, Outcome, Subscription, XaCommand};
use hind_model::message::properties::{DUPLICATE_ID, Value};

use crate::harness::broker::*;
use crate::harness::merge::{available, heal};
use crate::harness::pairs::Pair;
use crate::harness::resources::{existing, temporary};
use crate::harness::xa::{IN, WORK, xid};
use crate::scenarios::pair_files::{finish_at, nothing_is_lost, take_large, upload_to};

fn ask(pair: &mut Pair, side: usize, command: XaCommand) -> Vec<String> {
    let broker = &mut pair.brokers[side];
    broker.told(1);
    let ticket = broker.ticket();
    broker.ask(1, Command::Xa(SESSION, command, ticket));
    pair.exchange();
    pair.brokers[side].told(1)
}

/// A branch takes the first message from a queue, sends its own name to "out", and is prepared; what it took.
fn prepare(pair: &mut Pair, side: usize, name: &'static str, queue: &str) -> String {
    let broker = &mut pair.brokers[side];
    broker.connect(1, "a");
    broker.consume_with(1, 1, queue, Some(Anycast), |open| {
        open.credit = Credit::messages(1);
    });
    pair.exchange();
    let told = pair.brokers[side].told(1).join(" ");
    let taken = told.split(' ').find(|word| word.starts_with("m."));
    let taken = taken.unwrap_or_else(|| panic!("{name}: {told}"));
    ask(pair, side, XaCommand::Start(xid(name), WORK));
    let broker = &mut pair.brokers[side];
    broker.settle_in(1, 1, 1, Outcome::Accepted, IN);
    broker.send_in(1, message("out", name), Some(Anycast), IN);
    let (xid, failed) = (xid(name), false);
    ask(
        pair,
        side,
        XaCommand::End {
            xid: xid.clone(),
            failed,
        },
    );
    ask(pair, side, XaCommand::Prepare(xid));
    pair.brokers[side].lose(1);
    pair.exchange();
    taken.to_owned()
}

fn end(pair: &mut Pair, side: usize, command: XaCommand) {
    pair.brokers[side].connect(1, "a");
    let told = ask(pair, side, command);
    assert!(told.iter().any(|it| it.starts_with("done")), "{told:?}");
    pair.brokers[side].lose(1);
    pair.exchange();
}

fn send(pair: &mut Pair, side: usize, queue: &str, names: &[&str]) {
    pair.brokers[side].connect(3, "a");
    for name in names {
        let message = message(queue, &format!("m.{name}"));
        pair.brokers[side].send(3, message, Some(Anycast));
        pair.exchange();
    }
    pair.brokers[side].lose(3);
    pair.exchange();
}

fn branches(pair: &Pair, side: usize) -> BTreeSet<String> {
    let state = pair.brokers[side].node.engine().state();
    let names = state.prepared.iter().map(|(record, _)| &record.xid.global);
    let names = names.map(|name| String::from_utf8_lossy(name).into_owned());
    names.collect()
}

fn drain(pair: &mut Pair, side: usize, queue: &str) -> Vec<String> {
    pair.brokers[side].connect(5, "a");
    pair.brokers[side].consume(5, 1, queue, Some(Anycast));
    let mut all = Vec::new();
    loop {
        let taken = pair.brokers[side].drain(5, 1);
        pair.exchange();
        if taken.is_empty() {
            break;
        }
        all.extend(taken);
    }
    pair.brokers[side].lose(5);
    all.sort();
    all
}

fn prepared_apart(queue: &str) {
    let commit = |name| XaCommand::Commit {
        xid: xid(name),
        one_phase: false,
    };
    let mut pair = Pair::with(available);
    pair.pass(500);
    send(&mut pair, 0, queue, &["0", "1", "2", "3", "4", "5", "6"]);
    assert_eq!(prepare(&mut pair, 0, "both", queue), "m.0");
    assert_eq!(prepare(&mut pair, 0, "undone", queue), "m.1");
    pair.pass(500);
    pair.cut();
    pair.pass(5_000);
    let mut own = Vec::new();
    for (side, common, alone) in [(0, "common0", "alone0"), (1, "common1", "alone1")] {
        send(&mut pair, side, "late", &[alone]);
        assert_eq!(prepare(&mut pair, side, common, queue), "m.2");
        own.push(prepare(&mut pair, side, alone, "late"));
    }
    assert_eq!(own, ["m.alone0", "m.alone1"]);
    // One of those that both had is ended at one, and one at the other.
    end(&mut pair, 1, commit("both"));
    end(&mut pair, 1, XaCommand::Rollback(xid("undone")));
    let active = heal(&mut pair);
    let all = ["alone0", "alone1", "common0", "common1"].map(str::to_owned);
    assert_eq!(branches(&pair, active), BTreeSet::from(all));
    for name in ["common0", "alone0"] {
        end(&mut pair, active, commit(name));
    }
    for name in ["common1", "alone1"] {
        end(&mut pair, active, XaCommand::Rollback(xid(name)));
    }
    pair.pass(500);
    assert_eq!(
        drain(&mut pair, active, "out"),
        ["alone0", "both", "common0"]
    );
    assert_eq!(drain(&mut pair, active, "late"), ["m.alone1"]);
    // Both had taken the same message; one of them has given it back.
    let mut left = drain(&mut pair, active, queue);
    left.retain(|it| it != "m.2");
    assert_eq!(left, ["m.1", "m.3", "m.4", "m.5", "m.6"]);
    pair.brokers[active].node.engine().state().check();
}

#[test]
fn m4_branches_prepared_during_a_split_are_merged_into_the_active_broker() {
    prepared_apart("memory");
    prepared_apart("paged");
}

/// Its body comes under another number there.
#[test]
fn a_large_message_of_one_side_of_a_split_is_merged_with_its_body() {
    let mut pair = Pair::with(available);
    pair.pass(500);
    pair.cut();
    pair.pass(5_000);
    for side in 0..2 {
        pair.brokers[side].connect(1, "a");
        for _ in 0..=side {
            pair.brokers[side].send(1, message("elsewhere", ""), Some(Anycast));
        }
        upload_to(&mut pair.brokers[side], 1 + side);
        finish_at(&mut pair, side, 1 + side);
        pair.brokers[side].lose(1);
    }
    let active = heal(&mut pair);
    let broker = &mut pair.brokers[active];
    broker.connect(2, "a");
    let mut whole = take_large(broker);
    whole.sort_unstable();
    assert_eq!(whole, [1, 2]);
    nothing_is_lost(broker);
}

/// An empty queue that somebody has made is no less there than a full one.
#[test]
fn an_empty_queue_created_during_a_split_is_merged() {
    let mut pair = Pair::with(available);
    pair.pass(500);
    pair.cut();
    pair.pass(5_000);
    for (side, name) in [(0, "first"), (1, "second")] {
        let broker = &mut pair.brokers[side];
        broker.connect(1, "a");
        broker.consume_with(1, 1, "news", None, |open| {
            open.subscription = Subscription::Named {
                queue: name.into(),
                durable: true,
                shared: false,
            };
        });
        broker.lose(1);
    }
    let active = heal(&mut pair);
    for name in ["first", "second"] {
        assert_eq!(pair.brokers[active].queue_len(name), Some(0), "{name}");
    }
}

/// What the queue has after a split in which both brokers got a message with one duplicate id. `disables` is the broker whose
/// queue is disabled during the send.
fn after_repeated_send(disables: Option<usize>) -> Vec<String> {
    let mut pair = Pair::with(available);
    pair.pass(500);
    send(&mut pair, 0, "memory", &["before"]);
    pair.cut();
    pair.pass(5_000);
    for (side, broker) in pair.brokers.iter_mut().enumerate() {
        broker.connect(1, "admin");
        assert_eq!(broker.create(1, temporary("replies")), "done");
        broker.consume_with(1, 1, "replies", None, existing);
        if disables == Some(side) {
            broker.result("queue.memory", "disable", "[]");
        }
        let twice = with_property(message("memory", "twice"), DUPLICATE_ID, Value::Text("id"));
        broker.send(1, twice, Some(Anycast));
        broker.result("queue.memory", "enable", "[]");
        let expected = if disables == Some(side) { 1 } else { 2 };
        assert_eq!(broker.queue_len("memory"), Some(expected));
        broker.lose(1);
    }
    let active = heal(&mut pair);
    drain(&mut pair, active, "memory")
}

#[test]
fn m4_a_repeated_send_is_merged_once_even_if_a_disabled_queue_has_discarded_one_copy() {
    for disables in [None, Some(0), Some(1)] {
        let messages = after_repeated_send(disables);
        assert_eq!(messages, ["m.before", "twice"], "{disables:?}");
    }
}
