// SPDX-License-Identifier: Apache-2.0
//! Recognises a message that a bridge sends again, by its [`BRIDGE_DUPLICATE_ID`].
//!
//! Each stream of messages has [a cache of its own](crate::state::bridge_id_cache), so that no other sender can evict or
//! forge its ids. The ids are journalled with their messages whatever `persist-id-cache` says.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::address::name::split_fqqn;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, SessionId};
use hind_model::message::properties::{BRIDGE_DUPLICATE_ID, ROUTE_TO};
use hind_model::message::{Message, Value};

use crate::clients::Clients;
use crate::journal::record::{DuplicateIdRecord, Record};
use crate::state::bridge_id_cache::{CACHES_MAX, Stream, owner_prefix};
use crate::store::Store;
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
    let (stream, id) = Stream::of(id, address)
        .ok_or(Refusal::LimitReached("length of a bridge's duplicate id"))?;
    if let (Stream::Hind(_), Some(refusal)) = (&stream, &client.first_refusal) {
        return Err(Refusal::clone(refusal));
    }
    let cache = match session.bridge_stream.as_deref() {
        Some((last, cache)) if *last == stream => Arc::clone(cache),
        _ => {
            let cache = stream.cache_name(&session.identity);
            session.bridge_stream = Some(Box::new((stream, Arc::clone(&cache))));
            cache
        }
    };
    // The one allocation: a slice would keep the message's properties in memory.
    Ok(add_to_cache(store, cache, Bytes::copy_from_slice(id), turn))
}

/// The records that add an id to a cache; `None` if it is there.
pub(super) fn add_to_cache(
    store: &mut Store,
    cache: Arc<str>,
    id: Bytes,
    turn: &mut Turn<'_>,
) -> Option<Unit> {
    let (caches, mut unit) = (store.state().duplicates(), Unit::new());
    if caches.contains(&cache, &id) {
        return None;
    }
    if caches.len(&cache) == 0 {
        let (count, oldest) = caches.least_recent(owner_prefix(&cache));
        let evicted = oldest.filter(|_| count >= CACHES_MAX).cloned();
        unit.extend(evicted.map(Record::DuplicateIdsCleared));
        store.spend(count as u64 / 16);
    }
    unit.push(Record::DuplicateId(DuplicateIdRecord {
        address: cache,
        id,
        sequence: store.new_id(turn),
    }));
    Some(unit)
}
