// SPDX-License-Identifier: Apache-2.0
//! `serving.lock`, whose release wakes the waiting brokers of a shared store between two attempts at its lock.
//!
//! A Core client tries the backup within milliseconds of losing its connection, and then waits for its retry interval. The
//! file is only a hint, so errors are ignored. A blocked lock request cannot be cancelled, and so is not made on `server.lock`.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use parking_lot::Mutex;

use super::lock_file::LockFile;

/// The active broker holds this lock until it hands over or ends.
#[derive(Debug)]
pub(super) struct ServingLock {
    path: PathBuf,
    hold: Mutex<Hold>,
    is_watched: Arc<AtomicBool>,
}

#[derive(Debug, Default)]
struct Hold {
    lock: Option<LockFile>,
    is_over: bool,
}

impl ServingLock {
    pub fn new(directory: &Path) -> Self {
        Self {
            path: directory.join("serving.lock"),
            hold: Mutex::default(),
            is_watched: Arc::default(),
        }
    }

    /// Tries the lock, unless this broker has or had it.
    pub fn take(&self) {
        let mut hold = self.hold.lock();
        if hold.lock.is_none() && !hold.is_over {
            hold.lock = LockFile::lock_at(&self.path).ok();
        }
    }

    /// Releases the lock for good.
    pub fn release(&self) {
        *self.hold.lock() = Hold {
            lock: None,
            is_over: true,
        };
    }

    /// Calls `released` from a new thread when the holder releases the lock. Does nothing if the lock is free or already watched.
    pub fn watch(&self, released: impl FnOnce() + Send + 'static) {
        if self.is_watched.load(Ordering::Relaxed)
            || !LockFile::is_locked(&self.path).unwrap_or(false)
        {
            return;
        }
        self.is_watched.store(true, Ordering::Relaxed);
        let (path, is_watched) = (self.path.clone(), Arc::clone(&self.is_watched));
        // After a failure the flag stays set, and the periodic attempts find the store's lock free.
        let _ = thread::Builder::new()
            .name("hind-store-wait".to_owned())
            .spawn(move || {
                if LockFile::await_unlocked(&path).is_ok() {
                    is_watched.store(false, Ordering::Relaxed);
                    released();
                }
            });
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{TryRecvError, channel};

    use super::*;

    #[test]
    fn the_release_wakes_a_watcher_and_a_free_lock_wakes_none() {
        let folder = tempfile::tempdir().expect("a folder");
        let [active, waiting] = [(); 2].map(|()| ServingLock::new(folder.path()));
        let watch = || {
            let (wake, woken) = channel();
            waiting.watch(move || wake.send(()).expect("awaited"));
            woken
        };
        active.take();
        let woken = watch();
        assert_eq!(woken.try_recv(), Err(TryRecvError::Empty));
        active.release();
        assert_eq!(woken.recv(), Ok(()));
        active.take();
        assert_eq!(watch().try_recv(), Err(TryRecvError::Disconnected));
    }
}
