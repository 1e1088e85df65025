// SPDX-License-Identifier: Apache-2.0
//! What only the cluster user may do while security is enabled, whatever the security settings grant to others.

use hind_model::address::name::split_fqqn;
use hind_model::message::Message;
use hind_model::security::permissions::Permission;
use hind_model::uuid::Uuid;

use crate::settings::ClusteredSettings;
use crate::settings::store_and_forward::{KEPT, is_store_and_forward};

/// Whether the permission on an address or FQQN concerns a store-and-forward queue, or a queue from which a member reads
/// notifications. Browsing changes nothing, and is left to the security settings.
pub(crate) fn is_reserved(
    settings: &ClusteredSettings,
    permission: Permission,
    name: &str,
) -> bool {
    // That queue has the messages of all addresses.
    if name.starts_with(KEPT) || name.ends_with(KEPT) {
        return true;
    }
    if settings.cluster.connections.is_empty() || permission == Permission::Browse {
        return false;
    }
    let (address, queue) = split_fqqn(name);
    let is_of_member = |queue: &str| {
        let id = queue.strip_prefix("notif.").and_then(|rest| rest.get(..36));
        *address == *settings.management.notification_address && id.and_then(Uuid::parse).is_some()
    };
    is_store_and_forward(settings, address)
        || queue.is_some_and(|queue| is_store_and_forward(settings, queue) || is_of_member(queue))
}

/// Whether other nodes would take a message for a notification of this broker.
pub(crate) fn poses_as_notification(settings: &ClusteredSettings, message: &Message) -> bool {
    let is_of_broker =
        |name: &[u8]| name == b"_AMQ_NotifType" || name.starts_with(b"_AMQ_RESET_QUEUE_DATA");
    !settings.cluster.connections.is_empty()
        && message
            .address
            .starts_with(&*settings.management.notification_address)
        && *split_fqqn(&message.address).0 == *settings.management.notification_address
        && message.properties.has_name(is_of_broker)
}
