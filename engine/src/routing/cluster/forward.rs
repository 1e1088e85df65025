// SPDX-License-Identifier: Apache-2.0
//! Puts copies of a message on store-and-forward queues: one for each member, with the ids of its queues there.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::id::{MessageId, QueueId};
use hind_model::message::properties::ROUTED_ANYCAST;
use hind_model::message::{Message, Value};
use smallvec::SmallVec;

use super::balance::Sent;
use super::members::ensure_queue;
use crate::cluster::Cluster;
use crate::cluster::binding::{RemoteBinding, without_routes};
use crate::cluster::member::MemberId;
use crate::context::Context;
use crate::routed::{Chosen, Routed};
use crate::routing::Router;
use crate::routing::named::reaches;
use crate::settings::ClusteredSettings;
use crate::turn::Turn;

/// The remote queues that were selected for a message.
#[derive(Debug, Default)]
pub(crate) struct Forwards(SmallVec<[(MemberId, RemoteIds); 1]>);

/// The selected queues of one member.
#[derive(Debug, Default)]
struct RemoteIds {
    /// As they are sent: eight bytes each, big-endian.
    ids: SmallVec<[u8; 16]>,
    /// The value of [`ROUTED_ANYCAST`]; `None`: the member has not announced their routing types.
    has_anycast: Option<bool>,
}

impl RemoteIds {
    fn add(&mut self, binding: &RemoteBinding) {
        let announced = &binding.announced;
        self.ids.extend_from_slice(&announced.id.to_be_bytes());
        let is_anycast = |routing| routing == RoutingType::Anycast && !announced.is_temporary();
        self.has_anycast = self.has_anycast.max(announced.routing.map(is_anycast));
    }

    fn of(binding: &RemoteBinding) -> Self {
        let mut one = Self::default();
        one.add(binding);
        one
    }
}

impl Forwards {
    pub fn add(&mut self, binding: &RemoteBinding) {
        match self.0.iter_mut().find(|it| it.0 == binding.member) {
            Some((_, ids)) => ids.add(binding),
            None => self.0.push((binding.member, RemoteIds::of(binding))),
        }
    }
}

impl Cluster {
    /// The remote bindings among the ids that a member has named in a message, which then takes a further hop.
    pub(crate) fn named_forwards(
        &self,
        settings: &ClusteredSettings,
        message: &Message,
        named: &[QueueId],
    ) -> Forwards {
        let mut forwards = Forwards::default();
        for binding in named.iter().filter_map(|id| self.bindings.get(*id)) {
            if reaches(settings, message, &binding.announced.address) {
                forwards.add(binding);
            }
        }
        forwards
    }
}

/// Appends the copies for the members to `copies`. As in Artemis, a scheduled message waits on this node.
pub(crate) fn route_forwards(
    router: &mut Router<'_>,
    Sent { message, from, .. }: Sent<'_>,
    forwards: Forwards,
    scheduled: u64,
    copies: &mut Vec<Routed>,
    turn: &mut Turn<'_>,
) {
    for (member, ids) in forwards.0 {
        let Some(copy) = route_copy(router, message, member, &ids, scheduled, turn) else {
            continue;
        };
        if let Some((from, paged)) = from.zip(copy.paged.first()) {
            router
                .pages
                .wait_for_pages(router.cx, from, paged.address, turn);
        }
        copies.push(copy);
    }
}

/// Routes a copy of a message to one remote binding; `None` if the binding or its member is gone. The caller commits its
/// records, and then calls [`Routed::enqueue`].
pub(crate) fn route_to_binding(
    router: &mut Router<'_>,
    message: &Message,
    binding: QueueId,
    turn: &mut Turn<'_>,
) -> Option<Routed> {
    let binding = router.cluster.bindings.get(binding)?;
    let (member, id) = (binding.member, RemoteIds::of(binding));
    route_copy(router, message, member, &id, 0, turn)
}

fn route_copy(
    router: &mut Router<'_>,
    message: &Message,
    id: MemberId,
    remote: &RemoteIds,
    scheduled: u64,
    turn: &mut Turn<'_>,
) -> Option<Routed> {
    let member = router.cluster.members.get(&id)?;
    let extra = member.route_to.len() + remote.ids.len() + ROUTED_ANYCAST.len() + 12;
    let mut properties = without_routes(&message.properties, extra);
    properties.push(&member.route_to, Value::Bytes(&remote.ids));
    if let Some(has_anycast) = remote.has_anycast {
        properties.push(ROUTED_ANYCAST, Value::Boolean(has_anycast));
    }
    let mut queue = member.queue;
    if router.cx.state.queues.get(queue).is_none() {
        let name = member.queue_name.clone();
        queue = ensure_queue(router, &name, turn);
        router.cluster.members.get_mut(&id)?.queue = queue;
    }
    let copy = Message {
        id: MessageId(router.cx.new_id(turn)),
        properties: properties.finish(),
        ..message.clone()
    };
    route_to_store_and_forward(router.cx, copy, queue, scheduled, turn)
}

/// Routes a copy that has its id and its headers.
pub(super) fn route_to_store_and_forward(
    cx: &mut Context,
    copy: Message,
    queue: QueueId,
    scheduled: u64,
    turn: &mut Turn<'_>,
) -> Option<Routed> {
    let mut chosen = Chosen::default();
    chosen.add(cx.state.queues.get(queue)?, &copy);
    Some(Routed {
        paged: chosen.take_paged(cx, turn),
        message: Arc::new(copy),
        logged: chosen.logged,
        volatile: chosen.volatile,
        scheduled,
        duplicate: None,
        diverted: Vec::new(),
    })
}
