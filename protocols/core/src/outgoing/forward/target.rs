// SPDX-License-Identifier: Apache-2.0
//! The checks of a bridge's target before anything is sent: its node id and the forwarding address.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::protocol::Close;
use hind_model::topology::Member;

use crate::codec::packet::address::BindingQueryResponse;
use crate::outgoing::link::{JobResult, failed};

/// Finds the node id of an Artemis broker in its initial topology, which does not mark the sender.
#[derive(Debug, Default)]
pub(in crate::outgoing) struct Identification {
    /// The first node, while there is no second.
    only: Option<Arc<str>>,
    has_seen_node: bool,
    /// The node that has last announced the dialled address, and the number of that announcement.
    at_address: Option<(i64, Arc<str>)>,
}

impl Identification {
    pub fn add(&mut self, node: &Member, dialled: &str) {
        let is_first = !std::mem::replace(&mut self.has_seen_node, true);
        self.only = is_first.then(|| Arc::clone(&node.node_id));
        let is_newest = self.at_address.as_ref().is_none_or(|it| it.0 < node.event);
        if is_newest && node.active.as_deref() == Some(dialled) {
            self.at_address = Some((node.event, Arc::clone(&node.node_id)));
        }
    }

    pub fn node_id(&self) -> Option<Arc<str>> {
        let at_address = self.at_address.as_ref().map(|it| &it.1);
        at_address.or(self.only.as_ref()).cloned()
    }
}

/// The messages of a store-and-forward queue name queues by their ids, which mean something else on another node.
pub(super) fn check_node(found: Option<&str>, wanted: &str) -> JobResult {
    match found {
        Some(found) if found == wanted => Ok(()),
        Some(found) => Err(failed(format!(
            "the broker there is node {found}, not node {wanted}"
        ))),
        None => Err(failed(format!(
            "the broker there does not announce this address for node {wanted}"
        ))),
    }
}

/// Splits a forwarding address that is an FQQN.
pub(super) fn address_and_queue(name: &str) -> (&str, Option<&str>) {
    match name.split_once("::") {
        Some((address, queue)) => (address, Some(queue)),
        None => (name, None),
    }
}

/// Whether the forwarding address keeps a message without the help of a divert. The target confirms a message that reaches no
/// queue, and discards it; that is right only for a topic without subscribers.
///
/// # Errors
/// The address, or the queue of an FQQN, does not exist.
pub(super) fn check_address(name: &str, found: &BindingQueryResponse) -> Result<bool, Close> {
    if !found.exists {
        return Err(address_fault(name, "does not exist"));
    }
    // An older broker does not state the routing types.
    let may_be_topic = found.routing.0.as_ref().is_none_or(|it| it.multicast);
    match address_and_queue(name).1 {
        // The name of a queue on another node ends with that node's id.
        Some(queue) if found.queues.iter().any(|it| it.0.contains(queue)) => Ok(true),
        Some(_) => Err(address_fault(name, "has no queue")),
        None => Ok(may_be_topic || !found.queues.is_empty()),
    }
}

/// The routing type that an address with queues lacks. Artemis confirms a message of that type, and routes it to none of them.
pub(super) fn discarded_routing(name: &str, found: &BindingQueryResponse) -> Option<RoutingType> {
    let has_queues = !found.queues.is_empty() && address_and_queue(name).1.is_none();
    let types = found.routing.0.as_ref().filter(|_| has_queues)?;
    match (types.anycast, types.multicast) {
        (true, false) => Some(RoutingType::Multicast),
        (false, true) => Some(RoutingType::Anycast),
        _ => None,
    }
}

/// Ends an attempt because of its forwarding address.
pub(super) fn address_fault(name: &str, fault: &str) -> Close {
    failed(format!(
        "the forwarding address {name} {fault} at the target; create it there"
    ))
}
