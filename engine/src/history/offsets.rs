// SPDX-License-Identifier: Apache-2.0
//! Creates, claims and expires the stored offsets of named consumers.

use std::sync::Arc;
use std::time::Duration;

use hind_model::event::Refusal;
use hind_model::id::ConnectionId;
use hind_model::security::rights::OwnershipPolicy;
use hind_model::time::Now;

use super::cursor::Cursor;
use crate::age::Age;
use crate::journal::Level;
use crate::journal::record::{HistoryId, HistoryRecord, OffsetOwner, Record, StoredOffset};
use crate::paging::history::WEIGHT_MAX;
use crate::queue::Queue;
use crate::store::Store;
use crate::store::mirrors::offsets::OffsetChange;
use crate::turn::Turn;
use crate::wall_time::WallTime;

/// The most stored offsets of one user, beside those of MQTT sessions.
const OF_USER_MAX: usize = 20_000;

/// The queue of the consumer that reads at a stored offset, or whose transaction may still advance it.
pub(crate) fn reader_of(store: &Store, offset: HistoryId) -> Option<&Queue> {
    store
        .queue(*store.histories().owners.readers.get(&offset)?)
        .filter(|it| !it.has_ended_stream(0))
}

/// Stores the position of a cursor under a name.
///
/// # Errors
/// The name is new, and the stored offsets have reached their limit.
pub(crate) fn store_offset(
    store: &mut Store,
    from: Option<ConnectionId>,
    name: &str,
    cursor: &Cursor,
    turn: &mut Turn<'_>,
) -> Result<StoredOffset, Refusal> {
    let histories = store.histories();
    let known = histories
        .get(cursor.history())
        .and_then(|it| histories.offset(it, name))
        .map(|it| it.id);
    if known.is_none() && histories.offsets_weight() >= WEIGHT_MAX {
        return Err(Refusal::LimitReached("stored offsets of stream consumers"));
    }
    let stored = StoredOffset {
        id: known.unwrap_or_else(|| HistoryId(store.new_id(turn))),
        history: cursor.history(),
        name: name.into(),
        offset: cursor.offset(),
    };
    store.write(
        from,
        &[Record::History(HistoryRecord::Offset(stored.clone()))],
        true,
        turn,
    );
    change_owner(
        store,
        from,
        stored.id,
        |it| (it.not_before, it.idle_since) = (cursor.not_before(), 0),
        turn,
    );
    if known.is_some() {
        store.note_offset(
            (stored.history, Arc::clone(&stored.name)),
            OffsetChange::Revised,
            None,
        );
    }
    Ok(stored)
}

/// Checks that a user may have a name, which may have a stored offset.
///
/// # Errors
/// That belongs to another user, or would be one too many.
pub(super) fn check_owner(
    store: &Store,
    stored: Option<&StoredOffset>,
    user: &str,
    is_of_session: bool,
) -> Result<(), Refusal> {
    let owners = &store.histories().owners;
    match stored.zip(stored.and_then(|it| owners.get(it.id)?.user.as_ref())) {
        _ if !store.settings().security_enabled => Ok(()),
        Some((_, owner)) if **owner == *user => Ok(()),
        // The offset of an MQTT session follows the session's owner.
        Some(_) if is_of_session && store.ownership() != OwnershipPolicy::None => Ok(()),
        Some((stored, _)) => Err(Refusal::InvalidStream(format!(
            "the consumer name {} belongs to another user",
            stored.name
        ))),
        None if stored.is_none() && !is_of_session && owners.count_of(user) >= OF_USER_MAX => {
            Err(Refusal::LimitReached("stored offsets of one user"))
        }
        None => Ok(()),
    }
}

/// Changes the owner of a stored offset. While the other broker of a pair may be older, that lasts only until a restart.
pub(crate) fn change_owner(
    store: &mut Store,
    from: Option<ConnectionId>,
    offset: HistoryId,
    change: impl FnOnce(&mut OffsetOwner),
    turn: &mut Turn<'_>,
) {
    let before = store.histories().owners.of(offset);
    let mut owner = before.clone();
    change(&mut owner);
    if owner != before {
        let record = Record::History(HistoryRecord::Owner(owner));
        store.write_at(Level::FOURTH, from, record, turn);
    }
}

/// The age of the stored time since which an offset has had no consumer.
fn idle_age(store: &mut Store, offset: HistoryId, since: u64, now: Now) -> Age {
    let idle = &mut store.histories_mut().owners.idle;
    let age = Age::resume(idle.get(&offset).copied(), since, now);
    idle.insert(offset, age);
    age
}

/// Removes the offsets of a history that have had no consumer for `max_idle`. Returns false if the work budget has ended first.
pub(super) fn expire_offsets(
    store: &mut Store,
    id: HistoryId,
    max_idle: Duration,
    turn: &mut Turn<'_>,
) -> bool {
    let now = turn.now;
    loop {
        let histories = store.histories();
        let next = histories
            .get(id)
            .and_then(|it| histories.next_offset(it, it.examined.as_deref()))
            .map(|it| (it.id, Arc::clone(&it.name)));
        if let Some(history) = store.histories_mut().get_mut(id) {
            history.examined = next.as_ref().map(|it| Arc::clone(&it.1));
        }
        let Some((offset, name)) = next else {
            return true;
        };
        let owner = store.histories().owners.of(offset);
        let is_used = reader_of(store, offset).is_some()
            || owner.is_of_session && store.client_sessions().of_client(&name).is_some();
        match owner.idle_since {
            _ if is_used => {
                change_owner(store, None, offset, |it| it.idle_since = 0, turn);
                // The name has no consumer at a mirror's target, and would expire there.
                store.note_offset((id, name), OffsetChange::Advanced, None);
            }
            0 => {
                change_owner(
                    store,
                    None,
                    offset,
                    |it| it.idle_since = WallTime::of(now).stamp(),
                    turn,
                );
                store
                    .histories_mut()
                    .owners
                    .idle
                    .insert(offset, Age::new(WallTime::of(now).stamp(), now));
            }
            since
                if idle_age(store, offset, since, now).expires(max_idle, now) <= now.monotonic =>
            {
                store.write(
                    None,
                    &[Record::History(HistoryRecord::Removed(offset))],
                    false,
                    turn,
                );
                // Each site expires its own, because the name may be in use at a site that is out of reach.
                store.mirrors_mut().offsets.remove(&(id, name));
            }
            _ => {}
        }
        store.spend(2);
        if store.is_exhausted() {
            return false;
        }
    }
}
