// SPDX-License-Identifier: Apache-2.0
//! Artemis's properties that the broker adds to a message: the validated user and the ingress timestamp. Hind's own are in
//! [`address_stamps`](super::address_stamps).

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::id::{ConnectionId, SessionId};
use hind_model::message::properties::Value;
use hind_model::message::{Message, properties};
use smallvec::SmallVec;

use super::Target;
use super::forwarded::has_headers;
use super::sender::Sender;
use crate::clients::Clients;
use crate::store::Store;
use crate::wall_time::WallTime;

/// Whether the message will have a validated user: the broker adds the session's user, or the message already has one.
pub(super) fn has_validated_user(
    store: &Store,
    clients: &Clients,
    from: ConnectionId,
    session: SessionId,
    message: &Message,
) -> bool {
    let populates = store.settings().populate_validated_user;
    populates && !clients.user_of(from, session).is_empty()
        || message.properties.get(properties::VALIDATED_USER).is_some()
}

/// Adds the user (`populate-validated-user`) and the arrival time (`enable-ingress-timestamp`) to a message, replacing
/// any values that the producer set.
pub(crate) fn stamp(
    store: &Store,
    clients: &Clients,
    mut message: Arc<Message>,
    sender: &Sender<'_>,
    target: Target,
    wall: WallTime,
) -> Arc<Message> {
    let Sender { from, session, .. } = *sender;
    if target.queue.is_some() && clients.role_of(from, session).moves_to_queues() {
        // The link has named the queue. Consumers must see the address that the producer has used.
        Arc::make_mut(&mut message).address = split_fqqn(&message.address).0.into();
    }
    let address = store.address(target.address);
    let arrival = address.is_some_and(|address| address.settings.enable_ingress_timestamp);
    stamp_with(
        store,
        clients,
        message,
        from,
        session,
        arrival.then_some(wall.stamp()),
    )
}

/// [`stamp`] with this arrival time, or with none.
pub(super) fn stamp_with(
    store: &Store,
    clients: &Clients,
    mut message: Arc<Message>,
    from: ConnectionId,
    session: SessionId,
    arrival: Option<u64>,
) -> Arc<Message> {
    let user = store.settings().populate_validated_user;
    if arrival.is_none() && !user {
        return message;
    }
    // What the first node has stamped stays.
    let is_forwarded = clients.is_member(from, session) && has_headers(&message);
    let replaces = |name| !is_forwarded || message.properties.get(name).is_none();
    let user = user && replaces(properties::VALIDATED_USER);
    let arrival = arrival.filter(|_| replaces(properties::INGRESS_TIMESTAMP));
    let mut replaced: SmallVec<[&str; 2]> = SmallVec::new();
    replaced.extend(user.then_some(properties::VALIDATED_USER));
    replaced.extend(arrival.and(Some(properties::INGRESS_TIMESTAMP)));
    let mut stamped = message.properties.without(&replaced);
    let user = user
        .then(|| clients.user_of(from, session))
        .filter(|user| !user.is_empty());
    if let Some(user) = user {
        stamped.push(properties::VALIDATED_USER, Value::Text(&user));
    }
    if let Some(wall) = arrival {
        let wall = i64::try_from(wall).unwrap_or(i64::MAX);
        stamped.push(properties::INGRESS_TIMESTAMP, Value::Long(wall));
    }
    Arc::make_mut(&mut message).properties = stamped.finish();
    message
}
