// SPDX-License-Identifier: Apache-2.0
//! What each connection has caused, and so must wait for: journal records, and the events of a synchronous mirror.

use hind_model::id::{ConnectionId, MessageId};
use hind_model::time::Instant;

use super::Store;
use crate::journal::Position;
use crate::turn::Turn;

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

    /// Makes a client's next replies wait for the event that its command has caused.
    #[cold]
    pub(super) fn claim_mirror_event(&mut self, client: ConnectionId, since: Instant) {
        if self
            .mirrors
            .sources
            .iter()
            .all(|it| it.connection != Some(client))
            && let Some(event) = self.mirrors.unclaimed.take()
            && let Some(caused) = self.causes.get_mut(&client)
        {
            caused.event = Some(MirrorWait { event, since });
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
