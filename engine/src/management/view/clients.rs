// SPDX-License-Identifier: Apache-2.0
//! The columns of `listConnections`, `listSessions`, `listConsumers` and `listProducers`, in the order of Artemis 2.44. Hind
//! does not track a consumer's acknowledgements in open transactions or a producer's totals, so those columns are omitted.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::command::Settling;
use hind_model::id::{ConnectionId, ConsumerId, MessageId, QueueId, SessionId};
use hind_model::json::Json;
use hind_model::ordered::OrderedMap;
use hind_model::time::date;

use super::Shown::{Plain, Text};
use super::job::Row;
use super::{Column, List, Shown};
use crate::clients::Clients;
use crate::clients::session::facts::{ConnectionFacts, OPENWIRE};
use crate::clients::session::traffic::Traffic;
use crate::management::operation::Look;
use crate::store::Store;
use crate::wall_time::WallTime;

/// A connection, as lists show it.
#[derive(Clone, Debug)]
pub(in crate::management) struct ConnectionRow {
    pub id: ConnectionId,
    pub facts: Arc<ConnectionFacts>,
    pub traffic: Option<Arc<Traffic>>,
    pub since: u64,
    pub users: String,
    pub client_id: Option<Arc<str>>,
    pub sessions: usize,
    /// The address that it last sent to, unless its protocol declares producers.
    pub sends_to: Option<Arc<str>>,
}

/// A session.
#[derive(Clone, Debug)]
pub(in crate::management) struct SessionRow {
    pub connection: Arc<ConnectionRow>,
    pub id: SessionId,
    pub user: Arc<str>,
    pub since: u64,
    pub consumers: usize,
    pub producers: usize,
    pub metadata: BTreeMap<Arc<str>, Arc<str>>,
}

/// A producer: one that an OpenWire client has declared, or a session of another connection that has sent a message.
#[derive(Clone, Debug)]
pub(in crate::management) struct ProducerRow {
    pub session: Arc<SessionRow>,
    pub id: String,
    pub name: Option<Arc<str>>,
    pub address: Arc<str>,
    pub since: u64,
}

/// A consumer.
#[derive(Clone, Debug)]
pub(in crate::management) struct ConsumerRow {
    pub session: Arc<SessionRow>,
    pub id: ConsumerId,
    pub queue: Arc<str>,
    pub address: Arc<str>,
    pub routing: RoutingType,
    pub filter: String,
    pub since: u64,
    pub in_transit: usize,
    pub in_transit_bytes: u64,
    pub delivered: u64,
    pub delivered_bytes: u64,
    pub acknowledged: u64,
    pub last_delivered: u64,
    pub last_acknowledged: u64,
}

impl ConnectionRow {
    /// The class that Artemis names for a connection of this protocol.
    pub fn implementation(&self) -> &'static str {
        match self.facts.protocol {
            "AMQP" => "ActiveMQProtonRemotingConnection",
            "MQTT" => "MQTTConnection",
            OPENWIRE => "OpenWireConnection",
            "STOMP" => "StompConnection",
            _ => "RemotingConnectionImpl",
        }
    }
}

impl SessionRow {
    /// Its id, unique in the broker.
    pub fn name(&self) -> String {
        format!("{}-{}", self.connection.id, self.id)
    }
}

impl ConsumerRow {
    /// The consumer as the `list…AsJSON` operations show it.
    pub fn to_json(&self) -> Json {
        let filter = (!self.filter.is_empty()).then(|| ("filter", self.filter.as_str().into()));
        let members = [
            ("consumerID", self.id.0.into()),
            ("sequentialId", self.id.0.into()),
            (
                "connectionID",
                self.session.connection.id.to_string().into(),
            ),
            ("sessionID", self.session.name().into()),
            ("queueName", (&self.queue).into()),
            ("browseOnly", false.into()),
            ("creationTime", self.since.into()),
            ("deliveringCount", self.in_transit.into()),
            ("messagesInTransit", self.in_transit.into()),
            ("messagesInTransitSize", self.in_transit_bytes.into()),
            ("messagesDelivered", self.delivered.into()),
            ("messagesDeliveredSize", self.delivered_bytes.into()),
            ("messagesAcknowledged", self.acknowledged.into()),
            ("lastDeliveredTime", self.last_delivered.into()),
            ("lastAcknowledgedTime", self.last_acknowledged.into()),
            ("status", "OK".into()),
        ];
        Json::object(members.into_iter().chain(filter))
    }
}

pub(in crate::management) const CONNECTIONS: List<ConnectionRow> = List {
    columns: &[
        column("connectionID", Text, |of| of.at.id.0.into()),
        column("remoteAddress", Text, |of| of.at.facts.remote().into()),
        column("users", Text, |of| of.at.users.as_str().into()),
        column("creationTime", Text, |of| date(of.at.since).into()),
        column("implementation", Text, |of| of.at.implementation().into()),
        column("protocol", Text, |of| of.at.facts.protocol.into()),
        column("clientID", Text, |of| of.at.client_id.as_ref().into()),
        column("localAddress", Text, |of| of.at.facts.local().into()),
        column("sessionCount", Plain, |of| of.at.sessions.into()),
        column("proxyAddress", Text, |of| {
            let proxy = of.at.facts.proxy;
            proxy.map_or(Json::Null, |it| it.address.to_string().into())
        }),
        column("proxyProtocolVersion", Text, |of| {
            let proxy = of.at.facts.proxy;
            proxy.map_or(Json::Null, |it| it.version.into())
        }),
    ],
    sorted_by: "connectionID",
};

/// `listConnectionStates`, for the console: most columns of `listConnections`, with the traffic and TLS.
pub(in crate::management) const CONNECTION_STATES: List<ConnectionRow> = List {
    columns: &[
        column("connectionID", Text, |of| of.at.id.0.into()),
        column("remoteAddress", Text, |of| of.at.facts.remote().into()),
        column("users", Text, |of| of.at.users.as_str().into()),
        column("creationTime", Text, |of| date(of.at.since).into()),
        column("protocol", Text, |of| of.at.facts.protocol.into()),
        column("clientID", Text, |of| of.at.client_id.as_ref().into()),
        column("localAddress", Text, |of| of.at.facts.local().into()),
        column("sessionCount", Plain, |of| of.at.sessions.into()),
        column("proxyAddress", Text, |of| {
            of.at.facts.proxy.map(|it| it.address.to_string()).into()
        }),
        column("bytesReceived", Plain, |of| {
            of.at.traffic.as_ref().map(|it| it.received()).into()
        }),
        column("bytesSent", Plain, |of| {
            of.at.traffic.as_ref().map(|it| it.sent()).into()
        }),
        column("tlsVersion", Text, |of| {
            of.at
                .traffic
                .as_ref()
                .and_then(|it| it.tls)
                .map(|it| it.0)
                .into()
        }),
        column("tlsCipherSuite", Text, |of| {
            of.at
                .traffic
                .as_ref()
                .and_then(|it| it.tls)
                .map(|it| it.1)
                .into()
        }),
    ],
    sorted_by: "connectionID",
};

pub(in crate::management) const SESSIONS: List<SessionRow> = List {
    columns: &[
        column("id", Text, |of| of.at.name().into()),
        column("user", Text, |of| (&of.at.user).into()),
        column("validatedUser", Text, |of| (&of.at.user).into()),
        column("creationTime", Text, |of| date(of.at.since).into()),
        column("consumerCount", Plain, |of| of.at.consumers.into()),
        column("producerCount", Plain, |of| of.at.producers.into()),
        column("connectionID", Text, |of| of.at.connection.id.0.into()),
        column("clientID", Text, |of| {
            of.at.connection.client_id.as_ref().into()
        }),
        column("protocol", Shown::Never, |of| {
            of.at.connection.facts.protocol.into()
        }),
        column("remoteAddress", Shown::Never, |of| {
            of.at.connection.facts.remote().into()
        }),
    ],
    sorted_by: "id",
};

pub(in crate::management) const CONSUMERS: List<ConsumerRow> = List {
    columns: &[
        column("id", Text, |of| of.at.id.0.into()),
        column("session", Text, |of| of.at.session.name().into()),
        column("clientID", Text, |of| {
            of.at.session.connection.client_id.as_ref().into()
        }),
        column("user", Text, |of| (&of.at.session.user).into()),
        column("validatedUser", Text, |of| (&of.at.session.user).into()),
        column("protocol", Text, |of| {
            of.at.session.connection.facts.protocol.into()
        }),
        column("queue", Text, |of| (&of.at.queue).into()),
        column("queueType", Text, |of| {
            of.at.routing.word().to_lowercase().into()
        }),
        column("filter", Text, |of| of.at.filter.as_str().into()),
        column("address", Text, |of| (&of.at.address).into()),
        column("localAddress", Text, |of| {
            of.at.session.connection.facts.local().into()
        }),
        column("remoteAddress", Text, |of| {
            of.at.session.connection.facts.remote().into()
        }),
        column("creationTime", Text, |of| date(of.at.since).into()),
        column("messagesInTransit", Text, |of| of.at.in_transit.into()),
        column("messagesInTransitSize", Text, |of| {
            of.at.in_transit_bytes.into()
        }),
        column("messagesDelivered", Text, |of| of.at.delivered.into()),
        column("messagesDeliveredSize", Text, |of| {
            of.at.delivered_bytes.into()
        }),
        column("messagesAcknowledged", Text, |of| of.at.acknowledged.into()),
        column("lastDeliveredTime", Plain, |of| of.at.last_delivered.into()),
        column("lastAcknowledgedTime", Plain, |of| {
            of.at.last_acknowledged.into()
        }),
        column("status", Plain, |_| "OK".into()),
    ],
    sorted_by: "id",
};

pub(in crate::management) const PRODUCERS: List<ProducerRow> = List {
    columns: &[
        column("id", Text, |of| of.at.id.as_str().into()),
        column("name", Text, |of| of.at.name.as_ref().into()),
        column("session", Text, |of| of.at.session.name().into()),
        column("clientID", Text, |of| {
            of.at.session.connection.client_id.as_ref().into()
        }),
        column("user", Text, |of| (&of.at.session.user).into()),
        column("validatedUser", Text, |of| (&of.at.session.user).into()),
        column("protocol", Text, |of| {
            of.at.session.connection.facts.protocol.into()
        }),
        column("address", Text, |of| (&of.at.address).into()),
        column("localAddress", Text, |of| {
            of.at.session.connection.facts.local().into()
        }),
        column("remoteAddress", Text, |of| {
            of.at.session.connection.facts.remote().into()
        }),
        column("creationTime", Text, |of| of.at.since.into()),
    ],
    sorted_by: "creationTime",
};

const fn column<T>(name: &'static str, shown: Shown, value: fn(Look<'_, T>) -> Json) -> Column<T> {
    Column { name, shown, value }
}

/// Every connection.
pub(in crate::management) const ALL: Connections = ConnectionId(0)..=ConnectionId(u64::MAX);

/// The connections whose rows are wanted.
pub(in crate::management) type Connections = RangeInclusive<ConnectionId>;

/// Rows of connections are copies, so they need no handle of their own.
macro_rules! row {
    ($($row:ty: $rows:expr),+) => {$(
        impl Row for $row {
            type Cursor = ConnectionId;
            type Handle = Self;

            fn visit_next(
                store: &Store,
                clients: &Clients,
                next: &mut ConnectionId,
                visit: &mut dyn FnMut(&Self),
            ) -> bool {
                let Some((id, _)) = clients.from(*next).next() else {
                    return false;
                };
                $rows(store, clients, id..=id).for_each(|row| visit(&row));
                *next = ConnectionId(id.0 + 1);
                true
            }

            fn handle(&self) -> Self {
                self.clone()
            }

            fn find<'a>(_: &'a Store, row: &'a Self) -> Option<&'a Self> {
                Some(row)
            }
        }
    )+};
}

row!(
    ConnectionRow: |_, clients, of| connection_rows(clients, of),
    SessionRow: session_rows,
    ProducerRow: producer_rows,
    ConsumerRow: consumer_rows
);

/// The rows of these connections.
pub(in crate::management) fn connection_rows(
    clients: &Clients,
    of: Connections,
) -> impl Iterator<Item = ConnectionRow> {
    let clients = clients.accepted(*of.start());
    clients
        .take_while(move |(id, _)| id <= of.end())
        .map(|(id, client)| {
            let sessions = client.sessions.values();
            let users: BTreeSet<&str> = sessions.clone().map(|it| &*it.identity.user).collect();
            let mut client_ids = sessions.filter_map(|session| session.client_id.clone());
            ConnectionRow {
                id,
                facts: client.facts.clone(),
                traffic: client.traffic.clone(),
                since: client.since,
                users: users.into_iter().collect::<Vec<_>>().join(","),
                client_id: client_ids.next(),
                sessions: client.sessions.len(),
                sends_to: (client.last_address.as_ref())
                    .filter(|_| client.facts.protocol != OPENWIRE)
                    .map(|(name, _)| name.clone()),
            }
        })
}

/// The sessions of these connections.
pub(in crate::management) fn session_rows(
    store: &Store,
    clients: &Clients,
    of: Connections,
) -> impl Iterator<Item = SessionRow> {
    connection_rows(clients, of).flat_map(move |connection| {
        let connection = Arc::new(connection);
        let client = clients.get(connection.id);
        let sessions = client.into_iter().flat_map(|client| &client.sessions);
        sessions.map(move |(id, session)| SessionRow {
            connection: connection.clone(),
            id: *id,
            user: session.identity.user.clone(),
            since: session.since,
            metadata: session.metadata.clone(),
            consumers: clients.consumers_of(store, connection.id, *id).count(),
            producers: session.producers.len() + usize::from(connection.sends_to.is_some()),
        })
    })
}

/// The producers of these connections.
pub(in crate::management) fn producer_rows(
    store: &Store,
    clients: &Clients,
    of: Connections,
) -> impl Iterator<Item = ProducerRow> {
    session_rows(store, clients, of).flat_map(move |session| {
        let session = Arc::new(session);
        let inferred = session.connection.sends_to.clone();
        let inferred = inferred.map(|address| ProducerRow {
            session: session.clone(),
            id: session.name(),
            name: None,
            address,
            since: session.since,
        });
        let client = clients.get(session.connection.id);
        let declared = client.and_then(|client| client.sessions.get(&session.id));
        let declared = declared.into_iter().flat_map(|it| it.producers.values());
        let declared = declared.map(move |(producer, since)| ProducerRow {
            session: session.clone(),
            id: format!("{}-{}", session.name(), producer.id),
            name: Some(producer.name.clone()),
            address: producer
                .address
                .clone()
                .unwrap_or_else(|| "ANONYMOUS".into()),
            since: *since,
        });
        inferred.into_iter().chain(declared)
    })
}

/// The consumers of these connections.
pub(in crate::management) fn consumer_rows(
    store: &Store,
    clients: &Clients,
    of: Connections,
) -> impl Iterator<Item = ConsumerRow> {
    session_rows(store, clients, of).flat_map(move |session| {
        let session = Arc::new(session);
        let packets = packets_by_queue(store, clients, session.connection.id);
        let consumers = clients.consumers_of(store, session.connection.id, session.id);
        consumers.map(move |(id, queue, consumer)| {
            let by_packet = packets.get(&queue.id()).into_iter().flatten().copied();
            let held = consumer.unsettled.iter().chain(by_packet);
            let sizes = held.map(|id| queue.entry(id).map_or(0, |it| it.message.whole_size()));
            let (in_transit, in_transit_bytes) =
                sizes.fold((0, 0), |(count, sum), size| (count + 1, sum + size));
            ConsumerRow {
                session: session.clone(),
                id,
                queue: queue.name().clone(),
                address: queue.address_name().clone(),
                routing: queue.routing(),
                filter: consumer
                    .selector
                    .as_ref()
                    .map_or_else(String::new, |selector| selector.text().to_owned()),
                since: consumer.since,
                in_transit,
                in_transit_bytes,
                delivered: consumer.delivered.messages,
                delivered_bytes: consumer.delivered.bytes,
                acknowledged: match consumer.settling {
                    Settling::ByDelivery => consumer.acknowledged,
                    _ => consumer
                        .delivered
                        .messages
                        .saturating_sub(in_transit as u64),
                },
                last_delivered: consumer
                    .last_delivered
                    .map_or(0, |it| WallTime::of(it).stamp()),
                last_acknowledged: consumer
                    .last_acknowledged
                    .map_or(0, |it| WallTime::of(it).stamp()),
            }
        })
    })
}

/// The messages that an MQTT connection has not acknowledged. Its session holds them, and not its consumers.
fn packets_by_queue(
    store: &Store,
    clients: &Clients,
    of: ConnectionId,
) -> OrderedMap<QueueId, Vec<MessageId>> {
    let session = clients
        .client_session_of(of)
        .and_then(|id| store.client_sessions().get(id));
    let mut packets = OrderedMap::<_, Vec<_>>::new();
    for flight in session
        .into_iter()
        .flat_map(|it| it.packets.unacknowledged())
    {
        packets
            .entry(flight.queue)
            .or_default()
            .push(flight.message);
    }
    packets
}
