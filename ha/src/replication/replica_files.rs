// SPDX-License-Identifier: Apache-2.0
//! A replica's copies of the files that its journal refers to: pages, and the bodies of large messages.
//!
//! ```text
//! begun while the link is up     Mirrored ─ sealed ─────▶ Sealing ─▶ Complete
//! begun before                   Fetched ── last piece ─▶ Sealing ─▶ Complete
//!                                    └───── not found ──▶ Gone
//! ```

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::{Bytes, BytesMut};
use hind_engine::journal::file::File;

use crate::effect::Effects;
use crate::peer::{FileMessage, LinkId, Message, PIECE, PeerRequest};

/// The limit on pieces that are requested or being written.
const PIECES: usize = 8;

/// Concatenates pieces, without a copy if there is only one.
pub(super) fn concat(mut pieces: Vec<Bytes>) -> Bytes {
    if pieces.len() == 1
        && let Some(only) = pieces.pop()
    {
        return only;
    }
    let mut whole = BytesMut::with_capacity(pieces.iter().map(Bytes::len).sum());
    pieces
        .iter()
        .for_each(|piece| whole.extend_from_slice(piece));
    whole.freeze()
}

/// The state of one file on the replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum FileState {
    /// Written here as the active broker writes it, from its first byte; its length.
    Mirrored(u64),
    /// Being fetched from the active broker.
    Fetched(Fetch),
    /// Written completely, and being synced.
    Sealing,
    /// Synced.
    Complete,
    /// The active broker no longer has it. A later record ends whatever needs it.
    Gone,
}

/// The progress of a fetch.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
struct Fetch {
    /// The bytes received.
    received: u64,
    /// The file has at least this length on the active broker.
    known_length: u64,
    /// The active broker has sealed the file.
    ended: bool,
    /// Set while a piece is requested or queued. `true` if the file was sealed by then, so that a short piece is the
    /// last.
    asks: Option<bool>,
}

/// The pages and large bodies of a replica.
///
/// *Invariant*: a record is appended only when no file is [lacking](Self::lacks) for it, so the journal never refers to a
/// file that a crash could leave incomplete.
#[derive(Debug, Default)]
pub(super) struct ReplicaFiles {
    files: BTreeMap<File, FileState>,
    /// The files that the next record waits for.
    lacking: BTreeSet<File>,
    /// The files whose next piece is to be requested.
    queue: VecDeque<File>,
    /// The number of requested pieces that have not arrived.
    coming: usize,
    /// The files of which a fetched piece is being written.
    writing: BTreeSet<File>,
    /// Requests that the disk has not answered.
    unanswered: usize,
    /// The mirrored bytes that were written or skipped.
    taken: u64,
}

impl ReplicaFiles {
    /// Whether no disk request is in flight.
    pub fn is_idle(&self) -> bool {
        self.unanswered == 0
    }

    /// Whether a needed file is not synced yet.
    pub fn lacks(&self) -> bool {
        !self.lacking.is_empty()
    }

    /// The bytes of [`FileMessage::Append`] that were written or skipped.
    pub fn taken(&self) -> u64 {
        self.taken
    }

    /// The link is lost: no requested piece will arrive.
    pub fn leave(&mut self) {
        self.lacking.clear();
        self.queue.clear();
        self.coming = 0;
        self.taken = 0;
    }

    /// Starts from the files `found` on the disk: deletes those that are not needed, and fetches those that are missing
    /// or incomplete.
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

    /// Makes the next record wait for these files.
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

    /// Repeats the active broker's append or seal.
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
        // The file was begun before this link. Fetching it now lets the copy complete soon after the original.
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

    /// The active broker writes no more to the file.
    fn ended(&mut self, file: File) {
        let copy = self.files.entry(file);
        if let FileState::Fetched(fetch) =
            copy.or_insert_with(|| FileState::Fetched(Fetch::default()))
        {
            fetch.ended = true;
            self.ask(file);
        }
    }

    /// Queues a request for the file's next piece, if there is one and it is not requested yet.
    fn ask(&mut self, file: File) {
        if let Some(FileState::Fetched(fetch)) = self.files.get_mut(&file)
            && fetch.asks.is_none()
            && (fetch.ended || fetch.received < fetch.known_length)
        {
            fetch.asks = Some(false);
            self.queue.push_back(file);
        }
    }

    /// Requests as many pieces as the disk can take.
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

    /// A requested piece has arrived.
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
            // No intact file is empty: a crash has truncated the original.
            self.coming += 1;
            return self.gone(file, effects);
        }
        fetch.received += bytes.len() as u64;
        if !bytes.is_empty() {
            self.unanswered += 1;
            self.writing.insert(file);
            effects.disk.push(file.append(offset, bytes));
        } else if !is_last {
            // The file was sealed since the request, or will grow later.
            fetch.asks = None;
            fetch.known_length = fetch.received;
            self.ask(file);
        }
        if is_last {
            self.seal(file, effects);
        }
    }

    /// The active broker has no such file.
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

    /// The disk has synced a file.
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

    /// Deletes a file after the record that ends its use is durable.
    pub fn delete(&mut self, file: File, effects: &mut Effects) {
        if self
            .files
            .remove(&file)
            .is_some_and(|it| it != FileState::Gone)
        {
            effects.disk.push(file.delete());
        }
    }

    /// All files, complete or not.
    pub fn files(&self) -> Vec<File> {
        self.files.keys().copied().collect()
    }
}
