// SPDX-License-Identifier: Apache-2.0
//! The `oldreplica.N` directories that hold nothing which the peer lacks, as a source of space.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use hind_ha::identity::{NodeState, TailState};

use crate::aside::Aside;

/// Deletes the files on the file system of `full` that belong to the oldest copy that `node.state` lists as merged, and
/// returns their directory. `None` if no such copy has files there.
///
/// The empty directory stays. `node.state` still names it, so its number must not go to a new copy with unmerged records.
pub(super) fn empty_oldest(aside: &Aside, full: &Path) -> io::Result<Option<PathBuf>> {
    let state = match fs::read(aside.journal.join("node.state")) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        bytes => NodeState::decode(&bytes?).map_err(|error| io::Error::other(error.to_string()))?,
    };
    let device = fs::metadata(full)?.dev();
    for copy in &state.set_aside {
        // Release 0.1.0 lists a name twice if an operator deleted the directory and its number was used again.
        let mut entries = state.set_aside.iter();
        let is_merged =
            entries.all(|it| it.directory != copy.directory || it.state == TailState::Merged);
        if !is_merged {
            continue;
        }
        for directory in aside.find_to_delete(&copy.directory) {
            if fs::metadata(&directory)?.dev() == device && empty(&directory)? {
                return Ok(Some(directory));
            }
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
    use crate::options::Directories;

    #[test]
    fn only_copies_that_are_merged_under_every_entry_of_their_name_are_emptied() {
        let data = tempfile::tempdir().expect("a directory");
        let journal = data.path().join("journal");
        fs::create_dir(&journal).expect("creates");
        let aside = Aside::new(&Directories {
            journal: journal.clone(),
            paging: data.path().join("paging"),
            large_messages: data.path().join("large-messages"),
            ..Directories::default()
        });
        assert_eq!(empty_oldest(&aside, &journal).expect("no state"), None);
        let mut state = NodeState::first_standby(BrokerId([1; 16]));
        let (former, place) = (data.path(), &*journal.join("hind-aside"));
        for (place, number, tail) in [
            (place, 1, TailState::Cut),
            (place, 2, TailState::Merged),
            (place, 3, TailState::Parked),
            (former, 4, TailState::Merged),
            (place, 5, TailState::Merged),
            (place, 2, TailState::MergingFrom(Position(1))),
        ] {
            let directory = format!("oldreplica.{number}");
            let paging = place.join(&directory).join("paging");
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
        let other_volume = Path::new("/dev");
        assert_eq!(empty_oldest(&aside, other_volume).expect("reads"), None);
        for emptied in [former.join("oldreplica.4"), place.join("oldreplica.5")] {
            let found = empty_oldest(&aside, &journal).expect("reads");
            assert_eq!(found, Some(emptied.clone()));
            assert_eq!(fs::read_dir(emptied).expect("stays").count(), 0);
        }
        assert_eq!(empty_oldest(&aside, &journal).expect("reads"), None);
    }
}
