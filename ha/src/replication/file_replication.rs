// SPDX-License-Identifier: Apache-2.0
//! Replicates page and large-message files to the backup, and sends it those that it lacks.

use hind_engine::journal::Position;
use hind_engine::journal::file::File;
use hind_engine::journal::part::Part;
use hind_engine::journal::request::{
    Completion, LargeCompletion, LargeRequest, PageCompletion, PageRequest, Request,
};
use hind_engine::state::State;
use hind_model::time::Instant;

use super::Replication;
use crate::effect::Effects;
use crate::integrity::Scrub;
use crate::peer::{FileMessage, LinkId, Message, PIECE, PeerRequest};
use crate::reads::Reader;

/// What a request does to a file.
enum FileAccess {
    Read(u64, u32),
    Change(FileMessage),
}

fn file_access(request: &Request) -> Option<(File, FileAccess)> {
    let append = |offset: &u64, pieces| {
        let offset = *offset;
        FileAccess::Change(FileMessage::Append { offset, pieces })
    };
    Some(match request {
        Request::Page(request) => match request {
            PageRequest::Append {
                page,
                offset,
                pieces,
            } => (File::Page(*page), append(offset, pieces.clone())),
            PageRequest::Seal(page) => (File::Page(*page), FileAccess::Change(FileMessage::Seal)),
            PageRequest::Delete(page) => {
                (File::Page(*page), FileAccess::Change(FileMessage::Delete))
            }
            PageRequest::Read {
                page,
                offset,
                length,
            } => (File::Page(*page), FileAccess::Read(*offset, *length)),
            PageRequest::List | PageRequest::SetAside(_) | PageRequest::Patch { .. } => {
                return None;
            }
        },
        Request::Large(request) => match request {
            LargeRequest::Append {
                body,
                offset,
                bytes,
            } => (File::Body(*body), append(offset, vec![bytes.clone()])),
            LargeRequest::Seal(body) => (File::Body(*body), FileAccess::Change(FileMessage::Seal)),
            LargeRequest::Delete(body) => {
                (File::Body(*body), FileAccess::Change(FileMessage::Delete))
            }
            LargeRequest::Read {
                body,
                offset,
                length,
            } => (File::Body(*body), FileAccess::Read(*offset, *length)),
            LargeRequest::List | LargeRequest::SetAside(_) | LargeRequest::Patch { .. } => {
                return None;
            }
        },
        _ => return None,
    })
}

/// The file of which a read has been answered, and the offset.
fn read(completion: &Completion) -> Option<(File, u64)> {
    match completion {
        Completion::Page(
            PageCompletion::Read { page, offset, .. }
            | PageCompletion::Unreadable { page, offset, .. },
        ) => Some((File::Page(*page), *offset)),
        Completion::Large(
            LargeCompletion::Read { body, offset, .. }
            | LargeCompletion::Unreadable { body, offset, .. },
        ) => Some((File::Body(*body), *offset)),
        _ => None,
    }
}

/// The reply to the peer. A failed read is usual for a deleted file; the scrub reports one that is still needed.
fn answer(completion: Completion) -> FileMessage {
    match completion {
        Completion::Page(PageCompletion::Read { offset, bytes, .. })
        | Completion::Large(LargeCompletion::Read { offset, bytes, .. }) => {
            FileMessage::Piece { offset, bytes }
        }
        _ => FileMessage::Gone,
    }
}

/// Whether the request deletes a file.
fn is_delete(request: &Request) -> bool {
    matches!(
        request,
        Request::Page(PageRequest::Delete(_)) | Request::Large(LargeRequest::Delete(_))
    )
}

impl Replication {
    /// Submits the engine's disk requests, and mirrors their changes to the replica. A delete waits for the replica.
    pub fn ask_disk(
        &mut self,
        mut requests: Vec<Request>,
        stored: Position,
        state: &State,
        effects: &mut Effects,
    ) {
        if self.gate_limit().is_some_and(|limit| limit < stored) {
            let deletes = requests.extract_if(.., |request| is_delete(request));
            self.deferred_deletes
                .extend(deletes.map(|request| (stored, request)));
        }
        self.submit_and_mirror(requests, state, effects);
    }

    fn submit_and_mirror(&mut self, requests: Vec<Request>, state: &State, effects: &mut Effects) {
        let partner = self.pair.partner();
        for (file, access) in requests.iter().filter_map(file_access) {
            let change = match access {
                FileAccess::Read(offset, length) => {
                    let file_size = match file {
                        File::Page(_) => state.file_size(file),
                        // The engine reads whole chunks, and none beyond the end.
                        File::Body(_) => Some(offset + u64::from(length)),
                    };
                    let part = Part {
                        file,
                        offset,
                        length,
                        file_size,
                    };
                    self.reads.push(file, Reader::Engine(part));
                    continue;
                }
                FileAccess::Change(change) => change,
            };
            let feed = self.feed.as_mut();
            if let Some(link) = partner.filter(|_| feed.is_some_and(|it| it.mirrors(&change))) {
                let message = Message::File(file, change);
                effects.peers.push(PeerRequest::Say(link, message));
            }
        }
        effects.disk.extend(requests);
    }

    /// Deletes files once the replica has synced the record that ends their use. Until then it may be fetching them, and
    /// would need them after a takeover.
    pub fn release_deferred_deletes(
        &mut self,
        stored: Position,
        state: &State,
        effects: &mut Effects,
    ) {
        let durable = self.durable(stored);
        let known = self
            .deferred_deletes
            .partition_point(|(at, _)| *at <= durable);
        if known > 0 {
            let deletes = self
                .deferred_deletes
                .drain(..known)
                .map(|(_, request)| request);
            let deletes = deletes.collect();
            self.submit_and_mirror(deletes, state, effects);
        }
    }

    /// The peer wants a file from this offset on.
    pub fn read_for_peer(&mut self, link: LinkId, file: File, offset: u64, effects: &mut Effects) {
        // Otherwise the request has crossed the end of the feed or merge.
        if self.feed.is_some() || self.outgoing_merge.is_some() {
            self.reads.push(file, Reader::Peer(link));
            effects.disk.push(file.read(offset, PIECE));
        }
    }

    /// The peer wants a part of a file, because its own copy is damaged.
    pub fn read_for_repair(
        &mut self,
        link: LinkId,
        file: File,
        offset: u64,
        length: u32,
        effects: &mut Effects,
    ) {
        self.reads.push(file, Reader::Repair(link));
        effects.disk.push(file.read(offset, length));
    }

    /// Passes a completed read to its reader. Returns it if that is the engine or the merge, and any other completion.
    pub fn route_read(
        &mut self,
        now: Instant,
        completion: Completion,
        state: &State,
        scrub: &mut Scrub,
        effects: &mut Effects,
    ) -> Option<Completion> {
        let Some((file, offset)) = read(&completion) else {
            return Some(completion);
        };
        match self.reads.answered(file) {
            Reader::Engine(part) => return self.repairs.hold_if_damaged(part, completion, state),
            Reader::Merge => return Some(completion),
            Reader::Scrub(part) => self
                .repairs
                .part_scrubbed(now, part, &completion, state, scrub),
            Reader::Retry(part) => self.repairs.part_read_again(part, completion),
            Reader::Repair(link) => {
                let bytes = match answer(completion) {
                    FileMessage::Piece { bytes, .. } => bytes,
                    _ => bytes::Bytes::new(),
                };
                let message = Message::File(file, FileMessage::Copy { offset, bytes });
                effects.peers.push(PeerRequest::Say(link, message));
            }
            Reader::Peer(link) => {
                let message = Message::File(file, answer(completion));
                effects.peers.push(PeerRequest::Say(link, message));
            }
            Reader::Discard => {}
        }
        None
    }
}
