// SPDX-License-Identifier: Apache-2.0
//! Recovery: reads `node.state` and replays the journal, or salvages a damaged one.

use std::collections::BTreeSet;

use bytes::Bytes;
use hind_engine::engine::Engine;
use hind_engine::journal::file::{File, is_history};
use hind_engine::journal::record::Record;
use hind_engine::journal::request::{
    Completion, LargeCompletion, LargeRequest, PageCompletion, PageRequest, Request, Segment,
};
use hind_engine::journal::{Content, Damage, Liveness, Replay, Salvage, Storage};
use hind_engine::notice::Notice;

use super::late_tail::LateTails;
use super::stage::Stage;
use crate::effect::Effects;
use crate::identity::{IDENTIFIED, Mark, NodeState};
use crate::integrity::{Checkpoint, Startup};
use crate::pair::Pair;
use crate::settings::{self, ClusteredSettings, Seed};

/// The invariant behind the disk's answers during recovery.
const RECOVERING: &str = "only the end of the node interrupts recovery";

/// Why the broker does not start.
pub(crate) type Refused = String;

/// The parts of a node that recovery builds from the disk's answers, in the stages from `ReadingState` to `Syncing`.
#[derive(Debug)]
pub(crate) struct Recovery<'a> {
    pub settings: &'a ClusteredSettings,
    pub seed: Seed,
    pub stage: &'a mut Stage,
    pub identity: &'a mut Option<NodeState>,
    pub storage: &'a mut Storage,
    pub engine: &'a mut Engine,
    pub startup: &'a mut Startup,
    pub checkpoint: &'a mut Checkpoint,
    pub late_tails: &'a mut LateTails,
    /// Set for a broker of a replicated pair.
    pub pair: Option<&'a mut Pair>,
}

impl Recovery<'_> {
    /// Takes this identity for the run, or a new one if the broker has none.
    pub fn set_identity(&mut self, state: Option<NodeState>, effects: &mut Effects) {
        let state = state.unwrap_or_else(|| settings::first_identity(self.settings, self.seed));
        let run = self.seed.run();
        log_node_id(self.identity.insert(NodeState { run, ..state }), effects);
    }

    pub fn state_read(&mut self, state: Option<Bytes>, effects: &mut Effects) {
        match *self.stage {
            Stage::ReadingState => {}
            Stage::Ended => return,
            _ => unreachable!("{RECOVERING}"),
        }
        self.startup.state_read(state);
        *self.stage = Stage::Listing;
        effects
            .disk
            .extend([Request::ReadManifest, Request::ListSegments]);
    }

    pub fn listed(&mut self, segments: Vec<Segment>, effects: &mut Effects) -> Result<(), Refused> {
        match *self.stage {
            Stage::Listing => {}
            Stage::Ended => return Ok(()),
            _ => unreachable!("{RECOVERING}"),
        }
        let (state, checkpoint) =
            self.startup
                .choose_state(&segments, self.pair.is_some(), effects)?;
        *self.checkpoint = checkpoint;
        self.set_identity(state, effects);
        if let Err(damage) = self.checkpoint.written().check_files(&segments) {
            return self.found_damage(&damage, effects);
        }
        let total = segments.len() as u64;
        let epochs = self.identity.iter().flat_map(NodeState::epochs);
        let replay = Box::new(Replay::new(segments).with_epochs(epochs));
        let first = replay.next_segment();
        *self.stage = Stage::Replaying {
            replay,
            total,
            read: 0,
        };
        match first {
            Some(first) => effects.disk.push(Request::ReadSegment(first)),
            None => return self.replayed(effects),
        }
        Ok(())
    }

    pub fn replay(
        &mut self,
        segment: Segment,
        content: Content,
        effects: &mut Effects,
    ) -> Result<(), Refused> {
        if matches!(*self.stage, Stage::Salvaging(_))
            && let Stage::Salvaging(salvage) = std::mem::take(self.stage)
        {
            return self.continue_salvage(salvage, Some((segment, &content)), effects);
        }
        let Stage::Replaying {
            replay,
            total,
            read,
        } = self.stage
        else {
            // The node has ended, or has stopped serving since it read the segment for its replica.
            return Ok(());
        };
        let engine = &mut *self.engine;
        let mut rebuilt = self
            .identity
            .as_mut()
            .filter(|_| self.startup.lacks_state());
        let length = self
            .checkpoint
            .written()
            .check_length(segment, content.len());
        let outcome = replay.segment(segment, content, &mut |live, position, record| {
            if let Some(state) = &mut rebuilt {
                Startup::note_epoch(
                    &mut state.history,
                    position,
                    &record,
                    engine.state().highest_id(),
                );
                state.epoch = state.history.last().map_or(0, |entry| entry.branch.epoch);
            }
            engine.replay(&record, live)
        });
        if let Err(damage) = outcome.and(length) {
            return self.found_damage(&damage, effects);
        }
        *read += 1;
        effects.notices.push(Notice::Recovering {
            read: *read,
            total: *total,
        });
        match replay.next_segment() {
            Some(next) => effects.disk.push(Request::ReadSegment(next)),
            None => return self.replayed(effects),
        }
        Ok(())
    }

    fn replayed(&mut self, effects: &mut Effects) -> Result<(), Refused> {
        let Stage::Replaying { replay, .. } = std::mem::take(self.stage) else {
            unreachable!("a replay ends in the stage `Replaying`");
        };
        let manifest = self.checkpoint.written();
        let recovered = replay.finish(self.storage);
        match recovered.and_then(|it| manifest.check_end(it.last).map(|()| it)) {
            Ok(recovered) => {
                effects.notices.push(Notice::Recovered {
                    messages: self.engine.state().logged_messages() as u64,
                    records: recovered.records,
                    torn: recovered.torn_bytes,
                });
                let identity = self.identity.as_ref().expect(IDENTIFIED);
                self.late_tails.copy(recovered.late, identity, effects);
                self.storage.record_peer_synced(manifest.peer_synced);
                if let Some(pair) = self.pair.as_mut().filter(|_| recovered.torn_bytes > 0) {
                    pair.know_torn_tail();
                }
                self.storage.raise_level(self.checkpoint.level());
                self.check_files(effects);
                Ok(())
            }
            Err(damage) => self.found_damage(&damage, effects),
        }
    }

    /// Recovery has found damage. A broker of a pair reads the journal again for whatever is intact; any other stops.
    fn found_damage(&mut self, damage: &Damage, effects: &mut Effects) -> Result<(), Refused> {
        self.startup
            .judge_damage(damage, self.pair.is_some(), effects)?;
        let sites = self.engine.site_settings();
        let anew = settings::new_engine(self.settings, self.seed);
        let mut damaged = std::mem::replace(self.engine, anew);
        self.engine.inherit_tracing(&mut damaged);
        self.engine.configure_sites(sites);
        *self.storage = Storage::new(self.settings.journal.clone());
        let salvage = Salvage::new(self.startup.segments().to_vec(), self.checkpoint.written());
        self.continue_salvage(Box::new(salvage), None, effects)
    }

    /// Takes the segment that was read, if any; reads the next one, or ends the salvage.
    fn continue_salvage(
        &mut self,
        mut salvage: Box<Salvage>,
        read: Option<(Segment, &[u8])>,
        effects: &mut Effects,
    ) -> Result<(), Refused> {
        let Self {
            engine, startup, ..
        } = self;
        let mut unused = Liveness::default();
        let mut apply = |position, record: Record| {
            startup.note_salvaged(position, &record);
            engine.replay(&record, &mut unused);
        };
        if let Some((segment, bytes)) = read
            && let Err(damage) = salvage.segment(segment, bytes, &mut apply)
        {
            return self.found_damage(&damage, effects);
        }
        if let Some(next) = salvage.next_segment() {
            effects.disk.push(Request::ReadSegment(next));
            *self.stage = Stage::Salvaging(salvage);
            return Ok(());
        }
        let salvaged = salvage.finish(&mut apply);
        let (last, lost_up_to) = (salvaged.last, salvaged.lost_up_to());
        self.engine.salvaged(self.startup.end_salvage(salvaged));
        self.storage
            .record_peer_synced(self.checkpoint.written().peer_synced);
        // Only in memory: if the operator restores the file, the broker starts as it was.
        self.identity.as_mut().expect(IDENTIFIED).mark = Mark::Out;
        let end = last.max(self.checkpoint.written().synced);
        let pair = self
            .pair
            .as_mut()
            .expect("only a broker of a pair salvages its journal");
        pair.hold_damaged(end, lost_up_to);
        self.sync_recovered(effects);
        Ok(())
    }

    /// The journal is intact. A broker without a peer also makes sure that its pages and large bodies exist, since
    /// only an operator can bring them back.
    fn check_files(&mut self, effects: &mut Effects) {
        let mut missing = BTreeSet::new();
        if self.pair.is_none() {
            self.engine.replayed(self.storage.live());
            missing = self.engine.state().files();
            // No queue depends on a history. The engine reports its missing files.
            missing.retain(|file| !matches!(file, File::Page(page) if is_history(*page)));
        }
        if missing.is_empty() {
            return self.sync_recovered(effects);
        }
        *self.stage = Stage::CheckingFiles { missing, lists: 0 };
        let lists = [
            Request::Page(PageRequest::List),
            Request::Large(LargeRequest::List),
        ];
        effects.disk.extend(lists);
    }

    /// The disk has listed the pages or the large bodies.
    pub fn files_listed(
        &mut self,
        completion: Completion,
        effects: &mut Effects,
    ) -> Result<(), Refused> {
        let Stage::CheckingFiles { missing, lists } = self.stage else {
            // The node has stopped serving, or has ended.
            return Ok(());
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
            return Ok(());
        }
        Startup::judge_missing(missing)?;
        self.sync_recovered(effects);
        Ok(())
    }

    fn sync_recovered(&mut self, effects: &mut Effects) {
        *self.stage = Stage::Syncing;
        effects.disk.push(Request::SyncAll);
    }
}

/// Logs the node id, if the broker has one.
pub(crate) fn log_node_id(identity: &NodeState, effects: &mut Effects) {
    if !identity.is_new() {
        let node_id = identity.node_id.to_string();
        effects.notices.push(Notice::Identified { node_id });
    }
}
