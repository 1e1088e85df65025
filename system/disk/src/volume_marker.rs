// SPDX-License-Identifier: Apache-2.0
//! The file that tells a data directory from the empty mount point of its volume. A file that is written into the mount point
//! is hidden when the volume returns.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use hind_logging::catalogue::disks;
use hind_system::entropy;

use crate::page_cache;
use crate::volume_history::VolumeHistory;

/// Its name. It is hidden, so that scripts which list or delete the directory's files leave it alone.
pub const NAME: &str = ".hind-volume";
const TEXT: &str = "Hind creates files in this directory only while this file is here, which shows that the volume is mounted.\n";

/// The marker of one directory.
#[derive(Debug)]
pub(crate) struct VolumeMarker {
    path: PathBuf,
    state: State,
    /// `None` unless the directory belongs to a journal.
    history: Option<VolumeHistory>,
    /// The device and inode of the marker whose id was last recorded.
    recorded: Option<(u64, u64)>,
    /// Whether the directory is used in place of another volume, which may yet return.
    pub is_substitute: bool,
    /// Whether that volume has returned, and hides files of this process.
    pub is_hidden: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    /// The directory has no marker that this process knows of, and needs none.
    Unused,
    /// The directory had neither a marker nor files, although the journal refers to some.
    Expected,
    /// The marker has been there.
    Seen,
}

/// What a file that is to be created holds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Content {
    New,
    /// A copy of another broker's file. It may go into a directory that has replaced a lost volume.
    Copy,
}

impl VolumeMarker {
    pub fn new(directory: &Path) -> Self {
        Self {
            path: directory.join(NAME),
            state: State::Unused,
            history: None,
            recorded: None,
            is_substitute: false,
            is_hidden: false,
        }
    }

    pub fn keep_history(&mut self, history: VolumeHistory) {
        self.history = Some(history);
    }

    /// Records which volume the directory is on, if that has changed. If this one had been replaced by another,
    /// `set_files_aside` is first called with its id.
    pub fn recognise(
        &mut self,
        set_files_aside: impl FnOnce(&str) -> io::Result<()>,
    ) -> io::Result<()> {
        let Some(history) = &self.history else {
            return Ok(());
        };
        let identity = match fs::metadata(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            meta => meta.map(|it| Some((it.dev(), it.ino())))?,
        };
        if identity != self.recorded {
            let content = fs::read(&self.path)?;
            let id = content
                .strip_prefix(TEXT.as_bytes())
                .and_then(|it| str::from_utf8(it).ok());
            let is_id = |it: &&str| it.len() == 16 && it.bytes().all(|it| it.is_ascii_hexdigit());
            if let Some(id) = id.map(str::trim).filter(is_id) {
                if history.is_replaced(id)? {
                    self.is_hidden = self.recorded.is_some();
                    set_files_aside(id)?;
                }
                history.set_current(id)?;
                self.is_substitute = history.has_replaced_any()?;
            }
            self.recorded = identity;
        }
        Ok(())
    }

    /// A directory that continues with the files of a lost volume keeps its id, so that the volume is of use if it returns.
    fn new_id(&self) -> io::Result<String> {
        let history = self
            .history
            .as_ref()
            .filter(|_| self.state == State::Expected);
        match history.map(VolumeHistory::current).transpose()?.flatten() {
            Some(id) => Ok(id),
            None => Ok(format!("{:016x}", entropy::seed()?)),
        }
    }

    /// Whether the directory has had a marker, and has none now.
    pub fn has_vanished(&self) -> bool {
        self.has_been_marked() && matches!(self.path.try_exists(), Ok(false))
    }

    fn has_been_marked(&self) -> bool {
        (self.history.as_ref()).is_some_and(|it| matches!(it.current(), Ok(Some(_))))
    }

    /// The journal refers to files in the directory. One that `has_files` without a marker is from an older release or a copy.
    pub fn expect<E>(&mut self, has_files: impl FnOnce() -> Result<bool, E>) -> Result<(), E> {
        // In this order, a volume that goes away in between does not pass for a directory without a marker.
        self.state = match self.path.exists() {
            true => State::Seen,
            false if has_files()? => State::Unused,
            false => State::Expected,
        };
        Ok(())
    }

    /// Creates the marker, unless it has been there: then its volume has gone away since. On a full disk the directory does
    /// without it. It needs no sync, because the next start creates it again.
    pub fn create(&mut self) {
        if self.state == State::Seen {
            return;
        }
        if !self.path.exists() {
            self.warn_if_replacing();
            let _ = self.write();
        }
        self.state = match self.path.exists() {
            true => State::Seen,
            false => State::Unused,
        };
    }

    /// Records the id at once. If the volume went away before [`Self::recognise`] had read it, its return would not be noticed.
    fn write(&self) -> io::Result<()> {
        let id = self.new_id()?;
        fs::write(&self.path, format!("{TEXT}{id}\n"))?;
        self.history.iter().try_for_each(|it| it.set_current(&id))
    }

    /// A directory that has had a marker may be an empty mount point now.
    fn warn_if_replacing(&self) {
        if self.state == State::Unused && self.has_been_marked() {
            disks::VOLUME_REPLACED.log(format_args!(
                "{} is missing, so the broker takes its directory for a new one, and writes to it. If the directory's volume is \
                 not mounted, stop the broker now and mount it: the volume would hide the new files.",
                self.path.display()
            ));
        }
    }

    /// Checks that a file may be created.
    pub fn admit(&mut self, content: Content) -> io::Result<()> {
        match (self.state, content) {
            (State::Unused, _) | (State::Expected, Content::Copy) => {}
            _ => {
                fs::metadata(&self.path)?;
                self.state = State::Seen;
            }
        }
        Ok(())
    }

    /// Whether the volume is mounted and its device can be read. `None` if the directory has no marker to show that.
    pub fn is_readable(&self) -> Option<bool> {
        let read = || {
            let mut file = File::open(&self.path)?;
            page_cache::release(&file, 0, None)?;
            file.read(&mut [0])
        };
        (self.state != State::Unused).then(|| read().is_ok())
    }
}
