// SPDX-License-Identifier: Apache-2.0
//! [`Storage`]: appends records, builds batches, and releases segments.

mod catch_up;
mod follow;
mod integrity;
mod level;
mod replica_size;
mod snapshot;

use std::collections::VecDeque;
use std::mem;

use super::collector::Collector;
use super::compaction::{Compaction, Scarcity};
use super::head::{Head, record_size};
use super::header::{HEADER, Header};
use super::liveness::{Footprint, Liveness};
use super::manifest::PeerSynced;
use super::replay;
use crate::journal::JournalSettings;
use crate::journal::checksum::BodyChecksum;
use crate::journal::record::{BranchStart, Key, Note, Record, kind};
use crate::journal::request::{Batch, LargeRequest, PageRequest, Request, Segment};
use crate::journal::{Branch, Level, Position};
use follow::Follower;
pub use follow::{ReceivedUnits, StreamError};

/// The size of a file that is enlarged for one record is a multiple of this.
const LARGE_FILE_STEP: u64 = 4096;

/// The owner of the journal: assigns positions, collects a turn's records into a batch, and tracks what is stored and live.
///
/// Calls: [`append`](Self::append) and [`live`](Self::live) while a turn changes state,
/// [`keys_to_compact`](Self::keys_to_compact) and [`take_batch`](Self::take_batch) at its end, [`on_stored`](Self::on_stored)
/// when the disk has answered.
///
/// *Invariants*: nothing is appended before [`begin`](Self::begin); `synced ≤ stored ≤ appended`; a unit (records appended with
/// `more`, up to and including the first without) is never split by an epoch start or by the end of a turn.
#[derive(Debug)]
pub struct Storage {
    settings: JournalSettings,
    branch: Option<Branch>,
    /// The start of the current epoch, kept for compaction to rewrite.
    branch_start: Option<BranchStart>,
    appended: Position,
    stored: Position,
    /// Up to here everything was not only written but synced.
    synced: Position,
    /// The *synced* position of the last note.
    marked: Position,
    /// Segments have been released because of records up to here: [`Note::whole_from`].
    whole_from: Position,
    /// The last record did not end its unit.
    unit_open: bool,
    /// See [`join_units`](Self::join_units).
    joins_units: bool,
    /// See [`hold_unit`](Self::hold_unit).
    holds_unit: bool,
    current: Option<Current>,
    last_segment: Segment,
    /// The segments up to this one are of earlier runs.
    last_recovered: Segment,
    collector: Collector,
    /// Whether a record collected asks for a sync.
    sync: bool,
    /// Batches handed out and not yet stored.
    pending: VecDeque<PendingBatch>,
    live: Liveness,
    /// Segments in which recovery found nothing of the log. They are released before any other.
    stale: Stale,
    /// Set on a replica.
    follower: Option<Follower>,
    /// A replica is reading the segments that hold this position or a later one.
    keep: Option<Position>,
    /// A snapshot needs this segment and the later ones.
    snapshot_from: Option<Segment>,
    peer_synced: PeerSynced,
    /// Requests about pages and large bodies that the host has not taken yet.
    asked: Vec<Request>,
    /// Requests that wait until their position is synced.
    asked_when_synced: VecDeque<(Position, Request)>,
    /// Bytes of all batches, pages and large bodies handed out.
    issued: u64,
    compaction: Compaction,
    /// At least the level of every record in the log.
    level: Level,
    /// See [`allow_level`](Self::allow_level).
    allowed_level: Level,
}

/// The segment that is written to.
#[derive(Clone, Copy, Debug)]
struct Current {
    segment: Segment,
    offset: u64,
    file_size: u64,
}

#[derive(Clone, Copy, Debug)]
struct PendingBatch {
    end: Position,
    bytes: u64,
    sync: bool,
}

#[derive(Debug, Default)]
struct Stale {
    segments: Vec<(Segment, u64)>,
    /// They can be released when this position is synced: then the log continues after them.
    needs: Option<Position>,
}

impl Storage {
    /// An empty journal. Recovery ([`Replay`](super::Replay)) comes next or, if there is nothing to recover,
    /// [`begin`](Self::begin).
    pub fn new(settings: JournalSettings) -> Self {
        Self {
            settings,
            branch: None,
            branch_start: None,
            appended: Position(0),
            stored: Position(0),
            synced: Position(0),
            marked: Position(0),
            whole_from: Position(0),
            unit_open: false,
            joins_units: false,
            holds_unit: false,
            current: None,
            last_segment: Segment(0),
            last_recovered: Segment(0),
            collector: Collector::default(),
            sync: false,
            pending: VecDeque::new(),
            live: Liveness::default(),
            stale: Stale::default(),
            follower: None,
            keep: None,
            snapshot_from: None,
            peer_synced: PeerSynced::default(),
            asked: Vec::new(),
            asked_when_synced: VecDeque::new(),
            issued: 0,
            compaction: Compaction::default(),
            level: Level::INITIAL,
            allowed_level: Level::INITIAL,
        }
    }

    /// Queues a disk request about pages or large bodies.
    pub fn ask(&mut self, request: Request) {
        self.issued += appended_by(&request);
        self.asked.push(request);
    }

    /// Queues several disk requests.
    pub fn ask_all(&mut self, requests: impl IntoIterator<Item = Request>) {
        requests.into_iter().for_each(|request| self.ask(request));
    }

    /// Queues a disk request until everything appended so far is synced: for deleting a file that a record has made obsolete.
    pub fn ask_when_synced(&mut self, request: Request) {
        if self.synced >= self.appended {
            self.asked.push(request);
        } else {
            self.asked_when_synced.push_back((self.appended, request));
        }
    }

    /// At the end of a turn: takes the queued requests, in order.
    #[inline]
    pub fn asked(&mut self) -> impl Iterator<Item = Request> + '_ {
        self.asked.drain(..)
    }

    /// The journal's settings.
    pub fn settings(&self) -> &JournalSettings {
        &self.settings
    }

    /// Starts an epoch, after everything recovered has been synced ([`Request::SyncAll`]). The first epoch of a run opens a new
    /// segment: an old file is never written again. `branch.epoch` is above every epoch ever started on this disk (`node.state`
    /// records it), including those whose records were lost with a torn tail.
    pub fn begin(&mut self, branch: Branch, in_sync: Vec<[u8; 16]>) {
        self.start(BranchStart {
            branch,
            in_sync,
            forced: false,
        });
    }

    /// As [`begin`](Self::begin), with a complete [`BranchStart`].
    pub fn start(&mut self, start: BranchStart) {
        assert!(!self.unit_open, "a branch begins between units");
        assert!(
            self.branch
                .is_none_or(|old| old != start.branch && old.epoch <= start.branch.epoch),
            "a branch is begun once, in a higher epoch"
        );
        // A replica drops an incomplete unit, as recovery does.
        self.follower = None;
        if self.current.is_some() && self.collector.is_empty() {
            // Before the epoch changes: a note carries the epoch of the record before it.
            self.note_synced();
        }
        self.branch = Some(start.branch);
        if self.settings.persistence && self.current.is_none() {
            self.open_segment(0);
        }
        self.branch_start = Some(start.clone());
        let begun = self.log(&Record::Branch(start), false, true);
        self.stale.needs.get_or_insert(begun);
    }

    /// The epoch that records are stamped with; before [`begin`](Self::begin), the last one recovered.
    pub fn branch(&self) -> Option<Branch> {
        self.branch
    }

    /// Appends a record. `more`: its unit continues with the next record, and replay applies all of it or nothing. `sync`: the
    /// batch must be synced before it counts as stored.
    pub fn append(&mut self, record: &Record, more: bool, sync: bool) -> Position {
        assert!(
            !matches!(record, Record::Synced(_) | Record::Branch(_)),
            "storage itself writes notes and epoch starts"
        );
        assert!(
            self.follower.is_none(),
            "a replica writes what the active broker has written"
        );
        let more = more || self.joins_units;
        if kind::level(record.kind()) > self.level {
            return self.log_above_level(record, more, sync);
        }
        self.log(record, more, sync)
    }

    /// While this is set, no record ends its unit. Set it only where a commit follows, which clears it and ends the unit.
    #[inline]
    pub(crate) fn join_units(&mut self, joins: bool) {
        self.joins_units = joins || self.holds_unit;
    }

    /// While this is set, a commit does not end joined units, because it is part of the preparation of another commit.
    pub(crate) fn hold_unit(&mut self, holds: bool) {
        self.holds_unit = holds;
    }

    /// Whether the last record has left its unit open.
    #[inline]
    pub(crate) fn is_unit_open(&self) -> bool {
        self.unit_open
    }

    fn log(&mut self, record: &Record, more: bool, sync: bool) -> Position {
        self.log_under(record.key(), record, more, sync)
    }

    /// Appends a record that stays live under `key`.
    fn log_under(&mut self, key: Option<Key>, record: &Record, more: bool, sync: bool) -> Position {
        let position = self.appended.next();
        self.unit_open = more;
        if !self.settings.persistence {
            self.appended = position;
            (self.stored, self.synced) = (position, position);
            return position;
        }
        if self.collector.is_empty() {
            self.note_synced();
        }
        self.sync |= sync;
        let (segment, size) = self.put(record, position, more);
        self.appended = position;
        match key {
            Some(key) => self.live.set_location(key, segment, size),
            None => self.live.note_unkeyed(record, position),
        }
        position
    }

    /// Supplies the checksums of bodies that this turn may store. Without them, it reads the bodies.
    #[doc(hidden)]
    pub fn supply_checksums(&mut self, checksums: Vec<BodyChecksum>) {
        self.collector.checksums.add(checksums);
    }

    /// Has this turn's batch synced, even if its records do not require that.
    pub fn sync_collected(&mut self) {
        self.sync |= !self.collector.is_empty();
    }

    /// The position of the last record appended.
    pub fn appended(&self) -> Position {
        self.appended
    }

    /// Every record up to here is synced.
    pub(crate) fn synced(&self) -> Position {
        self.synced
    }

    /// Every record up to here is written, and synced if it required that.
    pub fn stored(&self) -> Position {
        self.stored
    }

    /// At the end of a turn: takes its records as a batch, if there are any.
    pub fn take_batch(&mut self) -> Option<Batch> {
        assert!(!self.unit_open, "a turn ends between units");
        debug_assert!(!self.joins_units, "a commit ends joined units");
        self.joins_units = false;
        self.collector.checksums.clear();
        let retired = self.live.retire(self.appended);
        if let Some(needed) = retired.filter(|needed| *needed > self.whole_from)
            && self.current.is_some()
        {
            // The note goes into the batch that the release waits for, so every log without these segments has it.
            self.whole_from = needed;
            self.note();
        }
        // Without further records, nothing would bring the sync for which a deletion waits.
        let is_idle = || self.collector.is_empty() && self.pending.is_empty();
        if !self.asked_when_synced.is_empty()
            && is_idle()
            && self.current.is_some()
            && self.follower.is_none()
        {
            self.note();
        }
        let release_waits = retired.is_some() || !self.asked_when_synced.is_empty();
        if self.collector.is_empty() {
            return None;
        }
        let pending = PendingBatch {
            end: self.appended,
            bytes: self.collector.bytes,
            // A file must not be released before the records that replace it are synced.
            sync: mem::take(&mut self.sync) || release_waits,
        };
        self.pending.push_back(pending);
        self.issued += pending.bytes;
        Some(Batch {
            writes: self.collector.take(),
            sync: pending.sync,
            end: pending.end,
        })
    }

    /// Before an orderly stop, when the last batch is stored: a batch with only a note, which proves that every record was
    /// synced. `None` if the log proves that already.
    pub fn seal(&mut self) -> Option<Batch> {
        let idle = self.pending.is_empty() && self.collector.is_empty();
        if idle && self.current.is_some() && self.synced > self.marked {
            self.note_synced();
            self.sync = true;
        }
        self.take_batch()
    }

    /// The disk has stored everything up to `position`. Returns the releases and deletions that were waiting for that.
    pub fn on_stored(&mut self, position: Position) -> Vec<Request> {
        assert!(position <= self.appended, "stored is what was appended");
        assert!(self.synced <= self.stored, "only what is stored is synced");
        while let Some(first) = self.pending.front().filter(|b| b.end <= position) {
            self.stored = self.stored.max(first.end);
            if first.sync {
                // A sync covers every write before it.
                self.synced = self.stored;
            }
            self.pending.pop_front();
        }
        let mut requests = Vec::new();
        while let Some((_, request)) = self
            .asked_when_synced
            .pop_front_if(|(needs, _)| *needs <= self.synced)
        {
            requests.push(request);
        }
        if self.stale.needs.is_some_and(|needs| needs <= self.synced) {
            let gone = self.stale.segments.drain(..);
            requests.extend(gone.map(|(segment, _)| Request::Release(segment)));
        }
        if self.stale.segments.is_empty() {
            while !self.is_held_by_snapshot()
                && let Some(segment) = self.live.release(self.synced, self.keep)
            {
                requests.push(Request::Release(segment));
            }
        }
        requests
    }

    /// The live records. `State::apply` reports dead keys to it.
    pub fn live(&mut self) -> &mut Liveness {
        &mut self.live
    }

    /// Sets how scarce disk space is, which makes compaction start earlier.
    pub fn set_scarcity(&mut self, scarcity: Scarcity) {
        self.compaction.set_scarcity(scarcity);
    }

    /// Bytes of records, pages and large bodies that this run has given to the disk or collected for it.
    pub fn issued(&self) -> u64 {
        self.issued + self.collector.bytes
    }

    /// The keys whose records the caller must append again in this turn, with their current state, so that the oldest
    /// segment can be released: about `budget` bytes of them. Empty unless compaction is due (see `compaction.rs`), and
    /// on a replica. Never [`Key::Branch`], which is rewritten here.
    pub fn keys_to_compact(&mut self, budget: u64) -> Vec<Key> {
        assert!(!self.unit_open, "records are written again between units");
        let Some(current) = self.current.filter(|_| self.follower.is_none()) else {
            return Vec::new();
        };
        let compaction = &mut self.compaction;
        let Some(budget) = compaction.budget(
            &self.settings,
            &self.live,
            current.segment,
            current.file_size - current.offset,
            budget,
        ) else {
            return Vec::new();
        };
        if compaction.requested_segment(&self.live) == Some(current.segment) {
            self.close_through(current.segment);
        }
        let mut portion = self.live.portion(budget);
        portion.retain(|key| *key != Key::Branch || !self.log_branch_again());
        portion
    }

    /// Makes the next record go into a segment after this one.
    fn close_through(&mut self, segment: Segment) {
        if let Some(current) = self.current.as_mut().filter(|it| it.segment <= segment) {
            current.offset = current.file_size;
        }
    }

    /// Rewrites the start of the current epoch. Returns false if this run does not know it.
    fn log_branch_again(&mut self) -> bool {
        let Some(start) = self.branch_start.take() else {
            return false;
        };
        let record = Record::Branch(start.clone());
        self.log(&record, false, false);
        self.branch_start = Some(start);
        true
    }

    /// Bytes collected or handed out and not yet stored: for back-pressure.
    #[inline]
    pub fn backlog(&self) -> u64 {
        let handed_out: u64 = self.pending.iter().map(|batch| batch.bytes).sum();
        handed_out + self.collector.bytes
    }

    /// The disk space that the journal takes.
    pub fn footprint(&self) -> Footprint {
        let mut footprint = self.live.footprint();
        footprint.segments += self.stale.segments.len();
        let stale = self.stale.segments.iter();
        footprint.total_bytes += stale.map(|(_, size)| size).sum::<u64>();
        footprint
    }

    /// Appends a note if more has been synced than the last one states. A note repeats the preceding position.
    fn note_synced(&mut self) {
        if self.synced > self.marked {
            self.note();
        }
    }

    fn note(&mut self) {
        self.marked = self.synced;
        let note = Note {
            synced: self.synced,
            whole_from: self.whole_from,
        };
        self.put(&Record::Synced(note), self.appended, false);
    }

    /// Encodes a record into a segment that has space for it. Returns the segment and the record's size.
    fn put(&mut self, record: &Record, position: Position, more: bool) -> (Segment, u64) {
        let branch = self
            .branch
            .expect("a branch has begun before anything is appended");
        let payload = self.collector.encode(record);
        let size = record_size(payload) as u64;
        let segment = self.make_room(size);
        let head = Head {
            kind: record.kind(),
            more,
            position,
            branch,
            payload,
        };
        self.collector.record(segment, &head, record.body());
        (segment, size)
    }

    /// Takes `size` bytes of the current segment, or of a new one if they do not fit.
    fn make_room(&mut self, size: u64) -> Segment {
        if self
            .current
            .is_none_or(|current| current.file_size - current.offset < size)
        {
            self.open_segment(size);
        }
        let current = self.current.as_mut().expect("a segment is open");
        current.offset += size;
        if current.file_size > self.settings.file_size {
            // An enlarged segment holds only its one record, so that the file can be released with it.
            current.offset = current.file_size;
        }
        current.segment
    }

    fn open_segment(&mut self, size: u64) {
        let needed = HEADER as u64 + size;
        let file_size = match needed <= self.settings.file_size {
            true => self.settings.file_size,
            false => needed.next_multiple_of(LARGE_FILE_STEP),
        };
        let segment = Segment(self.last_segment.0 + 1);
        let header = Header {
            segment,
            first: self.appended.next(),
            branch: self.branch.expect("a segment is opened in a branch"),
            synced: self.synced,
            file_size,
        };
        self.last_segment = segment;
        self.current = Some(Current {
            segment,
            offset: HEADER as u64,
            file_size,
        });
        self.live.open(segment, header.first, file_size);
        self.collector.go_to(segment, 0);
        self.collector.raw(&header.encode());
    }

    /// Resumes after recovery.
    pub(super) fn resume(&mut self, tail: replay::Tail) {
        assert!(self.branch.is_none(), "recovery comes first");
        self.branch = tail.branch;
        self.appended = tail.last;
        self.stored = tail.last;
        self.synced = tail.last;
        self.marked = tail.last;
        self.whole_from = tail.whole_from;
        self.last_segment = tail.last_segment;
        self.last_recovered = tail.last_segment;
        self.live = tail.live;
        self.raise_level(tail.level);
        self.stale.segments = tail.stale;
    }
}

/// Bytes that a request appends to a page or a large body.
fn appended_by(request: &Request) -> u64 {
    match request {
        Request::Page(PageRequest::Append { pieces, .. }) => {
            pieces.iter().map(|piece| piece.len() as u64).sum()
        }
        Request::Large(LargeRequest::Append { bytes, .. }) => bytes.len() as u64,
        _ => 0,
    }
}
