// SPDX-License-Identifier: Apache-2.0
//! Keeps remote bindings in the journal, so that a node which has just started routes to them before it hears from their
//! members.

use hind_model::address::routing_type::RoutingType;
use hind_model::id::QueueId;
use hind_model::message::{Properties, Value};
use hind_model::selector::Selector;

use crate::cluster::binding::{RemoteBinding, RemoteConsumers};
use crate::cluster::notification::{Announcement, Lifetime};
use crate::routing::Router;
use crate::state::remote_bindings::StoredBindings;
use crate::turn::Turn;

/// The property with the name of the member's store-and-forward queue.
const MEMBER: &str = "member";
/// The [work](crate::work) of building and encoding a binding's record.
const RECORD: u64 = 12;

/// Whether a message could be lost if the binding were unknown after a restart: it may be a durable subscription, or
/// messages from a third node may name it. An anycast message of a local producer stays on this node instead, unless
/// a grouping handler has assigned its group to that queue.
fn must_be_stored(router: &Router, announced: &Announcement) -> bool {
    let mut connections = router.cx.settings.cluster.connections.iter();
    announced.lifetime.is_none_or(|it| it == Lifetime::Durable)
        && (announced.routing != Some(RoutingType::Anycast)
            || router.cx.settings.cluster.grouping.is_some()
            || connections.any(|it| it.max_hops > 1))
}

/// Brings the journal up to date with a binding that was added, changed or removed. With `again`, an unchanged record is
/// written, too.
pub(super) fn store_binding(router: &mut Router, id: QueueId, again: bool, turn: &mut Turn<'_>) {
    let binding = router.cluster.bindings.get(id);
    let binding = binding.filter(|it| must_be_stored(router, &it.announced));
    let wanted = binding.and_then(|binding| {
        let mut properties = binding.announced.binding_properties();
        let member = router.cluster.member_of(binding)?;
        properties.push(MEMBER, Value::Text(&member.queue_name));
        Some(properties.finish())
    });
    let stored = router.cx.state.remote_bindings.get(id.0);
    if wanted.as_ref() != stored || again && stored.is_some() {
        router.cx.spend(RECORD);
        let record = StoredBindings::record_of(id.0, wanted.unwrap_or_default());
        router.cx.commit(None, &[record], true, turn);
    }
}

/// After recovery: restores the stored bindings of the members, and removes the others from the journal.
pub(super) fn restore_bindings(router: &mut Router, turn: &mut Turn<'_>) {
    let stored = router.cx.state.remote_bindings.iter();
    let stored = stored.map(|(id, properties)| (QueueId(id), properties.clone()));
    for (id, properties) in Vec::from_iter(stored) {
        if restore_binding(router, id, &properties).is_none() {
            store_binding(router, id, false, turn);
        }
    }
}

fn restore_binding(router: &mut Router, id: QueueId, properties: &Properties) -> Option<()> {
    let (announced, queue_name) = (Announcement::read(properties)?, properties.text(MEMBER)?);
    let mut members = router.cluster.members.iter_mut();
    let (member_id, member) = members.find(|(_, it)| *it.queue_name == *queue_name)?;
    let connections = &router.cx.settings.cluster.connections;
    let bindings = &mut router.cluster.bindings;
    if announced.distance >= connections.get(member.connection)?.max_hops
        || bindings.find(*member_id, &announced.cluster_name).is_some()
    {
        return None;
    }
    bindings.insert(Box::new(RemoteBinding {
        id,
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
