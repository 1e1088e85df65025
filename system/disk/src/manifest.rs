// SPDX-License-Identifier: Apache-2.0
//! The reads and writes that guard the journal: `journal.manifest`, and the reads of the scrub.

use std::fs::{File, OpenOptions};
use std::io::{self, Read as _};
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
        self.check_volume().during("write", &path)?;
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

    /// Reads from the device: the last run may have ended before its sync of the file, or because that failed.
    pub(super) fn read_manifest(&mut self) -> Result<Completion, Fault> {
        let path = self.path.join(Manifest::FILE_NAME);
        let mut file = match File::open(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Ok(Completion::Manifest(None));
            }
            file => file.during("read", &path)?,
        };
        page_cache::sync_and_release(&file).during("sync", &path)?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).during("read", &path)?;
        self.synced = Manifest::decode(&bytes).unwrap_or_default().synced;
        Ok(Completion::Manifest(Some(bytes.into())))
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
