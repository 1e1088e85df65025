// SPDX-License-Identifier: Apache-2.0
//! Stops delivery to the consumers that a connection's deferred input will close.
//!
//! That input can wait for seconds, and the client takes nothing more. A pre-settled delivery would be lost, and any other could
//! count as a failed attempt.

use hind_model::command::{Command, ConsumerCommand, SessionCommand};
use hind_model::id::{ConnectionId, ConsumerId, SessionId};
use hind_model::ordered::OrderedMap;
use hind_model::terminus::TerminusCommand;

use crate::clients::Clients;
use crate::store::Store;

/// What an input closes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Scope {
    Consumer(ConsumerId),
    Session(SessionId),
    Connection,
}

impl Scope {
    pub fn of(command: &Command) -> Option<Self> {
        match command {
            Command::Consumer(id, ConsumerCommand::Close(_)) => Some(Self::Consumer(*id)),
            Command::Session(id, SessionCommand::Close(_) | SessionCommand::Lose) => {
                Some(Self::Session(*id))
            }
            _ => None,
        }
    }
}

/// The closes in the deferred input of one connection.
#[derive(Debug, Default)]
pub(super) struct PendingCloses {
    /// Counted, because a client may use an id again.
    counts: OrderedMap<Scope, usize>,
    /// The first and the last consumer that [`Self::stop_consumers`] has yet to examine.
    unexamined: Option<(ConsumerId, ConsumerId)>,
}

impl PendingCloses {
    pub fn add(&mut self, scope: Scope) {
        *self.counts.entry(scope).or_default() += 1;
        match scope {
            Scope::Consumer(id) => self.examine(id, id),
            _ => self.examine(ConsumerId(0), ConsumerId(u64::MAX)),
        }
    }

    /// Call when a command leaves the deferred input to be carried out.
    pub fn note_next(&mut self, command: &Command) {
        if let Some(scope) = Scope::of(command) {
            let count = self.counts.get_mut(&scope).expect("the close was added");
            *count -= 1;
            if *count == 0 {
                self.counts.remove(&scope);
            }
        } else if let Command::Consumer(id, ConsumerCommand::Open(_))
        | Command::Terminus(id, TerminusCommand::Attach(_)) = command
            && !self.counts.is_empty()
        {
            self.examine(*id, *id);
        }
    }

    fn examine(&mut self, first: ConsumerId, last: ConsumerId) {
        let before = self.unexamined.unwrap_or((first, last));
        self.unexamined = Some((before.0.min(first), before.1.max(last)));
    }

    /// Whether [`Self::stop_consumers`] has work.
    pub fn is_due(&self) -> bool {
        self.unexamined.is_some()
    }

    /// Stops the consumers that will be closed, until the work budget ends.
    pub fn stop_consumers(&mut self, store: &mut Store, clients: &Clients, from: ConnectionId) {
        let Some(((first, last), client)) = self.unexamined.take().zip(clients.get(from)) else {
            return;
        };
        for (&id, &queue_id) in client.consumers.range(first..=last) {
            if store.is_exhausted() {
                return self.examine(id, last);
            }
            store.spend(1);
            if let Some(queue) = store.queue_mut(queue_id)
                && let Some(consumer) = queue.consumer_mut((from, id))
                && [
                    Scope::Consumer(id),
                    Scope::Session(consumer.session),
                    Scope::Connection,
                ]
                .iter()
                .any(|it| self.counts.contains_key(it))
            {
                consumer.is_closing = true;
                queue.consumer_changed((from, id));
                store.mark_dirty(queue_id);
            }
        }
    }
}
