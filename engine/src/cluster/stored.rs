// SPDX-License-Identifier: Apache-2.0
//! Keeps remote bindings in the journal, so that a node which has just started routes to them before it hears from their
//! members.

use hind_model::address::routing_type::RoutingType;
use hind_model::id::QueueId;
use hind_model::selector::Selector;

use super::Cluster;
use super::binding::{RemoteBinding, RemoteConsumers};
use super::notification::{Announcement, Lifetime};
use super::shared::{has_shared_mark, set_shared_mark};
use crate::journal::Level;
use crate::journal::record::{Record, RemoteBindingRecord};
use crate::settings::ClusteredSettings;
use crate::store::Store;
use crate::turn::Turn;

/// The [work](crate::work) of building and encoding a binding's record.
const RECORD: u64 = 12;

/// Whether a message could be lost if the binding were unknown after a restart: it may be a durable subscription, or
/// messages from a third node may name it. An anycast message of a local producer stays on this node instead, unless
/// a grouping handler has assigned its group to that queue.
fn must_be_stored(settings: &ClusteredSettings, announced: &Announcement) -> bool {
    let mut connections = settings.cluster.connections.iter();
    announced.lifetime.is_none_or(|it| it == Lifetime::Durable)
        && (announced.routing != Some(RoutingType::Anycast)
            || settings.cluster.grouping.is_some()
            || connections.any(|it| it.max_hops > 1))
}

impl Announcement {
    /// What the member had announced of a stored binding.
    pub fn stored(record: &RemoteBindingRecord) -> Self {
        Self {
            address: record.address.clone(),
            cluster_name: record.cluster_name.clone(),
            routing_name: record.routing_name.clone(),
            filter: record.filter.clone(),
            id: record.remote_id,
            distance: record.distance,
            routing: record.routing,
            lifetime: record.is_durable.then_some(Lifetime::Durable),
            is_dropping: false,
            is_from_mirror: false,
            is_shared: false,
            precedence: record.precedence,
        }
    }
}

impl Cluster {
    /// Brings the journal up to date with a binding that was added, changed or removed. With `again`, an unchanged record is
    /// written, too.
    pub(crate) fn store_binding(
        &self,
        store: &mut Store,
        id: QueueId,
        again: bool,
        turn: &mut Turn<'_>,
    ) {
        let binding = self.bindings.get(id);
        let binding = binding.filter(|it| {
            must_be_stored(store.settings(), &it.announced)
                || it.announced.is_shared && turn.storage.allows(Level::FIFTH)
        });
        let is_shared = binding.is_some_and(|it| it.announced.is_shared);
        set_shared_mark(store, id, is_shared.then_some(false), turn);
        let wanted = binding.and_then(|binding| {
            let (member, announced) = (self.member_of(binding)?, binding.announced.clone());
            Some(RemoteBindingRecord {
                id,
                remote_id: announced.id,
                distance: announced.distance,
                routing: announced.routing,
                is_durable: announced.lifetime == Some(Lifetime::Durable),
                member: member.queue_name.clone(),
                address: announced.address,
                cluster_name: announced.cluster_name,
                routing_name: announced.routing_name,
                filter: announced.filter,
                // Level 2 has no field for it.
                precedence: match turn.storage.allows(Level::THIRD) {
                    true => announced.precedence,
                    false => 0,
                },
            })
        });
        let stored = store.state().remote_bindings().get(id);
        if wanted.as_ref() != stored || again && stored.is_some() {
            store.spend(RECORD);
            let record = wanted.map_or(Record::RemoteBindingRemoved(id), Record::RemoteBinding);
            store.write(None, &[record], true, turn);
        }
    }

    /// After recovery: restores the stored bindings of the members, and removes the others from the journal.
    pub(crate) fn restore_bindings(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        for record in Vec::from_iter(store.state().remote_bindings().iter().cloned()) {
            let id = record.id;
            if self.restore_binding(store, &record).is_none() {
                self.store_binding(store, id, false, turn);
            }
        }
    }

    /// Takes a binding that only the other broker of a split brain has learnt, if its member is down. The merged messages for that
    /// member name the binding, and `forgetNode` must find their queue.
    pub(crate) fn adopt_binding(
        &mut self,
        store: &mut Store,
        other: &RemoteBindingRecord,
        turn: &mut Turn<'_>,
    ) {
        let mut members = self.members.values();
        if members.any(|it| it.queue_name == other.member && !it.is_connected && !it.is_forgotten) {
            let id = QueueId(store.new_id(turn));
            if self
                .restore_binding(
                    store,
                    &RemoteBindingRecord {
                        id,
                        ..other.clone()
                    },
                )
                .is_some()
            {
                self.store_binding(store, id, false, turn);
            }
        }
    }

    fn restore_binding(&mut self, store: &Store, record: &RemoteBindingRecord) -> Option<()> {
        let mut announced = Announcement::stored(record);
        if has_shared_mark(store, record.id) {
            (announced.is_shared, announced.lifetime) = (true, Some(Lifetime::NonDurable));
        }
        let mut members = self.members.iter_mut();
        let (member_id, member) = members.find(|(_, it)| it.queue_name == record.member)?;
        let connections = &store.settings().cluster.connections;
        let bindings = &mut self.bindings;
        if announced.distance >= connections.get(member.connection)?.max_hops
            || bindings.find(*member_id, &announced.cluster_name).is_some()
        {
            return None;
        }
        bindings.insert(Box::new(RemoteBinding {
            id: record.id,
            member: *member_id,
            filter: Selector::parse(&announced.filter).ok()?,
            announced,
            consumers: RemoteConsumers::default(),
            generation: member.generation,
        }));
        member.bindings += 1;
        member.confirmed += 1;
        Some(())
    }
}
