// SPDX-License-Identifier: Apache-2.0
//! The reads of pages and large bodies on a broker of a pair, where the engine is only one of their readers.

use std::collections::VecDeque;

use hind_engine::journal::file::File;
use hind_engine::journal::part::Part;

use crate::effect::Effects;
use crate::peer::LinkId;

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

    /// Reads a part of a file for the scrub or a repair.
    pub fn read_part(&mut self, part: Part, reader: fn(Part) -> Reader, effects: &mut Effects) {
        self.push(part.file, reader(part));
        effects.disk.push(part.request());
    }

    /// Removes the oldest read of the file, and returns its reader.
    pub fn answered(&mut self, file: File) -> Reader {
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
