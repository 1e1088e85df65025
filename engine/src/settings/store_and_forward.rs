// SPDX-License-Identifier: Apache-2.0
//! The names and address settings of store-and-forward queues.

use std::time::Duration;

use hind_model::address::settings::{AddressFullPolicy, AddressSettings, DeletionPolicy};

use super::ClusteredSettings;

/// What follows `internal-naming-prefix` in their names.
pub(crate) const INFIX: &str = "sf.";

/// Whether this is the name of a store-and-forward queue, or of its address.
pub(crate) fn is_store_and_forward(settings: &ClusteredSettings, name: &str) -> bool {
    let rest = name.strip_prefix(&*settings.cluster.internal_prefix);
    rest.is_some_and(|rest| rest.starts_with(INFIX))
}

/// Overrides the settings that would lose, reorder or refuse messages which are already acknowledged to their producers.
/// The size limits stay, and decide when paging begins.
pub(crate) fn make_lossless(settings: AddressSettings) -> AddressSettings {
    AddressSettings {
        address_full_policy: AddressFullPolicy::Page,
        page_limit_bytes: None,
        page_limit_messages: None,
        page_full_policy: None,
        max_delivery_attempts: None,
        redelivery_delay: Duration::ZERO,
        redistribution_delay: None,
        slow_consumer_threshold: None,
        retroactive_message_count: 0,
        config_delete_queues: DeletionPolicy::Off,
        config_delete_addresses: DeletionPolicy::Off,
        ..settings
    }
}

/// The settings of a mirror's queue. It pages early, so that a target that is down does not take the memory of other addresses.
pub(crate) fn of_mirror(settings: AddressSettings) -> AddressSettings {
    const MEMORY_MAX: u64 = 32 << 20;
    let max_size_bytes = settings.max_size_bytes.unwrap_or(MEMORY_MAX);
    AddressSettings {
        max_size_bytes: Some(max_size_bytes.min(MEMORY_MAX)),
        ..make_lossless(settings)
    }
}

/// The queue on which a mirror's target holds the events of unfinished transactions, and its address.
pub(crate) const HELD_EVENTS: &str = "$ACTIVEMQ_ARTEMIS_MIRROR.held";

/// The settings of that address. It never pages, also not in a merge, because the events are applied from memory.
pub(crate) fn of_held_events(settings: AddressSettings) -> AddressSettings {
    AddressSettings {
        address_full_policy: AddressFullPolicy::Fail,
        max_size_bytes: None,
        max_size_messages: None,
        ..make_lossless(settings)
    }
}

/// The queue of the publications that a broker keeps while its pair may be split, and its address.
pub(crate) const KEPT: &str = "$.artemis.internal.split-brain";
