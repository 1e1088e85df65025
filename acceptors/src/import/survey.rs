// SPDX-License-Identifier: Apache-2.0
//! What a start would do with the Artemis data of an instance, found without writing anything.

use std::io;
use std::path::{Path, PathBuf};

use hind_config::Settings;
use hind_migration::{Progress, Summary};

use super::ImportOptions;

/// The result of [`survey`].
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Survey {
    /// If a broker is running on the data: its lock, as "PATH is locked by process N". The data is then not read.
    pub running: Option<String>,
    /// Artemis's node id, as it logs it.
    pub node_id: Option<String>,
    /// What the next start does.
    pub plan: Plan,
    /// The reason for the plan, in whole sentences. That of [`Plan::Refuse`] says what to do.
    pub reason: String,
    /// The space that the import needs on each file system.
    pub space: Vec<Space>,
    /// What this broker's copy holds, or why it cannot be imported. `None` if it was not read.
    pub summary: Option<Result<Summary, String>>,
}

/// What a start does about Artemis's files.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Plan {
    /// Nothing: there are none, they are imported already, or `persistence-enabled` is false.
    Nothing,
    /// It imports them.
    Import,
    /// It waits for its peer; the broker with the later copy imports, and the other one replicates.
    AskPeer,
    /// It leaves them aside, and replicates from its peer.
    Replicate,
    /// It refuses to start.
    Refuse,
}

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

/// Reads the data of the broker that these settings describe, and creates no file. Relative directories are seen from
/// `instance`.
///
/// # Errors
/// A directory cannot be read.
pub fn survey(
    _settings: &Settings,
    _instance: &Path,
    _options: ImportOptions,
    _progress: &mut dyn FnMut(Progress),
) -> io::Result<Survey> {
    Err(io::Error::other("not written yet"))
}
