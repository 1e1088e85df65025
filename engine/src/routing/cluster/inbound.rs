// SPDX-License-Identifier: Apache-2.0
//! Applies a member's notifications to the remote bindings, and passes the changes on to third nodes.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::QueueId;
use hind_model::message::{Properties, Value};
use hind_model::selector::Selector;

use super::pass_on::{pass_on, pass_on_path_change};
use super::remote_address::binding_vanished;
use crate::cluster::Cluster;
use crate::cluster::binding::{RemoteBinding, RemoteConsumers};
use crate::cluster::client_ids::SESSION_CREATED;
use crate::cluster::grouping_handler::{PROPOSAL, PROPOSAL_RESPONSE, Proposal, UNPROPOSAL};
use crate::cluster::member::MemberId;
use crate::cluster::notification::{
    ADDRESS, Announcement, BINDING_ADDED, BINDING_REMOVED, BINDING_UPDATED, CLUSTER_NAME,
    CONSUMER_CLOSED, CONSUMER_CREATED, FILTER, LATEST_CLAIM, RESET, RESET_COMPLETE, TYPE,
};
use crate::cluster::outbound::is_announced;
use crate::cluster::split::mark_missed;
use crate::notice::Notice;
use crate::queue::Queue;
use crate::routing::Router;
use crate::store::facts::Fact;
use crate::turn::Turn;

/// The [work](crate::work) of reading a notification and of adding or removing its binding, which is in three indexes.
const CHANGE: u64 = 24;

impl Router<'_> {
    /// Applies a notification from a member of the cluster connection with this index.
    pub(crate) fn remote_notification(
        &mut self,
        connection: usize,
        node_id: &str,
        properties: &Properties,
        turn: &mut Turn<'_>,
    ) {
        self.store.spend(CHANGE);
        let id = self.cluster.find_member(connection, node_id);
        let Some((id, member)) = id.and_then(|id| Some((id, self.cluster.members.get_mut(&id)?)))
        else {
            return;
        };
        match properties.text(TYPE) {
            Some(kind) if member.is_listening => apply(self, id, kind, properties, turn),
            None if properties.get(RESET).is_some() => {
                member.begin_list(properties);
                if let Some(Value::Long(time @ 1..)) = properties.get(LATEST_CLAIM) {
                    self.cluster.mqtt.note_claim(time.cast_unsigned());
                }
            }
            None if member.is_listening && properties.get(RESET_COMPLETE).is_some() => {
                member.end_list(properties);
                if member.confirmed < member.bindings {
                    self.cluster.begin_review(false);
                }
                self.cluster.review_join();
            }
            _ => {}
        }
    }
}

fn apply(
    router: &mut Router<'_>,
    member: MemberId,
    kind: &str,
    properties: &Properties,
    turn: &mut Turn<'_>,
) {
    let name = properties.text(CLUSTER_NAME);
    let known = name.and_then(|name| router.cluster.bindings.find(member, name));
    let filter = properties.text(FILTER).unwrap_or_default();
    let known = known.map(|it| it.id);
    if let Some(id) = known {
        router.cluster.note_remote_change(router.store, id);
    }
    match (kind, known) {
        (PROPOSAL | PROPOSAL_RESPONSE | UNPROPOSAL, _) => {
            if let Some(proposal) = Proposal::read(kind, properties) {
                router.cluster.handle_proposal(
                    router.store,
                    router.clients,
                    member,
                    proposal,
                    turn,
                );
            }
        }
        (SESSION_CREATED, _) => {
            router
                .cluster
                .handle_session(router.store, router.clients, member, properties, turn)
        }
        (BINDING_ADDED, known) => {
            if let Some(announced) = Announcement::read(properties) {
                binding_added(router, member, known, announced, turn);
            }
        }
        (BINDING_UPDATED, Some(id)) => {
            // Artemis states only the filter.
            let announced = Announcement::read(properties).or_else(|| {
                let before = router.cluster.bindings.get(id)?.announced.clone();
                let filter = filter.into();
                Some(Announcement { filter, ..before })
            });
            if let Some(announced) = announced {
                update_binding(router, id, announced, turn);
            }
        }
        (BINDING_REMOVED, Some(id)) => remove_binding(router, id, turn),
        (CONSUMER_CREATED, Some(id)) => {
            let is_qualified = properties
                .text(ADDRESS)
                .is_some_and(|it| split_fqqn(it).1.is_some());
            add_consumer(router, id, filter, is_qualified, turn);
        }
        (CONSUMER_CLOSED, Some(id)) => remove_consumer(router, id, filter, turn),
        _ => {}
    }
}

/// Adds a binding, or confirms or replaces the one that the member has announced under the same cluster name.
fn binding_added(
    router: &mut Router<'_>,
    member: MemberId,
    known: Option<QueueId>,
    announced: Announcement,
    turn: &mut Turn<'_>,
) {
    // With `max-hops` above 1, this node's own queues come back.
    let node_id = &**router.store.node_id();
    let is_own = !node_id.is_empty() && announced.cluster_name.ends_with(node_id);
    if is_own || !is_announced(router.store.settings(), &announced.address) {
        return;
    }
    let known = known.and_then(|id| router.cluster.bindings.get(id));
    match known.map(|it| (it.id, it.announced.distance == announced.distance)) {
        // The id stays, because third nodes may hold messages that name it.
        Some((id, true)) => {
            confirm_binding(router, id, turn);
            update_binding(router, id, announced, turn);
        }
        // A new distance needs a new id: the distance falls with each id that a message follows, so it cannot loop.
        Some((id, false)) => {
            add_binding(router, member, announced, turn);
            remove_binding(router, id, turn);
        }
        None => add_binding(router, member, announced, turn),
    }
}

fn add_binding(
    router: &mut Router<'_>,
    member: MemberId,
    announced: Announcement,
    turn: &mut Turn<'_>,
) {
    if router.cluster.bindings.weight() >= router.store.settings().limits.binding_bytes {
        let why = "the queues of other nodes have reached their memory limit".to_owned();
        return router.cluster.note_ignored(member, &announced, why, turn);
    }
    let filter = match Selector::parse(&announced.filter) {
        Ok(filter) => filter,
        Err(error) => {
            return router
                .cluster
                .note_ignored(member, &announced, error.to_string(), turn);
        }
    };
    let id = QueueId(router.store.new_id(turn));
    let Some(of) = router.cluster.members.get_mut(&member) else {
        return;
    };
    of.bindings += 1;
    of.confirmed += 1;
    let is_subscription = announced.routing != Some(RoutingType::Anycast)
        && (announced.is_shared || !announced.is_volatile());
    if is_subscription && of.complete == 0 && router.cluster.split.is_joining() {
        mark_missed(router.store, &announced.routing_name, turn);
    }
    // A pair stores a shared subscription only once it knows of a cluster.
    let local = router.store.queues().named(&announced.routing_name);
    if let Some(queue) = local
        .filter(|it| it.is_temporary() && !it.is_stored())
        .map(Queue::id)
    {
        router.store.note(Fact::QueueChanged(queue));
    }
    let name = announced.cluster_name.clone();
    let bindings = &mut router.cluster.bindings;
    let former = bindings.nearest(&name).map(RemoteBinding::passed_on);
    bindings.insert(Box::new(RemoteBinding {
        id,
        member,
        announced,
        filter,
        consumers: RemoteConsumers::default(),
        generation: of.generation,
    }));
    router.cluster.store_binding(router.store, id, false, turn);
    router.cluster.upstreams.note_binding(id);
    router.cluster.note_namesake(router.store, id);
    pass_on_path_change(router, &name, former, turn);
    router
        .cluster
        .binding_appeared(&mut router.own.advisories, id, turn);
}

/// Moves a binding to its member's current generation, whose list names its consumers anew.
fn confirm_binding(router: &mut Router<'_>, id: QueueId, turn: &mut Turn<'_>) {
    let Some(binding) = router.cluster.bindings.get_mut(id) else {
        return;
    };
    if let Some(member) = router.cluster.members.get_mut(&binding.member)
        && binding.generation != member.generation
    {
        binding.generation = member.generation;
        member.confirmed += 1;
    }
    clear_consumers(router, id, turn);
}

fn clear_consumers(router: &mut Router<'_>, id: QueueId, turn: &mut Turn<'_>) {
    let Some(binding) = router.cluster.bindings.get_mut(id) else {
        return;
    };
    for selector in std::mem::take(&mut binding.consumers).selectors() {
        pass_on(router, id, CONSUMER_CLOSED, Some((&selector, false)), turn);
    }
}

/// Replaces what is known of a binding, except its distance and its consumers.
fn update_binding(router: &mut Router<'_>, id: QueueId, new: Announcement, turn: &mut Turn<'_>) {
    let Some(binding) = router.cluster.bindings.get(id) else {
        return;
    };
    let (member, distance) = (binding.member, binding.announced.distance);
    let announced = Announcement { distance, ..new };
    if announced == binding.announced {
        return;
    }
    let filter = match Selector::parse(&announced.filter) {
        Ok(filter) => filter,
        Err(error) => {
            router
                .cluster
                .note_ignored(member, &announced, error.to_string(), turn);
            return remove_binding(router, id, turn);
        }
    };
    let Some(mut binding) = router.cluster.bindings.remove(id) else {
        return;
    };
    let former = std::mem::replace(&mut binding.announced, announced);
    binding.filter = filter;
    let has_moved = former.address != binding.announced.address;
    router.cluster.bindings.insert(binding);
    router.cluster.store_binding(router.store, id, false, turn);
    router.cluster.upstreams.note_binding(id);
    if has_moved {
        // Artemis takes only the filter from an update.
        pass_on(router, id, BINDING_REMOVED, None, turn);
        pass_on(router, id, BINDING_ADDED, None, turn);
        binding_vanished(router, &former, turn);
        router
            .cluster
            .binding_appeared(&mut router.own.advisories, id, turn);
    } else {
        pass_on(router, id, BINDING_UPDATED, None, turn);
    }
}

fn remove_binding(router: &mut Router<'_>, id: QueueId, turn: &mut Turn<'_>) {
    router.cluster.note_remote_change(router.store, id);
    let bindings = &mut router.cluster.bindings;
    let name = bindings.get(id).map(|it| &it.announced.cluster_name);
    let former = name.and_then(|name| bindings.nearest(name));
    let former = former.map(RemoteBinding::passed_on);
    let Some(binding) = bindings.remove(id) else {
        return;
    };
    let announced = &binding.announced;
    let has_namesake = (router.cluster).has_namesake(router.store, announced, |_| true);
    if let Some(member) = router.cluster.members.get_mut(&binding.member) {
        member.bindings -= 1;
        member.note_removal(
            announced,
            has_namesake,
            router.store.message_count(member.queue) > 0,
        );
        member.confirmed -= usize::from(binding.generation == member.generation);
    }
    router.cluster.store_binding(router.store, id, false, turn);
    router.cluster.upstreams.note_binding(id);
    pass_on_path_change(router, &binding.announced.cluster_name, former, turn);
    binding_vanished(router, &binding.announced, turn);
    let name = &binding.announced.cluster_name;
    if router.cluster.bindings.nearest(name).is_none() {
        router.cluster.note_deleted_queue(name);
    }
}

fn add_consumer(
    router: &mut Router<'_>,
    id: QueueId,
    selector: &str,
    is_qualified: bool,
    turn: &mut Turn<'_>,
) {
    if let Some(binding) = router.cluster.bindings.get_mut(id) {
        let selector = binding.consumers.add(selector);
        pass_on(
            router,
            id,
            CONSUMER_CREATED,
            Some((selector, is_qualified)),
            turn,
        );
    }
}

fn remove_consumer(router: &mut Router<'_>, id: QueueId, selector: &str, turn: &mut Turn<'_>) {
    let binding = router.cluster.bindings.get_mut(id);
    if let Some(selector) = binding.and_then(|it| it.consumers.remove(selector)) {
        pass_on(router, id, CONSUMER_CLOSED, Some((selector, false)), turn);
    }
}

impl Cluster {
    /// Logs the first binding of a member's list that cannot be used.
    fn note_ignored(
        &mut self,
        member: MemberId,
        announced: &Announcement,
        why: String,
        turn: &mut Turn<'_>,
    ) {
        if let Some(member) = self.members.get_mut(&member)
            && !std::mem::replace(&mut member.has_ignored, true)
        {
            turn.notices.push(Notice::RemoteQueueIgnored {
                node_id: member.node_id.clone(),
                queue: Arc::from(announced.queue_name()),
                why,
            });
        }
    }
}

/// Continues the review until it or the work budget ends: removes the bindings of members that have left, and those that
/// their member no longer has. It also withdraws the consumers of members whose link is down.
pub(crate) fn continue_review(router: &mut Router<'_>, turn: &mut Turn<'_>) {
    while let Some(review) = &mut router.cluster.review
        && !router.store.is_exhausted()
    {
        router.store.spend(1);
        let Some(binding) = router.cluster.bindings.next_after(review.after) else {
            router.cluster.review = None;
            return;
        };
        let (id, stores_again) = (binding.id, review.stores_again);
        review.after = id;
        let member = router.cluster.members.get(&binding.member);
        if member.is_none_or(|it| it.has_dropped(&binding.announced, binding.generation)) {
            router.store.spend(CHANGE);
            remove_binding(router, id, turn);
            continue;
        }
        if member.is_some_and(|it| !it.is_listening) {
            clear_consumers(router, id, turn);
        }
        if stores_again {
            router.cluster.store_binding(router.store, id, true, turn);
        }
    }
}
