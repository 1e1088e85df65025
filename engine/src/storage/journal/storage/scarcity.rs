// SPDX-License-Identifier: Apache-2.0
//! Compaction on a full disk. FORMAT.md, "Cleaning".
//!
//! The log may normally grow to twice its live records. A full disk has no space for that, so behind an old message
//! acknowledgements would use up the reserve, and producers would stay blocked by dead records.

use super::super::super::request::{LargeRequest, PageRequest, Request, Segment};
use super::Storage;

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

/// Decides when the whole log is compacted once, whatever its ratio of live to dead bytes.
#[derive(Debug, Default)]
pub(super) struct Reclaim {
    scarcity: Scarcity,
    round: Option<Round>,
    /// Dead bytes that the last round left, such as the unused ends of segments. They do not start another.
    residue: u64,
}

/// The log when a round began.
#[derive(Clone, Copy, Debug)]
struct Round {
    /// The round ends when this is the oldest segment.
    newest: Segment,
    live_bytes: u64,
}

impl Reclaim {
    /// Bytes rewritten per turn in a round: many times what the acknowledgements of a turn append.
    pub const BYTES_PER_TURN: u64 = 1 << 20;
}

impl Storage {
    /// Sets how scarce disk space is. A round of compaction ends early when it is ample.
    pub fn set_scarcity(&mut self, scarcity: Scarcity) {
        self.reclaim.scarcity = scarcity;
        if scarcity == Scarcity::Ample {
            self.reclaim = Reclaim::default();
        }
    }

    /// Bytes of records, pages and large bodies that this run has given to the disk or collected for it.
    pub fn issued(&self) -> u64 {
        self.issued + self.collector.bytes
    }

    /// Whether a round is under way; begins or ends one when that is due.
    pub(super) fn is_reclaiming(&mut self) -> bool {
        let scarce = self.reclaim.scarcity > Scarcity::Ample;
        let Some(current) = self.current.filter(|_| scarce) else {
            return false;
        };
        let oldest = self.live.firsts().next();
        let oldest = oldest.map_or(current.segment, |(segment, _)| segment);
        let footprint = self.live.footprint();
        let unused = current.file_size - current.offset;
        let dead = footprint
            .total_bytes
            .saturating_sub(footprint.live_bytes + unused);
        let reclaim = &mut self.reclaim;
        if let Some(round) = reclaim.round.take_if(|round| oldest >= round.newest) {
            // Records that died during the round may have been rewritten first; the next round can free them.
            let died = round.live_bytes.saturating_sub(footprint.live_bytes);
            reclaim.residue = dead.saturating_sub(died);
        }
        reclaim.residue = reclaim.residue.min(dead);
        // A round rewrites everything, so it must free a good part of the log unless the reserve is at stake.
        let worthwhile = match reclaim.scarcity {
            Scarcity::Exhausted => self.settings.file_size / 2,
            _ => self.settings.file_size.max(footprint.total_bytes / 8),
        };
        if oldest < current.segment && dead - reclaim.residue > worthwhile {
            reclaim.round.get_or_insert(Round {
                newest: current.segment,
                live_bytes: footprint.live_bytes,
            });
        }
        reclaim.round.is_some()
    }
}

/// Bytes that a request appends to a page or a large body.
pub(super) fn appended_by(request: &Request) -> u64 {
    match request {
        Request::Page(PageRequest::Append { pieces, .. }) => {
            pieces.iter().map(|piece| piece.len() as u64).sum()
        }
        Request::Large(LargeRequest::Append { bytes, .. }) => bytes.len() as u64,
        _ => 0,
    }
}
