// SPDX-License-Identifier: Apache-2.0
//! Describes a stored offset to another site, and merges that site's with its own.
//!
//! The higher [`Revision`] replaces the other. Within one revision an offset only advances, over the messages that its consumer has
//! had at either site. So states can be repeated, and can cross in a dual mirror.

use std::sync::Arc;

use hind_model::event::Refusal;
use hind_model::history::stream::{CONSUMER, StreamOptions};

use super::message::OffsetState;
use crate::history::offsets::reader_of;
use crate::history::sessions::is_subscribed;
use crate::journal::Level;
use crate::journal::record::sites::BEHIND;
use crate::journal::record::{
    Alignment, CopyKey, CopyRow, HistoryId, HistoryRecord, Record, Revision, StoredOffset,
};
use crate::paging::history::WEIGHT_MAX;
use crate::store::Store;
use crate::store::causes::Cause;
use crate::store::mirrors::offsets::OffsetChange;
use crate::turn::{Turn, Unit};
use crate::wall_time::WallTime;

/// A stored offset that the mirrors are to be told of.
#[derive(Debug)]
pub(super) struct ChangedOffset {
    pub(super) history: HistoryId,
    pub(super) name: Arc<str>,
    pub(super) change: OffsetChange,
    pub(super) via: Option<Arc<str>>,
}

fn stored<'a>(store: &'a Store, history: HistoryId, name: &str) -> Option<&'a StoredOffset> {
    store
        .histories()
        .offset(store.histories().get(history)?, name)
}

fn revision_of(store: &Store, history: HistoryId, name: &str) -> Revision {
    match store.copy_row(CopyKey::Revision(history, name)) {
        Some(CopyRow::Revision(.., revision)) => *revision,
        _ => Revision::default(),
    }
}

/// Takes the next noted change, and gives it a revision if it needs one.
pub(super) fn next_offset_change(store: &mut Store, turn: &mut Turn<'_>) -> Option<ChangedOffset> {
    let ((history, name), (change, via)) = store.mirrors_mut().offsets.pop_first()?;
    store.spend(2);
    if via.is_none() && change > OffsetChange::Advanced && turn.storage.allows(Level::FIFTH) {
        let before = revision_of(store, history, &name);
        if change == OffsetChange::Revised || before.is_removed {
            let revision = Revision {
                time: turn.wall().stamp().max(before.time.saturating_add(1)),
                is_removed: stored(store, history, &name).is_none(),
            };
            store.write_copy_row(
                CopyRow::Revision(history, Arc::clone(&name), revision),
                turn,
            );
        }
    }
    Some(ChangedOffset {
        history,
        name,
        change,
        via,
    })
}

/// `None` if the name has neither an offset nor a known removal.
pub(super) fn state_of(
    store: &Store,
    history: HistoryId,
    name: Arc<str>,
    wall: WallTime,
) -> Option<OffsetState> {
    let revision = revision_of(store, history, &name);
    let Some(stored) = stored(store, history, &name) else {
        return revision.is_removed.then(|| OffsetState {
            name,
            revision,
            ..OffsetState::default()
        });
    };
    let owner = store.histories().owners.of(stored.id);
    Some(OffsetState {
        name,
        // A crash may have come between a new offset and its revision.
        revision: Revision {
            time: revision.time.saturating_add(revision.is_removed.into()),
            is_removed: false,
        },
        offset: stored.offset,
        idle: match owner.idle_since {
            0 => 0,
            since => wall.age_of(since).max(1),
        },
        is_of_session: owner.is_of_session,
        user: owner.user,
    })
}

/// Merges a source's state. Without an alignment, the source's consumer counts as having read nothing.
///
/// # Errors
/// The name is invalid.
pub(super) fn apply(
    store: &mut Store,
    source: &str,
    history: HistoryId,
    state: OffsetState,
    alignment: Option<&Alignment>,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    StreamOptions::among([(CONSUMER, &*state.name)])?;
    store.spend(4);
    let (name, revision) = (Arc::clone(&state.name), state.revision);
    let (before, own) = (
        revision_of(store, history, &name),
        stored(store, history, &name).cloned(),
    );
    // The removals of a site that is behind do not count.
    let peer = store.peer_site(source);
    if revision.is_removed && peer.is_some_and(|it| it.their_trusted_from == BEHIND) {
        return Ok(());
    }
    let is_undone =
        before.is_removed && !revision.is_removed && peer.is_some_and(|it| it.is_behind());
    let (is_newer, cause) = (revision > before || is_undone, Cause::mirror(source));
    let is_read = own
        .as_ref()
        .is_some_and(|it| reader_of(store, it.id).is_some());
    match own {
        _ if revision < before && !is_undone => {}
        // The offset stays, under a newer revision.
        Some(own)
            if revision.is_removed
                && (!is_newer || is_read || is_subscribed(store.state(), &own)) =>
        {
            store.note_offset((history, own.name), OffsetChange::Revised, None);
        }
        Some(own) if revision.is_removed => store.write(
            cause,
            &[Record::History(HistoryRecord::Removed(own.id))],
            true,
            turn,
        ),
        None if revision.is_removed || store.histories().offsets_weight() >= WEIGHT_MAX => {}
        _ if is_read => {}
        _ => {
            let unit = merged(store, history, state, is_newer, alignment, turn);
            store.write(cause, &unit, true, turn);
        }
    }
    if is_newer {
        store.write_copy_row(
            CopyRow::Revision(history, Arc::clone(&name), revision),
            turn,
        );
        store.note_offset((history, name), OffsetChange::Revised, Some(source));
    }
    Ok(())
}

/// The records that change a stored offset and its owner.
fn merged(
    store: &mut Store,
    history: HistoryId,
    state: OffsetState,
    is_newer: bool,
    alignment: Option<&Alignment>,
    turn: &mut Turn<'_>,
) -> Unit {
    let own = stored(store, history, &state.name).map(|it| (it.id, it.offset));
    let id = own.map_or_else(|| HistoryId(store.new_id(turn)), |it| it.0);
    let first = store
        .histories()
        .get(history)
        .map_or(0, |it| it.bounds().first);
    let kept = own.filter(|_| !is_newer).map(|it| it.1);
    let from = kept.unwrap_or(0);
    // An offset stays before unread messages that retention has deleted here. Otherwise it would return to the source in a dual
    // mirror, and skip them there.
    let offset = alignment
        .filter(|it| {
            from >= first || first <= it.end() && it.source_end_before(first) <= state.offset
        })
        .map_or(from, |it| it.translate(from.max(first), state.offset));

    let before = store.histories().owners.of(id);
    let mut owner = before.clone();
    if kept.is_none() || owner.user.is_none() {
        (owner.user, owner.is_of_session) = (state.user, state.is_of_session);
    }
    if kept.is_none() {
        (owner.not_before, owner.idle_since) = (0, turn.wall().stamp().saturating_sub(state.idle));
    }
    if state.idle == 0 {
        owner.idle_since = 0;
    }

    let mut unit = Unit::new();
    if kept.is_none() || offset > from {
        unit.push(Record::History(HistoryRecord::Offset(StoredOffset {
            id,
            history,
            name: state.name,
            offset,
        })));
    }
    if owner != before {
        unit.push(Record::History(HistoryRecord::Owner(owner)));
    }
    unit
}
