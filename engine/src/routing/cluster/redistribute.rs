// SPDX-License-Identifier: Apache-2.0
//! Moves messages that no local consumer selects to nodes whose consumers do (manual, chapter Clusters, Message Redistribution).
//!
//! A change of consumers marks a queue, [`review_queues`] starts its redistributor after `redistribution-delay`, and dispatch
//! then calls [`redistribute`].

use std::collections::BTreeSet;
use std::time::Duration;

use hind_model::address::routing_type::RoutingType;
use hind_model::id::{MessageId, QueueId};
use hind_model::time::Instant;
use smallvec::SmallVec;

use super::balance::redistribution_targets;
use super::forward::route_to_binding;
use crate::cluster::member::MemberId;
use crate::cluster::redistribution::Stall;
use crate::paging::search::forget_left_behind;
use crate::queue::Queue;
use crate::queue::redistributor::Demand;
use crate::queue::tally::Departure;
use crate::queue_operation::remove::remove_message;
use crate::routing::Router;
use crate::turn::{Turn, Unit};

/// Redistribution to a member pauses while its store-and-forward queue has this many messages or bytes, and continues at half
/// of them. The rest stays available to a local consumer that returns.
const WINDOW_MESSAGES: u64 = 2_048;
const WINDOW_BYTES: u64 = 8 << 20;
/// How long the messages for other members wait behind one for a member at its window. Passing over it costs another scan of
/// the queue, so a member that keeps up must not cause that.
const STALL_MAX: Duration = Duration::from_secs(5);
/// The [work](crate::work) of copying a message with its new properties, beside storing the copy.
const COPY: u64 = 8;

/// Notes that a local queue or one of its consumers was created, or that a consumer `has_closed`, which restarts the delay.
pub(crate) fn note_local_change(router: &mut Router, queue: QueueId, has_closed: bool) {
    if router.cluster.bindings.is_empty() {
        return;
    }
    let redistribution = &mut router.cluster.redistribution;
    redistribution.changed.insert(queue);
    if has_closed {
        redistribution.cancel_delay(queue);
    }
}

/// Notes that a remote queue or its consumers are about to change.
pub(super) fn note_remote_change(router: &mut Router, binding: QueueId) {
    let (state, cluster) = (&router.cx.state, &mut router.cluster);
    let Some(announced) = cluster.bindings.get(binding).map(|it| &it.announced) else {
        return;
    };
    let address = state.addresses.named(&announced.address);
    let Some(address) = address.filter(|it| it.settings.redistribution_delay.is_some()) else {
        return;
    };
    let changed = &mut cluster.redistribution.changed;
    changed.extend(state.queues.named(&announced.routing_name).map(Queue::id));
    if announced.routing_name == announced.address && address.record.anycast {
        let queues = address.queues.iter().filter_map(|id| state.queues.get(*id));
        let anycast = queues.filter(|it| it.routing() == RoutingType::Anycast);
        changed.extend(anycast.map(Queue::id));
        let examined = address.queues.len();
        router.cx.state.work.spend_each(examined / 4);
    }
}

/// Notes that the address settings have changed.
pub(crate) fn note_new_settings(router: &mut Router) {
    if !router.cluster.bindings.is_empty() {
        router.cluster.redistribution.scan = Some(QueueId(0));
    }
}

/// Whether [`review_queues`] has work that does not wait for a delay.
pub(crate) fn has_reviews(router: &Router) -> bool {
    let redistribution = &router.cluster.redistribution;
    !redistribution.changed.is_empty()
        || redistribution.scan.is_some() && !router.is_deploying()
        || next_unstalled(router).is_some()
}

/// Starts, changes or ends the redistribution of the queues that need it, until the work budget ends.
pub(crate) fn review_queues(router: &mut Router, turn: &mut Turn<'_>) {
    let now = turn.now.monotonic;
    while let Some(member) = next_unstalled(router) {
        let redistribution = &mut router.cluster.redistribution;
        if let Some(Stall { queues, until }) = redistribution.stalled.remove(&member) {
            router.cx.state.work.spend_each(queues.len() / 8);
            match until {
                Some(_) => router.cx.dirty.extend(queues),
                None => redistribution.changed.extend(queues),
            }
        }
    }
    router.cluster.redistribution.end_waits(now);
    while !router.cx.is_exhausted()
        && let Some(queue) = next_to_review(router, now)
    {
        review(router, queue, now);
    }
}

fn next_to_review(router: &mut Router, now: Instant) -> Option<QueueId> {
    let is_deploying = router.is_deploying();
    let redistribution = &mut router.cluster.redistribution;
    let due = redistribution.first_due(now);
    due.or_else(|| redistribution.changed.pop_first())
        .or_else(|| {
            let after = redistribution.scan.filter(|_| !is_deploying)?;
            redistribution.scan = router.cx.state.queues.next_after(after).map(Queue::id);
            redistribution.scan
        })
}

fn review(router: &mut Router, id: QueueId, now: Instant) {
    let state = &router.cx.state;
    let queue = state.queues.get(id).filter(|it| it.may_have_unwanted());
    let address = queue.and_then(|it| state.addresses.get(it.address_id()));
    let delay = address.and_then(|it| it.settings.redistribution_delay);
    let demands = match delay {
        Some(_) => demands_for(router, id),
        None => Vec::new(),
    };
    let cost: usize = demands.iter().map(Demand::cost).sum();
    router.cx.state.work.spend_each(2 + cost);
    let redistribution = &mut router.cluster.redistribution;
    let Some(queue) = router.cx.state.queues.get_mut(id) else {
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
            queue.redistribute_for(demands);
            router.cx.mark_dirty(id);
        }
        None => queue.stop_redistribution(),
    }
    redistribution.cancel_delay(id);
    forget_left_behind(&mut router.cx, id);
}

fn demands_for(router: &mut Router, id: QueueId) -> Vec<Demand> {
    let Some(queue) = router.cx.state.queues.get(id) else {
        return Vec::new();
    };
    // Other nodes may not know this queue's selectors either, and would send back what none of them takes.
    let trusts_unknown = queue.consumers.is_empty();
    let demands = Vec::from_iter(redistribution_targets(router, queue).map(|binding| {
        let demand = Demand {
            binding: binding.id,
            queue: binding.announced.queue_name().into(),
            filter: binding.filter.clone(),
            selectors: binding.consumers.parsed_selectors(trusts_unknown),
        };
        (binding.member, demand)
    }));
    let redistribution = &mut router.cluster.redistribution;
    let served = demands
        .into_iter()
        .filter(|(member, _)| !redistribution.passes_over(id, *member));
    served.map(|(_, demand)| demand).collect()
}

/// Moves one portion of the messages of a queue whose redistribution has started.
pub(crate) fn redistribute(router: &mut Router, id: QueueId, turn: &mut Turn<'_>) {
    let is_suspended = router.cluster.redistribution.is_suspended;
    let queue = router.cx.state.queues.get(id);
    let Some(queue) = queue.filter(|it| it.is_redistributing() && !is_suspended) else {
        return;
    };
    let cost = 1 + queue.redistribution_cost() / 4;
    let mut budget = (router.cx.state.work.portion() / cost).max(2);
    while !router.cx.is_exhausted() {
        let (before, queue) = (budget, router.cx.state.queues.get_mut(id));
        let next = queue.and_then(|it| it.next_to_redistribute(&mut budget));
        router.cx.state.work.spend_each((before - budget) * cost);
        match next {
            Some(message) if move_message(router, id, message, turn) => {}
            None if budget == 0 => break,
            _ => return,
        }
    }
    router.cx.mark_dirty(id);
}

/// Stores a copy for another node and acknowledges the original, in one unit. Returns false if the message has to wait.
fn move_message(router: &mut Router, id: QueueId, message: MessageId, turn: &mut Turn<'_>) -> bool {
    let queue = router.cx.state.queues.get_mut(id);
    let Some((original, queue)) =
        queue.and_then(|it| Some((it.entry(message)?.message.clone(), it)))
    else {
        return false;
    };
    if original.is_expired(turn.now.wall) {
        queue.hold(message);
        router.cx.expired.push_back((id, message));
        return true;
    }
    let wanted_by = queue.bindings_that_want(&original);
    let copy = next_target(router, id, &wanted_by, turn.now.monotonic)
        .and_then(|binding| route_to_binding(router, &original, binding, turn));
    let Some(copy) = copy else {
        return false;
    };
    router.cx.spend(COPY);
    let mut unit = Unit::new();
    copy.records(&mut unit);
    let why = Departure::Acknowledged;
    remove_message(&mut router.cx, id, message, why, &mut unit, turn);
    // A copy that left before this unit is durable would be moved again after a crash, with another duplicate id.
    router.cx.commit(None, &unit, true, turn);
    router.enqueue_routed(None, copy, turn);
    true
}

/// The first of the bindings that can take a message now. If there is none, arranges for the queue to continue later.
fn next_target(
    router: &mut Router,
    id: QueueId,
    wanted_by: &[QueueId],
    now: Instant,
) -> Option<QueueId> {
    let cluster = &router.cluster;
    let bindings = wanted_by.iter().filter_map(|it| cluster.bindings.get(*it));
    let mut full = SmallVec::<[MemberId; 8]>::new();
    for binding in bindings.filter(|it| cluster.is_reachable(it)) {
        if is_below_window(router, binding.member, 1) {
            return Some(binding.id);
        }
        full.push(binding.member);
    }
    let redistribution = &mut router.cluster.redistribution;
    if full.len() < wanted_by.len() {
        redistribution.changed.insert(id);
    }
    for member in full {
        let stall = redistribution.stalled.entry(member).or_insert(Stall {
            queues: BTreeSet::new(),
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
fn next_unstalled(router: &Router) -> Option<MemberId> {
    let cluster = &router.cluster;
    cluster.redistribution.stalled.keys().copied().find(|id| {
        let is_connected = cluster.members.get(id).is_some_and(|it| it.is_connected);
        !is_connected || is_below_window(router, *id, 2)
    })
}

/// Whether a member's store-and-forward queue fills less than the window divided by `divisor`.
fn is_below_window(router: &Router, member: MemberId, divisor: u64) -> bool {
    let state = &router.cx.state;
    let member = router.cluster.members.get(&member);
    let Some(queue) = member.and_then(|it| state.queues.get(it.queue)) else {
        return true;
    };
    // Scheduled messages may stay there for days.
    let scheduled = queue.waiting.all;
    state.message_count(queue.id()) - scheduled.messages < WINDOW_MESSAGES / divisor
        && queue.bytes() - scheduled.bytes < WINDOW_BYTES / divisor
}
