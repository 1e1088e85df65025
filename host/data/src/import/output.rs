// SPDX-License-Identifier: Apache-2.0
//! The files that an import writes.

use std::fs;
use std::io::{self, Write as _};
use std::path::PathBuf;

use bytes::Bytes;
use hind_disk::Disk;
use hind_disk::foreign::{self, named};
use hind_engine::journal::Manifest;
use hind_engine::journal::file::File;
use hind_engine::journal::request::{Completion, Request};
use hind_startup::options::{Directories, JournalOptions};

/// Hind's journal, pages and large bodies while they are written. Nothing is durable before [`Output::finish`].
pub(super) struct Output<'a> {
    directories: &'a Directories,
    journal: Disk,
    /// A page and a body can be under way together.
    page: Option<(PathBuf, fs::File)>,
    body: Option<(PathBuf, fs::File)>,
}

impl<'a> Output<'a> {
    /// The directories must exist, be locked, and hold no files of Hind.
    pub fn new(directories: &'a Directories, mut options: JournalOptions) -> io::Result<Self> {
        options.pool_files = Some(0);
        Ok(Self {
            directories,
            journal: Disk::open_unchecked(directories, options)?,
            page: None,
            body: None,
        })
    }

    /// Carries out a request on the journal.
    pub fn execute(&mut self, request: Request) -> io::Result<()> {
        match self.journal.execute(request).pop() {
            Some(Completion::Failed(why)) => Err(io::Error::other(why)),
            _ => Ok(()),
        }
    }

    /// Creates a page or a body, and closes the previous one.
    pub fn create(&mut self, file: File) -> io::Result<()> {
        let (directory, open) = match file {
            File::Page(_) => (&self.directories.paging, &mut self.page),
            File::Body(_) => (&self.directories.large_messages, &mut self.body),
        };
        let path = directory.join(file.name());
        let created = fs::File::create(&path).map_err(named("create", &path))?;
        if let Some((_, previous)) = open.replace((path, created)) {
            // Starts the write-back, so that the syncs at the end find little to do. It is only advice.
            let _ = hind_disk::page_cache::release(&previous, 0, None);
        }
        Ok(())
    }

    /// Appends to the page or body that was created last.
    pub fn append(&mut self, file: File, bytes: &[u8]) -> io::Result<()> {
        let open = match file {
            File::Page(_) => &mut self.page,
            File::Body(_) => &mut self.body,
        };
        let (path, file) = open
            .as_mut()
            .expect("a file is created before it is written");
        file.write_all(bytes).map_err(named("write", path))
    }

    /// Syncs everything, and writes the manifest and `node.state`. `proceed` is asked before each file.
    pub fn finish(
        mut self,
        manifest: Manifest,
        state: Bytes,
        proceed: &dyn Fn() -> io::Result<()>,
    ) -> io::Result<()> {
        let Directories {
            paging,
            large_messages,
            ..
        } = self.directories;
        for directory in [paging, large_messages] {
            let files = foreign::find(directory, is_bulk)?;
            for path in files.iter().chain([directory]) {
                proceed()?;
                let synced = fs::File::open(path).and_then(|it| it.sync_all());
                synced.map_err(named("sync", path))?;
            }
        }
        self.execute(Request::SyncAll)?;
        self.execute(Request::WriteManifest(manifest.encode_with(&state)))?;
        self.execute(Request::WriteState(state))
    }
}

fn is_bulk(name: &str) -> bool {
    name.starts_with("hind-page-") || name.starts_with("hind-large-")
}

/// Deletes what an unfinished import has written.
pub(super) fn discard(directories: &Directories) -> io::Result<()> {
    let is_journal = |name: &str| {
        matches!(name, "node.state" | Manifest::FILE_NAME) || name.starts_with("hind-data-")
    };
    let mut files = foreign::find(&directories.journal, is_journal)?;
    files.extend(foreign::find(&directories.paging, is_bulk)?);
    if directories.large_messages != directories.paging {
        files.extend(foreign::find(&directories.large_messages, is_bulk)?);
    }
    files
        .iter()
        .try_for_each(|path| fs::remove_file(path).map_err(named("delete", path)))
}
