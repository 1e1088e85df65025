// SPDX-License-Identifier: Apache-2.0
//! Keeps `journal.manifest` current: at once when the journal's files change, and within a second of any other change.

use std::time::Duration;

use bytes::Bytes;
use hind_engine::journal::request::Request;
use hind_engine::journal::{Level, Manifest, Storage};
use hind_model::time::Instant;

use crate::effect::Effects;

/// How long the manifest may lag. It bounds the extra syncs, and the records whose damage after a crash looks like an
/// unfinished write.
const LAG: Duration = Duration::from_secs(1);

/// The manifest on the disk, and when it is rewritten.
#[derive(Debug)]
pub(crate) struct Checkpoint {
    written: Manifest,
    /// The format level that the manifest and `node.state` state.
    level: Level,
    due: Option<Instant>,
}

impl Default for Checkpoint {
    fn default() -> Self {
        Self::new(Manifest::default(), Level::INITIAL)
    }
}

impl Checkpoint {
    /// Starts from what recovery has read.
    pub fn new(written: Manifest, level: Level) -> Self {
        Self {
            written,
            level,
            due: None,
        }
    }

    /// The manifest on the disk.
    pub fn written(&self) -> Manifest {
        self.written
    }

    pub fn level(&self) -> Level {
        self.level
    }

    /// Takes the level of the store's records if it is higher. Returns whether it is, so that the files have to state it.
    #[must_use]
    pub fn raise_level(&mut self, level: Level) -> bool {
        let rises = level > self.level;
        self.level = self.level.max(level);
        rises
    }

    /// The store has been set aside, and begins again empty.
    pub fn reset_level(&mut self) {
        self.level = Level::INITIAL;
    }

    pub fn deadline(&self) -> Option<Instant> {
        self.due
    }

    /// A batch has been stored. This must precede the releases that it allows.
    pub fn note_files(&mut self, storage: &Storage, effects: &mut Effects) {
        let manifest = storage.manifest();
        if !manifest.has_same_files(&self.written) {
            self.write(manifest, None, effects);
        }
    }

    /// The end of a turn with a running journal. Returns whether the manifest was due, and is being written.
    pub fn advance(&mut self, now: Instant, storage: &Storage, effects: &mut Effects) -> bool {
        let is_due = self.due.take_if(|due| *due <= now).is_some();
        if is_due {
            self.write(storage.manifest(), None, effects);
        } else if self.due.is_none() && storage.manifest() != self.written {
            self.due = Some(now.after(LAG));
        }
        is_due
    }

    /// The end of a turn without a running journal.
    pub fn cancel(&mut self) {
        self.due = None;
    }

    /// Writes the manifest, with a copy of `node.state` if that is about to be written.
    pub fn write(&mut self, manifest: Manifest, state: Option<&Bytes>, effects: &mut Effects) {
        self.written = manifest;
        let bytes = manifest.encode_at(self.level, state.map(|it| &it[..]));
        effects.disk.push(Request::WriteManifest(bytes));
    }
}
