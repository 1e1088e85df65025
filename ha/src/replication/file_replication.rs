// SPDX-License-Identifier: Apache-2.0
//! Replicates page and large-message files to the backup, and sends it those that it lacks.

use std::collections::VecDeque;

use hind_engine::storage::file::File;
use hind_engine::storage::part::Part;
use hind_engine::storage::request::{
    Completion, LargeCompletion, LargeRequest, PageCompletion, PageRequest, Request,
};
use hind_model::time::Now;

use super::PAIRED;
use crate::effect::Effects;
use crate::node::Node;
use crate::peer::{FileMessage, LinkId, Message, PIECE, PeerRequest};

/// The reads of pages and large bodies that are in flight, in order, each with its reader.
#[derive(Debug, Default)]
pub(crate) struct Reads(VecDeque<(File, Reader)>);

/// The recipient of a read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Reader {
    /// The engine, which is given the part only if it is intact or beyond repair.
    Engine(Part),
    /// The merge of this broker's tail into the active broker.
    Merge,
    Scrub(Part),
    /// Another attempt at a part that was damaged.
    Retry(Part),
    /// The peer, whose copy is damaged.
    Repair(LinkId),
    /// The peer, which fetches the file.
    Peer(LinkId),
    /// None: the peer has joined again, and would mistake the result for the reply to a new request.
    Discard,
}

impl Reads {
    /// Registers a read that is sent to the disk.
    pub fn push(&mut self, file: File, reader: Reader) {
        self.0.push_back((file, reader));
    }

    /// Removes the oldest read of the file, and returns its reader.
    fn answered(&mut self, file: File) -> Reader {
        let at = self.0.iter().position(|(of, _)| *of == file);
        let read = at.and_then(|at| self.0.remove(at));
        let (_, reader) = read.expect("each completed read answers a registered request");
        reader
    }

    /// The peer has joined again: drops the results of its earlier requests.
    pub fn forget_peer(&mut self) {
        for (_, reader) in &mut self.0 {
            if let Reader::Peer(_) = reader {
                *reader = Reader::Discard;
            }
        }
    }
}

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

impl Node {
    /// Submits the engine's disk requests, and mirrors their changes to the replica. A delete waits for the replica.
    pub(crate) fn ask_disk(&mut self, mut requests: Vec<Request>, effects: &mut Effects) {
        let stored = self.storage.stored();
        if let Some(replication) = &mut self.replication
            && replication.gate_limit().is_some_and(|limit| limit < stored)
        {
            let deletes = requests.extract_if(.., |request| is_delete(request));
            replication
                .deferred_deletes
                .extend(deletes.map(|request| (stored, request)));
        }
        self.submit_and_mirror(requests, effects);
    }

    fn submit_and_mirror(&mut self, requests: Vec<Request>, effects: &mut Effects) {
        if let Some(replication) = &mut self.replication {
            let partner = replication.pair.partner();
            for (file, access) in requests.iter().filter_map(file_access) {
                let change = match access {
                    FileAccess::Read(offset, length) => {
                        let file_size = match file {
                            File::Page(_) => self.engine.state().file_size(file),
                            // The engine reads whole chunks, and none beyond the end.
                            File::Body(_) => Some(offset + u64::from(length)),
                        };
                        let part = Part {
                            file,
                            offset,
                            length,
                            file_size,
                        };
                        replication.reads.push(file, Reader::Engine(part));
                        continue;
                    }
                    FileAccess::Change(change) => change,
                };
                let feed = replication.feed.as_mut();
                if let Some(link) = partner.filter(|_| feed.is_some_and(|it| it.mirrors(&change))) {
                    let message = Message::File(file, change);
                    effects.peers.push(PeerRequest::Say(link, message));
                }
            }
        }
        effects.disk.extend(requests);
    }

    /// Deletes files once the replica has synced the record that ends their use. Until then it may be fetching them, and
    /// would need them after a takeover.
    pub(crate) fn release_deferred_deletes(&mut self, effects: &mut Effects) {
        let durable = self.durable();
        let Some(replication) = &mut self.replication else {
            return;
        };
        let known = replication
            .deferred_deletes
            .partition_point(|(at, _)| *at <= durable);
        if known > 0 {
            let deletes = replication
                .deferred_deletes
                .drain(..known)
                .map(|(_, request)| request);
            let deletes = deletes.collect();
            self.submit_and_mirror(deletes, effects);
        }
    }

    /// Reads a part of a file for the scrub or a repair.
    pub(crate) fn read_part(
        &mut self,
        part: Part,
        reader: fn(Part) -> Reader,
        effects: &mut Effects,
    ) {
        let replication = self.replication.as_mut().expect(PAIRED);
        replication.reads.push(part.file, reader(part));
        effects.disk.push(part.request());
    }

    /// The peer wants a file from this offset on.
    pub(super) fn read_for_peer(
        &mut self,
        link: LinkId,
        file: File,
        offset: u64,
        effects: &mut Effects,
    ) {
        let replication = self.replication.as_mut().expect(PAIRED);
        // Otherwise the request has crossed the end of the feed or merge.
        if replication.feed.is_some() || replication.outgoing_merge.is_some() {
            replication.reads.push(file, Reader::Peer(link));
            effects.disk.push(file.read(offset, PIECE));
        }
    }

    /// Passes a completed read to its reader. Returns it if that is the engine or the merge, and any other completion.
    pub(super) fn route_read(
        &mut self,
        now: Now,
        completion: Completion,
        effects: &mut Effects,
    ) -> Option<Completion> {
        let Some((file, offset)) = read(&completion) else {
            return Some(completion);
        };
        let replication = self.replication.as_mut().expect(PAIRED);
        match replication.reads.answered(file) {
            Reader::Engine(part) => return self.hold_if_damaged(part, completion),
            Reader::Merge => return Some(completion),
            Reader::Scrub(part) => self.part_scrubbed(now, part, &completion),
            Reader::Retry(part) => self.part_read_again(part, completion),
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
