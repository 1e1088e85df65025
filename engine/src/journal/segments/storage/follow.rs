// SPDX-License-Identifier: Apache-2.0
//! The journal of a replica: the active broker's records, unchanged, in segments of its own. FORMAT.md, "Epochs and replicas".

use std::fmt;

use bytes::Bytes;

use super::Storage;
use crate::journal::Position;
use crate::journal::record::{LastAddress, Record, kind};
use crate::journal::segments::head::{HEAD, Head, record_size};
use crate::journal::segments::header::POSITION_MAX;
use crate::journal::segments::manifest::PeerSynced;
use crate::journal::segments::replay::Visitor;

/// Why a piece of the replication stream was refused. None of it was accepted: the replica must disconnect, and the next stream
/// starts after [`Storage::appended`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StreamError {
    /// The offset of the refused record in the piece, in bytes.
    pub offset: usize,
    /// The expected position.
    pub next: Position,
    /// What is wrong with it.
    pub what: &'static str,
}

impl fmt::Display for StreamError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "invalid replication stream: expected record {}, but the record at byte {} {}",
            self.next.0, self.offset, self.what
        )
    }
}

impl std::error::Error for StreamError {}

/// What a replica has read and not yet appended.
#[derive(Debug, Default)]
pub(super) struct Follower {
    /// The records of an incomplete unit.
    unit: Vec<Received>,
    near: LastAddress,
    /// The *synced* position of the stream's latest note.
    peer_synced: PeerSynced,
}

/// A record of the stream with a valid checksum.
#[derive(Debug)]
struct Received {
    head: Head,
    record: Record,
    /// Head, payload and padding.
    bytes: Bytes,
}

impl Received {
    /// Splits the first record off a piece, or returns why it is invalid.
    fn split_off(piece: &mut Bytes, near: &mut LastAddress) -> Result<Self, &'static str> {
        let (head, payload) =
            Head::verify_foreign(piece).ok_or("is incomplete or has a bad checksum")?;
        let size = record_size(head.payload);
        let zeros = piece.get(HEAD + head.payload..size);
        if zeros.is_none_or(|zeros| zeros.iter().any(|byte| *byte != 0)) {
            return Err("has invalid padding");
        }
        let record = Record::decode(head.kind, payload, near)
            .filter(|record| head.suits(record))
            .ok_or("has an unknown format")?;
        Ok(Self {
            head,
            record,
            bytes: piece.split_to(size),
        })
    }
}

/// Complete units from the replication stream that are verified and not yet appended.
#[derive(Debug)]
pub struct ReceivedUnits(Vec<Received>);

impl ReceivedUnits {
    /// The records, in order.
    pub fn records(&self) -> impl Iterator<Item = &Record> {
        self.0.iter().map(|received| &received.record)
    }

    /// Splits before each unit that has such a record. The results are to be [taken](Storage::take) in order.
    #[doc(hidden)]
    pub fn split_before(self, begins: impl Fn(&Record) -> bool) -> Vec<Self> {
        let (mut stretches, mut unit) = (Vec::<Self>::new(), Vec::new());
        for received in self.0 {
            let is_last = !received.head.more;
            unit.push(received);
            if is_last {
                match stretches.last_mut() {
                    Some(last) if !unit.iter().any(|it| begins(&it.record)) => {
                        last.0.append(&mut unit)
                    }
                    _ => stretches.push(Self(std::mem::take(&mut unit))),
                }
            }
        }
        assert!(unit.is_empty(), "only complete units are read ahead");
        stretches
    }
}

/// The head of the last record read.
fn last<'a>(unit: &'a [Received], whole: &'a [Received]) -> Option<&'a Head> {
    unit.last().or(whole.last()).map(|last| &last.head)
}

impl Storage {
    /// A replica takes a piece of the stream: [`read_ahead`](Self::read_ahead), and at once [`take`](Self::take).
    ///
    /// # Errors
    /// As for [`read_ahead`](Self::read_ahead).
    pub fn follow(&mut self, bytes: Bytes, out: &mut Visitor<'_>) -> Result<(), StreamError> {
        let units = self.read_ahead(bytes)?;
        self.take(units, out);
        Ok(())
    }

    /// Verifies a piece of the stream: complete records, as [`Batch::stream`](crate::journal::request::Batch::stream) and
    /// [`Content::stream`](crate::journal::Content::stream) produce them. Returns the units that end in it, which must be
    /// [taken](Self::take) before the next piece is read. An incomplete unit is kept in memory until it ends or the stream is
    /// [left](Self::leave_stream).
    ///
    /// An empty log starts at the first position that arrives. Unless that is 1, the disk must be empty too: see
    /// [`clear_request`](Self::clear_request).
    ///
    /// # Errors
    /// A record has a bad checksum or an unknown format, or is out of sequence. Nothing has been accepted then.
    pub fn read_ahead(&mut self, bytes: Bytes) -> Result<ReceivedUnits, StreamError> {
        assert!(
            !self.unit_open,
            "a broker with an open unit is not a replica"
        );
        let mut follower = self.follower.take().unwrap_or_default();
        let read = self.read_stream(&mut follower, bytes);
        if read.is_err() {
            follower.unit.clear();
        }
        self.record_peer_synced(follower.peer_synced);
        self.follower = Some(follower);
        read.map(ReceivedUnits)
    }

    /// Appends the units that were read last. Each record is handed out to be applied before the next is appended, because a
    /// later record may revive a key that it ends, as for a page. The records go into the next
    /// [`take_batch`](Self::take_batch), which is always synced.
    pub fn take(&mut self, units: ReceivedUnits, out: &mut Visitor<'_>) {
        for received in units.0 {
            let (position, record) = self.take_over(received);
            out(&mut self.live, position, record);
        }
    }

    /// Ends the stream. Records that were read and not taken come again in the next one, which starts after
    /// [`appended`](Self::appended).
    pub fn leave_stream(&mut self) {
        self.follower = None;
    }

    /// Returns the records of the units that this piece completes.
    fn read_stream(
        &self,
        follower: &mut Follower,
        piece: Bytes,
    ) -> Result<Vec<Received>, StreamError> {
        let Follower {
            unit,
            near,
            peer_synced,
        } = follower;
        let length = piece.len();
        let mut rest = piece;
        let mut whole = Vec::new();
        while !rest.is_empty() {
            let offset = length - rest.len();
            let taken = Received::split_off(&mut rest, near).and_then(|received| {
                let Record::Synced(note) = received.record else {
                    return self.arrange(received, unit, &mut whole);
                };
                *peer_synced = PeerSynced {
                    epoch: received.head.branch.epoch,
                    position: note.synced,
                };
                Ok(())
            });
            taken.map_err(|what| StreamError {
                offset,
                next: last(unit, &whole)
                    .map_or(self.appended, |head| head.position)
                    .next(),
                what,
            })?;
        }
        Ok(whole)
    }

    /// Adds a record to the open unit if it is in sequence, and moves the unit to `whole` if the record ends it.
    fn arrange(
        &self,
        received: Received,
        unit: &mut Vec<Received>,
        whole: &mut Vec<Received>,
    ) -> Result<(), &'static str> {
        let head = received.head;
        if unit.first().map(|first| first.head.position) == Some(head.position) {
            // The sender has cut the unit, or restarted the stream.
            unit.clear();
        }
        if !self.is_next(last(unit, whole), &head) {
            return Err("is out of sequence");
        }
        unit.push(received);
        if !head.more {
            whole.append(unit);
        }
        Ok(())
    }

    /// Whether a record follows `before`, or the end of the log.
    fn is_next(&self, before: Option<&Head>, head: &Head) -> bool {
        match before {
            Some(before) => head.follows(before.position.next(), Some(before.branch)),
            None if self.branch.is_some() => head.follows(self.appended.next(), self.branch),
            // An empty log. If it starts after position 1, stale segments would look like its lost beginning.
            None => {
                let first = head.position.0;
                first == 1 || (2..POSITION_MAX).contains(&first) && self.stale.segments.is_empty()
            }
        }
    }

    fn take_over(&mut self, received: Received) -> (Position, Record) {
        let Received {
            head,
            record,
            bytes,
        } = received;
        if self.branch.is_none() {
            // Nothing has been synced: if a crash keeps a later segment and not the first one, that is no damage.
            let before = Position(head.position.0 - 1);
            (self.appended, self.stored) = (before, before);
        }
        if self.settings.persistence {
            self.write_foreign(&head, &record, &bytes);
        } else {
            (self.stored, self.synced) = (head.position, head.position);
        }
        self.branch = Some(head.branch);
        self.appended = head.position;
        self.raise_level(kind::level(head.kind));
        if let Record::Branch(start) = &record {
            self.branch_start = Some(start.clone());
        }
        (head.position, record)
    }

    fn write_foreign(&mut self, head: &Head, record: &Record, bytes: &Bytes) {
        if self.collector.is_empty() && self.current.is_some() {
            self.note_synced();
        }
        self.branch = Some(head.branch);
        let size = bytes.len() as u64;
        let segment = self.make_room(size);
        self.collector.foreign(segment, bytes);
        self.sync = true;
        match record.key() {
            Some(key) => self.live.set_location(key, segment, size),
            None => self.live.note_unkeyed(record, head.position),
        }
        self.stale.needs.get_or_insert(head.position);
    }
}
