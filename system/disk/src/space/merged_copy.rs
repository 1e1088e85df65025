// SPDX-License-Identifier: Apache-2.0
//! The `oldreplica.N` directories that hold nothing which the peer lacks, as a source of space.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use hind_ha::identity::{NodeState, TailState};

/// Deletes the files of the oldest copy that `node.state` lists as merged, and returns its path. `None` if no such copy has
/// files.
///
/// The empty directory stays. `node.state` still names it, so its number must not go to a new copy with unmerged records.
pub(super) fn empty_oldest(journal: &Path) -> io::Result<Option<PathBuf>> {
    let state = match fs::read(journal.join("node.state")) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        bytes => NodeState::decode(&bytes?).map_err(|error| io::Error::other(error.to_string()))?,
    };
    let beside = crate::tail::beside(journal);
    for copy in &state.set_aside {
        // Release 0.1.0 lists a name twice if an operator deleted the directory and its number was used again.
        let mut entries = state.set_aside.iter();
        let is_merged =
            entries.all(|it| it.directory != copy.directory || it.state == TailState::Merged);
        let directory = beside.join(&copy.directory);
        if is_merged && empty(&directory)? {
            return Ok(Some(directory));
        }
    }
    Ok(None)
}

/// Deletes what a directory holds, and returns whether it held anything.
fn empty(directory: &Path) -> io::Result<bool> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        entries => entries?,
    };
    let mut held = false;
    for entry in entries {
        let entry = entry?;
        match entry.file_type()?.is_dir() {
            true => fs::remove_dir_all(entry.path())?,
            false => fs::remove_file(entry.path())?,
        }
        held = true;
    }
    Ok(held)
}

#[cfg(test)]
mod tests {
    use hind_engine::journal::{Branch, Position};
    use hind_ha::identity::{BrokerId, SetAside};

    use super::*;

    #[test]
    fn only_copies_that_are_merged_under_every_entry_of_their_name_are_emptied() {
        let data = tempfile::tempdir().expect("a directory");
        let journal = data.path().join("journal");
        fs::create_dir(&journal).expect("creates");
        assert_eq!(empty_oldest(&journal).expect("no state"), None);
        let mut state = NodeState::first_standby(BrokerId([1; 16]));
        for (number, tail) in [
            (1, TailState::Cut),
            (2, TailState::Merged),
            (3, TailState::Parked),
            (4, TailState::Merged),
            (2, TailState::MergingFrom(Position(1))),
        ] {
            let directory = format!("oldreplica.{number}");
            let paging = data.path().join(&directory).join("paging");
            fs::create_dir_all(&paging).expect("creates");
            fs::write(paging.join("page"), "x").expect("writes");
            state.set_aside.push(SetAside {
                branch: Branch::default(),
                first: Position(1),
                last: Position(2),
                directory,
                state: tail,
            });
        }
        fs::write(journal.join("node.state"), state.encode()).expect("writes");
        let emptied = data.path().join("oldreplica.4");
        assert_eq!(
            empty_oldest(&journal).expect("reads"),
            Some(emptied.clone())
        );
        assert_eq!(fs::read_dir(emptied).expect("stays").count(), 0);
        assert_eq!(empty_oldest(&journal).expect("reads"), None);
    }
}
