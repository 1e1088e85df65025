// SPDX-License-Identifier: Apache-2.0
//! The events that Artemis's `NotificationActiveMQServerPlugin` adds to the management notifications. Those that its logging
//! plugin reports too are passed on from here.

use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, ConnectionId, MessageId, QueueId};
use hind_model::message::{Message, PropertiesBuilder, Value};
use hind_model::settings::PluginOption::{
    self, NotifyAddresses, NotifyConnections, NotifyDelivered, NotifyExpired,
};

use super::Router;
use super::undelivered::{Undeliverable, undelivered_settings};
use crate::cluster::notification::TYPE;
use crate::journal::record::AddressRecord;
use crate::keys::ConsumerKey;
use crate::plugin_log::{log_connection, log_delivered, log_expired};
use crate::queue::Queue;
use crate::store::Store;
use crate::turn::Turn;

/// The units of work for reporting one message.
const REPORTING: u64 = 16;

/// Reports a connection after it has opened, or before it is removed.
pub(crate) fn report_connection(
    router: &mut Router<'_>,
    id: ConnectionId,
    opened: bool,
    turn: &mut Turn<'_>,
) {
    if router.clients.role(id).is_outgoing() {
        return;
    }
    log_connection(router.store, router.clients, id, opened, turn);
    let (Some(to), Some(client)) = (
        notified(router.store, NotifyConnections),
        router.clients.get(id),
    ) else {
        return;
    };
    let mut properties = PropertiesBuilder::default();
    properties.push("_AMQ_ConnectionName", Value::Text(&id.to_string()));
    properties.push("_AMQ_CertSubjectDN", Value::Text("unavailable"));
    properties.push("_AMQ_RemoteAddress", Value::Text(&client.facts.remote()));
    let kind = if opened {
        "CONNECTION_CREATED"
    } else {
        "CONNECTION_DESTROYED"
    };
    router.notify(to, kind, properties, turn);
}

/// Reports an address that has been added or removed.
pub(super) fn report_address(
    router: &mut Router<'_>,
    address: &AddressRecord,
    added: bool,
    turn: &mut Turn<'_>,
) {
    let Some(to) = notified(router.store, NotifyAddresses) else {
        return;
    };
    // Its first subscriber has created it, and did not exist before.
    if address.name == router.store.settings().management.notification_address {
        return;
    }
    let mut properties = PropertiesBuilder::default();
    properties.push("_AMQ_Address", Value::Text(&address.name));
    push_routing_type(&mut properties, !address.multicast);
    let kind = if added {
        "ADDRESS_ADDED"
    } else {
        "ADDRESS_REMOVED"
    };
    router.notify(to, kind, properties, turn);
}

/// Reports the delivery of a message to a consumer.
#[cold]
pub(crate) fn report_delivery(
    router: &mut Router<'_>,
    queue: QueueId,
    to: ConsumerKey,
    message: &Message,
    turn: &mut Turn<'_>,
) {
    router.store.spend(REPORTING);
    let queue = router.store.queue(queue);
    let Some(queue) = queue.filter(|_| !router.clients.role(to.0).is_outgoing()) else {
        return;
    };
    log_delivered(router.store, queue, to, message.id, turn);
    if let Some((address, mut properties)) =
        message_notification(router.store, NotifyDelivered, queue, message)
    {
        properties.push("_AMQ_ConsumerName", Value::Long(to.1.0.cast_signed()));
        router.notify(address, "MESSAGE_DELIVERED", properties, turn);
    }
}

/// Reports an expired message, before it leaves its queue.
pub(crate) fn report_expiry(
    router: &mut Router<'_>,
    queue: QueueId,
    id: MessageId,
    turn: &mut Turn<'_>,
) {
    let queue = router.store.queue(queue);
    let Some((queue, entry)) = queue.and_then(|queue| Some((queue, queue.entry(id)?))) else {
        return;
    };
    let settings =
        undelivered_settings(router.store, queue, &entry.message, Undeliverable::Expired);
    log_expired(
        router.store,
        &entry.message,
        Undeliverable::Expired.address(&settings),
        turn,
    );
    if let Some((address, properties)) =
        message_notification(router.store, NotifyExpired, queue, &entry.message)
    {
        router.notify(address, "MESSAGE_EXPIRED", properties, turn);
    }
}

/// The notification address, if the option is on and the address has a queue.
fn notified(store: &Store, option: PluginOption) -> Option<AddressId> {
    let is_on = store.plugins().has(option);
    is_on.then(|| store.notification_address()).flatten()
}

/// The address and common properties of a notification about a message. `None` for a message that is a notification
/// itself, wherever a divert or wildcard has taken it: each one would cause the next.
fn message_notification(
    store: &Store,
    option: PluginOption,
    queue: &Queue,
    message: &Message,
) -> Option<(AddressId, PropertiesBuilder)> {
    let to = notified(store, option)?;
    if queue.address_id() == to || message.properties.get(TYPE).is_some() {
        return None;
    }
    let mut properties = PropertiesBuilder::default();
    properties.push("_AMQ_Address", Value::Text(queue.address_name()));
    push_routing_type(&mut properties, queue.routing() == RoutingType::Anycast);
    properties.push("_AMQ_RoutingName", Value::Text(queue.name()));
    properties.push("_AMQ_Message_ID", Value::Long(message.id.0.cast_signed()));
    Some((to, properties))
}

fn push_routing_type(properties: &mut PropertiesBuilder, is_anycast: bool) {
    properties.push("_AMQ_Routing_Type", Value::Byte(is_anycast.into()));
}
