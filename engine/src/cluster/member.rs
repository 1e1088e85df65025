// SPDX-License-Identifier: Apache-2.0
//! Another node of the cluster, as one cluster connection sees it.

use std::sync::Arc;

use hind_model::ha::cluster::MessageLoadBalancing;
use hind_model::id::QueueId;
use hind_model::message::properties::ROUTE_TO;

use super::notification::{Announcement, Lifetime};

/// Identifies a [`Member`] while the broker runs; never reused.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct MemberId(pub u64);

/// A node that messages can be forwarded to.
///
/// Each new link begins with a complete list of the node's bindings, which is a new *generation*. The bindings of earlier
/// generations stay in force until that list is complete, so that no subscription misses a message meanwhile.
#[derive(Debug)]
pub(crate) struct Member {
    /// The index of its cluster connection in the settings.
    pub connection: usize,
    pub node_id: Arc<str>,
    /// The name of its store-and-forward queue, and of that queue's address.
    pub queue_name: Arc<str>,
    /// That queue. It is created again if an operator deletes it.
    pub queue: QueueId,
    /// The property in which a message on that queue has the ids of its remote queues.
    pub route_to: Arc<str>,
    pub balancing: MessageLoadBalancing,
    /// Whether its bridge is connected.
    pub is_connected: bool,
    /// Whether it runs Hind, as of its last connection.
    pub is_hind: bool,
    /// Whether its list has begun on the current link. Earlier notifications are covered by the list.
    pub is_listening: bool,
    /// The number of lists that have begun.
    pub generation: u64,
    /// The last list that was complete. Bindings of earlier generations no longer exist.
    pub complete: u64,
    /// The last generation that ended with an orderly stop.
    pub stopped: Option<u64>,
    /// The number of its bindings.
    pub bindings: usize,
    /// How many of them are of the current generation.
    pub confirmed: usize,
    /// A binding of the current generation was ignored, and that was logged.
    pub has_ignored: bool,
}

impl Member {
    /// A member that is not connected and has no bindings.
    pub fn new(
        connection: usize,
        node_id: Arc<str>,
        (queue, queue_name): (QueueId, Arc<str>),
        balancing: MessageLoadBalancing,
    ) -> Self {
        Self {
            connection,
            node_id,
            route_to: format!("{ROUTE_TO}{queue_name}").into(),
            queue_name,
            queue,
            balancing,
            is_connected: false,
            is_hind: false,
            is_listening: false,
            generation: 0,
            complete: 0,
            stopped: None,
            bindings: 0,
            confirmed: 0,
            has_ignored: false,
        }
    }

    /// Begins a generation.
    pub fn begin_list(&mut self) {
        self.generation += 1;
        self.confirmed = 0;
        self.is_listening = true;
        self.has_ignored = false;
    }

    /// Whether the queue that it announced in this generation no longer exists.
    pub fn has_dropped(&self, announced: &Announcement, generation: u64) -> bool {
        let is_own = announced.distance == 0;
        let is_volatile = announced.lifetime.is_some_and(|it| it != Lifetime::Durable);
        generation < self.complete || is_own && is_volatile && Some(generation) <= self.stopped
    }

    /// Whether new anycast messages are shared with it.
    pub fn shares_load(&self) -> bool {
        use MessageLoadBalancing::{OnDemand, Strict};
        matches!(self.balancing, Strict | OnDemand)
    }

    /// Whether messages without a local consumer may move to it.
    pub fn takes_redistributed(&self) -> bool {
        use MessageLoadBalancing::{OffWithRedistribution, OnDemand};
        matches!(self.balancing, OnDemand | OffWithRedistribution)
    }
}
