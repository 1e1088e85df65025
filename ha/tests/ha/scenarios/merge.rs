// SPDX-License-Identifier: Apache-2.0
//! The merge after a split brain (isolation policy `available`, or a force): no accepted message is missing, and no
//! consumed message returns.

use std::collections::{BTreeMap, BTreeSet};

use hind_ha::effect::HostCommand;
use hind_ha::peer::{Loss, PeerEvent};
use hind_ha::policy::MergePolicy;
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::command::{Credit, Outcome};
use hind_model::message::Qos::AtLeastOnce;
use hind_model::random::Random;

use crate::harness::broker::*;
use crate::harness::client::*;
use crate::harness::merge::*;
use crate::harness::pairs::Pair;
use crate::scenarios::pair_files::{finish, nothing_is_lost, take_large, upload};

/// `memory` keeps everything in memory; the others page after three messages.
const QUEUES: [&str; 3] = ["memory", "paged", "late"];

/// What clients know.
#[derive(Default)]
struct Book {
    /// Accepted, by queue.
    sent: BTreeMap<&'static str, BTreeSet<String>>,
    /// Given away and acknowledged.
    consumed: BTreeMap<&'static str, BTreeSet<String>>,
}

impl Book {
    fn send(&mut self, pair: &mut Pair, side: usize, queue: &'static str, body: String) {
        let broker = &mut pair.brokers[side];
        let ticket = broker.send(3, message(queue, &body), Some(Anycast));
        pair.exchange();
        let told = pair.brokers[side].told(3);
        assert!(told.contains(&format!("done {ticket}")), "{told:?}");
        self.sent.entry(queue).or_default().insert(body);
    }

    /// Takes so many messages, if there are as many.
    fn consume(&mut self, pair: &mut Pair, side: usize, queue: &'static str, most: u64) {
        pair.brokers[side].connect(4, "a");
        pair.brokers[side].consume_with(4, 1, queue, Some(Anycast), |open| {
            open.credit = Credit::messages(most.cast_signed());
        });
        for _ in 0..4 {
            let taken = pair.brokers[side].drain(4, 1);
            self.consumed.entry(queue).or_default().extend(taken);
            pair.exchange();
        }
        pair.brokers[side].lose(4);
        pair.exchange();
    }
}

fn walk(seed: u64) {
    let mut random = Random::new(seed);
    let mut below = |n: u64| random.number() % n;
    let mut pair = Pair::with(available);
    let mut book = Book::default();
    pair.brokers[0].connect(3, "a");
    for number in 0..below(60) {
        let queue = QUEUES[below(2) as usize];
        book.send(&mut pair, 0, queue, format!("common{number}"));
    }
    book.consume(&mut pair, 0, "memory", below(10));
    book.consume(&mut pair, 0, "paged", below(10));
    pair.brokers[0].lose(3);
    pair.pass(500);
    pair.cut();
    pair.pass(5_000);
    for side in 0..2 {
        assert_eq!(
            pair.brokers[side].host_commands.last(),
            Some(&HostCommand::Open)
        );
        pair.brokers[side].connect(3, "a");
        for number in 0..below(60) {
            let queue = QUEUES[below(3) as usize];
            book.send(&mut pair, side, queue, format!("side{side}.{number}"));
            if below(10) == 0 {
                book.consume(&mut pair, side, queue, below(8));
            }
        }
        pair.brokers[side].lose(3);
    }
    // Now and then the link breaks again in the middle.
    for _ in 0..60 {
        if !pair.is_linked() {
            pair.connect_for(below(40));
        }
        pair.pass(200);
        if whole(&pair).is_some() {
            break;
        }
    }
    let active = whole(&pair).expect("the pair heals");
    for queue in QUEUES {
        let sent = book.sent.remove(queue).unwrap_or_default();
        let consumed = book.consumed.remove(queue).unwrap_or_default();
        let mut left = Vec::new();
        pair.brokers[active].connect(5, "a");
        pair.brokers[active].consume(5, 1, queue, Some(Anycast));
        loop {
            let taken = pair.brokers[active].drain(5, 1);
            pair.exchange();
            if taken.is_empty() {
                break;
            }
            left.extend(taken);
        }
        pair.brokers[active].lose(5);
        let missing: Vec<_> = sent.difference(&consumed).collect();
        let missing: Vec<_> = missing.iter().filter(|it| !left.contains(it)).collect();
        assert_eq!(missing, Vec::<&&String>::new(), "{queue}: lost");
        let mut once = left.clone();
        once.sort();
        once.dedup();
        assert_eq!(once.len(), left.len(), "{queue}: twice in {left:?}");
        if queue == "memory" {
            let again: Vec<_> = left.iter().filter(|it| consumed.contains(*it)).collect();
            assert_eq!(again, Vec::<&String>::new(), "{queue}: consumed before");
        }
    }
}

#[test]
fn m4_m5_sends_and_acknowledgements_of_both_sides_of_a_split_survive_the_merge() {
    for seed in 0..40 {
        let outcome = std::panic::catch_unwind(|| walk(seed));
        assert!(outcome.is_ok(), "seed {seed}");
    }
}

impl Pair {
    /// What a client is told, which waits for the disk of the other one.
    fn ask(
        &mut self,
        side: usize,
        connection: u64,
        act: impl FnOnce(&mut Broker) -> Vec<String>,
    ) -> Vec<String> {
        let mut told = act(&mut self.brokers[side]);
        self.exchange();
        told.extend(self.brokers[side].told(connection));
        told
    }

    /// The link opens, and breaks again after so many messages, unless that is few.
    fn connect_for(&mut self, messages: u64) {
        if messages < 20 {
            return self.connect();
        }
        self.open_link();
        for _ in 0..messages {
            for side in 0..2 {
                if !self.brokers[side].peers.is_empty() {
                    let request = self.brokers[side].peers.remove(0);
                    self.carry(side, request);
                }
            }
        }
        let link = self.link;
        self.forget_link();
        for broker in &mut self.brokers {
            broker.peers.clear();
            let lost = PeerEvent::Lost(Loss::Closed);
            broker.input(hind_ha::input::Input::Peer(link, lost));
        }
        self.exchange();
    }
}

#[test]
fn a_client_session_of_one_side_of_a_split_survives_the_merge() {
    let mut pair = Pair::with(available);
    pair.pass(500);
    pair.brokers[0].attach(1, attach("both"));
    pair.exchange();
    pair.cut();
    pair.pass(5_000);
    for (side, client) in [(0, "first"), (1, "second")] {
        let broker = &mut pair.brokers[side];
        let new = ["attached 0 new [] []"];
        assert_eq!(broker.attach(2, attach(client)), new);
        broker.subscribe(2, 1, client, "t", AtLeastOnce);
        // Both know this one; each has a subscription of its own for it.
        let known = ["attached 0 present [] []"];
        assert_eq!(broker.attach(3, attach("both")), known);
        broker.subscribe(3, 1, "both", client, AtLeastOnce);
        broker.lose(2);
        broker.lose(3);
        broker.connect(9, "a");
        broker.publish(9, published("t", client, AtLeastOnce));
        broker.lose(9);
    }
    let active = heal(&mut pair);
    for client in ["first", "second"] {
        let told = pair.ask(active, 4, |broker| broker.attach(4, attach(client)));
        assert_eq!(told, ["attached 0 present [t] []"]);
        let subscribes = |broker: &mut Broker| broker.subscribe(4, 1, client, "t", AtLeastOnce);
        let told = pair.ask(active, 4, subscribes);
        let has = |body| told.iter().any(|it| it.contains(body));
        assert!(told.len() == 3 && has("first") && has("second"), "{told:?}");
        pair.brokers[active].lose(4);
        pair.exchange();
    }
    let told = pair.ask(active, 5, |broker| broker.attach(5, attach("both")));
    let has = |client| told[0].contains(client);
    assert!(has("first") && has("second"), "{told:?}");
}

#[test]
fn m10_merged_messages_can_be_parked_for_an_operator() {
    let mut pair = Pair::with(|primary| {
        let mut settings = available(primary);
        if let Some(pair) = &mut settings.pair {
            pair.merge = MergePolicy::Park;
        }
        settings
    });
    pair.pass(500);
    pair.cut();
    pair.pass(5_000);
    for (side, broker) in pair.brokers.iter_mut().enumerate() {
        broker.connect(3, "a");
        broker.send(3, message("memory", &format!("side{side}")), Some(Anycast));
        broker.lose(3);
    }
    heal(&mut pair);
    let broker = &pair.brokers[0];
    let left = ["memory", "parked.memory"].map(|queue| broker.queue_len(queue));
    assert_eq!(left, [Some(1), Some(1)]);
}

#[test]
fn m1_a_broker_that_has_cut_off_a_merged_tail_does_not_serve_the_rest_by_itself() {
    let mut pair = Pair::with(available);
    pair.cut();
    pair.pass(5_000);
    for broker in &mut pair.brokers {
        broker.connect(1, "a");
        broker.send(1, message("memory", "x"), Some(Anycast));
        broker.lose(1);
    }
    let has_merged = |pair: &Pair, side: usize| {
        let identity = pair.brokers[side].node.identity();
        identity.is_some_and(|it| !it.set_aside.is_empty())
    };
    let merged = (0..10).find_map(|_| {
        pair.link_up();
        pair.exchange();
        (0..2).find(|side| has_merged(&pair, *side))
    });
    let merged = merged.expect("one gives way");
    pair.kill(1 - merged);
    pair.pass(10_000);
    let last = pair.brokers[merged].host_commands.last();
    assert_ne!(last, Some(&HostCommand::Open));
}

#[test]
fn s8_what_was_acknowledged_alone_before_a_force_is_there_when_its_broker_returns() {
    let mut pair = Pair::start();
    pair.brokers[0].connect(1, "a");
    pair.brokers[0].send(1, message("q", "both"), Some(Anycast));
    pair.exchange();
    pair.brokers[0].lose(1);
    pair.pass(500);
    pair.kill(1);
    pair.pass(3_000);
    // Alone.
    let active = &mut pair.brokers[0];
    active.connect(1, "a");
    let ticket = active.send(1, message("q", "alone"), Some(Anycast));
    assert!(active.told(1).contains(&format!("done {ticket}")));
    active.consume(1, 1, "q", None);
    active.settle(1, 1, 1, Outcome::Accepted);
    for number in [1, 2] {
        upload(&mut pair, number);
        finish(&mut pair, number);
    }
    pair.kill(0);
    // The other one comes back, and nobody knows when this one will.
    pair.force(1);
    let forced = &mut pair.brokers[1];
    assert_eq!(forced.queue_len("q"), Some(1));
    forced.connect(2, "a");
    // What comes from the other one gets other numbers here.
    for _ in 0..5 {
        forced.send(2, message("elsewhere", ""), Some(Anycast));
    }
    forced.send(2, message("q", "forced"), Some(Anycast));
    forced.lose(2);
    pair.restart(0);
    let active = heal(&mut pair);
    let broker = &mut pair.brokers[active];
    broker.connect(5, "a");
    broker.consume(5, 1, "q", None);
    let mut left = broker.drain(5, 1);
    left.sort();
    assert_eq!(left, ["alone", "forced"]);
    broker.connect(2, "a");
    assert_eq!(take_large(broker), [1, 2]);
    nothing_is_lost(broker);
}
