// SPDX-License-Identifier: Apache-2.0
//! The `jms.` address prefixes by which JMS clients before Artemis 2 tell queues from topics.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;

use crate::codec::hornetq::Destination;

/// The prefix to add to an address for such a client, which otherwise rejects the destination; `None`: the address has one.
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

/// The routing type that an address's prefix implies, for an acceptor that leaves the prefix in the name.
pub(crate) fn routing(address: &str) -> Option<RoutingType> {
    let (destination, _) = Destination::split(address)?;
    Some(match destination.is_anycast() {
        true => RoutingType::Anycast,
        false => RoutingType::Multicast,
    })
}
