// SPDX-License-Identifier: Apache-2.0
//! A backup frees all messages of a deleted queue, although that takes it several turns.

use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::Anycast;

use crate::harness::broker::*;
use crate::harness::management::{Ask, request};
use crate::harness::pairs::Pair;
use crate::scenarios::pair_files::{finish_at, upload_to};

/// Several times the 2,048 messages that leave in one turn.
const LONG: usize = 12_000;

fn held_by_backup(pair: &Pair) -> usize {
    pair.brokers[1].node.engine().state().logged_messages()
}

/// Fills a queue and deletes it.
fn delete_long_queue(pair: &mut Pair) {
    let before = held_by_backup(pair);
    for broker in &mut pair.brokers {
        broker.is_checked = false;
    }
    pair.brokers[0].connect(2, "a");
    pair.brokers[0].hold_disk = true;
    for _ in 0..LONG {
        pair.brokers[0].send(2, message("long", ""), Some(Anycast));
    }
    pair.brokers[0].release_disk();
    pair.pass(500);
    assert_eq!(held_by_backup(pair), before + LONG);
    let delete = Ask::Operation("destroyQueue", r#"["long"]"#);
    pair.brokers[0].send(2, request("broker", &delete), None);
    pair.exchange();
    assert_eq!(pair.brokers[1].queue_len("long"), None);
    pair.brokers[1].node.engine().state().check();
}

#[test]
fn a_backup_frees_a_long_deleted_queue_in_turns_that_it_asks_for() {
    let mut pair = Pair::start();
    delete_long_queue(&mut pair);
    assert!(held_by_backup(&pair) > 0);
    let backup = &mut pair.brokers[1];
    for _ in 0..LONG / 2_048 {
        if backup.node.deadline(backup.now) == Some(backup.now.monotonic) {
            backup.input(Input::Time);
        }
    }
    assert_ne!(backup.node.deadline(backup.now), Some(backup.now.monotonic));
    backup.node.engine().state().check();
    assert_eq!(held_by_backup(&pair), 0);
}

#[test]
fn a_backup_that_takes_over_frees_the_rest_of_a_deleted_queue() {
    let mut pair = Pair::start();
    delete_long_queue(&mut pair);
    pair.kill(0);
    let state = pair.brokers[1].node.engine().state();
    state.check();
    assert!(pair.brokers[1].node.is_running_jobs());
    assert_eq!(state.logged_messages(), 0);
}

#[test]
fn a_backup_with_large_messages_frees_a_deleted_queue_at_once() {
    let mut pair = Pair::start();
    pair.brokers[0].connect(1, "a");
    upload_to(&mut pair.brokers[0], 1);
    finish_at(&mut pair, 0, 1);
    delete_long_queue(&mut pair);
    assert_eq!(held_by_backup(&pair), 1);
}
