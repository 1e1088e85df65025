// SPDX-License-Identifier: Apache-2.0
//! `hind-import.state`: ties Hind's journal to the Artemis files beside it. FORMAT.md, "hind-import.state".

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::path::Path;

use super::foreign::{self, named};
use super::options::Directories;

/// The file's name in the journal directory.
pub(crate) const NAME: &str = "hind-import.state";
const FORMAT: &str = "hind import 1";

/// What has become of Artemis's files.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stage {
    /// An import has begun. Hind's files are incomplete, and the next attempt deletes them.
    Importing,
    /// They are imported.
    Imported,
    /// They are left aside, because the peer's copy is imported.
    LeftAside,
}

impl Stage {
    fn word(self) -> &'static str {
        match self {
            Self::Importing => "importing",
            Self::Imported => "imported",
            Self::LeftAside => "left aside",
        }
    }
}

/// Identifies the state of Artemis's journals by content, so that it survives a copy: one line for each file.
///
/// Artemis writes to its bindings whenever it becomes active. They are small and are read whole; of the message journal only
/// the headers are read.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Fingerprint(BTreeSet<String>);

impl Fingerprint {
    pub fn take(directories: &Directories) -> io::Result<Self> {
        const HEADER: u64 = 16;
        let mut lines = BTreeSet::new();
        for (files, limit) in [
            (foreign::bindings(&directories.bindings)?, u64::MAX),
            (foreign::journal(&directories.journal)?, HEADER),
        ] {
            for path in files {
                let line = line(&path, limit).map_err(named("read", &path))?;
                lines.insert(line);
            }
        }
        Ok(Self(lines))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The name of a file that is new or has changed since `earlier`. A deleted file is no change.
    pub fn changed_since<'a>(&'a self, earlier: &'a Self) -> Option<&'a str> {
        let line = self.0.difference(&earlier.0).next()?;
        line.split(' ').next()
    }
}

fn line(path: &Path, limit: u64) -> io::Result<String> {
    let file = File::open(path)?;
    let size = file.metadata()?.len();
    let mut bytes = Vec::new();
    file.take(limit).read_to_end(&mut bytes)?;
    let name = path.file_name().unwrap_or_default().as_encoded_bytes();
    let checksum = crc32c::crc32c(&bytes);
    Ok(format!("{} {size} {checksum:08x}", name.escape_ascii()))
}

/// The content of the file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Marker {
    pub stage: Stage,
    pub files: Fingerprint,
}

impl Marker {
    /// The marker in a journal directory, if there is one.
    pub fn read(journal: &Path) -> io::Result<Option<Self>> {
        let path = journal.join(NAME);
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            bytes => bytes.map_err(named("read", &path))?,
        };
        let marker = Self::decode(&String::from_utf8_lossy(&bytes));
        marker.map(Some).ok_or_else(|| {
            io::Error::other(format!(
                "{} is damaged, or was written by a newer version of Hind. If the import was complete, delete it and move \
                 Artemis's files away",
                path.display()
            ))
        })
    }

    fn decode(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        lines.next().filter(|it| *it == FORMAT)?;
        let word = lines.next()?;
        let stages = [Stage::Importing, Stage::Imported, Stage::LeftAside];
        Some(Self {
            stage: stages.into_iter().find(|it| it.word() == word)?,
            files: Fingerprint(lines.map(str::to_owned).collect()),
        })
    }

    /// Replaces the file atomically, and syncs it.
    pub fn write(&self, journal: &Path) -> io::Result<()> {
        let path = journal.join(NAME);
        let fresh = path.with_added_extension("new");
        let mut text = format!("{FORMAT}\n{}\n", self.stage.word());
        text.extend(self.files.0.iter().flat_map(|line| [line, "\n"]));
        let write = || {
            let mut file = File::create(&fresh)?;
            file.write_all(text.as_bytes())?;
            file.sync_all()?;
            fs::rename(&fresh, &path)?;
            File::open(journal)?.sync_all()
        };
        write().map_err(named("write", &path))
    }
}
