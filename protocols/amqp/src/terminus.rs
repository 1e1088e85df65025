// SPDX-License-Identifier: Apache-2.0
//! Sources and targets: the address and routing type that one names, and the defaults that the broker states [AMQP 3.5].

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;

use crate::codec::{Described, Descriptor, Items, Map, Symbols, Value};
use crate::fault::{Fault, Scope, condition};
use crate::options::Options;

/// A parameter that may follow `?` in the address of a source.
const PRIORITY: &str = "consumer-priority=";

/// The outcomes that a source supports.
pub(crate) const OUTCOMES: [&str; 4] = [
    "amqp:accepted:list",
    "amqp:rejected:list",
    "amqp:released:list",
    "amqp:modified:list",
];

/// The default outcome unless the client names another: `modified` with `delivery-failed`. It counts as a delivery
/// attempt, so that the message is not redelivered for ever.
pub(crate) const FAILED: Described<'static> = Described {
    descriptor: Descriptor::Code(0x27),
    encoded: &[0xc0, 2, 1, 0x41],
};

/// The lifetime policy of a dynamic node [AMQP 3.5.10].
pub(crate) const DELETE_ON_CLOSE: Map<'static> = Map(Items {
    count: 2,
    encoded: b"\xa3\x0flifetime-policy\0\x53\x2b\x45",
});

/// The address that a link sends to or receives from.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Node {
    /// The address or FQQN, without prefix.
    pub address: Arc<str>,
    /// The routing type that a capability or a prefix asks for.
    pub routing: Option<RoutingType>,
    /// The `consumer-priority` parameter of the address.
    pub priority: Option<i8>,
}

impl Node {
    /// Parses an address with the acceptor's prefixes.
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

    /// Parses the address and capabilities of a terminus.
    ///
    /// # Errors
    /// The address is not a string, or its `consumer-priority` is invalid.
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
                "the address of a terminus is not a string",
            ));
        };
        let mut node = Self::named(text, options);
        if node.priority.is_none() && text.contains(PRIORITY) {
            let detail = "the consumer-priority in the address is not a number from -128 to 127";
            let scope = Scope::Link(handle);
            return Err(Fault::refused(scope, condition::INVALID_FIELD, detail));
        }
        node.routing = wanted_routing(capabilities).or(node.routing);
        Ok(node)
    }
}

/// Strips the acceptor's longest matching prefix.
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

/// The routing type that the capabilities of a terminus ask for.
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
