// SPDX-License-Identifier: Apache-2.0
//! Makes directories survive a power loss. A synced file is lost with its directory unless that is synced in its parent.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// Creates a directory and its missing ancestors, and syncs each new one in its parent.
///
/// A path that ends in `..` is never created: that would restore a deleted [fence](super::fence).
pub fn create(path: &Path) -> io::Result<()> {
    create_with(path, &mut sync)
}

/// Syncs the ancestors of directories that another program may just have created, up to the root of their file system.
pub fn sync_ancestors(paths: &[&Path]) -> io::Result<()> {
    sync_ancestors_with(paths, &mut sync)
}

/// Whether this process is refused new entries beside a directory, as beside a mount point in a container.
pub fn has_read_only_parent(path: &Path) -> bool {
    use rustix::io::Errno;
    let parent = path.parent().filter(|it| !it.as_os_str().is_empty());
    let access = rustix::fs::access(
        parent.unwrap_or(Path::new(".")),
        rustix::fs::Access::WRITE_OK,
    );
    matches!(access, Err(Errno::ACCESS | Errno::ROFS | Errno::PERM))
}

type SyncDirectory<'a> = dyn FnMut(&Path) -> io::Result<()> + 'a;

fn create_with(path: &Path, sync: &mut SyncDirectory<'_>) -> io::Result<()> {
    if path.ends_with("..") {
        return fs::metadata(path).map(drop);
    }
    let is_missing = |path: &&Path| !path.as_os_str().is_empty() && !path.is_dir();
    let missing: Vec<&Path> = path.ancestors().take_while(is_missing).collect();
    for directory in missing.into_iter().rev() {
        match fs::create_dir(directory) {
            // The other broker of a shared store may have been faster, and may not have synced it yet.
            Err(_) if directory.is_dir() => {}
            created => created?,
        }
        let parent = directory.parent().filter(|it| !it.as_os_str().is_empty());
        sync(parent.unwrap_or(Path::new(".")))?;
    }
    Ok(())
}

fn sync_ancestors_with(paths: &[&Path], sync: &mut SyncDirectory<'_>) -> io::Result<()> {
    let mut ancestors = BTreeSet::new();
    for path in paths {
        let path = path.join(".").canonicalize()?;
        let device = fs::metadata(&path)?.dev();
        for ancestor in path.ancestors().skip(1) {
            if fs::metadata(ancestor)?.dev() != device {
                break;
            }
            ancestors.insert(ancestor.to_owned());
        }
    }
    ancestors.iter().rev().try_for_each(|path| sync(path))
}

/// Syncs a directory, unless this user may not read it, or its file system does not sync directories.
#[doc(hidden)]
pub fn sync(directory: &Path) -> io::Result<()> {
    use io::ErrorKind::{InvalidInput, PermissionDenied, ReadOnlyFilesystem};
    match File::open(directory).and_then(|file| file.sync_all()) {
        Err(error)
            if matches!(
                error.kind(),
                PermissionDenied | InvalidInput | ReadOnlyFilesystem
            ) =>
        {
            Ok(())
        }
        synced => synced.map_err(|error| {
            let text = format!("cannot sync {}: {error}", directory.display());
            io::Error::new(error.kind(), text)
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_new_directory_is_synced_in_its_parent() {
        let root = tempfile::tempdir().expect("a directory");
        let journal = root.path().join("data/journal");
        let mut synced = Vec::new();
        let mut record = |parent: &Path| {
            synced.push((parent.to_owned(), fs::read_dir(parent)?.count()));
            Ok(())
        };
        create_with(&journal, &mut record).expect("creates");
        create_with(&journal, &mut record).expect("exists");
        assert!(journal.is_dir());
        let (root, data) = (root.path().to_owned(), root.path().join("data"));
        assert_eq!(synced, [(root, 1), (data, 1)]);
    }

    #[test]
    fn the_ancestors_of_an_existing_directory_are_synced() {
        let root = tempfile::tempdir().expect("a directory");
        let root = root.path().canonicalize().expect("exists");
        fs::create_dir_all(root.join("data/journal")).expect("creates");
        let mut synced = Vec::new();
        let mut record = |parent: &Path| {
            synced.push(parent.to_owned());
            Ok(())
        };
        sync_ancestors_with(&[&root.join("data/journal")], &mut record).expect("syncs");
        assert_eq!(synced[..2], [root.join("data"), root]);
    }

    #[test]
    fn a_deleted_fence_is_not_created_again() {
        let root = tempfile::tempdir().expect("a directory");
        let error = create(&root.path().join("fence/..")).expect_err("is refused");
        assert_eq!(error.kind(), io::ErrorKind::NotFound);
        assert!(!root.path().join("fence").exists());
    }
}
