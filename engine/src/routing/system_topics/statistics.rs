// SPDX-License-Identifier: Apache-2.0
//! The statistics of Mosquitto that Hind has, under their names. A pass over all connections and queues collects them.

use std::time::Duration;

use hind_model::id::{ConnectionId, QueueId};
use hind_model::ordered::OrderedSet;
use hind_model::time::Instant;

use super::{News, SystemTopics};
use crate::clients::Clients;
use crate::clients::session::Client;
use crate::queue::consumer::Consumer;
use crate::store::Store;
use crate::turn::Turn;

pub(super) const VERSION: &str = "$SYS/broker/version";
/// Mosquitto's default `sys_interval`.
const PERIOD: Duration = Duration::from_secs(10);
/// New subscriptions cause a pass at most this often.
const PAUSE: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct Statistics {
    /// The next pass; `None` without a subscription.
    pub(super) due: Option<Instant>,
    /// When the broker became active.
    pub started: Instant,
    /// The messages that clients of all protocols have sent.
    pub received: u64,
    /// The share of the connections and consumers that have ended.
    ended: Counters,
    /// Nothing is published below these, although one that ends during a pass may be missed by it.
    highest: Counters,
    most_connected: u64,
    pass: Option<Pass>,
    last_pass: Option<Instant>,
    /// The subscriptions that have not had all values yet.
    new: OrderedSet<QueueId>,
    last: Vec<(&'static str, String)>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Counters {
    delivered: u64,
    bytes_received: u64,
    bytes_sent: u64,
}

#[derive(Debug, Default)]
struct Pass {
    /// `None` when all connections are counted.
    next_client: Option<ConnectionId>,
    last_queue: QueueId,
    counters: Counters,
    connected: u64,
    subscriptions: u64,
    messages: u64,
}

impl Counters {
    fn add_traffic(&mut self, client: &Client) {
        if let Some(traffic) = &client.traffic {
            self.bytes_received += traffic.received();
            self.bytes_sent += traffic.sent();
        }
    }
}

impl Statistics {
    pub fn note_closed_connection(&mut self, client: &Client) {
        self.ended.add_traffic(client);
    }

    pub fn note_closed_consumer(&mut self, consumer: &Consumer) {
        self.ended.delivered += consumer.delivered.messages;
    }

    pub(super) fn welcome(&mut self, subscription: QueueId, now: Instant) {
        self.new.insert(subscription);
        let soonest = self.last_pass.map_or(now, |it| it.after(PAUSE));
        self.due = Some(self.due.map_or(soonest, |it| it.min(soonest)));
    }

    /// Continues the pass, and returns it at its end.
    fn count(&mut self, store: &mut Store, clients: &Clients) -> Option<Pass> {
        let begun = || Pass {
            next_client: Some(ConnectionId(0)),
            counters: self.ended,
            ..Pass::default()
        };
        let pass = self.pass.get_or_insert_with(begun);
        while !store.is_exhausted() {
            let mut units = 1;
            if let Some(first) = pass.next_client {
                let next = clients.accepted(first).next();
                pass.next_client = next.map(|(id, _)| ConnectionId(id.0 + 1));
                if let Some((_, client)) = next {
                    pass.counters.add_traffic(client);
                    pass.connected += u64::from(client.client_session.is_some());
                }
            } else if let Some(queue) = store.queues().next_after(pass.last_queue) {
                pass.last_queue = queue.id();
                pass.messages += store.message_count(queue.id());
                pass.subscriptions += u64::from(
                    queue.routing() == hind_model::address::routing_type::RoutingType::Multicast,
                );
                pass.counters.delivered += queue
                    .consumers()
                    .values()
                    .map(|it| it.delivered.messages)
                    .sum::<u64>();
                units += queue.consumers().len() as u64 / 16;
            } else {
                return self.pass.take();
            }
            store.spend(units);
        }
        None
    }

    fn values(&mut self, store: &Store, pass: &Pass, now: Instant) -> Vec<(&'static str, String)> {
        let (highest, counted) = (&mut self.highest, pass.counters);
        highest.delivered = highest.delivered.max(counted.delivered);
        highest.bytes_received = highest.bytes_received.max(counted.bytes_received);
        highest.bytes_sent = highest.bytes_sent.max(counted.bytes_sent);
        self.most_connected = self.most_connected.max(pass.connected);
        let sessions = store.client_sessions().len() as u64;
        let (offline, retained) = (
            sessions.saturating_sub(pass.connected),
            store.retained().memory().messages,
        );
        let numbers = [
            ("$SYS/broker/clients/connected", pass.connected),
            ("$SYS/broker/clients/active", pass.connected),
            ("$SYS/broker/clients/disconnected", offline),
            ("$SYS/broker/clients/inactive", offline),
            ("$SYS/broker/clients/total", sessions),
            ("$SYS/broker/clients/maximum", self.most_connected),
            ("$SYS/broker/subscriptions/count", pass.subscriptions),
            ("$SYS/broker/retained messages/count", retained),
            ("$SYS/broker/store/messages/count", pass.messages + retained),
            ("$SYS/broker/messages/stored", pass.messages + retained),
            (
                "$SYS/broker/store/messages/bytes",
                store.state().memory().bytes,
            ),
            ("$SYS/broker/publish/messages/received", self.received),
            ("$SYS/broker/publish/messages/sent", highest.delivered),
            ("$SYS/broker/publish/messages/dropped", store.dropped().full),
            ("$SYS/broker/bytes/received", highest.bytes_received),
            ("$SYS/broker/bytes/sent", highest.bytes_sent),
        ];
        let texts = [
            (
                VERSION,
                format!("hind version {}", env!("CARGO_PKG_VERSION")),
            ),
            (
                "$SYS/broker/uptime",
                format!("{} seconds", now.since(self.started).as_secs()),
            ),
        ];
        texts
            .into_iter()
            .chain(numbers.map(|(topic, it)| (topic, it.to_string())))
            .collect()
    }
}

impl SystemTopics {
    /// Continues the pass. At its end, a new subscription gets all values, and the others get those that have changed.
    pub fn publish_statistics(
        &mut self,
        store: &mut Store,
        clients: &Clients,
        turn: &mut Turn<'_>,
    ) {
        let now = turn.now.monotonic;
        let Some(pass) = self.statistics.count(store, clients) else {
            return;
        };
        let (values, new) = (
            self.statistics.values(store, &pass, now),
            std::mem::take(&mut self.statistics.new),
        );
        for value in &values {
            for is_first in [true, false] {
                let news = News {
                    topic: value.0,
                    payload: &value.1,
                    is_first,
                };
                if is_first && !new.is_empty() || !is_first && !self.statistics.last.contains(value)
                {
                    self.publish(
                        store,
                        clients,
                        &news,
                        |it| new.contains(&it) == is_first,
                        turn,
                    );
                }
            }
        }
        let is_consumed = |id: &QueueId| {
            store
                .queue(*id)
                .is_some_and(|it| !it.consumers().is_empty())
        };
        self.subscriptions = self
            .subscriptions
            .iter()
            .copied()
            .filter(is_consumed)
            .collect();
        (self.statistics.last, self.statistics.last_pass) = (values, Some(now));
        self.statistics.due = (!self.subscriptions.is_empty()).then(|| now.after(PERIOD));
    }
}
