// SPDX-License-Identifier: Apache-2.0
//! Keeps the messages of a queue from a reader of its history who may not browse that queue.

use std::sync::Arc;

use hind_model::address::name::{QUALIFIER, split_fqqn};
use hind_model::address::routing_type::RoutingType;
use hind_model::message::Message;
use hind_model::security::permissions::Permission;
use hind_model::security::user::Identity;

use crate::store::Store;

/// The FQQNs of an address whose own security settings deny a user `browse`, in ascending order.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct DeniedQueues(Vec<Arc<str>>);

impl DeniedQueues {
    pub fn of(store: &Store, address: &str, user: &Identity) -> Self {
        let (settings, prefix) = (store.settings(), [address, QUALIFIER].concat());
        let rules = settings
            .security
            .exact_with_prefix(&prefix)
            .filter(|_| settings.security_enabled && !user.is_member);
        Self(
            rules
                .filter(|(_, it)| !it.allows(Permission::Browse, &user.roles))
                .map(|(name, _)| name.into())
                .collect(),
        )
    }

    pub fn first(&self) -> Option<&Arc<str>> {
        self.0.first()
    }

    /// One that may have got any message of the address for itself. The user then gets none.
    pub fn anycast(&self, store: &Store) -> Option<&Arc<str>> {
        self.0.iter().find(|fqqn| {
            let (address, queue) = split_fqqn(fqqn);
            match store.queues().qualified(fqqn) {
                Some(queue) => queue.routing() == RoutingType::Anycast,
                // The history outlives an auto-deleted queue and its address.
                None => {
                    queue == Some(address)
                        || store
                            .addresses()
                            .named(address)
                            .is_some_and(|it| it.record.anycast)
                }
            }
        })
    }

    pub fn includes(&self, other: &Self) -> bool {
        other.0.iter().all(|it| self.0.binary_search(it).is_ok())
    }

    /// Whether the message was sent to one of them.
    pub fn hides(&self, message: &Message) -> bool {
        self.0.binary_search(&message.address).is_ok()
    }
}
