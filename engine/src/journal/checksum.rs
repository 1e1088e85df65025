// SPDX-License-Identifier: Apache-2.0
//! The checksum of a message's body, computed before the turn that stores it.
//!
//! A CRC is linear: that of a whole record follows from those of its start and its body with one multiplication.
//!
//! That spreads the work over all workers. For a small body, sharing it costs as much as copying it, so the turn does both.

use std::collections::VecDeque;

use bytes::Bytes;

use super::pieces::OWN_PIECE;

/// The polynomial of CRC-32C. As in a checksum, the highest bit is the coefficient of x⁰.
const POLYNOMIAL: u32 = 0x82f6_3b78;
const ONE: u32 = 1 << 31;

/// `SHIFTS[place][digit]` is x to the power of the number of bits in `digit` × 256^`place` bytes.
static SHIFTS: [[u32; 256]; 4] = {
    let mut shifts = [[ONE; 256]; 4];
    let (mut place, mut step) = (0, ONE >> 8);
    while place < shifts.len() {
        let mut digit = 1;
        while digit < 256 {
            shifts[place][digit] = multiply(shifts[place][digit - 1], step);
            digit += 1;
        }
        step = multiply(shifts[place][255], step);
        place += 1;
    }
    shifts
};

/// A body with what the journal needs to include it in a record's checksum without reading it.
#[derive(Clone, Debug)]
pub struct BodyChecksum {
    /// Held so that its address identifies its content.
    body: Bytes,
    checksum: u32,
    /// The factor that moves a checksum past the body.
    shift: u32,
}

impl BodyChecksum {
    /// `None` if the body is so small that the journal copies it and computes its checksum in the same pass.
    #[inline]
    pub fn of_large(body: &Bytes) -> Option<Self> {
        (body.len() >= OWN_PIECE).then(|| Self::of(body))?
    }

    fn of(body: &Bytes) -> Option<Self> {
        let digits = u32::try_from(body.len()).ok()?.to_le_bytes();
        let factors = SHIFTS.iter().zip(digits).filter(|(_, digit)| *digit > 0);
        let factors = factors.map(|(shifts, digit)| shifts[usize::from(digit)]);
        Some(Self {
            body: body.clone(),
            checksum: crc32c::crc32c(body),
            shift: factors.reduce(multiply).unwrap_or(ONE),
        })
    }
}

/// The checksums that the host has supplied for this turn, in the order of their sends.
#[derive(Debug, Default)]
pub(super) struct BodyChecksums(VecDeque<BodyChecksum>);

impl BodyChecksums {
    pub fn add(&mut self, checksums: Vec<BodyChecksum>) {
        self.0.extend(checksums);
    }

    pub fn clear(&mut self) {
        self.0.clear();
    }

    /// Continues `checksum` over `body`, which is read only if it was not supplied.
    pub fn append(&mut self, checksum: u32, body: &Bytes) -> u32 {
        let is_same = |it: &BodyChecksum| std::ptr::eq(&*it.body, &**body);
        let Some(at) = self.0.iter().position(is_same) else {
            return crc32c::crc32c_append(checksum, body);
        };
        self.0.drain(..at);
        multiply(checksum, self.0[0].shift) ^ self.0[0].checksum
    }
}

/// The product of two polynomials, modulo [`POLYNOMIAL`].
const fn multiply(mut left: u32, mut right: u32) -> u32 {
    let mut product = 0;
    while left != 0 {
        product ^= right * (left >> 31);
        right = (right >> 1) ^ (POLYNOMIAL * (right & 1));
        left <<= 1;
    }
    product
}

#[cfg(test)]
mod tests {
    use hind_model::random::Random;

    use super::*;

    #[test]
    fn a_supplied_checksum_gives_the_same_result_as_reading_the_body() {
        let mut random = Random::new(1);
        let bytes = Bytes::from_iter((0..(1 << 24) + 300).map(|n: u32| (n % 251) as u8));
        let awkward = [0, 1, 255, 256, 257, 4096, 65_535, 65_536, bytes.len()];
        let any = Vec::from_iter((0..200).map(|_| random.number() as usize % 200_000));
        for length in awkward.into_iter().chain(any) {
            let (body, start) = (bytes.slice(..length), random.number() as u32);
            let mut supplied = BodyChecksums::default();
            supplied.add(Vec::from_iter(BodyChecksum::of(&body)));
            let expected = crc32c::crc32c_append(start, &body);
            assert_eq!(supplied.append(start, &body), expected, "{length} bytes");
        }
    }

    #[test]
    fn only_the_same_bytes_use_a_supplied_checksum() {
        let body = Bytes::from(vec![7; 100]);
        let mut planted = BodyChecksum::of(&body).expect("short");
        planted.checksum = 42;
        let mut supplied = BodyChecksums::default();
        supplied.add(vec![planted]);
        for other in [body.slice(..99), body.slice(1..), Bytes::from(vec![7; 100])] {
            assert_eq!(supplied.append(0, &other), crc32c::crc32c(&other));
        }
        // The copy that a divert makes shares the body.
        assert_eq!([0; 2].map(|it| supplied.append(it, &body)), [42; 2]);
    }
}
