// SPDX-License-Identifier: Apache-2.0
//! A backup that has fallen behind applies the records over several turns, so that it can answer heartbeats in between.

use hind_engine::work::BUDGET;
use hind_ha::effect::Effects;
use hind_ha::input::Input;
use hind_ha::peer::{PeerEvent, PeerRequest};
use hind_model::address::routing_type::RoutingType::Anycast;

use crate::harness::broker::*;
use crate::harness::pairs::Pair;

const SENT: usize = 3 * BUDGET as usize;

#[test]
fn records_that_arrive_together_are_applied_within_the_budget_of_each_turn() {
    let mut pair = Pair::start();
    for broker in &mut pair.brokers {
        broker.is_checked = false;
    }
    let [active, backup] = &mut pair.brokers;
    active.connect(1, "a");
    for _ in 0..SENT {
        active.send(1, message("q", ""), Some(Anycast));
    }
    let mut said = active.peers.drain(..).map(|request| match request {
        PeerRequest::Say(link, message) => Input::Peer(link, PeerEvent::Said(message)),
        other => panic!("unexpected {other:?}"),
    });
    let (before, mut effects) = (backup.node.engine().work_done(), Effects::default());
    backup.node.handle_all(backup.now, &mut said, &mut effects);
    drop(said);
    let work = backup.node.engine().work_done() - before;
    assert!(work < BUDGET + 100, "{work}");
    assert_eq!(backup.node.deadline(backup.now), Some(backup.now.monotonic));
    backup.carry_out(effects);
    while backup.node.deadline(backup.now) == Some(backup.now.monotonic) {
        backup.input(Input::Time);
    }
    assert_eq!(backup.queue_len("q"), Some(SENT));
    pair.exchange();
    assert_eq!(pair.digest(0), pair.digest(1));
}
