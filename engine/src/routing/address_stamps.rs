// SPDX-License-Identifier: Apache-2.0
//! Adds the [stamps](Stamp) of an address to its messages.
//!
//! A send is stamped before any filter sees it. On an address with any stamp, all four names belong to the broker: what a
//! producer has set under them is removed.
//!
//! Stamps are written into a stored AMQP encoding too, so that delivery needs no check.
//!
//! The time is that of the send, not of the commit. A diverted, dead-lettered or expired message keeps its stamps, and its
//! new address adds those that it lacks and can know. A mirrored, moved or retried one is unchanged.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::stamps::{Stamp, Stamps};
use hind_model::id::ConnectionId;
use hind_model::message::properties::{ROUTE_TO, SCALE_DOWN_TO};
use hind_model::message::{BrokerValue, Message};

use crate::clients::Clients;
use crate::clients::session::role::Role;
use crate::cluster::mqtt_exchange::is_shared_mqtt;
use crate::keys::SessionKey;
use crate::store::Store;
use crate::wall_time::WallTime;

/// What is known about the sender of a message.
#[derive(Debug, Default)]
struct Producer<'a> {
    client_id: Option<&'a str>,
    source: Option<String>,
}

impl<'a> Producer<'a> {
    /// The client of a connection. The host has already replaced a proxy's address by the one that the proxy reported.
    fn on(clients: &'a Clients, connection: ConnectionId) -> Self {
        let client = clients.get(connection);
        let remote = client.and_then(|client| client.facts.remote);
        Self {
            client_id: client.and_then(|client| client.client_id()),
            source: remote.map(|remote| remote.ip().to_canonical().to_string()),
        }
    }

    /// The value of a stamp; `None` if it is off or unknown.
    fn value(
        &'a self,
        store: &'a Store,
        stamps: Stamps,
        stamp: Stamp,
        wall: WallTime,
    ) -> Option<BrokerValue<'a>> {
        match stamp {
            _ if !stamps.has(stamp) => None,
            Stamp::ArrivalTime => Some(BrokerValue::Time(wall.stamp())),
            Stamp::NodeId => Some(BrokerValue::Text(store.node_id())),
            Stamp::ClientId => self.client_id.map(BrokerValue::Text),
            Stamp::SourceAddress => self.source.as_deref().map(BrokerValue::Text),
        }
    }

    fn stamp(&self, store: &Store, stamps: Stamps, message: &mut Message, wall: WallTime) {
        let changes = Stamp::ALL.map(|it| (it.property(), self.value(store, stamps, it, wall)));
        message.set_broker_properties(&changes);
    }
}

/// The stamps of an address or FQQN, if it has any.
fn stamps_of(store: &Store, name: &str) -> Option<Stamps> {
    let matches = &store.settings().address_settings;
    if !matches.has_stamps() {
        return None;
    }
    let stamps = matches.stamps_for(&store.settings().lookup_name(split_fqqn(name).0));
    stamps.has_any().then_some(stamps)
}

/// Stamps a message that a client sends.
#[inline]
pub(crate) fn stamp_sent(
    store: &Store,
    clients: &Clients,
    caller: SessionKey,
    message: &mut Arc<Message>,
    wall: WallTime,
) {
    if store.settings().address_settings.has_stamps() {
        stamp_unless_forwarded(store, clients, caller, message, wall);
    }
}

#[inline(never)]
fn stamp_unless_forwarded(
    store: &Store,
    clients: &Clients,
    caller: SessionKey,
    message: &mut Arc<Message>,
    wall: WallTime,
) {
    if let Some(stamps) = stamps_of(store, &message.address)
        && !is_from_other_node(store, clients, caller, message)
    {
        Producer::on(clients, caller.connection).stamp(store, stamps, Arc::make_mut(message), wall);
    }
}

/// Whether another node of the cluster has taken the message first. Without security, only its headers show that.
fn is_from_other_node(
    store: &Store,
    clients: &Clients,
    caller: SessionKey,
    message: &Message,
) -> bool {
    let names_queues = |name: &[u8]| [ROUTE_TO, SCALE_DOWN_TO].map(str::as_bytes).contains(&name);
    clients.role(caller.connection) == Role::Node
        || is_shared_mqtt(store, clients, caller.connection, caller.session, message)
        || !store.settings().security_enabled && message.properties.has_name(names_queues)
}

/// Stores the client's address in its will, which is published when the connection is gone.
pub(crate) fn prepare_will(
    store: &Store,
    clients: &Clients,
    from: ConnectionId,
    will: &mut Message,
) {
    if stamps_of(store, &will.address).is_some_and(|it| it.has(Stamp::SourceAddress)) {
        let source = Producer::on(clients, from).source;
        let source = source.as_deref().map(BrokerValue::Text);
        will.set_broker_properties(&[(Stamp::SourceAddress.property(), source)]);
    }
}

/// Stamps a will that has passed [`prepare_will`], as it is published.
pub(crate) fn stamp_will(store: &Store, will: &mut Message, wall: WallTime) {
    let Some(stamps) = stamps_of(store, &will.address) else {
        return;
    };
    let client_id = will.published.as_ref().map(|it| it.client_id.clone());
    // What an MQTT client has set is a user property, which is stored under another name.
    let source = will.properties.text(Stamp::SourceAddress.property());
    let producer = Producer {
        client_id: client_id.as_deref(),
        source: source.map(str::to_owned),
    };
    producer.stamp(store, stamps, will, wall);
}

/// Stamps a diverted, dead-lettered or expired copy of a message of the address `origin`. It keeps the stamps that it has got
/// there. `from` is the producer, if it is sending the message now.
pub(super) fn stamp_copy(
    store: &Store,
    clients: &Clients,
    origin: &str,
    from: Option<ConnectionId>,
    copy: &mut Message,
    wall: WallTime,
) {
    let Some(stamps) = stamps_of(store, &copy.address) else {
        return;
    };
    let from = from.filter(|from| clients.role(*from) != Role::Node);
    let producer = from
        .map(|from| Producer::on(clients, from))
        .unwrap_or_default();
    if stamps_of(store, origin).is_none() {
        return producer.stamp(store, stamps, copy, wall);
    }
    let missing = Stamp::ALL
        .into_iter()
        .filter(|it| copy.properties.get(it.property()).is_none())
        .map(|it| (it.property(), producer.value(store, stamps, it, wall)))
        .filter(|(_, value)| value.is_some());
    let missing = Vec::from_iter(missing);
    if !missing.is_empty() {
        copy.set_broker_properties(&missing);
    }
}
