// SPDX-License-Identifier: Apache-2.0
//! Locks on a whole file that conflict with Java's `FileLock`, and belong to the open file instead of the process.
//!
//! Linux has OFD locks for that. On macOS and the BSDs, `flock` conflicts with record locks.

use std::fs::File;
use std::io;

use nix::fcntl::{FcntlArg, fcntl};
use nix::libc;

/// Takes the lock without waiting. False: another open file holds a conflicting one.
///
/// # Errors
/// The file system has no such locks.
pub fn try_lock(file: &File, exclusive: bool) -> io::Result<bool> {
    #[cfg(target_os = "linux")]
    let outcome =
        fcntl(file, FcntlArg::F_OFD_SETLK(&whole_file(exclusive))).map_err(io::Error::from);
    #[cfg(not(target_os = "linux"))]
    let outcome = {
        use rustix::fs::FlockOperation::{NonBlockingLockExclusive, NonBlockingLockShared};
        let operation = if exclusive {
            NonBlockingLockExclusive
        } else {
            NonBlockingLockShared
        };
        rustix::fs::flock(file, operation).map_err(io::Error::from)
    };
    match outcome {
        Err(error) if matches!(error.raw_os_error(), Some(libc::EAGAIN | libc::EACCES)) => {
            Ok(false)
        }
        other => other.map(|_| true),
    }
}

/// Whether another open file holds an exclusive lock on this one.
///
/// # Errors
/// As [`try_lock`].
pub fn has_exclusive(file: &File) -> io::Result<bool> {
    let mut conflict = whole_file(false);
    #[cfg(target_os = "linux")]
    fcntl(file, FcntlArg::F_OFD_GETLK(&mut conflict))?;
    #[cfg(not(target_os = "linux"))]
    fcntl(file, FcntlArg::F_GETLK(&mut conflict))?;
    Ok(conflict.l_type == whole_file(true).l_type)
}

fn whole_file(exclusive: bool) -> libc::flock {
    let kind = if exclusive {
        libc::F_WRLCK
    } else {
        libc::F_RDLCK
    };
    libc::flock {
        l_type: kind as libc::c_short,
        l_whence: libc::SEEK_SET as libc::c_short,
        l_start: 0,
        l_len: 0,
        l_pid: 0,
    }
}
