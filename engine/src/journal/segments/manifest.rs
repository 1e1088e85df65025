// SPDX-License-Identifier: Apache-2.0
//! `journal.manifest`: which journal files must exist, and how far the journal must reach. FORMAT.md, "journal.manifest".

use bytes::{Bytes, BytesMut};

use super::damage::Damage;
use crate::journal::layout::{Reader, Sink};
use crate::journal::request::Segment;
use crate::journal::{Level, Position};

const MAGIC: [u8; 8] = *b"HINDMNFT";
/// The size of the fixed part. It lies within one sector, so that rewriting it in place cannot tear it.
const SIZE: usize = 64;
/// Where the copy of `node.state` begins: in a sector of its own.
const STATE_AT: usize = 512;

/// The extent of the journal. The segments cannot show that the oldest or the newest of them is missing; this can.
///
/// *Invariants*: it is written after the segments that it names are synced, and before any of them is released or cut.
/// The default requires nothing.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Manifest {
    /// The oldest segment of the journal; 0 if there is none.
    pub oldest: Segment,
    /// The newest segment that holds a synced record; 0 if there is none.
    pub newest: Segment,
    /// The file of `newest` has at least this many bytes.
    pub newest_length: u64,
    /// Every record up to here was synced on this disk.
    pub synced: Position,
    /// What the peer has reported of its own disk.
    pub peer_synced: PeerSynced,
}

/// The other broker of the pair had synced its journal up to a position in an epoch. If it lacks that position later, it
/// has lost data.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct PeerSynced {
    /// The epoch in which it reported that.
    pub epoch: u64,
    /// The position.
    pub position: Position,
}

/// Why a manifest cannot be read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ManifestError {
    /// It does not verify. The journal is then read without it.
    Damaged,
    /// It verifies and has a level above [`Level::HIGHEST`].
    Newer(Level),
}

impl Manifest {
    /// The name of the file in the journal directory.
    pub const FILE_NAME: &str = "journal.manifest";

    /// The start of the file, for a store that has not risen above level 2.
    pub fn encode(&self) -> Bytes {
        self.encode_at(Level::INITIAL, None)
    }

    /// The whole file of such a store, with a copy of `node.state`.
    pub fn encode_with(&self, state: &[u8]) -> Bytes {
        self.encode_at(Level::INITIAL, Some(state))
    }

    /// The start of the file for a store of this level, or the whole file if there is a copy of `node.state`.
    #[doc(hidden)]
    pub fn encode_at(&self, level: Level, state: Option<&[u8]>) -> Bytes {
        let mut out = self.fixed_part(level);
        if let Some(state) = state {
            out.resize(STATE_AT, 0);
            out.block(state);
        }
        out.freeze()
    }

    fn fixed_part(&self, level: Level) -> BytesMut {
        let mut out = BytesMut::with_capacity(SIZE);
        out.put(&MAGIC);
        out.u32(level.0);
        out.u32(0);
        out.u64(self.oldest.0);
        out.u64(self.newest.0);
        out.u64(self.newest_length);
        out.u64(self.synced.0);
        out.u64(self.peer_synced.epoch);
        out.u64(self.peer_synced.position.0);
        let checksum = checksum(&out);
        out[12..16].copy_from_slice(&checksum.to_le_bytes());
        out
    }

    /// Reads the start of the file.
    ///
    /// # Errors
    /// See [`ManifestError`].
    pub fn decode(bytes: &[u8]) -> Result<Self, ManifestError> {
        match Self::verify(bytes).ok_or(ManifestError::Damaged)? {
            (level, _) if level > Level::HIGHEST => Err(ManifestError::Newer(level)),
            (_, fields) => Self::decode_fields(fields).ok_or(ManifestError::Damaged),
        }
    }

    /// The level that the file states; `None` if it is damaged.
    #[doc(hidden)]
    pub fn level(bytes: &[u8]) -> Option<Level> {
        Self::verify(bytes).map(|(level, _)| level)
    }

    /// The level and the fields of an intact file.
    fn verify(bytes: &[u8]) -> Option<(Level, Reader<'_>)> {
        let fixed = bytes.get(..SIZE)?;
        let mut from = Reader(fixed.strip_prefix(&MAGIC)?);
        let level = Level(from.u32()?);
        (from.u32()? == checksum(fixed)).then_some((level, from))
    }

    fn decode_fields(mut from: Reader<'_>) -> Option<Self> {
        Some(Self {
            oldest: Segment(from.u64()?),
            newest: Segment(from.u64()?),
            newest_length: from.u64()?,
            synced: Position(from.u64()?),
            peer_synced: PeerSynced {
                epoch: from.u64()?,
                position: Position(from.u64()?),
            },
        })
    }

    /// The copy of `node.state` in the file. It has a checksum of its own.
    pub fn state_copy(bytes: &[u8]) -> Option<&[u8]> {
        let mut from = Reader(bytes.get(STATE_AT..)?);
        let length = from.count(1)?;
        from.take(length)
    }

    /// Whether both name the same files.
    pub fn has_same_files(&self, other: &Self) -> bool {
        (self.oldest, self.newest) == (other.oldest, other.newest)
    }

    /// Checks the segments that exist.
    ///
    /// # Errors
    /// The oldest or the newest one is missing. Recovery notices any other by the gap that it leaves.
    pub fn check_files(&self, segments: &[Segment]) -> Result<(), Damage> {
        let mut required = [self.oldest, self.newest].into_iter();
        match required.find(|it| it.0 > 0 && !segments.contains(it)) {
            Some(segment) => Err(Damage::of_file(segment, "the file is missing".to_owned())),
            None => Ok(()),
        }
    }

    /// Checks the length of a segment's file.
    ///
    /// # Errors
    /// The newest file was truncated. Recovery notices that of any other.
    pub fn check_length(&self, segment: Segment, length: usize) -> Result<(), Damage> {
        if segment != self.newest || length as u64 >= self.newest_length {
            return Ok(());
        }
        let what = format!("it has {length} of its {} bytes", self.newest_length);
        Err(Damage::of_file(segment, what))
    }

    /// Checks the last position that recovery has read.
    ///
    /// # Errors
    /// The journal ends before a record that was synced.
    pub fn check_end(&self, last: Position) -> Result<(), Damage> {
        if last >= self.synced {
            return Ok(());
        }
        let (last, synced) = (last.0, self.synced.0);
        let what =
            format!("the journal ends at record {last}, but was synced up to record {synced}");
        Err(Damage::of_file(self.newest, what))
    }
}

fn checksum(fixed: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(&fixed[..12]), &fixed[16..])
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLE: Manifest = Manifest {
        oldest: Segment(3),
        newest: Segment(5),
        newest_length: 4096,
        synced: Position(70),
        peer_synced: PeerSynced {
            epoch: 2,
            position: Position(69),
        },
    };

    #[test]
    fn a_manifest_reads_back_and_every_flipped_bit_or_truncation_is_damage() {
        let bytes = SAMPLE.encode_with(b"state");
        assert_eq!(Manifest::decode(&bytes), Ok(SAMPLE));
        assert_eq!(Manifest::state_copy(&bytes), Some(&b"state"[..]));
        for bit in 0..SIZE * 8 {
            let mut flipped = bytes.to_vec();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(Manifest::decode(&flipped), Err(ManifestError::Damaged));
        }
        for length in 0..bytes.len() {
            assert_eq!(Manifest::decode(&bytes[..length]).is_ok(), length >= SIZE);
            assert_eq!(Manifest::state_copy(&bytes[..length]), None);
        }
    }

    #[test]
    fn an_intact_manifest_of_a_higher_level_is_not_damage() {
        let mut bytes = SAMPLE.encode().to_vec();
        let level = Level(Level::HIGHEST.0 + 1);
        bytes[8..12].copy_from_slice(&level.0.to_le_bytes());
        let checksum = checksum(&bytes);
        bytes[12..16].copy_from_slice(&checksum.to_le_bytes());
        assert_eq!(Manifest::decode(&bytes), Err(ManifestError::Newer(level)));
    }
}
