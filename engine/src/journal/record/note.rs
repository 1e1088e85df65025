// SPDX-License-Identifier: Apache-2.0
//! Notes: the storage layer's bookkeeping between records.

use crate::journal::Position;
use crate::journal::layout::{Reader, Sink};

/// The sync state of one disk at the time the note was written to it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Note {
    /// Everything up to this position was synced. An unreadable record below it is damaged, not torn by a crash.
    pub synced: Position,
    /// Segments have been or may be released because of records up to this position. A log that ends before it does not hold a
    /// complete state.
    pub whole_from: Position,
}

impl Note {
    pub(super) fn encode(&self, out: &mut impl Sink) {
        out.u64(self.synced.0);
        out.u64(self.whole_from.0);
    }

    pub(super) fn decode(synced: u64, rest: &mut Reader<'_>) -> Option<Self> {
        Some(Self {
            synced: Position(synced),
            whole_from: Position(rest.u64()?),
        })
    }
}
