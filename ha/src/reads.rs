// SPDX-License-Identifier: Apache-2.0
//! The reads of pages and large bodies on a broker of a pair, where the engine is only one of their readers.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use hind_engine::journal::file::File;
use hind_engine::journal::part::Part;
use hind_model::time::Instant;

use crate::effect::Effects;
use crate::peer::{LinkId, PIECE};

/// The pause before the failed reads for other brokers are repeated.
const RETRY: Duration = Duration::from_secs(1);

/// The reads of pages and large bodies that are not answered yet.
#[derive(Debug, Default)]
pub(crate) struct Reads {
    /// Those in flight, in order, each with its reader.
    asked: VecDeque<(File, Reader)>,
    /// Those for other brokers that have found the file unavailable, with the offset. Such a broker gets no answer meanwhile.
    failed: BTreeSet<(File, u64, Remote)>,
    retry_at: Option<Instant>,
}

/// Another broker as the recipient of a read.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Remote {
    /// It wants so many bytes, because its copy is damaged.
    Repair(LinkId, u32),
    /// It fetches the file.
    Fetch(LinkId),
    /// It gets so many bytes of a page as items of a merge.
    Merge(LinkId, u32),
}

impl Remote {
    fn link(self) -> LinkId {
        let (Self::Repair(link, _) | Self::Fetch(link) | Self::Merge(link, _)) = self;
        link
    }
}

/// The recipient of a read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Reader {
    /// The engine, which is given the part only if it is intact or beyond repair.
    Engine(Part),
    Scrub(Part),
    /// The replica, which verifies a file before it relies on it.
    Replica,
    Remote(Remote),
    /// None: the peer has joined again, and would mistake the result for the reply to a new request.
    Discard,
}

impl Reads {
    /// Registers a read that is sent to the disk.
    pub fn push(&mut self, file: File, reader: Reader) {
        self.asked.push_back((file, reader));
    }

    /// Reads a part of a file for the scrub or the replica.
    pub fn read_part(&mut self, part: Part, reader: Reader, effects: &mut Effects) {
        self.push(part.file, reader);
        effects.disk.push(part.request());
    }

    /// Reads for another broker.
    pub fn read_for(&mut self, remote: Remote, file: File, offset: u64, effects: &mut Effects) {
        let length = match remote {
            Remote::Repair(_, length) | Remote::Merge(_, length) => length,
            Remote::Fetch(_) => PIECE,
        };
        self.push(file, Reader::Remote(remote));
        effects.disk.push(file.read(offset, length));
    }

    /// Removes the oldest read of the file, and returns its reader.
    pub fn answered(&mut self, file: File) -> Reader {
        let at = self.asked.iter().position(|(of, _)| *of == file);
        let read = at.and_then(|at| self.asked.remove(at));
        let (_, reader) = read.expect("each completed read answers a registered request");
        reader
    }

    /// Has a read for another broker repeated, because its file is unavailable.
    pub fn retry_later(&mut self, now: Instant, remote: Remote, file: File, offset: u64) {
        self.failed.insert((file, offset, remote));
        self.retry_at.get_or_insert(now.after(RETRY));
    }

    pub fn deadline(&self) -> Option<Instant> {
        self.retry_at
    }

    /// Repeats the failed reads if that is due, for the links that are still open.
    pub fn retry(&mut self, now: Instant, is_open: impl Fn(LinkId) -> bool, effects: &mut Effects) {
        if self.retry_at.take_if(|at| *at <= now).is_some() {
            for (file, offset, remote) in std::mem::take(&mut self.failed) {
                if is_open(remote.link()) {
                    self.read_for(remote, file, offset, effects);
                }
            }
        }
    }

    /// The peer has joined again: drops the results of its earlier requests.
    pub fn forget_peer(&mut self) {
        self.failed
            .retain(|(.., it)| !matches!(it, Remote::Fetch(_)));
        for (_, reader) in &mut self.asked {
            if let Reader::Remote(Remote::Fetch(_)) = reader {
                *reader = Reader::Discard;
            }
        }
    }
}
