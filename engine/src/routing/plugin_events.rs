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
use super::undelivered::{Cause, undelivered_settings};
use crate::cluster::notification::TYPE;
use crate::consumer_key::ConsumerKey;
use crate::context::Context;
use crate::queue::Queue;
use crate::storage::record::AddressRecord;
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
    if router.cx.is_outgoing(id) {
        return;
    }
    router.cx.log_connection(id, opened, turn);
    let (Some(to), Some(client)) = (
        notified(router.cx, NotifyConnections),
        router.cx.clients.get(id),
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
    let Some(to) = notified(router.cx, NotifyAddresses) else {
        return;
    };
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
pub(crate) fn report_delivery(
    router: &mut Router<'_>,
    queue: QueueId,
    to: ConsumerKey,
    message: &Message,
    turn: &mut Turn<'_>,
) {
    router.cx.spend(REPORTING);
    let queue = router.cx.state.queues.get(queue);
    let Some(queue) = queue.filter(|_| !router.cx.is_outgoing(to.0)) else {
        return;
    };
    router.cx.log_delivered(queue, to, message.id, turn);
    if let Some((address, mut properties)) =
        message_notification(router.cx, NotifyDelivered, queue, message)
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
    let queue = router.cx.state.queues.get(queue);
    let Some((queue, entry)) = queue.and_then(|queue| Some((queue, queue.entry(id)?))) else {
        return;
    };
    let settings = undelivered_settings(router.cx, queue, &entry.message, Cause::Expired);
    router
        .cx
        .log_expired(&entry.message, Cause::Expired.address(&settings), turn);
    if let Some((address, properties)) =
        message_notification(router.cx, NotifyExpired, queue, &entry.message)
    {
        router.notify(address, "MESSAGE_EXPIRED", properties, turn);
    }
}

/// The notification address, if the option is on and the address has a queue.
fn notified(cx: &Context, option: PluginOption) -> Option<AddressId> {
    let is_on = cx.plugins.has(option);
    is_on.then(|| cx.notification_address()).flatten()
}

/// The address and common properties of a notification about a message. `None` for a message that is a notification
/// itself, wherever a divert or wildcard has taken it: each one would cause the next.
fn message_notification(
    cx: &Context,
    option: PluginOption,
    queue: &Queue,
    message: &Message,
) -> Option<(AddressId, PropertiesBuilder)> {
    let to = notified(cx, option)?;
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
