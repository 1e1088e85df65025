// SPDX-License-Identifier: Apache-2.0
//! What a starting broker does about files that are damaged or missing.

use std::collections::BTreeSet;

use bytes::Bytes;
use hind_engine::merge::Consumed;
use hind_engine::notice::Notice;
use hind_engine::storage::file::File;
use hind_engine::storage::record::Record;
use hind_engine::storage::request::{
    Completion, LargeCompletion, LargeRequest, PageCompletion, PageRequest, Request, Segment,
};
use hind_engine::storage::{
    Damage, Level, Liveness, Manifest, ManifestError, Position, Salvage, Salvaged, Storage,
};
use hind_model::id::{PageId, QueueId};
use hind_model::time::Now;

use super::{Checkpoint, Integrity};
use crate::activation::stage::Stage;
use crate::effect::Effects;
use crate::identity::{BrokerId, HistoryEntry, Mark, NodeState, StateError, stated_level};
use crate::node::{IDENTIFIED, Node};
use crate::replication::PAIRED;

const RECOVER: &str = "The broker does not start, and has changed nothing. Restore the file, or run `artemis data \
                       recover` to keep every intact message.";
const UPGRADE: &str =
    "The broker does not start, and has changed nothing. Run the version that wrote the data.";

/// What recovery has read beside the journal's records.
#[derive(Debug, Default)]
pub(crate) struct Startup {
    /// The content of `node.state`, until the segments are listed.
    pub state: Option<Bytes>,
    /// The content of `journal.manifest`, likewise.
    pub manifest: Option<Bytes>,
    pub segments: Vec<Segment>,
    /// There was no `node.state`: the history is rebuilt from the journal.
    pub lacks_state: bool,
    /// The acknowledgements of a damaged journal, with their positions.
    pub consumed: Vec<(Position, Consumed)>,
    removed: BTreeSet<QueueId>,
    /// Set if the engine holds only the intact part of a damaged journal. Such a broker never serves.
    pub salvaged: Option<Salvaged>,
}

impl Startup {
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
    pub(crate) fn choose_state(
        &mut self,
        checkpoint: &mut Checkpoint,
        is_paired: bool,
        effects: &mut Effects,
    ) -> Result<Option<NodeState>, String> {
        let file = self.manifest.take().unwrap_or_default();
        let state = self.state.take();
        checkpoint.level = stated_level(&file, state.as_deref().unwrap_or_default());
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
            Integrity::ManifestCreated(checkpoint.level).log(effects);
        }
        checkpoint.written = manifest.unwrap_or_default();
        Ok(state)
    }
}

impl Node {
    /// The broker does not start.
    pub(crate) fn refuse(&mut self, why: String, effects: &mut Effects) {
        effects.notices.push(Notice::Damaged(why));
        self.end(false, effects);
    }

    /// A page holds an intact entry of an unknown form. Pages are read only when their messages are due.
    pub(crate) fn refuse_page(&mut self, now: Now, page: PageId, effects: &mut Effects) {
        let name = File::Page(page).name();
        let why = format!(
            "{name} holds a message written by a newer version of Hind. The broker stops; run the version that wrote the data."
        );
        effects.notices.push(Notice::StorageFailed(why));
        self.fail_storage(now, effects);
    }

    /// Recovery has found damage. A broker of a pair reads the journal again for whatever is intact; any other stops.
    pub(crate) fn found_damage(&mut self, damage: &Damage, effects: &mut Effects) {
        if damage.is_newer {
            return self.refuse(format!("{damage}. {UPGRADE}"), effects);
        }
        let mut what = damage.to_string();
        let next = Segment(damage.segment.0 + 1);
        let segments = &self.startup.segments;
        if damage.position > Position(0)
            && !segments.contains(&next)
            && segments.last() > Some(&next)
        {
            what = format!("{what}; the next file, {}, is missing", next.file_name());
        }
        if self.replication.is_none() {
            return self.refuse(format!("{what}. {RECOVER}"), effects);
        }
        Integrity::AwaitsRepair(what).log(effects);
        self.engine = Self::new_engine(&self.settings, self.seed);
        self.storage = Storage::new(self.settings.journal.clone());
        let salvage = Salvage::new(self.startup.segments.clone(), self.checkpoint.written);
        self.continue_salvage(Box::new(salvage), None, effects);
    }

    /// Takes the segment that was read, if any; reads the next one, or ends the salvage.
    pub(crate) fn continue_salvage(
        &mut self,
        mut salvage: Box<Salvage>,
        read: Option<(Segment, &[u8])>,
        effects: &mut Effects,
    ) {
        let Self {
            engine, startup, ..
        } = self;
        let mut unused = Liveness::default();
        let mut apply = |position, record: Record| {
            startup
                .consumed
                .extend(Consumed::of(&record).map(|it| (position, it)));
            if let Record::QueueRemoved(id) = record {
                startup.removed.insert(id);
            }
            engine.replay(&record, &mut unused);
        };
        if let Some((segment, bytes)) = read
            && let Err(damage) = salvage.segment(segment, bytes, &mut apply)
        {
            return self.found_damage(&damage, effects);
        }
        if let Some(next) = salvage.next_segment() {
            effects.disk.push(Request::ReadSegment(next));
            self.activation = Stage::Salvaging(salvage);
            return;
        }
        let salvaged = salvage.finish(&mut apply);
        self.engine.salvaged(&self.startup.removed);
        self.storage
            .record_peer_synced(self.checkpoint.written.peer_synced);
        // Only in memory: if the operator restores the file, the broker starts as it was.
        self.identity.as_mut().expect(IDENTIFIED).mark = Mark::Out;
        let end = salvaged.last.max(self.checkpoint.written.synced);
        let pair = &mut self.replication.as_mut().expect(PAIRED).pair;
        pair.hold_damaged(end, salvaged.lost_up_to());
        self.startup.salvaged = Some(salvaged);
        self.sync_recovered(effects);
    }

    /// The journal is intact. A broker without a peer also makes sure that its pages and large bodies exist: serving
    /// without them would acknowledge their messages as lost, although their volume may only be unmounted.
    pub(crate) fn check_files(&mut self, effects: &mut Effects) {
        let mut missing = BTreeSet::new();
        if self.replication.is_none() {
            self.engine.replayed(self.storage.live());
            missing = self.engine.state().files();
        }
        if missing.is_empty() {
            return self.sync_recovered(effects);
        }
        self.activation = Stage::CheckingFiles { missing, lists: 0 };
        let lists = [
            Request::Page(PageRequest::List),
            Request::Large(LargeRequest::List),
        ];
        effects.disk.extend(lists);
    }

    /// The disk has listed the pages or the large bodies.
    pub(crate) fn files_listed(&mut self, completion: Completion, effects: &mut Effects) {
        let Stage::CheckingFiles { missing, lists } = &mut self.activation else {
            // The node has stopped serving, or has ended.
            return;
        };
        let found: Vec<File> = match completion {
            Completion::Page(PageCompletion::Pages(pages)) => {
                pages.into_iter().map(File::Page).collect()
            }
            Completion::Large(LargeCompletion::Files(bodies)) => {
                bodies.into_iter().map(File::Body).collect()
            }
            _ => unreachable!("a starting node only lists pages and large bodies"),
        };
        for file in &found {
            missing.remove(file);
        }
        *lists += 1;
        if *lists < 2 {
            return;
        }
        let Some(first) = missing.first() else {
            return self.sync_recovered(effects);
        };
        let directory = match first {
            File::Page(_) => "paging",
            File::Body(_) => "large-messages",
        };
        let (name, count) = (first.name(), missing.len());
        let why = format!(
            "{name} is missing from the {directory} directory (missing files: {count}). {RECOVER}"
        );
        self.refuse(why, effects);
    }

    fn sync_recovered(&mut self, effects: &mut Effects) {
        self.activation = Stage::Syncing;
        effects.disk.push(Request::SyncAll);
    }
}
