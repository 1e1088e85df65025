// SPDX-License-Identifier: Apache-2.0
//! Moves messages that no local consumer selects to nodes whose consumers do (manual, chapter Clusters, Message Redistribution).
//!
//! A change of consumers marks a queue, [`Cluster::review_queues`] starts its redistributor after `redistribution-delay`, and dispatch
//! then calls [`redistribute`].

use std::time::Duration;

use hind_model::address::routing_type::RoutingType;
use hind_model::id::{MessageId, QueueId};
use hind_model::ordered::OrderedSet;
use hind_model::time::Instant;
use smallvec::SmallVec;

use super::delivery_count;
use crate::cluster::Cluster;
use crate::cluster::binding::RemoteBinding;
use crate::cluster::member::MemberId;
use crate::cluster::outbound::routing_name;
use crate::cluster::precedence::{STAND_IN, may_pass};
use crate::cluster::redistribution::Stall;
use crate::cluster::registry::Namesakes;
use crate::keys::QueuedMessage;
use crate::paging::search::forget_left_behind;
use crate::queue::Queue;
use crate::queue::redistributor::Demand;
use crate::routing::Router;
use crate::routing::deploy::Deployment;
use crate::routing::plan::balance::routing_of;
use crate::state::State;
use crate::store::Store;
use crate::store::mirrors::acting::Taker;
use crate::turn::Turn;

/// Redistribution to a member pauses while its store-and-forward queue has this many messages or bytes, and continues at half
/// of them. The rest stays available to a local consumer that returns.
const WINDOW_MESSAGES: u64 = 2_048;
const WINDOW_BYTES: u64 = 8 << 20;
/// How long the messages for other members wait behind one for a member at its window. Passing over it costs another scan of
/// the queue, so a member that keeps up must not cause that.
const STALL_MAX: Duration = Duration::from_secs(5);

impl Cluster {
    /// The remote queues to which the messages of a local queue may be redistributed: those of the same routing name that are
    /// reachable and have consumers. Those of a draining queue need none, and any load balancing will do: its messages would be lost.
    fn redistribution_targets<'a>(
        &'a self,
        state: &'a State,
        queue: &'a Queue,
    ) -> impl Iterator<Item = &'a RemoteBinding> {
        let namesakes = self.namesakes_of(queue).into_iter();
        let bindings = namesakes.flat_map(|it| self.bindings.of(it));
        let is_draining = self.draining.precedence(queue.id()).is_some();
        bindings.filter(move |binding| {
            (!binding.consumers.is_empty() || is_draining)
// Two queues that began to drain in the same millisecond would pass their messages back and forth.
&& self.draining.precedence(queue.id()) != Some(binding.announced.precedence)
                && may_pass(
                    self.precedence_of(queue.record()),
                    binding.announced.precedence,
                )
                && (self.is_reachable(binding) || self.drains_before_leaving(state, queue.id()))
                && self
                    .member_of(binding)
                    .is_some_and(|it| is_draining || it.takes_redistributed())
                && routing_of(state, binding, Some(queue.routing())) == queue.routing()
        })
    }

    fn namesakes_of<'a>(&'a self, queue: &Queue) -> Option<&'a Namesakes> {
        self.bindings
            .namesakes(queue.address_name(), routing_name(queue))
    }

    /// Notes that a remote queue or its consumers are about to change.
    pub(super) fn note_remote_change(&mut self, store: &mut Store, binding: QueueId) {
        self.note_namesake(store, binding);
        let Some(announced) = self.bindings.get(binding).map(|it| &it.announced) else {
            return;
        };
        let address = store.addresses().named(&announced.address);
        let Some(address) = address.filter(|it| it.settings.redistribution_delay.is_some()) else {
            return;
        };
        let changed = &mut self.redistribution.changed;
        changed.extend(store.queues().named(&announced.routing_name).map(Queue::id));
        if announced.routing_name == announced.address && address.record.anycast {
            let queues = address.queues.iter().filter_map(|id| store.queue(*id));
            let anycast = queues.filter(|it| it.routing() == RoutingType::Anycast);
            changed.extend(anycast.map(Queue::id));
            let examined = address.queues.len();
            store.spend_each(examined / 4);
        }
    }

    /// Notes that the address settings have changed.
    pub(crate) fn note_new_settings(&mut self) {
        if !self.bindings.is_empty() {
            self.redistribution.scan = Some(QueueId(0));
        }
    }

    /// Whether [`Cluster::review_queues`] has work that does not wait for a delay.
    pub(crate) fn has_reviews(&self, state: &State, deployment: &Deployment) -> bool {
        let redistribution = &self.redistribution;
        !redistribution.changed.is_empty()
            || redistribution.scan.is_some() && !deployment.is_deploying()
            || !redistribution.stalled.is_empty() && self.next_unstalled(state).is_some()
    }

    /// Starts, changes or ends the redistribution of the queues that need it, until the work budget ends.
    pub(crate) fn review_queues(
        &mut self,
        store: &mut Store,
        deployment: &Deployment,
        turn: &mut Turn<'_>,
    ) {
        let now = turn.now.monotonic;
        while let Some(member) = self.next_unstalled(store.state()) {
            let redistribution = &mut self.redistribution;
            if let Some(Stall { queues, until }) = redistribution.stalled.remove(&member) {
                store.spend_each(queues.len() / 8);
                match until {
                    Some(_) => queues.into_iter().for_each(|it| store.mark_dirty(it)),
                    None => redistribution.changed.extend(queues),
                }
            }
        }
        self.redistribution.end_waits(now);
        while !store.is_exhausted()
            && let Some(queue) = self.next_to_review(store.state(), deployment, now)
        {
            self.review_stand_in(store, queue, turn);
            self.review_queue(store, queue, now);
        }
    }

    fn next_to_review(
        &mut self,
        state: &State,
        deployment: &Deployment,
        now: Instant,
    ) -> Option<QueueId> {
        let is_deploying = deployment.is_deploying();
        let redistribution = &mut self.redistribution;
        let due = redistribution.first_due(now);
        due.or_else(|| redistribution.changed.pop_first())
            .or_else(|| {
                let after = redistribution.scan.filter(|_| !is_deploying)?;
                redistribution.scan = state.queues().next_after(after).map(Queue::id);
                redistribution.scan
            })
    }

    fn review_queue(&mut self, store: &mut Store, id: QueueId, now: Instant) {
        let state = store.state();
        let queue = state.queues().get(id).filter(|it| it.may_have_unwanted());
        let address = queue.and_then(|it| state.addresses().get(it.address_id()));
        let delay = match self.draining.precedence(id) {
            Some(_) => address.map(|_| Duration::ZERO),
            None => address.and_then(|it| it.settings.redistribution_delay),
        };
        let demands = match delay {
            Some(_) => self.demands_for(store.state(), id),
            None => Vec::new(),
        };
        let cost: usize = demands.iter().map(Demand::cost).sum();
        store.spend_each(2 + cost);
        let standby = match demands.is_empty() {
            true => store.standby_of(id).cloned(),
            false => store.standby_for(Taker::Demand, id),
        };
        let redistribution = &mut self.redistribution;
        let Some(queue) = store.queue_mut(id) else {
            return redistribution.cancel_delay(id);
        };
        match delay {
            Some(delay) => {
                // The delay outlasts the consumer that began it. Otherwise one that only polls briefly would never get a message.
                let is_wanted = !demands.is_empty() || redistribution.is_delayed(id);
                if !queue.has_redistributor()
                    && (!is_wanted || redistribution.begin_delay(id, now.after(delay)) > now)
                {
                    return;
                }
                queue.redistribute_for(demands, standby);
                store.mark_dirty(id);
            }
            None => queue.stop_redistribution(),
        }
        redistribution.cancel_delay(id);
        forget_left_behind(store, id);
    }

    fn demands_for(&mut self, state: &State, id: QueueId) -> Vec<Demand> {
        let Some(queue) = state.queues().get(id) else {
            return Vec::new();
        };
        // Other nodes may not know this queue's selectors either, and would send back what none of them takes.
        let trusts_unknown = queue.consumers().is_empty();
        let mut targets = Vec::from_iter(self.redistribution_targets(state, queue));
        if targets.iter().any(|it| !it.consumers.is_empty()) {
            targets.retain(|it| !it.consumers.is_empty());
        }
        let is_draining = self.draining.precedence(id).is_some();
        let demands = Vec::from_iter(targets.into_iter().map(|binding| {
            let demand = Demand {
                binding: binding.id,
                queue: binding.announced.queue_name().into(),
                filter: binding.filter.clone(),
                selectors: (binding.consumers.parsed_selectors(trusts_unknown))
                    .filter(|_| !is_draining),
                takes_groups: is_draining,
            };
            (binding.member, demand)
        }));
        let redistribution = &mut self.redistribution;
        let served = demands
            .into_iter()
            .filter(|(member, _)| !redistribution.passes_over(id, *member));
        served.map(|(_, demand)| demand).collect()
    }

    /// The first of the bindings that can take a message now. If there is none, arranges for the queue to continue later.
    fn next_target(
        &mut self,
        state: &State,
        id: QueueId,
        wanted_by: &[QueueId],
        now: Instant,
    ) -> Option<QueueId> {
        let bindings = wanted_by.iter().filter_map(|it| self.bindings.get(*it));
        let mut full = SmallVec::<[MemberId; 8]>::new();
        // A session may have left its queue since the last review.
        let stays = |it: &RemoteBinding| {
            !self.is_stand_in(id) || may_pass(STAND_IN, it.announced.precedence)
        };
        let is_leaving = self.drains_before_leaving(state, id);
        for binding in bindings.filter(|it| (is_leaving || self.is_reachable(it)) && stays(it)) {
            if is_leaving || self.is_below_window(state, binding.member, 1) {
                return Some(binding.id);
            }
            full.push(binding.member);
        }
        let redistribution = &mut self.redistribution;
        if full.len() < wanted_by.len() {
            redistribution.changed.insert(id);
        }
        for member in full {
            let stall = redistribution.stalled.entry(member).or_insert(Stall {
                queues: OrderedSet::new(),
                until: Some(now.after(STALL_MAX)),
            });
            stall.queues.insert(id);
            if stall.until.is_none() {
                redistribution.changed.insert(id);
            }
        }
        None
    }

    /// A member that queues wait for, and that has capacity again or has lost its link.
    fn next_unstalled(&self, state: &State) -> Option<MemberId> {
        self.redistribution.stalled.keys().copied().find(|id| {
            let is_connected = self.members.get(id).is_some_and(|it| it.is_connected);
            !is_connected || self.is_below_window(state, *id, 2)
        })
    }

    /// Whether a member's store-and-forward queue fills less than the window divided by `divisor`.
    pub(crate) fn is_below_window(&self, state: &State, member: MemberId, divisor: u64) -> bool {
        let member = self.members.get(&member);
        let Some(queue) = member.and_then(|it| state.queues().get(it.queue)) else {
            return true;
        };
        // Scheduled messages may stay there for days.
        let scheduled = queue.waiting().all;
        state.message_count(queue.id()) - scheduled.messages < WINDOW_MESSAGES / divisor
            && queue.bytes() - scheduled.bytes < WINDOW_BYTES / divisor
    }
}

/// Moves one portion of the messages of a queue whose redistribution has started.
pub(crate) fn redistribute(router: &mut Router<'_>, id: QueueId, turn: &mut Turn<'_>) {
    let is_suspended = router.cluster.redistribution.is_suspended
        && !router
            .cluster
            .drains_before_leaving(router.store.state(), id);
    let queue = router.store.queue(id);
    let Some(queue) = queue.filter(|it| {
        it.is_redistributing() && !it.is_handed_over() && !it.is_rescheduling() && !is_suspended
    }) else {
        return;
    };
    let cost = 1 + queue.redistribution_cost() / 4;
    let mut budget = (router.store.portion() / cost).max(2);
    while !router.store.is_exhausted() {
        let (before, queue) = (budget, router.store.queue_mut(id));
        let next = queue.and_then(|it| it.next_to_redistribute(&mut budget));
        router.store.spend_each((before - budget) * cost);
        match next {
            Some(message) if move_message(router, id, message, turn) => {}
            None if budget == 0 => break,
            _ => return,
        }
    }
    router.store.mark_dirty(id);
}

/// Stores a copy for another node and acknowledges the original, in one unit. Returns false if the message has to wait.
fn move_message(
    router: &mut Router<'_>,
    id: QueueId,
    message: MessageId,
    turn: &mut Turn<'_>,
) -> bool {
    let queue = router.store.queue_mut(id);
    let Some((original, queue)) =
        queue.and_then(|it| Some((it.entry(message)?.message.clone(), it)))
    else {
        return false;
    };
    if original.is_expired(turn.wall().stamp()) {
        queue.hold(message);
        router.store.mark_expired(id, message);
        return true;
    }
    let wanted_by = queue.bindings_that_want(&original);
    let send_id = router.store.send_id_of(QueuedMessage::new(id, message));
    let original = delivery_count::leaving(router.store, id, &original);
    let copy = router
        .cluster
        .next_target(router.store.state(), id, &wanted_by, turn.now.monotonic)
        .and_then(|binding| router.plan_checked_move(&original, send_id, binding, turn));
    let Some(copy) = copy else {
        return false;
    };
    router
        .store
        .commit_move(QueuedMessage::new(id, message), copy, turn);
    true
}
