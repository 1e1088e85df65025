// SPDX-License-Identifier: Apache-2.0
//! The queues of a message whose group the [grouping handler](crate::cluster::grouping_handler) assigns.

use std::borrow::Cow;
use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::id::QueueId;
use hind_model::message::Message;
use hind_model::ordered::OrderedMap;
use hind_model::time::Instant;
use smallvec::SmallVec;

use super::balance::{Candidate, Positions};
use super::choose::takes;
use super::{Planner, Sent};
use crate::cluster::Cluster;
use crate::cluster::notification::Lifetime;
use crate::cluster::outbound::{cluster_name, is_announced, routing_name};
use crate::queue::Queue;
use crate::queue::group::group_of;
use crate::routing::cluster::forward::Forwards;
use crate::settings::ClusteredSettings;
use crate::store::Store;
use crate::store::chosen::Chosen;

/// The queue that gets a message under one routing name.
#[derive(Debug)]
pub(crate) struct Assignment {
    /// A local queue or a remote binding; the two share a sequence of ids.
    queue: QueueId,
    /// The local queues of that routing name.
    local: SmallVec<[QueueId; 2]>,
    pub key: Arc<str>,
    pub status: Status,
}

#[derive(Debug)]
pub(crate) enum Status {
    /// The group is assigned to the chosen queue, or a proposal for that is under way.
    Assigned,
    /// The group has no queue; with the cluster name of the chosen one.
    Unassigned(Arc<str>),
    /// The same, because its queue no longer exists.
    Orphaned(Arc<str>),
    /// The group's queue is on a node that may not have announced it yet; with the cluster name of the chosen one.
    Unannounced(Arc<str>),
    /// The message does not follow its group: the group's queue does not accept it, or the chosen one has no counterpart.
    Exempt,
}

/// Whether the grouping handler decides on the queues of a message.
#[inline]
pub(crate) fn is_grouped(settings: &ClusteredSettings, message: &Message) -> bool {
    settings.cluster.grouping.is_some()
        && group_of(message).is_some()
        && is_announced(settings, &message.address)
}

impl Planner<'_> {
    /// Replaces the local queues in `chosen` by those of the message's group, and adds the remote ones.
    ///
    /// A `REMOTE` handler follows its own proposal if the decision is missing, as for a dead letter, which cannot wait.
    pub(super) fn follow_group(
        &mut self,
        sent: Sent<'_>,
        chosen: &mut Chosen,
        nodes: &mut Forwards,
    ) {
        let choices = self.choose_for_group(sent);
        let mut replaced = Vec::from_iter(choices.iter().flat_map(|it| it.local.iter().copied()));
        replaced.sort_unstable();
        chosen.remove(&replaced, self.view.store.queues());
        for choice in &choices {
            if let Some(queue) = self.view.queue(choice.queue) {
                chosen.add(queue, sent.message);
            } else if let Some(binding) = self.view.cluster.bindings.get(choice.queue) {
                nodes.add(binding);
            }
        }
        self.advances.groups.extend(choices);
    }

    /// Chooses a queue for each routing name.
    fn choose_for_group(&mut self, sent: Sent<'_>) -> Vec<Assignment> {
        let (view, earlier, now) = (&self.view, &self.advances.groups[..], self.now.monotonic);
        let (cluster, mut positions) = (view.cluster, Positions::new(&mut self.advances.namesakes));
        let reach = match &sent.target.queue {
            Some(queue) => Cow::Borrowed(std::slice::from_ref(queue)),
            None => view.matching_queues(sent.target.address),
        };
        let (group, mut choices) = (group_of(sent.message).unwrap_or_default(), Vec::new());
        let key = |routing_name: &str| Arc::from([&*group, ".", routing_name].concat());
        view.visit_candidates(sent, |all| {
            let pick = || all.pick(cluster, sent, &mut positions);
            choices.extend(cluster.choose_among(
                view.store,
                key(&all.key.1),
                &all.queues,
                earlier,
                now,
                pick,
            ));
        });
        let mut covered = Vec::from_iter(choices.iter().flat_map(|it| it.local.iter().copied()));
        covered.sort_unstable();
        // A queue without a counterpart needs a decision too, because it may get one while the group lasts.
        let mut alone: OrderedMap<(&str, bool), SmallVec<[Candidate<'_>; 1]>> = OrderedMap::new();
        for queue in reach.iter().filter_map(|id| view.queue(*id)) {
            if may_be_shared(queue)
                && covered.binary_search(&queue.id()).is_err()
                && sent.fits(view, queue)
                && takes(view.clients, queue, sent.message, sent.routing, sent.from)
            {
                let is_anycast = queue.routing() == RoutingType::Anycast;
                let queues = alone.entry((routing_name(queue), is_anycast)).or_default();
                queues.push(Candidate::Local(queue));
            }
        }
        for ((name, _), queues) in alone {
            let is_consumed = |it: &&Candidate<'_>| match it {
                Candidate::Local(queue) => !queue.consumers().is_empty(),
                Candidate::Remote(_) => false,
            };
            let first = cluster.grouping.assignments.count() % queues.len();
            let in_turn = queues[first..].iter().chain(&queues[..first]);
            let pick = || {
                in_turn
                    .clone()
                    .find(is_consumed)
                    .or(queues.get(first))
                    .copied()
            };
            choices.extend(cluster.choose_among(
                view.store,
                key(name),
                &queues,
                earlier,
                now,
                pick,
            ));
        }
        self.advances.work += reach.len() + 4 * choices.len();
        choices
    }
}

impl Cluster {
    /// The choice among the queues of one routing name. `pick` is called unless the group has one of them.
    fn choose_among<'a>(
        &'a self,
        store: &'a Store,
        key: Arc<str>,
        candidates: &[Candidate<'a>],
        earlier: &[Assignment],
        now: Instant,
        pick: impl FnOnce() -> Option<Candidate<'a>>,
    ) -> Option<Assignment> {
        let id_of = |candidate: &Candidate<'_>| match candidate {
            Candidate::Local(queue) => queue.id(),
            Candidate::Remote(binding) => binding.id,
        };
        let assignment = self.grouping.assignments.get(&key);
        // Another copy of the message may be about to assign the group.
        let proposed = earlier
            .iter()
            .find(|it| it.key == key && !matches!(it.status, Status::Exempt));
        let assigned = proposed.map(|it| Some(it.queue));
        let assigned =
            assigned.or_else(|| assignment.map(|it| self.locate_assignment(store, &it.queue)));
        // A group does not keep its messages on a queue that an MQTT session or the last member has left.
        let highest = candidates.iter().map(|it| it.precedence(self)).max();
        let mut eligible = candidates
            .iter()
            .filter(|it| Some(it.precedence(self)) == highest);
        let (queue, status) = match assigned {
            Some(Some(queue)) if eligible.any(|it| id_of(it) == queue) => (queue, Status::Assigned),
            _ => {
                let picked = pick()?;
                let name = match picked {
                    Candidate::Local(queue) => cluster_name(store, queue.name()),
                    Candidate::Remote(binding) => binding.announced.cluster_name.clone(),
                };
                let status = match assigned {
                    Some(Some(_)) => Status::Exempt,
                    _ if is_private_subscription(candidates) => Status::Exempt,
                    _ if assignment.is_some_and(|it| self.may_be_announced(store, it, now)) => {
                        Status::Unannounced(name)
                    }
                    Some(None) => Status::Orphaned(name),
                    None => Status::Unassigned(name),
                };
                (id_of(&picked), status)
            }
        };
        let local = candidates
            .iter()
            .filter(|it| matches!(it, Candidate::Local(_)));
        Some(Assignment {
            queue,
            local: local.map(id_of).collect(),
            key,
            status,
        })
    }
}

/// Whether other nodes are likely to have a queue of the same routing name.
fn may_be_shared(queue: &Queue) -> bool {
    queue.routing() == RoutingType::Anycast || queue.is_durable()
}

/// Whether the only candidate is a non-durable subscription on another node. A topic may have thousands of them.
fn is_private_subscription(candidates: &[Candidate<'_>]) -> bool {
    let [Candidate::Remote(binding)] = candidates else {
        return false;
    };
    binding.announced.routing == Some(RoutingType::Multicast)
        && binding
            .announced
            .lifetime
            .is_some_and(|it| it != Lifetime::Durable)
}
