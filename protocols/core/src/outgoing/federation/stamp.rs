// SPDX-License-Identifier: Apache-2.0
//! What a federation changes in each message: its address, its hop count and path, and the headers of the transformer.

use std::sync::Arc;

use hind_model::address::name::{QUALIFIER, WildcardSyntax};
use hind_model::address::routing_type::RoutingType;
use hind_model::message::properties::{HOPS, ROUTING_TYPE};
use hind_model::message::{Message, PropertiesBuilder, Value};
use hind_model::site::{Link, Scope};

use crate::codec::Head;

/// The ids of the nodes from which Hind has federated a message of an address, separated by commas. Artemis passes it on.
pub(super) const PATH: &str = "_AMQ_FederatedFrom";
/// The longest path that is continued, in bytes: that of more than 100 nodes.
const PATH_MAX: usize = 4096;
/// With one of these properties, a message to the right address is a request to management or a notification.
const PRIVILEGED: [&str; 2] = ["_AMQ_ResourceName", "_AMQ_NotifType"];

/// Where a link's messages are sent.
#[derive(Debug)]
pub(super) struct Destination {
    /// The address, or the FQQN of a queue.
    name: Arc<str>,
    /// Set if that is a wildcard address.
    wildcard: Option<WildcardSyntax>,
}

impl Destination {
    pub fn of(link: &Link) -> Self {
        let address = &link.local.address;
        match &link.local.queue {
            Some(queue) => Self {
                name: format!("{address}{QUALIFIER}{queue}").into(),
                wildcard: None,
            },
            None => Self {
                name: Arc::clone(address),
                wildcard: link.wildcard,
            },
        }
    }

    /// A message for a wildcard subscription keeps its own address, unless that could reach the broker itself.
    pub fn address(&self, head: &Head) -> Arc<str> {
        let own = self.wildcard.and_then(|syntax| {
            let own = head.address()?.to_text_lossy();
            let is_plain = !own.starts_with('$')
                && !own.contains(QUALIFIER)
                && (PRIVILEGED.iter()).all(|name| head.properties().get(name).is_none());
            (is_plain && syntax.matches(&self.name, &own)).then_some(own)
        });
        own.map_or_else(|| Arc::clone(&self.name), Arc::from)
    }
}

/// Applies the link's policy to a message from the node `from`.
pub(super) fn stamp(message: &mut Message, link: &Link, from: Option<&str>) {
    let (counts_hops, headers) = (link.policy.scope == Scope::Address, &link.policy.headers);
    let routing = Value::Byte(i8::from(link.routing == RoutingType::Anycast));
    // A cluster bridge would ask for the other site's routing type, and reach no queue.
    let has_other_routing = (message.properties.get(ROUTING_TYPE)).is_some_and(|it| it != routing);
    if !counts_hops && !has_other_routing && headers.is_empty() {
        return;
    }
    let before = &message.properties;
    let path = from.filter(|_| counts_hops).and_then(|from| {
        let path = match before.text(PATH) {
            None => from.to_owned(),
            Some(path) if path.contains(from) => return None,
            Some(path) => format!("{path},{from}"),
        };
        (path.len() <= PATH_MAX).then_some(path)
    });
    let mut properties = PropertiesBuilder::with_capacity(before.encoded().len() + 96);
    properties.extend(before, |name| {
        let is_replaced = counts_hops && name == HOPS.as_bytes()
            || path.is_some() && name == PATH.as_bytes()
            || has_other_routing && name == ROUTING_TYPE.as_bytes()
            || headers.iter().any(|(header, _)| header.as_bytes() == name);
        !is_replaced
    });
    if counts_hops {
        let hops = message.hops().unwrap_or(0).saturating_add(1);
        let hops = i32::try_from(hops).unwrap_or(i32::MAX);
        properties.push(HOPS, Value::Bytes(&hops.to_be_bytes()));
    }
    if let Some(path) = &path {
        properties.push(PATH, Value::Text(path));
    }
    if has_other_routing {
        properties.push(ROUTING_TYPE, routing);
    }
    for (name, value) in headers {
        properties.push(name, Value::Text(value));
    }
    message.properties = properties.finish();
}
