// SPDX-License-Identifier: Apache-2.0
//! What each connection has caused, and so must wait for: journal records, and the events of a synchronous mirror.

use hind_model::id::{ConnectionId, MessageId};
use hind_model::site::mirror::Traits;
use hind_model::time::Instant;

use super::Store;
use crate::journal::Position;
use crate::turn::Turn;

/// What has caused a change of the store.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Cause<'a> {
    /// The connection whose next replies wait for the change.
    pub client: Option<ConnectionId>,
    /// The node whose mirror has sent the event. The effects of the event do not return there.
    pub via: Option<&'a str>,
    /// The traits of that event.
    pub traits: Traits,
    /// The address of an expired message, if each site makes its own copy for the expiry address.
    pub expired_at: Option<&'a str>,
}

impl<'a> Cause<'a> {
    /// An event from the mirror of this node.
    pub fn mirror(node: &'a str) -> Self {
        Self {
            via: Some(node),
            ..Self::default()
        }
    }

    /// The same cause, with a connection that waits for the change.
    pub const fn awaited_by(self, client: ConnectionId) -> Self {
        Self {
            client: Some(client),
            ..self
        }
    }
}

impl From<Option<ConnectionId>> for Cause<'_> {
    #[inline]
    fn from(client: Option<ConnectionId>) -> Self {
        Self {
            client,
            ..Self::default()
        }
    }
}

/// The latest record and the latest event that a connection has caused.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Caused {
    position: Position,
    event: Option<MirrorWait>,
    /// See [`Store::keep_origin`].
    keeps_origin: bool,
}

/// An event that the target of a synchronous mirror must confirm.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct MirrorWait {
    pub event: MessageId,
    pub since: Instant,
}

impl Store {
    /// From now on, records what a connection causes.
    pub(crate) fn add_connection(&mut self, id: ConnectionId) {
        self.causes.insert(id, Caused::default());
    }

    pub(crate) fn remove_connection(&mut self, id: ConnectionId) {
        self.causes.remove(&id);
    }

    /// From now on, pages record which messages are this client's, because it has a no-local consumer.
    pub(crate) fn keep_origin(&mut self, client: ConnectionId) {
        if let Some(caused) = self.causes.get_mut(&client) {
            caused.keeps_origin = true;
        }
    }

    pub(crate) fn keeps_origin(&self, client: ConnectionId) -> bool {
        self.causes.get(&client).is_some_and(|it| it.keeps_origin)
    }

    /// Holds the client's next events until all appended records are durable, including those of other clients: for
    /// example, the send that made this client's send a duplicate.
    pub(crate) fn wait_for_everything(&mut self, client: ConnectionId, turn: &Turn<'_>) {
        self.wait_for(client, turn.storage.appended());
    }

    /// Holds the client's next events, and the messages that it sends next, until `position` is durable.
    pub(crate) fn wait_for(&mut self, client: ConnectionId, position: Position) {
        if let Some(caused) = self.causes.get_mut(&client) {
            caused.position = caused.position.max(position);
        }
    }

    /// As [`Self::last_position`]; `None` for a management query, which has no connection.
    pub(crate) fn known_position(&self, client: ConnectionId) -> Option<Position> {
        self.causes.get(&client).map(|it| it.position)
    }

    /// The position that must be durable before the effects of the client's commands are visible.
    pub(crate) fn last_position(&self, client: ConnectionId) -> Position {
        self.known_position(client).unwrap_or(Position(0))
    }

    /// Makes a client's next replies wait for the event that it has caused, if the mirror is synchronous. The mirror of another
    /// broker never waits: two of them would wait for each other.
    pub(super) fn await_event(
        &mut self,
        cause: &Cause<'_>,
        source: usize,
        event: MessageId,
        since: Instant,
    ) {
        let sources = &self.mirrors.sources;
        if let Some(client) = cause.client.filter(|_| cause.via.is_none())
            && sources[source].is_sync
            && sources.iter().all(|it| it.connection != Some(client))
            && let Some(caused) = self.causes.get_mut(&client)
        {
            caused.event = Some(MirrorWait { event, since });
        }
    }

    /// Holds the client's next events until the message that has made its own a duplicate is as safe as a confirmed one.
    pub(crate) fn wait_for_original(&mut self, client: ConnectionId, turn: &Turn<'_>) {
        self.wait_for_everything(client, turn);
        for source in 0..self.mirrors.sources.len() {
            self.await_event(
                &Some(client).into(),
                source,
                self.last_id(),
                turn.now.monotonic,
            );
        }
    }

    /// Whether the client waits for an event with a higher id.
    pub(super) fn awaits_event_after(&self, client: ConnectionId, id: MessageId) -> bool {
        let wait = self.causes.get(&client).and_then(|it| it.event);
        wait.is_some_and(|it| it.event > id)
    }

    /// Extends the client's wait to all events so far.
    pub(super) fn await_last_id(&mut self, client: ConnectionId) {
        let last = self.last_id();
        if let Some(wait) = self
            .causes
            .get_mut(&client)
            .and_then(|it| it.event.as_mut())
        {
            wait.event = last;
        }
    }

    /// The client's latest event, if a synchronous mirror has yet to confirm it.
    #[inline]
    pub(crate) fn mirror_wait(&mut self, client: ConnectionId) -> Option<MirrorWait> {
        if !self.mirrors.is_on() {
            return None;
        }
        let wait = self.causes.get(&client)?.event?;
        let wait = self.is_unconfirmed(wait).then_some(wait);
        self.causes.get_mut(&client)?.event = wait;
        wait
    }

    /// A client that is gone waits for no mirror.
    pub(crate) fn forget_mirror_wait(&mut self, client: ConnectionId) {
        if let Some(caused) = self.causes.get_mut(&client) {
            caused.event = None;
        }
    }

    /// Whether a synchronous mirror has yet to confirm this event. If not, it has confirmed all earlier ones too.
    pub(crate) fn is_unconfirmed(&self, wait: MirrorWait) -> bool {
        self.mirrors
            .sources
            .iter()
            .any(|it| it.delays(&self.state, wait.event))
    }
}
