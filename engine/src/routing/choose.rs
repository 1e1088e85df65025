// SPDX-License-Identifier: Apache-2.0
//! Which queues take a message: every multicast queue that accepts it, and one anycast queue of each address.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, ConnectionId, QueueId};
use hind_model::message::Message;
use smallvec::SmallVec;

use super::cluster::balance::Sent;
use super::cluster::remote_address::reaches_remote_queues;
use super::fan_out::Matches;
use super::{Router, Target};
use crate::address::full_policy::Admission;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::paging::PageStore;
use crate::paging::admission::{admission_of, drops};
use crate::queue::Queue;
use crate::routed::Chosen;
use crate::state::State;

/// Whether a queue of the message's address, or of a wildcard address that matches it, takes the message.
#[inline]
pub(super) fn takes(
    cx: &Context,
    queue: &Queue,
    message: &Message,
    routing: Option<RoutingType>,
    from: Option<ConnectionId>,
) -> bool {
    let publisher = || cx.clients.get(from?)?.client_id();
    queue.exclusion(message, routing, from, publisher).is_none()
}

impl Router<'_> {
    /// The queues for a message. A wildcard address counts as an address of its own, so its anycast queues get a copy.
    /// If the message [`overflows`], the queues of full addresses are left out.
    pub(super) fn choose(&mut self, sent: Sent<'_>, matches: Option<Matches>, wall: u64) -> Chosen {
        let (cx, mut chosen) = (&mut *self.cx, Chosen::default());
        if let Some(queue) = sent.target.queue {
            let publisher = || cx.clients.get(sent.from?)?.client_id();
            if let Some(queue) = cx.state.queues.get_mut(queue).filter(|_| !sent.overflows)
                && queue.count_admission(queue.exclusion_by_name(sent.message, publisher), wall)
            {
                chosen.add(queue, sent.message);
            }
            return chosen;
        }
        let mut reach = cx.state.addresses.reach(sent.target.address);
        if sent.overflows {
            reach = with_capacity(cx, self.pages, &reach);
        } else if let Some(matches) = matches {
            reach = matches.choose(&reach, &mut chosen);
        }
        let publisher = || cx.clients.get(sent.from?)?.client_id();
        choose_among(&mut cx.state, &reach, sent, publisher, &mut chosen, wall);
        chosen
    }
}

/// Those of the queues whose addresses have capacity.
fn with_capacity(cx: &Context, pages: &PageStore, queues: &[QueueId]) -> Arc<[QueueId]> {
    let queues = queues.iter().filter_map(|id| cx.state.queues.get(*id));
    let queues = queues.filter(|it| has_capacity(cx, pages, it.address_id()));
    queues.map(Queue::id).collect()
}

/// Adds those of the queues in `reach` that get the message.
#[inline]
fn choose_among<'m>(
    state: &mut State,
    reach: &[QueueId],
    sent: Sent<'m>,
    publisher: impl Fn() -> Option<&'m str> + Copy,
    chosen: &mut Chosen,
    wall: u64,
) {
    let (message, from) = (sent.message, sent.from);
    // One unit covers a direct delivery, too.
    state.work.spend_each(reach.len());
    if !message.durable {
        chosen.volatile.reserve(reach.len());
    }
    let mut anycast: SmallVec<[(AddressId, QueueId); 4]> = SmallVec::new();
    for id in reach {
        let Some(queue) = state.queues.get_mut(*id) else {
            continue;
        };
        let exclusion = queue.exclusion(message, sent.routing, from, publisher);
        if !queue.count_admission(exclusion, wall) {
            continue;
        }
        match queue.routing() {
            RoutingType::Multicast => chosen.add(queue, message),
            RoutingType::Anycast => anycast.push((queue.address_id(), queue.id())),
        }
    }
    // The queues of one address are adjacent in `reach`.
    for candidates in anycast.chunk_by(|a, b| a.0 == b.0) {
        let next = next_anycast(state, candidates, message, from);
        if let Some(queue) = next.and_then(|id| state.queues.get(id)) {
            chosen.add(queue, message);
        }
    }
}

/// Picks among the anycast queues of one address, round-robin. As in Artemis, queues without a consumer for the message
/// are skipped if another queue has one.
fn next_anycast(
    state: &mut State,
    candidates: &[(AddressId, QueueId)],
    message: &Message,
    from: Option<ConnectionId>,
) -> Option<QueueId> {
    if let [(_, only)] = candidates {
        return Some(*only);
    }
    let address = state.addresses.get_mut(candidates.first()?.0)?;
    let first = address.next_anycast % candidates.len();
    let in_turn = |skipped: usize| candidates[(first + skipped) % candidates.len()].1;
    let origin = from.unwrap_or_default();
    let has_consumer = |skipped: &usize| {
        let queue = state.queues.get(in_turn(*skipped));
        let mut consumers = queue.into_iter().flat_map(|queue| queue.consumers());
        consumers.any(|(key, consumer)| consumer.takes(message, origin, key.0))
    };
    let skipped = (0..candidates.len()).find(has_consumer).unwrap_or(0);
    address.next_anycast = address.next_anycast.wrapping_add(skipped + 1);
    Some(in_turn(skipped))
}

/// Whether the target's address is full and drops messages, while diverts, other nodes or the queues of wildcard addresses
/// may still take this one. The policy `DROP` discards only what the full address would hold.
pub(super) fn overflows(
    cx: &mut Context,
    pages: &PageStore,
    cluster: &Cluster,
    target: Target,
    is_diverted: bool,
) -> bool {
    if !drops(cx, pages, target.address) {
        return false;
    }
    let reach = cx.state.addresses.reach(target.address).len();
    let address = cx.state.addresses.get(target.address);
    let has_wildcard_queues = address.is_some_and(|address| reach > address.queues.len());
    let has_remote_queues =
        address.is_some_and(|it| reaches_remote_queues(cluster, &it.record.name));
    is_diverted || has_remote_queues || target.queue.is_none() && has_wildcard_queues
}

/// Whether an address can hold one more message within its limits, in memory or in a page.
pub(super) fn has_capacity(cx: &Context, pages: &PageStore, id: AddressId) -> bool {
    let address = cx.state.addresses.get(id);
    address.is_some_and(|address| admission_of(cx, pages, address) == Admission::Accept)
}
