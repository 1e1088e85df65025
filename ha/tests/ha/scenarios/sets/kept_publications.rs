// SPDX-License-Identifier: Apache-2.0
//! For how long a set keeps publications for an absent broker. `ha/PROTOCOL.md`, M11 and M12.

use hind_engine::notice::Notice;
use hind_model::address::routing_type::RoutingType::Multicast;

use super::*;
use crate::harness::management::{Ask, request};

impl Set {
    /// Publishes at A, and returns whether A then keeps publications.
    fn keeps_publication(&mut self) -> bool {
        self.brokers[A].connect(1, "a");
        self.brokers[A].send(1, message("t", "x"), Some(Multicast));
        self.brokers[A].lose(1);
        self.pass(500);
        let kept = self.brokers[A].queue_len("$.artemis.internal.split-brain");
        kept.is_some()
    }

    /// Kills A and its replica together, and starts them again.
    fn restart_with(&mut self, replica: usize) {
        self.kill(&[A, replica]);
        self.restart(A);
        self.restart(replica);
        self.pass(7_000);
        assert_eq!(
            [A, replica].map(|it| self.roles()[it]),
            ["active", "replica"]
        );
    }

    /// C, which had no node id while B was linked, has replaced B. Then A and C have restarted.
    fn restarted_without_b(layout: Layout) -> Self {
        let mut set = Self::start(layout);
        set.kill(&[B]);
        set.pass(10_000);
        set.restart_with(C);
        set
    }
}

#[test]
fn m11_a_restarted_broker_keeps_publications_until_it_has_met_every_broker_of_its_set() {
    let mut set = Set::start(PLAIN);
    set.kill(&[B, C]);
    set.pass(3_000);
    set.kill(&[A]);
    set.restart(A);
    for (side, is_kept) in [(C, true), (B, false)] {
        set.restart(side);
        set.pass(7_000);
        assert_eq!(set.roles()[C], "replica");
        assert_eq!(set.keeps_publication(), is_kept);
    }
}

#[test]
fn m11_a_merge_with_one_broker_leaves_the_publications_for_the_absent_third() {
    let mut set = Set::start(Layout {
        isolation: Available,
        ..PLAIN
    });
    set.isolated = Some(A);
    set.pass(3_000);
    set.send(A);
    set.kill(&[C]);
    set.restart(C);
    set.kill(&[C]);
    set.pass(3_000);
    set.brokers[B].connect(1, "a");
    set.brokers[B].send(1, message("t", "x"), Some(Multicast));
    set.brokers[B].lose(1);
    set.isolated = None;
    set.pass(7_000);
    assert_eq!(set.roles(), ["replica", "active", "down"]);
    let kept = |set: &Set| set.brokers[B].queue_len("$.artemis.internal.split-brain");
    assert_eq!(
        (set.brokers[B].queue_len("q"), kept(&set)),
        (Some(1), Some(1))
    );
    let wait = Notice::KeptPublicationsWait { messages: 1 };
    assert!(set.brokers[B].notices.contains(&wait));
    set.restart(C);
    set.pass(7_000);
    assert_eq!(kept(&set), None);
}

#[test]
fn m12_two_restarted_brokers_keep_publications_until_the_third_returns() {
    let mut set = Set::restarted_without_b(PLAIN);
    assert!(set.keeps_publication());
    set.restart(B);
    assert!(!set.keeps_publication());
}

#[test]
fn m12_two_backups_count_their_absent_primary() {
    let mut set = Set::start(PLAIN);
    set.kill(&[A]);
    set.pass(10_000);
    assert_eq!(set.roles(), ["down", "active", "replica"]);
    assert_eq!(set.brokers[C].node.engine().stored_set_size(), 3);
}

#[test]
fn m12_a_forgotten_broker_stays_forgotten_after_a_restart() {
    let mut set = Set::restarted_without_b(PLAIN);
    assert!(set.keeps_publication());
    set.brokers[A].connect(1, "a");
    let forget = request("broker", &Ask::Operation("forgetAbsentBrokers", ""));
    set.brokers[A].send(1, forget, None);
    set.brokers[A].lose(1);
    assert!(!set.keeps_publication());
    set.restart_with(C);
    assert!(!set.keeps_publication());
}

#[test]
fn m12_a_spare_without_a_node_id_that_leaves_is_not_counted() {
    let mut set = Set::start(PLAIN);
    set.kill(&[C]);
    set.restart_with(B);
    assert!(!set.keeps_publication());
}

#[test]
fn m12_the_size_is_stored_only_without_an_arbiter_and_at_level_6() {
    for (has_arbiter, level, size) in [
        (false, Level::SIXTH, 3),
        (false, Level::FIFTH, 0),
        (true, Level::SIXTH, 0),
    ] {
        let mut set = Set::start(Layout {
            has_arbiter,
            level,
            ..PLAIN
        });
        set.kill(&[B]);
        set.pass(10_000);
        set.restart(B);
        assert_eq!(set.roles(), ["active", "spare", "replica"]);
        let stored = [A, C].map(|it| set.brokers[it].node.engine().stored_set_size());
        assert_eq!(stored, [size; 2]);
    }
}
