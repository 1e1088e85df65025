// SPDX-License-Identifier: Apache-2.0
//! The header by which the messages of a scale-down name their queues at the target.

use std::collections::BTreeMap;

use hind_model::message::properties::{ROUTE_TO, ROUTED_ANYCAST};
use hind_model::message::{Message, Value};

/// How the queue ids of each message are found. A `property` holds those of a store-and-forward queue's node.
#[derive(Debug)]
pub(in crate::outgoing) enum Routes {
    /// All messages go to the queue with this id.
    Fixed(u64),
    /// The ids are sent as they are, in this header.
    Passed {
        property: String,
        header: &'static str,
    },
    /// The ids are replaced by those of the target. Queues without a replacement have ended.
    Replaced {
        property: String,
        /// `Err`: why the replacement cannot take messages.
        ids: BTreeMap<u64, Result<u64, String>>,
    },
}

impl Routes {
    /// Why one of the message's queues cannot take it.
    pub fn obstacle(&self, message: &Message) -> Option<&String> {
        let Self::Replaced { property, ids } = self else {
            return None;
        };
        let Value::Bytes(former) = message.properties.get(property)? else {
            return None;
        };
        let mut former = former.as_chunks::<8>().0.iter();
        former.find_map(|id| ids.get(&u64::from_be_bytes(*id))?.as_ref().err())
    }

    /// The header and its value; `None`: the target chooses the queues.
    pub fn of(&self, message: &Message) -> Option<(&'static str, Vec<u8>)> {
        let named = |property: &str| match message.properties.get(property) {
            Some(Value::Bytes(ids)) => Some(ids),
            _ => None,
        };
        match self {
            Self::Fixed(id) => Some((ROUTE_TO, id.to_be_bytes().into())),
            Self::Passed { property, header } => Some((header, named(property)?.into())),
            Self::Replaced { property, ids } => {
                let former = named(property)?.as_chunks::<8>().0.iter();
                let new = former.filter_map(|id| ids.get(&u64::from_be_bytes(*id))?.as_ref().ok());
                let new = Vec::from_iter(new.flat_map(|id| id.to_be_bytes()));
                // Any queue of its address may take an anycast message whose own is gone.
                (!new.is_empty() || !is_anycast(message)).then_some((ROUTE_TO, new))
            }
        }
    }
}

fn is_anycast(message: &Message) -> bool {
    match message.properties.get(ROUTED_ANYCAST) {
        Some(Value::Boolean(is_anycast)) => is_anycast,
        _ => message.asked_routing() == Some(1),
    }
}
