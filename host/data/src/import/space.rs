// SPDX-License-Identifier: Apache-2.0
//! Whether an import fits on the disks.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use hind_config::Settings;
use hind_disk::foreign::{self, named};
use hind_disk::usage::{FreeSpaceLimit, usage};
use hind_engine::journal::file::File;
use hind_startup::options::Directories;

/// The space on one file system.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Space {
    /// A data directory on it.
    pub directory: PathBuf,
    /// The bytes that the import writes there.
    pub needed: u64,
    /// The bytes that are free.
    pub free: u64,
    /// Whether `max-disk-usage` or `min-disk-free` would block producers afterwards.
    pub blocks_producers: bool,
}

impl Space {
    /// Why the import does not fit, if it does not.
    pub(super) fn shortage(&self) -> Option<String> {
        (self.needed > self.free).then(|| {
            format!(
                "The import needs {} MiB on the file system of {}, but only {} MiB are free. Artemis's files stay, so free \
                 or add space first",
                self.needed.div_ceil(1 << 20),
                self.directory.display(),
                self.free >> 20
            )
        })
    }
}

/// The bytes that an import writes to each directory.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Sizes {
    pub journal: u64,
    pages: u64,
    bodies: u64,
}

impl Sizes {
    /// What a file takes beyond its length, at most.
    pub const BLOCK: u64 = 4096;

    /// A generous estimate from the sizes of Artemis's files, without reading them. A map or list body is stored twice, and
    /// small messages have larger headers.
    pub fn estimate(directories: &Directories) -> io::Result<Self> {
        let tripled = |files: Vec<PathBuf>| -> io::Result<u64> {
            let size = |path: &PathBuf| fs::metadata(path).map_err(named("read", path));
            let sizes = files.iter().map(|it| Ok(3 * size(it)?.len() + Self::BLOCK));
            sizes.sum()
        };
        Ok(Self {
            journal: tripled(foreign::journal(&directories.journal)?)?
                + tripled(foreign::bindings(&directories.bindings)?)?,
            pages: tripled(foreign::pages(&directories.paging)?)?,
            bodies: tripled(foreign::bodies(&directories.large_messages)?)?,
        })
    }

    pub fn add(&mut self, file: File, bytes: u64) {
        match file {
            File::Page(_) => self.pages += bytes,
            File::Body(_) => self.bodies += bytes,
        }
    }

    /// Sets the sizes against the free space of each file system.
    pub fn on_disks(
        self,
        settings: &Settings,
        directories: &Directories,
    ) -> io::Result<Vec<Space>> {
        let limits = &settings.limits;
        let limit = limits.min_disk_free.map(FreeSpaceLimit::MinFree);
        let limit = limit.or(limits.max_disk_usage.map(FreeSpaceLimit::MaxUsage));
        let limit = limits.disk_scan_period.and(limit);
        // The last file is allocated whole, and the broker begins another.
        let journal = self.journal + self.journal / 32 + 2 * settings.journal.file_size;
        let mut all: Vec<(u64, &Path, u64)> = Vec::new();
        for (directory, bytes) in [
            (&directories.journal, journal),
            (&directories.paging, self.pages),
            (&directories.large_messages, self.bodies),
        ] {
            let existing = directory.ancestors().find(|it| it.is_dir());
            let directory = existing.unwrap_or(Path::new("."));
            let device = fs::metadata(directory)?.dev();
            match all.iter_mut().find(|(known, ..)| *known == device) {
                Some((.., needed)) => *needed += bytes,
                None => all.push((device, directory, bytes)),
            }
        }
        let measure = |(_, directory, needed): (u64, &Path, u64)| {
            let disk = usage(directory).map_err(named("measure", directory))?;
            let left = disk.free.saturating_sub(needed);
            Ok(Space {
                directory: directory.to_owned(),
                needed,
                free: disk.free,
                blocks_producers: limit.is_some_and(|it| left < it.bytes(disk.total)),
            })
        };
        all.into_iter().map(measure).collect()
    }
}
