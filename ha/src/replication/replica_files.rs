// SPDX-License-Identifier: Apache-2.0
//! A replica's copies of the files that its journal refers to: pages, and the bodies of large messages.
//!
//! ```text
//! begun while the link is up     Mirrored ─ sealed ──────────────────▶ Sealing ─▶ Complete
//! begun before                   Fetched ── last piece ─▶ Checked ───▶ Sealing ─▶ Complete
//!                                    └───── released ───▶ Gone
//! found on the disk                                       Checked ──────────────▶ Complete
//! found, and lost by the active broker (D17)              Checked ───▶ Sealing ─▶ Complete
//! ```

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::{Bytes, BytesMut};
use hind_engine::journal::Branch;
use hind_engine::journal::file::File;
use hind_engine::journal::record::{HistoryRecord, Record};
use hind_engine::journal::request::{FileRead, FileRequest, Request};
use hind_engine::state::State;

use super::replica_check::{Check, Progress};
use crate::effect::Effects;
use crate::integrity::PeerCopy;
use crate::peer::{FileMessage, LinkId, Message, PIECE, PeerRequest};
use crate::reads::Reads;

/// The limit on pieces that are requested, being written or being verified.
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
#[derive(Clone, PartialEq, Eq, Debug)]
enum FileState {
    /// Written here as the active broker writes it, from its first byte; its length.
    Mirrored(u64),
    /// Being fetched from the active broker, under a temporary name.
    Fetched(Fetch),
    /// Being verified.
    Checked(Check),
    /// Written completely, and being synced.
    Sealing,
    /// Intact and synced.
    Complete,
    /// The active broker's journal has released it. A later record ends whatever needs it.
    Gone,
}

impl FileState {
    /// Whether the disk has the file under its temporary name.
    fn is_staged(&self) -> bool {
        match self {
            Self::Fetched(fetch) => fetch.is_staged,
            Self::Checked(check) => check.is_fetched,
            _ => false,
        }
    }

    /// Whether it is all or the beginning of a file that the active broker has sealed, and so does not change in its epoch.
    fn is_of_sealed_file(&self) -> bool {
        match self {
            Self::Fetched(fetch) => fetch.is_staged && fetch.ended,
            Self::Checked(check) => check.is_fetched,
            Self::Complete => true,
            Self::Mirrored(_) | Self::Sealing | Self::Gone => false,
        }
    }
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
    /// Whether a record needed the file when the last piece was requested. Before that, the active broker's journal may not
    /// know the file yet.
    was_needed: bool,
    is_staged: bool,
}

impl Fetch {
    /// Whether there is a next piece that is not requested yet. If so, the caller queues the file.
    fn queue_request(&mut self) -> bool {
        let is_due = self.asks.is_none() && (self.ended || self.received < self.known_length);
        if is_due {
            self.asks = Some(false);
        }
        is_due
    }
}

/// D17: a file that was found on the disk, although the journal did not name it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Orphan {
    /// No record has named it.
    Unnamed,
    /// A record of the journal's last epoch waits for it; its size, if the record states it.
    Named(Option<u64>),
    /// The active broker lacks the file, so this copy is being verified in place of a fetched one.
    Adopted,
}

/// The pages and large bodies of a replica.
///
/// *Invariant*: a record is appended only when no file is [lacking](Self::is_lacking) for it, so the journal never refers to a
/// file that a crash could leave incomplete.
#[derive(Debug, Default)]
pub(super) struct ReplicaFiles {
    files: BTreeMap<File, FileState>,
    /// Copies from an earlier link that no record has needed on this one yet. None of them is in `files`.
    leftovers: BTreeMap<File, FileState>,
    orphans: BTreeMap<File, Orphan>,
    /// The active broker's epoch when the current link began.
    epoch: Option<Branch>,
    /// The files that records wait for.
    lacking: BTreeSet<File>,
    /// The files whose next piece is to be requested, or whose next part is to be verified.
    queue: VecDeque<File>,
    /// The number of requested pieces that have not arrived.
    coming: usize,
    /// The files of which a fetched piece is being written.
    writing: BTreeSet<File>,
    /// The files of which a part is being read, or is requested as a copy.
    checking: BTreeSet<File>,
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

    /// Whether this file is needed, and not synced yet.
    pub fn is_lacking(&self, file: File) -> bool {
        self.lacking.contains(&file)
    }

    /// The bytes of [`FileMessage::Append`] that were written or skipped.
    pub fn taken(&self) -> u64 {
        self.taken
    }

    /// The link is lost: no requested piece will arrive.
    pub fn leave(&mut self) {
        self.lacking.clear();
        self.queue.clear();
        self.checking.clear();
        self.coming = 0;
        self.taken = 0;
    }

    /// Starts from the files `found` on the disk: verifies those that are needed once, and fetches those that are
    /// missing. T4: if the active broker's `epoch` is that of the last link, what came over that link stays.
    pub fn begin(
        &mut self,
        epoch: Option<Branch>,
        found: &[File],
        state: &State,
        effects: &mut Effects,
    ) {
        debug_assert!(self.is_idle(), "nothing is being written");
        let needed = state.files();
        self.files.append(&mut self.leftovers);
        if std::mem::replace(&mut self.epoch, epoch) == epoch {
            let found: BTreeSet<_> = found.iter().collect();
            let stays = |file: &File, copy: &mut FileState| {
                copy.is_of_sealed_file() && (copy.is_staged() || found.contains(file))
            };
            self.leftovers = self.files.extract_if(.., stays).collect();
        }
        self.delete_staged(effects);
        self.queue.clear();
        self.orphans.clear();
        let before = std::mem::take(&mut self.files);
        for file in found.iter().filter(|it| !self.leftovers.contains_key(it)) {
            let copy = match before.get(file) {
                _ if !needed.contains(file) => {
                    self.orphans.insert(*file, Orphan::Unnamed);
                    continue;
                }
                Some(FileState::Mirrored(_)) => None,
                Some(FileState::Complete) => Some(FileState::Complete),
                _ => {
                    self.queue.push_back(*file);
                    let check = Check::new(*file, state.file_size(*file), false);
                    Some(FileState::Checked(check))
                }
            };
            match copy {
                Some(copy) => drop(self.files.insert(*file, copy)),
                None => effects.disk.push(file.delete()),
            }
        }
        self.need(needed, effects);
    }

    /// Deletes the files that are being fetched. No reader may take one for the whole file.
    pub fn delete_staged(&mut self, effects: &mut Effects) {
        let staged = self.files.extract_if(.., |_, copy| copy.is_staged());
        effects.disk.extend(staged.map(|(file, _)| file.delete()));
    }

    /// Deletes the copies from earlier links that no record has needed since.
    pub fn delete_leftovers(&mut self, effects: &mut Effects) {
        while let Some((file, _)) = self.leftovers.pop_first() {
            effects.disk.push(file.delete());
        }
        let is_unused = |file: &File, _: &mut Orphan| !self.lacking.contains(file);
        let unused = self.orphans.extract_if(.., is_unused);
        effects.disk.extend(unused.map(|(file, _)| file.delete()));
    }

    /// Notes which orphans these records name. They follow a record of `epoch`.
    pub fn name_orphans<'a>(
        &mut self,
        records: impl Iterator<Item = &'a Record>,
        epoch: Option<Branch>,
        effects: &mut Effects,
    ) {
        if self.orphans.is_empty() {
            return;
        }
        for record in records {
            // A later epoch may use their ids for other content.
            if matches!(record, Record::Branch(start) if Some(start.branch) != epoch) {
                let unnamed = self.orphans.extract_if(.., |_, it| *it == Orphan::Unnamed);
                return effects.disk.extend(unnamed.map(|(file, _)| file.delete()));
            }
            for file in record.files() {
                let size = match (file, record) {
                    (File::Page(_), Record::Page(page)) => Some(page.size),
                    (File::Page(_), Record::History(HistoryRecord::Page(page))) => Some(page.size),
                    _ => None,
                };
                if let Some(orphan @ Orphan::Unnamed) = self.orphans.get_mut(&file) {
                    *orphan = Orphan::Named(size);
                }
            }
        }
    }

    /// The active broker cannot read its file. Returns whether the local one may be sent in its place.
    pub fn offer(&mut self, file: File) -> bool {
        let Some(orphan) = self.orphans.get_mut(&file) else {
            return true;
        };
        if let Orphan::Named(size) = *orphan
            && let Some(copy @ FileState::Fetched(_)) = self.files.get_mut(&file)
        {
            (*orphan, *copy) = (
                Orphan::Adopted,
                FileState::Checked(Check::new(file, size, false)),
            );
            self.queue.retain(|it| *it != file);
            self.queue.push_front(file);
        }
        *orphan == Orphan::Adopted
    }

    /// Deletes an orphan before a new copy is written.
    fn replace_orphan(orphans: &mut BTreeMap<File, Orphan>, file: File, effects: &mut Effects) {
        if orphans.remove(&file).is_some() {
            effects.disk.push(file.delete());
        }
    }

    /// Goes on with the copy of a file from an earlier link, if there is one.
    fn resume(&mut self, file: File) {
        let Some(mut copy) = self.leftovers.remove(&file) else {
            return;
        };
        match &mut copy {
            FileState::Fetched(fetch) => fetch.asks = None,
            FileState::Checked(_) => self.queue.push_back(file),
            _ => {}
        }
        self.files.insert(file, copy);
    }

    /// Makes records wait for these files.
    pub fn need(&mut self, files: impl IntoIterator<Item = File>, effects: &mut Effects) {
        for file in files {
            self.resume(file);
            match self.files.get(&file) {
                Some(FileState::Complete | FileState::Gone) => continue,
                Some(FileState::Sealing | FileState::Checked(_)) => {}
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
        debug_assert!(
            !self.leftovers.contains_key(&file),
            "T4: a sealed file is not written again in its epoch"
        );
        let end = match self.files.get(&file) {
            Some(FileState::Mirrored(end)) => Some(*end),
            None => Some(0),
            _ => None,
        };
        if end == Some(offset) {
            Self::replace_orphan(&mut self.orphans, file, effects);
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
            && fetch.queue_request()
        {
            self.queue.push_back(file);
        }
    }

    /// Requests as many pieces and parts as the disk can take. `can_repair`: the active broker sends copies of parts.
    pub fn request(
        &mut self,
        from: LinkId,
        can_repair: bool,
        reads: &mut Reads,
        effects: &mut Effects,
    ) {
        while self.coming + self.writing.len() + self.checking.len() < PIECES
            && let Some(file) = self.queue.pop_front()
        {
            match self.files.get_mut(&file) {
                Some(FileState::Fetched(fetch)) => {
                    (fetch.asks, fetch.was_needed) =
                        (Some(fetch.ended), self.lacking.contains(&file));
                    self.coming += 1;
                    let offset = fetch.received;
                    let want = Message::File(file, FileMessage::Want { offset });
                    effects.peers.push(PeerRequest::Say(from, want));
                }
                Some(FileState::Checked(check)) if check.is_reading() || can_repair => {
                    self.unanswered += usize::from(check.is_reading());
                    self.checking.insert(file);
                    check.request(from, reads, effects);
                }
                Some(FileState::Checked(check)) => {
                    let progress = check.without_repair();
                    self.checked(file, progress, effects);
                }
                _ => {}
            }
        }
    }

    /// The disk has read a part of a file that is being verified.
    pub fn part_read(&mut self, read: FileRead<'_>, effects: &mut Effects) {
        self.disk_answered();
        if self.checking.remove(&read.file)
            && let Some(FileState::Checked(check)) = self.files.get_mut(&read.file)
        {
            let progress = check.on_read(read.result);
            self.checked(read.file, progress, effects);
        }
    }

    /// The active broker has sent its copy of a part.
    pub fn on_copy(&mut self, copy: &PeerCopy, effects: &mut Effects) {
        if let Some(FileState::Checked(check)) = self.files.get_mut(&copy.file)
            && check.awaits(copy)
            && self.checking.remove(&copy.file)
        {
            let progress = check.on_copy(copy, effects);
            self.checked(copy.file, progress, effects);
        }
    }

    fn checked(&mut self, file: File, progress: Progress, effects: &mut Effects) {
        match progress {
            Progress::GoesOn => self.queue.push_front(file),
            Progress::Done if self.files[&file].is_staged() => self.seal(file, effects),
            // A kill may have left it unsynced.
            Progress::Done if self.orphans.remove(&file).is_some() => self.seal(file, effects),
            Progress::Done => {
                self.files.insert(file, FileState::Complete);
                self.lacking.remove(&file);
            }
            Progress::FetchAgain => {
                self.files.remove(&file);
                self.ended(file);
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
        fetch.received += bytes.len() as u64;
        let size = fetch.received;
        // An original that is empty is damaged, and so is its copy. A missing file would only be unavailable.
        if !bytes.is_empty() || is_last && size == 0 {
            if !std::mem::replace(&mut fetch.is_staged, true) {
                Self::replace_orphan(&mut self.orphans, file, effects);
                effects.disk.push(Request::File(FileRequest::Stage(file)));
            }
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
            let check = Check::new(file, (size > 0).then_some(size), true);
            self.files.insert(file, FileState::Checked(check));
            self.queue.push_front(file);
        }
    }

    /// The active broker's journal does not refer to the file.
    pub fn gone(&mut self, file: File, effects: &mut Effects) {
        self.coming = self.coming.saturating_sub(1);
        let Some(&FileState::Fetched(fetch)) = self.files.get(&file) else {
            return;
        };
        if fetch.is_staged {
            effects.disk.push(file.delete());
        }
        self.files.remove(&file);
        if fetch.was_needed {
            self.files.insert(file, FileState::Gone);
            self.lacking.remove(&file);
        } else if self.lacking.contains(&file) {
            self.ended(file);
        }
    }

    /// The disk has written a part of a file.
    pub fn appended(&mut self, file: File, bytes: u64) {
        self.disk_answered();
        if !self.writing.remove(&file) {
            self.taken += bytes;
        } else if let Some(FileState::Fetched(fetch)) = self.files.get_mut(&file) {
            fetch.asks = None;
            // It goes before the files that are not begun, so that records can be appended one by one.
            if fetch.queue_request() {
                self.queue.push_front(file);
            }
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
            left.expect("each completed append, seal or read of a replica answers a request");
    }

    /// Deletes a file after the record that ends its use is durable.
    pub fn delete(&mut self, file: File, effects: &mut Effects) {
        self.checking.remove(&file);
        let copy = self.files.remove(&file).or(self.leftovers.remove(&file));
        if copy.is_some_and(|it| it != FileState::Gone) {
            effects.disk.push(file.delete());
        }
    }

    /// All files, complete or not.
    pub fn files(&self) -> Vec<File> {
        self.files.keys().copied().collect()
    }
}
