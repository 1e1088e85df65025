// SPDX-License-Identifier: Apache-2.0
//! A subscription that one broker of a split brain has gets the publications that the other one has confirmed.

use hind_model::message::Qos::AtLeastOnce;

use crate::harness::broker::*;
use crate::harness::client::{attach, published};
use crate::harness::merge::{available, heal};
use crate::harness::pairs::Pair;

const KEPT: &str = "$.artemis.internal.split-brain";

fn subscribe(broker: &mut Broker, client_id: &str, filter: &str) {
    broker.attach(2, attach(client_id));
    broker.subscribe(2, 1, client_id, filter, AtLeastOnce);
    broker.lose(2);
}

fn publish(broker: &mut Broker, count: usize) {
    broker.connect(9, "a");
    for n in 0..count {
        broker.publish(9, published("t.x", &n.to_string(), AtLeastOnce));
    }
    broker.lose(9);
}

/// The number of messages on each queue, once the pair is whole.
fn merged<const N: usize>(pair: &mut Pair, queues: [&str; N]) -> [Option<u64>; N] {
    let active = heal(pair);
    (0..100).for_each(|_| pair.pass(10));
    let state = pair.brokers[active].node.engine().state();
    assert_eq!(state.pending_entries().next(), None);
    queues.map(|it| Some(state.message_count(state.queues.named(it)?.id())))
}

#[test]
fn each_subscription_gets_the_publications_of_both_brokers_once_also_from_pages() {
    let mut pair = Pair::with(available);
    pair.pass(500);
    subscribe(&mut pair.brokers[0], "old", "t.x");
    pair.exchange();
    pair.cut();
    pair.pass(5_000);
    for (broker, client_id) in pair.brokers.iter_mut().zip(["first", "second"]) {
        subscribe(broker, client_id, "t.#");
        subscribe(broker, client_id, "other");
        subscribe(broker, "both", "t.x");
        publish(broker, 30);
        subscribe(broker, &format!("late-{client_id}"), "t.x");
    }
    assert_eq!(
        merged(
            &mut pair,
            ["old.t.x", "first.t.#", "second.t.#", "both.t.x"]
        ),
        [Some(60); 4]
    );
    assert_eq!(
        merged(
            &mut pair,
            ["first.other", "late-first.t.x", "late-second.t.x", KEPT]
        ),
        [Some(0), Some(30), Some(30), None]
    );
}

#[test]
fn a_forced_backup_keeps_publications_through_a_restart_and_a_sole_primary_keeps_none() {
    let mut pair = Pair::start();
    pair.pass(500);
    pair.kill(1);
    (0..10).for_each(|_| pair.pass(1_000));
    subscribe(&mut pair.brokers[0], "device", "t.x");
    publish(&mut pair.brokers[0], 1);
    assert_eq!(pair.brokers[0].queue_len(KEPT), None);
    pair.kill(0);
    pair.start_alone(1);
    pair.force(1);
    (0..10).for_each(|_| pair.pass(1_000));
    publish(&mut pair.brokers[1], 2);
    pair.kill(1);
    pair.start_alone(1);
    (0..10).for_each(|_| pair.pass(1_000));
    publish(&mut pair.brokers[1], 4);
    pair.restart(0);
    assert_eq!(merged(&mut pair, ["device.t.x", KEPT]), [Some(7), None]);
}
