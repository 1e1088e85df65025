// SPDX-License-Identifier: Apache-2.0
//! The messages that only Hind members exchange: [claims of client ids](super::client_ids) and [retained
//! messages](super::retained).

use std::collections::VecDeque;

use hind_model::id::{ConnectionId, SessionId};
use hind_model::message::Message;

use super::client_ids::{CLAIMS_OF, apply_claims, has_claims, send_claims};
use super::retained::{RETAINED_AT, apply_retained, has_retained_to_send, send_retained};
use crate::cluster::member::MemberId;
use crate::cluster::mqtt::{ADDRESS, Peer};
use crate::context::Context;
use crate::queue::Place;
use crate::routing::Router;
use crate::turn::Turn;

/// Starts or ends the exchange with a member whose link has changed.
pub(super) fn note_link(router: &mut Router, id: MemberId) {
    let (cx, cluster) = (&mut router.cx, &mut router.cluster);
    let member = cluster.members.get(&id);
    let former = cluster.mqtt.peers.remove(&id);
    if let Some((former, member)) = former.zip(member) {
        // The node may return as Artemis, and Hind gets everything again.
        for message in former.unconfirmed {
            let queue = cx.state.queues.get(member.queue);
            let entry = queue.and_then(|it| it.entry(message));
            if entry.is_some_and(|it| it.place != Place::Delivering) {
                cx.state.take_off(member.queue, message);
            }
        }
    }
    // With `max-hops` 0 the nodes are independent brokers that only vote for each other.
    let connection = member.and_then(|it| cx.settings.cluster.connections.get(it.connection));
    if member.is_some_and(|it| it.is_connected && it.is_hind)
        && connection.is_some_and(|it| it.max_hops > 0)
    {
        let peer = Peer {
            clients_after: Some(ConnectionId(0)),
            retained_after: 0,
            linked_at: cx.last_id().0,
            unconfirmed: VecDeque::new(),
        };
        cluster.mqtt.peers.insert(id, peer);
    }
}

/// Whether [`share_mqtt`] has work.
pub(crate) fn has_mqtt_to_share(router: &Router) -> bool {
    has_claims(router) || has_retained_to_send(router)
}

/// Tells the Hind members of new connections and retained messages.
pub(crate) fn share_mqtt(router: &mut Router, turn: &mut Turn<'_>) {
    send_claims(router);
    send_retained(router, turn);
}

/// Whether a message is one of this exchange. For any other user its address is an ordinary one.
pub(crate) fn is_shared_mqtt(
    cx: &Context,
    from: ConnectionId,
    session: SessionId,
    message: &Message,
) -> bool {
    *message.address == *ADDRESS && cx.acts_as_member(from, session)
}

/// Applies a member's message. Its confirmation waits until the result is durable.
pub(crate) fn apply_shared_mqtt(
    router: &mut Router,
    from: ConnectionId,
    message: &Message,
    turn: &mut Turn<'_>,
) {
    if let Some(address) = message.properties.text(RETAINED_AT) {
        let unit = apply_retained(router, address, message, turn);
        router.cx.commit(Some(from), &unit, true, turn);
    } else if let Some((node_id, body)) = message
        .properties
        .text(CLAIMS_OF)
        .zip(message.body.inline())
    {
        apply_claims(router, node_id, body, turn);
    }
}
