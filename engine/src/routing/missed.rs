// SPDX-License-Identifier: Apache-2.0
//! Finds the subscriptions that have missed a publication, because the broker that accepted it did not know them.
//!
//! That broker names the subscriptions that it knew. It was a site that had not caught up with its mirror, a broker of a split brain,
//! or a node that had just started.

use std::sync::Arc;

use hind_model::id::{AddressId, QueueId};
use hind_model::message::Message;
use hind_model::ordered::OrderedSet;

use super::Router;
use crate::cluster::destination::Destination;
use crate::cluster::notification::Announcement;
use crate::queue::Queue;
use crate::store::mirrors::origin_hash;

/// A queue that may belong to a subscription.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Candidate<'a> {
    Local(&'a Queue),
    /// With the id of its remote binding.
    Remote(QueueId, &'a Announcement),
}

impl<'a> Candidate<'a> {
    /// The address and the name of the queue.
    pub fn names(self) -> (&'a Arc<str>, &'a Arc<str>) {
        match self {
            Self::Local(queue) => (queue.address_name(), queue.name()),
            Self::Remote(_, it) => (&it.address, &it.routing_name),
        }
    }
}

impl Router<'_> {
    /// One local queue or remote binding for each subscription of an address that takes the message and is not `known`, among those
    /// that `may_have_missed` selects. `known` has the sorted hashes of queue names.
    pub(crate) fn missed_subscriptions(
        &mut self,
        address: AddressId,
        message: &Message,
        known: &[u64],
        may_have_missed: impl Fn(&Router<'_>, Candidate<'_>) -> bool,
    ) -> Vec<QueueId> {
        let ids = self.store.addresses_mut().matching_queues(address);
        let (store, bindings) = (&*self.store, &self.cluster.bindings);
        let Some(name) = store.address(address).map(|it| &it.record.name) else {
            return Vec::new();
        };
        let local = ids.iter().filter_map(|id| store.queue(*id));
        let remote = bindings
            .matching_queues(name)
            .flat_map(|(_, it)| bindings.of(it));
        let remote = remote.map(|it| Candidate::Remote(it.id, &it.announced));
        let all = Vec::from_iter(local.map(Candidate::Local).chain(remote));
        let missed = all.iter().filter(|it| {
            known.binary_search(&origin_hash(it.names().1)).is_err() && may_have_missed(self, **it)
        });
        let missed = OrderedSet::from_iter(missed.map(|it| it.names()));
        let queues = Vec::from_iter(missed.into_iter().filter_map(|(address, name)| {
            let subscription = Destination::subscription(address, name);
            self.cluster
                .substitute(store.state(), &subscription, message)
        }));
        let examined = all.len();
        self.store.spend_each(examined);
        queues
    }
}
