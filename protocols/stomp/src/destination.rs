// SPDX-License-Identifier: Apache-2.0
//! Resolves a `destination` header to an address and a routing type.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;

use crate::fault::Fault;
use crate::options::Options;

/// What a `destination` header means on one acceptor.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Destination {
    /// The address or FQQN, without prefix.
    pub address: Arc<str>,
    /// The prefix that was stripped. It is restored in the `destination` header of deliveries.
    pub prefix: Option<Arc<str>>,
    /// The routing type that the prefix selects.
    pub routing: Option<RoutingType>,
}

impl Destination {
    /// Strips the acceptor's longest matching prefix.
    pub fn resolve(text: &str, options: &Options) -> Self {
        let anycast = options
            .anycast_prefixes
            .iter()
            .map(|prefix| (prefix, RoutingType::Anycast));
        let multicast = options
            .multicast_prefixes
            .iter()
            .map(|prefix| (prefix, RoutingType::Multicast));
        let found = anycast
            .chain(multicast)
            .filter(|(prefix, _)| text.starts_with(&***prefix))
            .max_by_key(|(prefix, _)| prefix.len());
        match found {
            Some((prefix, routing)) => Self {
                address: Arc::from(&text[prefix.len()..]),
                prefix: Some(Arc::clone(prefix)),
                routing: Some(routing),
            },
            None => Self {
                address: Arc::from(text),
                prefix: None,
                routing: None,
            },
        }
    }
}

/// The value of a `destination-type` or `subscription-type` header.
pub(crate) fn routing_type(header: &'static str, value: &str) -> Result<RoutingType, Fault> {
    if value.eq_ignore_ascii_case("ANYCAST") {
        Ok(RoutingType::Anycast)
    } else if value.eq_ignore_ascii_case("MULTICAST") {
        Ok(RoutingType::Multicast)
    } else {
        Err(Fault::header_value(
            "Artemis manual §STOMP",
            header,
            value,
            "ANYCAST or MULTICAST",
        ))
    }
}

/// Caches the last destination, because a client usually sends to the same one repeatedly.
#[derive(Debug, Default)]
pub(crate) struct LastDestination(Option<(Box<str>, Destination)>);

impl LastDestination {
    /// Resolves a `destination` header.
    pub fn get(&mut self, text: &str, options: &Options) -> &Destination {
        let hit = matches!(&self.0, Some((last, _)) if **last == *text);
        if !hit {
            self.0 = None;
        }
        let (_, destination) = self
            .0
            .get_or_insert_with(|| (Box::from(text), Destination::resolve(text, options)));
        destination
    }
}
