// SPDX-License-Identifier: Apache-2.0
//! What the seeded fuzz tests share: random numbers, the mutation of bytes, and the replay of a failed case.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use hind_model::protocol::Close;

/// Runs `case` with each seed below `count`, or only with the one in the environment variable `variable`.
/// A case that fails prints its seed. The test supplies `read`, because this crate is pure.
///
/// Returns whether all seeds ran, which is the condition for asserting totals.
pub fn for_each_seed<E>(
    variable: &'static str,
    read: fn(&'static str) -> Result<String, E>,
    count: u64,
    mut case: impl FnMut(u64),
) -> bool {
    if let Ok(seed) = read(variable) {
        case(
            seed.parse()
                .unwrap_or_else(|_| panic!("{variable}={seed} is not a number")),
        );
        return false;
    }
    for seed in 0..count {
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| case(seed))) {
            eprintln!("seed {seed}: replay with {variable}={seed}");
            resume_unwind(panic);
        }
    }
    true
}

/// Xorshift: the same numbers from the same seed, everywhere.
#[derive(Debug)]
pub struct Random(u64);

impl Random {
    /// The generator for one case.
    pub fn new(seed: u64) -> Self {
        Self(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1)
    }

    /// The next number.
    pub fn number(&mut self) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0
    }

    /// A number below `limit`.
    pub fn below(&mut self, limit: usize) -> usize {
        (self.number() >> 11) as usize % limit.max(1)
    }

    /// A random element.
    pub fn one<T: Copy>(&mut self, of: &[T]) -> T {
        of[self.below(of.len())]
    }
}

/// The random changes to the input of one protocol.
#[derive(Debug)]
pub struct Mutation {
    /// Byte sequences with a meaning in the protocol.
    pub insertions: &'static [&'static [u8]],
    /// One change removes fewer bytes than this from the middle.
    pub removed_below: usize,
    /// One change copies fewer bytes than this.
    pub copied_below: usize,
}

impl Mutation {
    /// Makes one change: truncates, inserts, overwrites, removes, copies, or flips a bit.
    pub fn apply(&self, bytes: &mut Vec<u8>, random: &mut Random) {
        let at = random.below(bytes.len() + 1);
        match random.below(6) {
            0 => bytes.truncate(at),
            1 => {
                let insertion = random.one(self.insertions);
                bytes.splice(at..at, insertion.iter().copied());
            }
            2 => {
                if let Some(byte) = bytes.get_mut(at) {
                    *byte = random.number() as u8;
                }
            }
            3 => {
                let end = (at + random.below(self.removed_below)).min(bytes.len());
                bytes.drain(at..end);
            }
            4 => {
                let end = (at + random.below(self.copied_below)).min(bytes.len());
                let copy = bytes[at..end].to_vec();
                let to = random.below(bytes.len() + 1);
                bytes.splice(to..to, copy);
            }
            _ => {
                if let Some(byte) = bytes.get_mut(at) {
                    *byte ^= 1 << random.below(8);
                }
            }
        }
    }
}

/// Counts how connections ended, to detect a fuzzer whose input is always refused.
#[derive(Default, Debug)]
pub struct Endings {
    /// Closed with an error.
    pub refused: u64,
    /// Closed at the client's request.
    pub left: u64,
    /// Not closed.
    pub open: u64,
}

impl Endings {
    /// Counts one connection.
    pub fn count(&mut self, close: Option<&Close>) {
        match close {
            Some(Close::Refused(_)) => self.refused += 1,
            Some(Close::Orderly) => self.left += 1,
            None => self.open += 1,
        }
    }
}
