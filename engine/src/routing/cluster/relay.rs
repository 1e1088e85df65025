// SPDX-License-Identifier: Apache-2.0
//! Takes over the messages that a Hind node, as it scales down, still holds for a third node.
//!
//! Each goes to this node's store-and-forward queue for that node, with the queue ids and the duplicate id that it has. So it
//! waits there if that node is down, and is recognised if that node has already had it.

use hind_model::id::ConnectionId;
use hind_model::message::properties::{ROUTE_TO, SCALE_DOWN_TO, is_forwarding_header};
use hind_model::message::{Message, PropertiesBuilder};

use super::forward::scheduled_time;
use super::members::name_prefix;
use crate::routing::Router;
use crate::settings::ClusteredSettings;
use crate::settings::store_and_forward::is_store_and_forward;
use crate::store::commit::Change;
use crate::store::commit::placement::Placement;
use crate::turn::{Turn, Unit};

/// The sender's store-and-forward queue that a member's message comes from, if the message is to be relayed.
pub(crate) fn relayed_from<'a>(
    settings: &ClusteredSettings,
    message: &'a Message,
) -> Option<&'a str> {
    if !(message.properties).has_name(|name| name == SCALE_DOWN_TO.as_bytes()) {
        return None;
    }
    let names = message.properties.iter().map(|(name, _)| name);
    let mut queues = names.filter_map(|name| name.strip_prefix(ROUTE_TO));
    queues.find(|queue| is_store_and_forward(settings, queue))
}

/// Stores a message from the sender's queue `source` together with `unit`.
pub(crate) fn relay(
    router: &mut Router<'_>,
    from: ConnectionId,
    message: &Message,
    source: &str,
    unit: Unit,
    turn: &mut Turn<'_>,
) {
    let settings = router.store.settings();
    let node = source.rsplit('.').next().unwrap_or(source);
    let prefix = &source[..source.len() - node.len()];
    let mut connections = 0..settings.cluster.connections.len();
    let connection = connections.find(|it| name_prefix(settings, *it) == prefix);
    let name = router.add_member(connection.unwrap_or(0), node, turn);

    let mut properties = PropertiesBuilder::with_capacity(message.properties.encoded().len());
    for (key, value) in message.properties.iter() {
        match key.strip_prefix(ROUTE_TO) {
            Some(queue) if queue == source => properties.push(&format!("{ROUTE_TO}{name}"), value),
            None if is_forwarding_header(key.as_bytes()) => continue,
            _ => properties.push(key, value),
        };
    }
    let copy = Message {
        properties: properties.finish(),
        ..message.clone()
    };
    let scheduled = scheduled_time(message).unwrap_or(0);
    let queue = router.store.queues().named(&name).map(|it| it.id());
    let copy = queue
        .and_then(|it| Placement::moved(router.store, copy, it, scheduled, turn))
        .expect("a member's queue exists after `add_member`");
    router.wait_for_pages(from, &copy.queues, turn);
    let mut change = Change::new(Some(from), true);
    change.write_first(unit);
    change.place(copy);
    router.store.commit(&mut change, turn);
}
