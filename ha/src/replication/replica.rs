// SPDX-License-Identifier: Apache-2.0
//! The replica's side of replication: it appends and applies the active broker's records, and reports what it has synced.
//! A record waits until its files are synced, so at a takeover the replica has the whole state and every file that it
//! refers to.

use std::collections::VecDeque;

use hind_engine::engine::Engine;
use hind_engine::journal::file::{Directory, File};
use hind_engine::journal::record::Record;
use hind_engine::journal::request::{
    Completion, FileRead, FileRequest, LargeCompletion, LargeRequest, PageCompletion, PageRequest,
    Request,
};
use hind_engine::journal::{Branch, Position, ReceivedUnits, Storage, StreamError};
use hind_engine::state::State;

use super::replica_files::{ReplicaFiles, concat};
use crate::effect::Effects;
use crate::event::Integrity;
use crate::integrity::PeerCopy;
use crate::peer::{FileMessage, LinkId, Message, PeerRequest};
use crate::reads::Reads;

/// The record stream from the active broker.
#[derive(Debug, Default)]
pub(super) struct Stream {
    /// The link that carries it.
    link: Option<LinkId>,
    phase: Phase,
    /// Messages that have arrived and are not processed yet.
    arrived: VecDeque<Message>,
    /// Records that wait for their files, in order.
    waiting: VecDeque<Waiting>,
    files: ReplicaFiles,
    /// Files that no record after the given position needs.
    unneeded: VecDeque<(Position, File)>,
    /// The last `Durable` position and `Taken` count that were reported.
    reported: (Position, u64),
    /// The position of the last `Compact` that was sent.
    compaction_requested: Position,
    /// The work budget has ended before the messages that had arrived.
    lags: bool,
}

/// Units that are appended together.
#[derive(Debug)]
struct Waiting {
    units: ReceivedUnits,
    /// The files that they were lacking.
    files: Vec<File>,
}

/// What a stream waits for.
#[derive(Debug, Default)]
enum Phase {
    /// The disk, to complete the requests of the previous link.
    #[default]
    Joining,
    /// The lists of pages and of large bodies.
    Looking { lists: u8, found: Vec<File> },
    /// The files that the journal already refers to, complete and verified.
    Filling,
    /// More records.
    Following,
}

/// Why a replica cannot go on with its stream.
#[derive(Debug)]
pub(crate) enum StreamEnd {
    /// The records that came over this link do not continue the journal. The link is to be closed.
    Rejected(LinkId, StreamError),
    /// The journal had only stale segments, which are being deleted. The node is to restart.
    Cleared,
}

impl Stream {
    /// Whether the work budget has ended before the messages that had arrived.
    pub fn lags(&self) -> bool {
        self.lags
    }

    /// Takes a completion about a page or large body.
    pub fn answered(&mut self, completion: Completion) {
        let files: Vec<File> = match completion {
            Completion::Page(PageCompletion::Appended(page, bytes)) => {
                return self.files.appended(File::Page(page), bytes);
            }
            Completion::Large(LargeCompletion::Appended(body, bytes)) => {
                return self.files.appended(File::Body(body), bytes);
            }
            Completion::Page(PageCompletion::Sealed(page)) => {
                return self.files.sealed(File::Page(page));
            }
            Completion::Large(LargeCompletion::Sealed(body)) => {
                return self.files.sealed(File::Body(body));
            }
            Completion::Page(PageCompletion::Pages(pages)) => {
                pages.into_iter().map(File::Page).collect()
            }
            Completion::Large(LargeCompletion::Files(bodies)) => {
                bodies.into_iter().map(File::Body).collect()
            }
            // A read of the engine, which has stopped serving.
            _ => return,
        };
        if let Phase::Looking { lists, found } = &mut self.phase {
            *lists += 1;
            found.extend(files);
        }
    }

    /// Receives records or a file message from the active broker.
    pub fn receive(&mut self, message: Message, effects: &mut Effects) {
        let files = &mut self.files;
        match message {
            Message::File(file, FileMessage::Piece { offset, bytes }) => {
                files.piece(file, offset, bytes, effects);
            }
            Message::File(file, FileMessage::Gone) => files.gone(file, effects),
            message => self.arrived.push_back(message),
        }
    }

    /// Starts again if the link to the active broker has changed. What was not appended is sent again.
    pub fn follow(&mut self, link: Option<LinkId>, storage: &mut Storage) {
        if self.link != link {
            self.files.leave();
            *self = Self {
                link,
                files: std::mem::take(&mut self.files),
                ..Self::default()
            };
            storage.leave_stream();
        }
    }

    /// Processes the stream as far as its files are synced. `epoch` is the active broker's.
    pub fn advance(
        &mut self,
        epoch: Option<Branch>,
        work_budget: u64,
        storage: &mut Storage,
        engine: &mut Engine,
        effects: &mut Effects,
    ) -> Result<(), StreamEnd> {
        let Some(link) = self.link else { return Ok(()) };
        match &mut self.phase {
            Phase::Joining if self.files.is_idle() => {
                self.phase = Phase::Looking {
                    lists: 0,
                    found: Vec::new(),
                };
                let lists = [
                    Request::Page(PageRequest::List),
                    Request::Large(LargeRequest::List),
                ];
                effects.disk.extend(lists);
            }
            Phase::Looking { lists: 2, found } => {
                self.files.begin(epoch, found, engine.state(), effects);
                engine.take_unneeded_files();
                self.phase = Phase::Filling;
            }
            // Waiting for the disk, or already following.
            _ => {}
        }
        // A replica that has fallen behind must still answer heartbeats, or the active broker drops it.
        let limit = engine.work_done().saturating_add(work_budget);
        let (mut is_spent, mut taken) = (false, Ok(true));
        while !is_spent && self.may_take_next(effects) {
            taken = self.take_next(link, storage, engine, effects);
            if !matches!(taken, Ok(true)) {
                break;
            }
            is_spent = engine.work_done() >= limit;
        }
        self.lags = is_spent && !(self.arrived.is_empty() && self.waiting.is_empty());
        taken.map(drop)
    }

    /// Requests the next pieces of the files that are being fetched or verified.
    pub fn request_files(&mut self, can_repair: bool, reads: &mut Reads, effects: &mut Effects) {
        if let (Some(link), Phase::Filling | Phase::Following) = (self.link, &self.phase) {
            self.files.request(link, can_repair, reads, effects);
        }
    }

    /// The active broker cannot read its file. Returns whether the local one may be sent in its place.
    pub fn offer(&mut self, file: File) -> bool {
        self.files.offer(file)
    }

    /// The disk has read a part of a file that is being verified.
    pub fn part_read(&mut self, read: FileRead<'_>, effects: &mut Effects) {
        self.files.part_read(read, effects);
    }

    /// The active broker has sent its copy of a part.
    pub fn on_copy(&mut self, copy: &PeerCopy, effects: &mut Effects) {
        self.files.on_copy(copy, effects);
    }

    fn may_take_next(&mut self, effects: &mut Effects) -> bool {
        if matches!(self.phase, Phase::Filling) && !self.files.lacks() {
            self.phase = Phase::Following;
            let marks = Directory::ALL.map(|it| Request::File(FileRequest::Mark(it)));
            effects.disk.extend(marks);
        }
        let Some(Waiting { files, .. }) = self.waiting.front_mut() else {
            return matches!(self.phase, Phase::Following) && !self.files.lacks();
        };
        while files.pop_if(|file| !self.files.is_lacking(*file)).is_some() {}
        files.is_empty()
    }

    /// Has the files of these units fetched. A unit waits only for its own and for earlier ones, so that the journal records
    /// the progress: one piece of the stream can refer to thousands of files.
    fn await_files(&mut self, units: ReceivedUnits, effects: &mut Effects) {
        let files = &mut self.files;
        files.need(units.records().flat_map(Record::files), effects);
        if !files.lacks() {
            let files = Vec::new();
            return self.waiting.push_back(Waiting { units, files });
        }
        let lacking = |it: &Record| it.files().into_iter().filter(|it| files.is_lacking(*it));
        for units in units.split_before(|record| lacking(record).next().is_some()) {
            let files = units.records().flat_map(lacking).collect();
            self.waiting.push_back(Waiting { units, files });
        }
    }

    /// Processes the next message of the stream, and returns whether there was one.
    fn take_next(
        &mut self,
        link: LinkId,
        storage: &mut Storage,
        engine: &mut Engine,
        effects: &mut Effects,
    ) -> Result<bool, StreamEnd> {
        if let Some(Waiting { units, files }) = self.waiting.pop_front() {
            assert!(
                files.is_empty(),
                "a replica appends a record only when its files are synced"
            );
            let before = storage.appended();
            storage.take(units, &mut |live, _, record| engine.follow(&record, live));
            let end = storage.appended();
            assert!(
                end >= before,
                "the position of a replica's journal never falls"
            );
            let gone = engine.take_unneeded_files().into_iter();
            self.unneeded.extend(gone.map(|file| (end, file)));
            return Ok(true);
        }
        match self.arrived.pop_front() {
            Some(Message::Records(pieces)) => match storage.read_ahead(concat(pieces)) {
                Ok(units) => {
                    (self.files).name_orphans(units.records(), storage.branch(), effects);
                    self.await_files(units, effects);
                }
                // A power loss has left segments without a complete record. They would pass for the lost beginning of a
                // journal that starts after position 1, and are deleted so that their numbers can be used again.
                Err(error)
                    if storage.appended() == Position(0) && storage.clear_request().is_some() =>
                {
                    let cause = error.to_string();
                    Integrity::EmptyJournalCleared { cause }.log(effects);
                    effects.disk.extend(storage.clear_request());
                    return Err(StreamEnd::Cleared);
                }
                Err(error) => return Err(StreamEnd::Rejected(link, error)),
            },
            Some(Message::File(file, FileMessage::Delete)) => {
                self.unneeded.push_back((storage.appended(), file));
            }
            Some(Message::File(file, message)) => self.files.mirror(file, message, effects),
            Some(_) => unreachable!("only records and file messages are queued"),
            None => return Ok(false),
        }
        Ok(true)
    }

    /// The end of a turn in which the journal is `stored` so far.
    pub fn finish(&mut self, stored: Position, state: &State, effects: &mut Effects) {
        self.delete_unneeded_files(stored, state, effects);
        self.report(stored, effects);
    }

    /// The replica is in sync: deletes the copies from earlier links that no record has needed.
    pub fn delete_leftovers(&mut self, effects: &mut Effects) {
        self.files.delete_leftovers(effects);
    }

    /// Reports the replica's progress to the active broker.
    fn report(&mut self, stored: Position, effects: &mut Effects) {
        let Some(link) = self.link else { return };
        assert!(
            stored >= self.reported.0,
            "A6: a position that was reported as durable stays stored"
        );
        let (durable, taken) = (self.reported.0, self.files.taken());
        if matches!(self.phase, Phase::Following) && stored > durable {
            self.reported.0 = stored;
            let durable = Message::Durable(stored);
            effects.peers.push(PeerRequest::Say(link, durable));
        }
        if taken > self.reported.1 {
            self.reported.1 = taken;
            let taken = Message::Taken(taken);
            effects.peers.push(PeerRequest::Say(link, taken));
        }
    }

    /// Asks the active broker to rewrite the live records up to `last`, once on each link.
    pub fn request_compaction(&mut self, last: Position, effects: &mut Effects) {
        if last > self.compaction_requested {
            self.compaction_requested = last;
            effects.send_to_peer(self.link, Message::Compact(last));
        }
    }

    /// Deletes files once the record that ends their use is stored.
    fn delete_unneeded_files(&mut self, stored: Position, state: &State, effects: &mut Effects) {
        // The waiting records may rely on one of these files.
        if !self.waiting.is_empty() {
            return;
        }
        while let Some((_, file)) = self.unneeded.pop_front_if(|(end, _)| *end <= stored) {
            if !state.needs(file) {
                self.files.delete(file, effects);
            }
        }
    }

    /// Ends the stream if everything received is stored, and returns whether it is. It deletes the files that only the
    /// former active broker could have completed: its uploads, and pages that are begun again.
    pub fn end_if_stored(
        &mut self,
        storage: &Storage,
        state: &State,
        effects: &mut Effects,
    ) -> bool {
        if storage.stored() < storage.appended() || !self.files.is_idle() {
            return false;
        }
        let mut files = std::mem::take(self).files;
        files.delete_staged(effects);
        files.delete_leftovers(effects);
        for file in files.files() {
            if !state.needs(file) {
                files.delete(file, effects);
            }
        }
        true
    }
}
