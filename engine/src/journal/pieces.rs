// SPDX-License-Identifier: Apache-2.0
//! Bytes for the disk, collected in one growing buffer and cut only where a large body goes between them.

use std::collections::VecDeque;
use std::mem;

use bytes::{Bytes, BytesMut};

/// Bodies of at least this many bytes become a piece of their own; smaller ones are copied.
pub(super) const OWN_PIECE: usize = 4 * 1024;

/// A sequence of byte pieces. The buffer grows by steps of `STEP` bytes, and up to `KEPT` full buffers are reused once no piece
/// refers to them. Under load, fresh memory costs more than filling it: a page fault per 4 KiB.
#[derive(Debug, Default)]
pub(super) struct Pieces<const STEP: usize, const KEPT: usize> {
    pub buffer: BytesMut,
    pieces: Vec<Bytes>,
    /// Full buffers, the oldest first.
    full: VecDeque<BytesMut>,
    /// `buffer` has been allocated and is worth keeping.
    has_begun: bool,
}

impl<const STEP: usize, const KEPT: usize> Pieces<STEP, KEPT> {
    /// Reserves `n` contiguous bytes. Existing bytes become a piece rather than being moved.
    pub fn reserve(&mut self, n: usize) {
        if self.buffer.capacity() - self.buffer.len() < n {
            self.cut();
            self.renew(n.max(STEP));
        }
    }

    /// Replaces the full buffer with an empty one of at least `n` bytes.
    fn renew(&mut self, n: usize) {
        if self.buffer.try_reclaim(n) {
            return;
        }
        let oldest = self.full.pop_front_if(|oldest| oldest.try_reclaim(n));
        let fresh = oldest.unwrap_or_else(|| BytesMut::with_capacity(n));
        let full = mem::replace(&mut self.buffer, fresh);
        if mem::replace(&mut self.has_begun, true) && self.full.len() < KEPT {
            self.full.push_back(full);
        }
    }

    /// Adds a body as a piece of its own, without a copy.
    pub fn share(&mut self, body: &Bytes) {
        self.cut();
        self.pieces.push(body.clone());
    }

    /// Takes all pieces.
    pub fn take(&mut self) -> Vec<Bytes> {
        self.cut();
        mem::take(&mut self.pieces)
    }

    fn cut(&mut self) {
        if !self.buffer.is_empty() {
            self.pieces.push(self.buffer.split().freeze());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_buffer_is_reused_once_its_pieces_are_dropped() {
        let mut pieces = Pieces::<64, 2>::default();
        let mut write = || {
            pieces.reserve(64);
            pieces.buffer.extend_from_slice(&[1; 64]);
            pieces.take().remove(0)
        };
        let (first, second) = (write(), write());
        let (at_first, at_second) = (first.as_ptr(), second.as_ptr());
        assert_ne!(at_first, at_second, "the first one is still read");
        drop(first);
        let third = write();
        assert_eq!(third.as_ptr(), at_first);
        drop(second);
        assert_eq!(write().as_ptr(), at_second);
    }
}
