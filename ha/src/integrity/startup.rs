// SPDX-License-Identifier: Apache-2.0
//! What a starting broker does about files that are damaged or missing.

use std::collections::BTreeSet;

use bytes::Bytes;
use hind_engine::journal::file::File;
use hind_engine::journal::record::Record;
use hind_engine::journal::request::Segment;
use hind_engine::journal::{Damage, Level, Manifest, ManifestError, Position, Salvaged};
use hind_engine::merge::Consumed;
use hind_model::id::QueueId;

use super::{Checkpoint, Integrity};
use crate::effect::Effects;
use crate::identity::{BrokerId, HistoryEntry, NodeState, StateError, stated_level};

const RECOVER: &str = "The broker does not start, and has changed nothing. Restore the file, or run `artemis data \
                       recover` to keep every intact message.";
const MOUNT: &str = "The broker does not start, and has changed nothing. Mount the volume, or restore the files. If they are \
                     lost, `artemis data give-up` or `artemis data recover` keeps every other message.";
const UPGRADE: &str =
    "The broker does not start, and has changed nothing. Run the version that wrote the data.";

/// What recovery has read beside the journal's records.
#[derive(Debug, Default)]
pub(crate) struct Startup {
    /// The content of `node.state`, until the segments are listed.
    state: Option<Bytes>,
    /// The content of `journal.manifest`, likewise.
    manifest: Option<Bytes>,
    /// The manifest's copy of `node.state`, as long as it is the only good one.
    sole_copy: Option<Bytes>,
    segments: Vec<Segment>,
    /// There was no `node.state`: the history is rebuilt from the journal.
    lacks_state: bool,
    /// The acknowledgements of a damaged journal, with their positions.
    consumed: Vec<(Position, Consumed)>,
    removed: BTreeSet<QueueId>,
    /// Set if the engine holds only the intact part of a damaged journal. Such a broker never serves.
    salvaged: Option<Salvaged>,
}

impl Startup {
    pub fn state_read(&mut self, state: Option<Bytes>) {
        self.state = state;
    }

    pub fn manifest_read(&mut self, manifest: Option<Bytes>) {
        self.manifest = manifest;
    }

    pub fn segments(&self) -> &[Segment] {
        &self.segments
    }

    /// Whether the history has to be rebuilt from the journal.
    pub fn lacks_state(&self) -> bool {
        self.lacks_state
    }

    /// Whether the engine holds only the intact part of a damaged journal.
    pub fn is_salvaged(&self) -> bool {
        self.salvaged.is_some()
    }

    /// The last position of a salvaged journal.
    pub fn salvaged_end(&self) -> Option<Position> {
        self.salvaged.as_ref().map(|it| it.last)
    }

    /// The acknowledgements after this position in a salvaged journal.
    pub fn consumed_after(&self, after: Position) -> impl Iterator<Item = Consumed> {
        let of_tail = self.consumed.iter().filter(move |(at, _)| *at > after);
        of_tail.map(|(_, consumed)| *consumed)
    }

    /// Notes an intact record of a damaged journal.
    pub fn note_salvaged(&mut self, position: Position, record: &Record) {
        self.consumed
            .extend(Consumed::of(record).map(|it| (position, it)));
        if let Record::QueueRemoved(id) = record {
            self.removed.insert(*id);
        }
    }

    /// The damaged journal has been read. Returns the queues that it removes.
    pub fn end_salvage(&mut self, salvaged: Salvaged) -> &BTreeSet<QueueId> {
        self.salvaged = Some(salvaged);
        &self.removed
    }

    /// Follows the history of a journal whose `node.state` is lost.
    pub fn note_epoch(
        history: &mut Vec<HistoryEntry>,
        first: Position,
        record: &Record,
        highest_id: u64,
    ) {
        if let Record::Branch(start) = record
            && history
                .last()
                .is_none_or(|last| last.branch != start.branch)
        {
            history.push(HistoryEntry {
                branch: start.branch,
                first,
                highest_id,
                in_sync: start.in_sync.iter().copied().map(BrokerId).collect(),
                forced: start.forced,
            });
        }
    }

    /// Chooses between `node.state` and its copy, and decides whether the manifest describes this journal.
    ///
    /// # Errors
    /// Why the broker does not start.
    pub fn choose_state(
        &mut self,
        segments: &[Segment],
        is_paired: bool,
        effects: &mut Effects,
    ) -> Result<(Option<NodeState>, Checkpoint), String> {
        self.segments = segments.to_vec();
        let file = self.manifest.take().unwrap_or_default();
        let state = self.state.take();
        let level = stated_level(&file, state.as_deref().unwrap_or_default());
        let state = state.map(|it| NodeState::decode(&it));
        let manifest = match Manifest::decode(&file) {
            Err(ManifestError::Newer(level)) => {
                let highest = Level::HIGHEST;
                return Err(format!(
                    "the data has format level {level}, and this version of Hind reads up to level {highest}. {UPGRADE}"
                ));
            }
            manifest => manifest.ok(),
        };
        let copy = Manifest::state_copy(&file).and_then(|it| NodeState::decode(it).ok());
        let mut restored = |why: &str, copy| {
            Integrity::StateRestored(why.to_owned()).log(effects);
            self.sole_copy = Manifest::state_copy(&file).map(|it| file.slice_ref(it));
            (Some(copy), manifest)
        };
        let (state, manifest) = match (state, copy) {
            (Some(Err(error @ StateError::Newer(_))), _) => {
                return Err(format!("{error}. {UPGRADE}"));
            }
            (Some(Err(error)), Some(copy)) => restored(&error.to_string(), copy),
            (Some(Err(error)), None) if !is_paired => {
                return Err(format!("{error}. {RECOVER}"));
            }
            (Some(Err(error)), None) => {
                Integrity::StateLost(error.to_string()).log(effects);
                (None, None)
            }
            (None, Some(copy)) => restored("node.state is missing", copy),
            (None, None) => (None, None),
            // The copy is written first: a crash between the two writes leaves this, too.
            (Some(Ok(state)), Some(copy)) if copy.epoch > state.epoch => {
                restored("node.state is older than the journal's manifest", copy)
            }
            (Some(Ok(state)), Some(copy)) if copy == state => (Some(state), manifest),
            // A broker of the first level has run since, and has not kept the manifest current.
            (Some(Ok(state)), _) => (Some(state), None),
        };
        if manifest.is_none() && !self.segments.is_empty() {
            Integrity::ManifestCreated(level).log(effects);
        }
        self.lacks_state = state.is_none();
        Ok((state, Checkpoint::new(manifest.unwrap_or_default(), level)))
    }

    /// What `node.state` must get before the manifest's copy is overwritten, which a crash can tear.
    pub fn take_sole_copy(&mut self) -> Option<Bytes> {
        self.sole_copy.take()
    }

    /// Recovery has found damage. A broker of a pair goes on to salvage whatever is intact.
    ///
    /// # Errors
    /// Why any other broker does not start.
    pub fn judge_damage(
        &self,
        damage: &Damage,
        is_paired: bool,
        effects: &mut Effects,
    ) -> Result<(), String> {
        if damage.is_newer {
            return Err(format!("{damage}. {UPGRADE}"));
        }
        let mut what = damage.to_string();
        let next = Segment(damage.segment.0 + 1);
        if damage.position > Position(0)
            && !self.segments.contains(&next)
            && self.segments.last() > Some(&next)
        {
            what = format!("{what}; the next file, {}, is missing", next.file_name());
        }
        if !is_paired {
            return Err(format!("{what}. {RECOVER}"));
        }
        Integrity::AwaitsRepair(what).log(effects);
        Ok(())
    }

    /// Judges the pages and large bodies that the journal refers to, and that the disk lacks.
    ///
    /// # Errors
    /// Why the broker does not start, if there is one.
    pub fn judge_missing(missing: &BTreeSet<File>) -> Result<(), String> {
        let Some(first) = missing.first() else {
            return Ok(());
        };
        let directory = match first {
            File::Page(_) => "paging",
            File::Body(_) => "large-messages",
        };
        let (name, count) = (first.name(), missing.len());
        Err(format!(
            "{name} is missing from the {directory} directory (missing files: {count}). {MOUNT}"
        ))
    }
}
