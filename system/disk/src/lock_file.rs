// SPDX-License-Identifier: Apache-2.0
//! File locks that keep a second broker, Hind or Artemis, out of a data directory.
//!
//! Hind locks with `flock`, Java with `fcntl` record locks, and on a local file system neither kind sees the other. A
//! journal directory therefore gets both. The record locks are open file description (OFD) locks: they conflict with
//! Java's, and do not end when the process closes another descriptor of the file.

use std::fmt;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rustix::fs::FlockOperation;
use rustix::io::Errno;

use crate::record_lock;

/// A lock on a data directory, held until this value is dropped or the process ends.
#[derive(Debug)]
pub struct LockFile {
    file: File,
    /// Beside the lock of a journal directory: see [`LockFile::exclude_artemis`].
    _artemis: Option<File>,
}

impl LockFile {
    /// As [`LockFile::lock_journal`], but retries for up to `timeout`: the kernel takes a second or two to end a large
    /// process that was killed. `waiting` is called once, with the first refusal.
    ///
    /// # Errors
    /// As [`LockFile::lock`].
    pub fn lock_within(
        directory: &Path,
        timeout: Duration,
        mut waiting: impl FnMut(&io::Error),
    ) -> io::Result<Self> {
        const PAUSE: Duration = Duration::from_millis(20);
        let began = Instant::now();
        let mut first = true;
        loop {
            match Self::lock_journal(directory) {
                Err(error)
                    if error.kind() == io::ErrorKind::WouldBlock && began.elapsed() < timeout =>
                {
                    if std::mem::take(&mut first) {
                        waiting(&error);
                    }
                    std::thread::sleep(PAUSE);
                }
                outcome => return outcome,
            }
        }
    }

    /// Locks `server.lock` in `directory`, creating it if it is missing; its content is not touched.
    ///
    /// # Errors
    /// Another process holds it (the text says which, where the system tells), or the file cannot be opened.
    pub fn lock(directory: &Path) -> io::Result<Self> {
        Self::lock_at(&directory.join(Self::NAME))
    }

    /// As [`LockFile::lock`], and against Artemis too.
    ///
    /// # Errors
    /// As [`LockFile::lock`].
    pub fn lock_journal(directory: &Path) -> io::Result<Self> {
        let artemis = Self::exclude_artemis(directory)?;
        let file = Self::lock(directory)?.file;
        // Artemis takes this lock to write its state byte, which would overwrite a shared store's signature. A refusal is
        // no reason to wait: on SMB the `flock` above is itself a record lock, and conflicts with this one.
        let _ = record_lock::try_lock(&file, true);
        Ok(Self {
            file,
            _artemis: Some(artemis.file),
        })
    }

    /// Locks `serverlock.1` in `directory`, which an active Artemis holds exclusively (`FileLockNodeManager`). The lock is
    /// shared, so that `server.lock` alone decides between two Hind brokers.
    ///
    /// # Errors
    /// Artemis holds it, or the file cannot be opened.
    pub fn exclude_artemis(directory: &Path) -> io::Result<Self> {
        let path = directory.join("serverlock.1");
        // A shared lock needs no write access to a file that Artemis created as another user.
        let file = File::open(&path).or_else(|_| open(&path))?;
        match record_lock::try_lock(&file, false) {
            Ok(false) => {
                let text = format!("{} (Apache ActiveMQ Artemis)", Locked(path));
                Err(io::Error::new(io::ErrorKind::WouldBlock, text))
            }
            // Artemis cannot run on a file system without record locks.
            Ok(true) | Err(_) => Ok(Self::of(file)),
        }
    }

    fn of(file: File) -> Self {
        Self {
            file,
            _artemis: None,
        }
    }

    /// The file by which a data directory is locked.
    pub const NAME: &str = "server.lock";

    /// Locks the file at `path`, creating it if it is missing; its content is not touched.
    ///
    /// # Errors
    /// As [`LockFile::lock`].
    pub fn lock_at(path: &Path) -> io::Result<Self> {
        let file = open(path)?;
        match rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Self::of(file)),
            Err(Errno::WOULDBLOCK) => Err(io::Error::new(
                io::ErrorKind::WouldBlock,
                Locked(path.to_owned()),
            )),
            Err(error) => Err(io::Error::other(format!(
                "cannot lock {}: {error}",
                path.display()
            ))),
        }
    }

    /// Whether a process holds a lock on the file at `path`; `false` if it is missing.
    ///
    /// # Errors
    /// It cannot be opened or asked.
    pub fn is_locked(path: &Path) -> io::Result<bool> {
        let file = match File::open(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
            file => file?,
        };
        // Shared, so that two such tests do not conflict. Closing the file releases it.
        match rustix::fs::flock(&file, FlockOperation::NonBlockingLockShared) {
            Ok(()) => Ok(false),
            Err(Errno::WOULDBLOCK) => Ok(true),
            Err(error) => Err(error.into()),
        }
    }

    /// Blocks until no process holds a lock on the file at `path`.
    pub(super) fn await_unlocked(path: &Path) -> io::Result<()> {
        let file = File::open(path)?;
        Ok(rustix::io::retry_on_intr(|| {
            rustix::fs::flock(&file, FlockOperation::LockShared)
        })?)
    }

    /// If a process holds an exclusive record lock on the file at `path`, as Artemis does: a sentence that names it.
    #[doc(hidden)]
    pub fn exclusive_holder(path: &Path) -> Option<String> {
        let file = File::open(path).ok()?;
        record_lock::has_exclusive(&file)
            .unwrap_or(false)
            .then(|| Locked(path.to_owned()).to_string())
    }

    /// Whether a process holds [`LockFile::lock_journal`]. Unlike [`LockFile::is_locked`], this test takes no lock, so it
    /// cannot make a broker miss its attempt.
    pub(super) fn is_journal_locked(directory: &Path) -> bool {
        File::open(directory.join(Self::NAME))
            .is_ok_and(|file| record_lock::has_exclusive(&file).unwrap_or(false))
    }

    /// The state byte and the node id in the `server.lock` at `path`, if Artemis has written them.
    #[doc(hidden)]
    pub fn artemis_content(path: &Path) -> io::Result<Option<(u8, [u8; 16])>> {
        let content = match fs::read(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            content => content.map_err(super::foreign::named("read", path))?,
        };
        let parts = content.split_first_chunk::<3>();
        Ok(parts.and_then(|([state, ..], id)| Some((*state, id.try_into().ok()?))))
    }

    /// Whether the file at `path` is the one that is locked.
    ///
    /// # Errors
    /// The metadata of either file cannot be read.
    pub fn is_at(&self, path: &Path) -> io::Result<bool> {
        let (own, there) = (self.file.metadata()?, fs::metadata(path)?);
        Ok((own.dev(), own.ino()) == (there.dev(), there.ino()))
    }

    /// The first 4 KiB of the file, read through the descriptor that holds the lock. SMB refuses any other descriptor,
    /// and NFS fails this one once the server has revoked the lock.
    ///
    /// # Errors
    /// It cannot be read.
    pub fn read<'a>(&self, buffer: &'a mut [u8; 4096]) -> io::Result<&'a [u8]> {
        let mut filled = 0;
        loop {
            match self.file.read_at(&mut buffer[filled..], filled as u64) {
                Ok(0) => return Ok(&buffer[..filled]),
                Ok(read) => filled += read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Replaces the content of the file, and syncs it.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn write(&self, content: &[u8]) -> io::Result<()> {
        self.write_unsynced(content)?;
        self.sync()
    }

    pub(super) fn write_unsynced(&self, content: &[u8]) -> io::Result<()> {
        self.file.write_all_at(content, 0)?;
        self.file.set_len(content.len() as u64)
    }

    pub(super) fn sync(&self) -> io::Result<()> {
        self.file.sync_data()
    }
}

/// Makes a network file system ask its server about `path` instead of answering from its cache.
///
/// # Errors
/// The file no longer exists, or the server cannot be asked.
pub(super) fn revalidate(path: &Path) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    {
        use rustix::fs::{AtFlags, CWD, StatxFlags, statx};
        match statx(
            CWD,
            path,
            AtFlags::STATX_FORCE_SYNC,
            StatxFlags::BASIC_STATS,
        ) {
            // Before Linux 4.11.
            Err(Errno::NOSYS) => {}
            other => return Ok(other.map(drop)?),
        }
    }
    // NFS also asks its server when a file is opened.
    File::open(path).map(drop)
}

fn open(path: &Path) -> io::Result<File> {
    OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .open(path)
        .map_err(|error| io::Error::other(format!("cannot open {}: {error}", path.display())))
}

/// Another process has locked this file. It is looked up only for display: reading `/proc/locks` can take milliseconds, and
/// delays every lock operation on the host.
#[derive(Debug)]
struct Locked(PathBuf);

impl fmt::Display for Locked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = self.0.display();
        match holder(&self.0) {
            Some(pid) => write!(f, "{path} is locked by process {pid}"),
            None => write!(f, "{path} is locked by another process"),
        }
    }
}

impl std::error::Error for Locked {}

/// The process that holds the lock, from the kernel's list of locks.
fn holder(path: &Path) -> Option<u32> {
    let meta = fs::metadata(path).ok()?;
    let device = meta.dev() as rustix::fs::Dev;
    let (major, minor) = (rustix::fs::major(device), rustix::fs::minor(device));
    let inode = format!("{major:02x}:{minor:02x}:{}", meta.ino());
    let locks = fs::read_to_string("/proc/locks").ok()?;
    locks.lines().find_map(|line| {
        let mut fields = line.split_whitespace();
        let pid = fields.nth(4)?.parse().ok()?;
        (fields.next()? == inode).then_some(pid)
    })
}
