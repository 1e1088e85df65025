// SPDX-License-Identifier: Apache-2.0
//! A file without content that holds disk blocks, so that another process cannot take the broker's last free space.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::FallocateFlags;
use rustix::io::Errno;

/// `space.reserve` in a data directory. Its length is the space that it holds.
///
/// It is not kept open, so an operator who deletes it gets the space at once.
#[derive(Debug)]
pub(super) struct ReserveFile {
    path: PathBuf,
}

impl ReserveFile {
    pub const NAME: &str = "space.reserve";

    /// The file in `directory`, which need not exist. One with holes, as a restored backup may have, is deleted.
    pub fn find(directory: &Path) -> io::Result<Self> {
        let path = directory.join(Self::NAME);
        if fs::metadata(&path).is_ok_and(|meta| meta.blocks() * 512 < meta.len()) {
            fs::remove_file(&path)?;
        }
        Ok(Self { path })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Bytes held.
    pub fn held(&self) -> u64 {
        fs::metadata(&self.path).map_or(0, |meta| meta.len())
    }

    /// Allocates `bytes` more. After an error the file holds a part of them.
    pub fn grow(&mut self, bytes: u64) -> io::Result<()> {
        let mut file = self.open()?;
        match rustix::fs::fallocate(&file, FallocateFlags::empty(), self.held(), bytes) {
            Err(Errno::OPNOTSUPP | Errno::NOSYS) => {
                let zeros = &mut io::repeat(0).take(bytes);
                io::copy(zeros, &mut io::BufWriter::with_capacity(1 << 20, &mut file))?;
                file.sync_data()
            }
            allocated => Ok(allocated?),
        }
    }

    /// Gives all but `bytes` back to the file system.
    pub fn shrink_to(&mut self, bytes: u64) -> io::Result<()> {
        let file = self.open()?;
        file.set_len(bytes)?;
        // Journaling file systems reuse freed blocks only after the change is committed.
        file.sync_all()
    }

    fn open(&self) -> io::Result<File> {
        OpenOptions::new()
            .append(true)
            .create(true)
            .open(&self.path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_holds_its_blocks_across_runs_and_a_sparse_copy_holds_none() {
        let directory = tempfile::tempdir().expect("a directory");
        let find = || ReserveFile::find(directory.path()).expect("is readable");
        let mut file = find();
        assert_eq!(file.held(), 0);
        file.grow(2 << 20).expect("grows");
        file.grow(1 << 20).expect("grows");
        assert_eq!(file.held(), 3 << 20);
        file.shrink_to(1 << 20).expect("shrinks");
        assert_eq!(find().held(), 1 << 20);
        let sparse = File::create(file.path()).expect("creates");
        sparse.set_len(8 << 20).expect("extends");
        assert_eq!(find().held(), 0);
    }
}
