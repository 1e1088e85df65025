// SPDX-License-Identifier: Apache-2.0
//! Which queues of this node take a message: every multicast queue that accepts it, and one anycast queue of each address.

use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, ConnectionId, QueueId};
use hind_model::message::Message;
use smallvec::SmallVec;

use super::view::View;
use super::{Arrival, Planner, Sent};
use crate::address::full_policy::Admission;
use crate::clients::Clients;
use crate::queue::admission::Exclusion;
use crate::queue::{Queue, WithPublisher};
use crate::routing::cluster::forward::Forwards;
use crate::routing::fan_out::Matches;
use crate::routing::named::reaches;
use crate::routing::origin::Custody;
use crate::selector_index::INDEXED_MIN;
use crate::store::chosen::Chosen;

/// Whether a queue of the message's address, or of a wildcard address that matches it, takes the message.
#[inline]
pub(crate) fn takes(
    clients: &Clients,
    queue: &Queue,
    message: &Message,
    routing: Option<RoutingType>,
    from: Option<ConnectionId>,
) -> bool {
    let publisher = || clients.get(from?)?.client_id();
    queue.exclusion(message, routing, from, publisher).is_none()
}

impl Sent<'_> {
    /// Why a queue does not accept the message.
    #[inline]
    pub fn exclusion(self, clients: &Clients, queue: &Queue) -> Option<Exclusion> {
        let publisher = || clients.get(self.from?)?.client_id();
        match self.target.queue {
            Some(_) => queue.exclusion_by_name(self.message, publisher),
            None => queue.exclusion(self.message, self.routing, self.from, publisher),
        }
    }

    /// Whether the address of a queue is not too full for the message.
    #[inline]
    pub fn fits(self, view: &View<'_>, queue: &Queue) -> bool {
        !self.overflows || view.admission(queue.address_id()) == Admission::Accept
    }

    /// Whether a queue has a consumer for the message.
    pub fn is_wanted_on(self, queue: &Queue) -> bool {
        queue.has_consumer_for(self.message, self.from.unwrap_or_default())
    }
}

impl Planner<'_> {
    /// Adds the queues for a message. A wildcard address counts as an address of its own, so its anycast queues get a copy.
    #[inline]
    pub(super) fn choose(
        &mut self,
        sent: Sent<'_>,
        matches: Option<&Matches>,
        chosen: &mut Chosen,
    ) {
        if let Some(queue) = sent.target.queue {
            return self.choose_among(&[queue], sent, chosen);
        }
        let reach = self.view.matching_queues(sent.target.address);
        // The queues of the full address come first.
        let full = sent
            .overflows
            .then(|| self.view.address(sent.target.address))
            .flatten();
        let reach = reach
            .get(full.map_or(0, |it| it.queues.len())..)
            .unwrap_or_default();
        match matches.filter(|_| !sent.overflows) {
            Some(matches) => self.choose_among(&matches.choose(reach, chosen), sent, chosen),
            None => {
                let candidates = self.candidates(reach, sent);
                self.choose_among(candidates.as_deref().unwrap_or(reach), sent, chosen);
            }
        }
    }

    /// Those of many queues that the indexes of their filters do not rule out.
    #[inline]
    fn candidates(&mut self, reach: &[QueueId], sent: Sent<'_>) -> Option<Vec<QueueId>> {
        let View { store, clients, .. } = self.view;
        if reach.len() < INDEXED_MIN
            || self.view.reach_max < usize::MAX
            || !self.view.creations().is_empty()
        {
            return None;
        }
        let publisher = || clients.get(sent.from?)?.client_id();
        let message = WithPublisher {
            message: sent.message,
            publisher,
        };
        store
            .state()
            .candidates(reach, &message, &mut self.advances.lookups)
    }

    fn choose_among(&mut self, reach: &[QueueId], sent: Sent<'_>, chosen: &mut Chosen) {
        let (view, advances, message) = (&self.view, &mut self.advances, sent.message);
        // One unit covers a direct delivery, too.
        advances.work += reach.len();
        if !message.durable {
            chosen.volatile.reserve(reach.len());
        }
        let mut anycast: SmallVec<[&Queue; 4]> = SmallVec::new();
        for queue in reach
            .iter()
            .filter_map(|id| view.queue(*id))
            .filter(|it| sent.fits(view, it))
        {
            let exclusion = sent.exclusion(view.clients, queue);
            if let Some(has_matched) = queue.filter_result(exclusion) {
                advances.filters.push((queue.id(), has_matched));
            }
            match (exclusion, queue.routing()) {
                (Some(_), _) => {}
                (None, RoutingType::Anycast) if reach.len() > 1 => anycast.push(queue),
                (None, _) => chosen.add(queue, message),
            }
        }
        // The queues of one address are adjacent in `reach`.
        for candidates in anycast.chunk_by(|a, b| a.address_id() == b.address_id()) {
            chosen.add(
                next_anycast(view, candidates, sent, &mut advances.anycast),
                message,
            );
        }
    }

    /// Adds the queues that the sender has named, if the address reaches them. As in Artemis, their filters do not apply. A
    /// message for the queue of a further node takes another hop.
    pub(super) fn choose_named(
        &mut self,
        sent: Sent<'_>,
        named: &[QueueId],
        arrival: Arrival,
        chosen: &mut Chosen,
        nodes: &mut Forwards,
    ) {
        let (view, message) = (&self.view, sent.message);
        let is_reached = |address| {
            arrival.origin.is_replica() || reaches(view.store.settings(), message, address)
        };
        for id in named {
            if let Some(queue) = view.queue(*id) {
                if !sent.overflows
                    && (arrival.custody != Custody::Operator || queue.is_open())
                    && (queue.address_id() == sent.target.address
                        || is_reached(queue.address_name()))
                {
                    chosen.add(queue, message);
                }
            } else if let Some(binding) = view
                .cluster
                .bindings
                .get(*id)
                .filter(|it| is_reached(&it.announced.address))
            {
                nodes.add(binding);
            }
        }
    }
}

/// Picks among the anycast queues of one address, round-robin. As in Artemis, queues without a consumer for the message
/// are skipped if another queue has one.
fn next_anycast<'q>(
    view: &View<'_>,
    candidates: &[&'q Queue],
    sent: Sent<'_>,
    positions: &mut Vec<(AddressId, usize)>,
) -> &'q Queue {
    let Some(address) = view
        .address(candidates[0].address_id())
        .filter(|_| candidates.len() > 1)
    else {
        return candidates[0];
    };
    let advanced = positions.iter().rfind(|it| it.0 == address.record.id);
    let position = advanced.map_or(address.next_anycast, |it| it.1);
    let in_turn =
        |skipped: usize| candidates[(position % candidates.len() + skipped) % candidates.len()];
    let skipped = (0..candidates.len())
        .find(|it| sent.is_wanted_on(in_turn(*it)))
        .unwrap_or(0);
    positions.push((address.record.id, position.wrapping_add(skipped + 1)));
    in_turn(skipped)
}
