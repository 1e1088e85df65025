// SPDX-License-Identifier: Apache-2.0
//! Disks that hang, in a pair and in a set of three. `ha/PROTOCOL.md`, §19.

use hind_ha::pair::StallEvent;

use super::*;

const ARBITRATED: Layout = Layout {
    has_arbiter: true,
    ..PLAIN
};

fn layouts() -> impl Iterator<Item = Layout> {
    let policies = [Safe, SafeStandby, Available].map(|isolation| Layout { isolation, ..PLAIN });
    policies.into_iter().chain([CLOSED, ARBITRATED])
}

impl Set {
    /// A serves one message, and B is its replica. There is no spare.
    fn pair(layout: Layout) -> Self {
        let mut set = Self::start(layout);
        set.kill(&[C]);
        set.send(A);
        set
    }

    /// The disks of these brokers do not answer in this span of their stall, in milliseconds.
    fn stall(&mut self, sides: &[usize], span: std::ops::Range<u64>) {
        for waited in span.step_by(100) {
            for &side in sides {
                self.brokers[side].hold_disk = true;
                let waited = Duration::from_millis(waited + 100);
                self.brokers[side].input(Input::DiskWait(waited));
            }
            self.pass(100);
        }
    }

    fn thaw(&mut self, side: usize) {
        self.brokers[side].hold_disk = false;
        self.brokers[side].complete_disk();
        self.brokers[side].input(Input::DiskWait(Duration::ZERO));
        self.exchange();
    }

    /// A send at A that waits for the disk of `stalled`.
    fn send_into_stall(&mut self, stalled: usize) -> Ticket {
        self.brokers[stalled].hold_disk = true;
        self.begin_send(A)
    }

    fn has_withdrawn(&self, side: usize) -> bool {
        (self.brokers[side].host_commands).contains(&HostCommand::Withdraw)
    }

    fn stall_events(&self, side: usize) -> Vec<&StallEvent> {
        let events = self.brokers[side].ha_events.iter();
        let events = events.filter_map(|event| match event {
            HaEvent::Stall(event) => Some(event),
            _ => None,
        });
        events.collect()
    }
}

#[test]
fn a_stalled_replica_leaves_after_the_timeout_and_returns_after_its_probation() {
    for layout in layouts() {
        let mut set = Set::pair(layout);
        let ticket = set.send_into_stall(B);
        set.stall(&[B], 0..9_900);
        assert!(!set.is_confirmed(A, ticket) && set.stall_events(A).is_empty());
        set.stall(&[B], 9_900..10_300);
        assert!(set.is_confirmed(A, ticket));
        let (peer, timeout) = (address(B), Duration::from_secs(10));
        let stalled = StallEvent::PeerStalled { peer, timeout };
        assert_eq!(set.stall_events(A), [&stalled]);
        set.stall(&[B], 10_300..40_000);
        set.thaw(B);
        set.pass(19_000);
        assert!(set.has_withdrawn(B));
        set.pass(4_000);
        assert_eq!(set.roles(), ["active", "replica", "down"]);
        assert_eq!(set.brokers[B].queue_len("q"), Some(2));
    }
}

#[test]
fn a_stalled_active_broker_gives_way_without_a_write() {
    for layout in layouts() {
        let mut set = Set::pair(layout);
        let ticket = set.send_into_stall(A);
        let state = set.brokers[A].state.clone();
        set.stall(&[A], 0..9_900);
        assert_eq!(set.roles(), ["active", "replica", "down"]);
        set.stall(&[A], 9_900..13_000);
        assert_eq!(set.roles(), ["other", "active", "down"]);
        assert_eq!(set.brokers[A].state, state);
        set.thaw(A);
        assert!(!set.is_confirmed(A, ticket));
        set.brokers[A].lose(1);
        set.send(B);
        set.pass(25_000);
        assert_eq!(set.roles(), ["replica", "active", "down"]);
        assert_eq!(set.brokers[A].queue_len("q"), Some(3));
    }
}

#[test]
fn a_spare_takes_the_place_of_a_stalled_replica_at_once() {
    let mut set = Set::start(PLAIN);
    set.stall(&[B], 0..10_500);
    assert_eq!(set.roles(), ["active", "other", "replica"]);
}

#[test]
fn a_stalled_spare_does_not_get_the_place_and_disturbs_nobody() {
    let mut set = Set::start(PLAIN);
    set.stall(&[C], 0..12_000);
    set.send(A);
    set.kill(&[B]);
    set.stall(&[C], 12_000..20_000);
    assert_eq!(set.roles(), ["active", "down", "spare"]);
    set.send(A);
    set.thaw(C);
    set.pass(1_000);
    assert_eq!(set.roles(), ["active", "down", "replica"]);
}

#[test]
fn brokers_on_one_stalled_disk_wait_although_it_answers_them_at_different_times() {
    for (layout, [first, second]) in layouts().flat_map(|it| [(it, [A, B]), (it, [B, A])]) {
        let mut set = Set::pair(layout);
        set.brokers[B].hold_disk = true;
        let ticket = set.send_into_stall(A);
        set.stall(&[A, B], 0..30_000);
        set.thaw(first);
        set.stall(&[second], 30_000..31_000);
        set.thaw(second);
        assert_eq!(set.roles(), ["active", "replica", "down"]);
        assert!(set.is_confirmed(A, ticket));
    }
}

#[test]
fn a_replica_tests_its_idle_disk_before_it_lets_the_active_broker_go() {
    let mut set = Set::pair(PLAIN);
    set.stall(&[A], 0..2_400);
    assert!(!(set.brokers[B].host_commands).contains(&HostCommand::TestDisk));
    set.stall(&[A], 2_400..2_600);
    assert!((set.brokers[B].host_commands).contains(&HostCommand::TestDisk));
    // That test hangs.
    for waited in (2_600..30_000).step_by(100) {
        set.brokers[B].input(Input::DiskWait(Duration::from_millis(waited - 2_500)));
        set.stall(&[A], waited..waited + 100);
    }
    assert_eq!(set.roles(), ["active", "replica", "down"]);
}

#[test]
fn slow_syncs_change_no_role() {
    for layout in layouts() {
        let mut set = Set::pair(layout);
        for side in [A, B, A, A, B, B] {
            let ticket = set.send_into_stall(side);
            set.stall(&[side], 0..9_500);
            set.thaw(side);
            assert!(set.is_confirmed(A, ticket));
            set.brokers[A].lose(1);
        }
        assert_eq!(set.roles(), ["active", "replica", "down"]);
        assert!([A, B].iter().all(|it| set.stall_events(*it).is_empty()));
    }
}

#[test]
fn the_probation_grows_with_each_withdrawal_up_to_a_bound() {
    for (withdrawals, seconds) in [(0, 20), (1, 80), (2, 320), (3, 1_280), (9, 1_280)] {
        let mut set = Set::pair(PLAIN);
        set.kill(&[B]);
        set.brokers[B].options.withdrawals = withdrawals;
        set.restart(B);
        set.stall(&[B], 0..10_200);
        let event = StallEvent::Withdraws {
            was_active: false,
            probation: Duration::from_secs(seconds),
        };
        assert_eq!(set.stall_events(B), [&event]);
    }
}

#[test]
fn a_stalled_active_broker_stays_if_no_backup_is_in_sync() {
    let mut set = Set::pair(PLAIN);
    set.kill(&[B]);
    set.pass(3_000);
    let ticket = set.send_into_stall(A);
    set.stall(&[A], 0..5_000);
    set.restart(B);
    set.stall(&[A], 7_000..30_000);
    assert_eq!(set.roles()[A], "active");
    set.thaw(A);
    assert!(set.is_confirmed(A, ticket));
}

#[test]
fn with_min_in_sync_a_stalled_broker_stays_unless_a_spare_can_replace_it() {
    for (has_spare, stalled) in [(false, A), (false, B), (true, A), (true, B)] {
        let mut set = Set::start(PLAIN);
        (set.brokers.iter_mut()).for_each(|it| it.options.min_in_sync = 2);
        set.kill(&[A, B, C]);
        let sides = &[A, B, C][..2 + usize::from(has_spare)];
        sides.iter().for_each(|side| set.restart(*side));
        set.stall(&[stalled], 0..13_000);
        assert_eq!(set.has_withdrawn(stalled), has_spare);
        if has_spare {
            set.send(1 - stalled);
        }
    }
}

#[test]
fn a_stalled_replica_stays_while_the_arbiter_does_not_answer() {
    let mut set = Set::pair(ARBITRATED);
    set.has_silent_arbiter = true;
    set.stall(&[B], 0..15_000);
    assert!(!set.has_withdrawn(B));
    set.has_silent_arbiter = false;
    set.stall(&[B], 15_000..17_000);
    assert!(set.has_withdrawn(B));
    set.send(A);
}

#[test]
fn a_stalled_active_broker_stays_while_the_arbiter_does_not_answer() {
    let mut set = Set::pair(ARBITRATED);
    set.has_silent_arbiter = true;
    set.stall(&[A], 0..15_000);
    assert!(!set.has_withdrawn(A));
}

#[test]
fn a_stalled_broker_stays_while_the_arbiter_cannot_store() {
    for side in [A, B] {
        let mut set = Set::pair(ARBITRATED);
        set.brokers[A].input(Input::ArbiterStores(false));
        set.stall(&[side], 0..15_000);
        assert!(!set.has_withdrawn(side));
        set.brokers[A].input(Input::ArbiterStores(true));
        set.stall(&[side], 15_000..16_000);
        assert!(set.has_withdrawn(side));
    }
}

#[test]
fn an_older_peer_is_sent_no_report_and_nobody_withdraws() {
    let layout = Layout {
        level: Level::FIFTH,
        ..PLAIN
    };
    for side in [A, B] {
        let mut set = Set::pair(layout);
        set.stall(&[side], 0..30_000);
        assert_eq!(set.roles(), ["active", "replica", "down"]);
        assert!(set.stall_events(1 - side).is_empty());
    }
}

#[test]
fn without_a_timeout_a_stalled_broker_stays() {
    let mut set = Set::pair(PLAIN);
    set.kill(&[B]);
    set.brokers[B].options.stall_timeout = None;
    set.restart(B);
    set.stall(&[B], 0..30_000);
    assert_eq!(set.roles(), ["active", "replica", "down"]);
}

#[test]
fn a_broker_that_has_withdrawn_stops_without_its_disk_and_cannot_be_forced() {
    let mut set = Set::pair(PLAIN);
    set.stall(&[B], 0..10_200);
    set.brokers[B].input(Input::Operator(Operation::Force));
    assert_eq!(set.brokers[B].ha_events.last(), Some(&HaEvent::NotForced));
    set.brokers[B].input(Input::Operator(Operation::Stop));
    let last = set.brokers[B].host_commands.last();
    assert_eq!(last, Some(&HostCommand::Exit(false)));
}

#[test]
fn an_active_broker_whose_hand_over_waits_for_its_disk_gives_way() {
    for layout in layouts() {
        let mut set = Set::pair(layout);
        set.brokers[A].hold_state = true;
        set.brokers[A].input(Input::Operator(Operation::Stop));
        set.stall(&[A], 0..14_000);
        assert_eq!(set.roles()[B], "active");
        assert_eq!(set.brokers[B].queue_len("q"), Some(1));
    }
}

#[test]
fn a_sole_broker_keeps_its_lease_while_the_arbiter_cannot_store_the_count_in() {
    let mut set = Set::pair(ARBITRATED);
    set.kill(&[B]);
    set.pass(3_000);
    set.has_read_only_arbiter = true;
    set.restart(B);
    set.pass(5_000);
    assert_eq!(set.roles(), ["active", "other", "down"]);
    assert!(!set.brokers[A].ha_events.contains(&HaEvent::ArbiterSilent));
    set.send(A);
    set.has_read_only_arbiter = false;
    set.pass(1_000);
    assert_eq!(set.roles(), ["active", "replica", "down"]);
}
