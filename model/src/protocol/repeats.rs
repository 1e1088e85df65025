// SPDX-License-Identifier: Apache-2.0
//! Lets a worker convert a block of properties once, while messages repeat it.

/// About as many as the producers whose messages alternate on a worker.
const SLOTS: usize = 8;
/// The most bytes of a block that is remembered.
const BLOCK_MAX: usize = 1024;

/// The recent blocks, each with its conversion if it has been seen twice. A block that is seen once costs a copy and no allocation.
#[derive(Debug, Default)]
#[doc(hidden)]
pub struct Repeats<T> {
    slots: [(Vec<u8>, Option<T>); SLOTS],
    /// The slot that the next new block takes.
    next: usize,
}

impl<T> Repeats<T> {
    /// The place for the conversion of a block that was seen recently; `None` for a new block. The conversion must depend only
    /// on the block.
    #[inline]
    pub fn of(&mut self, block: &[u8]) -> Option<&mut Option<T>> {
        if block.is_empty() || block.len() > BLOCK_MAX {
            return None;
        }
        if let Some(at) = self.slots.iter().position(|(known, _)| known == block) {
            return Some(&mut self.slots[at].1);
        }
        let (known, converted) = &mut self.slots[self.next];
        block.clone_into(known);
        *converted = None;
        self.next = (self.next + 1) % SLOTS;
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_conversion_is_kept_for_its_own_block_until_enough_others_have_come() {
        let mut repeats = Repeats::default();
        assert_eq!(repeats.of(b"first"), None);
        *repeats.of(b"first").expect("it is repeated") = Some(1);
        for other in 1..SLOTS {
            assert_eq!(repeats.of(&other.to_be_bytes()), None);
            assert_eq!(repeats.of(b"first"), Some(&mut Some(1)));
        }
        assert_eq!(repeats.of(b"last"), None);
        assert_eq!(repeats.of(b"last"), Some(&mut None));
        assert_eq!(repeats.of(b"first"), None);
    }
}
