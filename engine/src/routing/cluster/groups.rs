// SPDX-License-Identifier: Apache-2.0
//! Routes a message of a group to the queues that the [grouping handler](crate::cluster::grouping_handler) has assigned to it.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, QueueId, SessionId};
use hind_model::message::Message;
use hind_model::message::properties::ROUTE_TO;
use hind_model::ordered::OrderedMap;
use hind_model::time::Instant;
use smallvec::SmallVec;

use super::balance::{Candidate, Sent};
use super::forward::Forwards;
use crate::address::divert::Diverts;
use crate::cluster::Cluster;
use crate::cluster::grouping_handler::REPEAT;
use crate::cluster::notification::Lifetime;
use crate::cluster::outbound::{cluster_name, is_announced, routing_name};
use crate::context::Context;
use crate::paging::PageStore;
use crate::queue::Queue;
use crate::queue::group::group_of;
use crate::routed::Chosen;
use crate::routing::choose::{has_capacity, takes};
use crate::routing::target::queue_target;
use crate::routing::{Router, Target};
use crate::settings::ClusteredSettings;
use crate::state::State;
use crate::turn::Turn;

/// The most addresses for which one send waits for decisions: its own, and those that diverts forward it to.
const ADDRESSES_MAX: usize = 16;
const TIMED_OUT: Refusal = Refusal::LimitReached("time to wait for the LOCAL grouping handler");

/// What happens to a send before it is carried out.
#[derive(Debug)]
pub(crate) enum Admission {
    Proceed,
    /// Its connection waits for a decision. The caller repeats the command afterwards.
    Wait,
    Refuse(Refusal),
}

/// The queue that gets a message under one routing name.
#[derive(Debug)]
struct Choice {
    /// A local queue or a remote binding; the two share a sequence of ids.
    queue: QueueId,
    /// The local queues of that routing name.
    local: SmallVec<[QueueId; 2]>,
    key: Arc<str>,
    status: Status,
}

#[derive(Debug)]
enum Status {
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
pub(in crate::routing) fn is_grouped(settings: &ClusteredSettings, message: &Message) -> bool {
    settings.cluster.grouping.is_some()
        && group_of(message).is_some()
        && is_announced(settings, &message.address)
}

impl Cluster {
    /// Replaces the local queues in `chosen` by those of the message's group, and returns the remote ones.
    ///
    /// A `REMOTE` handler follows its own proposal if the decision is missing, as for a dead letter, which cannot wait.
    pub(in crate::routing) fn route_group(
        &mut self,
        cx: &mut Context,
        pages: &mut PageStore,
        sent: Sent<'_>,
        chosen: &mut Chosen,
        turn: &mut Turn<'_>,
    ) -> Forwards {
        let choices = self.assign_group(cx, pages, sent, turn);
        let queues = &cx.state.queues;
        let mut replaced = Vec::from_iter(choices.iter().flat_map(|it| it.local.iter().copied()));
        replaced.sort_unstable();
        chosen.remove(&replaced, queues);
        let mut forwards = Forwards::default();
        for choice in choices {
            if let Some(queue) = queues.get(choice.queue) {
                chosen.add(queue, sent.message);
            } else if let Some(binding) = self.bindings.get(choice.queue) {
                forwards.add(binding);
            }
        }
        forwards
    }

    fn wait_for_group(
        &mut self,
        cx: &mut Context,
        from: ConnectionId,
        undecided: Option<Arc<str>>,
        turn: &mut Turn<'_>,
    ) -> Admission {
        let grouping = &mut self.grouping;
        let (Some(handler), Some(client)) =
            (&cx.settings.cluster.grouping, cx.clients.get_mut(from))
        else {
            return Admission::Proceed;
        };
        let (now, before) = (turn.now.monotonic, client.group_deadline.take());
        let Some(key) = undecided else {
            return Admission::Proceed;
        };
        // After a timeout the sends behind it are refused at once, or each would block the connection for as long again.
        let has_answered_since = |at| grouping.decider.is_some_and(|(_, _, last)| last > at);
        let before =
            before.filter(|at| now < at.after(handler.timeout) && !has_answered_since(*at));
        let deadline = before.unwrap_or_else(|| now.after(handler.timeout));
        client.group_deadline = Some(deadline);
        if deadline <= now {
            return Admission::Refuse(TIMED_OUT);
        }
        grouping
            .waiting
            .insert(from, key, deadline.min(now.after(REPEAT)));
        cx.begin_job(Some(from));
        Admission::Wait
    }

    /// Chooses a queue for each routing name, and proposes it where the group has none.
    fn assign_group(
        &mut self,
        cx: &mut Context,
        pages: &mut PageStore,
        sent: Sent<'_>,
        turn: &mut Turn<'_>,
    ) -> Vec<Choice> {
        self.check_decider();
        let reach = match sent.target.queue {
            Some(queue) => Arc::from([queue]),
            None => cx.state.addresses.reach(sent.target.address),
        };
        let choices = self.choose_for_group(cx, pages, sent, &reach, turn.now.monotonic);
        cx.state.work.spend_each(reach.len() + 4 * choices.len());
        for Choice { key, status, .. } in &choices {
            match status {
                Status::Assigned => self.use_assignment(cx, pages, key, turn),
                Status::Unassigned(queue) => self.propose(cx, pages, key, queue.clone(), turn),
                Status::Orphaned(queue) => {
                    self.withdraw_assignment(cx, pages, key, turn);
                    self.propose(cx, pages, key, queue.clone(), turn);
                }
                Status::Unannounced(queue) => self.propose_replacement(cx, pages, key, queue, turn),
                Status::Exempt => {}
            }
        }
        choices
    }

    fn choose_for_group(
        &self,
        cx: &Context,
        pages: &PageStore,
        sent: Sent<'_>,
        reach: &[QueueId],
        now: Instant,
    ) -> Vec<Choice> {
        let group = group_of(sent.message).unwrap_or_default();
        let mut choices = Vec::new();
        self.visit_candidates(cx, pages, sent, |all| {
            let key = (&*group, &*all.key.1);
            choices.extend(self.choose_among(cx, key, &all.queues, now, || all.pick(self, sent)));
        });
        let mut covered = Vec::from_iter(choices.iter().flat_map(|it| it.local.iter().copied()));
        covered.sort_unstable();
        // A queue without a counterpart needs a decision too, because it may get one while the group lasts.
        let mut alone: OrderedMap<(&str, bool), SmallVec<[Candidate<'_>; 1]>> = OrderedMap::new();
        for queue in reach.iter().filter_map(|id| cx.state.queues.get(*id)) {
            if may_be_shared(queue)
                && covered.binary_search(&queue.id()).is_err()
                && (!sent.overflows || has_capacity(cx, pages, queue.address_id()))
                && takes(cx, queue, sent.message, sent.routing, sent.from)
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
            let first = self.grouping.assignments.count() % queues.len();
            let in_turn = queues[first..].iter().chain(&queues[..first]);
            let pick = || {
                in_turn
                    .clone()
                    .find(is_consumed)
                    .or(queues.get(first))
                    .copied()
            };
            choices.extend(self.choose_among(cx, (&group, name), &queues, now, pick));
        }
        choices
    }

    /// The choice among the queues of one routing name. `pick` is called unless the group has one of them.
    fn choose_among<'a>(
        &'a self,
        cx: &'a Context,
        (group, routing_name): (&str, &str),
        candidates: &[Candidate<'a>],
        now: Instant,
        pick: impl FnOnce() -> Option<Candidate<'a>>,
    ) -> Option<Choice> {
        let key: Arc<str> = [group, ".", routing_name].concat().into();
        let id_of = |candidate: &Candidate<'_>| match candidate {
            Candidate::Local(queue) => queue.id(),
            Candidate::Remote(binding) => binding.id,
        };
        let assignment = self.grouping.assignments.get(&key);
        let assigned = assignment.map(|it| self.locate_assignment(cx, &it.queue));
        let (queue, status) = match assigned {
            Some(Some(queue)) if candidates.iter().any(|it| id_of(it) == queue) => {
                (queue, Status::Assigned)
            }
            _ => {
                let picked = pick()?;
                let name = match picked {
                    Candidate::Local(queue) => cluster_name(cx, queue),
                    Candidate::Remote(binding) => binding.announced.cluster_name.clone(),
                };
                let status = match assigned {
                    Some(Some(_)) => Status::Exempt,
                    _ if is_private_subscription(candidates) => Status::Exempt,
                    _ if assignment.is_some_and(|it| self.may_be_announced(cx, it, now)) => {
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
        Some(Choice {
            queue,
            local: local.map(id_of).collect(),
            key,
            status,
        })
    }
}

/// Proposes queues for the group of a send, and makes its connection wait if a decision or the decided queue is not known yet.
pub(crate) fn await_decision(
    router: &mut Router<'_>,
    from: ConnectionId,
    session: SessionId,
    send: &Send,
    turn: &mut Turn<'_>,
) -> Admission {
    // A forwarded message has its queues already.
    if !is_grouped(&router.cx.settings, &send.message)
        || send.message.properties.get(ROUTE_TO).is_some()
    {
        return Admission::Proceed;
    }
    let target = match router.target(from, session, send, turn) {
        Ok(target) => target,
        // A second check would audit the denial twice.
        Err(denied @ Refusal::NotAuthorized { .. }) => return Admission::Refuse(denied),
        Err(_) => return Admission::Proceed,
    };
    let mut undecided = None;
    for (index, target) in
        with_diverted(&router.cx.state, &router.own.diverts, target, &send.message)
            .into_iter()
            .enumerate()
    {
        let sent = Sent {
            message: &send.message,
            target,
            routing: send.routing.filter(|_| index == 0),
            from: Some(from),
            overflows: false,
            is_judged: false,
        };
        let choices = router
            .cluster
            .assign_group(router.cx, router.pages, sent, turn)
            .into_iter();
        let grouping = &router.cluster.grouping;
        let is_open = |it: &Choice| match (&it.status, grouping.assignments.get(&it.key)) {
            (Status::Exempt, _) => false,
            (Status::Unannounced(_), _) | (_, None) => true,
            (_, Some(assignment)) => assignment.decided_in != Some(grouping.epoch),
        };
        undecided = choices
            .filter(is_open)
            .map(|it| it.key)
            .next()
            .or(undecided);
    }
    router
        .cluster
        .wait_for_group(router.cx, from, undecided, turn)
}

/// A target, followed by the existing ones to which diverts forward the message.
fn with_diverted(
    state: &State,
    diverts: &Diverts,
    target: Target,
    message: &Message,
) -> SmallVec<[Target; 2]> {
    let mut targets = SmallVec::<[Target; 2]>::from_slice(&[target]);
    let (addresses, mut next) = (&state.addresses, 0);
    while !diverts.is_empty()
        && let Some(address) = targets.get(next).and_then(|it| addresses.get(it.address))
    {
        next += 1;
        let diverts = diverts.of(&address.record.name);
        let diverts = diverts.iter().filter(|it| it.accepts(message));
        for name in diverts.flat_map(|it| &it.deployment.forwarding) {
            let target = match split_fqqn(name) {
                (address, Some(queue)) => queue_target(state, address, queue),
                (address, None) => addresses.id(address).map(|address| Target {
                    address,
                    queue: None,
                }),
            };
            let is_new = |new: &Target| targets.iter().all(|it| it.address != new.address);
            let target = target
                .filter(is_new)
                .filter(|_| targets.len() < ADDRESSES_MAX);
            targets.extend(target);
        }
    }
    targets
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
