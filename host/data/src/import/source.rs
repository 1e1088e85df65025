// SPDX-License-Identifier: Apache-2.0
//! Reads Artemis's files for the importer.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use hind_disk::foreign::{self, named};
use hind_disk::{read_at, volume_marker};
use hind_migration::{Directory, Entry, FileName, Source};
use hind_startup::options::Directories;

/// The data directories, opened only for reading. Every read fails once `stopping` is set.
pub(super) struct Files<'a> {
    pub directories: &'a Directories,
    pub stopping: &'a AtomicBool,
}

impl Files<'_> {
    fn path(&self, directory: Directory) -> &Path {
        match directory {
            Directory::Bindings => &self.directories.bindings,
            Directory::Journal => &self.directories.journal,
            Directory::Paging => &self.directories.paging,
            Directory::LargeMessages => &self.directories.large_messages,
        }
    }
}

impl Source for Files<'_> {
    fn list(&mut self, directory: Directory, folder: &str) -> io::Result<Vec<Entry>> {
        let mut entries = Vec::new();
        let is_foreign = |name: &str| {
            !name.starts_with("hind-") && !["lost+found", volume_marker::NAME].contains(&name)
        };
        for path in foreign::find(&self.path(directory).join(folder), is_foreign)? {
            let meta = fs::metadata(&path).map_err(named("read", &path))?;
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            entries.push(Entry {
                name: name.into_owned(),
                size: (!meta.is_dir()).then_some(meta.len()),
            });
        }
        entries.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(entries)
    }

    fn read(&mut self, file: &FileName, offset: u64, length: usize) -> io::Result<Bytes> {
        if self.stopping.load(Ordering::Relaxed) {
            return Err(io::Error::other("the broker is stopping"));
        }
        let path = self.path(file.directory).join(&file.path);
        let read = File::open(&path).and_then(|file| read_at(&file, offset, length));
        read.map_err(named("read", &path))
    }
}
