// SPDX-License-Identifier: Apache-2.0
//! Deletes the oldest pages of histories: by age, by size, and while the disk is nearly full. A limit for all takes from the largest.

use std::sync::Arc;
use std::time::Duration;

use hind_model::ordered::OrderedSet;
use hind_model::time::{Instant, Now};

use super::offsets::expire_offsets;
use super::streams::Streams;
use crate::address::histories::History;
use crate::address::pages::Stage;
use crate::age::Age;
use crate::journal::Position;
use crate::journal::record::{HistoryBounds, HistoryId, HistoryRecord, Record};
use crate::notice::history::HistoryEvent;
use crate::notice::{Notice, RateLimitedCondition};
use crate::paging::PageStore;
use crate::paging::history::{WARNING_PAUSE, WEIGHT_MAX, history_settings};
use crate::settings::ClusteredSettings;
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;
use crate::wall_time::WallTime;
use crate::work::BINDING;

/// How long the host may take to delete a page and measure the disk again, once the deletion is durable.
const FREEING: Duration = Duration::from_millis(250);
/// The time between two searches for histories to forget, while there are many.
const FORGETTING: Duration = Duration::from_secs(60);

/// The time between two looks at a history that is full of unread messages, and at one that only their age would shorten.
const FULL_POLL: Duration = Duration::from_millis(200);
const AGED_POLL: Duration = Duration::from_secs(5);

/// The background work that keeps the histories within their limits.
#[derive(Debug, Default)]
pub(crate) struct Retention {
    /// When the oldest page of a history has reached its age.
    due: OrderedSet<(Instant, HistoryId)>,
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
    /// Set while unread messages keep the histories above `storage-limit`: when that is checked again.
    stalled_until: Option<Instant>,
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
        self.freeing.is_some() || largest_with_file(store).is_some()
    }

    /// When [`Retention::run`] has work.
    pub fn deadline(&self, store: &Store, pages: &PageStore, now: Now) -> Option<Instant> {
        if store.histories().is_empty() {
            return None;
        }
        let has_work = self.scan.is_some()
            || self.shortage > 0
            || self.stalled_until.is_none() && excess(store) > 0;
        match has_work || !pages.appends.to_review.is_empty() {
            true => Some(now.monotonic),
            false => self
                .due
                .first()
                .map(|it| it.0)
                .into_iter()
                .chain(self.stalled_until)
                .min(),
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
        self.stalled_until.take_if(|at| *at <= now);
        while !store.is_exhausted() {
            if self.shortage > 0 {
                self.free_disk(store, turn);
            } else if let Some(id) = pages.appends.to_review.pop() {
                self.review(store, streams, id, turn);
            } else if self.stalled_until.is_none() && excess(store) > 0 {
                self.free_storage(store, pages, turn);
            } else if let Some(&(_, id)) = self.due.first().filter(|(at, _)| *at <= now) {
                self.due.pop_first();
                self.review(store, streams, id, turn);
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

    /// Deletes a page of the largest history for `storage-limit`. The others do not make up for one that keeps unread messages.
    fn free_storage(&mut self, store: &mut Store, pages: &mut PageStore, turn: &mut Turn<'_>) {
        let (mut excess, mut kept) = (excess(store), Vec::new());
        let mut all = store.histories().largest_first();
        let found = loop {
            match all.next().filter(|_| excess > 0) {
                Some(history) if has_unread_page(store, history) => {
                    excess = excess.saturating_sub(history.bytes());
                    kept.push(history.bounds().id);
                }
                other => break other.map(|it| it.bounds().id),
            }
        };
        drop(all);
        store.spend_each(kept.len());
        match found {
            Some(id) => _ = delete_oldest_page(store, id, turn),
            None => {
                self.stalled_until = Some(turn.now.monotonic.after(FULL_POLL));
                pages.appends.to_review.extend(kept);
            }
        }
    }

    /// Deletes a sealed page. Open pages stay: they are small, and live readers need them.
    fn free_disk(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        let Some(id) = largest_with_file(store) else {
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

    /// Deletes the pages of a history that are beyond its limits, and notes whether its address is full. Returns when that is next due.
    fn trim(&self, store: &mut Store, id: HistoryId, turn: &mut Turn<'_>) -> Option<Instant> {
        // One deletion is allowed whatever the budget, so that every review makes progress.
        let (now, mut may_delete) = (turn.now.monotonic, true);
        let (due, is_full) = loop {
            let history = store.histories().get(id)?;
            let is_over = exceeds_size(history);
            let due = if is_over {
                Some(now)
            } else {
                expiry_of_oldest(store, history, turn.now)
            };
            let (is_due, is_too_large) = (
                due.is_some_and(|at| at <= now),
                is_over || self.stalled_until.is_some(),
            );
            if (is_due || is_too_large) && has_unread_page(store, history) {
                break (
                    Some(now.after(if is_too_large { FULL_POLL } else { AGED_POLL })),
                    is_too_large,
                );
            } else if !is_due || !may_delete {
                break (due, false);
            }
            delete_oldest_page(store, id, turn);
            may_delete = !store.is_exhausted();
        };
        let address = store
            .addresses()
            .named(&store.histories().get(id)?.bounds().address);
        if let Some(address) = address
            .filter(|it| it.is_history_full != is_full)
            .map(|it| it.record.id)
        {
            store.address_mut(address)?.is_history_full = is_full;
        }
        due
    }

    /// Applies the limits of one history, and sets the time of its next review.
    fn review(&mut self, store: &mut Store, streams: &Streams, id: HistoryId, turn: &mut Turn<'_>) {
        store.spend(8);
        let is_crowded = is_crowded(store.state());
        let Some(history) = store.histories().get(id) else {
            return;
        };
        let settings = history_settings(store.settings(), &history.bounds().address);
        let Some(history) = store.histories_mut().get_mut(id) else {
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
        let (now, mut due) = (turn.now.monotonic, self.trim(store, id, turn));
        if let Some(max_idle) = settings.offset_max_idle {
            let next = match expire_offsets(store, id, max_idle, turn) {
                true => now.after((max_idle / 8).max(FULL_POLL)),
                false => now,
            };
            due = Some(due.map_or(next, |it| it.min(next)));
        }
        let Some(history) = store.histories_mut().get_mut(id) else {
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
            store.write(None, &[removed], false, turn);
        }
    }
}

/// Whether empty histories without an address are forgotten. Until then they stay, so that their offsets go on rising.
pub(super) fn is_crowded(state: &State) -> bool {
    state.histories().weight() > WEIGHT_MAX / 2
}

/// The bytes by which all histories together exceed `storage-limit`.
fn excess(store: &Store) -> u64 {
    let limit = store
        .settings()
        .address_settings
        .retention()
        .and_then(|it| it.storage_limit);
    limit.map_or(0, |limit| {
        store.histories().disk_bytes().saturating_sub(limit)
    })
}

/// Whether `history-keep-unread` keeps the oldest page of a history.
fn has_unread_page(store: &Store, history: &History) -> bool {
    let end = history
        .pages()
        .next()
        .map_or(0, |(first, _)| history.next_page_start(first));
    history.consumer_count() > 0
        && history_settings(store.settings(), &history.bounds().address).keeps_unread
        && store.histories().offsets(history).any(|it| it.offset < end)
}

/// The largest history whose oldest page is sealed, and may be deleted.
fn largest_with_file(store: &Store) -> Option<HistoryId> {
    let is_sealed = |it: &History| {
        it.pages()
            .next()
            .and_then(|(_, id)| store.page(id))
            .is_some_and(|page| page.stage == Stage::Sealed)
    };
    let mut all = store.histories().largest_first();
    all.find(|it| is_sealed(it) && !has_unread_page(store, it))
        .map(|it| it.bounds().id)
}

/// Whether a history is beyond `history-max-bytes`. The newest page stays whatever its size.
fn exceeds_size(history: &History) -> bool {
    history
        .settings
        .max_bytes
        .is_some_and(|max| history.bytes() > max)
        && history.pages().nth(1).is_some()
}

/// When the oldest page of a history reaches `history-max-age`.
fn expiry_of_oldest(store: &Store, history: &History, now: Now) -> Option<Instant> {
    let part_at = |offset| Some(store.pages().of_history(history.page_at(offset)?)?.1);
    let oldest = part_at(history.pages().next()?.0)?;
    let seen = oldest.extended.or(store.started())?;
    // A page from the future would begin to age anew at each start. It is at least as old as the pages after it.
    let is_future = oldest.extended.is_none() && oldest.last_time > WallTime::of(seen).stamp();
    let later = history
        .ascending_ranges()
        .take_while(|_| is_future)
        .filter(|it| it.start > oldest.first);
    let mut recovered = later
        .filter_map(|it| part_at(it.start))
        .filter(|it| it.extended.is_none());
    let time = recovered
        .find(|it| it.first_time <= WallTime::of(seen).stamp())
        .map_or(oldest.last_time, |it| it.first_time);
    Some(Age::new(time, seen).expires(history.settings.max_age?, now))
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
    store.write(None, &[record], false, turn);
    before - store.histories().bytes()
}
