// SPDX-License-Identifier: Apache-2.0
//! Detection of changes to a file without reading it.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::SystemTime;

/// The metadata that changes when a file changes. It includes the inode, because a file that replaces another can have
/// the same length and, on a coarse clock or with `cp -p`, the same modification time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FileStamp {
    device: u64,
    inode: u64,
    modified: Option<SystemTime>,
    length: u64,
}

impl FileStamp {
    /// The current stamp of a file; `None` if its metadata cannot be read.
    pub fn of(path: &Path) -> Option<Self> {
        let meta = fs::metadata(path).ok()?;
        Some(Self {
            device: meta.dev(),
            inode: meta.ino(),
            modified: meta.modified().ok(),
            length: meta.len(),
        })
    }
}
