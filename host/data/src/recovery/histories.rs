// SPDX-License-Identifier: Apache-2.0
//! The records that give histories back what a damaged journal has lost of them, and the count of what is left.

use std::io;
use std::sync::Arc;

use hind_engine::address::histories::History;
use hind_engine::address::page::Stage;
use hind_engine::journal::file::File;
use hind_engine::journal::page::Entries;
use hind_engine::journal::record::{
    EntryContent, HistoryBounds, HistoryEntry, HistoryId, HistoryPlace, HistoryRecord, LastAddress,
    PagePlace,
};
use hind_engine::state::State;
use hind_model::address::name::split_fqqn;
use hind_model::id::PageId;
use hind_startup::options::Directories;

use super::{KeptHistory, LostMessages, files};

/// The histories whose own record is lost. A start would delete them.
pub(super) fn unnamed(state: &State) -> Vec<HistoryId> {
    let all = state.histories.after(HistoryId(0)).map(History::bounds);
    all.filter(|it| it.address.is_empty())
        .map(|it| it.id)
        .collect()
}

/// The record of such a history, if one of its pages names an address that has no other. `on_disk` are the pages of
/// histories that have a file.
pub(super) fn bounds(
    id: HistoryId,
    on_disk: &[PageId],
    state: &State,
    directories: &Directories,
) -> Option<HistoryRecord> {
    let history = state.histories.get(id)?;
    let (start, page, address) = history.pages().find_map(|(first, page)| {
        let in_journal = || {
            let message = &state.pages.get(page)?.unwritten.front()?.record.message;
            Some(Arc::from(split_fqqn(&message.address).0))
        };
        Some((
            first,
            page,
            files::address_of(page, directories).or_else(in_journal)?,
        ))
    })?;
    // Retention has deleted the earlier pages that have no file. Those that have one come directly before.
    let earlier = on_disk
        .iter()
        .filter(|it| **it < page && state.pages.get(**it).is_none());
    let messages = earlier.filter_map(|id| {
        let bytes = files::read_page(*id, directories).ok()?;
        let mut entries = Entries::new(*id, 0, &bytes, true);
        let last = entries.by_ref().last()?.index;
        (*entries.header()?.name == *address).then_some(u64::from(last) + 1)
    });
    let first = start.saturating_sub(messages.sum());
    let bounds = HistoryBounds {
        address,
        first,
        ..history.bounds().clone()
    };
    let is_free = state.histories.named(&bounds.address).is_none();
    is_free.then_some(HistoryRecord::Bounds(bounds))
}

/// The entries of a page's file whose record is lost. Earlier pages of its history must have been restored.
///
/// A file does not state its offsets. They follow from an entry that the journal still has, or else from the previous page, but
/// only if they then reach up to the next page: otherwise retention had deleted the page, or another one is lost beside it.
pub(super) fn entries(
    page: PageId,
    state: &State,
    directories: &Directories,
) -> io::Result<Vec<HistoryRecord>> {
    let known = state.pages.get(page);
    if known.is_some_and(|it| it.stage == Stage::Sealed) {
        return Ok(Vec::new());
    }
    let bytes = files::read_page(page, directories)?;
    let mut in_file = Entries::new(page, 0, &bytes, true);
    let mut addresses = LastAddress::default();
    let intact = in_file
        .by_ref()
        .filter_map(|it| Some((it.index, it.time()?, it.decode(&mut addresses)?)));
    let intact = Vec::from_iter(intact);
    let history = in_file
        .header()
        .and_then(|it| state.histories.named(&it.name));
    let (Some(history), Some((last, ..))) = (history, intact.last()) else {
        return Ok(Vec::new());
    };
    let previous = history.pages().take_while(|(_, id)| *id <= page).last();
    let first = match previous {
        Some((first, id)) if id == page => first,
        Some((first, id)) => first + state.pages.get(id).map_or(0, |it| u64::from(it.messages)),
        None => history.bounds().first,
    };
    let next = history
        .pages()
        .find(|(_, id)| *id > page)
        .map(|(first, _)| first);
    let end = first + u64::from(*last) + 1;
    let fits = match next {
        Some(next) => end == next || end < next && known.is_some(),
        None => end >= history.bounds().next || known.is_some(),
    };
    let entry = |(index, time, record)| {
        let at = HistoryPlace {
            history: history.bounds().id,
            place: PagePlace { page, index },
            offset: first + u64::from(index),
            time,
        };
        let content = EntryContent::Own(record);
        HistoryRecord::Entry(HistoryEntry { at, content })
    };
    Ok(intact.into_iter().filter(|_| fits).map(entry).collect())
}

/// What is left of each history. `lost` has the messages of damaged files.
pub(super) fn kept(state: &State, lost: &[LostMessages]) -> Vec<KeptHistory> {
    let lost_in = |file: File| {
        let in_file = lost.iter().filter(|it| it.file == file.name());
        in_file.map(|it| it.count).max().unwrap_or(0)
    };
    let readable = |(_, id)| {
        let page = state.pages.get(id)?;
        let bodies: u64 = page.large().map(|it| lost_in(File::Body(it))).sum();
        let messages = u64::from(page.in_file) + page.unwritten.len() as u64;
        Some(messages.saturating_sub(lost_in(File::Page(id)) + bodies))
    };
    let all = state.histories.after(HistoryId(0));
    let kept = all
        .filter(|it| !it.bounds().address.is_empty())
        .map(|history| {
            let (bounds, kept) = (history.bounds(), history.pages().filter_map(readable).sum());
            KeptHistory {
                address: bounds.address.to_string(),
                kept,
                lost: (bounds.next - bounds.first).saturating_sub(kept),
            }
        });
    kept.collect()
}
