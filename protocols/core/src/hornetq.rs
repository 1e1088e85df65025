// SPDX-License-Identifier: Apache-2.0
//! What JMS clients before Artemis 2 expect of addresses: that a prefix tells queues from topics.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;

use crate::codec::hornetq::Destination;

/// What such a client has to find before an address, or it takes the message's destination for invalid; `None`: a prefix
/// is there.
pub(crate) fn missing_prefix(address: &str, routing: RoutingType) -> Option<Arc<str>> {
    if Destination::split(address).is_some() {
        return None;
    }
    let destination = match routing {
        RoutingType::Anycast => Destination::Queue,
        RoutingType::Multicast => Destination::Topic,
    };
    Some(destination.prefix().into())
}

/// What the prefix of an address says of routing, where the acceptor has none and the prefix is a part of the name.
pub(crate) fn routing(address: &str) -> Option<RoutingType> {
    let (destination, _) = Destination::split(address)?;
    Some(match destination.is_anycast() {
        true => RoutingType::Anycast,
        false => RoutingType::Multicast,
    })
}
