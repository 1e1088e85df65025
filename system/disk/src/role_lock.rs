// SPDX-License-Identifier: Apache-2.0
//! The locks by which the brokers of a shared store show that they run, and in which order they take over.
//!
//! Each [`Role`] has three files. `NAME.lock` holds the broker's address, and `NAME-level.lock` the highest format level that it
//! supports; a broker of level 2 or below has only the first. The content counts only while the file is locked, so a stale
//! file cannot pretend that a broker runs. The empty `NAME-standby.lock` is locked until the broker listens for a takeover.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use hind_engine::journal::Level;
use hind_ha::shared_store::{PeerStatus, WaitingBroker};

use super::lock_file::LockFile;

/// Stands for an address that is not known.
pub(super) const NOWHERE: &str = "-";

/// A role that at most one broker of a shared store has at a time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Role {
    /// The primary, whether it serves or waits.
    Primary,
    /// The one backup that requests the lock of the store. It gives up the role when it has that lock.
    Backup,
    /// The one further backup that requests [`Role::Backup`]. A broker of level 2 or below skips this role.
    NextBackup,
}

impl Role {
    fn path(self, directory: &Path, suffix: &str) -> PathBuf {
        let name = match self {
            Self::Primary => "primary",
            Self::Backup => "backup",
            Self::NextBackup => "next-backup",
        };
        directory.join(format!("{name}{suffix}"))
    }

    /// Whether a broker has this role, and the address that the last one has written.
    pub fn status(self, directory: &Path) -> PeerStatus {
        let path = self.path(directory, ADDRESS_FILE);
        // The lock comes first: the address that is read before it may be that of an earlier holder.
        let waits = LockFile::is_locked(&path).unwrap_or(false);
        let address = first_line(&path).and_then(|line| address(&line));
        PeerStatus { address, waits }
    }

    /// Whether the broker of this role has yet to listen for a takeover. One of level 3 or below never shows that.
    pub fn stands_by(self, directory: &Path) -> bool {
        LockFile::is_locked(&self.path(directory, STANDBY_FILE)).unwrap_or(false)
    }

    /// The broker that has this role.
    pub fn holder(self, directory: &Path) -> Option<WaitingBroker> {
        let status = Some(self.status(directory)).filter(|status| status.waits)?;
        let path = self.path(directory, LEVEL_FILE);
        let is_stated = LockFile::is_locked(&path).unwrap_or(false);
        let level = is_stated.then(|| first_line(&path)?.parse().ok());
        Some(WaitingBroker {
            address: status.address,
            is_primary: self == Self::Primary,
            level: level.flatten().map(Level),
        })
    }
}

const ADDRESS_FILE: &str = ".lock";
const LEVEL_FILE: &str = "-level.lock";
const STANDBY_FILE: &str = "-standby.lock";

/// A role that this broker has until the value is dropped.
#[derive(Debug)]
pub(super) struct RoleLock {
    pub role: Role,
    /// Declared first, so that these two are free when the next broker gets the role.
    level: Option<LockFile>,
    standby: Option<LockFile>,
    address: LockFile,
}

impl RoleLock {
    /// Takes the role, and writes this broker's address and format level.
    ///
    /// # Errors
    /// `WouldBlock` if another broker has the role; otherwise its file cannot be opened or written.
    pub fn take(role: Role, directory: &Path, address: Option<&str>) -> io::Result<Self> {
        let line = format!("{}\n", address.unwrap_or(NOWHERE));
        let mut lock = Self {
            role,
            level: None,
            standby: None,
            address: LockFile::lock_at(&role.path(directory, ADDRESS_FILE))?,
        };
        lock.set_listening(false, directory);
        // No sync comes before the level is locked: meanwhile this broker would appear as one of level 2.
        lock.address.write_unsynced(line.as_bytes())?;
        lock.state_level(directory);
        lock.address.sync()?;
        Ok(lock)
    }

    /// Shows whether this broker listens for a takeover. After a failure, a hand-over does not wait for that.
    pub fn set_listening(&mut self, listens: bool, directory: &Path) {
        if listens {
            self.standby = None;
        } else if self.standby.is_none() {
            self.standby = LockFile::lock_at(&self.role.path(directory, STANDBY_FILE)).ok();
        }
    }

    /// Writes this broker's format level, unless that is done. Until it succeeds, the store stays at its level.
    pub fn state_level(&mut self, directory: &Path) {
        if self.level.is_none() {
            let line = format!("{}\n", Level::HIGHEST);
            let file = LockFile::lock_at(&self.role.path(directory, LEVEL_FILE)).ok();
            self.level = file.filter(|file| file.write(line.as_bytes()).is_ok());
        }
    }
}

/// The first line of a file, if it is complete. The end of a longer, earlier line may follow it while the file is written.
fn first_line(path: &Path) -> Option<String> {
    let text = fs::read_to_string(path).ok()?;
    Some(text.split_once('\n')?.0.to_owned())
}

/// The address that a word of a lock file stands for.
pub(super) fn address(word: &str) -> Option<Arc<str>> {
    (!word.is_empty() && word != NOWHERE).then(|| word.into())
}
