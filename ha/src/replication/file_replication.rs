// SPDX-License-Identifier: Apache-2.0
//! Replicates page and large-message files to the backup, and sends it those that it lacks.

use bytes::Bytes;
use hind_engine::journal::Position;
use hind_engine::journal::file::File;
use hind_engine::journal::part::Part;
use hind_engine::journal::request::{Completion, FileRead, LargeRequest, PageRequest, Request};
use hind_engine::state::State;
use hind_model::time::Instant;

use super::Replication;
use crate::effect::Effects;
use crate::integrity::{Scrub, has_file};
use crate::peer::{FileMessage, LinkId, Message, PeerRequest};
use crate::reads::{Reader, Remote};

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
            self.reads
                .read_for(Remote::Fetch(link), file, offset, effects);
        }
    }

    /// Another broker wants a part of a file, because its own copy is damaged.
    pub fn read_for_repair(
        &mut self,
        link: LinkId,
        file: File,
        (offset, length): (u64, u32),
        state: &State,
        effects: &mut Effects,
    ) {
        // A spare's file of a page that is not sealed may have messages that the active broker has never had.
        if !self.pair.serves() && self.followed().is_none() && !state.needs(file) {
            let bytes = Bytes::new();
            let none = Message::File(file, FileMessage::Copy { offset, bytes });
            return effects.peers.push(PeerRequest::Say(link, none));
        }
        // D17. An empty answer would tell that no copy exists; without one, the other broker asks again.
        if !self.stream.offer(file) {
            return;
        }
        self.reads
            .read_for(Remote::Repair(link, length), file, offset, effects);
    }

    /// Passes a completed read to its reader. Returns it if that is the engine, and any other completion.
    pub fn route_read(
        &mut self,
        now: Instant,
        completion: Completion,
        state: &State,
        scrub: &mut Scrub,
        effects: &mut Effects,
    ) -> Option<Completion> {
        let Some(read) = completion.file_read() else {
            return Some(completion);
        };
        match self.reads.answered(read.file) {
            Reader::Engine(part) => {
                return self.repairs.hold_if_faulty(now, part, completion, state);
            }
            Reader::Scrub(part) => self
                .repairs
                .part_scrubbed(now, part, read.result, state, scrub),
            Reader::Replica => self.stream.part_read(read, effects),
            Reader::Remote(remote) => self.answer_remote(now, remote, read, state, effects),
            Reader::Discard => {}
        }
        None
    }

    /// Another broker takes "no such file" for final, so it gets that answer only if the journal has released the file.
    fn answer_remote(
        &mut self,
        now: Instant,
        remote: Remote,
        read: FileRead<'_>,
        state: &State,
        effects: &mut Effects,
    ) {
        let FileRead { file, offset, .. } = read;
        // A passive broker has no use for the file of a page that is not sealed.
        let is_needed = state.needs(file) || self.pair.serves() && has_file(state, file);
        if read.result.is_err() && is_needed && !self.leaves_out_files(now) {
            return self.reads.retry_later(now, remote, file, offset);
        }
        let bytes = read.result.cloned().unwrap_or_default();
        let (link, message) = match remote {
            Remote::Merge(..) => {
                return self.on_merge_page_read((file, offset), &bytes, state, effects);
            }
            Remote::Repair(link, _) => (link, FileMessage::Copy { offset, bytes }),
            Remote::Fetch(link) if read.result.is_err() => (link, FileMessage::Gone),
            Remote::Fetch(link) => (link, FileMessage::Piece { offset, bytes }),
        };
        let message = Message::File(file, message);
        effects.peers.push(PeerRequest::Say(link, message));
    }
}
