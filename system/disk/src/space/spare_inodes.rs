// SPDX-License-Identifier: Apache-2.0
//! Empty files that hold inodes, so that a broker can still start and be drained when its file system has none left.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

/// Enough for `node.state`, a few segments and the fences of a shared store.
const SPARE: u64 = 16;

/// The directory `hind-inodes` in a data directory. Like the space reserve, it is kept as far as the file system allows.
#[derive(Debug)]
pub(super) struct SpareInodes {
    directory: PathBuf,
    path: PathBuf,
    is_complete: bool,
}

impl SpareInodes {
    pub fn new(directory: &Path) -> Self {
        Self {
            directory: directory.to_owned(),
            path: directory.join("hind-inodes"),
            is_complete: false,
        }
    }

    /// The free inodes; `None` if the file system does not count them.
    fn free(&self) -> Option<u64> {
        let usage = rustix::fs::statvfs(&self.directory).ok()?;
        let creates = || {
            let trial = self.path.join("trial");
            File::create(&trial).and_then(|_| fs::remove_file(&trial))
        };
        // Some network file systems always report that none is free.
        let counts = usage.f_files > 0 && (usage.f_favail > 0 || creates().is_err());
        counts.then_some(usage.f_favail)
    }

    /// Whether so few inodes are free that producers must wait.
    pub fn is_short(&self) -> bool {
        self.free().is_some_and(|free| free < SPARE)
    }

    pub fn is_exhausted(&self) -> bool {
        self.free() == Some(0)
    }

    /// Creates the missing files, unless that would leave too few inodes free.
    pub fn refill(&mut self) {
        if !self.is_complete && self.free().is_none_or(|free| free > 2 * SPARE) {
            let _ = fs::create_dir(&self.path);
            let mut paths = (0..SPARE).map(|number| self.path.join(number.to_string()));
            self.is_complete = paths.all(|path| path.exists() || File::create(path).is_ok());
        }
    }

    /// Deletes one file, and returns whether there was one.
    pub fn release(&mut self) -> bool {
        self.is_complete = false;
        (0..SPARE).any(|number| fs::remove_file(self.path.join(number.to_string())).is_ok())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_files_outlast_a_run_and_are_released_one_at_a_time() {
        let directory = tempfile::tempdir().expect("a directory");
        let released = || {
            let mut spare = SpareInodes::new(directory.path());
            std::iter::from_fn(|| spare.release().then_some(())).count() as u64
        };
        assert_eq!(released(), 0);
        SpareInodes::new(directory.path()).refill();
        assert_eq!((released(), released()), (SPARE, 0));
    }
}
