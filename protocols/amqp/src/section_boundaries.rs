// SPDX-License-Identifier: Apache-2.0
//! The boundaries between the `data` sections of a large message. Their content is stored as one file, and the
//! boundaries restore the original encoding.

use std::collections::VecDeque;

use bytes::{BufMut, Bytes, BytesMut};

/// Collects boundaries in the layout of [`Original::in_parts`](hind_model::message::Original::in_parts).
#[derive(Debug, Default)]
pub(crate) struct SectionBoundaries(BytesMut);

impl SectionBoundaries {
    /// The limit in bytes: enough for a message of 1 GiB in sections of 16 KiB.
    const MAX: usize = 1 << 20;
    /// The content of shorter sections is copied together, because handling each would cost more.
    pub const JOINED_BELOW: usize = 4 << 10;

    /// Records the bytes `between` a section of `length` bytes and the next. `false`: they are too long, or the limit
    /// is reached.
    pub fn push(&mut self, length: u64, between: &[u8]) -> bool {
        let Ok(size) = u8::try_from(between.len()) else {
            return false;
        };
        self.0.put_u64_le(length);
        self.0.put_u8(size);
        self.0.put_slice(between);
        self.0.len() <= Self::MAX
    }

    /// The encoded boundaries.
    pub fn finish(self) -> Bytes {
        self.0.freeze()
    }

    /// Decodes boundaries: the length of each section but the last, and the bytes that follow it.
    pub fn read(encoded: &[u8]) -> VecDeque<(u64, Bytes)> {
        let shared = Bytes::copy_from_slice(encoded);
        let mut boundaries = VecDeque::with_capacity(Self::each(&shared).count());
        let each = Self::each(&shared);
        boundaries.extend(each.map(|(length, between)| (length, shared.slice_ref(between))));
        boundaries
    }

    fn each(mut rest: &[u8]) -> impl Iterator<Item = (u64, &[u8])> {
        std::iter::from_fn(move || {
            let (length, after) = rest.split_first_chunk()?;
            let (size, after) = after.split_first()?;
            let (between, after) = after.split_at_checked(usize::from(*size))?;
            rest = after;
            Some((u64::from_le_bytes(*length), between))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn section_boundaries_round_trip() {
        let mut boundaries = SectionBoundaries::default();
        assert!(boundaries.push(5, b"\0Su\xa0\x03"));
        assert!(boundaries.push(1 << 40, b""));
        assert!(!boundaries.push(1, &[0; 256]));
        let boundaries = SectionBoundaries::read(&boundaries.finish());
        let expected = [
            (5, Bytes::from_static(b"\0Su\xa0\x03")),
            (1 << 40, Bytes::new()),
        ];
        assert_eq!(boundaries, expected);
        assert_eq!(SectionBoundaries::read(&Bytes::from_static(b"broken")), []);
    }
}
