// SPDX-License-Identifier: Apache-2.0
//! The queue that holds the messages for a subscription of a forgotten node, or for an MQTT session that is on another node.
//!
//! A stand-in has no subscriber, so it [drains](super::draining) as soon as another node has the subscription, as when the forgotten
//! one returns. A stand-in is deleted only when it is empty. If the subscriber comes to this node first, it becomes an ordinary queue.

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::routing_type::RoutingType;
use hind_model::id::QueueId;

use super::Cluster;
use super::precedence::STAND_IN;
use super::shared::set_shared_mark;
use crate::journal::Level;
use crate::journal::record::{Row, RowKey, Table};
use crate::queue::Queue;
use crate::queue::update::QueueUpdate;
use crate::queue_operation::update::update_queue;
use crate::store::Store;
use crate::store::causes::Cause;
use crate::store::facts::Fact;
use crate::turn::Turn;

/// The time from the return of a subscription to the first check of its stand-in. A subscription that ends meanwhile leaves the
/// stand-in behind.
const FIRST_CHECK: Duration = Duration::from_millis(1);

/// Whether a persistent MQTT session on this node reads the queue, and does not share it.
pub(super) fn is_of_one_session(store: &Store, id: QueueId) -> bool {
    let sessions = store.client_sessions();
    store.queue(id).is_some_and(|it| {
        sessions.sharing(it.name()) == 0 && sessions.subscribers_of(it.name()).next().is_some()
    })
}

impl Cluster {
    /// Makes a new queue a stand-in. FORMAT.md, "Drained queues".
    pub(crate) fn begin_stand_in(&mut self, store: &mut Store, id: QueueId, turn: &mut Turn<'_>) {
        if turn.storage.allows(Level::FIFTH) {
            let record = store.row_record(Row::StandIn(id), 0, turn);
            store.write(None, &[record], true, turn);
        }
        self.draining.wait(id, STAND_IN);
    }

    /// After recovery: finds the stand-ins, and removes the records of deleted ones.
    pub(crate) fn restore_stand_ins(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        let rows = store.cluster_entries().rows(Table::StandIns);
        let ids = rows.filter_map(|row| match row {
            Row::StandIn(id) => Some(*id),
            _ => None,
        });
        for id in Vec::from_iter(ids) {
            self.draining.wait(id, STAND_IN);
            match store.queue(id) {
                Some(_) => _ = self.redistribution.changed.insert(id),
                None => self.end_drain(store, id, turn),
            }
        }
    }

    /// Forgets that a queue drains or is a stand-in.
    pub(crate) fn end_drain(&mut self, store: &mut Store, id: QueueId, turn: &mut Turn<'_>) {
        self.draining.remove(id);
        let removal = store.cluster_entries().removal(RowKey::StandIn(id));
        store.write(None, removal.as_slice(), true, turn);
    }

    pub(crate) fn is_stand_in(&self, id: QueueId) -> bool {
        self.draining.precedence(id) == Some(STAND_IN)
    }

    /// The binding of another node's stand-in for a subscription.
    pub(crate) fn remote_stand_in(&self, address: &Arc<str>, name: &Arc<str>) -> Option<QueueId> {
        let mut all = self.bindings.of(self.bindings.namesakes(address, name)?);
        let found = all.find(|it| {
            it.announced.precedence == STAND_IN
                && self.member_of(it).is_some_and(|it| !it.is_forgotten)
        });
        found.map(|it| it.id)
    }

    /// If the queue drains or is a stand-in, makes it an ordinary one, because its subscriber is on this node.
    pub(crate) fn adopt_queue(&mut self, store: &mut Store, queue: QueueId, turn: &mut Turn<'_>) {
        if self.draining.precedence(queue).is_none() {
            return;
        }
        self.end_drain(store, queue, turn);
        store
            .queue_mut(queue)
            .into_iter()
            .for_each(Queue::stop_redistribution);
        // The queue can have the options of a shared subscription, because the node created it before the session came.
        if is_of_one_session(store, queue) {
            set_shared_mark(store, queue, None, turn);
            let mut update = QueueUpdate::default();
            update.options.max_consumers = Some(Some(1));
            // It is refused only if the queue has several consumers, which may stay.
            _ = update_queue(store, Cause::default(), queue, update, turn);
        }
        store.note(Fact::QueueChanged(queue));
    }

    /// Notes that a remote queue is new or changes, which a draining queue of its name may be waiting for.
    pub(crate) fn note_namesake(&mut self, store: &Store, binding: QueueId) {
        let binding = self.bindings.get(binding);
        let local = binding.and_then(|it| store.queues().named(&it.announced.routing_name));
        let stand_in = local
            .filter(|it| {
                self.draining.precedence(it.id()).is_some() || self.lacks_session(store, it)
            })
            .map(Queue::id);
        self.redistribution.changed.extend(stand_in);
    }

    /// Whether a mirror's target has the queue of an MQTT session without the session. That happens if the session was moving when its site
    /// was lost, or if it has moved at this site and the source still sends its messages.
    fn lacks_session(&self, store: &Store, queue: &Queue) -> bool {
        store
            .mirrors_record()
            .is_some_and(|it| !it.sources.is_empty())
            && queue.is_durable()
            && !queue.is_configured()
            && queue.has_no_consumers()
            && queue.routing() == RoutingType::Multicast
            && queue
                .name()
                .strip_suffix(&**queue.address_name())
                .is_some_and(|it| it.ends_with('.'))
            && self.precedence_of(queue.record()) == 0
            && store.client_sessions().sharing(queue.name()) == 0
            && store
                .client_sessions()
                .subscribers_of(queue.name())
                .next()
                .is_none()
    }

    /// If the queue is a stand-in, looks for its subscription on this node and on the others.
    pub(crate) fn review_stand_in(&mut self, store: &mut Store, id: QueueId, turn: &mut Turn<'_>) {
        // Only a consumer shows that the client uses this site. Otherwise the source is still moving the session.
        let orphan = store.queue(id).filter(|it| self.lacks_session(store, it));
        let namesakes = orphan.and_then(|it| self.bindings.namesakes(it.address_name(), it.name()));
        if namesakes.is_some_and(|it| self.bindings.of(it).any(|it| !it.consumers.is_empty())) {
            self.begin_stand_in(store, id, turn);
            store.note(Fact::QueueChanged(id));
        }
        let Some(queue) = store.queue(id).filter(|_| self.is_stand_in(id)) else {
            return;
        };
        // A mirror or a merge can bring a session without its client.
        let (name, sessions) = (queue.name(), store.client_sessions());
        if sessions.sharing(name) > 0 || sessions.subscribers_of(name).next().is_some() {
            self.adopt_queue(store, id, turn);
        } else if !self.draining.has_check(id)
            && self.is_continued_elsewhere(store.state(), id, STAND_IN)
        {
            self.draining
                .schedule(id, STAND_IN, turn.now.monotonic.after(FIRST_CHECK));
        }
    }
}
