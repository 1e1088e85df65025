// SPDX-License-Identifier: Apache-2.0
//! The real disk: executes the engine's storage requests on files.
//!
//! [`Disk`] is the synchronous core of the journal; [`group_commit`] decides which thread runs it, and when. Pages and
//! large messages go to [`bulk`]. The same table of tests ([`contract`]) is run against this disk and the simulated one.
//!
//! Names in the journal directory: `hind-data-<segment>.hjn`, `hind-pool-<n>.tmp`, `node.state`, `journal.manifest`,
//! `space.reserve`, `hind-inodes`, `hind-volumes`, `trial.state`, and what was set aside: `hind-aside/oldreplica.<n>`.
#![forbid(unsafe_code)]

#[doc(hidden)]
pub mod activity;
#[doc(hidden)]
pub mod aside;
#[doc(hidden)]
pub mod atomic_file;
pub mod bulk;
mod compat;
pub mod contract;
#[doc(hidden)]
pub mod data_directory;
pub mod fence;
pub mod file_pool;
pub mod folder;
#[doc(hidden)]
pub mod foreign;
pub mod group_commit;
mod idle;
#[doc(hidden)]
pub mod import_marker;
pub mod lock_file;
mod manifest;
pub mod options;
pub mod pace;
#[doc(hidden)]
pub mod page_cache;
pub mod parking;
mod pending_deletion;
pub mod read_ahead;
mod read_at;
#[doc(hidden)]
pub mod record_lock;
mod role_lock;
mod serving_lock;
mod shared;
#[doc(hidden)]
pub mod space;
pub mod store_lock;
mod tail;
#[doc(hidden)]
pub mod trial_marker;
pub mod usage;
pub mod volatile;
mod volume_history;
#[doc(hidden)]
pub mod volume_marker;

#[doc(hidden)]
pub use read_at::read_at;

#[doc(hidden)]
pub use crate::compat::StoreListener;

use std::collections::BTreeMap;
use std::fmt;
use std::fs::{self, File, OpenOptions};
use std::io::{self, IoSlice, Write as _};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use hind_engine::journal::request::{Batch, Completion, Request, Segment, Write};
use hind_engine::journal::{Content, Position};

use crate::options::{Directories, JournalOptions};
use aside::Aside;
use file_pool::FilePool;
use read_ahead::ReadAhead;
use space::ReserveUse;

/// Executes storage requests on the journal directory.
///
/// *Invariants*: requests are carried out in order; after the first failure nothing is carried out any more; a segment's
/// new name is on disk before its first byte is.
#[derive(Debug)]
pub struct Disk {
    options: JournalOptions,
    path: PathBuf,
    directory: File,
    aside: Aside,
    /// Files that have been written since the last sync, and the newest one.
    open: BTreeMap<Segment, Open>,
    pool: Arc<FilePool>,
    /// Segments being read in recovery; nothing is written meanwhile.
    ahead: Option<ReadAhead>,
    /// The records up to here are on the device, by the manifest that recovery has read.
    synced: Position,
    /// In a shared store: the newest segment that existed when this broker took the lock.
    inherited: Option<Segment>,
    failed: bool,
}

#[derive(Debug)]
struct Open {
    file: File,
    unsynced: bool,
}

/// An I/O error with its operation and file.
#[derive(Debug)]
struct Fault {
    operation: &'static str,
    path: PathBuf,
    error: io::Error,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "cannot {} {}: {}",
            self.operation,
            self.path.display(),
            self.error
        )
    }
}

/// Ties an I/O result to what was tried on which file. A result also shows that the disk answers.
trait During<T> {
    fn during(self, operation: &'static str, path: &Path) -> Result<T, Fault>;
}

impl<T, E: Into<io::Error>> During<T> for Result<T, E> {
    fn during(self, operation: &'static str, path: &Path) -> Result<T, Fault> {
        activity::step();
        self.map_err(|error| Fault {
            operation,
            path: path.to_owned(),
            error: error.into(),
        })
    }
}

impl Disk {
    /// Opens the journal directory, which must exist and be locked by the caller.
    ///
    /// # Errors
    /// It cannot be read, or holds files of Artemis that are not imported.
    pub fn open(directories: &Directories, options: JournalOptions) -> io::Result<Self> {
        foreign::refuse_journals(directories)?;
        Self::open_unchecked(directories, options)
    }

    /// As [`Disk::open`], whatever files of Artemis there are.
    #[doc(hidden)]
    pub fn open_unchecked(directories: &Directories, options: JournalOptions) -> io::Result<Self> {
        let path = directories.journal.clone();
        let pool = FilePool::open(
            &path,
            options.segment_size,
            options.pool_files,
            options.min_files,
        )?;
        Ok(Self {
            directory: File::open(&path)?,
            path,
            aside: Aside::new(directories),
            options,
            open: BTreeMap::new(),
            pool: Arc::new(pool),
            ahead: None,
            synced: Position(0),
            inherited: None,
            failed: false,
        })
    }

    /// The idle files, to be filled in the background.
    pub fn pool(&self) -> &Arc<FilePool> {
        &self.pool
    }

    /// Carries out one request.
    pub fn execute(&mut self, request: Request) -> Vec<Completion> {
        self.execute_all([request])
    }

    /// Carries out requests in order. Batches that follow one another are written together, share one sync if any of
    /// them demands one, and are answered by one `Stored`.
    pub fn execute_all(&mut self, requests: impl IntoIterator<Item = Request>) -> Vec<Completion> {
        let mut done = Vec::new();
        if self.failed {
            return done;
        }
        if let Err(fault) = self.try_all(requests, &mut done) {
            self.failed = true;
            done.push(Completion::Failed(fault.to_string()));
        }
        done
    }

    /// The disk as an executor. It is built here so that the write path is compiled with this crate's optimisation.
    #[doc(hidden)]
    pub fn into_executor(mut self) -> group_commit::Executor {
        Box::new(move |requests| self.execute_all(requests.drain(..)))
    }

    fn try_all(
        &mut self,
        requests: impl IntoIterator<Item = Request>,
        done: &mut Vec<Completion>,
    ) -> Result<(), Fault> {
        let mut gathered: Option<Batch> = None;
        for request in requests {
            if let Request::Batch(batch) = request {
                gather(&mut gathered, batch);
                continue;
            }
            self.store(gathered.take(), done)?;
            self.retry(ReserveUse::of(&request), |disk| {
                disk.try_one(request.clone(), done)
            })?;
        }
        self.store(gathered, done)
    }

    /// Carries out a request other than a batch. It is called again if it fails for lack of space or file descriptors.
    fn try_one(&mut self, request: Request, done: &mut Vec<Completion>) -> Result<(), Fault> {
        match request {
            Request::Batch(_) => {}
            Request::Release(segment) => self.release(segment)?,
            Request::WriteState(state) => done.push(self.write_state(&state)?),
            Request::ReadState => done.push(self.read_state()?),
            Request::WriteManifest(bytes) => self.write_manifest(&bytes)?,
            Request::ReadManifest => done.push(self.read_manifest()?),
            Request::ReadPart {
                segment,
                offset,
                length,
            } => done.push(self.read_part(segment, offset, length)?),
            Request::SetAsideAll { directory } => done.push(self.set_aside_all(&directory)?),
            Request::ListSegments => done.push(self.list()?),
            Request::ReadSegment(segment) => done.push(self.read_segment(segment)?),
            Request::SyncAll => done.push(self.sync_all()?),
            Request::SetAside { from, directory } => {
                done.push(self.set_aside(from, &directory)?);
            }
            Request::CopyAside(segments) => done.push(self.copy_aside(&segments)),
            Request::DropAside(name) => done.push(self.drop_aside(&name)?),
            Request::Cut { segment, offset } => done.push(self.cut(segment, offset)?),
            Request::Page(_) | Request::Large(_) | Request::File(_) => {
                unreachable!("the queue hands these to the bulk thread")
            }
        }
        Ok(())
    }

    fn store(&mut self, gathered: Option<Batch>, done: &mut Vec<Completion>) -> Result<(), Fault> {
        let Some(batch) = gathered else {
            return Ok(());
        };
        let mut writes = &batch.writes[..];
        while let Some(first) = writes.first() {
            let mut end = first.offset;
            let contiguous = writes
                .iter()
                .take_while(|write| {
                    let follows = write.segment == first.segment && write.offset == end;
                    end += write.len();
                    follows
                })
                .count();
            self.retry(ReserveUse::Data, |disk| disk.write(&writes[..contiguous]))?;
            let bytes = writes[..contiguous].iter().map(Write::len).sum();
            self.pool.account().wrote(bytes);
            writes = &writes[contiguous..];
        }
        if batch.sync {
            self.sync()?;
        }
        done.push(Completion::Stored(batch.end));
        Ok(())
    }

    /// Writes one contiguous region.
    fn write(&mut self, writes: &[Write]) -> Result<(), Fault> {
        self.ahead = None;
        let segment = writes[0].segment;
        let open = self.opened(segment, writes[0].offset == 0)?;
        open.unsynced = true;
        let pieces: Vec<IoSlice<'_>> = writes
            .iter()
            .flat_map(|write| &write.pieces)
            .filter(|piece| !piece.is_empty())
            .map(|piece| IoSlice::new(piece))
            .collect();
        // Only an error is worth the allocations of a path.
        write_gathered(&open.file, pieces, writes[0].offset)
            .or_else(|error| Err(error).during("write", &self.segment_path(segment)))
    }

    /// The file of a segment, created if this is its first write.
    fn opened(&mut self, segment: Segment, first_write: bool) -> Result<&mut Open, Fault> {
        /// A transaction may span any number of segments, and file descriptors are reserved for only so many.
        const OPEN_MAX: usize = 16;
        if !self.open.contains_key(&segment) {
            if self.open.len() >= OPEN_MAX {
                self.sync()?;
            }
            let path = self.segment_path(segment);
            let existing = match self.inherited {
                // In a shared store, a file of that name can only be another broker's.
                Some(_) if first_write => Err(io::ErrorKind::NotFound.into()),
                _ => OpenOptions::new().read(true).write(true).open(&path),
            };
            let file = match existing {
                Ok(file) => file,
                Err(error) if error.kind() == io::ErrorKind::NotFound && first_write => {
                    self.check_volume().during("create", &path)?;
                    let file = self.pool.take(&path).during("create", &path)?;
                    self.sync_directory()?;
                    file
                }
                Err(error) => return Err(error).during("open", &path),
            };
            self.open.retain(|_, open| open.unsynced);
            self.open.insert(
                segment,
                Open {
                    file,
                    unsynced: false,
                },
            );
        }
        Ok(self
            .open
            .get_mut(&segment)
            .expect("it was there or has just been inserted"))
    }

    fn sync(&mut self) -> Result<(), Fault> {
        let datasync = self.options.datasync;
        for (segment, open) in &mut self.open {
            if open.unsynced {
                if let Err(error) = sync_file(&open.file, datasync) {
                    return Err(error).during("sync", &self.path.join(segment.file_name()));
                }
                open.unsynced = false;
            }
        }
        let newest = self.open.keys().next_back().copied();
        self.open.retain(|segment, _| Some(*segment) == newest);
        Ok(())
    }

    fn sync_directory(&self) -> Result<(), Fault> {
        self.check_volume().during("sync", &self.path)?;
        self.directory.sync_all().during("sync", &self.path)
    }

    /// Checks that the journal's path still leads to the directory that was opened. A file that is created in the empty mount
    /// point of the volume would be hidden when that returns.
    fn check_volume(&self) -> io::Result<()> {
        let identity = |meta: fs::Metadata| (meta.dev(), meta.ino());
        match identity(fs::metadata(&self.path)?) == identity(self.directory.metadata()?) {
            true => Ok(()),
            false => Err(io::Error::other(
                "the journal's volume was unmounted or replaced",
            )),
        }
    }

    fn release(&mut self, segment: Segment) -> Result<(), Fault> {
        self.ahead = None;
        self.open.remove(&segment);
        let path = self.segment_path(segment);
        let released = match is_linked(&path) || self.is_inherited(segment) {
            true => self.pool.delete(&path).during("delete", &path),
            false => self.pool.give(&path).during("recycle", &path),
        };
        match released {
            // A file that stayed while later ones go would leave a gap, so only a listing proves that it was lost.
            Err(fault) if fault.error.kind() == io::ErrorKind::NotFound => {
                self.check_volume().during("release", &path)?;
                match self.segments()?.contains(&segment) {
                    true => Err(fault),
                    false => Ok(()),
                }
            }
            released => released,
        }
    }

    fn write_state(&self, state: &Bytes) -> Result<Completion, Fault> {
        let path = self.path.join("node.state");
        self.check_volume().during("write", &path)?;
        let fresh = self.path.join("node.state.new");
        let mut file = File::create(&fresh).during("create", &fresh)?;
        file.write_all(state).during("write", &fresh)?;
        file.sync_all().during("sync", &fresh)?;
        fs::rename(&fresh, &path).during("rename", &fresh)?;
        self.sync_directory()?;
        Ok(Completion::StateWritten)
    }

    fn read_state(&self) -> Result<Completion, Fault> {
        let path = self.path.join("node.state");
        match fs::read(&path) {
            Ok(state) => Ok(Completion::State(Some(state.into()))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Completion::State(None)),
            Err(error) => Err(error).during("read", &path),
        }
    }

    fn list(&self) -> Result<Completion, Fault> {
        let segments = self.segments()?;
        self.pool.set_in_use(segments.len());
        Ok(Completion::Segments(segments))
    }

    fn segments(&self) -> Result<Vec<Segment>, Fault> {
        let mut segments = Vec::new();
        for entry in fs::read_dir(&self.path).during("list", &self.path)? {
            let entry = entry.during("list", &self.path)?;
            segments.extend(entry.file_name().to_str().and_then(segment_number));
        }
        segments.sort_unstable();
        Ok(segments)
    }

    /// Reads a segment. In recovery it also starts to read the later ones, which are requested next.
    fn read_segment(&mut self, segment: Segment) -> Result<Completion, Fault> {
        let path = self.segment_path(segment);
        if self.ahead.is_none() && self.open.is_empty() {
            let all = self.segments()?.into_iter();
            let list: Vec<_> = all
                .filter(|it| *it >= segment)
                .map(|it| (it, self.segment_path(it)))
                .collect();
            if list.len() > 1 && self.options.read_ahead {
                // If no thread can be started, segments are read here, one at a time.
                self.ahead = ReadAhead::start(&list).ok();
            }
        }
        let ahead = self.ahead.as_mut().and_then(|ahead| ahead.next(segment));
        let content = ahead.unwrap_or_else(|| {
            self.ahead = None;
            read_ahead::read(segment, &path)
        });
        let content = match content {
            // Before the first write, the segment is of an earlier run, whose last sync may have failed.
            Ok(content) if self.open.is_empty() => {
                read_ahead::confirm(content, segment, &path, self.synced).during("verify", &path)?
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                Content::of(segment, Bytes::new())
            }
            content => content.during("read", &path)?,
        };
        Ok(Completion::Segment(segment, content))
    }

    fn sync_all(&mut self) -> Result<Completion, Fault> {
        // Recovery has read what there is to read.
        self.ahead = None;
        for segment in self.segments()? {
            let path = self.segment_path(segment);
            let file = File::open(&path).during("open", &path)?;
            sync_file(&file, self.options.datasync).during("sync", &path)?;
        }
        for open in self.open.values_mut() {
            open.unsynced = false;
        }
        self.sync_directory()?;
        Ok(Completion::Synced)
    }

    fn segment_path(&self, segment: Segment) -> PathBuf {
        self.path.join(segment.file_name())
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        self.pool.close();
    }
}

/// Adds a batch to those that will share its write and sync.
fn gather(gathered: &mut Option<Batch>, batch: Batch) {
    match gathered {
        None => *gathered = Some(batch),
        Some(all) => {
            all.writes.extend(batch.writes);
            all.sync |= batch.sync;
            all.end = batch.end;
        }
    }
}

/// Writes all of `pieces` from `offset` on, however many calls that takes.
fn write_gathered(file: &File, mut pieces: Vec<IoSlice<'_>>, mut offset: u64) -> io::Result<()> {
    /// `IOV_MAX` of Linux.
    const PIECES_MAX: usize = 1024;
    let mut rest = &mut pieces[..];
    while !rest.is_empty() {
        let now = rest.len().min(PIECES_MAX);
        let written = if now == 1 {
            file.write_at(&rest[0], offset)?
        } else {
            match rustix::io::pwritev(file, &rest[..now], offset) {
                Ok(written) => written,
                Err(rustix::io::Errno::INTR) => continue,
                Err(error) => return Err(error.into()),
            }
        };
        if written == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
        offset += written as u64;
        IoSlice::advance_slices(&mut rest, written);
    }
    Ok(())
}

fn sync_file(file: &File, datasync: bool) -> io::Result<()> {
    activity::step();
    let synced = match datasync {
        true => file.sync_data(),
        false => file.sync_all(),
    };
    activity::step();
    synced
}

/// Whether the file may have another name, as after it was set aside: then it must not be reused or truncated.
fn is_linked(path: &Path) -> bool {
    match fs::metadata(path) {
        Ok(meta) => meta.nlink() > 1,
        Err(error) => error.kind() != io::ErrorKind::NotFound,
    }
}

#[doc(hidden)]
pub fn segment_number(name: &str) -> Option<Segment> {
    let number = name.strip_prefix("hind-data-")?.strip_suffix(".hjn")?;
    number.parse().ok().map(Segment)
}
