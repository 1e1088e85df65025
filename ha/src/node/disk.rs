// SPDX-License-Identifier: Apache-2.0
//! A node's traffic with its disk: who gets each answer, the writes of `node.state`, and the checks of its files.

use bytes::Bytes;
use hind_engine::journal::file::File;
use hind_engine::journal::request::{Batch, Completion, Request, Segment};
use hind_engine::journal::{Content, Damage, Manifest};
use hind_model::id::PageId;
use hind_model::time::{Instant, Now};

use super::{Node, PAIRED, Writer};
use crate::activation::stage::Stage;
use crate::effect::Effects;
use crate::event::Integrity;
use crate::identity::IDENTIFIED;
use crate::integrity::RoundContext;
use crate::pair::{Pair, Role};
use crate::rejoin::{Copied, TailCut};
use crate::replication::Replication;

impl Node {
    /// Passes an answer of the disk to whatever has asked for it.
    pub(super) fn disk(&mut self, now: Now, completion: Completion, effects: &mut Effects) {
        let of_file = matches!(completion, Completion::Page(_) | Completion::Large(_));
        let completion = match of_file {
            true => self.route_file_answer(now, completion, effects),
            false => Some(completion),
        };
        let Some(completion) = completion else { return };
        match completion {
            Completion::Stored(position) => {
                let asked = self.storage.on_stored(position);
                // A segment that the manifest still names must stay, or the next start would miss it.
                if self.is_running() {
                    self.checkpoint.note_files(&self.storage, effects);
                    self.ask_disk(asked, effects);
                }
            }
            Completion::State(state) => self.recovery().state_read(state, effects),
            Completion::Manifest(manifest) => self.startup.manifest_read(manifest),
            Completion::Part(_, part) => self.segment_scrubbed(now, &part, effects),
            Completion::Segments(segments) => {
                self.recover(effects, |it, effects| it.listed(segments, effects))
            }
            Completion::Segment(segment, content) if self.activation.serves() => {
                self.feed_segment(now, segment, &content, effects);
            }
            Completion::Segment(_, content) if let Stage::Rejoining(cut) = &mut self.activation => {
                cut.segment_read(&content, effects);
            }
            Completion::SetAside(directory) => self.tail_copied(directory, effects),
            Completion::CopiedAside(copy) => {
                let identity = self.identity.as_mut().expect(IDENTIFIED);
                self.late_tails.copied(copy, identity, effects);
            }
            // Otherwise the node has stopped meanwhile, or has cleared an empty journal.
            Completion::Cut => {
                if tail_cut(&mut self.activation).is_some() {
                    self.restart(effects);
                }
            }
            Completion::Dropped => {}
            Completion::Segment(segment, content) => {
                self.recover(effects, |it, effects| it.replay(segment, content, effects))
            }
            Completion::Synced => self.recovered_is_synced(now, effects),
            Completion::StateWritten => {
                let writer = self.writers.pop_front();
                match writer.expect("each `StateWritten` answers a `WriteState`") {
                    Writer::Claim => self.claimed(now, effects),
                    Writer::Pair => self.pair_written(now, effects),
                    Writer::Tail => {
                        if let Some(cut) = tail_cut(&mut self.activation) {
                            cut.listed(effects);
                        }
                    }
                    Writer::Mark => self.end(true, effects),
                    Writer::Level | Writer::Repair => {}
                }
            }
            Completion::Page(_) | Completion::Large(_) => {
                self.file_answered(now, completion, effects)
            }
            Completion::Probed(probed) => {
                (self.unavailable).probed(now.monotonic, probed, &mut self.engine, effects)
            }
            Completion::Failed(why) => self.fail_storage(now, why, effects),
        }
    }

    /// The disk has answered about a page or a large body.
    fn file_answered(&mut self, now: Now, completion: Completion, effects: &mut Effects) {
        if !self.activation.serves() {
            // Once another broker serves, not even the last answers are for the engine: it has missed some.
            return self.recover(effects, |it, effects| it.files_listed(completion, effects));
        }
        (self.unavailable).observe_for_engine(&completion, &mut self.engine, effects);
        let turn = &mut effects.turn(now, &mut self.storage);
        match completion {
            Completion::Page(completion) => self.engine.page_completed(completion, turn),
            Completion::Large(completion) => self.engine.large_completed(completion, turn),
            _ => unreachable!("only pages and large bodies are the engine's files"),
        }
        if let Some(page) = self.engine.unknown_format() {
            self.refuse_page(now, page, effects);
        }
    }

    /// Writes `node.state`, with the current manifest.
    pub(super) fn write_state(&mut self, writer: Writer, effects: &mut Effects) {
        let manifest = match (self.startup.is_salvaged(), &self.activation) {
            // A damaged journal must still be found damaged at the next start.
            (true, _) | (false, Stage::Rejoining(_)) => self.checkpoint.written(),
            (false, _) => self.storage.manifest(),
        };
        self.write_state_with(manifest, writer, effects);
    }

    /// Writes `node.state`, after this manifest with a copy of the state.
    fn write_state_with(&mut self, manifest: Manifest, writer: Writer, effects: &mut Effects) {
        let identity = self.identity.as_ref().expect(IDENTIFIED);
        let state = identity.encode_at(self.checkpoint.level());
        if let Some(copy) = self.startup.take_sole_copy() {
            self.writers.push_back(Writer::Repair);
            effects.disk.push(Request::WriteState(copy));
        }
        self.checkpoint.write(manifest, Some(&state), effects);
        self.writers.push_back(writer);
        effects.disk.push(Request::WriteState(state));
    }

    /// A page holds an intact entry of an unknown form. Pages are read only when their messages are due.
    fn refuse_page(&mut self, now: Now, page: PageId, effects: &mut Effects) {
        let name = File::Page(page).name();
        let why = format!(
            "{name} holds a message written by a newer version of Hind. The broker stops; run the version that wrote the data."
        );
        self.fail_storage(now, why, effects);
    }

    /// Routes a completion about a page or large body. Returns it if it is the engine's.
    fn route_file_answer(
        &mut self,
        now: Now,
        completion: Completion,
        effects: &mut Effects,
    ) -> Option<Completion> {
        let completion =
            (self.unavailable).observe(now.monotonic, completion, &mut self.engine, effects);
        let Some(replication) = &mut self.replication else {
            return Some(completion);
        };
        let (state, scrub) = (self.engine.state(), &mut self.scrub);
        let completion =
            replication.route_read(now.monotonic, completion, state, scrub, effects)?;
        match replication.on_body_written(completion) {
            None => self.apply_merge_items(now, effects),
            Some(completion) if self.activation.stands_by() => {
                replication.on_replica_file(completion)
            }
            engines => return engines,
        }
        None
    }

    /// Sends a batch to the disk, and to the replica if there is one.
    pub(super) fn store_batch(&mut self, batch: Batch, effects: &mut Effects) {
        if let Some(replication) = &mut self.replication {
            replication.ship(&batch, effects);
        }
        self.write_batch(batch, effects);
    }

    /// Hands a batch of records to the disk. If they raise the store's format level, the files that state it go first.
    pub(super) fn write_batch(&mut self, batch: Batch, effects: &mut Effects) {
        let level = self.storage.level();
        if self.checkpoint.raise_level(level) {
            self.write_state(Writer::Level, effects);
            Integrity::LevelRaised(level).log(effects);
        }
        effects.disk.push(Request::Batch(batch));
    }

    /// Submits the engine's disk requests.
    pub(super) fn ask_disk(&mut self, mut requests: Vec<Request>, effects: &mut Effects) {
        self.archiver.defer_deletes(&mut requests);
        match &mut self.replication {
            Some(it) => it.ask_disk(
                requests,
                self.storage.stored(),
                self.engine.state(),
                effects,
            ),
            None => effects.disk.extend(requests),
        }
    }

    /// A segment has been read for the replica. If it is damaged, the replica joins again when the journal is rewritten.
    fn feed_segment(
        &mut self,
        now: Now,
        segment: Segment,
        content: &Content,
        effects: &mut Effects,
    ) {
        let replication = self.replication.as_mut().expect(PAIRED);
        if let Err(damage) = replication.feed_segment(segment, content, &mut self.storage, effects)
        {
            if let Some(link) = replication.pair().partner() {
                self.hang_up(now, link, effects);
            }
            self.on_journal_damage(now, &damage, effects);
        }
    }

    /// The copy of the tail is synced: lists it in `node.state`.
    fn tail_copied(&mut self, directory: String, effects: &mut Effects) {
        let Some(cut) = tail_cut(&mut self.activation) else {
            return;
        };
        let identity = self.identity.as_mut().expect(IDENTIFIED);
        let copy = Copied {
            directory,
            last: self
                .startup
                .salvaged_end()
                .unwrap_or(self.storage.appended()),
            saved_max: self.replication.as_ref().expect(PAIRED).pair().saved_max(),
            new_id: self.seed.ids(identity.broker_id.holder()).0,
        };
        let manifest = cut.copied(copy, identity, &self.storage, effects);
        if cut.is_everything() {
            self.checkpoint.reset_level();
        }
        self.write_state_with(manifest, Writer::Tail, effects);
    }

    /// Asks the other brokers for what is damaged or unavailable, and gives the engine the reads that wait no longer.
    pub(super) fn advance_repairs(&mut self, now: Now, effects: &mut Effects) {
        let (Some(replication), Some(identity)) = (&mut self.replication, &self.identity) else {
            return;
        };
        let end = self.storage.appended();
        let Some(mut round) = replication.begin_repairs(now.monotonic, identity, end, effects)
        else {
            return;
        };
        while let Some(answer) = round.next_answer(&mut RoundContext {
            identity: self.identity.as_ref().expect(IDENTIFIED),
            state: self.engine.state(),
            holders: self.replication.as_ref().expect(PAIRED).holders(),
            scrub: &mut self.scrub,
            unavailable: &mut self.unavailable,
            effects,
        }) {
            self.file_answered(now, answer, effects);
        }
        self.paired().end_repairs(round);
    }

    pub(super) fn checkpoint_if_due(&mut self, now: Instant, effects: &mut Effects) {
        if !self.is_running() {
            return self.checkpoint.cancel();
        }
        // The replica learns from notes how far this journal is synced.
        if self.checkpoint.advance(now, &self.storage, effects)
            && self.replication.as_ref().is_some_and(Replication::has_feed)
            && let Some(batch) = self.storage.seal()
        {
            self.store_batch(batch, effects);
        }
    }

    pub(super) fn scrub_if_due(&mut self, now: Instant, effects: &mut Effects) {
        let (may_scrub, state) = (self.may_scrub(), self.engine.state());
        let reads = self.replication.as_mut().map(Replication::reads);
        self.scrub
            .advance(now, may_scrub, &self.storage, state, reads, effects);
    }

    /// The disk has read a part of a segment for the scrub.
    fn segment_scrubbed(&mut self, now: Now, part: &Result<Bytes, String>, effects: &mut Effects) {
        // Damage does not matter if the segment has been released, or the journal is being given up anyway.
        if let Some(damage) = self.scrub.on_segment_part(now.monotonic, part)
            && self.may_scrub()
            && self.storage.holds(damage.segment)
        {
            self.on_journal_damage(now, &damage, effects);
        }
    }

    /// A file of the running journal is damaged. Everything live is in memory, so the broker that serves writes it again;
    /// a replica, which may write only what the active broker has written, copies that broker's journal.
    fn on_journal_damage(&mut self, now: Now, damage: &Damage, effects: &mut Effects) {
        let is_active = self.activation.serves();
        let what = damage.to_string();
        Integrity::JournalRot { what, is_active }.log(effects);
        if is_active {
            self.scrub.rewrite(damage.segment, &mut self.storage);
        } else {
            self.decide(now, effects, Pair::discard_journal);
        }
    }

    /// A replica that is catching up lacks files, and has nothing to repair with.
    fn may_scrub(&self) -> bool {
        let is_in_sync = matches!(self.role(), Some(Role::Replica { counted: true }));
        self.is_running() && (matches!(self.activation, Stage::Serving) || is_in_sync)
    }

    /// The journal is recovered, intact, and not being given up.
    fn is_running(&self) -> bool {
        let runs = matches!(
            self.activation,
            Stage::Serving
                | Stage::Stopping
                | Stage::Standing
                | Stage::Arriving { .. }
                | Stage::Ceased
                | Stage::Parting { .. }
        );
        runs && self.settings.journal.persistence && !self.startup.is_salvaged()
    }
}

/// The cut that an answer of the disk belongs to; `None` if the node has ended meanwhile.
fn tail_cut(stage: &mut Stage) -> Option<&mut TailCut> {
    match stage {
        Stage::Rejoining(cut) => Some(cut),
        Stage::Ended => None,
        _ => unreachable!("M1: only the end of the node interrupts the cut of a tail"),
    }
}
