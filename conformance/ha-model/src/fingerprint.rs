// SPDX-License-Identifier: Apache-2.0
//! 64-bit fingerprints of states, and the set that a search keeps them in.
//!
//! A fingerprint also selects the states whose liveness is checked. States are therefore encoded field by field
//! and not with a derived `Hash`, whose output may differ between platforms and compiler versions.

use std::collections::HashSet;
use std::hash::{BuildHasherDefault, Hasher};

const ENCODING_BYTES_MAX: usize = 152;

/// The bytes of one state. Different states of a model must have different encodings of equal length.
#[derive(Debug)]
pub struct Encoding {
    bytes: [u8; ENCODING_BYTES_MAX],
    len: usize,
}

impl Encoding {
    pub fn new() -> Self {
        Self {
            bytes: [0; ENCODING_BYTES_MAX],
            len: 0,
        }
    }

    pub fn put<const N: usize>(&mut self, bytes: [u8; N]) {
        self.bytes[self.len..self.len + N].copy_from_slice(&bytes);
        self.len += N;
    }

    /// Hashes the bytes in words of eight, the last one padded with zeros.
    pub fn fingerprint(&self) -> u64 {
        let (words, _) = self.bytes[..self.len.next_multiple_of(8)].as_chunks::<8>();
        let mut hash = 0x9E37_79B9_7F4A_7C15;
        let mut key: u64 = 0xD1B5_4A32_D192_ED03;
        for word in words.iter().copied().map(u64::from_le_bytes) {
            hash = folded_product(word ^ hash, (0xA076_1D64_78BD_642F ^ key) | 1);
            key = key.rotate_left(23).wrapping_add(word);
            key = key.wrapping_mul(0xE703_7ED1_A0B4_28DB);
        }
        folded_product(hash ^ key, 0x8EBC_6AF0_9C88_C6E3) ^ key
    }
}

fn folded_product(a: u64, b: u64) -> u64 {
    let product = u128::from(a) * u128::from(b);
    product as u64 ^ (product >> 64) as u64
}

/// The fingerprints of the states visited so far.
pub type FingerprintSet = HashSet<u64, BuildHasherDefault<IdentityHasher>>;

/// Uses a fingerprint as its own hash.
#[derive(Debug, Default)]
pub struct IdentityHasher(u64);

impl Hasher for IdentityHasher {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, _: &[u8]) {
        unreachable!("the keys of a FingerprintSet are u64");
    }

    fn write_u64(&mut self, fingerprint: u64) {
        self.0 = fingerprint;
    }
}
