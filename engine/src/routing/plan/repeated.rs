// SPDX-License-Identifier: Apache-2.0
//! Keeps a send that its producer has [repeated on another node](crate::store::received_sends) from the queues that have got it.

use hind_model::address::routing_type::RoutingType;
use hind_model::ordered::OrderedSet;

use super::{Hop, Planner};
use crate::cluster::outbound::routing_name;
use crate::queue::Queue;
use crate::store::chosen::Named;
use crate::store::received_sends::SendId;

impl Planner<'_> {
    /// Takes each routing name from a hop under which a local queue has got the send. `id` is that of the first hop.
    #[cold]
    pub(super) fn leave_out_served(&self, id: SendId, hop: &mut Hop) {
        let (store, bindings) = (self.view.store, &self.view.cluster.bindings);
        let id = self.path.divert_names().fold(id, SendId::behind_divert);
        let served = OrderedSet::from_iter(store.served_queues(id).map(|it| {
            (
                it.address_name(),
                routing_name(it),
                it.routing() == RoutingType::Anycast,
            )
        }));
        hop.send_id = Some(Box::new(id));
        if served.is_empty() {
            return;
        }
        let is_served = |it: &Queue| {
            served.contains(&(
                it.address_name(),
                routing_name(it),
                it.routing() == RoutingType::Anycast,
            ))
        };
        let mut local = Named::from_iter(
            hop.queues
                .iter()
                .filter(|it| store.queue(*it).is_some_and(is_served)),
        );
        local.sort_unstable();
        hop.queues.remove(&local, store.queues());
        hop.is_repeated = !local.is_empty();
        for (address, name, is_anycast) in served {
            let namesakes = bindings
                .namesakes(address, name)
                .into_iter()
                .flat_map(|it| bindings.of(it));
            for binding in namesakes.filter(|it| {
                it.announced
                    .routing
                    .is_some_and(|it| (it == RoutingType::Anycast) == is_anycast)
            }) {
                hop.is_repeated |= hop.nodes.contains(binding);
                hop.nodes.remove(std::iter::once(binding));
            }
        }
    }
}
