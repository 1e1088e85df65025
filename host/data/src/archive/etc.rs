// SPDX-License-Identifier: Apache-2.0
//! [`Etc`]: the configuration files in an archive.
//!
//! The command reads them, and not the broker: the permission to manage a broker must not give access to its private keys.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use hind_disk::data_directory;
use hind_disk::foreign::{find, named};

use super::format::{Name, Writer, invalid, is_safe};

pub(super) const BYTES_MAX: u64 = 64 << 20;
const FILES_MAX: usize = 10_000;
/// It ends a cycle of symbolic links.
const DEPTH_MAX: usize = 16;

/// Files by their relative paths.
#[derive(Debug, Default)]
pub struct Etc {
    files: BTreeMap<String, Vec<u8>>,
    bytes: u64,
}

impl Etc {
    /// Reads the regular files below a directory. It follows symbolic links.
    ///
    /// # Errors
    /// A file cannot be read, or a limit is exceeded.
    pub fn read(directory: &Path) -> io::Result<Self> {
        let mut etc = Self::default();
        fs::metadata(directory).map_err(named("read", directory))?;
        let mut pending = vec![directory.to_owned()];
        while let Some(path) = pending.pop() {
            let name = path.strip_prefix(directory).ok().and_then(Path::to_str);
            let name = name
                .filter(|it| it.is_empty() || is_safe(it) && it.split('/').count() <= DEPTH_MAX);
            let name = name.ok_or_else(|| {
                invalid(format!(
                    "the path {} is too long, too deep, or no plain UTF-8",
                    path.display()
                ))
            })?;
            if path.is_dir() {
                // A volume of Kubernetes has each file again below `..data`.
                pending.extend(find(&path, |it| {
                    !it.starts_with("..") && it != "lost+found"
                })?);
            } else if path.is_file() {
                let mut bytes = Vec::new();
                let read = fs::File::open(&path)
                    .and_then(|it| it.take(BYTES_MAX + 1).read_to_end(&mut bytes));
                read.map_err(named("read", &path))?;
                etc.add(name.to_owned(), bytes)?;
            }
        }
        Ok(etc)
    }

    /// The number of files.
    pub fn count(&self) -> usize {
        self.files.len()
    }

    /// Writes the files, for their owner alone.
    ///
    /// # Errors
    /// There are none, the directory is not empty, or a file cannot be written.
    pub fn unpack(&self, directory: &Path) -> io::Result<()> {
        if self.files.is_empty() {
            return Err(invalid(
                "the archive has no configuration: the backup was made without --etc",
            ));
        }
        // An empty directory has no link that could lead out of it.
        if !find(directory, |_| true)?.is_empty() {
            return Err(io::Error::other(format!(
                "{} is not empty; name a new directory",
                directory.display()
            )));
        }
        for (name, bytes) in &self.files {
            let path = directory.join(name);
            let write = || {
                path.parent().map_or(Ok(()), data_directory::create)?;
                let mut file = fs::File::options()
                    .write(true)
                    .create_new(true)
                    .mode(0o600)
                    .open(&path)?;
                file.write_all(bytes)?;
                file.sync_all()
            };
            write().map_err(named("write", &path))?;
        }
        Ok(())
    }

    pub(super) fn add(&mut self, path: String, bytes: Vec<u8>) -> io::Result<()> {
        self.bytes += bytes.len() as u64;
        if self.bytes > BYTES_MAX || self.files.len() >= FILES_MAX {
            return Err(invalid(format!(
                "the configuration has more than {FILES_MAX} files or {BYTES_MAX} bytes"
            )));
        }
        self.files.insert(path, bytes);
        Ok(())
    }

    pub(super) fn append_to(&self, writer: &mut Writer<impl Write>) -> io::Result<()> {
        self.files.iter().try_for_each(|(path, bytes)| {
            writer.entry(&Name::Etc(path.clone()), bytes.len() as u64)?;
            writer.data(bytes)
        })
    }
}
