// SPDX-License-Identifier: Apache-2.0
//! Messages that name their queues in the [`ROUTE_TO`] property. A cluster member uses it for the queues that it has selected,
//! and `artemis data imp` to restore a message only to the queues that it was exported from.
//!
//! The ids are trusted here: [`forwarded`](super::forwarded) has removed those that the sender may not name.

use hind_model::address::name::split_fqqn;
use hind_model::id::QueueId;
use hind_model::message::Message;
use hind_model::message::properties::{ROUTE_TO, Value};

use crate::settings::ClusteredSettings;
use crate::store::chosen::Named;

/// Whether `address` is the message's, or a wildcard address that matches it.
pub(crate) fn reaches(settings: &ClusteredSettings, message: &Message, address: &str) -> bool {
    let sent_to = split_fqqn(&message.address).0;
    address == sent_to || settings.wildcard.matches(address, sent_to)
}

/// The distinct queue ids in a property, if the message has it.
pub(super) fn ids_in(message: &Message, property: &str) -> Option<Named> {
    let Value::Bytes(numbers) = message.properties.get(property)? else {
        return None;
    };
    let numbers = numbers.as_chunks::<8>().0.iter();
    let mut named: Named = numbers.map(|it| QueueId(u64::from_be_bytes(*it))).collect();
    named.sort_unstable();
    named.dedup();
    Some(named)
}

/// Removes the forwarding headers from a message, and returns the queue ids in [`ROUTE_TO`].
#[inline]
pub(super) fn take_named(message: &mut Message) -> Option<Named> {
    if !message.properties.has_forwarding_headers() {
        return None;
    }
    let named = ids_in(message, ROUTE_TO);
    message.properties = message.properties.without_forwarding_headers();
    named
}
