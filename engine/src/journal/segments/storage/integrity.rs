// SPDX-License-Identifier: Apache-2.0
//! The journal's protection against lost and corrupted files: its manifest, its scrub, and the rewrite of a damaged segment.

use super::Storage;
use crate::journal::Position;
use crate::journal::request::Segment;
use crate::journal::segments::manifest::{Manifest, PeerSynced};
use crate::journal::segments::scrub::SegmentCheck;

impl Storage {
    /// The manifest of the journal as it is synced now.
    pub fn manifest(&self) -> Manifest {
        let peer_synced = self.peer_synced;
        let oldest = self.live.firsts().next();
        let (Some((oldest, _)), Some((newest, length))) = (oldest, self.live.newest(self.synced))
        else {
            return Manifest {
                peer_synced,
                ..Manifest::default()
            };
        };
        debug_assert!(oldest <= newest, "a manifest names no released segment");
        Manifest {
            oldest,
            newest,
            // The file of one oversized record ends with that record.
            newest_length: length.min(self.settings.file_size),
            synced: self.synced,
            peer_synced,
        }
    }

    /// Records how far the peer has reported its own journal synced.
    pub fn record_peer_synced(&mut self, peer_synced: PeerSynced) {
        self.peer_synced = self.peer_synced.max(peer_synced);
    }

    /// The highest position that the peer has reported.
    pub fn peer_synced(&self) -> PeerSynced {
        self.peer_synced
    }

    /// The verification of the first segment after `after` that holds stored records.
    pub fn check_after(&self, after: Segment) -> Option<SegmentCheck> {
        let (segment, first) = self.live.firsts().find(|(it, _)| *it > after)?;
        let last = self.last_in(segment).min(self.stored);
        (first <= self.stored).then(|| SegmentCheck::new(segment, first, last))
    }

    /// Whether the segment is still part of the journal.
    pub fn holds(&self, segment: Segment) -> bool {
        self.live.holds(segment)
    }

    /// Has compaction rewrite everything that is live up to and including this segment, whatever the journal's size. The
    /// records come from memory, so this repairs a damaged file. Only for the broker that writes the journal.
    pub fn rewrite_through(&mut self, segment: Segment) {
        assert!(self.follower.is_none(), "a replica does not compact");
        self.compaction.repair(segment);
        self.close_through(segment);
        // Segments are released when a batch is stored, and an idle broker writes none.
        self.note();
        self.sync = true;
    }

    /// Whether a segment that [`rewrite_through`](Self::rewrite_through) named is still part of the journal.
    pub fn is_rewriting(&self) -> bool {
        self.compaction.is_repairing(&self.live)
    }

    /// The manifest to write before the journal is [cut](crate::journal::request::Request::Cut) after `last`.
    pub fn manifest_for_cut(&self, last: Position) -> Manifest {
        let oldest = self.manifest().oldest;
        match self.segment_of(last) {
            Some(newest) => Manifest {
                oldest,
                newest,
                synced: last,
                ..Manifest::default()
            },
            None => Manifest::default(),
        }
    }
}
