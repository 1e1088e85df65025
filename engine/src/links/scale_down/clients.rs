// SPDX-License-Identifier: Apache-2.0
//! The accepted connections of a node that scales down. Clients leave at once; members stay until the end, and are then told
//! the target.

use std::sync::Arc;

use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::ordered::OrderedSet;

use super::link::Target;
use crate::clients::Clients;
use crate::clients::session::Client;
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;

/// The start of the name of a cluster bridge's notification queue. The id of the bridge's node ends it.
const NOTIFICATIONS: &str = "notif.";

/// The notification queue of a connection that is a member's cluster bridge.
fn notification_queue<'a>(state: &'a State, client: &Client) -> Option<&'a str> {
    let is_member = client.sessions.values().any(|it| it.identity.is_member);
    let own = client.temporary.iter().filter(|_| is_member);
    let mut names = own.filter_map(|id| Some(&**state.queues().get(*id)?.name()));
    names.find(|name| name.starts_with(NOTIFICATIONS))
}

/// The connections that have a session and are no cluster bridge.
pub(super) fn applications(store: &Store, clients: &Clients) -> impl Iterator<Item = ConnectionId> {
    let accepted = clients.accepted(ConnectionId::default());
    let with_session = accepted.filter(|(_, client)| !client.sessions.is_empty());
    with_session.filter_map(|(id, client)| {
        notification_queue(store.state(), client)
            .is_none()
            .then_some(id)
    })
}

/// Whether any of the [`applications`] is left.
pub(crate) fn has_clients(store: &Store, clients: &Clients) -> bool {
    applications(store, clients).next().is_some()
}

/// Tells the clients that are not in `told` to leave, and returns whether any client is left.
pub(super) fn dismiss(
    store: &Store,
    clients: &Clients,
    told: &mut OrderedSet<ConnectionId>,
    turn: &mut Turn<'_>,
) -> bool {
    let mut is_any_left = false;
    for client in applications(store, clients) {
        is_any_left = true;
        if told.insert(client) {
            turn.events.push((client, Event::Stopping));
        }
    }
    is_any_left
}

/// Names the target to the members. An Artemis target is not told: it would delete its store-and-forward queue for this node with
/// the messages in it.
pub(super) fn name_target(store: &Store, clients: &Clients, target: &Target, turn: &mut Turn<'_>) {
    for (id, client) in clients.accepted(ConnectionId::default()) {
        let is_told = match notification_queue(store.state(), client) {
            Some(queue) => target.is_hind || !queue.ends_with(&*target.node_id),
            None => client.sessions.is_empty(),
        };
        if is_told {
            let event = Event::ScaledDown(Arc::clone(&target.node_id));
            turn.events.push((id, event));
        }
    }
}
