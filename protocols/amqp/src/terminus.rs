// SPDX-License-Identifier: Apache-2.0
//! What a client says of the two ends of a link, in the words of the broker [AMQP 3.5].

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;

use crate::codec::{Symbols, Value};
use crate::fault::{Fault, Scope, condition};
use crate::options::Options;

/// What may stand behind the address of a source.
const PRIORITY: &str = "consumer-priority=";

/// A node that somebody sends to or receives from.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Node {
    /// The address or FQQN, without prefix.
    pub address: Arc<str>,
    /// Asked for by a capability or a prefix.
    pub routing: Option<RoutingType>,
    /// `consumer-priority` behind the address.
    pub priority: Option<i8>,
}

impl Node {
    /// What an address means on one acceptor.
    pub fn named(text: &str, options: &Options) -> Self {
        let (name, parameters) = text.split_once('?').unwrap_or((text, ""));
        let (name, routing) = without_prefix(name, options);
        let mut parameters = parameters.split('&');
        let priority = parameters.find_map(|pair| pair.strip_prefix(PRIORITY));
        Self {
            address: name.into(),
            routing,
            priority: priority.and_then(|priority| priority.parse().ok()),
        }
    }

    /// The same of the address that stands in a terminus.
    ///
    /// # Errors
    /// It is no text, or what it says of a consumer is none.
    pub fn read(
        address: Value<'_>,
        capabilities: &Symbols<'_>,
        options: &Options,
        handle: u32,
    ) -> Result<Self, Fault> {
        let Value::String(text) = address else {
            return Err(Fault::violation(
                Scope::Link(handle),
                condition::INVALID_FIELD,
                "AMQP 3.2.15",
                "the address of a terminus is no string",
            ));
        };
        let mut node = Self::named(text, options);
        if node.priority.is_none() && text.contains(PRIORITY) {
            let detail = "the consumer-priority of an address is no number from -128 to 127";
            let scope = Scope::Link(handle);
            return Err(Fault::refused(scope, condition::INVALID_FIELD, detail));
        }
        node.routing = wanted_routing(capabilities).or(node.routing);
        Ok(node)
    }
}

/// Cuts the longest matching prefix of the acceptor off.
fn without_prefix<'a>(name: &'a str, options: &Options) -> (&'a str, Option<RoutingType>) {
    let all = |prefixes: &'_ [Arc<str>], routing| {
        let matching = prefixes
            .iter()
            .filter(|prefix| name.starts_with(&***prefix));
        let longest = matching.map(|prefix| prefix.len()).max();
        longest.map(|length| (length, routing))
    };
    let anycast = all(&options.anycast_prefixes, RoutingType::Anycast);
    let multicast = all(&options.multicast_prefixes, RoutingType::Multicast);
    match anycast
        .into_iter()
        .chain(multicast)
        .max_by_key(|(length, _)| *length)
    {
        Some((length, routing)) => (&name[length..], Some(routing)),
        None => (name, None),
    }
}

/// What the capabilities of a terminus say of its node.
pub(crate) fn wanted_routing(capabilities: &Symbols<'_>) -> Option<RoutingType> {
    capabilities
        .0
        .iter()
        .find_map(|capability| match *capability {
            "queue" | "temporary-queue" => Some(RoutingType::Anycast),
            "topic" | "temporary-topic" => Some(RoutingType::Multicast),
            _ => None,
        })
}
