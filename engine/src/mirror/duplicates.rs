// SPDX-License-Identifier: Apache-2.0
//! Recognises the events that a source sends again after a reconnect. Each origin has [a cache](crate::session::bridge_id_cache)
//! like that of a bridge.

use bytes::Bytes;
use crc32c::crc32c_append;
use hind_model::site::mirror::{MirrorEvent, MirrorId};
use smallvec::SmallVec;

use crate::session::bridge_id_cache::CACHES_MAX;
use crate::storage::record::{DuplicateIdRecord, Record};
use crate::store::Store;
use crate::turn::{Turn, Unit};

/// The start of the names of the caches. No user's name is written like this.
const PREFIX: &str = "::mirror/";

fn cache_of(origin: &str) -> String {
    [PREFIX, origin, "/"].concat()
}

/// Whether this message has lately been routed to all queues of its address.
pub(super) fn has_seen(store: &Store, message: MirrorId<'_>) -> bool {
    store
        .state()
        .duplicates()
        .contains(&cache_of(message.origin), &message.id.to_be_bytes())
}

/// The records that remember an event, to be committed with its effect. `None`: it is a repetition.
pub(super) fn remember_event(
    store: &mut Store,
    event: &MirrorEvent<'_>,
    turn: &mut Turn<'_>,
) -> Option<Unit> {
    let mut id = SmallVec::<[u8; 12]>::from_slice(&event.id.to_be_bytes());
    // A backlog sends one message to the queues of several addresses in several events.
    if !event.queues.is_empty() {
        let add =
            |digest, queue: &&str| crc32c_append(crc32c_append(digest, queue.as_bytes()), &[0]);
        id.extend(event.queues.iter().fold(0, add).to_be_bytes());
    }
    let (cache, caches, mut unit) = (
        cache_of(event.origin),
        store.state().duplicates(),
        Unit::new(),
    );
    if caches.contains(&cache, &id) {
        return None;
    }
    if caches.len(&cache) == 0 {
        let (count, oldest) = caches.least_recent(PREFIX);
        let evicted = oldest.filter(|_| count >= CACHES_MAX).cloned();
        unit.extend(evicted.map(Record::DuplicateIdsCleared));
        store.spend(count as u64 / 16);
    }
    unit.push(Record::DuplicateId(DuplicateIdRecord {
        address: cache.into(),
        id: Bytes::copy_from_slice(&id),
        sequence: store.new_id(turn),
    }));
    Some(unit)
}
