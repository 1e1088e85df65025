// SPDX-License-Identifier: Apache-2.0
//! Applies changed rights to open connections, and closes the consumers that are no longer allowed.

use std::sync::Arc;

use hind_model::event::{Event, Refusal};
use hind_model::id::{ConnectionId, ConsumerId, QueueId};
use hind_model::security::permissions::Permission;
use hind_model::security::rights::Rights;

use super::Engine;
use crate::clients::Clients;
use crate::clients::reading::DeniedQueues;
use crate::clients::session::reviews::Review;
use crate::delivery::consumer::close_consumer;
use crate::keys::ConsumerKey;
use crate::management::client_events::{ClientEvent, ClientFacts, Reason, kept_name};
use crate::mqtt::will::sign_again;
use crate::store::Store;
use crate::turn::Turn;

/// The [work](crate::work) of checking one consumer.
const CHECK: u64 = 2;

impl Engine {
    /// Takes the host's verdict on a login. The next command of the connection meets it; its consumers are checked by a job.
    #[cold]
    pub(super) fn change_rights(
        &mut self,
        from: ConnectionId,
        rights: Rights,
        turn: &mut Turn<'_>,
    ) {
        let Some(client) = self.clients.get_mut(from) else {
            return;
        };
        if rights.roles.is_none() {
            let facts = ClientFacts {
                user: kept_name(&rights.login.0),
                ..ClientFacts::of(from, client)
            };
            let event = ClientEvent::new(facts, Reason::LoginEnded, "", turn.now);
            self.management.client_events.add(event);
        }
        let sessions = client.sessions.iter_mut();
        let demoted =
            Vec::from_iter(sessions.filter_map(|(id, it)| it.apply(&rights).then_some(*id)));
        self.store.spend_each(client.sessions.len());
        client.rights.retain(|it| it.login != rights.login);
        if rights.roles.as_ref() != Some(&rights.login.1) {
            client.rights.push(rights);
        }
        let is_demoted = !demoted.is_empty();
        self.clients.note_changed_rights(from, demoted);
        sign_again(&mut self.store, &self.clients, from, turn);
        if is_demoted {
            self.bridges.review_downstream(
                &self.store,
                &self.clients,
                from,
                &self.sites.settings,
                turn,
            );
        }
    }

    pub(super) fn note_given_name(&mut self, from: ConnectionId, name: Option<Arc<str>>) {
        if let Some(client) = self.clients.get_mut(from) {
            client.given_name = name;
        }
    }

    pub(super) fn note_common_name(&mut self, from: ConnectionId, name: Arc<str>) {
        if let Some(client) = self.clients.get_mut(from) {
            client.common_name = Some(name);
        }
    }

    /// Checks consumers until the work budget ends.
    pub(super) fn review_consumers(&mut self, turn: &mut Turn<'_>) {
        while !self.store.is_exhausted() {
            self.store.spend(1);
            let Some((from, mut review)) = self.clients.next_review() else {
                return;
            };
            while let Some((id, queue)) = next_consumer(&self.clients, from, review.next) {
                if self.store.is_exhausted() {
                    self.clients.continue_review(from, review);
                    return;
                }
                self.store.spend(CHECK);
                if let Some(refusal) = refusal_of(
                    &mut self.store,
                    &mut self.clients,
                    (from, id),
                    queue,
                    &review,
                )
                .or_else(|| self.refusal_of_stream((from, id), queue))
                {
                    self.end_consumer((from, id), refusal, turn);
                }
                let Some(next) = id.0.checked_add(1) else {
                    break;
                };
                review.next = ConsumerId(next);
            }
        }
    }

    /// The refusal for a stream consumer whose user may no longer browse a queue of its address.
    fn refusal_of_stream(&mut self, key: ConsumerKey, id: QueueId) -> Option<Refusal> {
        let queue = self.store.queue(id).filter(|it| it.is_stream())?;
        let session = queue.session_of(key)?;
        let denied = DeniedQueues::of(
            &self.store,
            queue.address_name(),
            &self.clients.session_mut(key.0, session)?.identity,
        );
        let name = denied
            .first()
            .filter(|_| self.consumers.streams.is_too_open(id, &denied))?;
        self.clients
            .authorize(&mut self.store, key.0, session, Permission::Browse, name)
            .err()
    }

    /// A durable subscription stays, with its messages, for when the permission returns.
    fn end_consumer(&mut self, key: ConsumerKey, refusal: Refusal, turn: &mut Turn<'_>) {
        self.termini
            .suspend(&mut router!(self), &mut self.purges, key, false, turn);
        close_consumer(&mut router!(self), &mut self.purges, key, false, turn);
        self.clients.send_event(
            &mut self.store,
            key.0,
            Event::Detached(key.1, refusal),
            turn,
        );
    }
}

fn next_consumer(
    clients: &Clients,
    client: ConnectionId,
    first: ConsumerId,
) -> Option<(ConsumerId, QueueId)> {
    let mut consumers = clients.get(client)?.consumers.range(first..);
    consumers.next().map(|(id, queue)| (*id, *queue))
}

/// Why the consumer could not be opened now, if it could not.
fn refusal_of(
    store: &mut Store,
    clients: &mut Clients,
    key: ConsumerKey,
    queue: QueueId,
    review: &Review,
) -> Option<Refusal> {
    let queue = store.queue(queue)?;
    let session_id = queue.session_of(key)?;
    let browses = queue.is_stream() || queue.consumers().get(&key).is_none_or(|it| it.browses);
    let permission = if browses {
        Permission::Browse
    } else {
        Permission::Consume
    };
    let name: Arc<str> = match queue.is_stream() {
        true => Arc::clone(queue.address_name()),
        false => queue.fqqn().into(),
    };
    let session = clients.get_mut(key.0)?.sessions.get_mut(&session_id)?;
    if session
        .authorize(store.settings(), permission, &name)
        .is_err()
    {
        // Once more, for the audit log and `hind why`.
        return clients
            .authorize(store, key.0, session_id, permission, &name)
            .err();
    }
    let filters_by_roles = store
        .settings()
        .management
        .role_properties()
        .next()
        .is_some();
    (filters_by_roles && review.demoted.contains(&session_id)).then_some(Refusal::Unknown(
        "consumer: it was closed because its user has lost a role",
    ))
}
