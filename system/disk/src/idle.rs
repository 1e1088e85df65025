// SPDX-License-Identifier: Apache-2.0
//! Deleted page files that are kept for reuse.
//!
//! Freeing the blocks of a page, and discarding them on the device, delays the journal's syncs more than writing the page
//! did. An address that pages steadily frees one page for each that it fills.

use std::collections::VecDeque;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

/// Idle files of one directory, named `hind-idle-<n>.tmp`.
#[derive(Debug)]
pub(super) struct Idle {
    directory: PathBuf,
    /// Path and length, oldest first.
    files: VecDeque<(PathBuf, u64)>,
    bytes: u64,
    bytes_max: u64,
    next: u64,
}

impl Idle {
    const FILES_MAX: usize = 64;

    /// An empty set that keeps at most `bytes_max` bytes.
    pub fn new(directory: &Path, bytes_max: u64) -> Self {
        Self {
            directory: directory.to_owned(),
            files: VecDeque::new(),
            bytes: 0,
            bytes_max,
            next: 0,
        }
    }

    /// Adopts a directory entry that has an idle file's name, or deletes it if the set is full.
    ///
    /// # Errors
    /// It cannot be looked at or deleted.
    pub fn find(&mut self, entry: &fs::DirEntry) -> io::Result<()> {
        let name = entry.file_name();
        let Some(number) = name.to_str().and_then(Self::number) else {
            return Ok(());
        };
        self.next = self.next.max(number + 1);
        let length = entry.metadata()?.len();
        if !self.has_room(length) {
            return fs::remove_file(entry.path());
        }
        self.add(entry.path(), length);
        Ok(())
    }

    /// Renames a file to an idle one. The caller has checked [`Idle::has_room`].
    ///
    /// # Errors
    /// It cannot be renamed.
    pub fn give(&mut self, path: &Path, length: u64) -> io::Result<()> {
        assert!(self.has_room(length), "the caller has asked");
        let idle = self.directory.join(format!("hind-idle-{}.tmp", self.next));
        fs::rename(path, &idle)?;
        self.next += 1;
        self.add(idle, length);
        Ok(())
    }

    /// An idle file under a new name, replacing what has it now, and its length; `None` if there is none.
    ///
    /// # Errors
    /// It cannot be renamed or opened. A file that has been deleted externally is skipped.
    pub fn take(&mut self, target: &Path) -> io::Result<Option<(File, u64)>> {
        while let Some((path, length)) = self.files.pop_front() {
            self.bytes -= length;
            match fs::rename(&path, target) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                renamed => {
                    renamed?;
                    let file = OpenOptions::new().read(true).write(true).open(target)?;
                    return Ok(Some((file, length)));
                }
            }
        }
        Ok(None)
    }

    /// Deletes every idle file; whether there was one.
    ///
    /// # Errors
    /// One cannot be deleted.
    pub fn clear(&mut self) -> io::Result<bool> {
        let any = !self.files.is_empty();
        while let Some((path, length)) = self.files.pop_front() {
            self.bytes -= length;
            match fs::remove_file(path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                removed => removed?,
            }
        }
        Ok(any)
    }

    /// The number in the name of an idle file.
    pub fn number(name: &str) -> Option<u64> {
        let number = name.strip_prefix("hind-idle-")?.strip_suffix(".tmp")?;
        number.parse().ok()
    }

    /// Whether a file of this length is worth keeping, and may be.
    pub fn has_room(&self, length: u64) -> bool {
        length > 0 && self.bytes + length <= self.bytes_max && self.files.len() < Self::FILES_MAX
    }

    fn add(&mut self, path: PathBuf, length: u64) {
        self.bytes += length;
        self.files.push_back((path, length));
    }
}
