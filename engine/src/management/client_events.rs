// SPDX-License-Identifier: Apache-2.0
//! The latest refusals and disconnections of clients, for `hind why`. They are kept in memory only.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use hind_model::id::{ConnectionId, QueueId};
use hind_model::time::Now;

use crate::clients::session::Client;
pub use crate::delivery::slow_consumer::TOO_SLOW;
use crate::incident::RECENT;

/// The most clients that are kept for each reason, so that a flood of one kind displaces no other.
pub const ENTRIES_MAX: usize = 256;
/// The bytes that are kept of a user name or client id.
const NAME_MAX: usize = 256;
/// The bytes that are kept of an error's text.
const DETAIL_MAX: usize = 512;
/// The consumers of a closing connection whose queues remember it.
const CONSUMERS_MAX: usize = 8;
/// The most such consumers that are kept.
const FORMER_CONSUMERS_MAX: usize = 1_024;

/// Why a client was refused, or why its connection ended.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Reason {
    /// `connectionsAllowed`.
    AcceptorLimit,
    /// The file descriptors.
    ProcessLimit,
    /// `connectionAttemptsPerMinute`.
    AttemptLimit,
    /// `max-sessions`.
    SessionLimit,
    Tls,
    /// The acceptor lacks the protocol, or the PROXY header or the WebSocket handshake is wrong.
    WrongProtocol,
    HandshakeTimeout,
    LoginRefused,
    LoginUnavailable,
    /// The login of an open connection is no longer valid.
    LoginEnded,
    ClientIdInUse,
    TakenOver,
    NotOwner,
    Denied,
    /// A destination is missing, full or of the other routing type.
    DestinationRefused,
    RequestRefused,
    Violation,
    /// The connection TTL or keep-alive.
    TimedOut,
    SlowConsumer,
    /// An operator or the broker has closed the connection, through no fault of the client.
    Dismissed,
    /// The protocol has closed the connection with any other error.
    Failed,
    /// The socket ended while a session was open.
    Lost,
    /// The client disconnected as its protocol prescribes.
    Left,
}

/// What is known of a client. Before its login, that is only its address.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ClientFacts {
    pub connection: Option<ConnectionId>,
    /// Empty if it is not known.
    pub protocol: &'static str,
    pub remote: Option<SocketAddr>,
    /// The port of its acceptor.
    pub port: u16,
    pub user: Option<Arc<str>>,
    pub client_id: Option<Arc<str>>,
}

/// One refusal or disconnection.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClientEvent {
    pub(crate) client: ClientFacts,
    pub(crate) reason: Reason,
    pub(crate) detail: String,
    pub(crate) at: Now,
    /// How often it has happened without a pause of [`RECENT`].
    pub(crate) count: u64,
}

/// The record.
///
/// *Invariant*: each list is oldest first, and has one event for each client.
#[derive(Debug, Default)]
pub(crate) struct ClientEvents {
    by_reason: BTreeMap<Reason, VecDeque<ClientEvent>>,
    /// The consumers that ended with their connections, oldest first.
    former_consumers: VecDeque<(QueueId, ClientFacts)>,
}

fn cut(text: &str, max: usize) -> &str {
    (0..=max.min(text.len()))
        .rev()
        .find_map(|end| text.get(..end))
        .unwrap_or_default()
}

/// A user name or client id as the record keeps it; `None` for an empty one.
pub fn kept_name(name: &Arc<str>) -> Option<Arc<str>> {
    match name.len() {
        0 => None,
        1..=NAME_MAX => Some(Arc::clone(name)),
        _ => Some(cut(name, NAME_MAX).into()),
    }
}

impl ClientFacts {
    pub(crate) fn of(id: ConnectionId, client: &Client) -> Self {
        let sessions = || client.sessions.values().take(CONSUMERS_MAX);
        Self {
            connection: Some(id),
            protocol: client.facts.protocol,
            remote: client.facts.remote,
            port: client.facts.local.map_or(0, |it| it.port()),
            user: sessions().find_map(|it| kept_name(&it.identity.user)),
            client_id: sessions().find_map(|it| kept_name(it.client_id.as_ref()?)),
        }
    }

    pub(crate) fn has_host_of(&self, other: &Self) -> bool {
        self.remote.map(|it| it.ip()) == other.remote.map(|it| it.ip())
    }

    /// Whether both may be connections of one client.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        self.port == other.port
            && self.has_host_of(other)
            && self.client_id == other.client_id
            && self.user == other.user
    }
}

impl ClientEvent {
    /// `detail` is the error that the client or the log got, if any.
    pub fn new(client: ClientFacts, reason: Reason, detail: &str, at: Now) -> Self {
        let detail = cut(detail, DETAIL_MAX).to_owned();
        Self {
            client,
            reason,
            detail,
            at,
            count: 1,
        }
    }

    pub(crate) fn is_recent(&self, now: Now) -> bool {
        now.monotonic.since(self.at.monotonic) < Duration::from_millis(RECENT)
    }
}

impl ClientEvents {
    pub fn add(&mut self, mut event: ClientEvent) {
        let events = self.by_reason.entry(event.reason).or_default();
        let place = events
            .iter()
            .rposition(|it| it.client.is_like(&event.client));
        let earlier = place.and_then(|it| events.remove(it));
        event.count += earlier
            .filter(|it| it.is_recent(event.at))
            .map_or(0, |it| it.count);
        if events.len() == ENTRIES_MAX {
            events.pop_front();
        }
        events.push_back(event);
    }

    /// Notes the queues that lose a consumer with this connection.
    pub fn note_consumers(&mut self, id: ConnectionId, client: &Client) {
        for queue in client.consumers.values().take(CONSUMERS_MAX) {
            if self.former_consumers.len() == FORMER_CONSUMERS_MAX {
                self.former_consumers.pop_front();
            }
            self.former_consumers
                .push_back((*queue, ClientFacts::of(id, client)));
        }
    }

    pub fn last_consumer(&self, queue: QueueId) -> Option<&ClientFacts> {
        Some(&self.former_consumers.iter().rfind(|it| it.0 == queue)?.1)
    }

    /// In the order of the reasons, and the latest of each first.
    pub fn iter(&self) -> impl Iterator<Item = &ClientEvent> {
        self.by_reason.values().flat_map(|it| it.iter().rev())
    }

    /// The latest first.
    pub fn with(&self, reason: Reason) -> impl Iterator<Item = &ClientEvent> {
        self.by_reason.get(&reason).into_iter().flatten().rev()
    }

    pub fn count(&self) -> usize {
        self.by_reason.values().map(VecDeque::len).sum()
    }
}
