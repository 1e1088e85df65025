// SPDX-License-Identifier: Apache-2.0
//! [`Archiver`]: keeps a snapshot's files while `hind backup` reads them, and gives up a reader that would fill the disk.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hind_engine::engine::Engine;
use hind_engine::journal::Storage;
use hind_engine::journal::file::File;
use hind_engine::journal::request::{LargeRequest, PageRequest, Request};
use hind_engine::management::archive::ArchiveRequest;
use hind_model::id::QueueId;
use hind_model::time::{Instant, Now};

use crate::effect::{Effects, HostCommand};
use crate::identity::NodeState;
use crate::snapshot::{ArchiveCommand, ArchivePart, Snapshot};

/// How long a reader may take to ask for the next part.
const IDLE_MAX: Duration = Duration::from_secs(60);
/// By how many bytes the journal may grow while a snapshot keeps it from being compacted.
const GROWTH_MAX: u64 = 4 << 30;

/// The one archive that a node sends at a time.
///
/// *Invariants*: the host reads one part at a time, and only after the snapshot is stored; a part reaches the reader only if its
/// files were kept throughout the read.
#[derive(Debug, Default)]
pub(crate) struct Archiver {
    requests: Vec<ArchiveRequest>,
    transfer: Option<Box<Transfer>>,
    /// Snapshots so far.
    count: u64,
}

/// The parts of a serving node that an archive needs.
pub(crate) struct Serving<'a> {
    pub now: Now,
    pub identity: &'a NodeState,
    pub engine: &'a mut Engine,
    pub storage: &'a mut Storage,
    pub effects: &'a mut Effects,
}

#[derive(Debug)]
struct Transfer {
    snapshot: Arc<Snapshot>,
    queue: QueueId,
    awaits: Awaited,
    /// The part that the host has read, until the end of the turn.
    part: Option<ArchivePart>,
    /// How many of the snapshot's pages and bodies are read.
    files_done: usize,
    /// The unread files that the engine has deleted.
    deleted: BTreeSet<File>,
    /// The size of the journal at the snapshot.
    journal_bytes: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Awaited {
    /// The disk, to store the snapshot's last record.
    Disk,
    /// The host, to read a part.
    Host,
    /// The reader, to ask for a part by this time.
    Reader(Instant),
}

impl Archiver {
    /// Whether [`Archiver::advance`] has to be called in this turn.
    pub fn is_busy(&self) -> bool {
        self.transfer.is_some() || !self.requests.is_empty()
    }

    pub fn request(&mut self, request: ArchiveRequest) {
        self.requests.push(request);
    }

    /// Takes the host's answer, unless its archive was given up.
    pub fn part_read(&mut self, part: ArchivePart) {
        if let Some(transfer) = self
            .transfer
            .as_mut()
            .filter(|it| it.snapshot.number == part.number)
        {
            assert_eq!(transfer.awaits, Awaited::Host, "a part answers a read");
            transfer.part = Some(part);
        }
    }

    /// Takes the deletions of unread files out of the engine's disk requests.
    pub fn defer_deletes(&mut self, requests: &mut Vec<Request>) {
        if let Some(transfer) = &mut self.transfer {
            requests.retain(|request| !transfer.defers(request));
        }
    }

    pub fn deadline(&self, now: Instant, engine: &Engine, storage: &Storage) -> Option<Instant> {
        let transfer = self.transfer.as_ref()?;
        match transfer.awaits {
            _ if transfer.obstacle(now, engine, storage).is_some() => Some(now),
            Awaited::Reader(until) => Some(until),
            Awaited::Disk | Awaited::Host => None,
        }
    }

    /// The node serves no longer, and will end. The next start deletes the files that were kept.
    pub fn abandon(&mut self, effects: &mut Effects) {
        self.requests.clear();
        if self.transfer.take().is_some() {
            let end = ArchiveCommand::End(Err("the broker is no longer active".to_owned()));
            effects.doors.push(HostCommand::Archive(end));
        }
    }

    /// Returns whether the engine or the storage has something to finish.
    pub fn advance(&mut self, node: &mut Serving<'_>) -> bool {
        let has_acted = self.continue_transfer(node) || !self.requests.is_empty();
        for request in std::mem::take(&mut self.requests) {
            let queue = request.queue;
            if let Err(why) = self.accept(request, node) {
                node.answer(queue, Err(why.to_owned()));
            }
        }
        if let Some(transfer) = &mut self.transfer
            && transfer.awaits == Awaited::Disk
            && node.storage.stored() >= transfer.snapshot.end
        {
            transfer.awaits = Awaited::Host;
            node.command(ArchiveCommand::Read);
        }
        has_acted
    }

    fn accept(
        &mut self,
        request: ArchiveRequest,
        node: &mut Serving<'_>,
    ) -> Result<(), &'static str> {
        match (request.begun_by, &mut self.transfer) {
            _ if !node.storage.settings().persistence => {
                return Err("persistence-enabled is false, so the broker has no data to back up");
            }
            (Some(_), Some(_)) => {
                return Err("another backup is running; try again when it has ended");
            }
            (Some(user), None) => {
                self.count += 1;
                self.transfer = Some(Box::new(Transfer::begin(
                    self.count,
                    user,
                    request.queue,
                    node,
                )));
            }
            (None, Some(it))
                if it.queue == request.queue && matches!(it.awaits, Awaited::Reader(_)) =>
            {
                it.awaits = Awaited::Disk;
            }
            (None, _) => return Err("no backup waits for a request of this reader"),
        }
        Ok(())
    }

    /// Passes a part on, or ends the transfer. Returns whether it has done either.
    fn continue_transfer(&mut self, node: &mut Serving<'_>) -> bool {
        let Some(transfer) = &mut self.transfer else {
            return false;
        };
        let all = transfer.snapshot.segments.len() + transfer.snapshot.files.len();
        let (bytes, done) = match (
            transfer.part.take(),
            transfer.obstacle(node.now.monotonic, node.engine, node.storage),
        ) {
            (_, Some(why)) => (Err(why.to_owned()), all),
            (Some(part), None) if part.bytes.is_err() => (part.bytes, all),
            (Some(part), None) => (part.bytes, part.done),
            (None, None) => return false,
        };
        transfer.release(done, node.storage);
        transfer.awaits = Awaited::Reader(node.now.monotonic.after(IDLE_MAX));
        node.answer(transfer.queue, bytes.clone());
        if done == all {
            self.transfer = None;
            node.command(ArchiveCommand::End(bytes.map(drop)));
        }
        true
    }
}

impl Transfer {
    fn begin(number: u64, user: Arc<str>, queue: QueueId, node: &mut Serving<'_>) -> Self {
        let snapshot = Arc::new(Snapshot {
            number,
            user,
            identity: node.identity.clone(),
            level: node.storage.level(),
            end: node.storage.appended(),
            segments: node.storage.snapshot(),
            files: Vec::from_iter(node.engine.state().files()),
        });
        node.storage
            .keep_for_snapshot(snapshot.segments.first().map(|it| it.0));
        node.engine.snapshot_taken();
        node.command(ArchiveCommand::Begin(Arc::clone(&snapshot)));
        Self {
            snapshot,
            queue,
            awaits: Awaited::Disk,
            part: None,
            files_done: 0,
            deleted: BTreeSet::new(),
            journal_bytes: node.storage.footprint().total_bytes,
        }
    }

    fn defers(&mut self, request: &Request) -> bool {
        let file = match request {
            Request::Page(PageRequest::Delete(page)) => File::Page(*page),
            Request::Large(LargeRequest::Delete(body)) => File::Body(*body),
            _ => return false,
        };
        let is_unread = self.snapshot.files[self.files_done..]
            .binary_search(&file)
            .is_ok();
        self.deleted.extend(is_unread.then_some(file));
        is_unread
    }

    /// Stops keeping the first `done` segments and files.
    fn release(&mut self, done: usize, storage: &mut Storage) {
        let Snapshot {
            segments, files, ..
        } = &*self.snapshot;
        storage.keep_for_snapshot(segments.get(done).map(|it| it.0));
        self.files_done = done.saturating_sub(segments.len());
        let unread = files
            .get(self.files_done)
            .map(|it| self.deleted.split_off(it));
        let read = std::mem::replace(&mut self.deleted, unread.unwrap_or_default());
        storage.ask_all(read.into_iter().map(File::delete));
    }

    /// Why the transfer must be given up, if it must.
    fn obstacle(&self, now: Instant, engine: &Engine, storage: &Storage) -> Option<&'static str> {
        let holds_journal = storage.is_held_by_snapshot();
        if engine.state().queues.get(self.queue).is_none() {
            Some("the reader has disconnected")
        } else if matches!(self.awaits, Awaited::Reader(until) if until <= now) {
            Some("the reader has taken nothing for 60 s")
        } else if storage.is_space_scarce() && (holds_journal || !self.deleted.is_empty()) {
            Some(
                "the broker's disk is full, and the backup kept files that the broker needs no longer",
            )
        } else if holds_journal && storage.footprint().total_bytes > self.journal_bytes + GROWTH_MAX
        {
            Some("the reader is too slow, so that the journal has grown by 4 GiB")
        } else {
            None
        }
    }
}

impl Serving<'_> {
    fn answer(&mut self, queue: QueueId, part: Result<Bytes, String>) {
        self.engine
            .answer_archive(queue, part, &mut self.effects.turn(self.now, self.storage));
    }

    fn command(&mut self, command: ArchiveCommand) {
        self.effects.doors.push(HostCommand::Archive(command));
    }
}
