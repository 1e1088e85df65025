// SPDX-License-Identifier: Apache-2.0
//! The 24 bytes before every entry's payload. FORMAT.md, "Pages".

use hind_model::id::PageId;

use crate::journal::file::is_history;
use crate::journal::layout::Reader;

/// Bytes of an entry's head.
pub(super) const HEAD: usize = 24;
/// Entries begin at multiples of this.
pub(super) const ALIGNMENT: usize = 8;
/// Where the bytes under the entry's checksum begin.
pub(super) const CHECKED_FROM: usize = 8;
/// Bytes of the time at the start of a timed payload.
pub(super) const TIME: usize = 8;
/// No payload may be longer.
const PAYLOAD_MAX: usize = 1 << 30;

/// The decoded head of an entry.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Head {
    /// Over everything from [`CHECKED_FROM`] to the end of the entry, padding included.
    pub checksum: u32,
    pub payload: usize,
    pub index: u32,
    /// The payload begins with a time, as in the pages of histories.
    pub is_timed: bool,
}

/// The size of an entry with a payload of this length.
pub(super) fn size(payload: usize) -> usize {
    (HEAD + payload).next_multiple_of(ALIGNMENT)
}

/// The low bits of a page's number.
fn generation(page: PageId) -> [u8; 4] {
    let [a, b, c, d, ..] = page.0.to_le_bytes();
    [a, b, c, d]
}

impl Head {
    /// The head with the entry's checksum still zero.
    pub fn encode(page: PageId, index: u32, payload: usize, is_timed: bool) -> [u8; HEAD] {
        assert!(
            payload <= PAYLOAD_MAX,
            "an entry is far below 1 GiB: larger bodies are large messages"
        );
        let mut bytes = [0; HEAD];
        bytes[4..8].copy_from_slice(&generation(page));
        bytes[8..12].copy_from_slice(&(payload as u32).to_le_bytes());
        bytes[12..16].copy_from_slice(&index.to_le_bytes());
        let of_head = crc32c::crc32c(&bytes[4..16]);
        bytes[16..20].copy_from_slice(&of_head.to_le_bytes());
        bytes[20] = is_timed.into();
        bytes
    }

    /// The head at the start of `bytes`, if it verifies for this page. Its length can then be trusted even if the payload is
    /// damaged.
    pub fn verify(bytes: &[u8], page: PageId) -> Option<Self> {
        let is_timed = is_history(page);
        if bytes.get(4..8)? != generation(page)
            || bytes.get(20..HEAD)? != [is_timed.into(), 0, 0, 0]
        {
            return None;
        }
        let mut from = Reader(bytes);
        let checksum = from.u32()?;
        from.u32()?;
        let payload = from.u32()? as usize;
        let index = from.u32()?;
        let right = from.u32()? == crc32c::crc32c(&bytes[4..16]) && payload <= PAYLOAD_MAX;
        right.then_some(Self {
            checksum,
            payload,
            index,
            is_timed,
        })
    }

    /// Bytes of the whole entry.
    pub fn size(&self) -> usize {
        size(self.payload)
    }
}
