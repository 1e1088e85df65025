// SPDX-License-Identifier: Apache-2.0
//! The record of a queue of another cluster node. FORMAT.md, "Remote bindings".

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::id::QueueId;

use crate::storage::layout::{Reader, Sink};

const ANYCAST: u8 = 1;
const MULTICAST: u8 = 2;
const DURABLE: u8 = 4;

/// A queue as a member of the cluster has announced it.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct RemoteBindingRecord {
    /// The id of the binding on this node.
    pub id: QueueId,
    /// The id by which a message names the queue to the member.
    pub remote_id: u64,
    /// The hops from the member to the queue.
    pub distance: u32,
    /// `None` if the member has not stated it.
    pub routing: Option<RoutingType>,
    /// The member has stated that the queue is durable. Artemis states nothing.
    pub is_durable: bool,
    /// The name of the member's store-and-forward queue.
    pub member: Arc<str>,
    /// The queue's address.
    pub address: Arc<str>,
    /// The queue's name followed by the id of its node.
    pub cluster_name: Arc<str>,
    /// The address of an anycast queue, and the name of a multicast one.
    pub routing_name: Arc<str>,
    /// Empty for none.
    pub filter: Arc<str>,
}

impl RemoteBindingRecord {
    pub(super) fn encode(&self, out: &mut impl Sink) {
        out.u64s([self.id.0, self.remote_id]);
        out.u32(self.distance);
        let routing = match self.routing {
            None => 0,
            Some(RoutingType::Anycast) => ANYCAST,
            Some(RoutingType::Multicast) => MULTICAST,
        };
        out.u8(routing | if self.is_durable { DURABLE } else { 0 });
        out.text(&self.member);
        out.text(&self.address);
        out.text(&self.cluster_name);
        out.text(&self.routing_name);
        out.text(&self.filter);
    }

    pub(super) fn decode(mut from: Reader<'_>) -> Option<Self> {
        let (id, remote_id, distance) = (QueueId(from.u64()?), from.u64()?, from.u32()?);
        let bits = from.bits(ANYCAST | MULTICAST | DURABLE)?;
        let record = Self {
            id,
            remote_id,
            distance,
            routing: match bits & !DURABLE {
                0 => None,
                ANYCAST => Some(RoutingType::Anycast),
                MULTICAST => Some(RoutingType::Multicast),
                _ => return None,
            },
            is_durable: bits & DURABLE != 0,
            member: from.shared_text()?,
            address: from.shared_text()?,
            cluster_name: from.shared_text()?,
            routing_name: from.shared_text()?,
            filter: from.shared_text()?,
        };
        from.end()?;
        Some(record)
    }
}
