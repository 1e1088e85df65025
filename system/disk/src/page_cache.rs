// SPDX-License-Identifier: Apache-2.0
//! Advice to the kernel's cache of file contents.

use std::collections::VecDeque;
use std::fs::File;
use std::io;
use std::num::NonZeroU64;
use std::path::PathBuf;

/// Starts the write-back of a range, and drops its clean pages. Without a `length`, the range ends with the file. Only Linux
/// takes this advice.
///
/// # Errors
/// The descriptor is no regular file.
pub fn release(file: &File, offset: u64, length: Option<NonZeroU64>) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    rustix::fs::fadvise(file, offset, length, rustix::fs::Advice::DontNeed)?;
    #[cfg(not(target_os = "linux"))]
    let _ = (file, offset, length);
    Ok(())
}

/// Syncs a file and drops it from the cache, so that the next read shows what the device has.
///
/// After a failed write-back, Linux keeps the unwritten bytes in its cache, marked clean. A later sync succeeds without
/// writing them, also in another process. The whole file is dropped, because a range would spare the large folios at its ends.
///
/// # Errors
/// The sync fails.
pub(crate) fn sync_and_release(file: &File) -> io::Result<()> {
    file.sync_data()?;
    release(file, 0, None)
}

/// The newest files of histories, which readers are likely to want. Older ones leave the cache: they would fill all memory, and
/// the kernel spends more on taking fresh memory than on copying into it.
#[derive(Debug, Default)]
pub(crate) struct RecentFiles {
    files: VecDeque<(PathBuf, u64)>,
    bytes: u64,
}

impl RecentFiles {
    const BYTES_MAX: u64 = 32 << 20;

    /// Adds a file that has been synced, with its length.
    pub(crate) fn add(&mut self, path: PathBuf, length: u64) {
        // A file takes at least one block, which bounds their number.
        let length = length.max(4096);
        self.files.push_back((path, length));
        self.bytes += length;
        while self.bytes > Self::BYTES_MAX
            && let Some((oldest, length)) = self.files.pop_front()
        {
            self.bytes -= length;
            // This is only advice, and retention may have deleted the file.
            let _ = File::open(oldest).and_then(|file| release(&file, 0, None));
        }
    }
}
