// SPDX-License-Identifier: Apache-2.0
//! `journal.manifest`, and the reads of the scrub.

use bytes::Bytes;
use hind_engine::journal::request::{Completion, Segment};

use super::Disk;
use super::file::SECTOR;

impl Disk {
    pub(super) fn write_manifest(&mut self, bytes: &[u8]) {
        self.write_manifest_at(0, bytes);
    }

    /// The process dies over the write: any of its sectors may have reached the disk.
    pub(super) fn tear_manifest(&mut self, bytes: &[u8]) {
        for (number, sector) in bytes.chunks(SECTOR).enumerate() {
            if self.random.chance(50) {
                self.write_manifest_at(number * SECTOR, sector);
            }
        }
    }

    fn write_manifest_at(&mut self, offset: usize, bytes: &[u8]) {
        let file = self.manifest.get_or_insert_default();
        file.resize(file.len().max(offset + bytes.len()), 0);
        file[offset..offset + bytes.len()].copy_from_slice(bytes);
    }

    pub(super) fn read_part(&self, segment: Segment, offset: u64, length: u32) -> Completion {
        let part = self.files.get(&segment).map(|file| {
            let content = Bytes::from(file.read());
            let start = content
                .len()
                .min(usize::try_from(offset).expect("simulated files are small"));
            content.slice(start..content.len().min(start + length as usize))
        });
        Completion::Part(
            segment,
            part.ok_or_else(|| format!("simulated: {segment:?} has no file")),
        )
    }
}
