// SPDX-License-Identifier: Apache-2.0
//! Decides when the journal is compacted. FORMAT.md, "Compaction".
//!
//! Compaction appends the live records of the oldest segment again, a portion per turn, so that the segment can be released.
//! It runs while one of these holds:
//!
//! - **Size.** The files take more than twice the live bytes plus two segments.
//! - **A full disk.** There is no space for that ratio: behind an old message, acknowledgements would use up the reserve,
//!   and dead records would keep producers blocked. One round then compacts the whole journal.
//! - **Repair.** The scrub has found a damaged segment, and it has not been released yet.
//! - **A replica's size.** Each run of a replica begins a segment, so its journal can be too large while this one is not.
//!
//! `journal-compact-min-files` = 0 turns it off, except during a repair. A replica never compacts: it receives the active
//! broker's rewritten records. [`Liveness`] selects the keys, and the engine supplies their records.

use super::liveness::Liveness;
use crate::journal::request::Segment;
use crate::journal::{JournalSettings, Position};

/// Bytes rewritten per turn in a round: many times what the acknowledgements of a turn append.
const ROUND_BYTES_PER_TURN: u64 = 1 << 20;

/// How little disk space is left for producers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Scarcity {
    /// Producers may send.
    #[default]
    Ample,
    /// Only sends that are already in flight are stored.
    Short,
    /// Only the reserve is left.
    Exhausted,
}

/// The compaction policy and its state.
#[derive(Debug, Default)]
pub(super) struct Compaction {
    scarcity: Scarcity,
    round: Option<Round>,
    /// Dead bytes that the last round left, such as the unused ends of segments. They do not start another.
    residue: u64,
    /// The newest damaged segment.
    damaged: Option<Segment>,
    /// A replica has asked for the live records up to this position to be rewritten.
    requested: Option<Position>,
}

/// The journal at the start of a round of compaction on a full disk.
#[derive(Clone, Copy, Debug)]
struct Round {
    /// The round ends when this is the oldest segment.
    newest: Segment,
    live_bytes: u64,
}

impl Compaction {
    /// How many bytes of records to rewrite in this turn; `None` if compaction is not due. `usual` is the portion per
    /// turn, and `unused` the free bytes of the `current` segment.
    pub fn budget(
        &mut self,
        settings: &JournalSettings,
        live: &Liveness,
        current: Segment,
        unused: u64,
        usual: u64,
    ) -> Option<u64> {
        let is_repairing = self.is_repairing(live);
        if settings.compact_min_files == 0 && !is_repairing {
            return None;
        }
        if self.advance_round(settings.file_size, live, current, unused) {
            return Some(usual.max(ROUND_BYTES_PER_TURN));
        }
        let is_due = is_repairing
            || is_oversized(live, settings.file_size)
            || self.requested_segment(live).is_some();
        is_due.then_some(usual)
    }

    pub fn scarcity(&self) -> Scarcity {
        self.scarcity
    }

    /// Sets how scarce disk space is. A round ends early when it is ample.
    pub fn set_scarcity(&mut self, scarcity: Scarcity) {
        self.scarcity = scarcity;
        if scarcity == Scarcity::Ample {
            self.round = None;
            self.residue = 0;
        }
    }

    /// Compacts until this segment is released, whatever the journal's size.
    pub fn repair(&mut self, segment: Segment) {
        self.damaged = self.damaged.max(Some(segment));
    }

    /// Whether a damaged segment is still part of the journal.
    pub fn is_repairing(&self, live: &Liveness) -> bool {
        self.damaged.is_some_and(|segment| live.holds(segment))
    }

    /// Compacts until the segments with the records up to `last` are released, whatever the journal's size.
    pub fn request(&mut self, last: Position) {
        self.requested = self.requested.max(Some(last));
    }

    /// The oldest segment, if a [`request`](Self::request) covers it. On a full disk a request waits, because it can need a
    /// new file.
    pub fn requested_segment(&self, live: &Liveness) -> Option<Segment> {
        let last = self
            .requested
            .filter(|_| self.scarcity == Scarcity::Ample)?;
        let (oldest, first) = live.firsts().next()?;
        (first <= last).then_some(oldest)
    }

    /// Starts or ends a round when that is due. Returns whether one is in progress.
    fn advance_round(
        &mut self,
        file_size: u64,
        live: &Liveness,
        current: Segment,
        unused: u64,
    ) -> bool {
        if self.scarcity == Scarcity::Ample {
            return false;
        }
        let oldest = live.firsts().next().map_or(current, |(segment, _)| segment);
        let footprint = live.footprint();
        let needed = footprint.live_bytes + unused;
        let dead = footprint.total_bytes.saturating_sub(needed);
        if let Some(round) = self.round.take_if(|round| oldest >= round.newest) {
            // Records that died during the round may have been rewritten first; the next round can free them.
            let died = round.live_bytes.saturating_sub(footprint.live_bytes);
            self.residue = dead.saturating_sub(died);
        }
        self.residue = self.residue.min(dead);
        // A round rewrites everything, so it must free a good part of the log unless the reserve is at stake.
        let worthwhile = match self.scarcity {
            Scarcity::Exhausted => file_size / 2,
            _ => file_size.max(footprint.total_bytes / 8),
        };
        if oldest < current && dead - self.residue > worthwhile {
            self.round.get_or_insert(Round {
                newest: current,
                live_bytes: footprint.live_bytes,
            });
        }
        self.round.is_some()
    }
}

/// Whether the files take more than twice the live bytes plus two segments of `file_size`.
pub(super) fn is_oversized(live: &Liveness, file_size: u64) -> bool {
    let footprint = live.footprint();
    footprint.segments > 1 && footprint.total_bytes > 2 * footprint.live_bytes + 2 * file_size
}
