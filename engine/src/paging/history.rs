// SPDX-License-Identifier: Apache-2.0
//! Adds routed messages to the open pages of their histories. From there on, these are written and sealed like all pages.
//!
//! A history's journal entry refers to the record that enqueues the message, so the body is in the journal once. The record
//! of a sealed page has its index, so the start reads no page and a seek needs one read.

use std::sync::Arc;
use std::time::Duration;

use hind_model::history::settings::HistorySettings;
use hind_model::id::{AddressId, PageId};
use hind_model::ordered::OrderedSet;
use hind_model::site::mirror::is_mirror_queue;

use super::PageStore;
use super::store::make_visible;
use crate::address::histories::{History, HistoryLink, OpenPage};
use crate::address::pages::{Page, Stage};
use crate::address::registry::Address;
use crate::gate::Held;
use crate::journal::Level;
use crate::journal::file::FIRST_HISTORY_PAGE;
use crate::journal::record::{
    HistoryBounds, HistoryId, HistoryPlace, HistoryRecord, PagePlace, Record,
};
use crate::notice::history::HistoryEvent;
use crate::notice::{Notice, RateLimitedCondition};
use crate::settings::ClusteredSettings;
use crate::settings::store_and_forward::is_store_and_forward;
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;

/// Retention deletes whole pages, so a page holds at most this part of what a limit allows.
const PAGES_PER_LIMIT: u64 = 8;
/// The most memory for the names and records of all histories, in bytes. The stored offsets may take as much again.
pub(crate) const WEIGHT_MAX: u64 = 64 * 1024 * 1024;
/// A page with fewer bytes is small.
const SMALL: u64 = 64 * 1024;
/// Compaction rewrites a page with fewer bytes.
const QUIET: u64 = 4 * 1024;
/// The least time between two warnings of one kind.
pub(crate) const WARNING_PAUSE: Duration = Duration::from_secs(60);

/// What the [`PageStore`] keeps about histories.
#[derive(Debug, Default)]
pub(crate) struct Appends {
    /// The first place that this turn has assigned in each page.
    first_places: Vec<PagePlace>,
    /// Whether the other broker of the pair cannot read histories.
    is_peer_older: bool,
    suspended: RateLimitedCondition,
    too_many: RateLimitedCondition,
    /// Small pages that are to be closed, and the one of them that is being sealed. Each takes a file and a sync, and thousands at
    /// once would hold up the pages and large messages of other addresses.
    to_close: OrderedSet<PageId>,
    closing: Option<PageId>,
    /// The histories whose limits retention is to check.
    pub to_review: Vec<HistoryId>,
}

/// The history settings of an address. The broker's own addresses keep none.
pub(crate) fn history_settings(settings: &ClusteredSettings, address: &str) -> HistorySettings {
    let matches = &settings.address_settings;
    let mut history = matches.history_for(&settings.lookup_name(address));
    let management = &settings.management;
    history.enabled &= !(address.starts_with("$.artemis.internal.")
        || address.starts_with("$sys.")
        || address.starts_with("ActiveMQ.Advisory.")
        || [&*management.address, &*management.notification_address].contains(&address)
        || is_store_and_forward(settings, address)
        || is_mirror_queue(address));
    history
}

impl PageStore {
    /// Sets whether the other broker of the pair was of an older release when it was last in sync.
    pub(crate) fn set_pair_level(&mut self, level: Level) {
        self.appends.is_peer_older = level < Level::THIRD;
    }

    /// Whether a durable message of this address is certain to get a place in a history.
    pub(crate) fn is_sure_of_history(&self, store: &Store, address: &Address) -> bool {
        let (name, state) = (&address.record.name, store.state());
        match address.history {
            HistoryLink::On(_) => true,
            HistoryLink::Off => false,
            HistoryLink::Unknown => {
                let may_be_created =
                    !self.appends.is_peer_older && state.histories().weight() < WEIGHT_MAX;
                !state.is_temporary_destination(name)
                    && history_settings(state.settings(), name).enabled
                    && (may_be_created || state.histories().named(name).is_some())
            }
        }
    }

    /// Assigns the next offset of an address's history to a message, if it belongs there. The caller must commit the entry.
    #[inline]
    pub(crate) fn history_place(
        &mut self,
        store: &mut Store,
        address: AddressId,
        turn: &mut Turn<'_>,
    ) -> Option<Box<HistoryPlace>> {
        match store.settings().address_settings.has_history() {
            true => self.reserve_in_history(store, address, turn),
            false => None,
        }
    }

    #[inline(never)]
    fn reserve_in_history(
        &mut self,
        store: &mut Store,
        address: AddressId,
        turn: &mut Turn<'_>,
    ) -> Option<Box<HistoryPlace>> {
        let id = match store.address(address)?.history {
            HistoryLink::On(id) => id,
            HistoryLink::Off => return None,
            HistoryLink::Unknown => self.link_history(store, address, turn)?,
        };
        self.place_in(store, id, turn.wall().stamp(), turn)
    }

    /// Assigns the next offset of a history to a message of the time `time`. The caller must commit the entry.
    #[inline]
    pub(crate) fn place_in(
        &mut self,
        store: &mut Store,
        id: HistoryId,
        time: u64,
        turn: &mut Turn<'_>,
    ) -> Option<Box<HistoryPlace>> {
        let history = store.histories().get(id)?;
        let open = history.open.filter(|_| !history.is_ahead_of(turn.now));
        let page = match open.filter(|it| takes(store, it, time)) {
            Some(open) => open.id,
            None => self.open_history_page(store, id, time, turn)?,
        };
        let (at, page) = store.reserve_in_history((id, page), time, turn.now);
        if !std::mem::replace(&mut page.has_new_entries, true) {
            page.held.insert(at.place.index);
            self.appends.first_places.push(at.place);
        }
        Some(Box::new(at))
    }

    /// Finds or creates the history of an address, and notes the result in the address.
    #[cold]
    fn link_history(
        &mut self,
        store: &mut Store,
        address: AddressId,
        turn: &mut Turn<'_>,
    ) -> Option<HistoryId> {
        let name = Arc::clone(&store.address(address)?.record.name);
        let id = match !store.state().is_temporary_destination(&name)
            && history_settings(store.settings(), &name).enabled
        {
            true => Some(self.ensure_history(store, &name, turn)?),
            false => None,
        };
        store.address_mut(address)?.history = id.map_or(HistoryLink::Off, HistoryLink::On);
        id
    }

    /// The history of an address, which is created unless the pair's level or the number of histories forbids that.
    pub(crate) fn ensure_history(
        &mut self,
        store: &mut Store,
        address: &Arc<str>,
        turn: &mut Turn<'_>,
    ) -> Option<HistoryId> {
        if let Some(history) = store.histories().named(address) {
            return Some(history.bounds().id);
        }
        let (appends, now) = (&mut self.appends, turn.now.monotonic);
        if appends.is_peer_older && !turn.storage.allows(Level::THIRD) {
            let is_new = appends.suspended.begins(now, WARNING_PAUSE);
            (turn.notices)
                .extend(is_new.then_some(Notice::History(HistoryEvent::Suspended.into())));
            return None;
        }
        if store.histories().weight() >= WEIGHT_MAX {
            let event = || Notice::History(HistoryEvent::TooMany(address.clone()).into());
            let is_new = appends.too_many.begins(now, WARNING_PAUSE);
            turn.notices.extend(is_new.then(event));
            return None;
        }
        appends.too_many.ends();
        let bounds = HistoryBounds {
            id: HistoryId(store.new_id(turn)),
            address: Arc::clone(address),
            ..HistoryBounds::default()
        };
        let id = bounds.id;
        let record = Record::History(HistoryRecord::Bounds(bounds));
        store.write(None, &[record], false, turn);
        Some(id)
    }

    /// Chooses the page for a history's next message: the newest if that is within the limits, as after a restart, or else a new one.
    #[cold]
    fn open_history_page(
        &mut self,
        store: &mut Store,
        history: HistoryId,
        time: u64,
        turn: &mut Turn<'_>,
    ) -> Option<PageId> {
        let address = &store.histories().get(history)?.bounds().address;
        let settings = history_settings(store.settings(), address);
        let retention = store.settings().address_settings.retention();
        let limits = [
            settings.max_bytes,
            retention.and_then(|it| it.storage_limit),
        ];
        let parts = limits.into_iter().flatten().map(|it| it / PAGES_PER_LIMIT);
        let age = settings.max_age.map(|it| it.as_millis().try_into());
        let span = age.map_or(u64::MAX, |it| it.unwrap_or(u64::MAX) / PAGES_PER_LIMIT);
        let bytes_max = parts.fold(store.settings_for(address).page_size_bytes, u64::min);
        let open_since = |id, time: u64| OpenPage {
            id,
            bytes_max,
            time_max: time.saturating_add(span),
        };
        let of = store.histories().get(history)?;
        let newest = of.page_at(u64::MAX);
        let resumed = newest.filter(|_| !of.is_ahead_of(turn.now)).and_then(|id| {
            let (page, part) = store.pages().of_history(id)?;
            // A salvaged journal may lack its last entries.
            let is_whole = part.first + u64::from(page.messages) == of.bounds().next;
            Some(open_since(id, part.first_time)).filter(|it| is_whole && takes(store, it, time))
        });
        let open = resumed.unwrap_or_else(|| {
            newest.into_iter().for_each(|it| self.close_soon(store, it));
            open_since(PageId(FIRST_HISTORY_PAGE.0 + store.new_id(turn)), time)
        });
        store.histories_mut().get_mut(history)?.open = Some(open);
        self.appends.to_review.push(history);
        Some(open.id)
    }

    /// Frees the oldest segment of the journal of an unsealed page. A quiet history stays in the journal, and needs no file.
    pub(crate) fn compact_page(&mut self, store: &mut Store, id: PageId, turn: &mut Turn<'_>) {
        let is_quiet = |page: &Page| {
            let is_in_memory =
                page.unwritten.len() == page.messages as usize && page.large().next().is_none();
            page.stage == Stage::Open && page.history_bytes() < QUIET && is_in_memory
        };
        let page = store.pages().of_history(id).map(|(page, _)| page);
        let Some(page) = page.filter(|it| is_quiet(it) && turn.storage.allows(Level::FOURTH))
        else {
            return self.close_soon(store, id);
        };
        let end = HistoryRecord::Rewritten {
            page: id,
            entries: page.messages,
        };
        for entry in store.pages().history_entries(id) {
            turn.storage
                .append(&Record::History(HistoryRecord::Entry(entry)), true, false);
        }
        turn.storage.append(&Record::History(end), false, false);
    }

    /// Closes a page now, or in its turn if it is a small page of a history.
    fn close_soon(&mut self, store: &mut Store, id: PageId) {
        match store.pages().of_history(id).map(|(page, _)| page) {
            Some(page) if page.stage == Stage::Open && page.history_bytes() < SMALL => {
                self.appends.to_close.insert(id);
            }
            _ => self.close_page(store, id),
        }
    }

    /// Closes the next small page, once the one before is sealed.
    pub(super) fn close_next_small(&mut self, store: &mut Store) {
        while self.has_small_to_close(store.state())
            && let Some(id) = self.appends.to_close.pop_first()
        {
            self.appends.closing = Some(id);
            self.close_page(store, id);
        }
    }

    pub(super) fn has_small_to_close(&self, state: &State) -> bool {
        let closing = || state.pages().get(self.appends.closing?);
        !self.appends.to_close.is_empty() && closing().is_none_or(|it| it.stage == Stage::Sealed)
    }

    /// After replay: lets the newest page of each history take more messages, and closes the other unsealed ones.
    pub(super) fn resume_histories(&mut self, store: &mut Store) {
        store.resume_histories();
        let unsealed = store
            .pages()
            .of_histories()
            .filter(|(_, page)| page.stage != Stage::Sealed);
        let unsealed = unsealed.filter_map(|(id, page)| {
            let history = store.histories().get(page.history.as_ref()?.history)?;
            Some((id, history.page_at(u64::MAX) == Some(id)))
        });
        for (id, is_newest) in Vec::from_iter(unsealed) {
            self.unwritten.insert(id);
            self.touched.insert(id);
            if !is_newest {
                self.close_soon(store, id);
            }
        }
    }

    /// Whether [`PageStore::finish_entries`] has work.
    pub(crate) fn has_new_entries(&self) -> bool {
        !self.appends.first_places.is_empty()
    }

    /// At the end of a turn: has its entries written, and shown to readers once they are durable. An offset that a reader has
    /// seen must never be given to another message, so they are synced even if their own messages need not be.
    pub(crate) fn finish_entries(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        if store.settings().sync_non_transactional && store.settings().sync_transactional {
            turn.storage.sync_collected();
        }
        let position = turn.storage.appended();
        for place in self.appends.first_places.drain(..) {
            let Some(page) = store.page_mut(place.page) else {
                continue;
            };
            page.has_new_entries = false;
            let history = page.history.as_ref().map(|it| it.history);
            let history = history.and_then(|id| store.histories().get(id));
            let is_over = |it: &&History| it.settings.max_bytes.is_some_and(|max| it.bytes() > max);
            let over = history.filter(is_over).map(|it| it.bounds().id);
            self.appends.to_review.extend(over);
            self.unwritten.insert(place.page);
            self.touched.insert(place.page);
            match store.gate().is_open(position) {
                true => make_visible(store, place),
                false => drop(store.gate_mut().hold(position, Held::Paged(place))),
            }
        }
    }

    /// Logs the sealed pages of histories that have no file.
    pub(super) fn report_missing(store: &Store, files: &[PageId], turn: &mut Turn<'_>) {
        let sealed = store.pages().of_histories();
        let sealed = sealed.filter(|(_, page)| page.stage == Stage::Sealed);
        let missing = sealed.map(|(id, _)| id);
        let missing = Vec::from_iter(missing.filter(|id| files.binary_search(id).is_err()));
        if let Some(&first) = missing.first() {
            let files = missing.len();
            let event = HistoryEvent::Missing { files, first };
            turn.notices.push(Notice::History(event.into()));
        }
    }
}

/// Whether an open page takes a message at `time`.
#[inline]
fn takes(store: &Store, open: &OpenPage, time: u64) -> bool {
    let page = store
        .pages()
        .get(open.id)
        .filter(|it| it.stage == Stage::Open);
    time <= open.time_max && page.is_some_and(|it| it.history_bytes() < open.bytes_max)
}
