// SPDX-License-Identifier: Apache-2.0
//! Which volumes a data directory has been on, by the ids of their [markers](crate::volume_marker).
//!
//! A replica cannot tell an empty mount point from a new disk, and fills it. If the former volume then returns, its files may
//! have the ids of newer ones, with other messages and right checksums.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use hind_logging::catalogue::disks;

use crate::aside::{self, allow_missing};
use crate::data_directory;

/// The suffix of a volume after which another has been in use.
const REPLACED: &str = ".replaced";

/// One empty file for each volume, such as `hind-volumes/hind-page-<id>` in the journal directory.
#[derive(Debug)]
pub(crate) struct VolumeHistory {
    folder: PathBuf,
    prefix: &'static str,
}

impl VolumeHistory {
    /// `prefix` begins the names of one data directory's files.
    pub fn new(journal: &Path, prefix: &'static str) -> Self {
        let folder = journal.join("hind-volumes");
        Self { folder, prefix }
    }

    fn path(&self, id: &str, suffix: &str) -> PathBuf {
        self.folder.join(format!("{}{id}{suffix}", self.prefix))
    }

    /// The recorded ids, each with its suffix.
    fn entries(&self) -> io::Result<Vec<String>> {
        let entries = match fs::read_dir(&self.folder) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        let mut ids = Vec::new();
        for entry in entries {
            let name = entry?.file_name();
            ids.extend(
                name.to_str()
                    .and_then(|it| it.strip_prefix(self.prefix))
                    .map(str::to_owned),
            );
        }
        Ok(ids)
    }

    /// The id of the volume that was in use last.
    pub fn current(&self) -> io::Result<Option<String>> {
        Ok(self
            .entries()?
            .into_iter()
            .find(|it| !it.ends_with(REPLACED)))
    }

    pub fn has_replaced_any(&self) -> io::Result<bool> {
        Ok(self.entries()?.iter().any(|it| it.ends_with(REPLACED)))
    }

    pub fn is_replaced(&self, id: &str) -> io::Result<bool> {
        self.path(id, REPLACED).try_exists()
    }

    /// Notes that this volume is in use from now on.
    pub fn set_current(&self, id: &str) -> io::Result<()> {
        match &self.current()? {
            Some(current) if current == id => return Ok(()),
            Some(former) => {
                fs::rename(self.path(former, ""), self.path(former, REPLACED))?;
                allow_missing(fs::remove_file(self.path(id, REPLACED)))?;
                data_directory::sync(&self.folder)?;
            }
            None => allow_missing(fs::remove_file(self.path(id, REPLACED)))?,
        }
        // A broker must start on a full disk. The next start tries again.
        let _ = fs::create_dir(&self.folder);
        let _ = File::create(self.path(id, ""));
        Ok(())
    }
}

/// Moves the files of a returned volume out of the broker's sight.
pub(crate) fn set_aside(
    directory: &Path,
    id: &str,
    is_own: impl Fn(&str) -> bool,
) -> io::Result<()> {
    let mut names = Vec::new();
    for entry in fs::read_dir(directory)? {
        names.extend(
            entry?
                .file_name()
                .into_string()
                .ok()
                .filter(|it| is_own(it)),
        );
    }
    if names.is_empty() {
        return Ok(());
    }
    let aside = directory.join(aside::FOLDER).join(format!("returned.{id}"));
    data_directory::create(&aside)?;
    for name in &names {
        fs::rename(directory.join(name), aside.join(name))?;
    }
    data_directory::sync(&aside)?;
    data_directory::sync(directory)?;
    disks::VOLUME_RETURNED.log(format_args!(
        "The volume of {} has returned after the broker had used another directory at that path, probably its mount point. Its \
         {} files are outdated, and were moved to {}. A pair fetches the newer files by itself; on a single broker, copy them \
         from below the mount.",
        directory.display(),
        names.len(),
        aside.display()
    ));
    Ok(())
}
