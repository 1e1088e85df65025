// SPDX-License-Identifier: Apache-2.0
//! Three whole nodes of one node id, with a link between any two: spares, elections among three, and closed ports.

mod kept_publications;
mod stalls;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use hind_engine::journal::Level;
use hind_engine::management::facts::Backup;
use hind_ha::arbiter::{Answer, Question, Register};
use hind_ha::effect::HostCommand;
use hind_ha::input::{Input, Operation};
use hind_ha::pair::{HaEvent, PairOptions, Role};
use hind_ha::peer::{LinkId, Loss, Message, PeerEvent, PeerRequest};
use hind_ha::policy::IsolationPolicy::{self, Available, Safe, SafeStandby};
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::id::Ticket;

use crate::harness::broker::*;
use crate::harness::paging::{bodies, small};
use crate::harness::pairs::settings;

const A: usize = 0;
const B: usize = 1;
const C: usize = 2;

#[derive(Clone, Copy)]
struct Layout {
    isolation: IsolationPolicy,
    /// An arbiter decides instead. Its lock stays with the first holder.
    has_arbiter: bool,
    allow_failback: bool,
    closes_port: bool,
    /// The highest level that the brokers announce to each other.
    level: Level,
}

const PLAIN: Layout = Layout {
    isolation: Safe,
    has_arbiter: false,
    allow_failback: false,
    closes_port: false,
    level: Level::HIGHEST,
};

const CLOSED: Layout = Layout {
    closes_port: true,
    ..PLAIN
};

/// The primary A and the backups B and C.
struct Set {
    layout: Layout,
    brokers: [Broker; 3],
    up: [bool; 3],
    /// Nothing passes to or from this broker.
    isolated: Option<usize>,
    links: BTreeMap<LinkId, [usize; 2]>,
    last_link: u64,
    register: Option<Register>,
    has_silent_arbiter: bool,
    /// The arbiter answers only what leaves the register as it is.
    has_read_only_arbiter: bool,
}

fn address(side: usize) -> Arc<str> {
    format!("broker{side}:61616").into()
}

impl Layout {
    fn broker(self, side: usize) -> Broker {
        let mut settings = settings(side == A);
        let _ = settings.engine.address_settings.insert("paged", small());
        let pair = settings.pair.as_mut().expect("a pair");
        (pair.address, pair.peer_address) = (address(side), None);
        pair.isolation = (!self.has_arbiter).then_some(self.isolation);
        pair.allow_failback = self.allow_failback && side != A;
        let options = PairOptions {
            closes_port: self.closes_port,
            ..PairOptions::default()
        };
        Broker::come_up_as(side as u8, settings, options)
    }
}

impl Set {
    /// A serves, B is its replica, and C waits.
    fn start(layout: Layout) -> Self {
        let mut set = Self {
            layout,
            brokers: [A, B, C].map(|side| layout.broker(side)),
            up: [true, true, false],
            isolated: None,
            links: BTreeMap::new(),
            last_link: 0,
            register: None,
            has_silent_arbiter: false,
            has_read_only_arbiter: false,
        };
        set.pass(2_000);
        set.restart(C);
        set
    }

    fn listens(&self, side: usize) -> bool {
        let mut commands = self.brokers[side].host_commands.iter().rev();
        let listens = commands.find_map(|command| match command {
            HostCommand::Listen(listens) => Some(*listens),
            HostCommand::Open => Some(true),
            HostCommand::Withdraw => Some(false),
            HostCommand::Ajar => Some(!self.layout.closes_port),
            _ => None,
        });
        self.up[side] && listens == Some(true)
    }

    fn is_reachable(&self, ends: [usize; 2]) -> bool {
        ends.iter().all(|it| self.isolated != Some(*it))
    }

    fn connect(&mut self) {
        for ends in [[A, B], [A, C], [B, C]] {
            let is_possible = ends.iter().all(|it| self.up[*it])
                && ends.iter().any(|it| self.listens(*it))
                && self.is_reachable(ends);
            if is_possible && !self.links.values().any(|it| *it == ends) {
                self.last_link += 1;
                let link = LinkId(self.last_link);
                self.links.insert(link, ends);
                for side in ends {
                    self.brokers[side].input(Input::Peer(link, PeerEvent::Opened));
                }
            }
        }
    }

    /// Carries messages until no broker sends any.
    fn exchange(&mut self) {
        while let Some(from) = (0..3).find(|it| !self.brokers[*it].peers.is_empty()) {
            for request in std::mem::take(&mut self.brokers[from].peers) {
                self.carry(from, request);
            }
            for side in 0..3 {
                let has_ended =
                    self.brokers[side].host_commands.last() == Some(&HostCommand::Again);
                if has_ended && self.brokers[side].peers.is_empty() {
                    self.close_links(side, None);
                    self.brokers[side].crash_and_come_up();
                }
            }
        }
    }

    fn carry(&mut self, from: usize, request: PeerRequest) {
        match request {
            PeerRequest::Say(link, message) => {
                let message = match message {
                    Message::Level(level) => Message::Level(level.min(self.layout.level)),
                    other => other,
                };
                if let Some(ends) = self.links.get(&link).filter(|it| self.is_reachable(**it)) {
                    let to = ends[0] + ends[1] - from;
                    self.brokers[to].input(Input::Peer(link, PeerEvent::Said(message)));
                }
            }
            PeerRequest::HangUp(link) => self.close_links(from, Some(link)),
            PeerRequest::Probe(link, target) => {
                let to = (0..3).find(|it| address(*it) == target).expect("a member");
                let refused = self.is_reachable([from, to]) && !self.listens(to);
                self.brokers[from].input(Input::Peer(link, PeerEvent::Probed { refused }));
            }
            PeerRequest::CheckNetwork(_) => unreachable!("these brokers have no network check"),
        }
    }

    /// Closes one link of a broker, or all.
    fn close_links(&mut self, by: usize, only: Option<LinkId>) {
        for (link, ends) in self.links.clone() {
            if ends.contains(&by) && only.is_none_or(|it| it == link) {
                self.links.remove(&link);
                let to = ends[0] + ends[1] - by;
                if self.is_reachable(ends) && self.up[to] {
                    self.brokers[to].input(Input::Peer(link, PeerEvent::Lost(Loss::Closed)));
                }
            }
        }
    }

    fn pass(&mut self, millis: u64) {
        for _ in 0..millis / 100 {
            self.connect();
            for side in (0..3).filter(|it| self.up[*it]) {
                self.brokers[side].pass(100);
            }
            (0..3).for_each(|side| self.arbitrate(side));
            self.exchange();
        }
    }

    fn arbitrate(&mut self, side: usize) {
        const LEASE: Duration = Duration::from_millis(1_500);
        for asked in std::mem::take(&mut self.brokers[side].arbiter) {
            let holder = self.register.as_ref().map(|it| it.holder);
            let is_released = self.brokers.iter().any(|it| {
                it.host_commands.contains(&HostCommand::Withdraw)
                    && it.node.identity().map(|it| it.broker_id) == holder
            });
            let is_held = holder.is_some_and(|it| it != asked.broker) && !is_released;
            let answer = match asked.question {
                _ if self.isolated == Some(side) || self.has_silent_arbiter => Answer::Unknown,
                Question::Set { value, .. }
                    if self.has_read_only_arbiter && self.register.as_ref() != Some(&value) =>
                {
                    Answer::Unknown
                }
                Question::Set { expected, value } if !is_held && expected == self.register => {
                    self.register = Some(value);
                    Answer::Done { trusted: LEASE }
                }
                _ => Answer::Stands {
                    register: self.register.clone(),
                    leased: is_held.then_some(LEASE),
                },
            };
            self.brokers[side].input(Input::Arbiter(asked.at, answer));
        }
    }

    /// Kills these brokers at the same moment.
    fn kill(&mut self, sides: &[usize]) {
        sides.iter().for_each(|side| self.up[*side] = false);
        sides.iter().for_each(|side| self.close_links(*side, None));
        self.exchange();
    }

    fn restart(&mut self, side: usize) {
        self.brokers[side].crash_and_come_up();
        self.up[side] = true;
        self.pass(2_000);
    }

    /// What each broker is.
    fn roles(&self) -> [&'static str; 3] {
        [A, B, C].map(|side| match self.brokers[side].node.role() {
            _ if !self.up[side] => "down",
            Some(Role::Active(_)) => "active",
            Some(Role::Replica { counted: true }) => "replica",
            Some(Role::Idle) if self.brokers[side].node.served_elsewhere().is_some() => "spare",
            Some(Role::Idle) => "idle",
            _ => "other",
        })
    }

    fn begin_send(&mut self, side: usize) -> Ticket {
        self.brokers[side].connect(1, "a");
        self.brokers[side].send(1, message("q", "x"), Some(Anycast))
    }

    fn is_confirmed(&mut self, side: usize, ticket: Ticket) -> bool {
        self.exchange();
        let done = format!("done {ticket}");
        self.brokers[side].told(1).contains(&done)
    }

    fn send(&mut self, side: usize) {
        let ticket = self.begin_send(side);
        assert!(self.is_confirmed(side, ticket));
        self.brokers[side].lose(1);
        self.exchange();
    }

    fn announced_backup(&self, side: usize) -> Option<Arc<str>> {
        self.brokers[side].topology.as_ref()?.backup.clone()
    }

    /// B has been replaced by C, and lacks the second of two messages.
    fn with_stale_b(layout: Layout) -> Self {
        let mut set = Self::start(layout);
        set.send(A);
        set.kill(&[B]);
        set.pass(6_000);
        assert_eq!(set.roles(), ["active", "down", "replica"]);
        set.send(A);
        set
    }
}

#[test]
fn with_min_in_sync_a_send_waits_until_a_spare_has_replaced_the_replica() {
    let mut set = Set::start(PLAIN);
    for broker in &mut set.brokers {
        broker.options.min_in_sync = 2;
    }
    set.kill(&[A, B, C]);
    [A, B, C].into_iter().for_each(|side| set.restart(side));
    let state = |set: &Set, side: usize| set.brokers[side].node.status().pair.map(|it| it.replica);
    assert_eq!(state(&set, C), Some(Backup::Spare));
    set.kill(&[B]);
    let ticket = set.begin_send(A);
    set.pass(4_000);
    assert_eq!(state(&set, A), Some(Backup::AwaitedAbsent));
    assert!(!set.is_confirmed(A, ticket));
    set.pass(2_000);
    assert_eq!(state(&set, C), Some(Backup::InSync));
    assert!(set.is_confirmed(A, ticket));
}

#[test]
fn a_set_of_three_survives_two_failures_in_turn_and_forms_again() {
    let policies = [Safe, SafeStandby, Available].map(|isolation| Layout { isolation, ..PLAIN });
    for layout in policies.into_iter().chain([CLOSED]) {
        let mut set = Set::start(layout);
        assert_eq!(set.roles(), ["active", "replica", "spare"]);
        assert_eq!(set.announced_backup(A), Some(address(B)));
        set.send(A);
        set.kill(&[A]);
        assert_eq!(set.roles()[B], "active");
        set.pass(500);
        assert_eq!(set.roles(), ["down", "active", "replica"]);
        assert_eq!(set.announced_backup(B), Some(address(C)));
        set.send(B);
        set.kill(&[B]);
        assert_eq!(set.brokers[C].queue_len("q"), Some(2));
        set.restart(A);
        set.restart(B);
        assert_eq!(set.roles(), ["replica", "spare", "active"]);
        assert_eq!(set.brokers[A].queue_len("q"), Some(2));
    }
}

#[test]
fn a_lost_replica_keeps_its_place_until_the_replacement_delay_has_passed() {
    let mut set = Set::start(PLAIN);
    set.kill(&[B]);
    set.pass(2_500);
    set.restart(B);
    assert_eq!(set.roles(), ["active", "replica", "spare"]);
    set.kill(&[B]);
    set.pass(4_900);
    assert_eq!(set.roles(), ["active", "down", "spare"]);
    assert_eq!(set.announced_backup(A), Some(address(B)));
    set.pass(300);
    assert_eq!(set.roles(), ["active", "down", "replica"]);
    assert_eq!(set.announced_backup(A), Some(address(C)));
}

#[test]
fn a_replaced_replica_is_elected_by_neither_broker_that_has_moved_on() {
    for (returns, last) in [(A, C), (C, A)] {
        let mut set = Set::with_stale_b(PLAIN);
        set.kill(&[A, C]);
        set.restart(B);
        set.restart(returns);
        set.pass(10_000);
        assert_eq!([set.roles()[B], set.roles()[returns]], ["idle"; 2]);
        set.restart(last);
        assert_eq!(set.roles()[A], "active");
        assert_eq!(set.brokers[A].queue_len("q"), Some(2));
    }
}

#[test]
fn a_replaced_replica_is_not_elected_by_its_former_peer_after_a_hand_over() {
    let mut set = Set::with_stale_b(PLAIN);
    set.brokers[A].input(Input::Operator(Operation::Stop));
    set.exchange();
    assert_eq!(set.roles()[C], "active");
    set.kill(&[A, C]);
    set.restart(A);
    set.restart(B);
    set.pass(10_000);
    assert_eq!(set.roles(), ["idle", "idle", "down"]);
    set.restart(C);
    assert_eq!(set.roles()[C], "active");
}

#[test]
fn a_replaced_replica_is_not_elected_by_a_new_spare() {
    let mut set = Set::start(PLAIN);
    set.kill(&[B, C]);
    set.send(A);
    set.kill(&[A]);
    set.brokers[C] = PLAIN.broker(C);
    set.restart(C);
    set.restart(B);
    set.pass(10_000);
    assert_eq!(set.roles(), ["down", "idle", "idle"]);
}

#[test]
fn a_returning_primary_displaces_the_replica_for_its_failback() {
    let mut set = Set::start(Layout {
        allow_failback: true,
        ..PLAIN
    });
    set.kill(&[A]);
    set.pass(500);
    set.send(B);
    set.brokers[A].crash_and_come_up();
    set.up[A] = true;
    set.connect();
    set.exchange();
    set.pass(1_000);
    assert_eq!(set.roles(), ["active", "spare", "replica"]);
    assert_eq!(set.brokers[A].queue_len("q"), Some(1));
}

#[test]
fn the_unacknowledged_tail_of_a_broker_that_missed_two_failovers_is_not_merged() {
    let mut set = Set::start(PLAIN);
    set.send(A);
    set.begin_send(A);
    set.brokers[A].peers.clear();
    set.kill(&[A]);
    set.pass(500);
    set.kill(&[B]);
    set.restart(A);
    assert_eq!(set.roles(), ["replica", "down", "active"]);
    assert_eq!(set.brokers[C].queue_len("q"), Some(1));
}

#[test]
fn a_spare_with_acknowledged_messages_gets_the_place_to_merge_them() {
    let mut set = Set::start(Layout {
        isolation: Available,
        ..PLAIN
    });
    set.isolated = Some(A);
    set.pass(3_000);
    assert_eq!(set.roles(), ["active", "active", "replica"]);
    set.send(A);
    // B gets ahead by an epoch, so that A is the one to give way.
    set.kill(&[C]);
    set.restart(C);
    set.send(B);
    set.isolated = None;
    set.pass(7_000);
    assert_eq!(set.roles()[B], "active");
    assert_eq!(set.brokers[B].queue_len("q"), Some(2));
}

#[test]
fn a_spare_whose_consent_was_lost_does_not_win_a_later_election_with_its_old_data() {
    let mut set = Set::start(Layout {
        isolation: Available,
        ..PLAIN
    });
    set.isolated = Some(A);
    set.pass(3_000);
    set.kill(&[B, C]);
    for side in [B, C] {
        set.brokers[side].crash_and_come_up();
        set.up[side] = true;
    }
    set.connect();
    // One of the two stores a higher epoch, and both end before its consent arrives.
    let consents = |it: &PeerRequest| matches!(it, PeerRequest::Say(_, Message::Consent { .. }));
    let stale = [B, C].repeat(5).into_iter().find(|side| {
        let requests = std::mem::take(&mut set.brokers[*side].peers);
        let has_consented = requests.iter().any(consents);
        for request in requests.into_iter().filter(|_| !has_consented) {
            set.carry(*side, request);
        }
        has_consented
    });
    let stale = stale.expect("one of them consents");
    set.kill(&[B, C]);
    set.isolated = None;
    for side in [B + C - stale, stale] {
        set.restart(side);
        set.pass(6_000);
    }
    set.send(A);

    set.kill(&[A, B, C]);
    set.brokers[stale].crash_and_come_up();
    set.up[stale] = true;
    set.restart(B + C - stale);
    set.pass(3_000);
    let active = set.roles().iter().position(|it| *it == "active");
    let active = &set.brokers[active.expect("one of them is active")];
    assert_eq!(active.queue_len("q"), Some(1));
    let is_merge = |it: &HaEvent| matches!(it, HaEvent::TookOver(_));
    assert!(!active.ha_events.iter().any(is_merge));
}

#[test]
fn a_spare_is_not_forced_beside_an_active_broker() {
    let mut set = Set::start(PLAIN);
    set.brokers[C].input(Input::Operator(Operation::Force));
    assert_eq!(set.brokers[C].ha_events.last(), Some(&HaEvent::NotForced));
    assert_eq!(set.roles(), ["active", "replica", "spare"]);
}

#[test]
fn a_replica_that_takes_over_knows_the_closed_spare_before_they_have_a_link() {
    let mut set = Set::start(CLOSED);
    set.kill(&[B]);
    set.restart(B);
    set.kill(&[A]);
    assert_eq!(set.roles(), ["down", "active", "idle"]);
    assert!(set.links.is_empty());
    assert!(set.brokers[B].node.known_brokers().contains(&address(C)));
}

#[test]
fn a_closed_port_is_no_proof_that_the_replica_is_dead() {
    let mut set = Set::start(CLOSED);
    assert_eq!([A, B, C].map(|it| set.listens(it)), [true, false, false]);
    set.kill(&[B]);
    let ticket = set.begin_send(A);
    set.pass(1_200);
    assert!(!set.is_confirmed(A, ticket));
    set.pass(500);
    assert!(set.is_confirmed(A, ticket));
}

#[test]
fn brokers_with_closed_ports_find_each_other_in_any_restart_order() {
    for order in [
        [A, B, C],
        [A, C, B],
        [B, A, C],
        [B, C, A],
        [C, A, B],
        [C, B, A],
    ] {
        let mut set = Set::start(CLOSED);
        set.send(A);
        set.kill(&[A, B, C]);
        order.into_iter().for_each(|side| set.restart(side));
        assert_eq!(set.roles()[A], "active", "{order:?}");
        assert!(set.roles().contains(&"replica"), "{order:?}");
        assert_eq!([A, B, C].map(|it| set.listens(it)), [true, false, false]);
        assert_eq!(set.brokers[A].queue_len("q"), Some(1));
    }
}

#[test]
fn a_replica_keeps_its_port_open_beside_an_older_peer() {
    let set = Set::start(Layout {
        level: Level::REPAIR,
        ..CLOSED
    });
    assert_eq!(set.roles()[B], "replica");
    assert!(set.listens(B));
}

#[test]
fn a_replica_listens_before_its_isolated_peer_disconnects_the_clients() {
    let mut set = Set::start(Layout {
        has_arbiter: true,
        ..CLOSED
    });
    assert_eq!(set.roles(), ["active", "replica", "spare"]);
    set.isolated = Some(A);
    let has_opened = (0..50).any(|_| {
        set.pass(100);
        set.listens(B)
    });
    assert!(has_opened && !set.listens(C));
    assert_eq!(set.roles()[A], "active");
}

#[test]
fn a_damaged_page_waits_for_the_failed_broker_although_the_new_replica_has_answered() {
    let mut set = Set::start(Layout {
        isolation: Available,
        ..PLAIN
    });
    set.brokers[A].connect(1, "a");
    set.brokers[A].send_many(1, "paged", 0..60);
    set.exchange();
    let page = set.brokers[B].pages.values_mut().nth(1);
    page.expect("it exists").truncate(104);
    set.kill(&[A]);
    set.pass(10_000);
    assert_eq!(set.roles(), ["down", "active", "replica"]);
    set.brokers[B].connect(1, "a");
    set.brokers[B].consume(1, 1, "paged", Some(Anycast));
    let mut got = Vec::new();
    let mut drain = |set: &mut Set| {
        for _ in 0..100 {
            got.extend(set.brokers[B].drain(1, 1));
            set.pass(100);
        }
        got.clone()
    };
    let before = drain(&mut set).len() as u64;
    assert_eq!(set.brokers[B].count("paged"), 60 - before);
    assert!(before < 30 && set.brokers[B].node.unavailable_files() == 1);
    set.restart(A);
    assert_eq!(set.roles(), ["spare", "active", "replica"]);
    assert_eq!(drain(&mut set), bodies(0..60));
}
