// SPDX-License-Identifier: Apache-2.0
//! Detects a broker that is running on the data directories, without taking a lock or creating a file.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use hind_disk::foreign;
use hind_disk::lock_file::LockFile;
use hind_startup::options::Directories;

/// What shows that Artemis is running, if anything does.
pub(super) fn artemis(instance: &Path, directories: &Directories) -> Option<String> {
    let locks = directories.lock.as_ref().unwrap_or(&directories.journal);
    let paths = [
        // An active broker that does not replicate.
        locks.join("serverlock.1"),
        // The waiting backup of a shared store.
        locks.join("serverlock.2"),
        // Any broker that `artemis run` has started from this instance.
        instance.join("lock/cli.lock"),
    ];
    let holder = paths.iter().find_map(|it| LockFile::exclusive_holder(it));
    holder.or_else(|| writer(directories))
}

/// As [`artemis`], or that Hind is.
pub(super) fn any_broker(instance: &Path, directories: &Directories) -> Option<String> {
    artemis(instance, directories).or_else(|| {
        let places = [&directories.journal].into_iter().chain(&directories.lock);
        let mut locks = places.map(|it| it.join(LockFile::NAME));
        let path = locks.find(|it| LockFile::is_locked(it).unwrap_or(false))?;
        Some(format!("{} is locked by a broker of Hind", path.display()))
    })
}

/// A broker of a replicated Artemis pair holds no lock on its data, but has its journal open for writing. That shows only for processes
/// which this one may inspect.
fn writer(directories: &Directories) -> Option<String> {
    let mut files = foreign::journal(&directories.journal).ok()?;
    files.extend(foreign::bindings(&directories.bindings).ok()?);
    let identity = |path: &Path| fs::metadata(path).ok().map(|it| (it.dev(), it.ino()));
    for process in fs::read_dir("/proc").ok()?.flatten() {
        let descriptors = fs::read_dir(process.path().join("fd"));
        for descriptor in descriptors.into_iter().flatten().flatten() {
            let link = descriptor.path();
            let target = fs::read_link(&link).unwrap_or_default();
            let is_same = |it: &&std::path::PathBuf| {
                it.file_name() == target.file_name() && identity(it) == identity(&link)
            };
            let is_candidate = target.to_string_lossy().contains("activemq-")
                && descriptor.metadata().is_ok_and(|it| it.mode() & 0o200 != 0);
            if is_candidate && let Some(file) = files.iter().find(is_same) {
                let (file, process) = (file.display(), process.file_name());
                return Some(format!(
                    "{file} is being written by process {}",
                    process.display()
                ));
            }
        }
    }
    None
}
