// SPDX-License-Identifier: Apache-2.0
//! The replica's side of replication: it appends and applies the active broker's records, and reports what it has synced.
//! A record waits until its files are synced, so at a takeover the replica has the whole state and every file that it
//! refers to.

use std::collections::VecDeque;

use bytes::{Bytes, BytesMut};
use hind_engine::storage::file::File;
use hind_engine::storage::record::Record;
use hind_engine::storage::request::{
    Completion, LargeCompletion, LargeRequest, PageCompletion, PageRequest, Request,
};
use hind_engine::storage::{Position, ReceivedUnits, StreamError};
use hind_model::time::Now;

use super::PAIRED;
use super::replica_files::ReplicaFiles;
use crate::activation::stage::Stage;
use crate::effect::Effects;
use crate::integrity::Integrity;
use crate::node::Node;
use crate::pair::Role;
use crate::peer::{FileMessage, LinkId, Message, PeerRequest};

/// The record stream from the active broker.
#[derive(Debug, Default)]
pub(crate) struct Stream {
    /// The link that carries it.
    link: Option<LinkId>,
    phase: Phase,
    /// Messages that have arrived and are not processed yet.
    arrived: VecDeque<Message>,
    /// Records that wait for their files.
    next: Option<ReceivedUnits>,
    files: ReplicaFiles,
    /// Files that no record after the given position needs.
    unneeded: VecDeque<(Position, File)>,
    /// The last `Durable` position and `Taken` count that were reported.
    reported: (Position, u64),
    /// The work budget has ended before the messages that had arrived.
    pub(crate) lags: bool,
}

/// What a stream waits for.
#[derive(Debug, Default)]
enum Phase {
    /// The disk, to complete the requests of the previous link.
    #[default]
    Joining,
    /// The lists of pages and of large bodies.
    Looking { lists: u8, found: Vec<File> },
    /// The files that the journal already refers to.
    Filling,
    /// More records.
    Following,
}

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

impl Stream {
    /// Starts again on another link, or on none.
    fn switch_link(&mut self, link: Option<LinkId>) {
        self.files.leave();
        *self = Self {
            link,
            files: std::mem::take(&mut self.files),
            ..Self::default()
        };
    }

    fn answered(&mut self, completion: Completion) {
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
            // A read for a merge that has ended.
            _ => return,
        };
        if let Phase::Looking { lists, found } = &mut self.phase {
            *lists += 1;
            found.extend(files);
        }
    }
}

impl Node {
    /// Receives records or a file message from the active broker.
    pub(super) fn receive(&mut self, link: LinkId, message: Message, effects: &mut Effects) {
        if self.followed() != Some(link) {
            // Sent before the active broker learnt that this one has left.
            return;
        }
        self.sync_stream_link();
        let replication = self.replication.as_mut().expect(PAIRED);
        let files = &mut replication.stream.files;
        match message {
            Message::File(file, FileMessage::Piece { offset, bytes }) => {
                files.piece(file, offset, bytes, effects);
            }
            Message::File(file, FileMessage::Gone) => files.gone(file, effects),
            message => replication.stream.arrived.push_back(message),
        }
    }

    /// The link to the active broker, if this broker is its replica.
    fn followed(&self) -> Option<LinkId> {
        let pair = &self.replication.as_ref().expect(PAIRED).pair;
        let follows = matches!(pair.role(), Role::Replica { .. });
        pair.partner().filter(|_| follows)
    }

    /// Resets the stream if its link has changed. What was not appended is sent again.
    fn sync_stream_link(&mut self) {
        let link = self.followed();
        let replication = self.replication.as_mut().expect(PAIRED);
        if replication.stream.link != link {
            replication.stream.switch_link(link);
            self.storage.leave_stream();
        }
    }

    /// Handles a completion about a file on a replica. Returns it on any other node.
    pub(super) fn on_file_written(&mut self, completion: Completion) -> Option<Completion> {
        let stands = matches!(self.activation, Stage::Standing | Stage::Arriving { .. });
        if !stands {
            return Some(completion);
        }
        let replication = self.replication.as_mut().expect(PAIRED);
        replication.stream.answered(completion);
        None
    }

    /// Processes the stream as far as its files are synced.
    fn take_stream(&mut self, now: Now, effects: &mut Effects) {
        self.sync_stream_link();
        let stream = &mut self.replication.as_mut().expect(PAIRED).stream;
        let Some(link) = stream.link else { return };
        match &mut stream.phase {
            Phase::Joining if stream.files.is_idle() => {
                stream.phase = Phase::Looking {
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
                let (found, needed) = (std::mem::take(found), self.engine.state().files());
                stream.files.begin(&found, &needed, effects);
                self.engine.take_unneeded_files();
                stream.phase = Phase::Filling;
            }
            // Waiting for the disk, or already following.
            _ => {}
        }
        // A replica that has fallen behind must still answer heartbeats, or the active broker drops it.
        let limit = self.engine.work_done().saturating_add(self.work_budget);
        let mut is_spent = false;
        while !is_spent && self.may_take_next() && self.take_next(now, link, effects) {
            is_spent = self.engine.work_done() >= limit;
        }
        let stream = &mut self.replication.as_mut().expect(PAIRED).stream;
        stream.lags = is_spent && !stream.arrived.is_empty();
        stream.files.fetch(link, effects);
    }

    fn may_take_next(&mut self) -> bool {
        let stream = &mut self.replication.as_mut().expect(PAIRED).stream;
        let begun = matches!(stream.phase, Phase::Filling | Phase::Following);
        let goes_on = begun && !stream.files.lacks();
        if goes_on {
            stream.phase = Phase::Following;
        }
        goes_on
    }

    /// Processes the next message of the stream, and returns whether there was one.
    fn take_next(&mut self, now: Now, link: LinkId, effects: &mut Effects) -> bool {
        let stream = &mut self.replication.as_mut().expect(PAIRED).stream;
        if let Some(stretch) = stream.next.take() {
            assert!(
                !stream.files.lacks(),
                "a replica appends a record only when its files are synced"
            );
            let (engine, before) = (&mut self.engine, self.storage.appended());
            self.storage
                .take(stretch, &mut |live, _, record| engine.follow(&record, live));
            let end = self.storage.appended();
            assert!(
                end >= before,
                "the position of a replica's journal never falls"
            );
            let gone = self.engine.take_unneeded_files().into_iter();
            stream.unneeded.extend(gone.map(|file| (end, file)));
            return true;
        }
        match stream.arrived.pop_front() {
            Some(Message::Records(pieces)) => match self.storage.read_ahead(concat(pieces)) {
                Ok(stretch) => {
                    let files = stretch.records().flat_map(Record::files);
                    stream.files.need(files, effects);
                    stream.next = Some(stretch);
                }
                Err(error) if self.has_only_stale_segments() => {
                    let cause = error.to_string();
                    Integrity::EmptyJournalCleared { cause }.log(effects);
                    self.clear_log(effects);
                    return false;
                }
                Err(error) => self.refuse_stream(now, link, &error, effects),
            },
            Some(Message::File(file, FileMessage::Delete)) => {
                stream.unneeded.push_back((self.storage.appended(), file));
            }
            Some(Message::File(file, message)) => stream.files.mirror(file, message, effects),
            Some(_) => unreachable!("only records and file messages are queued"),
            None => return false,
        }
        true
    }

    /// Whether a power loss has left segments without a complete record. They would pass for the lost beginning of a
    /// journal that starts after position 1.
    fn has_only_stale_segments(&self) -> bool {
        self.storage.appended() == Position(0) && self.storage.clear_request().is_some()
    }

    fn refuse_stream(
        &mut self,
        now: Now,
        link: LinkId,
        error: &StreamError,
        effects: &mut Effects,
    ) {
        let (peer, cause) = (self.peer_address(), error.to_string());
        Integrity::StreamRejected { peer, cause }.log(effects);
        self.hang_up(now, link, effects);
        self.sync_stream_link();
    }

    /// The end of a turn of a node that does not serve.
    pub(crate) fn finish_replica(&mut self, now: Now, effects: &mut Effects) {
        self.restart_unanswered_merge(now, effects);
        self.take_stream(now, effects);
        self.engine.continue_following(self.storage.live());
        if let Some(batch) = self.storage.take_batch() {
            self.write_batch(batch, effects);
        }
        self.delete_unneeded_files(effects);
        self.report(effects);
        self.serve_if_arrived(now, effects);
    }

    /// Reports the replica's progress to the active broker.
    fn report(&mut self, effects: &mut Effects) {
        let stored = self.storage.stored();
        let stream = &mut self.replication.as_mut().expect(PAIRED).stream;
        let Some(link) = stream.link else { return };
        assert!(
            stored >= stream.reported.0,
            "A6: a position that was reported as durable stays stored"
        );
        let (durable, taken) = (stream.reported.0, stream.files.taken());
        if matches!(stream.phase, Phase::Following) && stored > durable {
            stream.reported.0 = stored;
            let durable = Message::Durable(stored);
            effects.peers.push(PeerRequest::Say(link, durable));
        }
        if taken > stream.reported.1 {
            stream.reported.1 = taken;
            let taken = Message::Taken(taken);
            effects.peers.push(PeerRequest::Say(link, taken));
        }
    }

    /// Deletes files once the record that ends their use is stored.
    fn delete_unneeded_files(&mut self, effects: &mut Effects) {
        let stored = self.storage.stored();
        let stream = &mut self.replication.as_mut().expect(PAIRED).stream;
        // The waiting records may rely on one of these files.
        if stream.next.is_some() {
            return;
        }
        while let Some((_, file)) = stream.unneeded.pop_front_if(|(end, _)| *end <= stored) {
            if !self.engine.state().needs(file) {
                stream.files.delete(file, effects);
            }
        }
    }

    /// Serves as soon as everything received is stored. First deletes the files that only the former active broker could
    /// have completed: its uploads, and pages that are begun again.
    pub(super) fn serve_if_arrived(&mut self, now: Now, effects: &mut Effects) {
        let Stage::Arriving { branch } = self.activation else {
            return;
        };
        let replication = self.replication.as_mut().expect(PAIRED);
        if self.storage.stored() < self.storage.appended() || !replication.stream.files.is_idle() {
            return;
        }
        let mut files = std::mem::take(&mut replication.stream).files;
        for file in files.files() {
            if !self.engine.state().needs(file) {
                files.delete(file, effects);
            }
        }
        self.begin(now, branch, effects);
    }
}
