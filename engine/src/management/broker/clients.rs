// SPDX-License-Identifier: Apache-2.0
//! What is asked of the broker about those who are connected, and how they are sent away.

use hind_model::event::{Event, Refusal};
use hind_model::id::ConnectionId;

use super::operation;
use crate::management::json::Json;
use crate::management::operation::Type::{Flag, Number, Text};
use crate::management::operation::{Arguments, Call, Look, Operation, Outcome};
use crate::management::view::{
    CONNECTIONS, CONSUMERS, ConnectionRow, ConsumerRow, List, PRODUCERS, SESSIONS, SessionRow,
};
use crate::queue::consumer::ConsumerKey;

pub(super) const OPERATIONS: &[Operation<()>] = &[
    operation(
        "listConnections",
        &[Text, Number, Number],
        |call, (), with| call.list(&CONNECTIONS, &call.rows(), with),
    ),
    operation("listSessions", &[Text, Number, Number], |call, (), with| {
        call.list(&SESSIONS, &call.sessions(), with)
    }),
    operation(
        "listConsumers",
        &[Text, Number, Number],
        |call, (), with| call.list(&CONSUMERS, &call.consumers(), with),
    ),
    operation(
        "listProducers",
        &[Text, Number, Number],
        |call, (), with| {
            let sending = |row: &SessionRow| row.connection.sends_to.is_some();
            let rows: Vec<_> = call.engine.session_rows().filter(sending).collect();
            call.list(&PRODUCERS, &rows, with)
        },
    ),
    operation("listRemoteAddresses", &[], |call, (), _| {
        Ok(call.remote("").into())
    }),
    operation("listRemoteAddresses", &[Text], |call, (), with| {
        Ok(call.remote(with.text(0).unwrap_or_default()).into())
    }),
    operation("listConnectionIDs", &[], |call, (), _| {
        let ids = call.engine.clients.keys();
        let ids = ids.iter().map(ConnectionId::to_string);
        Ok(ids.collect::<Vec<_>>().into())
    }),
    operation("listSessions", &[Text], |call, (), with| {
        let sessions = call.sessions_on(with.text(0));
        Ok(sessions.map(|it| it.name()).collect::<Vec<_>>().into())
    }),
    operation("listConnectionsAsJSON", &[], |call, (), _| {
        Ok(text_of(
            call.engine.connection_rows().map(|it| connection(&it)),
        ))
    }),
    operation("listSessionsAsJSON", &[Text], |call, (), with| {
        Ok(text_of(
            call.sessions_on(with.text(0)).map(|it| session(&it)),
        ))
    }),
    operation("listAllSessionsAsJSON", &[], |call, (), _| {
        Ok(text_of(call.engine.session_rows().map(|it| session(&it))))
    }),
    operation("listConsumersAsJSON", &[Text], |call, (), with| {
        let on = with.text(0).unwrap_or_default();
        let consumers = call.engine.consumer_rows();
        let consumers = consumers.filter(|it| it.session.connection.id.to_string() == on);
        Ok(text_of(consumers.map(|it| it.to_json())))
    }),
    operation("listAllConsumersAsJSON", &[], |call, (), _| {
        Ok(text_of(call.engine.consumer_rows().map(|it| it.to_json())))
    }),
    operation("closeConnectionWithID", &[Text], |call, (), with| {
        let id = with.text(0).unwrap_or_default();
        call.send_away(|it| it.id.to_string() == id)
    }),
    operation("closeConnectionsForAddress", &[Text], |call, (), with| {
        let from = with.text(0).unwrap_or_default();
        call.send_away(|it| it.facts.remote().contains(from))
    }),
    operation("closeConnectionsForUser", &[Text], |call, (), with| {
        let user = with.text(0).unwrap_or_default();
        call.send_away(|it| it.users.split(',').any(|one| one == user))
    }),
    operation(
        "closeConsumerConnectionsForAddress",
        &[Text],
        |call, (), with| {
            let address = with.text(0).unwrap_or_default();
            let syntax = call.engine.settings.wildcard;
            let consumers = call.engine.consumer_rows();
            let there = consumers.filter(|it| syntax.matches(address, &it.address));
            let clients: Vec<_> = there.map(|it| it.session.connection.id).collect();
            call.send_away(|it| clients.contains(&it.id))
        },
    ),
    operation("closeSessionWithID", &[Text, Text], |call, (), with| {
        call.close_session(with)
    }),
    operation(
        "closeSessionWithID",
        &[Text, Text, Flag],
        |call, (), with| call.close_session(with),
    ),
    operation("closeConsumerWithID", &[Text, Text], |call, (), with| {
        call.close_consumer(with)
    }),
];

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

impl Call<'_, '_> {
    fn rows(&self) -> Vec<ConnectionRow> {
        self.engine.connection_rows().collect()
    }

    fn sessions(&self) -> Vec<SessionRow> {
        self.engine.session_rows().collect()
    }

    fn consumers(&self) -> Vec<ConsumerRow> {
        self.engine.consumer_rows().collect()
    }

    fn list<T>(&self, list: &List<T>, rows: &[T], with: Arguments<'_>) -> Outcome {
        let (engine, now) = (&*self.engine, self.turn.now);
        list.answer(rows.iter().map(|at| Look { engine, now, at }), with)
    }

    fn sessions_on<'s>(&'s self, connection: Option<&'s str>) -> impl Iterator<Item = SessionRow> {
        let on = connection.unwrap_or_default();
        let sessions = self.engine.session_rows();
        sessions.filter(move |it| it.connection.id.to_string() == on)
    }

    fn remote(&self, containing: &str) -> Vec<String> {
        let clients = self.engine.clients.sorted().into_iter();
        let addresses = clients.map(|(_, client)| client.facts.remote());
        addresses.filter(|it| it.contains(containing)).collect()
    }

    /// Tells these clients to go, in the way of their protocol; whether there were any.
    fn send_away(&mut self, which: impl Fn(&ConnectionRow) -> bool) -> Outcome {
        let rows = self.engine.connection_rows().filter(which);
        let clients: Vec<ConnectionId> = rows.map(|it| it.id).collect();
        for client in &clients {
            self.engine.tell(*client, Event::Stopping, self.turn);
        }
        Ok((!clients.is_empty()).into())
    }

    /// `closeSessionWithID(connection, session)`. A connection with no other session has no use any more.
    fn close_session(&mut self, with: Arguments<'_>) -> Outcome {
        let (on, name) = (with.text(0), with.text(1).unwrap_or_default());
        let Some(session) = self.sessions_on(on).find(|it| it.name() == name) else {
            return Ok(false.into());
        };
        let client = session.connection.id;
        if session.connection.sessions == 1 {
            return self.send_away(|it| it.id == client);
        }
        let consumers = self.engine.consumers_of(client, session.id);
        let consumers: Vec<_> = consumers.map(|(id, ..)| (client, id)).collect();
        consumers.into_iter().for_each(|key| self.detach(key));
        self.engine
            .close_session(client, session.id, false, self.turn);
        Ok(true.into())
    }

    /// `closeConsumerWithID(session, consumer)`.
    fn close_consumer(&mut self, with: Arguments<'_>) -> Outcome {
        let (session, id) = (with.text(0), with.text(1).unwrap_or_default());
        let mut consumers = self.engine.consumer_rows();
        let found = consumers
            .find(|it| Some(it.session.name().as_str()) == session && it.id.to_string() == id);
        let key = found.map(|it| (it.session.connection.id, it.id));
        drop(consumers);
        key.into_iter().for_each(|key| self.detach(key));
        Ok(key.is_some().into())
    }

    /// Closes a consumer, and tells its client.
    fn detach(&mut self, key: ConsumerKey) {
        self.engine.close_terminus(key, self.turn);
        self.engine.close_consumer(key, false, self.turn);
        let refusal = Refusal::Unknown("consumer: it was closed by management");
        let event = Event::Detached(key.1, refusal);
        self.engine.tell(key.0, event, self.turn);
    }
}
