// SPDX-License-Identifier: Apache-2.0
//! `hind data compact`: appends the live records of a stopped broker's journal again, and deletes the older segments.
//!
//! On disk this is one more run of the broker, with an epoch of its own, in which compaction covers the whole journal.
//! A broker can therefore start after a crash at any point.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use hind_config::Settings;
use hind_engine::journal::Storage;
use hind_engine::journal::record::{HistoryRecord, Key, PagedRecord, Record};
use hind_engine::journal::request::Request;
use hind_engine::state::State;
use hind_ha::identity::{Mark, NodeState};
use hind_model::id::PageId;
use hind_startup::options::JournalOptions;
use hind_startup::{assembly, pairing};
use hind_system::entropy;

use super::messages::pending;
use super::{Footprint, PagePlace, StoredData, require_data, segments};
use crate::recovery::journal::{self, Journal};

/// The bytes of records that are rewritten between two syncs.
const PORTION: u64 = 8 << 20;

/// The size of the journal around a [`compact`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Compacted {
    /// As it was found.
    pub before: Footprint,
    /// As it is now.
    pub after: Footprint,
}

/// Compacts the journal of the broker that these settings describe. Relative directories are seen from `instance`.
///
/// # Errors
/// Those of [`StoredData::open`]; the broker is part of a replicated pair; or a file cannot be written.
pub fn compact(settings: &Settings, instance: &Path) -> io::Result<Compacted> {
    let directories = assembly::directories(settings, instance);
    require_data(&directories.journal)?;
    let _locks = journal::lock(&directories)?;
    let StoredData {
        directories,
        mut identity,
        state,
        mut storage,
        ..
    } = StoredData::read(settings, directories, Vec::new(), true)?;
    let has_peer = identity.mark != Mark::Sole || identity.peer.is_some();
    if has_peer || pairing::pair_settings(settings).is_some() {
        // A new epoch that the peer has not agreed to would look like a split brain.
        return Err(io::Error::other(
            "this journal belongs to a replicated pair, whose two journals must keep the same history. Nothing was \
             changed; the active broker compacts both while it runs",
        ));
    }
    let before = storage.footprint();
    let newest = segments(&directories.journal)?.pop();
    let options = JournalOptions {
        pool_files: Some(0),
        ..assembly::journal(settings)
    };
    let mut journal = Journal::open(&directories, options)?;
    begin_epoch(&mut journal, &mut identity, &state, &mut storage)?;
    let mut pages = BTreeSet::new();
    while let Some(newest) = newest.filter(|it| storage.holds(*it)) {
        storage.rewrite_through(newest);
        for key in storage.keys_to_compact(PORTION) {
            match (key, state.record(&key)) {
                (Key::OpenPage(page), _) if !pages.insert(page) => {}
                (Key::OpenPage(page), _) => rewrite_open_page(page, &state, &mut storage),
                (_, Some(record)) => drop(storage.append(&record, false, true)),
                (_, None) => storage.live().dead(key),
            }
        }
        journal.flush(&mut storage)?;
    }
    if let Some(note) = storage.seal() {
        journal.ask(Request::Batch(note))?;
    }
    journal.write_identity(&identity, &storage)?;
    let after = storage.footprint();
    Ok(Compacted { before, after })
}

/// Enters the next epoch in the order of a start: sync, `node.state`, then the first record.
fn begin_epoch(
    journal: &mut Journal,
    identity: &mut NodeState,
    state: &State,
    storage: &mut Storage,
) -> io::Result<()> {
    journal.ask(Request::SyncAll)?;
    identity.run = entropy::seed()? as u32;
    let stop = identity.stop;
    let recovered = storage.branch().map_or(0, |branch| branch.epoch);
    let branch = identity.enter_alone(storage.appended().next(), state.highest_id(), recovered);
    identity.stop = stop;
    journal.write_identity(identity, storage)?;
    storage.begin(branch, vec![identity.broker_id.0]);
    journal.flush(storage)
}

/// A broker would write the page's file instead. The next start does that.
fn rewrite_open_page(id: PageId, state: &State, storage: &mut Storage) {
    storage.live().dead(Key::OpenPage(id));
    for entry in state.pages.history_entries(id) {
        storage.append(&Record::History(HistoryRecord::Entry(entry)), false, true);
    }
    // The page of a history has nothing that is pending for a queue.
    let Some(page) = state.pages.get(id) else {
        return;
    };
    for unwritten in &page.unwritten {
        let index = unwritten.index;
        if let Some(message) = pending(page, index, &unwritten.record) {
            let record = PagedRecord {
                place: PagePlace { page: id, index },
                address: page.address,
                message,
            };
            storage.append(&Record::Paged(record), false, true);
        }
    }
}
