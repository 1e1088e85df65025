// SPDX-License-Identifier: Apache-2.0
//! Writes the files of an upgrade.
//!
//! All new files are staged first, then the backup is completed, and only then is each file renamed into its place. After
//! a kill every file is whole, and a backup folder has the old version of each that was replaced.

use crate::failure::Failure;
use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{self as unix, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

/// A file to replace or to add.
#[derive(Debug)]
pub struct Change {
    pub path: PathBuf,
    pub content: Vec<u8>,
    /// Whether it replaces a file.
    pub replaces: bool,
    /// The file whose mode and owner it gets: the replaced one, if there is one.
    pub model: PathBuf,
    /// The folder of its backup: `bin` or `etc`.
    pub folder: &'static str,
}

impl Change {
    fn name(&self) -> String {
        let name = self.path.file_name().unwrap_or_default();
        name.to_string_lossy().into_owned()
    }

    fn staged(&self) -> PathBuf {
        self.path.with_file_name(format!(".{}.new", self.name()))
    }

    fn stage(&self) -> Result<(), Failure> {
        let staged = self.staged();
        // Left by an upgrade that was killed.
        let _ = fs::remove_file(&staged);
        fs::metadata(&self.model)
            .and_then(|model| write_like(&staged, &self.content, &model))
            .map_err(|error| Failure::io("write", &self.path, &error))
    }

    fn back_up(&self, folder: &Path) -> io::Result<()> {
        let copy = folder.join(self.name());
        if self.path.is_symlink() {
            // The link is replaced, and its target stays as it is.
            return unix::symlink(fs::read_link(&self.path)?, copy);
        }
        write_like(&copy, &fs::read(&self.path)?, &fs::metadata(&self.path)?)
    }
}

/// Makes the changes in their order. Returns the backup folder, if a file was replaced.
pub fn apply(directory: &Path, changes: &[Change]) -> Result<Option<PathBuf>, Failure> {
    let staged = changes.iter().try_for_each(Change::stage);
    let backup = staged.and_then(|()| back_up(directory, changes));
    let backup = backup.map_err(|failure| {
        for change in changes {
            let _ = fs::remove_file(change.staged());
        }
        Failure::new(format!("{failure}\nNothing was changed."))
    })?;
    for change in changes {
        rename(&change.staged(), &change.path).map_err(|error| {
            let failure = Failure::io("replace", &change.path, &error);
            Failure::new(format!("{failure}\nRepeat the upgrade to complete it."))
        })?;
    }
    Ok(backup)
}

/// Copies the files that will be replaced to the first `old-config-bkp.N` that does not exist, as Artemis names them.
fn back_up(directory: &Path, changes: &[Change]) -> Result<Option<PathBuf>, Failure> {
    let replacing = || changes.iter().filter(|change| change.replaces);
    if replacing().next().is_none() {
        return Ok(None);
    }
    let mut names = (0..u32::MAX).map(|number| directory.join(format!("old-config-bkp.{number}")));
    let backup = names.find(|path| path.symlink_metadata().is_err());
    let backup = backup.expect("a directory has fewer entries");
    let staged = directory.join(".old-config-bkp.new");
    let _ = fs::remove_dir_all(&staged);
    let copy = || {
        fs::create_dir(&staged)?;
        for change in replacing() {
            let folder = staged.join(change.folder);
            if !folder.exists() {
                // A profile may be protected by the mode of its folder alone.
                let model = fs::metadata(change.path.parent().unwrap_or(directory))?;
                fs::create_dir(&folder)?;
                make_folder_like(&folder, &model)?;
            }
            change.back_up(&folder)?;
            File::open(&folder)?.sync_all()?;
        }
        make_folder_like(&staged, &fs::metadata(directory)?)?;
        File::open(&staged)?.sync_all()?;
        rename(&staged, &backup)
    };
    copy().map_err(|error| {
        let _ = fs::remove_dir_all(&staged);
        Failure::io("write", &backup, &error)
    })?;
    Ok(Some(backup))
}

fn make_folder_like(path: &Path, model: &Metadata) -> io::Result<()> {
    let folder = File::open(path)?;
    // The owner of the files need not be able to give a folder to the owner of theirs.
    let _ = unix::fchown(&folder, Some(model.uid()), Some(model.gid()));
    folder.set_permissions(Permissions::from_mode(model.mode() & 0o777 | 0o700))
}

/// Creates a file with the mode and owner of `model`, and syncs it. It follows no link.
fn write_like(path: &Path, content: &[u8], model: &Metadata) -> io::Result<()> {
    let mut options = File::options();
    let mut file = options
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)?;
    let (own, owner) = (file.metadata()?, (model.uid(), model.gid()));
    if (own.uid(), own.gid()) != owner {
        unix::fchown(&file, Some(owner.0), Some(owner.1)).map_err(|error| {
            io::Error::other(format!(
                "cannot keep its owner {}:{} ({error}); upgrade as that user or as root",
                owner.0, owner.1
            ))
        })?;
    }
    file.set_permissions(Permissions::from_mode(model.mode() & 0o777))?;
    file.write_all(content)?;
    file.sync_all()
}

fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    File::open(to.parent().ok_or(io::ErrorKind::InvalidInput)?)?.sync_all()
}
