// SPDX-License-Identifier: Apache-2.0
//! Checks that an idle broker, active or replica, has a whole file for each sealed page of a history, and no others.

use bytes::Bytes;
use hind_engine::address::page::Stage;
use hind_engine::journal::file::is_history;
use hind_engine::journal::page::Entries;
use hind_model::id::PageId;

use super::Violation;
use crate::simulator::disk::Disk;
use crate::simulator::disk::bulk::Name;
use crate::simulator::hosts::Process;

/// Checks the files, and returns their number. `may_be_lost`: the file was damaged, and need not be repaired yet.
///
/// # Errors
/// A file is left over, missing or incomplete.
pub fn at_rest(
    process: &Process,
    disk: &Disk,
    may_be_lost: impl Fn(PageId) -> bool,
) -> Result<u64, Violation> {
    let broken = |what| Err(Violation::new("history_files", what));
    let state = process.node().engine().state();
    for (name, _) in disk
        .bulk
        .files()
        .filter(|(name, _)| !disk.bulk.is_aside(*name))
    {
        if matches!(name, Name::Page(id) if is_history(id) && state.pages.get(id).is_none()) {
            return broken(format!("{name:?} is left"));
        }
    }
    let mut files = 0;
    for (id, page) in state.pages.of_histories() {
        if page.stage != Stage::Sealed || may_be_lost(id) {
            continue;
        }
        let content = Bytes::from(disk.bulk.content(Name::Page(id)).unwrap_or_default());
        let indices = Entries::new(id, 0, &content, true).map(|it| it.index);
        if !indices.eq(0..page.messages) {
            return broken(format!(
                "the {} bytes of page {id} lack messages",
                content.len()
            ));
        }
        files += 1;
    }
    Ok(files)
}
