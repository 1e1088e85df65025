// SPDX-License-Identifier: Apache-2.0
//! One random walk: its faults, the invariants checked at every step, and the recovery after the last fault.

use std::collections::BTreeSet;
use std::io::{self, Write};

use bytes::Bytes;
use hind_engine::journal::Position;
use hind_ha::identity::Mark;
use hind_ha::pair::{HaEvent, Order, Pair, Progress as Followed, Role};
use hind_ha::peer::{LinkId, Loss, Message, PeerEvent, PeerRequest};
use hind_ha::policy::{IsolationPolicy, MergePolicy};
use hind_model::random::Random;

use super::arbiter::Arbiter;
use super::broker::{Broker, Entry, decode, encode};
use super::flaw::Flaw;
use super::network::Network;
use super::network_check::Checks;
use super::stall::Stalls;

/// How long faults go on, and how long healing may take, in milliseconds.
const TROUBLE: u64 = 30_000;
const HEALING: u64 = 20_000;
/// Brokers beside the pair, where there are any.
const VOTERS: usize = 5;

pub struct Walk {
    pub(super) now: u64,
    pub(super) brokers: [Broker; 2],
    pub(super) network: Network,
    random: Random,
    story: bool,
    /// `None`: an arbiter decides.
    isolation: Option<IsolationPolicy>,
    /// Brokers that would vote come and go.
    learns: bool,
    arbiter: Arbiter,
    pub(super) flaw: Option<Flaw>,
    /// Everything that a client was told is safe.
    acknowledged: BTreeSet<u64>,
    next_value: u64,
    /// Answers to probes on their way: when, to whom, what.
    pub(super) probes: Vec<(u64, usize, PeerEvent, LinkId)>,
    /// When each suspended process goes on.
    pub(super) asleep: [u64; 2],
    pub(super) checks: Checks,
    pub(super) stalls: Stalls,
    /// Until when each host is cut off from the whole network.
    pub(super) isolated_until: [u64; 2],
    /// A broker that dies at a delicate moment, and when.
    crash_at: Option<(usize, u64)>,
    /// A broker that was stopped or killed comes up again at this time.
    pub(super) up_at: [Option<u64>; 2],
    /// When each has read its log back, if it is at that; it may have been linked by then.
    recovered_at: [Option<u64>; 2],
}

impl Walk {
    pub fn new(
        seed: u64,
        isolation: Option<IsolationPolicy>,
        story: bool,
        flaw: Option<Flaw>,
    ) -> Self {
        let mut random = Random::new(seed);
        let most = flaw.map_or(5, Flaw::drift_max);
        let mut drift = || random.number() as i64 % most;
        let merge = match flaw {
            Some(Flaw::TailDiscarded) => MergePolicy::Discard,
            _ => MergePolicy::Auto,
        };
        let mut brokers = [
            Broker::new(0, drift(), isolation, merge),
            Broker::new(1, -drift(), isolation, merge),
        ];
        if isolation.is_none() && seed % 4 < 2 {
            brokers = brokers.map(Broker::compete);
        }
        let checks = flaw.map_or(super::checks(seed), Flaw::checks);
        for broker in &mut brokers {
            broker.checks_network = checks.include(broker.side);
        }
        let learns = super::learns(seed) || flaw.is_some_and(Flaw::learns);
        let seats = if learns {
            VOTERS
        } else {
            [1, 3][seed as usize % 2]
        };
        Self {
            stalls: Stalls::new(seed, &mut brokers),
            now: 0,
            learns,
            brokers,
            network: Network::default(),
            random,
            story,
            isolation,
            arbiter: Arbiter::new(seats, Random::new(seed)),
            flaw,
            acknowledged: BTreeSet::new(),
            next_value: 1,
            probes: Vec::new(),
            asleep: [0; 2],
            checks,
            isolated_until: [0; 2],
            crash_at: None,
            up_at: [Some(0), Some(0)],
            recovered_at: [None; 2],
        }
    }

    pub(super) fn one_in(&mut self, n: u64) -> bool {
        self.random.number().is_multiple_of(n)
    }

    pub(super) fn below(&mut self, n: u64) -> u64 {
        self.random.number() % n
    }

    pub(super) fn tell(&self, what: &str) {
        if self.story {
            writeln!(io::stdout(), "{:>7} ms  {what}", self.now).expect("the story can be told");
        }
    }

    /// What its brokers have waited for, and then for what.
    pub fn run(mut self) -> BTreeSet<(&'static str, &'static str)> {
        while self.now < TROUBLE {
            self.trouble();
            self.step();
        }
        self.tell("the faults end");
        self.network.cut = [false; 2];
        self.arbiter.heal();
        self.asleep = [0; 2];
        self.isolated_until = [0; 2];
        for side in 0..2 {
            if !self.brokers[side].up {
                self.up_at[side] = Some(self.now);
            }
        }
        let deadline = self.now + HEALING;
        while !self.is_whole() {
            assert!(
                self.now < deadline,
                "the pair does not heal: {:?} and {:?}",
                self.brokers[0].pair.role(),
                self.brokers[1].pair.role()
            );
            self.step();
        }
        let served = self.brokers.iter().find(|it| it.pair.serves());
        self.has_all(served.expect("one serves"));
        let [first, second] = self.brokers;
        first.changes.into_iter().chain(second.changes).collect()
    }

    /// One serves, the other one counts, and both have the same.
    fn is_whole(&self) -> bool {
        let role = |side: usize| self.brokers[side].pair.role();
        let counts = |side| matches!(role(side), Role::Replica { counted: true });
        let serves = |side: usize| matches!(role(side), Role::Active(_));
        let whole = (serves(0) && counts(1)) || (serves(1) && counts(0));
        whole && self.brokers[0].log == self.brokers[1].log
    }

    /// Something goes wrong now and then.
    fn trouble(&mut self) {
        let side = self.below(2) as usize;
        if self.one_in(3_000) && self.brokers[side].up {
            self.kill(side);
            self.up_at[side] = Some(self.now + 100 + self.below(6_000));
        }
        let stops = match self.flaw {
            Some(Flaw::LeaveOutEarly) => 500,
            _ => 4_000,
        };
        if self.one_in(stops) && self.brokers[side].up && self.asleep[side] <= self.now {
            self.tell(&format!("{side} is stopped in order"));
            self.stop(side);
        }
        if self.flaw == Some(Flaw::WallClock) && self.one_in(4_000) {
            self.brokers[side].set_back += self.below(3_000);
        }
        if self.checks != Checks::BothWithoutLinkFaults && !self.stalls.spares_link {
            self.trouble_link(side);
        }
        self.isolate(side);
        self.trouble_disk(side);
        if self.isolation.is_none() || self.learns {
            self.trouble_arbiter(side);
        }
        if self.learns && self.brokers[side].up && self.one_in(4_000) {
            self.propose(side);
        }
        if let Some((side, _)) = self.crash_at.take_if(|(_, at)| *at <= self.now)
            && self.brokers[side].up
        {
            self.kill(side);
            self.up_at[side] = Some(self.now + 100 + self.below(6_000));
        }
    }

    fn trouble_arbiter(&mut self, side: usize) {
        if let Some(what) = self.arbiter.trouble(self.now, side, self.flaw) {
            self.tell(&what);
        }
        if self.one_in(1_500) {
            self.arbiter.heal();
        }
    }

    /// Other brokers would vote, or too few.
    fn propose(&mut self, side: usize) {
        let mut seats: Vec<_> = (0..VOTERS).map(|seat| seat.to_string()).collect();
        while seats.len() > 3 && !self.one_in(3) {
            seats.remove(self.below(seats.len() as u64) as usize);
        }
        let seats = (!self.one_in(6)).then_some(seats);
        self.tell(&format!("{side} hears that {seats:?} would vote"));
        let there = seats.map(|seats| (seats, 3));
        self.order(side, |pair, view| pair.propose(there, view));
    }

    fn stop(&mut self, side: usize) {
        let follows = matches!(self.brokers[side].pair.role(), Role::Replica { .. });
        match (self.flaw, self.brokers[side].pair.partner()) {
            (Some(Flaw::LeaveKeepsRight), Some(link)) if follows => {
                self.send(side, link, Message::Leave);
            }
            (Some(Flaw::LeaveOutEarly), _) if follows => {
                self.order(side, Pair::stop);
                self.brokers[side].disk.mark = Mark::Out;
            }
            _ => self.order(side, Pair::stop),
        }
    }

    fn kill(&mut self, side: usize) {
        self.tell(&format!("{side} is killed"));
        let kept = self.brokers[side].log.len() - self.brokers[side].synced;
        let kept = self.below(kept as u64 + 1) as usize;
        let broker = &mut self.brokers[side];
        broker.log.truncate(broker.synced + kept);
        self.die(side);
    }

    /// The process is gone, whatever the reason: its system closes its links.
    pub(super) fn die(&mut self, side: usize) {
        self.brokers[side].up = false;
        self.asleep[side] = 0;
        for link in &mut self.network.links {
            link.over[side] = true;
            // What was on its way arrives or not.
            let sent = &mut link.to[1 - side];
            let kept = self.random.number() % (sent.len() as u64 + 1);
            sent.truncate(kept as usize);
        }
    }

    fn step(&mut self) {
        self.now += 1;
        for side in 0..2 {
            if self.up_at[side].is_some_and(|at| at <= self.now) {
                self.up_at[side] = None;
                self.start(side);
            }
        }
        self.connect();
        for (side, asked, answer) in self.arbiter.step(self.now, self.flaw) {
            if self.story {
                self.tell(&format!("{side} hears of the arbiter: {answer:?}"));
            }
            self.order(side, |pair, view| pair.arbitrated(asked, answer, view));
        }
        for side in 0..2 {
            if self.brokers[side].up && self.asleep[side] <= self.now {
                self.recover(side);
                let clock = self.brokers[side].clock(self.now);
                if self.brokers[side].pair.is_lease_expired(clock)
                    && self.flaw != Some(Flaw::LeaseIgnored)
                {
                    self.order(side, Pair::tick);
                }
                self.deliver(side);
                if self.disk_answers(side) {
                    self.disk(side);
                }
                self.feed(side);
                self.clients(side);
                let due = self.brokers[side].pair.deadline();
                if due.is_some_and(|due| due <= self.brokers[side].clock(self.now)) {
                    self.order(side, Pair::tick);
                }
            }
        }
        self.network.links.retain(|link| link.over != [true; 2]);
    }

    fn start(&mut self, side: usize) {
        self.tell(&format!("{side} comes up"));
        self.finish_late_write(side);
        let disk = &mut self.brokers[side].disk;
        if self.flaw == Some(Flaw::StaleStart) && disk.mark == Mark::In {
            disk.mark = Mark::Sole;
        }
        self.arbiter.forget(side);
        self.brokers[side].start();
        let slow = if self.one_in(2) { self.below(200) } else { 0 };
        self.recovered_at[side] = Some(self.now + slow);
        self.recover(side);
    }

    fn recover(&mut self, side: usize) {
        if self.recovered_at[side].is_some_and(|at| at <= self.now) {
            self.recovered_at[side] = None;
            self.order(side, Pair::recovered);
        }
    }

    fn deliver(&mut self, side: usize) {
        let now = self.now;
        let mut arrived = Vec::new();
        let reachable = !self.network.cut[side];
        let hasty = self.flaw == Some(Flaw::TimeoutIsDeath);
        for link in &mut self.network.links {
            if hasty && !link.over[side] && !reachable {
                link.over[side] = true;
                arrived.push((link.id, PeerEvent::Lost(Loss::Closed)));
            }
            if link.over[side] || link.dead || !reachable {
                continue;
            }
            while let Some((_, message)) = link.to[side].pop_front_if(|(at, _)| *at <= now) {
                arrived.push((link.id, PeerEvent::Said(message)));
            }
            if link.reset || link.over[1 - side] && link.to[side].is_empty() {
                link.over[side] = true;
                arrived.push((link.id, PeerEvent::Lost(Loss::Closed)));
            }
        }
        let probed = self
            .probes
            .extract_if(.., |(at, to, ..)| *to == side && *at <= now);
        arrived.extend(probed.map(|(_, _, event, link)| (link, event)));
        for (link, event) in arrived {
            let event = match (event, self.flaw) {
                (PeerEvent::Said(message), Some(flaw)) => {
                    PeerEvent::Said(flaw.mutate(message, self.brokers[side].asked))
                }
                (event, _) => event,
            };
            match event {
                PeerEvent::Said(Message::Beat { lease: true, .. }) => {
                    // What it grants ends earlier for itself.
                    let early = match self.flaw {
                        Some(Flaw::LeaseNoDrift) => 81,
                        Some(Flaw::ClaimIgnoresGrant) => 1_581,
                        _ => 0,
                    };
                    self.brokers[side].set_back += early;
                    self.order(side, |pair, view| pair.peer(link, event, view));
                    self.brokers[side].set_back -= early;
                }
                PeerEvent::Lost(_) if self.flaw == Some(Flaw::ProofAnyTime) => {
                    self.brokers[side].set_back += 10_000;
                    self.order(side, |pair, view| pair.peer(link, event, view));
                }
                PeerEvent::Said(Message::Records(pieces)) => {
                    self.receive(side, link, pieces);
                }
                PeerEvent::Said(Message::Durable(position)) => {
                    let position = match self.flaw {
                        Some(Flaw::GrowEarly) => Position(u64::MAX / 2),
                        _ => position,
                    };
                    if self.brokers[side].pair.partner() == Some(link) {
                        self.order(side, |pair, view| pair.replicated(position, view));
                    }
                }
                PeerEvent::Lost(_) if self.flaw == Some(Flaw::ShrinkNoWait) => {
                    let leaves = PeerEvent::Said(Message::Leave);
                    self.order(side, |pair, view| pair.peer(link, leaves, view));
                    self.order(side, |pair, view| pair.peer(link, event, view));
                }
                PeerEvent::Said(Message::Tail(tail)) => self.tail(side, link, tail),
                PeerEvent::Said(Message::Known(known)) => self.known(side, link, known),
                PeerEvent::Said(Message::Rescue(record)) => self.rescue(side, link, record),
                PeerEvent::Said(Message::Merged(items)) => self.merged(side, link, items),
                event => self.order(side, |pair, view| pair.peer(link, event, view)),
            }
        }
    }

    fn receive(&mut self, side: usize, link: LinkId, pieces: Vec<Bytes>) {
        let broker = &mut self.brokers[side];
        let follows = matches!(broker.pair.role(), Role::Replica { .. });
        if follows && broker.pair.partner() == Some(link) {
            broker.log.extend(pieces.into_iter().flat_map(decode));
            if self.flaw == Some(Flaw::AckOnReceipt) {
                let received = Message::Durable(Position(broker.log.len() as u64));
                self.send(side, link, received);
            }
        }
    }

    /// Syncs take a few milliseconds, those of the log and those of `node.state`.
    fn disk(&mut self, side: usize) {
        let syncs = match self.flaw {
            Some(Flaw::AckOnReceipt) => 60,
            _ => 3,
        };
        if self.one_in(syncs) {
            let broker = &mut self.brokers[side];
            broker.synced = broker.log.len();
            let replica = matches!(broker.pair.role(), Role::Replica { .. });
            if let Some(link) = broker.pair.partner().filter(|_| replica)
                && broker.told < broker.synced
            {
                broker.told = broker.synced;
                let durable = Message::Durable(Position(broker.synced as u64));
                self.send(side, link, durable);
            }
        }
        let broker = &mut self.brokers[side];
        if broker.writing.is_some_and(|at| at <= self.now) {
            broker.writing = None;
            let (before, list) = (broker.disk.mark, broker.disk.electorate.clone());
            if self.flaw != Some(Flaw::StateNotDurable) {
                broker.disk = broker.state.clone();
            }
            if self.flaw == Some(Flaw::ListNotDurable) {
                broker.disk.electorate = list;
            }
            if self.flaw == Some(Flaw::JoinKeepsMark) && matches!(broker.pair.role(), Role::Idle) {
                broker.disk.mark = before;
            }
            let is_early = self.flaw == Some(Flaw::CountInNoGrace)
                && matches!(broker.pair.role(), Role::Replica { .. });
            let early = if is_early { 1_600 } else { 0 };
            self.brokers[side].set_back += early;
            self.order(side, Pair::written);
            self.brokers[side].set_back -= early;
        }
    }

    /// What the active one does for its replica.
    fn feed(&mut self, side: usize) {
        let broker = &mut self.brokers[side];
        let (Some(next), Some(link)) = (broker.feed, broker.pair.partner()) else {
            return;
        };
        let most = if broker.live { usize::MAX } else { 5 };
        let until = broker.log.len().min(next.saturating_add(most));
        if until > next {
            let records = encode(&broker.log[next..until]);
            broker.feed = Some(until);
            self.send(side, link, Message::Records(vec![records]));
        } else if !broker.live {
            broker.live = true;
            self.order(side, Pair::live);
        }
    }

    /// Clients send to whoever serves, and note what they are told.
    fn clients(&mut self, side: usize) {
        if !self.serves(side) || self.brokers[side].pair.is_suspended() {
            return;
        }
        let other = &self.brokers[1 - side];
        let is_over =
            other.pair.is_lease_expired(other.clock(self.now)) || other.pair.is_suspended();
        let others = other.up && self.serves(1 - side) && !is_over;
        assert!(!others || self.forks(), "two serve");
        let sends = !self.brokers[side].frozen && self.now < TROUBLE && self.one_in(4);
        let broker = &mut self.brokers[side];
        if let Some(branch) = broker.branch.filter(|_| sends) {
            let value = self.next_value;
            self.next_value += 1;
            broker.log.push(Entry {
                branch,
                value,
                from: None,
            });
        }
        let replicated = match broker.pair.role() {
            Role::Active(active) | Role::Frozen { active, .. } => active.replicated.0 as usize,
            _ => 0,
        };
        let gate = match self.flaw {
            Some(Flaw::AckBeforeReplica) => broker.synced,
            _ => broker.gate(replicated),
        };
        let seen = broker.log[broker.acknowledged..gate].iter();
        self.acknowledged.extend(seen.map(|entry| entry.value));
        broker.acknowledged = gate;
        let durable = broker.rescued.extract_if(.., |(here, _)| *here <= gate);
        let last = durable.last();
        if let (Some((_, items)), Some(link)) = (last, broker.pair.partner()) {
            self.send(side, link, Message::Merged(items));
        }
        let broker = &mut self.brokers[side];
        let idle = broker.frozen && broker.synced == broker.log.len();
        if idle {
            self.order(side, Pair::drained);
        }
    }

    fn serves(&self, side: usize) -> bool {
        let pair = &self.brokers[side].pair;
        let has_resigned = matches!(pair.role(), Role::HandedOver(_));
        pair.serves() || has_resigned && self.flaw == Some(Flaw::HandoverResume)
    }

    /// Both may serve at a time, and what they accept apart is put together later.
    fn forks(&self) -> bool {
        self.isolation == Some(IsolationPolicy::Available) || self.checks == Checks::Both
    }

    fn has_all(&self, broker: &Broker) {
        let mut there = BTreeSet::from([0]);
        for value in broker.log.iter().map(|entry| entry.value) {
            let is_new = there.insert(value);
            assert!(is_new || value == 0, "{} has {value} twice", broker.side);
        }
        let lost: Vec<_> = self.acknowledged.difference(&there).collect();
        assert!(
            lost.is_empty(),
            "{} serves at {} ms without {lost:?}",
            broker.side,
            self.now
        );
    }

    pub(super) fn order(
        &mut self,
        side: usize,
        act: impl FnOnce(&mut Pair, &mut hind_ha::pair::View<'_>),
    ) {
        let orders = self.brokers[side].turn(self.now, act);
        self.carry_out(side, orders);
    }

    fn carry_out(&mut self, side: usize, orders: Vec<Order>) {
        for order in orders {
            if !self.brokers[side].up {
                return;
            }
            self.carry(side, order);
        }
    }

    fn carry(&mut self, side: usize, order: Order) {
        let beat = matches!(
            order,
            Order::Peer(PeerRequest::Say(
                _,
                Message::Beat { .. } | Message::Echo { .. }
            ))
        );
        if self.story && !beat {
            self.tell(&format!("{side}: {order:?}"));
        }
        if let Order::Peer(PeerRequest::Say(_, Message::Beat { nonce, .. })) = order {
            self.brokers[side].asked = nonce;
        }
        let delicate = matches!(order, Order::Write | Order::Serve(_) | Order::GoOn(_));
        let deaths = match self.flaw {
            Some(Flaw::GrantBeforeMark) => 3,
            _ => 30,
        };
        if delicate && self.now < TROUBLE && self.one_in(deaths) {
            self.crash_at = Some((side, self.now + self.below(6)));
        }
        match order {
            Order::Peer(PeerRequest::Say(link, message)) => self.send(side, link, message),
            Order::Peer(PeerRequest::HangUp(link)) => {
                if let Some(link) = self.network.link(link) {
                    link.over[side] = true;
                }
            }
            Order::Peer(PeerRequest::Probe(link, _)) => self.probe(side, link),
            Order::Peer(PeerRequest::CheckNetwork(link)) => self.check_network(side, link),
            Order::Write => {
                self.send_early(side);
                let done = self.now + 1 + self.below(4);
                self.brokers[side].writing = Some(done);
            }
            Order::Serve(branch) => {
                let broker = &mut self.brokers[side];
                broker.begin(branch);
                broker.acknowledged = 0;
                if !self.forks() {
                    self.has_all(&self.brokers[side]);
                }
            }
            Order::GoOn(branch) => self.brokers[side].begin(branch),
            Order::Merge(tail) => {
                let broker = &mut self.brokers[side];
                broker.rescues = Some(tail.after.0 as usize);
                if let Some(link) = broker.pair.partner() {
                    self.send(side, link, Message::Tail(tail));
                }
            }
            Order::Cut { after, .. } => {
                let broker = &mut self.brokers[side];
                if self.flaw != Some(Flaw::TailKept) {
                    broker.log.truncate(after.0 as usize);
                }
                if self.flaw == Some(Flaw::DedupWithoutHolder) {
                    // Whoever has taken the tail over is gone before it has given much of the rest.
                    self.crash_at = Some((1 - side, self.now + self.below(200)));
                }
                self.again(side);
            }
            Order::Clear => panic!("the log of the other one is never cleaned here"),
            Order::Feed(from) => {
                let broker = &mut self.brokers[side];
                broker.feed = Some(from.0 as usize);
                broker.live = false;
                if let Some(link) = broker.pair.partner() {
                    let first = from.next();
                    self.send(side, link, Message::JoinAt { first });
                }
            }
            Order::EndFeed => self.brokers[side].feed = None,
            Order::Freeze => self.brokers[side].frozen = true,
            Order::Thaw => self.brokers[side].frozen = false,
            Order::Arbiter(at, question) => {
                let broker = &self.brokers[side];
                let who = (broker.state.broker_id, broker.pair.voter_set());
                let asked = (at, question);
                self.arbiter.ask(self.now, side, who, asked, self.flaw);
            }
            Order::Tell(HaEvent::Integrity(event)) => {
                panic!("no data is lost, yet {side} reports {event:?}")
            }
            Order::Listen(_) => unreachable!("these brokers close no port"),
            Order::TestDisk => self.test_disk(side),
            Order::Withdraw { probation, .. } => self.withdraw(side, probation),
            Order::Cease | Order::Mute | Order::Unmute | Order::Tell(_) => {}
            Order::StartAgain => self.again(side),
            Order::Stop => {
                self.brokers[side].synced = self.brokers[side].log.len();
                self.die(side);
                self.up_at[side] = Some(self.now + 100 + self.below(6_000));
            }
        }
    }

    /// Says what has to be durable first.
    fn send_early(&mut self, side: usize) {
        let broker = &self.brokers[side];
        let epoch = broker.state.epoch;
        let early = match (self.flaw, broker.pair.role()) {
            (Some(Flaw::GrantBeforeMark), Role::Active(active)) => {
                (active.progress == Followed::Counting).then_some(Message::CountedIn { epoch })
            }
            _ => None,
        };
        if let (Some(message), Some(link)) = (early, broker.pair.partner()) {
            self.send(side, link, message);
        }
    }

    /// The node begins anew in the same process: its links end, its listener stays.
    fn again(&mut self, side: usize) {
        for link in &mut self.network.links {
            link.over[side] = true;
        }
        self.start(side);
    }
}
