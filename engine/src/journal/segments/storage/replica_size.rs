// SPDX-License-Identifier: Apache-2.0
//! Bounds the journal of a replica that restarts. Each run begins a segment, and only the active broker can rewrite the
//! records that keep the older ones. FORMAT.md, "Epochs and replicas".

use super::Storage;
use crate::journal::Position;
use crate::journal::segments::compaction::is_oversized;

impl Storage {
    /// On a replica whose journal is too large: the position up to which the active broker must rewrite the live records, so
    /// that the oldest segment can be released.
    ///
    /// Only a segment of an earlier run counts. So the requests end even if the brokers disagree on what is live, as with
    /// different values of `id-cache-size`.
    #[doc(hidden)]
    pub fn compaction_needed(&self) -> Option<Position> {
        let oldest = self.live.oldest_in_use()?;
        let is_needed =
            oldest <= self.last_recovered && is_oversized(&self.live, self.settings.file_size);
        is_needed.then(|| self.last_in(oldest))
    }

    /// Has compaction rewrite the live records up to `last`, which a replica [needs](Self::compaction_needed).
    #[doc(hidden)]
    pub fn request_compaction(&mut self, last: Position) {
        // A position beyond the end would cover the rewritten records too, again and again.
        self.compaction.request(last.min(self.appended));
    }
}
