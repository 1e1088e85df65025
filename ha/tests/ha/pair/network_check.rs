// SPDX-License-Identifier: Apache-2.0
//! Failover by network check: the walks' isolated hosts, and the cases that walks do not measure, such as times.

use std::collections::VecDeque;

use hind_engine::management::facts::Backup;
use hind_ha::identity::Mark;
use hind_ha::pair::{CheckEvent, HaEvent, Order, Pair, Role, View};
use hind_ha::peer::{LinkId, Loss, Message, PeerEvent, PeerRequest};
use hind_ha::policy::{IsolationPolicy, MergePolicy};

use super::broker::Broker;
use super::flaw::Flaw;
use super::walk::Walk;

/// Which brokers of a walk check the network, and which faults occur.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Checks {
    Neither,
    /// Every fault: the pair may split.
    Both,
    /// No fault that leaves both brokers on the network without their link: the pair must not split.
    BothWithoutLinkFaults,
    /// Every fault: the pair must behave as under `safe`.
    Only(usize),
}

impl Checks {
    pub fn include(self, side: usize) -> bool {
        match self {
            Self::Neither => false,
            Self::Both | Self::BothWithoutLinkFaults => true,
            Self::Only(only) => side == only,
        }
    }
}

/// The default of `network-check-timeout`.
const TIMEOUT: u64 = 1_000;
/// Long enough for the isolated broker to lose its link and fail its check.
const ISOLATION_MIN: u64 = 4_000;

impl Walk {
    /// Cuts a host off from its peer and from the checked addresses now and then.
    pub(super) fn isolate(&mut self, side: usize) {
        if self.checks != Checks::Neither && self.one_in(4_000) {
            let until = self.now + ISOLATION_MIN + self.below(4_000);
            self.isolated_until[side] = self.isolated_until[side].max(until);
            self.tell(&format!("{side} is isolated until {until}"));
        }
        let until = self.isolated_until[0].max(self.isolated_until[1]);
        if self.checks != Checks::Neither && self.now <= until {
            self.network.cut = [self.now < until; 2];
        }
    }

    pub(super) fn check_network(&mut self, side: usize, link: LinkId) {
        let passed =
            self.isolated_until[side] <= self.now || self.flaw == Some(Flaw::CheckAlwaysPasses);
        let delay = if passed { 1 + self.below(50) } else { TIMEOUT };
        let event = PeerEvent::NetworkChecked { passed };
        self.probes.push((self.now + delay, side, event, link));
    }
}

const PRIMARY: usize = 0;
const BACKUP: usize = 1;
const LINK: LinkId = LinkId(1);

/// Two state machines with instant disks, whose messages arrive at once unless `blocks` holds them back.
struct Scenario {
    brokers: [Broker; 2],
    now: u64,
    link: LinkId,
    blocks: fn(&Message) -> bool,
    orders: [Vec<Order>; 2],
}

impl Scenario {
    /// A pair that has synchronized as far as `blocks` allows.
    fn new(checks: Checks, blocks: fn(&Message) -> bool) -> Self {
        let broker = |side| {
            let mut broker = Broker::new(side, 0, Some(IsolationPolicy::Safe), MergePolicy::Auto);
            broker.checks_network = checks.include(side);
            broker.start();
            broker
        };
        let mut pair = Self {
            brokers: [PRIMARY, BACKUP].map(broker),
            now: 0,
            link: LinkId(0),
            blocks,
            orders: Default::default(),
        };
        pair.turn(PRIMARY, Pair::recovered);
        pair.turn(BACKUP, Pair::recovered);
        pair.connect();
        pair
    }

    fn in_sync() -> Self {
        Self::new(Checks::Both, |_| false)
    }

    fn connect(&mut self) {
        self.link.0 += 1;
        let (link, now) = (self.link, self.now);
        let opened = self
            .brokers
            .each_mut()
            .map(|broker| broker.turn(now, |pair, view| pair.peer(link, PeerEvent::Opened, view)));
        let [primary, backup] = opened;
        let primary = primary.into_iter().map(|order| (PRIMARY, order));
        self.carry_out(
            primary
                .chain(backup.into_iter().map(|order| (BACKUP, order)))
                .collect(),
        );
    }

    fn turn(&mut self, side: usize, act: impl FnOnce(&mut Pair, &mut View<'_>)) {
        let orders = self.brokers[side].turn(self.now, act);
        self.carry_out(orders.into_iter().map(|order| (side, order)).collect());
    }

    fn carry_out(&mut self, mut orders: VecDeque<(usize, Order)>) {
        while let Some((side, order)) = orders.pop_front() {
            self.orders[side].push(order.clone());
            let (now, link) = (self.now, self.link);
            let (side, next) = match order {
                Order::Write => (side, self.brokers[side].turn(now, Pair::written)),
                Order::Feed(from) => {
                    let join_at = Message::JoinAt { first: from.next() };
                    orders.push_back((side, Order::Peer(PeerRequest::Say(link, join_at))));
                    (side, self.brokers[side].turn(now, Pair::live))
                }
                Order::Peer(PeerRequest::Say(link, message)) if !(self.blocks)(&message) => {
                    let event = PeerEvent::Said(message);
                    (
                        1 - side,
                        self.brokers[1 - side].turn(now, |pair, view| pair.peer(link, event, view)),
                    )
                }
                _ => continue,
            };
            orders.extend(next.into_iter().map(|order| (side, order)));
        }
    }

    /// An event of the first link.
    fn event(&mut self, side: usize, event: PeerEvent) {
        self.turn(side, |pair, view| pair.peer(LINK, event, view));
    }

    fn lose_link(&mut self, loss: Loss) {
        self.event(PRIMARY, PeerEvent::Lost(loss));
        self.event(BACKUP, PeerEvent::Lost(loss));
    }

    fn checked(&mut self, side: usize, passed: bool) {
        self.event(side, PeerEvent::NetworkChecked { passed });
    }

    /// Calls each machine only when its deadline asks for it, and fails if a deadline stays in the past.
    fn wait(&mut self, millis: u64) {
        for _ in 0..millis {
            self.now += 1;
            for side in [PRIMARY, BACKUP] {
                let now = self.brokers[side].clock(self.now);
                let is_due = |broker: &Broker| broker.pair.deadline().is_some_and(|at| at <= now);
                if is_due(&self.brokers[side]) {
                    self.turn(side, Pair::tick);
                    assert!(!is_due(&self.brokers[side]), "{side} would spin");
                }
            }
        }
    }

    fn acknowledges_alone(&self) -> [bool; 2] {
        self.brokers
            .each_ref()
            .map(|it| it.pair.serves() && !it.pair.needs_peer())
    }

    fn logged(&self, turning: HaEvent) -> [bool; 2] {
        let order = Order::Tell(turning);
        self.orders.each_ref().map(|orders| orders.contains(&order))
    }
}

#[test]
fn neither_broker_serves_alone_before_its_check_has_passed() {
    let mut pair = Scenario::in_sync();
    assert_eq!(
        pair.logged(HaEvent::NetworkCheck(CheckEvent::Agreed)),
        [true; 2]
    );
    pair.lose_link(Loss::Broken);
    let request = Order::Peer(PeerRequest::CheckNetwork(LINK));
    assert!(pair.orders.iter().all(|orders| orders.contains(&request)));
    pair.wait(10_000);
    assert_eq!(pair.acknowledges_alone(), [false, false]);
    pair.checked(BACKUP, true);
    assert_eq!(pair.acknowledges_alone(), [false, true]);
    pair.checked(PRIMARY, true);
    assert_eq!(pair.acknowledges_alone(), [true, true]);
}

#[test]
fn the_backup_takes_over_from_an_isolated_primary_after_the_wait_for_a_new_link() {
    let mut pair = Scenario::in_sync();
    pair.lose_link(Loss::Broken);
    pair.checked(BACKUP, true);
    pair.checked(PRIMARY, false);
    assert!(pair.orders[PRIMARY].ends_with(&[Order::Cease, Order::StartAgain]));
    assert_eq!(pair.brokers[PRIMARY].state.mark, Mark::In);
    pair.wait(1_499);
    assert_eq!(pair.acknowledges_alone(), [false, false]);
    pair.wait(1);
    assert_eq!(pair.acknowledges_alone(), [false, true]);
}

#[test]
fn a_backup_whose_check_failed_does_not_take_over_when_the_network_returns() {
    let mut pair = Scenario::in_sync();
    pair.lose_link(Loss::Broken);
    pair.checked(PRIMARY, true);
    pair.checked(BACKUP, false);
    pair.checked(BACKUP, true);
    pair.wait(10_000);
    assert_eq!(pair.acknowledges_alone(), [true, false]);
}

#[test]
fn a_proof_of_death_ends_the_wait_but_does_not_replace_the_check() {
    for side in [PRIMARY, BACKUP] {
        let mut pair = Scenario::in_sync();
        pair.event(side, PeerEvent::Lost(Loss::Closed));
        let is_probe = |order: &Order| matches!(order, Order::Peer(PeerRequest::Probe(..)));
        assert!(pair.orders[side].iter().any(is_probe));
        pair.event(side, PeerEvent::Probed { refused: true });
        assert!(!pair.acknowledges_alone()[side]);
        pair.checked(side, true);
        assert!(pair.acknowledges_alone()[side]);
    }
}

#[test]
fn a_quick_reconnect_causes_no_split_brain_and_voids_the_checks() {
    let mut pair = Scenario::in_sync();
    pair.lose_link(Loss::Closed);
    pair.checked(PRIMARY, true);
    pair.checked(BACKUP, true);
    pair.wait(1_000);
    pair.connect();
    pair.wait(5_000);
    assert!(matches!(
        pair.brokers[BACKUP].pair.role(),
        Role::Replica { counted: true }
    ));
    let link = pair.link;
    for side in [PRIMARY, BACKUP] {
        pair.turn(side, |it, view| {
            it.peer(link, PeerEvent::Lost(Loss::Broken), view)
        });
        // The answer for the first link.
        pair.checked(side, true);
    }
    pair.wait(5_000);
    assert_eq!(pair.acknowledges_alone(), [false, false]);
}

#[test]
fn safe_applies_if_one_broker_has_no_check_or_the_first_level() {
    let without_level = Scenario::new(Checks::Both, |message| matches!(message, Message::Level(_)));
    let offer = Order::Peer(PeerRequest::Say(LINK, Message::ChecksNetwork));
    assert!(!without_level.orders.concat().contains(&offer));
    let one_sided = [PRIMARY, BACKUP].map(|side| Scenario::new(Checks::Only(side), |_| false));
    for mut pair in one_sided.into_iter().chain([without_level]) {
        let offers = pair.brokers.each_ref().map(|it| it.checks_network);
        assert_eq!(
            pair.logged(HaEvent::NetworkCheck(CheckEvent::NotAgreed)),
            offers
        );
        pair.lose_link(Loss::Broken);
        pair.wait(10_000);
        assert_eq!(pair.acknowledges_alone(), [true, false]);
    }
}

#[test]
fn a_pair_is_announced_as_in_sync_only_when_the_backup_would_take_over() {
    let pair = Scenario::new(Checks::Neither, |message| {
        matches!(message, Message::Echo { .. })
    });
    assert_eq!(pair.logged(HaEvent::InSync), [false; 2]);
    assert_eq!(pair.brokers[PRIMARY].pair.backup(), Backup::Copying);

    let mut pair = Scenario::new(Checks::Neither, |_| false);
    assert_eq!(pair.logged(HaEvent::InSync), [true; 2]);
    pair.event(BACKUP, PeerEvent::Lost(Loss::Closed));
    pair.event(BACKUP, PeerEvent::Probed { refused: true });
    assert!(pair.acknowledges_alone()[BACKUP]);
}
