// SPDX-License-Identifier: Apache-2.0
//! The messages that only Hind members exchange: [claims of client ids](crate::cluster::client_ids) and [retained
//! messages](crate::cluster::retained).

use std::collections::VecDeque;

use hind_model::id::{ConnectionId, SessionId};
use hind_model::message::Message;

use super::Cluster;
use super::client_ids::CLAIMS_OF;
use super::member::MemberId;
use super::mqtt::{ADDRESS, Peer};
use super::outage::FORGOTTEN;
use super::retained::{RETAINED_AT, apply_retained};
use crate::clients::Clients;
use crate::keys::QueuedMessage;
use crate::queue::Place;
use crate::state::State;
use crate::store::Store;
use crate::store::commit::removal::Removal;
use crate::turn::Turn;

impl Cluster {
    /// Starts or ends the exchange with a member whose link has changed.
    pub(crate) fn note_link(&mut self, store: &mut Store, id: MemberId, turn: &mut Turn<'_>) {
        let member = self.members.get(&id);
        let former = self.mqtt.peers.remove(&id);
        if let Some((former, member)) = former.zip(member) {
            // The node may return as Artemis, and Hind gets everything again.
            for message in former.unconfirmed {
                let queue = store.queue(member.queue);
                let entry = queue.and_then(|it| it.entry(message));
                if entry.is_some_and(|it| it.place != Place::Delivering) {
                    let queued = QueuedMessage::new(member.queue, message);
                    store.commit_removal(None, Removal::Withdrawn(queued), false, turn);
                }
            }
        }
        // With `max-hops` 0 the nodes are independent brokers that only vote for each other.
        let connection =
            member.and_then(|it| store.settings().cluster.connections.get(it.connection));
        if member.is_some_and(|it| it.is_connected && it.is_hind)
            && connection.is_some_and(|it| it.max_hops > 0)
        {
            let peer = Peer {
                clients_after: Some(ConnectionId(0)),
                retained_after: 0,
                linked_at: store.last_id().0,
                unconfirmed: VecDeque::new(),
            };
            self.mqtt.peers.insert(id, peer);
        }
    }

    /// Whether [`Cluster::share_mqtt`] has work.
    #[inline]
    pub(crate) fn has_mqtt_to_share(&self, state: &State) -> bool {
        let is_idle = self.mqtt.attached.is_empty() && self.mqtt.peers.is_empty();
        !is_idle && (self.has_claims() || self.has_retained_to_send(state))
    }

    /// Tells the Hind members of new connections and retained messages.
    pub(crate) fn share_mqtt(&mut self, store: &mut Store, clients: &Clients, turn: &mut Turn<'_>) {
        self.send_claims(store, clients);
        self.send_retained(store, turn);
    }

    /// Applies a member's message. Its confirmation waits until the result is durable.
    pub(crate) fn apply_shared_mqtt(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        from: ConnectionId,
        message: &Message,
        turn: &mut Turn<'_>,
    ) {
        if let Some(address) = message.properties.text(RETAINED_AT) {
            let unit = apply_retained(store, address, message, turn);
            store.write(Some(from), &unit, true, turn);
        } else if let Some(node) = message.properties.text(FORGOTTEN) {
            self.to_forget.push(node.into());
        } else if let Some((node_id, body)) = message
            .properties
            .text(CLAIMS_OF)
            .zip(message.body.inline())
        {
            self.apply_claims(store, clients, node_id, body, &message.properties, turn);
        }
    }
}

/// Whether a message is one of this exchange. For any other user its address is an ordinary one.
pub(crate) fn is_shared_mqtt(
    store: &Store,
    clients: &Clients,
    from: ConnectionId,
    session: SessionId,
    message: &Message,
) -> bool {
    *message.address == *ADDRESS && clients.acts_as_member(store, from, session)
}
