// SPDX-License-Identifier: Apache-2.0
//! Makes the [`Receipt`] for a message of a Core bridge, a cluster bridge or a scale-down, from its name and [`BRIDGE_DUPLICATE_ID`].
//!
//! Each stream of messages has [a cache of its own](crate::state::bridge_id_cache), so that no other sender can evict or
//! forge its ids. The ids are journalled with their messages whatever `persist-id-cache` says.

use hind_model::address::name::split_fqqn;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, SessionId};
use hind_model::message::properties::{BRIDGE_DUPLICATE_ID, ROUTE_TO};
use hind_model::message::{Message, Value};
use hind_model::site::TransferName;

use crate::clients::Clients;
use crate::queue::naming::former_name;
use crate::state::bridge_id_cache::Stream;
use crate::store::Store;
use crate::store::receipts::{Caches, Receipt};
use crate::turn::{Turn, Unit};

/// The records that remember the message's id, to be committed with it; none if it has no id. `None`: it is a duplicate.
///
/// # Errors
/// The id is too long, the session is unknown, or an earlier message of a Hind bridge was refused on this connection.
pub(crate) fn remember(
    store: &mut Store,
    clients: &mut Clients,
    from: ConnectionId,
    session: SessionId,
    message: &Message,
    turn: &mut Turn<'_>,
) -> Result<Option<Unit>, Refusal> {
    let Some(Value::Bytes(id)) = message.properties.get(BRIDGE_DUPLICATE_ID) else {
        return Ok(Some(Unit::new()));
    };
    let client = clients.get_mut(from).ok_or(Refusal::Unknown("client"))?;
    let session = client.sessions.get_mut(&session);
    let session = session.ok_or(Refusal::Unknown("session"))?;
    // An Artemis node has one bridge to this node for all addresses of the cluster.
    let address = || {
        let is_clustered = session.identity.is_member && message.properties.get(ROUTE_TO).is_some();
        (!is_clustered).then(|| split_fqqn(&message.address).0)
    };
    // The id of a relayed or imported message may be from another node than its name.
    let name = TransferName::of(message).filter(|it| id.starts_with(&it.to_bytes()[..24]));
    let (stream, id) = Stream::of(id, address)
        .ok_or(Refusal::LimitReached("length of a bridge's duplicate id"))?;
    if let (Stream::Hind(_), Some(refusal)) = (&stream, &client.first_refusal) {
        return Err(Refusal::clone(refusal));
    }
    let is_of_hind = matches!(stream, Stream::Hind(_));
    let source = (stream, message.priority);
    let identity = &session.identity;
    let caches_of = |stream: &Stream| Caches::new(stream.cache_name(identity), message.priority);
    session.bridge_stream.take_if(|it| it.0 != source);
    let ((stream, _), caches) = &**session.bridge_stream.get_or_insert_with(|| {
        let caches = caches_of(&source.0);
        Box::new((source, caches))
    });
    let receipt = Receipt {
        caches,
        plain: id,
        key: is_of_hind.then_some(id),
        incarnation: name.map(|it| it.incarnation),
    };
    if let Stream::Hind(mut source) = *stream
        && former_name(message).is_some()
        && !receipt.is_known(store.state())
    {
        // A bridge will send the message under this name, perhaps to this node. So the scale-down has caches of its own.
        source[16] ^= 2;
        let caches = &caches_of(&Stream::Hind(source));
        return Ok(store.remember(Receipt { caches, ..receipt }, turn));
    }
    Ok(store.remember(receipt, turn))
}
