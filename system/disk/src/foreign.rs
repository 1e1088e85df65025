// SPDX-License-Identifier: Apache-2.0
//! Files of Apache ActiveMQ Artemis in a data directory: an operator's messages, which a broker must not hide. They are
//! accepted only as an import has left them.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::import_marker::{self, Fingerprint, Marker, Stage};
use super::options::Directories;

/// Artemis's files in an instruction to the operator.
pub(crate) const ARTEMIS_FILES: &str = "Artemis's files (activemq-* in the journal and bindings directories, the folders in \
                                        the paging directory, and *.msg in the large-messages directory)";
/// Hind's files in an instruction to the operator.
pub(crate) const HIND_FILES: &str = "Hind's files (hind-* in the journal, paging and large-messages directories, node.state \
                                     and journal.manifest)";

/// The files of Artemis's message journal, with those of an interrupted compaction.
pub fn journal(directory: &Path) -> io::Result<Vec<PathBuf>> {
    find(directory, |it| {
        it.starts_with("activemq-data-") && it.contains(".amq")
    })
}

/// The files of Artemis's bindings journal, likewise.
pub fn bindings(directory: &Path) -> io::Result<Vec<PathBuf>> {
    find(directory, |it| {
        it.starts_with("activemq-bindings-") && it.contains(".bindings")
    })
}

/// Artemis's pages: `<n>.page` in a folder per address.
pub fn pages(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut pages = Vec::new();
    for folder in find(directory, |it| !it.starts_with("hind-"))? {
        // The root of a volume has `lost+found`, which only its owner may list.
        if folder.is_dir() && !folder.ends_with("lost+found") {
            pages.extend(find(&folder, |it| is_numbered(it, ".page"))?);
        }
    }
    Ok(pages)
}

/// The bodies of Artemis's large messages: `<n>.msg`.
pub fn bodies(directory: &Path) -> io::Result<Vec<PathBuf>> {
    find(directory, |it| is_numbered(it, ".msg"))
}

/// Refuses Artemis's journals unless they are as an import has left them, and Hind's journal if that import is unfinished.
///
/// # Errors
/// The reason, with what to do; or a directory cannot be read.
pub fn refuse_journals(directories: &Directories) -> io::Result<()> {
    let files = Fingerprint::take(directories)?;
    let marker = Marker::read(&directories.journal)?;
    let directory = directories.journal.display();
    let none = Fingerprint::default();
    let refusal = match marker {
        None => match files.changed_since(&none) {
            None => return Ok(()),
            Some(name) if has_own_journal(&directories.journal)? => format!(
                "{directory} holds a journal of Hind, and there are files of Apache ActiveMQ Artemis ({name}) from which it \
                 was not imported. To serve Hind's data, move away {ARTEMIS_FILES}. To import Artemis's data instead, move \
                 away {HIND_FILES}"
            ),
            Some(name) => format!(
                "there are files of Apache ActiveMQ Artemis ({name}) for {directory} that are not imported yet; `hind run` \
                 imports them"
            ),
        },
        Some(marker) if marker.stage == Stage::Importing => format!(
            "the import of Artemis's data in {directory} is unfinished; `hind run` repeats it. If Artemis's files are gone, \
             restore them, or delete {HIND_FILES} to start empty"
        ),
        Some(marker) => match files.changed_since(&marker.files) {
            Some(name) => format!(
                "Artemis has run on the data in {directory} after the change to Hind ({name} has changed), so each has \
                 messages that the other may lack. To continue with Hind's data, move away {ARTEMIS_FILES}. To import \
                 Artemis's data again, move away {HIND_FILES}; `hind data exp` can save Hind's messages first"
            ),
            None if files.is_empty() || has_own_journal(&directories.journal)? => return Ok(()),
            None => format!(
                "Hind's journal in {directory} is gone, and Artemis's files beside it may be stale. Restore the journal, or \
                 delete {} to import them again",
                import_marker::NAME
            ),
        },
    };
    Err(io::Error::other(refusal))
}

/// Refuses Artemis's pages and large bodies unless an import has dealt with them.
///
/// # Errors
/// There is one (named), or a directory cannot be read.
pub(super) fn refuse_bulk(directories: &Directories) -> io::Result<()> {
    if Marker::read(&directories.journal)?.is_some() {
        return Ok(());
    }
    let mut files = pages(&directories.paging)?;
    files.extend(bodies(&directories.large_messages)?);
    files.first().map_or(Ok(()), |path| {
        Err(io::Error::other(format!(
            "{} is a file of Apache ActiveMQ Artemis, which cannot be imported without Artemis's journal and bindings: \
             restore those, or move Artemis's pages and large messages away",
            path.display()
        )))
    })
}

/// Whether a broker of Hind has stored anything in this journal directory.
pub fn has_own_journal(directory: &Path) -> io::Result<bool> {
    let is_own = |name: &str| {
        matches!(name, "node.state" | "journal.manifest") || name.starts_with("hind-data-")
    };
    Ok(!find(directory, is_own)?.is_empty())
}

/// Whether a name is a number with this suffix.
pub fn is_numbered(name: &str, suffix: &str) -> bool {
    name.strip_suffix(suffix)
        .is_some_and(|number| !number.is_empty() && number.bytes().all(|it| it.is_ascii_digit()))
}

/// The entries of a directory whose names match. A missing directory has none.
pub fn find(directory: &Path, matches: impl Fn(&str) -> bool) -> io::Result<Vec<PathBuf>> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(named("list", directory))?,
    };
    let mut found = Vec::new();
    for entry in entries {
        let entry = entry.map_err(named("list", directory))?;
        if matches(&entry.file_name().to_string_lossy()) {
            found.push(entry.path());
        }
    }
    Ok(found)
}

/// Adds the operation and the path to an error.
pub fn named(operation: &'static str, path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| {
        let text = format!("cannot {operation} {}: {error}", path.display());
        io::Error::new(error.kind(), text)
    }
}
