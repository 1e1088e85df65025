// SPDX-License-Identifier: Apache-2.0
//! Compares dispatch, with its indexes and budgets, to a search of all consumers and messages.

use std::cmp::Reverse;
use std::sync::Arc;

use hind_model::command::{Credit, Deliveries, Settling};
use hind_model::id::{ConsumerId, PacketId, QueueId, SessionId};
use hind_model::message::properties::{GROUP_ID, GROUP_SEQUENCE, PropertiesBuilder, Value};
use hind_model::message::{Kind, Message};
use hind_model::random::Random;
use hind_model::selector::Selector;
use hind_model::site::TransferName;
use hind_model::time::Now;

use super::*;
use crate::queue::Entry;
use crate::queue::consumer::Consumer;
use crate::wall_time::WallTime;

const UNLIMITED: RoundLimits = RoundLimits {
    unsettled: usize::MAX,
    deliveries: usize::MAX,
    read_ahead: None,
};

struct Run {
    random: Random,
    queue: Queue,
    last_served: Option<ConsumerKey>,
    held: Vec<MessageId>,
    next_id: u64,
    has_groups: bool,
    /// How many of its consumers have no selector, in percent.
    unfiltered: u64,
}

impl Run {
    fn below(&mut self, limit: u64) -> u64 {
        self.random.number() % limit
    }

    fn send(&mut self) {
        let mut message = Message::new("q".into(), Kind::Text, bytes::Bytes::new());
        self.next_id += 1;
        message.id = MessageId(self.next_id);
        message.priority = [4, 4, 4, 9, 0][self.below(5) as usize];
        let mut properties = PropertiesBuilder::default();
        properties.push("a", Value::Text(&self.below(40).to_string()));
        let number = self.below(4) as i32;
        let number = [
            Value::Int(number),
            Value::Double(number.into()),
            Value::Text("1"),
        ];
        properties.push("n", number[self.below(3) as usize]);
        if self.has_groups && self.below(10) > 0 {
            properties.push(GROUP_ID, Value::Text(&self.below(12).to_string()));
            let sequence = if self.below(15) == 0 { -1 } else { 1 };
            properties.push(GROUP_SEQUENCE, Value::Int(sequence));
        }
        message.properties = properties.finish();
        self.queue.put(Arc::new(message), 0, 0);
        match self.below(10) {
            0 => self.held.push(MessageId(self.next_id)),
            _ => {
                self.queue.release(MessageId(self.next_id), WallTime::EPOCH);
            }
        }
    }

    fn open(&mut self) {
        let (a, b, n) = (self.below(40), self.below(40), self.below(4));
        let selector = match self.below(7) {
            _ if self.below(100) < self.unfiltered => String::new(),
            0 => format!("a IN ('{a}', '{b}')"),
            1 => format!("n = {n} AND a = '{a}'"),
            2 => format!("n = {n}.0 AND a LIKE '{n}%'"),
            3 => format!("a = '{a}' OR a = '{b}' AND n = {n}"),
            4 => format!("a LIKE '%{a}'"),
            _ => format!("a = '{a}'"),
        };
        let selector = Selector::parse(&selector).expect("valid");
        let (priority, credit) = (self.below(5) / 4, Credit::messages(1));
        let mut consumer = Consumer::new(SessionId(1), selector, false, priority as i8, credit);
        consumer.active = true;
        let key = (ConnectionId(self.below(50)), ConsumerId(1));
        if !self.queue.consumers.contains_key(&key) {
            self.queue.add_consumer(key, consumer);
        }
    }

    fn give_back(&mut self, id: MessageId) {
        self.queue.hold(id);
        self.queue.release(id, WallTime::EPOCH);
    }

    fn act(&mut self) {
        let at = self.below(self.queue.consumers.len().max(1) as u64);
        let key = self.queue.consumers.keys().nth(at as usize).copied();
        match (self.below(20), key) {
            (0..3, _) | (_, None) => self.open(),
            (3..8, _) => (0..1 + self.below(3) * self.below(8)).for_each(|_| self.send()),
            (8, _) => {
                let id = self.held.pop();
                id.map(|it| self.queue.release(it, WallTime::EPOCH));
            }
            (9..11, Some(key)) => {
                let mut closed = self.queue.remove_consumer(key).expect("open");
                (closed.unsettled.drain().into_iter()).for_each(|it| self.give_back(it));
            }
            (11, _) => {
                let id = self.queue.ready.iter().nth(at as usize);
                id.map(|it| self.queue.take(it));
            }
            (12, _) if at == 0 => self.queue.reset_groups(),
            (12, _) => self.queue.reset_group(&at.to_string()),
            (_, Some(key)) => self.settle(key),
        }
    }

    fn settle(&mut self, key: ConsumerKey) {
        let (outcome, credit) = (self.below(12), self.below(4));
        let first = self.queue.consumers[&key].unsettled.deliveries().next();
        if let Some(delivery) = first.filter(|_| outcome == 0) {
            self.queue.decline(key, delivery);
        }
        let consumer = self.queue.consumer_mut(key).expect("open");
        consumer.credit = Credit::messages(credit as _);
        let settled = first.map(|it| consumer.unsettled.settle(Deliveries::One(it)));
        self.queue.consumer_changed(key);
        for id in settled.into_iter().flatten() {
            match outcome {
                0..4 => self.give_back(id),
                _ => drop(self.queue.take(id)),
            }
        }
    }

    /// The manual's rule: the first consumer in turn that can have a message gets the first such message.
    fn expected(&self) -> Option<(ConsumerKey, MessageId)> {
        let queue = &self.queue;
        let mut consumers = Vec::from_iter(queue.consumers.iter().filter(|it| it.1.can_receive()));
        consumers.sort_by_key(|(key, it)| (Reverse(it.priority), Some(**key) <= self.last_served));
        consumers.into_iter().find_map(|(key, consumer)| {
            let is_for_it = |it: &&Entry| {
                consumer.takes(&it.message, it.origin, key.0)
                    && queue.other_owner(*key, it).is_none()
            };
            Some((*key, queue.ready_entries().find(is_for_it)?.message.id))
        })
    }

    /// Returns the number of deliveries.
    fn dispatch(&mut self, seed: u64) -> usize {
        for count in 0.. {
            let expected = self.expected();
            let found = (0..100_000).find_map(|_| {
                let mut budget = [3, 20, SCAN_BUDGET][self.below(3) as usize];
                let pair = self.queue.next_pair(&UNLIMITED, &mut budget);
                (pair.is_some() || budget > 0).then_some(pair)
            });
            assert_eq!(found, Some(expected), "seed {seed}");
            let Some((key, id)) = expected else {
                return count;
            };
            let (mut sessions, mut dispatched) = Default::default();
            (self.queue).deliver(
                key,
                id,
                Now::default(),
                &mut sessions,
                &mut Vec::new(),
                &mut dispatched,
            );
            self.last_served = Some(key);
        }
        unreachable!("the queue is finite")
    }
}

#[test]
fn the_same_consumer_gets_the_same_message_as_with_a_search_of_all() {
    let (mut deliveries, mut indexed, mut set_aside) = (0, 0, 0);
    for seed in 0..120 {
        let mut run = Run {
            random: Random::new(seed),
            queue: Queue::unnamed(QueueId(1)),
            last_served: None,
            held: Vec::new(),
            next_id: 0,
            has_groups: seed % 2 == 0,
            unfiltered: [0, 30, 100][seed as usize % 3],
        };
        for _ in 0..150 {
            (0..1 + run.below(3)).for_each(|_| run.act());
            deliveries += run.dispatch(seed);
            run.queue.check();
        }
        indexed += usize::from(run.queue.message_index.is_some());
        set_aside += usize::from(run.queue.group_backlog().is_some_and(|it| !it.is_empty()));
    }
    assert!(
        deliveries > 5_000 && indexed > 30 && set_aside > 20,
        "{deliveries}, {indexed}, {set_aside}"
    );
}

/// A queue with one consumer and forty messages, of which a few end a range.
fn queue_for_a_range(random: &mut Random) -> Queue {
    let mut queue = Queue::unnamed(QueueId(1));
    let mut credit = Credit::messages((random.number() % 50) as _);
    if random.number().is_multiple_of(4) {
        credit.bytes = 1_000;
    }
    let mut consumer = Consumer::new(SessionId(1), None, false, 0, credit);
    consumer.active = true;
    consumer.settling = [Settling::ByDelivery, Settling::BySending][random.number() as usize % 2];
    queue.add_consumer((ConnectionId(1), ConsumerId(1)), consumer);
    for id in (1..=40).map(MessageId) {
        let mut message = Message::new("q".into(), Kind::Text, bytes::Bytes::new());
        message.id = id;
        match random.number() % 40 {
            0 => message.expiration = 1,
            1 => {
                let mut properties = PropertiesBuilder::default();
                properties.push(TransferName::FORMER, Value::Text("name"));
                message.properties = properties.finish();
            }
            2..6 => message.priority = 9,
            _ => {}
        }
        queue.put(Arc::new(message), (id.0 % 3) as u32, 0);
        queue.release(id, WallTime::EPOCH);
    }
    queue
}

#[test]
fn a_range_has_the_events_and_the_state_of_single_deliveries() {
    let now = Now {
        wall: 1_000,
        ..Now::default()
    };
    let mut in_ranges = 0;
    for seed in 0..300 {
        let random = &mut Random::new(!seed);
        let limits = RoundLimits {
            unsettled: 1 + random.number() as usize % 60,
            deliveries: 1 + random.number() as usize % 60,
            read_ahead: None,
        };
        let [with_range, singly] = [true, false].map(|allows_range| {
            let mut queue = queue_for_a_range(&mut Random::new(seed));
            let (mut sessions, mut events) = (ClientSessions::default(), Vec::new());
            if allows_range {
                in_ranges += usize::from(queue.consumer_of_range().is_some());
            } else {
                // A reserved message of another queue rules out a range, and changes nothing else.
                let owner = (ClientSessionId(1), PacketId(1));
                sessions.away.insert((QueueId(2), MessageId(1)), owner);
            }
            let dispatched = queue.dispatch(now, limits, None, &mut sessions, &mut events);
            queue.check();
            format!("{events:#?} {dispatched:#?} {queue:#?}")
        });
        assert_eq!(with_range, singly, "seed {seed}");
    }
    assert!(in_ranges > 250, "{in_ranges}");
}
