// SPDX-License-Identifier: Apache-2.0
//! Writes the live records of the oldest journal segment again. The journal chooses them; the state supplies their content.

use super::Engine;
use crate::journal::record::Key;
use crate::turn::Turn;

impl Engine {
    /// Rewrites one portion of the live records of the oldest segment.
    pub(super) fn compact(&mut self, turn: &mut Turn<'_>) {
        const BYTES_PER_TURN: u64 = 64 * 1024;
        for key in turn.storage.keys_to_compact(BYTES_PER_TURN) {
            if let Key::OpenPage(page) = key {
                self.pages.compact_page(&mut self.store, page, turn);
            } else if let Some(record) = self.store.state().record(&key) {
                turn.storage.append(&record, false, false);
            } else {
                turn.storage.live().dead(key);
            }
        }
    }
}
