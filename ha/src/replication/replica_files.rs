// SPDX-License-Identifier: Apache-2.0
//! What a replica has of the files that its log speaks of: pages, and the bodies of large messages.
//!
//! ```text
//! written by the active one while the link is up     Mirrored ─ it ends ──▶ Sealing ─▶ Whole
//! from before, or begun before                       Fetched ── all there ─▶ Sealing ─▶ Whole
//!                                                        └───── not there ─▶ Gone
//! ```

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use hind_engine::storage::file::File;

use super::replica::concat;
use crate::effect::Effects;
use crate::peer::{FileMessage, LinkId, Message, PIECE, PeerRequest};

/// So many pieces of files are on their way to the replica's disk at a time.
const PIECES: usize = 8;

/// One file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum FileState {
    /// Written here as the active one writes it, from its first byte on; how long it is.
    Mirrored(u64),
    /// Read from the active one.
    Fetched(Fetch),
    /// All written; the disk has been asked to keep it.
    Sealing,
    /// On the disk for good.
    Complete,
    /// The active one has none: what needs it is gone, too, further on in the log.
    Gone,
}

/// How far a file has been read.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
struct Fetch {
    /// So many bytes are here.
    received: u64,
    /// So many are there at least.
    known_length: u64,
    /// Nothing more is written to it there.
    ended: bool,
    /// A piece is asked for, or waits to be. If that was when `ended` was known, a short piece is the last.
    asks: Option<bool>,
}

/// The files of a replica.
///
/// *Invariants*: a record is taken into the log only when nothing is [lacking](Copies::lacks) for it; so the log never
/// speaks of a file that a crash might leave in pieces.
#[derive(Debug, Default)]
pub(super) struct ReplicaFiles {
    files: BTreeMap<File, FileState>,
    /// Needed before anything else goes on.
    lacking: BTreeSet<File>,
    /// To be asked for a piece.
    queue: VecDeque<File>,
    /// Pieces asked for that have not come.
    coming: usize,
    /// Files of which a piece that has come is being written.
    writing: BTreeSet<File>,
    /// Requests that the disk has not answered.
    unanswered: usize,
    /// Bytes written that were mirrored, or not needed.
    taken: u64,
}

impl ReplicaFiles {
    /// The disk does nothing for it.
    pub fn is_idle(&self) -> bool {
        self.unanswered == 0
    }

    /// Something is needed that is not on the disk.
    pub fn lacks(&self) -> bool {
        !self.lacking.is_empty()
    }

    /// Bytes of [`FileMessage::Append`] that are done with.
    pub fn taken(&self) -> u64 {
        self.taken
    }

    /// The link is gone: nothing that was asked for comes.
    pub fn leave(&mut self) {
        self.lacking.clear();
        self.queue.clear();
        self.coming = 0;
        self.taken = 0;
    }

    /// What the disk holds is known. What is not needed goes; what is needed and not there, or not whole, is fetched.
    pub fn begin(&mut self, found: &[File], needed: &BTreeSet<File>, effects: &mut Effects) {
        debug_assert!(self.is_idle(), "nothing is being written");
        let before = std::mem::take(&mut self.files);
        for file in found {
            let in_pieces = matches!(
                before.get(file),
                Some(FileState::Mirrored(_) | FileState::Fetched(_))
            );
            if needed.contains(file) && !in_pieces {
                self.files.insert(*file, FileState::Complete);
            } else {
                effects.disk.push(file.delete());
            }
        }
        self.need(needed.iter().copied(), effects);
    }

    /// These have to be on the disk before anything else goes on.
    pub fn need(&mut self, files: impl IntoIterator<Item = File>, effects: &mut Effects) {
        for file in files {
            match self.files.get(&file) {
                Some(FileState::Complete | FileState::Gone) => continue,
                Some(FileState::Sealing) => {}
                Some(FileState::Mirrored(_)) => self.seal(file, effects),
                Some(FileState::Fetched(_)) | None => self.ended(file),
            }
            self.lacking.insert(file);
        }
    }

    /// The active one has done something with a file.
    pub fn mirror(&mut self, file: File, message: FileMessage, effects: &mut Effects) {
        match message {
            FileMessage::Append { offset, pieces } => {
                let bytes = concat(pieces);
                self.append(file, offset, bytes, effects);
            }
            FileMessage::Seal => match self.files.get(&file) {
                Some(FileState::Mirrored(_)) => self.seal(file, effects),
                Some(FileState::Fetched(_)) => self.ended(file),
                // The file is complete or gone here, or is fetched when a record needs it.
                _ => {}
            },
            _ => unreachable!("only appends and seals are mirrored"),
        }
    }

    fn append(&mut self, file: File, offset: u64, bytes: Bytes, effects: &mut Effects) {
        let length = bytes.len() as u64;
        let end = match self.files.get(&file) {
            Some(FileState::Mirrored(end)) => Some(*end),
            None => Some(0),
            _ => None,
        };
        if end == Some(offset) {
            self.files
                .insert(file, FileState::Mirrored(offset + length));
            self.unanswered += 1;
            effects.disk.push(file.append(offset, bytes));
            return;
        }
        // It was begun before this link: read from its start, it is here soon after it has ended there.
        self.taken += length;
        let copy = self.files.entry(file);
        let copy = copy.or_insert_with(|| FileState::Fetched(Fetch::default()));
        if let FileState::Fetched(fetch) = copy {
            fetch.known_length = fetch.known_length.max(offset + length);
            self.ask(file);
        }
    }

    fn seal(&mut self, file: File, effects: &mut Effects) {
        self.files.insert(file, FileState::Sealing);
        self.unanswered += 1;
        effects.disk.push(file.seal());
    }

    /// Nothing more is written to it there.
    fn ended(&mut self, file: File) {
        let copy = self.files.entry(file);
        if let FileState::Fetched(fetch) =
            copy.or_insert_with(|| FileState::Fetched(Fetch::default()))
        {
            fetch.ended = true;
            self.ask(file);
        }
    }

    /// Has the next piece of a file asked for, if there is one and that has not been done.
    fn ask(&mut self, file: File) {
        if let Some(FileState::Fetched(fetch)) = self.files.get_mut(&file)
            && fetch.asks.is_none()
            && (fetch.ended || fetch.received < fetch.known_length)
        {
            fetch.asks = Some(false);
            self.queue.push_back(file);
        }
    }

    /// Asks for as many pieces as the disk can take.
    pub fn fetch(&mut self, from: LinkId, effects: &mut Effects) {
        while self.coming + self.writing.len() < PIECES
            && let Some(file) = self.queue.pop_front()
        {
            if let Some(FileState::Fetched(fetch)) = self.files.get_mut(&file) {
                fetch.asks = Some(fetch.ended);
                self.coming += 1;
                let want = FileMessage::Want {
                    offset: fetch.received,
                };
                let want = Message::File(file, want);
                effects.peers.push(PeerRequest::Say(from, want));
            }
        }
    }

    /// A piece that was asked for has come.
    pub fn piece(&mut self, file: File, offset: u64, bytes: Bytes, effects: &mut Effects) {
        self.coming = self.coming.saturating_sub(1);
        let Some(FileState::Fetched(fetch)) = self.files.get_mut(&file) else {
            // Not requested, or reported as gone since.
            return;
        };
        let Some(ended) = fetch.asks.filter(|_| fetch.received == offset) else {
            // The reply to a request from before this replica joined again.
            return;
        };
        let is_last = ended && bytes.len() < PIECE as usize;
        if is_last && fetch.received == 0 && bytes.is_empty() {
            // No file is empty: it was cut off there by a crash, and nobody can read it.
            self.coming += 1;
            return self.gone(file, effects);
        }
        fetch.received += bytes.len() as u64;
        if !bytes.is_empty() {
            self.unanswered += 1;
            self.writing.insert(file);
            effects.disk.push(file.append(offset, bytes));
        } else if !is_last {
            // It ended in the meantime, or goes on later.
            fetch.asks = None;
            fetch.known_length = fetch.received;
            self.ask(file);
        }
        if is_last {
            self.seal(file, effects);
        }
    }

    /// There is no such file.
    pub fn gone(&mut self, file: File, effects: &mut Effects) {
        self.coming = self.coming.saturating_sub(1);
        if let Some(FileState::Fetched(fetch)) = self.files.get(&file) {
            if fetch.received > 0 {
                effects.disk.push(file.delete());
            }
            self.files.insert(file, FileState::Gone);
            self.lacking.remove(&file);
        }
    }

    /// The disk has written a part of a file.
    pub fn appended(&mut self, file: File, bytes: u64) {
        self.disk_answered();
        if !self.writing.remove(&file) {
            self.taken += bytes;
        } else if let Some(FileState::Fetched(fetch)) = self.files.get_mut(&file) {
            fetch.asks = None;
            self.ask(file);
        }
    }

    /// The disk keeps a file for good.
    pub fn sealed(&mut self, file: File) {
        self.disk_answered();
        if let Some(copy @ FileState::Sealing) = self.files.get_mut(&file) {
            *copy = FileState::Complete;
            self.lacking.remove(&file);
        }
    }

    fn disk_answered(&mut self) {
        let left = self.unanswered.checked_sub(1);
        self.unanswered =
            left.expect("each completed append or seal of a replica answers a request");
    }

    /// Nobody needs the file, and that is durable.
    pub fn delete(&mut self, file: File, effects: &mut Effects) {
        if self
            .files
            .remove(&file)
            .is_some_and(|it| it != FileState::Gone)
        {
            effects.disk.push(file.delete());
        }
    }

    /// All files that there are, whole or not.
    pub fn files(&self) -> Vec<File> {
        self.files.keys().copied().collect()
    }
}
