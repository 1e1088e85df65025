// SPDX-License-Identifier: Apache-2.0
//! The changes that may start or end a link to another site.

use hind_model::id::{AddressId, ConnectionId, QueueId};
use hind_model::ordered::OrderedSet;

use crate::state::State;

/// Something that may want links.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Subject {
    Address(AddressId),
    Queue(QueueId),
}

impl Subject {
    /// The next one in the order of ids, addresses first.
    pub fn next(self, state: &State) -> Option<Self> {
        let queue_after = |id| state.queues.next_after(id).map(|it| Self::Queue(it.id()));
        match self {
            Self::Address(id) => match state.addresses.next_after(id) {
                Some(next) => Some(Self::Address(next.record.id)),
                None => queue_after(QueueId(0)),
            },
            Self::Queue(id) => queue_after(id),
        }
    }
}

/// Collects those changes until the end of the turn, while any other site is connected.
#[derive(Debug, Default)]
pub(crate) struct SiteWatch {
    pub is_on: bool,
    /// What was created or deleted, or has gained or lost a consumer.
    pub changed: OrderedSet<Subject>,
    /// The connections that this broker has made to other sites. Their sessions need no permissions, and their consumers are
    /// announced like those of clients.
    pub dialled: OrderedSet<ConnectionId>,
}

impl SiteWatch {
    pub fn note(&mut self, subject: Subject) {
        if self.is_on {
            self.changed.insert(subject);
        }
    }
}
