// SPDX-License-Identifier: Apache-2.0
//! The work that a selector may do on one message, counted in steps of a few nanoseconds. `XPATH` has a budget of its own.
//!
//! Steps are counted rather than timed, so that the result is the same on every machine and in every replay.

use std::cell::Cell;

/// The steps allowed for any message.
const BASE: u64 = 1_000_000;
/// The further steps allowed for each byte of the longest text that the selector has read.
const PER_BYTE: u64 = 16;
/// Bytes that are searched, validated or copied in one step.
const BYTES_PER_STEP: usize = 64;

/// The steps of one evaluation.
#[derive(Debug, Default)]
pub(super) struct Steps {
    spent: Cell<u64>,
    longest_text: Cell<usize>,
}

impl Steps {
    pub fn spent(&self) -> u64 {
        self.spent.get()
    }

    /// Whether the evaluation has been cut short, so that its result means nothing.
    pub fn is_exceeded(&self) -> bool {
        self.spent.get() > BASE + PER_BYTE * self.longest_text.get() as u64
    }

    /// Counts steps, and returns whether they may be taken.
    #[inline]
    pub fn take(&self, steps: usize) -> bool {
        self.spent.set(self.spent.get() + steps as u64);
        !self.is_exceeded()
    }

    /// As [`Steps::take`], for a pass over this many bytes.
    #[inline]
    pub fn take_bytes(&self, bytes: usize) -> bool {
        self.take(1 + bytes / BYTES_PER_STEP)
    }

    /// Counts the reading of a field's text, which also raises the limit.
    #[inline]
    pub fn read(&self, text: &str) {
        if !self.is_exceeded() {
            self.longest_text
                .set(self.longest_text.get().max(text.len()));
        }
        self.take_bytes(text.len());
    }
}
