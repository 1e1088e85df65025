// SPDX-License-Identifier: Apache-2.0
//! The active broker's feed of records to its replica: first from the journal's files, at the replica's pace, then live.

use std::collections::VecDeque;

use bytes::Bytes;
use hind_engine::journal::request::{Batch, Request, Segment};
use hind_engine::journal::{Content, Damage, Position, Storage};

use crate::effect::Effects;
use crate::peer::{FileMessage, LinkId, Message};

/// The limit on segments that are in flight to a replica that catches up.
const SEGMENTS_AHEAD: usize = 2;
/// The limit on new bytes that are buffered while the last segment is read. Beyond it, the files are read again.
const BEHIND: u64 = 32 * 1024 * 1024;
/// Clients may wait for so many bytes of the catch-up. For more there is another round, if the line is faster than the load.
const LAST_ROUND: u64 = 64 * 1024;

/// The state of the record stream to the replica.
#[derive(Debug)]
pub(super) struct Feed {
    /// The first record of this feed, and the first that has not been sent.
    first: Position,
    next: Position,
    /// The segments to read, up to `until`.
    segments: VecDeque<Segment>,
    until: Position,
    /// A segment is being read.
    asked: bool,
    /// The end of the last unit in each segment that was sent, as long as the replica has not stored it.
    ahead: VecDeque<Position>,
    phase: Phase,
    /// The last position that the replica has reported as `Durable` on this link.
    arrived: Position,
    /// The last position and size of each live batch that the replica has not synced yet.
    under_way: VecDeque<(Position, u64)>,
    /// The sum of those sizes.
    under_way_bytes: u64,
    /// The file bytes sent, and those that the replica has reported as `Taken`.
    files: (u64, u64),
}

/// Where a feed takes records from.
#[derive(Debug)]
enum Phase {
    /// From the journal's files.
    Files,
    /// From files or an earlier round up to `to`; later batches are buffered.
    Last { to: Position, behind: Round },
    /// From each turn's batch.
    Live,
}

/// What the active broker has written while the replica was catching up.
#[derive(Debug)]
struct Round {
    batches: Vec<Vec<Bytes>>,
    /// The last position in them.
    end: Position,
    record_bytes: u64,
    /// The bytes appended to files, which the replica has to fetch.
    file_bytes: u64,
    /// The size of the round before.
    previous_bytes: u64,
}

impl Round {
    fn after(end: Position, previous_bytes: u64) -> Phase {
        let behind = Self {
            batches: Vec::new(),
            end,
            record_bytes: 0,
            file_bytes: 0,
            previous_bytes,
        };
        Phase::Last { to: end, behind }
    }

    fn bytes(&self) -> u64 {
        self.record_bytes + self.file_bytes
    }

    /// T6: whether clients are to wait for this round: it is short, or the rounds hardly shrink.
    fn is_last(&self) -> bool {
        self.bytes() <= LAST_ROUND || self.bytes() > self.previous_bytes / 10 * 9
    }
}

fn length(pieces: &[Bytes]) -> u64 {
    pieces.iter().map(|piece| piece.len() as u64).sum()
}

impl Feed {
    /// Begins to feed a replica that has everything up to `from`.
    pub fn begin(
        from: Position,
        storage: &mut Storage,
        partner: Option<LinkId>,
        effects: &mut Effects,
    ) -> Self {
        let next = match storage.segments_from(from.next()) {
            Some(_) => from.next(),
            // The log begins later, which is a complete state.
            None => storage.oldest(),
        };
        storage.keep_from(Some(next));
        effects.send_to_peer(partner, Message::JoinAt { first: next });
        Self {
            first: next,
            next,
            segments: VecDeque::new(),
            until: from,
            asked: false,
            ahead: VecDeque::new(),
            phase: Phase::Files,
            arrived: Position(0),
            under_way: VecDeque::new(),
            under_way_bytes: 0,
            files: (0, 0),
        }
    }

    /// Whether the replica still catches up.
    pub fn is_catching_up(&self) -> bool {
        !matches!(self.phase, Phase::Live)
    }

    /// The replica has synced everything up to `position`.
    pub fn arrived(&mut self, position: Position, storage: &mut Storage) {
        self.arrived = position;
        if self.is_catching_up() {
            self.keep_segments(storage);
        }
        while let Some((_, bytes)) = self.under_way.pop_front_if(|(end, _)| *end <= position) {
            self.under_way_bytes -= bytes;
        }
    }

    /// T5: what has been sent is kept too until the replica has synced it, because a cut of the link loses it.
    fn keep_segments(&self, storage: &mut Storage) {
        storage.keep_from(Some(self.arrived.next().clamp(self.first, self.next)));
    }

    /// The replica has written or skipped so many file bytes.
    pub fn taken(&mut self, bytes: u64) {
        self.files.1 = bytes.min(self.files.0);
    }

    /// The bytes that are in flight to the replica's disk.
    pub fn backlog(&self) -> u64 {
        self.under_way_bytes + self.files.0 - self.files.1
    }

    /// Whether a change to a file is sent to the replica. Until the feed is live, the replica fetches the files it needs.
    pub fn mirrors(&mut self, change: &FileMessage) -> bool {
        if let FileMessage::Append { pieces, .. } = change {
            match &mut self.phase {
                Phase::Files => {}
                Phase::Last { behind, .. } => behind.file_bytes += length(pieces),
                Phase::Live => self.files.0 += length(pieces),
            }
        }
        !self.is_catching_up()
    }

    /// Sends a turn's batch to the replica.
    pub fn ship(&mut self, batch: &Batch, partner: Option<LinkId>, effects: &mut Effects) {
        match &mut self.phase {
            Phase::Files => {}
            Phase::Last { behind, .. } => {
                let pieces = batch.stream();
                behind.record_bytes += length(&pieces);
                behind.end = batch.end;
                behind.batches.push(pieces);
            }
            Phase::Live => {
                let pieces = batch.stream();
                let bytes = length(&pieces);
                let last = self.under_way.back();
                assert!(
                    last.is_none_or(|(end, _)| *end <= batch.end),
                    "batches reach the replica in the order of their positions"
                );
                self.under_way.push_back((batch.end, bytes));
                self.under_way_bytes += bytes;
                effects.send_to_peer(partner, Message::Records(pieces));
            }
        }
    }

    /// The end of a turn: reads the next segment if the replica has stored enough, or makes the feed live. Returns whether it
    /// has become live.
    #[must_use]
    pub fn advance(
        &mut self,
        replicated: Position,
        storage: &mut Storage,
        partner: Option<LinkId>,
        effects: &mut Effects,
    ) -> bool {
        if self.asked {
            return false;
        }
        let (stored, appended) = (storage.stored(), storage.appended());
        while self.ahead.front().is_some_and(|end| *end <= replicated) {
            self.ahead.pop_front();
        }
        if let Phase::Last { behind, .. } = &self.phase
            && behind.record_bytes > BEHIND
        {
            self.phase = Phase::Files;
        }
        if self.segments.is_empty() {
            match &self.phase {
                Phase::Live => return false,
                Phase::Last { to, .. } if self.next > *to => {
                    return self.end_round(storage, partner, effects);
                }
                Phase::Last { to, .. } if stored < *to => return false,
                Phase::Last { to, .. } => self.until = *to,
                Phase::Files => self.until = stored,
            }
            let segments = storage.segments_from(self.next).unwrap_or_default();
            // Little is left. Buffering new batches from now on lets the catch-up end.
            if segments.len() <= 1 && matches!(self.phase, Phase::Files) {
                self.phase = Round::after(appended, u64::MAX);
                if self.next > appended {
                    return self.end_round(storage, partner, effects);
                }
            }
            self.segments = segments.into();
        }
        if self.ahead.len() < SEGMENTS_AHEAD
            && let Some(segment) = self.segments.front()
        {
            self.asked = true;
            effects.disk.push(Request::ReadSegment(*segment));
        }
        false
    }

    /// A segment has been read for the replica.
    ///
    /// # Errors
    /// The segment lacks records that it must have.
    pub fn on_segment(
        &mut self,
        segment: Segment,
        content: &Content,
        storage: &mut Storage,
        partner: Option<LinkId>,
        effects: &mut Effects,
    ) -> Result<(), Damage> {
        let last_here = storage.last_in(segment);
        // The read may belong to an earlier feed.
        if !self.asked || self.segments.front() != Some(&segment) {
            return Ok(());
        }
        self.asked = false;
        self.segments.pop_front();
        let until = self.until.min(last_here);
        let pieces = content.stream(self.next, until);
        let whole = content.last_whole_up_to(until);
        self.ahead.extend(whole.filter(|last| *last >= self.next));
        if let Some(last) = content.last_up_to(until).filter(|last| *last >= self.next) {
            self.next = last.next();
        }
        let next = self.next;
        if next <= until {
            return Err(content.damage(segment, next));
        }
        // A crash may have left a segment without any record. It is not kept for this feed.
        while self
            .segments
            .pop_front_if(|segment| storage.last_in(*segment) < next)
            .is_some()
        {}
        for piece in pieces {
            effects.send_to_peer(partner, Message::Records(vec![piece]));
        }
        Ok(())
    }

    /// Once the replica has synced all that was sent, sends what has been buffered. Returns whether that is so little that
    /// the feed has become live, from when on clients wait for the replica.
    fn end_round(
        &mut self,
        storage: &mut Storage,
        partner: Option<LinkId>,
        effects: &mut Effects,
    ) -> bool {
        if self.arrived.next() < self.next {
            return false;
        }
        if let Phase::Last { behind, .. } = std::mem::replace(&mut self.phase, Phase::Live) {
            if !behind.is_last() {
                self.next = behind.end.next();
                self.phase = Round::after(behind.end, behind.bytes());
            }
            for pieces in behind.batches {
                effects.send_to_peer(partner, Message::Records(pieces));
            }
        }
        if !self.is_catching_up() {
            storage.keep_from(None);
        }
        !self.is_catching_up()
    }
}
