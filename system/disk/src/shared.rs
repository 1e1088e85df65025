// SPDX-License-Identifier: Apache-2.0
//! A journal directory in which a former holder of the store's lock may still have files open.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

use hind_engine::journal::Manifest;
use hind_engine::journal::request::Segment;

use super::{Disk, During, Fault};
use crate::options::{Directories, JournalOptions};

impl Disk {
    /// Opens the journal directory of a shared store, behind its [`Fence`](crate::fence::Fence).
    ///
    /// No file that a former holder may have open is used again: unfinished files are deleted now, and existing segments
    /// are deleted at their release instead of being recycled. Its only write that can still reach the log is a late tail
    /// in its own last segment, which recovery ignores.
    ///
    /// # Errors
    /// As [`Disk::open`].
    pub fn open_shared(directories: &Directories, options: JournalOptions) -> io::Result<Self> {
        let plain = |fault: Fault| io::Error::new(fault.error.kind(), fault.to_string());
        retire_files(&directories.journal).map_err(plain)?;
        detach(&directories.journal.join(Manifest::FILE_NAME)).map_err(plain)?;
        let mut disk = Self::open(directories, options)?;
        let newest = disk.segments().map_err(plain)?.pop();
        disk.inherited = Some(newest.unwrap_or_default());
        Ok(disk)
    }

    /// Whether a former holder of the store may have this segment's file open.
    pub(super) fn is_inherited(&self, segment: Segment) -> bool {
        self.inherited.is_some_and(|newest| segment <= newest)
    }
}

/// Deletes an unfinished `node.state`, and gives the idle files new numbers. The pool deletes its own unfinished files.
///
/// A rename that the former holder has already sent to a file server is past the fence, and the server may carry it out
/// much later. It then finds no source, and cannot replace `node.state` or a segment of this broker.
fn retire_files(directory: &Path) -> Result<(), Fault> {
    let mut idle = Vec::new();
    for entry in fs::read_dir(directory).during("list", directory)? {
        let entry = entry.during("list", directory)?;
        let (name, path) = (entry.file_name(), entry.path());
        let name = name.to_string_lossy();
        if name == "node.state.new" {
            fs::remove_file(&path).during("delete", &path)?;
        } else if let Some(number) = idle_number(&name) {
            idle.push((number, path));
        }
    }
    let highest = idle.iter().map(|(number, _)| *number).max().unwrap_or(0);
    for (number, (_, path)) in (highest + 1..).zip(idle) {
        let renamed = directory.join(format!("hind-pool-{number}.tmp"));
        fs::rename(&path, renamed).during("rename", &path)?;
    }
    Ok(())
}

/// Replaces a file that is written in place by a copy, which no other process has open. The directory is synced before
/// the first write of the run.
fn detach(path: &Path) -> Result<(), Fault> {
    use io::ErrorKind::{NotFound, QuotaExceeded, StorageFull};
    let copy = path.with_added_extension("new");
    let _ = fs::remove_file(&copy);
    let copied = fs::read(path).and_then(|content| {
        let mut file = File::create_new(&copy)?;
        file.write_all(&content)?;
        file.sync_all()
    });
    match copied {
        // A broker must start on a full volume. A late write to this file could stop a later start, but loses nothing.
        Err(error) if matches!(error.kind(), NotFound | StorageFull | QuotaExceeded) => Ok(()),
        copied => {
            copied.during("copy", path)?;
            fs::rename(&copy, path).during("rename", &copy)
        }
    }
}

fn idle_number(name: &str) -> Option<u64> {
    let number = name.strip_prefix("hind-pool-")?.strip_suffix(".tmp")?;
    number.parse().ok()
}
