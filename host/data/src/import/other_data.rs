// SPDX-License-Identifier: Apache-2.0
//! Artemis's data that lies on a broker's volume, but outside the configured directories. A first start would not import it, and
//! the broker would serve without those messages.

use std::collections::{BTreeSet, VecDeque};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use hind_config::Settings;
use hind_disk::foreign;
use hind_disk::import_marker::{Marker, Stage};
use hind_logging::escape;
use hind_startup::options::Directories;
use hind_startup::{assembly, pairing};

/// How many levels of folders are searched below a data directory.
const DEPTH_MAX: usize = 5;
/// The most folders that are searched, the upper levels first.
const FOLDERS_MAX: usize = 100_000;
/// The most folders that the description names.
const NAMED_MAX: usize = 10;

/// Describes the data of Artemis that this broker's first start would leave behind. `None` if there is none, or if the broker has
/// started before.
///
/// # Errors
/// The journal directory cannot be read.
pub fn other_data(settings: &Settings, instance: &Path) -> io::Result<Option<String>> {
    let directories = &assembly::directories(settings, instance);
    if !settings.persistence_enabled || !is_first_start(&directories.journal)? {
        return Ok(None);
    }
    // Copies matter only if there is no original, here or at the peer.
    let ignores_copies = pairing::pair_settings(settings).is_some()
        || !foreign::journal(&directories.journal)?.is_empty();
    let found = search(roots(directories, instance), ignores_copies);
    let others = found.iter().filter_map(|(content, folder)| {
        let (noun, setting, configured) = content.place(directories);
        let is_read = configured.canonicalize().is_ok_and(|it| it == *folder);
        let (folder, configured) = (folder.display(), configured.display());
        (!is_read).then(|| format!("{noun} in {folder}, but {setting} is {configured}"))
    });
    let mut named = Vec::from_iter(others.take(NAMED_MAX + 1));
    if let Some(further) = named.get_mut(NAMED_MAX) {
        "and more".clone_into(further);
    }
    let list = named.join("; ");
    Ok((!list.is_empty()).then(|| format!("Artemis has {}", escape::line(&list))))
}

fn is_first_start(journal: &Path) -> io::Result<bool> {
    Ok(match Marker::read(journal)? {
        Some(marker) => marker.stage == Stage::Importing,
        None => !foreign::has_own_journal(journal)?,
    })
}

/// What a folder of Artemis holds. Large messages are not among these, because the import stops at a missing body.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Content {
    Journal,
    Bindings,
    Pages,
}

impl Content {
    /// What a file of this name belongs to. A retained journal file has a time in its name too, and does not count.
    fn of(name: &str) -> Option<Self> {
        let is = |prefix, suffix| {
            name.strip_prefix(prefix)
                .is_some_and(|it| foreign::is_numbered(it, suffix))
        };
        let kinds = [
            (Self::Journal, "activemq-data-", ".amq"),
            (Self::Bindings, "activemq-bindings-", ".bindings"),
            (Self::Pages, "", ".page"),
        ];
        kinds.into_iter().find(|it| is(it.1, it.2)).map(|it| it.0)
    }

    /// Its noun, the setting for its directory, and that directory.
    fn place(self, directories: &Directories) -> (&'static str, &'static str, &Path) {
        match self {
            Self::Journal => ("a journal", "journal-directory", &directories.journal),
            Self::Bindings => ("bindings", "bindings-directory", &directories.bindings),
            Self::Pages => ("pages", "paging-directory", &directories.paging),
        }
    }
}

/// The instance's `data`, the configured directories, and the folder of `create --data`. The parent of a directory with another
/// name may be shared with other brokers.
fn roots(directories: &Directories, instance: &Path) -> Vec<PathBuf> {
    let Directories {
        journal,
        bindings,
        paging,
        large_messages,
        ..
    } = directories;
    let data = instance.join("data");
    let parent = journal
        .parent()
        .filter(|it| journal.ends_with("journal") && it.parent().is_some());
    let own = [&data, journal, bindings, paging, large_messages].map(PathBuf::as_path);
    let all = own.into_iter().chain(parent);
    all.filter_map(|it| it.canonicalize().ok()).collect()
}

/// Follows no symbolic link, and passes over a folder that cannot be listed, such as `lost+found`.
fn search(roots: Vec<PathBuf>, ignores_copies: bool) -> BTreeSet<(Content, PathBuf)> {
    let mut seen = BTreeSet::from_iter(roots);
    let mut folders = VecDeque::from_iter(seen.iter().map(|it| (it.clone(), 0)));
    let mut found = BTreeSet::new();
    while let Some((folder, depth)) = folders.pop_front() {
        for entry in fs::read_dir(&folder).into_iter().flatten().flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            if entry.file_type().is_ok_and(|it| it.is_dir()) {
                let is_skipped = depth == DEPTH_MAX
                    || seen.len() >= FOLDERS_MAX
                    || ignores_copies && is_copy(&name);
                if !is_skipped && seen.insert(entry.path()) {
                    folders.push_back((entry.path(), depth + 1));
                }
            } else if let Some(content) = Content::of(&name) {
                // Each address has its own folder in the paging directory.
                let above = folder.parent().filter(|_| content == Content::Pages);
                found.insert((content, above.unwrap_or(&folder).to_owned()));
            }
        }
    }
    found
}

/// Whether a folder has a replica's earlier data, the backup of another node, or the file system's snapshots.
fn is_copy(name: &str) -> bool {
    name.starts_with("oldreplica.")
        || name.contains("colocated_backup_")
        || matches!(name, ".snapshot" | ".snapshots" | ".zfs")
}
