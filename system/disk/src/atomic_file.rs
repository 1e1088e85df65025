// SPDX-License-Identifier: Apache-2.0
//! Small files that are replaced as a whole.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

/// Replaces a file atomically, and syncs it.
pub fn replace(path: &Path, content: &[u8]) -> io::Result<()> {
    let mut fresh = path.as_os_str().to_owned();
    fresh.push(".new");
    let mut file = File::create(&fresh)?;
    file.write_all(content)?;
    file.sync_all()?;
    fs::rename(&fresh, path)?;
    match path.parent() {
        Some(folder) => File::open(folder)?.sync_all(),
        None => Ok(()),
    }
}

/// Reads a file that an earlier process has [replaced](replace), and makes that durable. The process may have ended before
/// it synced the directory, or because that failed.
pub fn recover(path: &Path) -> io::Result<Vec<u8>> {
    let content = fs::read(path)?;
    path.parent().map_or(Ok(()), crate::data_directory::sync)?;
    Ok(content)
}
