// SPDX-License-Identifier: Apache-2.0
//! A client that has logged in: dispatches its commands, and the engine's replies to them.

mod acknowledging;
mod sending;
mod transaction;
mod work;
mod xa;

use std::sync::Arc;

use hind_model::command::{self, Metadata, SessionCommand};
use hind_model::event::Refusal;
use hind_model::protocol::Close;
use hind_model::security::user::Identity;

use crate::advisory::{self, temporary::TemporaryAdvisories};
use crate::client::transaction::Transactions;
use crate::codec::{Command, ConnectionInfo, Header, Id, RemoveInfo, Throwable};
use crate::consumer::Consumers;
use crate::context::Context;
use crate::deferred::DeferredSends;
use crate::producer::Producers;
use crate::refusal::{ILLEGAL_STATE, INVALID_CLIENT_ID, throwable};
use crate::requests::{Lane, Purpose, Request};
use crate::resource::{self, TemporaryDestinations};
use crate::session::Sessions;

/// The metadata key that keeps client ids unique. As in Artemis, they are not compared with those of other protocols.
const CLIENT_ID: &str = "openwire-client-id";

/// The state of a client from its `ConnectionInfo` to the `RemoveInfo` of its connection.
#[derive(Debug)]
pub(crate) struct Client {
    pub sessions: Sessions,
    pub producers: Producers,
    pub consumers: Consumers,
    pub transactions: Transactions,
    pub deferred: DeferredSends,
    /// The advisory about the connection, until its client id is granted.
    pub announcement: Option<command::Command>,
    temporary: TemporaryDestinations,
}

impl Client {
    /// Opens the connection's own session and claims the client id; [`Purpose::Connect`] completes that.
    pub fn open(
        info: &ConnectionInfo,
        identity: Identity,
        cx: &mut Context<'_>,
    ) -> Result<Self, Throwable> {
        let client_id = info.client_id.clone().ok_or_else(|| {
            throwable(
                INVALID_CLIENT_ID,
                "No clientID specified for connection request",
            )
        })?;
        let sessions = Sessions::new(identity, Arc::clone(&client_id), cx);
        if info.fault_tolerant {
            // The broker may not have noticed yet that the client's former socket is dead.
            let supersede = SessionCommand::Supersede(info.connection_id.value.clone());
            cx.submit(command::Command::Session(sessions.root, supersede));
        }
        let claim = SessionCommand::Metadata(Box::new(Metadata {
            key: CLIENT_ID.into(),
            value: client_id,
            // A client that reconnects ignores the response, and would go on without a connection.
            unique: !info.failover_reconnect,
            ticket: Some(cx.requests.expect(info.header, Purpose::Connect, 1)),
        }));
        cx.submit(command::Command::Session(sessions.root, claim));
        let detects_duplicates = info.fault_tolerant && cx.options.duplicate_detection_on_failover;
        Ok(Self {
            sessions,
            producers: Producers::new(detects_duplicates),
            consumers: Consumers::new(cx.now),
            transactions: Transactions::new(info.failover_reconnect, cx.now),
            deferred: DeferredSends::default(),
            announcement: advisory::announce_connection(info, cx.options),
            temporary: TemporaryDestinations::default(),
        })
    }

    /// Handles a command, and sees to its response. Returns why the connection must close, if it must.
    pub fn command(&mut self, command: Command, cx: &mut Context<'_>) -> Option<Close> {
        let header = command.header();
        self.transactions.replay.observe(&command);
        let result = match command {
            Command::Message(message) => self.send(&message, cx),
            Command::MessageAck(ack) if cx.temporary.is_consumer(&ack.consumer_id) => {
                cx.respond(header);
                Ok(())
            }
            Command::ConsumerInfo(info) if TemporaryAdvisories::is_requested_by(&info) => {
                cx.advise(|it, commands| it.subscribe(info.consumer_id, commands));
                cx.respond(header);
                Ok(())
            }
            Command::MessageAck(ack) => return self.acknowledge(&ack, cx),
            Command::MessagePull(pull) => self.consumers.pull(&pull, cx),
            Command::TransactionInfo(info) => self.transaction(&info, cx),
            Command::SessionInfo(info) => self.sessions.add(&info, cx),
            Command::ProducerInfo(info) => self.producers.add(&info, &self.sessions, cx),
            Command::ConsumerInfo(info) => self.consumers.add(&info, &self.sessions, cx),
            Command::ConsumerControl(control) => {
                self.consumers.control(&control, cx);
                Ok(())
            }
            Command::DestinationInfo(info) => self.temporary.command(&info, self.sessions.root, cx),
            Command::RemoveSubscriptionInfo(info) => {
                resource::unsubscribe(&info, &self.sessions, cx)
            }
            Command::RemoveInfo(info) => self.remove(&info, cx),
            // Repeated by a `failover:` client that lost its socket before the response.
            Command::ConnectionInfo(_) => {
                cx.respond(header);
                Ok(())
            }
            // A `failover:` client replays its own placeholder for each response that it awaits. An error would reach the
            // application's `ExceptionListener`.
            Command::Response(_) => {
                cx.respond(header);
                Ok(())
            }
            other => {
                let message = format!("{} is not supported from a client.", other.name());
                Err(throwable(ILLEGAL_STATE, message))
            }
        };
        if let Err(exception) = result {
            cx.fail(header, exception);
        }
        None
    }

    /// Closes a session, producer or consumer. An unknown one is ignored, because a failed creation is removed too.
    fn remove(&mut self, info: &RemoveInfo, cx: &mut Context<'_>) -> Result<(), Throwable> {
        let last_delivered = cx.last_delivered(info);
        let session = match &info.object_id {
            Id::Producer(id) => {
                self.producers.remove((id.session_id, id.value), cx);
                None
            }
            Id::Consumer(id) if cx.temporary.is_consumer(id) => {
                cx.temporary.unsubscribe(&mut cx.out.commands);
                None
            }
            Id::Consumer(id) => {
                self.consumers.remove(id, last_delivered, cx);
                None
            }
            Id::Session(id) => {
                self.producers.forget_session(id.value, cx);
                self.consumers
                    .remove_all(Some(id.value), last_delivered, cx);
                self.sessions.remove(id.value)
            }
            _ => {
                return Err(throwable(
                    ILLEGAL_STATE,
                    "This kind of object cannot be removed.",
                ));
            }
        };
        if let Some(session) = session {
            let close = command::Command::Session(session, SessionCommand::Close(None));
            self.deferred
                .push_ordered(Lane::Session(session), close, cx);
        }
        cx.respond(info.header);
        Ok(())
    }

    /// Handles the last reply to a request.
    pub fn completed(&mut self, mut request: Request, cx: &mut Context<'_>) {
        let is_refused = request.refusal.is_some();
        match &mut request.purpose {
            Purpose::Credit(lane) => self.deferred.release(*lane, cx),
            Purpose::Subscriptions(consumer, sources) => {
                let (consumer, sources) = (*consumer, std::mem::take(sources));
                return self.consumers.subscribe(consumer, sources, &request, cx);
            }
            Purpose::Consumer(consumer) if is_refused => {
                self.consumers.close(&[*consumer], Some(-1), cx)
            }
            Purpose::Producer(session, value) if is_refused => {
                self.producers.remove((*session, *value), cx);
            }
            Purpose::CreateTemporary(destination) => {
                self.temporary
                    .created(destination, &mut request.refusal, cx);
            }
            Purpose::Pull(consumer, number) => self.consumers.end_pull(*consumer, *number, cx),
            Purpose::Browse(part, credit) => self.consumers.browsed(*part, *credit, cx),
            Purpose::TransactedAck(ack) if is_refused => self.consumers.ack_refused(ack, cx),
            Purpose::End(xid) => self.transactions.branches.ended(xid),
            Purpose::Xa | Purpose::RepeatedCommit | Purpose::RepeatedRollback if is_refused => {
                self.transactions.replay.end()
            }
            _ => {}
        }
        cx.complete(request);
    }

    /// Whether reading must pause.
    pub fn must_wait(&self) -> bool {
        self.consumers.is_querying || self.deferred.is_full(self.consumers.any_consumes())
    }

    /// Closes the consumers, and refuses the deferred sends whose senders wait. Returns whether [`close`](Self::close) may
    /// follow: other deferred sends must be stored first, because their senders take them as sent.
    pub fn begin_close(&mut self, last_delivered: Option<i64>, cx: &mut Context<'_>) -> bool {
        self.consumers.remove_all(None, last_delivered, cx);
        for ticket in self.deferred.cancel_awaited(cx) {
            let refusal = Refusal::Unknown("connection: it was closed while the send was blocked");
            if let Some(request) = cx.requests.reply(ticket, Err(refusal)) {
                cx.complete(request);
            }
        }
        self.deferred.is_empty()
    }

    /// Closes everything that the client has in the engine, and then responds to `header`.
    pub fn close(self, header: Header, cx: &mut Context<'_>) {
        cx.temporary.unsubscribe(&mut cx.out.commands);
        self.temporary.delete_all(self.sessions.root, cx);
        for session in self.transactions.branches.into_sessions() {
            cx.submit(command::Command::Session(
                session,
                SessionCommand::Close(None),
            ));
        }
        self.sessions.close_all(header, cx);
    }
}
