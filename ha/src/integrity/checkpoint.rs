// SPDX-License-Identifier: Apache-2.0
//! Keeps `journal.manifest` current: at once when the journal's files change, and within a second of any other change.

use std::time::Duration;

use bytes::Bytes;
use hind_engine::storage::request::{Batch, Request};
use hind_engine::storage::{Level, Manifest};
use hind_model::time::Instant;

use super::Integrity;
use crate::activation::stage::Stage;
use crate::effect::Effects;
use crate::node::{Node, Writer};

/// How long the manifest may lag. It bounds the extra syncs, and the records whose damage after a crash looks like an
/// unfinished write.
const LAG: Duration = Duration::from_secs(1);

/// The manifest on the disk, and when it is rewritten.
#[derive(Debug)]
pub(crate) struct Checkpoint {
    pub written: Manifest,
    /// The format level that the manifest and `node.state` state.
    pub level: Level,
    pub due: Option<Instant>,
}

impl Default for Checkpoint {
    fn default() -> Self {
        Self {
            written: Manifest::default(),
            level: Level::INITIAL,
            due: None,
        }
    }
}

impl Node {
    /// Hands a batch of records to the disk. If they raise the store's format level, the files that state it go first.
    pub(crate) fn write_batch(&mut self, batch: Batch, effects: &mut Effects) {
        let level = self.storage.level();
        if level > self.checkpoint.level {
            self.checkpoint.level = level;
            self.write_state(Writer::Level, effects);
            Integrity::LevelRaised(level).log(effects);
        }
        effects.disk.push(Request::Batch(batch));
    }

    /// A batch has been stored. This must precede the releases that it allows.
    pub(crate) fn note_files(&mut self, effects: &mut Effects) {
        let manifest = self.storage.manifest();
        if self.is_running() && !manifest.has_same_files(&self.checkpoint.written) {
            self.write_manifest(manifest, None, effects);
        }
    }

    /// The end of a turn.
    pub(crate) fn checkpoint_if_due(&mut self, now: Instant, effects: &mut Effects) {
        let due = self.checkpoint.due;
        if !self.is_running() {
            self.checkpoint.due = None;
        } else if due.is_some_and(|due| due <= now) {
            self.checkpoint.due = None;
            self.write_manifest(self.storage.manifest(), None, effects);
            // The replica learns from notes how far this journal is synced.
            let has_replica = self
                .replication
                .as_ref()
                .is_some_and(|replication| replication.feed.is_some());
            if has_replica && let Some(batch) = self.storage.seal() {
                self.ship(&batch, effects);
                effects.disk.push(Request::Batch(batch));
            }
        } else if due.is_none() && self.storage.manifest() != self.checkpoint.written {
            self.checkpoint.due = Some(now.after(LAG));
        }
    }

    /// Writes the manifest, with a copy of `node.state` if that is about to be written.
    pub(crate) fn write_manifest(
        &mut self,
        manifest: Manifest,
        state: Option<&Bytes>,
        effects: &mut Effects,
    ) {
        self.checkpoint.written = manifest;
        let bytes = manifest.encode_at(self.checkpoint.level, state.map(|it| &it[..]));
        effects.disk.push(Request::WriteManifest(bytes));
    }

    /// The journal is recovered, intact, and not being given up.
    pub(crate) fn is_running(&self) -> bool {
        let runs = matches!(
            self.activation,
            Stage::Serving
                | Stage::Stopping
                | Stage::Standing
                | Stage::Arriving { .. }
                | Stage::Ceased
                | Stage::Parting { .. }
        );
        runs && self.settings.journal.persistence && self.startup.salvaged.is_none()
    }
}
