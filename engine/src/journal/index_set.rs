// SPDX-License-Identifier: Apache-2.0
//! A compact set of small, mostly consecutive numbers, such as the indices of messages in a page.

use crate::journal::layout::{Reader, Sink};

/// A bit set of numbers below 2³², which stores only the 64-bit words between its lowest and highest member.
///
/// *Invariants*: `len` counts the bits; the last word has a bit.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct IndexSet {
    /// How many words of 64 bits come before the first one kept.
    before: u32,
    words: Vec<u64>,
    len: u32,
}

impl IndexSet {
    /// The number of members.
    pub fn len(&self) -> u32 {
        self.len
    }

    /// Whether the set is empty.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Whether the number is a member.
    pub fn contains(&self, index: u32) -> bool {
        self.word(index)
            .is_some_and(|at| self.words[at] & bit(index) != 0)
    }

    /// Adds a number. Returns whether it was new.
    pub fn insert(&mut self, index: u32) -> bool {
        let word = index / 64;
        if self.words.is_empty() {
            self.before = word;
        }
        if word < self.before {
            let more = (self.before - word) as usize;
            self.words.splice(0..0, std::iter::repeat_n(0, more));
            self.before = word;
        }
        let at = (word - self.before) as usize;
        if at >= self.words.len() {
            self.words.resize(at + 1, 0);
        }
        let new = self.words[at] & bit(index) == 0;
        self.words[at] |= bit(index);
        self.len += u32::from(new);
        new
    }

    /// Removes a number. Returns whether it was a member.
    pub fn remove(&mut self, index: u32) -> bool {
        let Some(at) = self.word(index).filter(|_| self.contains(index)) else {
            return false;
        };
        self.words[at] &= !bit(index);
        self.len -= 1;
        if self.words[at] == 0 {
            self.trim();
        }
        true
    }

    /// The largest number.
    pub fn last(&self) -> Option<u32> {
        let word = self.words.last()?;
        let at = self.before + u32::try_from(self.words.len() - 1).ok()?;
        Some(at * 64 + 63 - word.leading_zeros())
    }

    /// The numbers, ascending.
    pub fn iter(&self) -> impl Iterator<Item = u32> + '_ {
        let words = self.words.iter().zip(self.before..);
        words.flat_map(|(bits, word)| ones(*bits).map(move |bit| word * 64 + bit))
    }

    /// The numbers that are in both sets.
    #[must_use]
    pub fn intersection(&self, other: &Self) -> Self {
        let mut both = Self::default();
        for (bits, word) in self.words.iter().zip(self.before..) {
            let at = word.checked_sub(other.before).map(|at| at as usize);
            let shared = at.and_then(|at| other.words.get(at)).unwrap_or(&0) & bits;
            ones(shared).for_each(|bit| {
                both.insert(word * 64 + bit);
            });
        }
        both
    }

    /// Its heap memory in bytes.
    pub fn heap(&self) -> usize {
        self.words.capacity() * size_of::<u64>()
    }

    fn word(&self, index: u32) -> Option<usize> {
        let at = (index / 64).checked_sub(self.before)? as usize;
        (at < self.words.len()).then_some(at)
    }

    fn trim(&mut self) {
        while self.words.last() == Some(&0) {
            self.words.pop();
        }
        let empty = self.words.iter().take_while(|word| **word == 0).count();
        // Shifting costs as much as the remaining words, so it is amortised.
        if empty > 0 && (self.words.is_empty() || empty * 2 >= self.words.len()) {
            self.words.drain(..empty);
            self.before += u32::try_from(empty).expect("words of 32-bit numbers");
        }
        if self.words.is_empty() {
            self.before = 0;
        }
    }

    /// Appends the number of words before the first, and the words.
    pub(crate) fn encode(&self, out: &mut impl Sink) {
        debug_assert_eq!(
            self.words.iter().map(|it| it.count_ones()).sum::<u32>(),
            self.len,
            "`len` counts the bits"
        );
        out.u32(self.before);
        out.count(self.words.len());
        for word in &self.words {
            out.u64(*word);
        }
    }

    /// Reads what [`IndexSet::encode`] has written; `None` if it is malformed.
    pub(crate) fn decode(from: &mut Reader<'_>) -> Option<Self> {
        let before = from.u32()?;
        let n = from.count(8)?;
        let end = u64::from(before) + n as u64;
        if end > u64::from(u32::MAX / 64) + 1 {
            return None;
        }
        let mut set = Self {
            before,
            words: Vec::with_capacity(n),
            len: 0,
        };
        for _ in 0..n {
            let word = from.u64()?;
            set.len += word.count_ones();
            set.words.push(word);
        }
        Some(set)
    }
}

fn bit(index: u32) -> u64 {
    1 << (index % 64)
}

fn ones(mut bits: u64) -> impl Iterator<Item = u32> {
    std::iter::from_fn(move || {
        let next = (bits != 0).then(|| bits.trailing_zeros())?;
        bits &= bits - 1;
        Some(next)
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use hind_model::random::Random;

    use super::*;

    #[test]
    fn random_changes_match_a_btree_set_and_survive_encoding() {
        let mut random = Random::new(9);
        let (mut set, mut expected) = (IndexSet::default(), BTreeSet::new());
        for step in 0..20_000_u64 {
            let index = u32::try_from(random.number() % 700).expect("small");
            // Insertions dominate at first, removals later.
            if random.number() % 20_000 > step {
                assert_eq!(set.insert(index), expected.insert(index));
            } else {
                assert_eq!(set.remove(index), expected.remove(&index));
            }
            assert_eq!(set.len() as usize, expected.len());
            assert_eq!(set.contains(index), expected.contains(&index));
            if step % 500 == 0 {
                assert!(set.iter().eq(expected.iter().copied()));
                let mut out = bytes::BytesMut::new();
                set.encode(&mut out);
                let read = IndexSet::decode(&mut Reader(&out)).expect("written right");
                assert!(read.iter().eq(expected.iter().copied()));
            }
        }
    }

    #[test]
    fn an_intersection_has_the_numbers_of_both_sets() {
        let set = |numbers: &[u32]| {
            let mut set = IndexSet::default();
            numbers.iter().for_each(|n| {
                set.insert(*n);
            });
            set
        };
        let both = set(&[1, 64, 200, 5_000]).intersection(&set(&[64, 200, 201]));
        assert_eq!(both.iter().collect::<Vec<_>>(), [64, 200]);
        assert!(set(&[5]).intersection(&set(&[500])).is_empty());
    }

    #[test]
    fn a_set_beyond_32_bits_is_refused() {
        let mut out = bytes::BytesMut::new();
        out.u32(u32::MAX);
        out.count(1);
        out.u64(1);
        assert!(IndexSet::decode(&mut Reader(&out)).is_none());
    }
}
