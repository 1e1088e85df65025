// SPDX-License-Identifier: Apache-2.0
//! Pseudo-random numbers for the pure crates. The host supplies the seed, so that a run can be replayed.

use crate::uuid::Uuid;

/// A seeded pseudo-random generator (SplitMix64). For names and jitter, never for secrets.
#[derive(Clone, Debug)]
pub struct Random(u64);

impl Random {
    /// A generator that starts from `seed`.
    pub fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// The next number.
    pub fn number(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// A version 4 UUID as text.
    pub fn uuid(&mut self) -> String {
        let (high, low) = (self.number(), self.number());
        Uuid::from_random(u128::from(high) << 64 | u128::from(low)).to_string()
    }
}
