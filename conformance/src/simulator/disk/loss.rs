// SPDX-License-Identifier: Apache-2.0
//! Faults in the data directory of a stopped broker: a file is damaged, deleted or replaced by an old one.

use hind_engine::journal::Manifest;
use hind_engine::journal::request::Segment;
use hind_ha::identity::NodeState;

use super::Disk;
use super::journal::{self, Record};
use crate::simulator::random::Random;

/// A kind of damage to a data directory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Loss {
    /// A bit of a segment is flipped.
    SegmentFlipped,
    /// A segment's file is truncated.
    SegmentTruncated,
    /// A segment's file is deleted.
    SegmentDeleted,
    /// `node.state` is deleted or truncated.
    StateLost,
    /// `node.state` is replaced by an older one.
    StateOld,
    /// `journal.manifest` is deleted or truncated.
    ManifestLost,
    /// A page or large body is deleted.
    FileDeleted,
    /// The data directory is empty.
    Wiped,
    /// The data directory is restored from an older copy.
    Restored,
}

impl Loss {
    /// The faults of one file.
    pub const OF_FILES: [Self; 7] = [
        Self::SegmentFlipped,
        Self::SegmentTruncated,
        Self::SegmentDeleted,
        Self::StateLost,
        Self::StateOld,
        Self::ManifestLost,
        Self::FileDeleted,
    ];

    /// The name of its counter.
    pub fn counter(self) -> &'static str {
        match self {
            Self::SegmentFlipped => "lost.segment_flipped",
            Self::SegmentTruncated => "lost.segment_truncated",
            Self::SegmentDeleted => "lost.segment_deleted",
            Self::StateLost => "lost.state",
            Self::StateOld => "lost.state_old",
            Self::ManifestLost => "lost.manifest",
            Self::FileDeleted => "lost.file_deleted",
            Self::Wiped => "lost.wiped",
            Self::Restored => "lost.restored",
        }
    }
}

impl Disk {
    /// Applies the fault; `old` is an earlier copy of this disk. Returns whether there was anything to apply it to.
    pub fn apply_loss(&mut self, loss: Loss, old: Option<&Self>, random: &mut Random) -> bool {
        // A copy from before the pair got a new node id is refused, and needs an operator.
        let old = old.filter(|old| match (old.node_state(), self.node_state()) {
            (Some(old), Some(now)) => old.node_id == now.node_id && old.epoch < now.epoch,
            _ => false,
        });
        let Some(manifest) = self.current_manifest() else {
            return false;
        };
        self.sync();
        self.directory_synced();
        let segments: Vec<Segment> = self.files.keys().copied().collect();
        let segment = random.pick(&segments);
        let file = self.files.get_mut(&segment).expect("just listed");
        let mut shorten = |length: usize| random.chance(50).then(|| random.index(length));
        match (loss, old) {
            (Loss::SegmentFlipped, _) => {
                // A flip in the last batch before a crash cannot be told from an unfinished write.
                let records = journal::records(segment, file.durable());
                // That batch can begin with a note, which repeats the position before it.
                let is_synced = |it: &&Record| it.position <= manifest.synced.0;
                let last =
                    (records.iter().filter(is_synced)).rfind(|it| it.kind != journal::SYNCED);
                let Some(last) = last else { return false };
                file.flip(random.index(last.bytes.end), random.below(8) as u8);
            }
            (Loss::SegmentTruncated, _) if !file.is_empty() => {
                file.cut(random.index(file.durable().len()))
            }
            (Loss::SegmentDeleted, _) => drop(self.files.remove(&segment)),
            (Loss::StateLost, _) => {
                self.state = self
                    .state
                    .take()
                    .and_then(|it| Some(it.slice(..shorten(it.len())?)))
            }
            (Loss::StateOld, Some(old)) => self.state.clone_from(&old.state),
            (Loss::ManifestLost, _) => {
                self.manifest = self
                    .manifest
                    .take()
                    .and_then(|it| Some(it[..shorten(it.len())?].to_vec()));
            }
            (Loss::FileDeleted, _) => return self.bulk.lose_file(random),
            (Loss::Wiped, _) => self.restore(&Self::new(self.segment_size, self.random.clone())),
            (Loss::Restored, Some(old)) => self.restore(old),
            _ => return false,
        }
        self.state_durable.clone_from(&self.state);
        true
    }

    /// Takes the files of a copy of a stopped broker's disk.
    pub fn restore(&mut self, copy: &Self) {
        let armed = std::mem::take(&mut self.armed);
        *self = Self {
            armed,
            random: self.random.clone(),
            planted: self.planted,
            ..copy.clone()
        };
    }

    pub fn node_state(&self) -> Option<NodeState> {
        NodeState::decode(self.state.as_ref()?).ok()
    }

    /// The manifest, unless the crash came just before or while it was written: a second fault then would not be single.
    fn current_manifest(&self) -> Option<Manifest> {
        let file = self.manifest.as_ref()?;
        let manifest = Manifest::decode(file).ok()?;
        let names_newest = self.files.keys().next_back() == Some(&manifest.newest);
        (names_newest && Manifest::state_copy(file) == self.state.as_deref()).then_some(manifest)
    }
}
