// SPDX-License-Identifier: Apache-2.0
//! Recognises the events that a source sends again after a reconnect. Each origin has [a cache](crate::state::bridge_id_cache)
//! of [receipts](crate::store::receipts). They hold a message's identity and no name of a transfer, because a backlog or another site may
//! bring the same message.

use bytes::Bytes;
use crc32c::crc32c_append;
use hind_model::site::mirror::{Action, MirrorEvent, MirrorId};
use smallvec::SmallVec;

use crate::store::Store;
use crate::store::mirrors::cache_of;
use crate::turn::{Turn, Unit};

/// Whether this message has lately arrived.
pub(super) fn has_seen(store: &Store, message: MirrorId<'_>) -> bool {
    store
        .state()
        .duplicates()
        .contains_prefix(&cache_of(message.origin), &message.id.to_be_bytes())
}

/// The records that remember an event, to be committed with its effect. `None`: it is a repetition.
pub(super) fn remember_event(
    store: &mut Store,
    event: &MirrorEvent<'_>,
    turn: &mut Turn<'_>,
) -> Option<Unit> {
    let mut id = SmallVec::<[u8; 12]>::from_slice(&event.id.to_be_bytes());
    // A backlog may send one message to the queues of several addresses in several events.
    if !event.queues.is_empty() {
        let add =
            |digest, queue: &&str| crc32c_append(crc32c_append(digest, queue.as_bytes()), &[0]);
        id.extend(event.queues.iter().fold(0, add).to_be_bytes());
    }
    let number = event
        .extension
        .as_ref()
        .map(|it| it.number)
        .filter(|it| *it != 0 && event.action == Action::Send);
    let mut unit = Unit::new();
    // Such an event counts even if its message has been here before.
    let is_new =
        number.is_none_or(|it| remember(store, event.via, &it.to_be_bytes(), &mut unit, turn));
    (is_new && (remember(store, event.origin, &id, &mut unit, turn) || number.is_some()))
        .then_some(unit)
}

/// The records that remember a command without an id, if it is the first event of an Artemis. Only its receipts show after a restart
/// that an Artemis mirrors to this broker, and so needs its empty queues.
pub(super) fn remember_origin(
    store: &mut Store,
    event: &MirrorEvent<'_>,
    turn: &mut Turn<'_>,
) -> Unit {
    if event.extension.is_some() || store.state().duplicates().len(&cache_of(event.origin)) > 0 {
        return Unit::new();
    }
    remember_event(store, event, turn).unwrap_or_default()
}

/// Adds to `unit` the records that remember an id of a node. Returns false if it is known.
fn remember(
    store: &mut Store,
    node: &str,
    id: &[u8],
    unit: &mut Unit,
    turn: &mut Turn<'_>,
) -> bool {
    let (cache, caches) = (cache_of(node), store.state().duplicates());
    if caches.contains(&cache, id) {
        return false;
    }
    store.add_receipt(cache.into(), Bytes::copy_from_slice(id), unit, turn);
    true
}
