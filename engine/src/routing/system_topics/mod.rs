// SPDX-License-Identifier: Apache-2.0
//! The topics under `$SYS`: Mosquitto's statistics, and EMQX's events about MQTT clients. See `docs/guides/monitoring.md`.
//!
//! Their messages are not routed. They go straight to the subscriptions under `$SYS` whose consumers are connected and may see
//! them, so without such a consumer they cost one test.

mod events;
mod statistics;

use std::sync::Arc;

use bytes::Bytes;
use hind_model::address::name::WildcardSyntax;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::QueueId;
use hind_model::message::{Kind, Message, Published, Qos};
use hind_model::ordered::OrderedSet;
use hind_model::security::permissions::Permission;
use hind_model::time::Instant;

use crate::clients::Clients;
use crate::queue::Queue;
use crate::store::Store;
use crate::store::commit::placement::Placement;
use crate::turn::Turn;
use statistics::Statistics;

const ROOT: &str = "$SYS";
/// A subscription with this many messages gets no further ones.
const BACKLOG_MAX: u64 = 10_000;

#[derive(Debug, Default)]
pub(crate) struct SystemTopics {
    /// The subscriptions that have had a consumer since the statistics were last published.
    subscriptions: OrderedSet<QueueId>,
    pub statistics: Statistics,
}

/// Whether only the broker may send to an address. The state of a Mosquitto bridge is its client's.
#[inline]
pub(crate) fn is_reserved(address: &str, syntax: &WildcardSyntax) -> bool {
    let is_bridge_state = || {
        let words = Vec::from_iter(address.split(syntax.delimiter));
        matches!(words[..], [_, "broker", "connection", _, .., "state"]) && !address.contains("::")
    };
    is_under_root(address, syntax) && !is_bridge_state()
}

#[inline]
fn is_under_root(address: &str, syntax: &WildcardSyntax) -> bool {
    address
        .strip_prefix(ROOT)
        .is_some_and(|it| it.starts_with(syntax.delimiter))
}

impl SystemTopics {
    pub fn deadline(&self) -> Option<Instant> {
        self.statistics.due
    }

    /// A consumer has opened on a queue.
    pub fn note_consumer(&mut self, store: &Store, id: QueueId, now: Instant) {
        let is_own = |it: &Queue| {
            it.routing() == RoutingType::Multicast
                && is_under_root(it.address_name(), &store.settings().wildcard)
        };
        if store.queue(id).is_some_and(is_own) {
            self.subscriptions.insert(id);
            self.statistics.welcome(id, now);
        }
    }

    /// Puts a message on those subscriptions that match its topic, and that `is_wanted`.
    fn publish(
        &self,
        store: &mut Store,
        clients: &Clients,
        news: &News<'_>,
        is_wanted: impl Fn(QueueId) -> bool,
        turn: &mut Turn<'_>,
    ) {
        let address: Arc<str> = WildcardSyntax::MQTT
            .convert(news.topic, &store.settings().wildcard)
            .into();
        let mut message = Message::new(
            Arc::clone(&address),
            Kind::Bytes,
            Bytes::copy_from_slice(news.payload.as_bytes()),
        );
        (message.durable, message.priority, message.timestamp) = (false, 0, turn.wall().stamp());
        message.published = Some(Published {
            client_id: "".into(),
            qos: Qos::AtMostOnce,
            retain: news.is_first,
            stored: news.is_first,
        });
        let matching = store
            .addresses()
            .matching(&address)
            .flat_map(|it| &it.queues);
        let mut chosen = Vec::from_iter(
            matching
                .copied()
                .filter(|it| self.subscriptions.contains(it) && is_wanted(*it)),
        );
        store.spend(2 + chosen.len() as u64);
        let mut denied = None;
        chosen.retain(|id| {
            let queue = store
                .queue(*id)
                .filter(|it| !it.consumers().is_empty() && it.accepts(&message, || None));
            let lacking = queue.and_then(|it| lacks_permission(store, clients, it, &address));
            let is_chosen =
                queue.is_some() && lacking.is_none() && store.message_count(*id) < BACKLOG_MAX;
            denied = lacking.or(denied.take());
            is_chosen
        });
        if let Some(user) = denied.filter(|_| news.is_first && news.topic == statistics::VERSION) {
            store.note_denied(user, Permission::View, &address);
        }
        if !chosen.is_empty() {
            let placement = Placement::onto(store, message, &chosen, turn);
            store.commit_placement(placement, false, turn);
        }
    }
}

struct News<'a> {
    topic: &'a str,
    payload: &'a str,
    /// It answers a new subscription, as a retained message would.
    is_first: bool,
}

/// The user of a consumer who has neither `view` nor `manage` on an address. `consume` is not enough, because `#` often grants it
/// to every device.
fn lacks_permission(
    store: &Store,
    clients: &Clients,
    queue: &Queue,
    address: &str,
) -> Option<Arc<str>> {
    queue.consumers().iter().find_map(|(key, consumer)| {
        let session = clients.get(key.0)?.sessions.get(&consumer.session)?;
        let has = |it| session.check_address(store.settings(), it, address).is_ok();
        (!has(Permission::View) && !has(Permission::Manage))
            .then(|| Arc::clone(&session.identity.user))
    })
}
