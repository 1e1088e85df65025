// SPDX-License-Identifier: Apache-2.0
//! The INFO lines of Artemis's `LoggingActiveMQServerPlugin`, with its ids and key words. An option that is off costs one
//! flag test.

use hind_model::command::Metadata;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, MessageId, QueueId, SessionId};
use hind_model::message::Message;
use hind_model::settings::PluginOption::{
    LogConnections, LogConsumers, LogDelivering, LogInternal, LogSending, LogSessions,
};

use crate::clients::Clients;
use crate::keys::ConsumerKey;
use crate::queue::Queue;
use crate::store::Store;
use crate::store::message_log::{log_line, reference};
use crate::turn::Turn;

/// Whether something has begun or ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Change {
    Opened,
    /// `failed`: its connection was lost.
    Closed {
        failed: bool,
    },
}

pub(crate) fn log_connection(
    store: &Store,
    clients: &Clients,
    id: ConnectionId,
    opened: bool,
    turn: &mut Turn<'_>,
) {
    log_line(store, LogConnections, turn, || {
        let client = clients.get(id)?;
        let what = if opened {
            "AMQ841000: created"
        } else {
            "AMQ841001: destroyed"
        };
        Some(format!(
            "{what} connection: Connection[ID={id}, protocol={}, clientID={}, remoteAddress={}]",
            client.facts.protocol,
            client.client_id().unwrap_or("null"),
            client.facts.remote()
        ))
    });
}

/// Call it while the session exists.
pub(crate) fn log_session(
    store: &Store,
    clients: &Clients,
    of: ConnectionId,
    id: SessionId,
    change: Change,
    turn: &mut Turn<'_>,
) {
    log_line(store, LogSessions, turn, || {
        let client = clients.get(of).filter(|_| !clients.role(of).is_outgoing());
        let remote = client
            .filter(|it| it.sessions.contains_key(&id))?
            .facts
            .remote();
        Some(match change {
            Change::Opened => format!(
                "AMQ841002: created session name: {of}-{id}, session connectionID: {of}, remote address {remote}"
            ),
            Change::Closed { failed } => format!(
                "AMQ841003: closed session with session name: {of}-{id}, failed: {failed}, RemoteAddress: {remote}"
            ),
        })
    });
}

pub(crate) fn log_metadata(
    store: &Store,
    of: ConnectionId,
    id: SessionId,
    entry: &Metadata,
    turn: &mut Turn<'_>,
) {
    log_line(store, LogSessions, turn, || {
        let (key, value) = (&entry.key, &entry.value);
        Some(format!(
            "AMQ841004: added session metadata for session name : {of}-{id}, key: {key}, data: {value}"
        ))
    });
}

/// Logs a consumer or browser of `queue`. Call it while that exists.
pub(crate) fn log_consumer(
    store: &Store,
    clients: &Clients,
    key: ConsumerKey,
    queue: QueueId,
    change: Change,
    turn: &mut Turn<'_>,
) {
    log_line(store, LogConsumers, turn, || {
        let (of, id) = (key.0, key.1.0);
        let session = store.queue(queue)?.session_of(key);
        let session = session.filter(|_| !clients.role(of).is_outgoing())?;
        Some(match change {
            Change::Opened => {
                format!(
                    "AMQ841005: created consumer with ID: {id}, with session name: {of}-{session}"
                )
            }
            Change::Closed { failed } => format!(
                "AMQ841006: closed consumer ID: {id}, with consumer Session: {of}-{session}, failed: {failed}"
            ),
        })
    });
}

/// Logs a queue after its creation, or before its deletion.
pub(crate) fn log_queue(store: &Store, id: QueueId, created: bool, turn: &mut Turn<'_>) {
    log_line(store, LogInternal, turn, || {
        let queue = store.queue(id)?;
        let shown = format!(
            "QueueImpl[name={}, temp={}]",
            queue.name(),
            queue.is_temporary()
        );
        Some(match created {
            true => format!("AMQ841007: created queue: {shown}"),
            false => format!(
                "AMQ841008: destroyed queue: {shown}, with args address: {}",
                *queue.address_name()
            ),
        })
    });
}

/// Logs a message that has been sent and routed. Artemis counts the first among the events of delivery.
#[inline]
pub(crate) fn log_routed(store: &Store, id: MessageId, has_queue: bool, turn: &mut Turn<'_>) {
    let (id, result) = (id.0, if has_queue { "OK" } else { "NO_BINDINGS" });
    log_line(store, LogSending, turn, || {
        Some(format!(
            "AMQ841010: routed message with ID: {id}, result: {result}"
        ))
    });
    log_line(store, LogDelivering, turn, || {
        Some(format!(
            "AMQ841009: sent message with ID: {id}, result: {result}, transaction: UNAVAILABLE"
        ))
    });
}

/// Logs a refused message, which has no id.
#[cold]
pub(crate) fn log_refused(
    store: &Store,
    of: ConnectionId,
    session: SessionId,
    why: &Refusal,
    turn: &mut Turn<'_>,
) {
    log_line(store, LogSending, turn, || {
        Some(format!(
            "AMQ841017: error sending message with ID: UNAVAILABLE, session name: {of}-{session}, session \
             connectionID: {of}, exception: {why}"
        ))
    });
}

pub(crate) fn log_delivered(
    store: &Store,
    queue: &Queue,
    to: ConsumerKey,
    id: MessageId,
    turn: &mut Turn<'_>,
) {
    log_line(store, LogDelivering, turn, || {
        Some(format!(
            "AMQ841012: delivered message with message ID: {}, to consumer on address: {}, queue: {}, consumer \
             sessionID: {}-{}, consumerID: {}",
            id.0,
            *queue.address_name(),
            queue.name(),
            to.0,
            queue.session_of(to)?,
            to.1.0
        ))
    });
}

pub(crate) fn log_expired(
    store: &Store,
    message: &Message,
    address: Option<&str>,
    turn: &mut Turn<'_>,
) {
    log_line(store, LogInternal, turn, || {
        let (message, address) = (reference(message), address.unwrap_or("null"));
        Some(format!(
            "AMQ841013: expired message: {message}, messageExpiryAddress: {address}"
        ))
    });
}
