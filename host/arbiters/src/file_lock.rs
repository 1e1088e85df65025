// SPDX-License-Identifier: Apache-2.0
//! The lock file of the file lock manager.
//!
//! Artemis takes a record lock (`fcntl`) on the whole file, and Hind 0.1.0 takes `flock`. On a local file system neither kind
//! sees the other, so both are taken, through one descriptor: NFS turns `flock` into a record lock of that descriptor. The
//! record lock is an open file description (OFD) lock, which survives the closing of other descriptors of the file.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use hind_disk::record_lock;
use rustix::fs::{FlockOperation, flock, fstatfs};
use rustix::io::Errno;

/// An exclusive lock, held until this value is dropped or the process ends.
pub(super) struct FileLock(File);

impl FileLock {
    /// Locks the file, creating it if it is missing. `None`: another process holds it.
    pub fn try_lock(path: &Path) -> io::Result<Option<Self>> {
        let mut options = File::options();
        let file = options.read(true).write(true).create(true).open(path)?;
        if !record_lock::try_lock(&file, true)? {
            return Ok(None);
        }
        let is_locked =
            is_on_smb(&file)? || try_flock(&file, FlockOperation::NonBlockingLockExclusive)?;
        Ok(is_locked.then_some(Self(file)))
    }

    /// Whether a process holds either kind of lock on the file.
    pub fn is_locked(path: &Path) -> io::Result<bool> {
        let file = match File::open(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
            file => file?,
        };
        // On NFS, another broker's test by `flock` shows as a read lock.
        if record_lock::has_exclusive(&file)? {
            return Ok(true);
        }
        Ok(!try_flock(&file, FlockOperation::NonBlockingLockShared)?)
    }

    /// Whether `path` still names the locked file.
    pub fn is_at(&self, path: &Path) -> bool {
        let identity = |file: fs::Metadata| (file.dev(), file.ino());
        let (own, there) = (self.0.metadata(), fs::metadata(path));
        matches!((own.map(identity), there.map(identity)), (Ok(own), Ok(there)) if own == there)
    }
}

fn try_flock(file: &File, operation: FlockOperation) -> io::Result<bool> {
    match flock(file, operation) {
        Ok(()) => Ok(true),
        Err(Errno::WOULDBLOCK) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// On SMB both kinds are the same lock (flock(2)), and a second exclusive one conflicts even on the same descriptor.
fn is_on_smb(file: &File) -> io::Result<bool> {
    const CIFS_AND_SMB2_MAGIC: [u32; 2] = [0xFF53_4D42, 0xFE53_4D42];
    Ok(CIFS_AND_SMB2_MAGIC.contains(&(fstatfs(file)?.f_type as u32)))
}

#[cfg(test)]
mod tests {
    use rustix::fs::fcntl_lock;

    use super::*;

    #[test]
    fn the_lock_and_a_record_lock_as_java_takes_it_exclude_each_other() {
        let java = tempfile::NamedTempFile::new().expect("a file");
        let java_locks = || fcntl_lock(&java, FlockOperation::NonBlockingLockExclusive);
        // Closing any descriptor of the file ends this process's classic record lock, so it is taken for each check.
        java_locks().expect("free");
        assert!(FileLock::is_locked(java.path()).expect("tested"));
        java_locks().expect("free");
        assert!(FileLock::try_lock(java.path()).expect("tried").is_none());

        let _lock = FileLock::try_lock(java.path())
            .expect("tried")
            .expect("free");
        assert!(FileLock::is_locked(java.path()).expect("tested"));
        assert_eq!(java_locks(), Err(Errno::AGAIN));
    }

    #[test]
    fn the_lock_and_the_flock_of_an_older_hind_exclude_each_other() {
        let older = tempfile::NamedTempFile::new().expect("a file");
        flock(&older, FlockOperation::NonBlockingLockExclusive).expect("free");
        assert!(FileLock::is_locked(older.path()).expect("tested"));
        assert!(FileLock::try_lock(older.path()).expect("tried").is_none());

        let other = tempfile::NamedTempFile::new().expect("a file");
        let _lock = FileLock::try_lock(other.path())
            .expect("tried")
            .expect("free");
        let refused = flock(&other, FlockOperation::NonBlockingLockExclusive);
        assert_eq!(refused, Err(Errno::WOULDBLOCK));
    }
}
