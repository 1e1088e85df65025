// SPDX-License-Identifier: Apache-2.0
//! The reads and writes that guard the journal: `journal.manifest`, and the reads of the scrub.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::num::NonZeroU64;
use std::os::unix::fs::FileExt;

use bytes::Bytes;
use hind_engine::journal::Manifest;
use hind_engine::journal::request::{Completion, Segment};

use crate::page_cache;

use super::{Disk, During, Fault, sync_file};

impl Disk {
    /// Writes in place: that needs no free space, and one sync instead of the two of a rename.
    pub(super) fn write_manifest(&self, bytes: &[u8]) -> Result<(), Fault> {
        let path = self.path.join(Manifest::FILE_NAME);
        let mut options = OpenOptions::new();
        let file = options.write(true).create(true).truncate(false).open(&path);
        let file = file.during("open", &path)?;
        let is_new = file.metadata().during("stat", &path)?.len() == 0;
        file.write_all_at(bytes, 0).during("write", &path)?;
        sync_file(&file, self.options.datasync).during("sync", &path)?;
        if is_new {
            self.sync_directory()?;
        }
        Ok(())
    }

    pub(super) fn read_manifest(&self) -> Result<Completion, Fault> {
        let path = self.path.join(Manifest::FILE_NAME);
        match fs::read(&path) {
            Ok(bytes) => Ok(Completion::Manifest(Some(bytes.into()))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Completion::Manifest(None)),
            Err(error) => Err(error).during("read", &path),
        }
    }

    /// Fails only for a lack of descriptors, which says nothing about the file.
    pub(super) fn read_part(
        &self,
        segment: Segment,
        offset: u64,
        length: u32,
    ) -> Result<Completion, Fault> {
        let path = self.segment_path(segment);
        let read = || -> io::Result<Bytes> {
            let file = File::open(&path)?;
            let length = file
                .metadata()?
                .len()
                .saturating_sub(offset)
                .min(length.into());
            // The page cache would hide damage on the device. The segment being written keeps its pages.
            if !self.open.contains_key(&segment) && length > 0 {
                page_cache::release(&file, offset, NonZeroU64::new(length))?;
            }
            let mut bytes = vec![0; length as usize];
            file.read_exact_at(&mut bytes, offset)?;
            Ok(bytes.into())
        };
        match read().during("read", &path) {
            Err(fault) if fault.lacks_descriptors() => Err(fault),
            part => Ok(Completion::Part(
                segment,
                part.map_err(|fault| fault.to_string()),
            )),
        }
    }
}
