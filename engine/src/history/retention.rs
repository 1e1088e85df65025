// SPDX-License-Identifier: Apache-2.0
//! Deletes the oldest pages of histories: by age, by size, and while the disk is nearly full.

use std::sync::Arc;
use std::time::Duration;

use hind_model::ordered::OrderedSet;
use hind_model::time::{Instant, Now};

use super::streams::Streams;
use crate::address::histories::History;
use crate::address::pages::{Page, Stage};
use crate::notice::history::HistoryEvent;
use crate::notice::{Notice, RateLimitedCondition};
use crate::paging::PageStore;
use crate::paging::history::{WARNING_PAUSE, WEIGHT_MAX, history_settings};
use crate::settings::ClusteredSettings;
use crate::state::State;
use crate::storage::Position;
use crate::storage::record::{HistoryBounds, HistoryId, HistoryRecord, Record};
use crate::store::Store;
use crate::turn::Turn;
use crate::work::BINDING;

/// How long the host may take to delete a page and measure the disk again, once the deletion is durable.
const FREEING: Duration = Duration::from_millis(250);
/// The time between two searches for histories to forget, while there are many.
const FORGETTING: Duration = Duration::from_secs(60);

/// The background work that keeps the histories within their limits.
#[derive(Debug, Default)]
pub(crate) struct Retention {
    /// When the oldest page of a history has reached its age, ms since 1970.
    due: OrderedSet<(u64, HistoryId)>,
    /// The settings by which the histories have been reviewed.
    settings: Option<Arc<ClusteredSettings>>,
    /// The histories after this one are still to be reviewed.
    scan: Option<HistoryId>,
    /// When all histories were last reviewed.
    scanned: Option<Instant>,
    /// The bytes that are still to be deleted for the disk.
    shortage: u64,
    /// Deletions for the disk that its measurements may not show yet.
    freeing: Option<Freeing>,
    is_short: RateLimitedCondition,
}

#[derive(Debug)]
struct Freeing {
    bytes: u64,
    position: Position,
    /// When the position was first seen to be durable.
    durable_since: Option<Instant>,
}

impl Retention {
    /// The disk lacks `bytes` of its headroom. Returns whether deleting history still frees space.
    pub fn set_shortage(&mut self, store: &Store, bytes: u64, now: Instant) -> bool {
        self.note_durable(store, now);
        let is_measured =
            |it: &mut Freeing| it.durable_since.is_some_and(|at| at.after(FREEING) <= now);
        self.freeing.take_if(is_measured);
        if bytes == 0 {
            self.is_short.ends();
        }
        self.shortage = bytes.saturating_sub(self.freeing.as_ref().map_or(0, |it| it.bytes));
        self.freeing.is_some() || oldest(store.state(), is_sealed).is_some()
    }

    /// When [`Retention::run`] has work.
    pub fn deadline(&self, store: &Store, pages: &PageStore, now: Now) -> Option<Instant> {
        if store.histories().is_empty() {
            return None;
        }
        let has_work = self.scan.is_some() || self.shortage > 0 || is_over_limit(store);
        match has_work || !pages.appends.to_review.is_empty() {
            true => Some(now.monotonic),
            false => self.due.first().map(|(at, _)| now.at_wall(*at)),
        }
    }

    /// Deletes what is beyond the limits, as far as the work budget goes.
    pub fn run(
        &mut self,
        store: &mut Store,
        pages: &mut PageStore,
        streams: &Streams,
        turn: &mut Turn<'_>,
    ) {
        let now = turn.now.monotonic;
        self.note_durable(store, now);
        let is_current =
            (self.settings.as_ref()).is_some_and(|it| Arc::ptr_eq(it, store.settings()));
        let forgets = is_crowded(store.state()) && self.scan.is_none();
        if !is_current || forgets && self.scanned.is_none_or(|at| at.after(FORGETTING) <= now) {
            self.settings = Some(Arc::clone(store.settings()));
            (self.scan, self.scanned) = (Some(HistoryId(0)), Some(now));
        }
        while !store.is_exhausted() {
            if self.shortage > 0 {
                self.free_disk(store, turn);
            } else if let Some(id) = pages.appends.to_review.pop() {
                self.review(store, streams, id, turn);
            } else if let Some(&(_, id)) = self.due.first().filter(|(at, _)| *at <= turn.now.wall) {
                self.due.pop_first();
                self.review(store, streams, id, turn);
            } else if is_over_limit(store)
                && let Some(id) = oldest(store.state(), |_| true)
            {
                delete_oldest_page(store, id, turn);
            } else if let Some(after) = self.scan {
                let next = store.histories().after(after).next();
                self.scan = next.map(|it| it.bounds().id);
                pages.appends.to_review.extend(self.scan);
            } else {
                return;
            }
        }
    }

    fn note_durable(&mut self, store: &Store, now: Instant) {
        if let Some(freeing) = &mut self.freeing
            && freeing.position <= store.gate().durable()
        {
            freeing.durable_since.get_or_insert(now);
        }
    }

    /// Deletes the oldest sealed page. Open pages stay: they are small, and live readers need them.
    fn free_disk(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        let Some(id) = oldest(store.state(), is_sealed) else {
            self.shortage = 0;
            return;
        };
        let bytes = delete_oldest_page(store, id, turn);
        self.shortage = self.shortage.saturating_sub(bytes);
        self.freeing = Some(Freeing {
            bytes: bytes + self.freeing.as_ref().map_or(0, |it| it.bytes),
            position: turn.storage.appended(),
            durable_since: None,
        });
        if self.is_short.begins(turn.now.monotonic, WARNING_PAUSE) {
            (turn.notices).push(Notice::History(HistoryEvent::DiskShort.into()));
        }
    }

    /// Applies the limits of one history, and sets the time of its next review.
    fn review(&mut self, store: &mut Store, streams: &Streams, id: HistoryId, turn: &mut Turn<'_>) {
        store.spend(8);
        let is_crowded = is_crowded(store.state());
        let Some(history) = store.histories().get(id) else {
            return;
        };
        let settings = history_settings(store.settings(), &history.bounds().address);
        let Some(history) = store.history_mut(id) else {
            return;
        };
        let before = std::mem::replace(&mut history.settings, settings);
        if before.enabled && before != settings {
            // The open page was sized for the former limits.
            history.open = None;
        }
        if let Some(at) = history.due.take() {
            self.due.remove(&(at, id));
        }
        // One deletion is allowed whatever the budget, so that every review makes progress.
        let mut may_delete = true;
        let due = loop {
            let due = (store.histories().get(id)).and_then(|it| deletion_time(store.state(), it));
            if due.is_none_or(|at| at > turn.now.wall) || !may_delete {
                break due;
            }
            delete_oldest_page(store, id, turn);
            may_delete = !store.is_exhausted();
        };
        let Some(history) = store.history_mut(id) else {
            return;
        };
        history.due = due;
        self.due.extend(due.map(|at| (at, id)));
        let Some(history) = store.histories().get(id) else {
            return;
        };
        let is_unused = history.pages().next().is_none()
            && history.consumer_count() == 0
            && streams.count_of(id) == 0;
        if is_crowded && is_unused && store.addresses().id(&history.bounds().address).is_none() {
            let removed = Record::History(HistoryRecord::Removed(id));
            store.commit(None, &[removed], false, turn);
        }
    }
}

/// Whether empty histories without an address are forgotten. Until then they stay, so that their offsets go on rising.
fn is_crowded(state: &State) -> bool {
    state.histories().weight() > WEIGHT_MAX / 2
}

/// Whether all histories together exceed `storage-limit`.
fn is_over_limit(store: &Store) -> bool {
    let retention = store.settings().address_settings.retention();
    let limit = retention.and_then(|it| it.storage_limit);
    limit.is_some_and(|limit| store.histories().bytes() > limit)
}

fn is_sealed(page: &Page) -> bool {
    page.stage == Stage::Sealed
}

/// The history that has the oldest of the `wanted` pages.
fn oldest(state: &State, wanted: impl Fn(&Page) -> bool) -> Option<HistoryId> {
    let (_, page) = state
        .pages()
        .of_histories()
        .find(|(_, page)| wanted(page))?;
    Some(page.history.as_ref()?.history)
}

/// When the oldest page of a history is to be deleted, ms since 1970. The newest page stays whatever its size.
fn deletion_time(state: &State, history: &History) -> Option<u64> {
    let mut pages = history.pages();
    let (_, part) = state.pages().of_history(pages.next()?.1)?;
    let settings = history.settings;
    if settings.max_bytes.is_some_and(|max| history.bytes() > max) && pages.next().is_some() {
        return Some(0);
    }
    let age = u64::try_from(settings.max_age?.as_millis()).ok()?;
    part.last_time.checked_add(age)
}

/// Deletes the oldest page of a history, and returns its bytes.
pub(crate) fn delete_oldest_page(store: &mut Store, id: HistoryId, turn: &mut Turn<'_>) -> u64 {
    store.spend(BINDING);
    let Some(history) = store.histories().get(id) else {
        return 0;
    };
    let oldest = history.pages().next().map_or(0, |(first, _)| first);
    let bounds = HistoryBounds {
        first: history.next_page_start(oldest),
        ..history.bounds().clone()
    };
    let before = store.histories().bytes();
    let record = Record::History(HistoryRecord::Bounds(bounds));
    store.commit(None, &[record], false, turn);
    before - store.histories().bytes()
}
