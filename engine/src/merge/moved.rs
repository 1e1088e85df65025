// SPDX-License-Identifier: Apache-2.0
//! Merges messages whose queues have moved to another node during the split: by a scale-down, or with an MQTT session.
//!
//! A message on a store-and-forward queue names its queues by the member's ids. The target has forgotten those if the member has
//! left, so the source sends its remote bindings before its messages.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::id::{QueueId, SettingId};
use hind_model::message::Message;
use hind_model::ordered::{OrderedMap, OrderedSet};

use super::Item;
use super::target::MergeTarget;
use crate::cluster::destination::{Destination, remote_ids};
use crate::cluster::notification::Announcement;
use crate::journal::record::{QueueRecord, Record, RemoteBindingRecord, RowKey, Table};
use crate::mqtt::roaming::unwrap_message;
use crate::mqtt_state::STAGING;
use crate::routing::Router;
use crate::routing::cluster::reroute::Rerouting;
use crate::settings::store_and_forward::is_store_and_forward;
use crate::state::State;
use crate::store::commit::Change;
use crate::turn::Turn;

/// The source's remote bindings, by the name of the member's store-and-forward queue and the member's id.
#[derive(Debug, Default)]
pub(super) struct SourceBindings {
    by_id: OrderedMap<(Arc<str>, u64), Announcement>,
    /// The names of those that no session has left.
    staying: OrderedSet<Arc<str>>,
}

impl SourceBindings {
    pub fn add(&mut self, record: &RemoteBindingRecord) {
        let key = (Arc::clone(&record.member), record.remote_id);
        self.staying
            .extend((record.precedence >= 0).then(|| Arc::clone(&record.routing_name)));
        self.by_id.insert(key, Announcement::stored(record));
    }

    /// `None` for the cluster's own traffic.
    fn destinations(&self, queue: &Arc<str>, message: &Message) -> Option<Vec<Destination>> {
        let ids = remote_ids(queue, message)?;
        let known = ids
            .iter()
            .filter_map(|id| self.by_id.get(&(Arc::clone(queue), *id)));
        Some(Destination::all(message, ids.len(), known))
    }
}

/// The items for the source's remote bindings, and for the marks of its shared subscriptions and stand-ins.
pub(super) fn binding_items(state: &State) -> impl Iterator<Item = Item> + '_ {
    let records = state.remote_bindings().iter().cloned();
    let tables = [Table::SubscriptionMarks, Table::StandIns].into_iter();
    let marks = tables.flat_map(|it| state.cluster_entries().of(it).after(0).cloned());
    records
        .map(Record::RemoteBinding)
        .chain(marks.map(Record::ClusterEntry))
        .map(Item::Record)
}

/// The items for the queues that the source has created and drained in the split. Messages of other nodes may still name them.
pub(super) fn drained_items(state: &State, highest_id: u64) -> impl Iterator<Item = Item> + '_ {
    let records = state.drained().after(SettingId(highest_id));
    let own = records.filter(move |it| it.queue.0 > highest_id);
    own.map(|it| Item::Record(Record::Drained(it.clone())))
}

impl MergeTarget {
    /// The source's queue that a message on this one belongs to. The move of a session is not merged, so nothing would empty its
    /// staging queues here.
    pub(super) fn source_queue(&self, id: QueueId) -> Option<&QueueRecord> {
        let queue = self.queues.get(&id)?;
        match queue.name.strip_prefix(STAGING).map(str::parse) {
            Some(Ok(subscription)) => self.queues.get(&QueueId(subscription)),
            _ => Some(queue),
        }
    }

    /// Whether a session has left this queue here, and neither broker sees it on another node. The session has then moved on to the
    /// source, which has merged it into its own.
    pub(super) fn has_returned(&self, router: &Router<'_>, queue: &QueueRecord) -> bool {
        let (state, cluster) = (router.store.state(), &*router.cluster);
        let has_left =
            state.drained().of(queue.id).is_some() || cluster.mqtt.retired.contains_key(&queue.id);
        let namesakes = self
            .addresses
            .get(&queue.address)
            .and_then(|it| cluster.bindings.namesakes(&it.name, &queue.name));
        let mut remote = namesakes.into_iter().flat_map(|it| cluster.bindings.of(it));
        has_left
            && !self.bindings.staying.contains(&queue.name)
            && !remote.any(|it| cluster.is_reachable(it) && it.announced.precedence >= 0)
    }

    /// Adds the copies that replace a message on this queue of the source; `None` unless its destinations have moved.
    pub(super) fn follow_move(
        &self,
        router: &mut Router<'_>,
        id: QueueId,
        message: &Message,
        change: &mut Change<'_>,
        turn: &mut Turn<'_>,
    ) -> Option<()> {
        let queue = self.source_queue(id).filter(|_| !self.parks)?;
        let is_deleted = !self.is_new(queue.id.0)
            && router.store.queue(queue.id).is_none()
            && router.store.queues().named(&queue.name).is_none();
        if is_store_and_forward(router.store.settings(), &queue.name) {
            return self.follow_member(router, queue, is_deleted, message, change, turn);
        }
        if !is_deleted || queue.routing != RoutingType::Multicast {
            return None;
        }
        let address = &self.addresses.get(&queue.address)?.name;
        let binding = router.cluster.remote_queue(address, &queue.name)?;
        change.place(router.plan_move(message, binding, turn)?);
        Some(())
    }

    /// A member whose queue was deleted here has left. One that the source met during the split may only be out of reach, so its
    /// message goes elsewhere only if all its queues exist there.
    fn follow_member(
        &self,
        router: &mut Router<'_>,
        queue: &QueueRecord,
        has_left: bool,
        message: &Message,
        change: &mut Change<'_>,
        turn: &mut Turn<'_>,
    ) -> Option<()> {
        let mut members = router.cluster.members.values();
        // A member that has scaled down stays until its queue is empty, and this broker may not know the queues that the message names.
        let has_left = match members.find(|it| it.queue_name == queue.name) {
            Some(member) => {
                let departure = RowKey::ScaleDown(&member.node_id);
                (router.store.cluster_entries().row(departure)).map(|_| true)?
            }
            None => has_left,
        };
        let unwrapped = unwrap_message(message);
        let (message, destinations) = match &unwrapped {
            Some((message, destination)) => (message, vec![destination.clone()]),
            None => (message, self.bindings.destinations(&queue.name, message)?),
        };
        let state = router.store.state();
        let exists = |it| router.cluster.substitute(state, it, message).is_some();
        let has_moved = has_left || !destinations.is_empty() && destinations.iter().all(exists);
        has_moved.then(|| {
            Rerouting::default().place_copies(router, message, &destinations, change, turn)
        })
    }
}
