// SPDX-License-Identifier: Apache-2.0
//! Where data is kept that the broker has set aside, such as `oldreplica.N` and `damaged.N`.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use crate::options::Directories;
use crate::{During, Fault};

/// The folder in a data directory that holds the copies. Directly in a data directory, `oldreplica.N` is Artemis's.
pub(crate) const FOLDER: &str = "hind-aside";
/// The suffix of a copy that is incomplete.
const UNFINISHED: &str = ".new";

/// The places of one broker's copies.
///
/// A copy is a directory in `hind-aside` of the journal directory. Pages and large bodies that are on another volume stay
/// there, in a directory of the same name in `hind-aside` of their own data directory.
///
/// *Invariants*: nothing is created outside the data directories; a new copy has a name that no place has.
#[derive(Clone, Debug)]
pub struct Aside {
    pub(crate) journal: PathBuf,
    pub(crate) paging: PathBuf,
    pub(crate) large_messages: PathBuf,
}

impl Aside {
    pub fn new(directories: &Directories) -> Self {
        Self {
            journal: directories.journal.clone(),
            paging: directories.paging.clone(),
            large_messages: directories.large_messages.clone(),
        }
    }

    /// The directories of the copy with this name, the journal's first.
    ///
    /// After a downgrade, two copies can have one name, because release 0.5.0 sees only its own place. Both are returned.
    pub fn find(&self, name: &str) -> Vec<PathBuf> {
        let places = std::iter::once(self.former_place()).chain(self.places());
        let all = places.map(|place| place.join(name));
        all.filter(|it| it.is_dir()).collect()
    }

    /// The directory for the journal files of a new copy.
    pub fn path(&self, name: &str) -> PathBuf {
        self.journal.join(FOLDER).join(name)
    }

    /// As [`Aside::find`], but nothing if two copies have the name: one of them may hold unmerged messages.
    pub(crate) fn find_to_delete(&self, name: &str) -> Vec<PathBuf> {
        let found = self.find(name);
        let is_ambiguous = found.len() > 1 && found[0] == self.former_place().join(name);
        if is_ambiguous { Vec::new() } else { found }
    }

    /// Deletes a copy. Should the process die over it, what is left counts as one that was never finished.
    pub(crate) fn delete(&self, name: &str) -> Result<(), Fault> {
        for directory in self.find_to_delete(name) {
            let unfinished = directory.with_file_name(format!("{name}{UNFINISHED}"));
            let deleted = allow_missing(fs::rename(&directory, &unfinished))
                .and_then(|()| allow_missing(fs::remove_dir_all(&unfinished)));
            // The broker needs no permission outside its directories.
            if directory != self.former_place().join(name) {
                deleted.during("delete", &directory)?;
            }
        }
        Ok(())
    }

    /// Makes the copy `<stem>.<n>`, and returns that name. The journal's place has the name only when all parts are synced.
    pub(crate) fn create(
        &self,
        stem: &str,
        fill: impl FnOnce(&Unfinished) -> Result<(), Fault>,
    ) -> Result<String, Fault> {
        let name = format!("{stem}.{}", self.next_number(stem)?);
        let unfinished = Unfinished(format!("{name}{UNFINISHED}"));
        // An incomplete copy must not keep the volume full. If it cannot be deleted, the next attempt does that.
        fill(&unfinished).inspect_err(|_| drop(self.next_number(stem)))?;
        for place in self.places().iter().rev() {
            let part = place.join(&unfinished.0);
            if part.try_exists().during("stat", &part)? {
                sync(&part)?;
                fs::rename(&part, place.join(&name)).during("rename", &part)?;
                sync(place)?;
            }
        }
        // The part is missing if a volume or the fence of a shared store has gone meanwhile.
        let path = self.path(&name);
        fs::metadata(&path).during("stat", &path)?;
        Ok(name)
    }

    /// The number above those of all copies of this kind. Copies that were never finished are deleted.
    fn next_number(&self, stem: &str) -> Result<u64, Fault> {
        let former = self.former_place();
        let mut highest = match highest_number(&former, stem) {
            Err(error) if error.kind() == ErrorKind::PermissionDenied => 0,
            listed => listed.during("list", &former)?,
        };
        for place in self.places() {
            highest = highest.max(highest_number(&place, stem).during("list", &place)?);
        }
        Ok(highest + 1)
    }

    /// The folder in each data directory, the journal's first.
    fn places(&self) -> Vec<PathBuf> {
        let mut places = Vec::new();
        for directory in [&self.journal, &self.paging, &self.large_messages] {
            let place = directory.join(FOLDER);
            if !places.contains(&place) {
                places.push(place);
            }
        }
        places
    }

    /// Where releases up to 0.5.0 put their copies: beside the journal directory.
    fn former_place(&self) -> PathBuf {
        match self.journal.parent() {
            // The path of a shared store leads through its fence directory.
            _ if self.journal.ends_with("..") => self.journal.join(".."),
            Some(parent) if !parent.as_os_str().is_empty() => parent.to_owned(),
            _ => PathBuf::from("."),
        }
    }
}

/// A copy that is being filled.
pub(crate) struct Unfinished(String);

impl Unfinished {
    /// Creates the copy's part in a data directory, unless it exists. The data directory itself is never created.
    pub fn part_in(&self, directory: &Path) -> Result<PathBuf, Fault> {
        let place = directory.join(FOLDER);
        let part = place.join(&self.0);
        for path in [&place, &part] {
            match fs::create_dir(path) {
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                created => created.during("create", path)?,
            }
        }
        sync(directory)?;
        Ok(part)
    }
}

/// The highest number of a copy in one place, or 0. Unfinished copies are deleted; one that cannot be deleted counts.
fn highest_number(place: &Path, stem: &str) -> io::Result<u64> {
    let entries = match fs::read_dir(place) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(0),
        entries => entries?,
    };
    let mut highest = 0;
    for entry in entries {
        let entry = entry?;
        let name = entry.file_name();
        let Some(number) = name
            .to_str()
            .and_then(|name| name.strip_prefix(stem)?.strip_prefix('.'))
        else {
            continue;
        };
        let unfinished = number.strip_suffix(UNFINISHED);
        if let Ok(number) = unfinished.unwrap_or(number).parse::<u64>()
            && (unfinished.is_none() || fs::remove_dir_all(entry.path()).is_err())
        {
            highest = highest.max(number);
        }
    }
    Ok(highest)
}

pub(crate) fn allow_missing(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

/// Syncs a file or directory.
pub(crate) fn sync(path: &Path) -> Result<(), Fault> {
    let file = fs::File::open(path).during("open", path)?;
    file.sync_all().during("sync", path)
}
