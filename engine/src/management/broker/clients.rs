// SPDX-License-Identifier: Apache-2.0
//! The broker's operations that list and close connections, sessions and consumers.

use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::json::Json;
use hind_model::ordered::OrderedSet;

use crate::clients::session::facts::OPENWIRE;
use crate::management::Close;
use crate::management::handler::{Handler, operation, overload};
use crate::management::operation::{Arguments, Call, Outcome};
use crate::management::view::clients::{
    ALL, Connections, ConsumerRow, ProducerRow, connection_rows, consumer_rows, session_rows,
};
use crate::management::view::{
    CONNECTION_STATES, CONNECTIONS, CONSUMERS, ConnectionRow, PRODUCERS, SESSIONS, SessionRow,
};

pub(super) const OPERATIONS: &[Handler<()>] = &[
    operation("listConnections", |call, (), with| {
        call.list(&CONNECTIONS, with)
    }),
    operation("listConnectionStates", |call, (), with| {
        call.list(&CONNECTION_STATES, with)
    }),
    overload("listSessions", 3, |call, (), with| {
        call.list(&SESSIONS, with)
    }),
    operation("listConsumers", |call, (), with| {
        call.list(&CONSUMERS, with)
    }),
    operation("listProducers", |call, (), with| {
        call.list(&PRODUCERS, with)
    }),
    overload("listRemoteAddresses", 0, |call, (), _| {
        Ok(call.remote("").into())
    }),
    overload("listRemoteAddresses", 1, |call, (), with| {
        Ok(call.remote(with.text(0).unwrap_or_default()).into())
    }),
    operation("listConnectionIDs", |call, (), _| {
        let ids = call.router.clients.accepted(ConnectionId(0));
        let ids = ids.map(|(id, _)| id.to_string());
        Ok(ids.collect::<Vec<_>>().into())
    }),
    overload("listSessions", 1, |call, (), with| {
        let sessions = call.sessions_on(with.text(0));
        Ok(sessions.map(|it| it.name()).collect::<Vec<_>>().into())
    }),
    operation("listConnectionsAsJSON", |call, (), _| {
        call.list_all(connection)
    }),
    operation("listSessionsAsJSON", |call, (), with| {
        Ok(text_of(
            call.sessions_on(with.text(0)).map(|it| session(&it)),
        ))
    }),
    operation("listAllSessionsAsJSON", |call, (), _| {
        call.list_all(session)
    }),
    operation("listConsumersAsJSON", |call, (), with| {
        let consumers = consumer_rows(call.router.store, call.router.clients, named(with.text(0)));
        Ok(text_of(consumers.map(|it| it.to_json())))
    }),
    operation("listAllConsumersAsJSON", |call, (), _| {
        call.list_all(ConsumerRow::to_json)
    }),
    operation("listProducersInfoAsJSON", |call, (), _| {
        call.list_all(producer)
    }),
    operation("closeConnectionWithID", |call, (), with| {
        let id = with.text(0).unwrap_or_default();
        call.close_connections(|it| it.id.to_string() == id)
    }),
    operation("closeConnectionsForAddress", |call, (), with| {
        let from = with.text(0).unwrap_or_default();
        call.close_connections(|it| it.facts.remote().contains(from))
    }),
    operation("closeConnectionsForUser", |call, (), with| {
        let user = with.text(0).unwrap_or_default();
        call.close_connections(|it| it.users.split(',').any(|one| one == user))
    }),
    operation("closeConsumerConnectionsForAddress", |call, (), with| {
        let address = with.text(0).unwrap_or_default();
        let syntax = call.router.store.settings().wildcard;
        let consumers = consumer_rows(call.router.store, call.router.clients, ALL);
        let there = consumers.filter(|it| syntax.matches(address, &it.address));
        let clients: OrderedSet<_> = there.map(|it| it.session.connection.id).collect();
        call.close_connections(|it| clients.contains(&it.id))
    }),
    operation("closeSessionWithID", |call, (), with| {
        call.close_session(with)
    }),
    operation("closeConsumerWithID", |call, (), with| {
        call.close_consumer(with)
    }),
];

/// The connection with this id; none if the text is not one.
fn named(id: Option<&str>) -> Connections {
    match id.and_then(|id| id.parse().ok()) {
        Some(id) => ConnectionId(id)..=ConnectionId(id),
        None => ConnectionId(1)..=ConnectionId(0),
    }
}

fn text_of(items: impl Iterator<Item = Json>) -> Json {
    Json::List(items.collect()).to_string().into()
}

fn connection(of: &ConnectionRow) -> Json {
    Json::object([
        ("connectionID", of.id.to_string().into()),
        ("clientAddress", of.facts.remote().into()),
        ("creationTime", of.since.into()),
        ("implementation", of.implementation().into()),
        ("sessionCount", of.sessions.into()),
    ])
}

fn session(of: &SessionRow) -> Json {
    let members = [
        ("sessionID", of.name().into()),
        ("creationTime", of.since.into()),
        ("consumerCount", of.consumers.into()),
        ("validatedUser", (&of.user).into()),
        ("principal", (&of.user).into()),
    ];
    let metadata = of.metadata.iter();
    let metadata = Json::object(metadata.map(|(key, value)| (&**key, value.into())));
    let metadata = (!of.metadata.is_empty()).then_some(("metadata", metadata));
    Json::object(members.into_iter().chain(metadata))
}

fn producer(of: &ProducerRow) -> Json {
    Json::object([
        ("id", of.id.as_str().into()),
        ("name", of.name.as_deref().unwrap_or_default().into()),
        ("connectionID", of.session.connection.id.to_string().into()),
        ("sessionID", of.session.name().into()),
        ("creationTime", of.since.to_string().into()),
        ("destination", (&of.address).into()),
    ])
}

impl Call<'_, '_> {
    fn sessions_on(&self, connection: Option<&str>) -> impl Iterator<Item = SessionRow> {
        session_rows(self.router.store, self.router.clients, named(connection))
    }

    fn remote(&self, containing: &str) -> Vec<String> {
        let clients = self.router.clients.accepted(ConnectionId(0));
        let addresses = clients.map(|(_, client)| client.facts.remote());
        addresses.filter(|it| it.contains(containing)).collect()
    }

    /// Closes the matching connections, each as its protocol prescribes. Returns whether any matched.
    fn close_connections(&mut self, which: impl Fn(&ConnectionRow) -> bool) -> Outcome {
        const CLOSED: &str = "AMQ229108: an operator has closed this connection through management";
        let rows = connection_rows(self.router.clients, ALL).filter(which);
        let clients: Vec<ConnectionId> = rows.map(|it| it.id).collect();
        for client in &clients {
            self.router.clients.send_event(
                self.router.store,
                *client,
                Event::Dismissed(CLOSED),
                self.turn,
            );
            self.router
                .clients
                .send_event(self.router.store, *client, Event::Stopping, self.turn);
        }
        Ok((!clients.is_empty()).into())
    }

    /// `closeSessionWithID(connection, session)`. Closing a connection's only session closes the connection. So does
    /// closing any session of OpenWire, which has no other way to notify the client.
    fn close_session(&mut self, with: Arguments<'_>) -> Outcome {
        let (on, name) = (with.text(0), with.text(1).unwrap_or_default());
        let Some(session) = self.sessions_on(on).find(|it| it.name() == name) else {
            return Ok(false.into());
        };
        let client = session.connection.id;
        if session.connection.sessions == 1 || session.connection.facts.protocol == OPENWIRE {
            return self.close_connections(|it| it.id == client);
        }
        let consumers = self
            .router
            .clients
            .consumers_of(self.router.store, client, session.id);
        let consumers: Vec<_> = consumers.map(|(id, ..)| (client, id)).collect();
        self.closes
            .extend(consumers.into_iter().map(Close::Consumer));
        self.closes.push(Close::Session(client, session.id));
        Ok(true.into())
    }

    /// `closeConsumerWithID(session, consumer)`.
    fn close_consumer(&mut self, with: Arguments<'_>) -> Outcome {
        let (session, id) = (with.text(0), with.text(1).unwrap_or_default());
        let mut consumers = consumer_rows(self.router.store, self.router.clients, ALL);
        let found = consumers
            .find(|it| Some(it.session.name().as_str()) == session && it.id.to_string() == id);
        let key = found.map(|it| (it.session.connection.id, it.id));
        drop(consumers);
        self.closes.extend(key.map(Close::Consumer));
        Ok(key.is_some().into())
    }
}
