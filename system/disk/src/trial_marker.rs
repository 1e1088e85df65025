// SPDX-License-Identifier: Apache-2.0
//! `trial.state`: marks the data of `hind restore --trial`. FORMAT.md, "trial.state".

use std::fs;
use std::io;
use std::path::Path;

use hind_engine::journal::layout::{Reader, Sink};

/// The file's name in the journal directory.
pub const NAME: &str = "trial.state";
const MAGIC: [u8; 8] = *b"HINDTRAL";
const VERSION: u32 = 1;

/// The record that makes a broker run its data in isolation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TrialMarker {
    /// The name of the broker that the archive came from.
    pub original: String,
}

impl TrialMarker {
    /// `None` also if the file cannot be read. A broker that is not isolated refuses a journal that [has it](is_in).
    ///
    /// # Errors
    /// The file is damaged, or has a later format.
    pub fn read(journal: &Path) -> io::Result<Option<Self>> {
        let invalid = || {
            io::Error::new(
                io::ErrorKind::InvalidData,
                "the mark of this trial is damaged, or has a later format. Restore the trial into a new instance",
            )
        };
        let bytes = fs::read(journal.join(NAME)).ok();
        bytes
            .map(|it| Self::decode(&it).ok_or_else(invalid))
            .transpose()
    }

    pub fn encode(&self) -> Vec<u8> {
        let mut out = MAGIC.to_vec();
        out.u32(VERSION);
        out.text(&self.original);
        let checksum = crc32c::crc32c(&out);
        out.u32(checksum);
        out
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (content, checksum) = bytes.split_last_chunk()?;
        let mut from = Reader(content.strip_prefix(&MAGIC)?);
        let is_valid =
            u32::from_le_bytes(*checksum) == crc32c::crc32c(content) && from.u32()? == VERSION;
        let original = from.text().filter(|_| is_valid)?.to_owned();
        from.end().map(|()| Self { original })
    }
}

/// Whether a journal directory has the file, intact or not.
pub fn is_in(journal: &Path) -> bool {
    journal.join(NAME).exists()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_golden_mark_reads_back_and_no_damaged_one_does() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../conformance/golden/level-6");
        let marker = TrialMarker::read(&folder).expect("intact");
        let marker = marker.expect("present");
        assert_eq!(marker.original, "orders");
        let bytes = marker.encode();
        assert_eq!(bytes, fs::read(folder.join(NAME)).expect("readable"));
        for at in 0..bytes.len() {
            let mut flipped = bytes.clone();
            flipped[at] ^= 1;
            assert_eq!(TrialMarker::decode(&flipped), None);
            assert_eq!(TrialMarker::decode(&bytes[..at]), None);
        }
    }
}
