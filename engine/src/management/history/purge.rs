// SPDX-License-Identifier: Apache-2.0
//! `purgeHistory`: deletes the pages of a history. Its offsets go on rising, and its stored offsets stay.

use std::sync::Arc;

use hind_model::json::Json;

use crate::address::histories::History;
use crate::history::retention::delete_oldest_page;
use crate::journal::record::{HistoryBounds, HistoryRecord, Record};
use crate::notice::Notice;
use crate::notice::history::HistoryEvent;
use crate::store::Store;
use crate::turn::Turn;

/// The history as it was when the purge began.
#[derive(Debug)]
pub(crate) struct Purge(HistoryBounds);

impl Purge {
    pub(super) fn new(history: &History) -> Self {
        Self(history.bounds().clone())
    }

    /// Goes on as far as the work budget allows, and returns the number of deleted messages at the end.
    pub(super) fn run(&self, store: &mut Store, turn: &mut Turn<'_>) -> Option<Json> {
        let Self(before) = self;
        let oldest = |store: &Store| store.histories().get(before.id)?.pages().next();
        while oldest(store).is_some_and(|(first, _)| first < before.next) {
            if store.is_exhausted() {
                return None;
            }
            delete_oldest_page(store, before.id, turn);
        }
        let now = store
            .histories()
            .get(before.id)
            .map(|it| it.bounds().clone());
        let messages = now.as_ref().map_or(before.next, |it| it.first) - before.first;
        // The deletions of retention are not synced.
        let synced = now.map(|it| Record::History(HistoryRecord::Bounds(it)));
        store.write(None, synced.as_slice(), true, turn);
        let address = Arc::clone(&before.address);
        let event = HistoryEvent::Purged { address, messages };
        turn.notices.push(Notice::History(event.into()));
        Some(messages.into())
    }
}
