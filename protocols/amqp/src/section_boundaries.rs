// SPDX-License-Identifier: Apache-2.0
//! What stands between the data sections of a message whose bytes go to a file as one: kept so that it can go out again as it
//! came.

use std::collections::VecDeque;

use bytes::{BufMut, Bytes, BytesMut};

/// Collects them, in the layout of [`Original::in_parts`](hind_model::message::Original).
#[derive(Debug, Default)]
pub(crate) struct SectionBoundaries(BytesMut);

impl SectionBoundaries {
    /// So many bytes may they take: enough for a message of 1 GiB in sections of 16 KiB.
    const MAX: usize = 1 << 20;

    /// Behind a part of that length stands this. `false`: there are too many, or it is too long.
    pub fn push(&mut self, length: u64, between: &[u8]) -> bool {
        let Ok(size) = u8::try_from(between.len()) else {
            return false;
        };
        self.0.put_u64_le(length);
        self.0.put_u8(size);
        self.0.put_slice(between);
        self.0.len() <= Self::MAX
    }

    /// All of them.
    pub fn finish(self) -> Bytes {
        self.0.freeze()
    }

    /// The length of each part that has something behind it, and that.
    pub fn read(encoded: &[u8]) -> VecDeque<(u64, Bytes)> {
        let mut seams = VecDeque::new();
        let mut rest = encoded;
        while let Some((length, behind)) = rest.split_first_chunk()
            && let Some((size, behind)) = behind.split_first()
            && let Some((between, behind)) = behind.split_at_checked(usize::from(*size))
        {
            seams.push_back((u64::from_le_bytes(*length), Bytes::copy_from_slice(between)));
            rest = behind;
        }
        seams
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seams_come_back_as_they_went_in() {
        let mut seams = SectionBoundaries::default();
        assert!(seams.push(5, b"\0Su\xa0\x03"));
        assert!(seams.push(1 << 40, b""));
        assert!(!seams.push(1, &[0; 256]));
        let seams = SectionBoundaries::read(&seams.finish());
        let expected = [
            (5, Bytes::from_static(b"\0Su\xa0\x03")),
            (1 << 40, Bytes::new()),
        ];
        assert_eq!(seams, expected);
        assert_eq!(SectionBoundaries::read(&Bytes::from_static(b"broken")), []);
    }
}
