// SPDX-License-Identifier: Apache-2.0
//! Passes facts on to retroactive addresses, notifications, advisories and the cluster.

use std::sync::Arc;

use super::Router;
use super::plugin_events::report_address;
use super::retroactive::{create_retroactive, start_copy, undeploy_retroactive};
use crate::cluster::notification::{
    BINDING_ADDED, BINDING_UPDATED, CONSUMER_CLOSED, CONSUMER_CREATED,
};
use crate::cluster::shared::set_shared_mark;
use crate::queue::consumer::ConsumerKey;
use crate::store::facts::{Fact, Subscriber};
use crate::turn::Turn;

impl Router<'_> {
    /// Sets up and removes what retroactive addresses need for the new facts. A message that has created its address or queue
    /// needs that before it is planned.
    pub(crate) fn follow_retroactive(&mut self, turn: &mut Turn<'_>) {
        while let Some(fact) = self.store.facts_mut().preview() {
            match fact {
                Fact::AddressPut {
                    record,
                    before: None,
                    ..
                } => {
                    let id = record.id;
                    create_retroactive(self, id, turn);
                }
                Fact::AddressDeleted { record, .. } => {
                    let name = Arc::clone(&record.name);
                    undeploy_retroactive(self, &name, turn);
                }
                Fact::QueueCreated {
                    queue,
                    is_moved: false,
                    ..
                } => {
                    let id = queue.record.id;
                    start_copy(self, id, turn);
                }
                _ => {}
            }
        }
    }

    /// Tells the notification address, the advisory topics and the cluster's members of a fact.
    pub(crate) fn publish(&mut self, fact: Fact, turn: &mut Turn<'_>) {
        match fact {
            Fact::AddressPut {
                record,
                before,
                from,
            } => {
                if !before.as_ref().is_some_and(|it| it.multicast) {
                    self.own
                        .advisories
                        .advise_of_address(self.store, from, &record, false, turn);
                }
                if before.is_none() {
                    report_address(self, &record, true, turn);
                }
            }
            Fact::AddressDeleted { record, from } => {
                report_address(self, &record, false, turn);
                self.own
                    .advisories
                    .advise_of_address(self.store, from, &record, true, turn);
            }
            Fact::QueueCreated { queue, from, .. } => {
                self.store_if_shared(queue.record.id, true, turn);
                self.notify_of_binding(&queue, true, turn);
                self.cluster
                    .announce_binding(self.store, &queue, BINDING_ADDED, turn);
                self.cluster.note_local_change(queue.record.id, false);
                self.own
                    .advisories
                    .advise_of_queue(self.store, from, &queue, false, turn);
            }
            Fact::QueueChanged(id) => {
                self.store_if_shared(id, false, turn);
                self.cluster.note_local_change(id, false);
                self.cluster
                    .announce_queue(self.store, id, BINDING_UPDATED, turn);
            }
            Fact::FilterChanged(id) => self.notify_of_filter(id, turn),
            Fact::QueueDeleted { queue, from } => {
                self.notify_of_binding(&queue, false, turn);
                self.own
                    .advisories
                    .advise_of_queue(self.store, from, &queue, true, turn);
                self.cluster.announce_removal(self.store, &queue, turn);
                self.cluster
                    .note_deleted_local_queue(self.store, &queue.record.name);
                self.cluster.end_drain(self.store, queue.record.id, turn);
                set_shared_mark(self.store, queue.record.id, None, turn);
                self.cluster.forget_member_of(queue.record.id);
            }
            Fact::ConsumerOpened(key, queue, subscriber) => {
                self.flow.note_new_consumer();
                self.cluster.cancel_drain(self.store, queue, turn);
                if let Some(subscriber) = subscriber {
                    self.publish_consumer(key, &subscriber, CONSUMER_CREATED, turn);
                }
                self.own.advisories.replay(self.store, queue, turn);
                self.own
                    .system_topics
                    .note_consumer(self.store, queue, turn.now.monotonic);
            }
            Fact::ConsumerClosed(key, subscriber) => {
                self.own
                    .advisories
                    .advise_of_closed_consumer(self.store, key, turn);
                if let Some(subscriber) = subscriber {
                    self.publish_consumer(key, &subscriber, CONSUMER_CLOSED, turn);
                }
            }
            Fact::Denied {
                user,
                permission,
                address,
            } => self.notify_of_denied(&user, permission, &address, turn),
        }
    }

    fn publish_consumer(
        &mut self,
        key: ConsumerKey,
        subscriber: &Subscriber,
        kind: &str,
        turn: &mut Turn<'_>,
    ) {
        let queue = subscriber.queue.record.id;
        self.cluster
            .note_local_change(queue, kind == CONSUMER_CLOSED);
        self.cluster
            .announce_consumer(self.store, subscriber, kind, turn);
        self.notify_of_consumer(key, subscriber, kind, turn);
    }
}
