// SPDX-License-Identifier: Apache-2.0
//! Puts copies of a message on store-and-forward queues: one for each member, with the ids of its queues there.

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{ConnectionId, QueueId};
use hind_model::message::properties::{
    FEDERATED_FROM, MOVED, REDISTRIBUTED_COUNT, ROUTED_ANYCAST, SCHEDULED_DELIVERY, SEND_ID,
};
use hind_model::message::{Message, Value};
use hind_model::ordered::OrderedSet;
use smallvec::SmallVec;

use super::members::ensure_queue;
use crate::clients::Clients;
use crate::clients::session::role::Role;
use crate::cluster::Cluster;
use crate::cluster::binding::{RemoteBinding, without_routes};
use crate::cluster::member::MemberId;
use crate::cluster::registry::RoutingKey;
use crate::routing::Router;
use crate::routing::origin::Origin;
use crate::routing::plan::Arrival;
use crate::store::Store;
use crate::store::commit::Change;
use crate::store::commit::placement::Placement;
use crate::store::received_sends::SendId;
use crate::turn::Turn;

/// The remote queues that were selected for a message.
#[derive(Debug, Default)]
pub(crate) struct Forwards {
    members: SmallVec<[(MemberId, RemoteIds); 1]>,
    /// A queue was left out, because its address is full on its node and has the policy `DROP`.
    pub has_dropped: bool,
}

/// The selected queues of one member.
#[derive(Debug, Default)]
struct RemoteIds {
    /// As they are sent: eight bytes each, big-endian.
    ids: SmallVec<[u8; 16]>,
    /// The value of [`ROUTED_ANYCAST`]; `None`: the member has not announced their routing types.
    has_anycast: Option<bool>,
    /// The message gets the header [`MOVED`].
    is_moved: bool,
    /// The value of [`REDISTRIBUTED_COUNT`] with which the message has arrived; 0: none.
    attempts: u32,
    send_id: Option<Box<SendId>>,
    /// The value of [`FEDERATED_FROM`].
    site: Option<Vec<u8>>,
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
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Keeps the headers of a moved message that only passes through this node.
    pub fn continue_move(&mut self, attempts: u32) {
        for (_, ids) in &mut self.members {
            (ids.is_moved, ids.attempts) = (true, attempts);
        }
    }

    pub fn contains(&self, binding: &RemoteBinding) -> bool {
        let mut members = self.members.iter().filter(|it| it.0 == binding.member);
        members.any(|(_, it)| {
            it.ids
                .as_chunks()
                .0
                .contains(&binding.announced.id.to_be_bytes())
        })
    }

    pub fn set_send_id(&mut self, id: SendId) {
        self.members
            .iter_mut()
            .for_each(|it| it.1.send_id = Some(Box::new(id)));
    }

    /// Removes those of these subscriptions that it has.
    pub fn remove<'a>(&mut self, bindings: impl Iterator<Item = &'a RemoteBinding>) {
        let gone =
            OrderedSet::from_iter(bindings.map(|it| (it.member, it.announced.id.to_be_bytes())));
        self.members.retain(|(member, remote)| {
            let kept = remote
                .ids
                .as_chunks()
                .0
                .iter()
                .filter(|it| !gone.contains(&(*member, **it)));
            remote.ids = kept.flatten().copied().collect();
            !remote.ids.is_empty()
        });
    }

    pub fn add(&mut self, binding: &RemoteBinding) {
        match self.members.iter_mut().find(|it| it.0 == binding.member) {
            Some((_, ids)) => ids.add(binding),
            None => self.members.push((binding.member, RemoteIds::of(binding))),
        }
    }
}

impl Cluster {
    /// Sets the positions of the round robins that a plan has advanced.
    pub(in crate::routing) fn advance_namesakes(&self, positions: &[(RoutingKey, usize)]) {
        for ((address, name), position) in positions {
            if let Some(namesakes) = self.bindings.namesakes(address, name) {
                namesakes.next.set(*position);
            }
        }
    }
}

/// Adds the copies for the members to a change. As in Artemis, a scheduled message waits on this node.
pub(crate) fn route_forwards(
    router: &mut Router<'_>,
    message: &Message,
    Arrival { from, origin, .. }: Arrival,
    forwards: Forwards,
    scheduled: u64,
    change: &mut Change<'_>,
    turn: &mut Turn<'_>,
) {
    let site = from
        .filter(|_| origin == Origin::Federation)
        .and_then(|it| router.clients.federated.header(it, message, turn.wall()));
    let is_carrier =
        site.is_some() && from.is_some_and(|it| router.clients.federated.takes_reach(it));
    for (member, mut ids) in forwards.members {
        // The header lets a member discard the message, in favour of a copy that this upstream will not send.
        let is_only_copy = is_carrier
            && router
                .cluster
                .members
                .get(&member)
                .is_some_and(|it| it.shares_federated(router.cluster, router.store.settings()));
        if !is_only_copy {
            ids.site.clone_from(&site);
        }
        let Some(copy) = route_copy(router, message, member, &ids, scheduled, turn) else {
            continue;
        };
        if let Some(from) = from {
            router.wait_for_pages(from, &copy.queues, turn);
        }
        if let Some(from) = from.filter(|_| router.store.mirrors().is_on()) {
            await_forwarded(router.store, router.clients, from, &copy, turn);
        }
        change.place(copy);
    }
}

impl Router<'_> {
    /// Plans the move of a waiting message to one local queue or remote binding; `None` if that is gone. The cluster has confirmed
    /// the message, so no filter, divert or policy applies.
    pub(crate) fn plan_move(
        &mut self,
        message: &Message,
        id: QueueId,
        turn: &mut Turn<'_>,
    ) -> Option<Placement> {
        self.plan_checked_move(message, None, id, turn)
    }

    /// The same, but another node discards the message if the queue has got a repetition of its send.
    pub(super) fn plan_checked_move(
        &mut self,
        message: &Message,
        send_id: Option<SendId>,
        id: QueueId,
        turn: &mut Turn<'_>,
    ) -> Option<Placement> {
        let scheduled = scheduled_time(message).filter(|at| *at > turn.wall().stamp());
        let scheduled = scheduled.unwrap_or(0);
        let Some(binding) = self.cluster.bindings.get(id) else {
            let copy = Message {
                properties: without_routes(&message.properties, 0).finish(),
                ..message.clone()
            };
            return Placement::moved(self.store, copy, id, scheduled, turn)
                .map(Placement::mirrored_as_moved);
        };
        let ids = RemoteIds {
            is_moved: true,
            send_id: send_id.map(Box::new),
            ..RemoteIds::of(binding)
        };
        route_copy(self, message, binding.member, &ids, scheduled, turn)
    }
}

/// The time of a message's scheduled delivery, ms since 1970.
pub(crate) fn scheduled_time(message: &Message) -> Option<u64> {
    u64::try_from(message.properties.get(SCHEDULED_DELIVERY)?.as_integer()?).ok()
}

fn route_copy(
    router: &mut Router<'_>,
    message: &Message,
    id: MemberId,
    remote: &RemoteIds,
    scheduled: u64,
    turn: &mut Turn<'_>,
) -> Option<Placement> {
    let member = router.cluster.members.get(&id)?;
    let extra = member.route_to.len() + remote.ids.len() + ROUTED_ANYCAST.len() + 12;
    let mut properties = without_routes(&message.properties, extra);
    properties.push(&member.route_to, Value::Bytes(&remote.ids));
    if let Some(has_anycast) = remote.has_anycast {
        properties.push(ROUTED_ANYCAST, Value::Boolean(has_anycast));
    }
    if let Some(id) = &remote.send_id {
        properties.push(SEND_ID, Value::Bytes(&id.bytes()));
    }
    if remote.is_moved {
        properties.push(MOVED, Value::Boolean(true));
    }
    if remote.attempts > 0 {
        properties.push(
            REDISTRIBUTED_COUNT,
            Value::Int(remote.attempts.cast_signed()),
        );
    }
    if let Some(site) = remote.site.as_ref().filter(|_| member.is_hind) {
        properties.push(FEDERATED_FROM, Value::Bytes(site));
    }
    // A subscription may move with its MQTT session, so it must have the message before that is due.
    let scheduled = if member.moves_sessions && remote.has_anycast == Some(false) {
        0
    } else {
        scheduled
    };
    let mut queue = member.queue;
    if router.store.queue(queue).is_none() {
        let name = member.queue_name.clone();
        queue = ensure_queue(router.store, &name, turn);
        router.cluster.members.get_mut(&id)?.queue = queue;
    }
    let copy = Message {
        properties: properties.finish(),
        ..message.clone()
    };
    Placement::moved(router.store, copy, queue, scheduled, turn)
}

/// Makes the producer of a durable message wait until another node has this copy, if a synchronous mirror takes its address.
fn await_forwarded(
    store: &mut Store,
    clients: &mut Clients,
    from: ConnectionId,
    copy: &Placement,
    turn: &Turn<'_>,
) {
    let (watch, address) = (store.mirrors(), split_fqqn(&copy.message.address).0);
    let is_sync = watch
        .sources
        .iter()
        .any(|it| it.is_sync && it.settings.selects(address));
    // Nodes could wait for each other in a ring, and the connection of a mirror could not attach its link again.
    let may_wait = clients.role(from) != Role::Node
        && watch.sources.iter().all(|it| it.connection != Some(from));

    if let Some(queue) = copy
        .queues
        .logged
        .first()
        .filter(|_| is_sync && may_wait && copy.scheduled <= turn.wall().stamp())
        && store
            .mirrors_mut()
            .in_transit
            .add((*queue, copy.message.id), from, turn.now.monotonic)
    {
        clients.begin_job(Some(from));
    }
}
