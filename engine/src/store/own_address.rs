// SPDX-License-Identifier: Apache-2.0
//! The addresses that the broker keeps for itself.

use hind_model::advisory;
use hind_model::site::mirror::QUEUE_PREFIX;

use crate::mqtt_state::retained::RESERVED;
use crate::settings::ClusteredSettings;
use crate::settings::store_and_forward::KEPT;

/// Whether other brokers learn of an address and its queues. They do not if it is one of the broker's own.
pub(crate) fn is_announced(settings: &ClusteredSettings, address: &str) -> bool {
    !own_prefixes(settings).any(|own| address.starts_with(own))
}

/// The starts of the broker's own addresses.
pub(crate) fn own_prefixes(settings: &ClusteredSettings) -> impl Iterator<Item = &str> {
    let management = &settings.management;
    let own: [&str; 7] = [
        KEPT,
        &settings.cluster.internal_prefix,
        &management.address,
        &management.notification_address,
        advisory::PREFIX,
        RESERVED,
        QUEUE_PREFIX,
    ];
    own.into_iter().filter(|it| !it.is_empty())
}
