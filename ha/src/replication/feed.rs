// SPDX-License-Identifier: Apache-2.0
//! The active broker's feed of records to its replica: first from the journal's files, at the replica's pace, then live.

use std::collections::VecDeque;

use bytes::Bytes;
use hind_engine::storage::request::{Batch, Request, Segment};
use hind_engine::storage::{Content, Damage, Position};
use hind_model::time::Now;

use super::PAIRED;
use crate::effect::Effects;
use crate::node::Node;
use crate::peer::{FileMessage, Message, PeerRequest};

/// The limit on segments that are in flight to a replica that catches up.
const SEGMENTS_AHEAD: usize = 2;
/// The limit on new bytes that are buffered while the last segment is read. Beyond it, the files are read again.
const BEHIND: usize = 32 * 1024 * 1024;

/// The state of the record stream to the replica.
#[derive(Debug)]
pub(crate) struct Feed {
    /// The first record that has not been sent.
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
    /// From files up to `to`; later batches are buffered.
    Last {
        to: Position,
        behind: Vec<Vec<Bytes>>,
    },
    /// From each turn's batch.
    Live,
}

impl Feed {
    /// The replica has synced everything up to `position`.
    pub fn arrived(&mut self, position: Position) {
        self.arrived = position;
        while let Some((_, bytes)) = self.under_way.pop_front_if(|(end, _)| *end <= position) {
            self.under_way_bytes -= bytes;
        }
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
        let mirrors = matches!(self.phase, Phase::Live);
        if let FileMessage::Append { pieces, .. } = change
            && mirrors
        {
            self.files.0 += pieces.iter().map(|piece| piece.len() as u64).sum::<u64>();
        }
        mirrors
    }
}

impl Node {
    /// A replica has everything up to `from`. If it is too far behind it will give up its files, so this broker first
    /// makes sure that it needs none of them.
    pub(super) fn feed_from(&mut self, from: Position, effects: &mut Effects) {
        let is_too_old = from > Position(0) && self.storage.segments_from(from.next()).is_none();
        let files = is_too_old.then(|| self.engine.state().files());
        if let Some(files) = files.filter(|files| !files.is_empty()) {
            self.scrub.verify_now(files);
        }
        self.end_feed();
        self.replication.as_mut().expect(PAIRED).feed_waits = Some(from);
        self.begin_feed_if_ready(effects);
    }

    fn begin_feed_if_ready(&mut self, effects: &mut Effects) {
        let is_ready = !self.storage.is_rewriting() && !self.scrub.is_awaited();
        let replication = self.replication.as_mut().expect(PAIRED);
        let Some(from) = replication.feed_waits.take_if(|_| is_ready) else {
            return;
        };
        let next = match self.storage.segments_from(from.next()) {
            Some(_) => from.next(),
            // The log begins later, which is a complete state.
            None => self.storage.oldest(),
        };
        self.storage.keep_from(Some(next));
        self.send_to_peer(Message::JoinAt { first: next }, effects);
        let replication = self.replication.as_mut().expect(PAIRED);
        replication.reads.forget_peer();
        replication.feed = Some(Feed {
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
        });
    }

    pub(super) fn end_feed(&mut self) {
        self.storage.keep_from(None);
        let replication = self.replication.as_mut().expect(PAIRED);
        replication.feed = None;
        replication.feed_waits = None;
    }

    pub(super) fn send_to_peer(&self, message: Message, effects: &mut Effects) {
        // The link can be lost before an order is carried out. Everything is sent again over the next link.
        if let Some(link) = self.replication.as_ref().expect(PAIRED).pair.partner() {
            effects.peers.push(PeerRequest::Say(link, message));
        }
    }

    /// Sends a turn's batch to the replica.
    pub(crate) fn ship(&mut self, batch: &Batch, effects: &mut Effects) {
        let Some(feed) = self
            .replication
            .as_mut()
            .and_then(|replication| replication.feed.as_mut())
        else {
            return;
        };
        match &mut feed.phase {
            Phase::Files => {}
            Phase::Last { behind, .. } => behind.push(batch.stream()),
            Phase::Live => {
                let pieces = batch.stream();
                let bytes = pieces.iter().map(|piece| piece.len() as u64).sum();
                let last = feed.under_way.back();
                assert!(
                    last.is_none_or(|(end, _)| *end <= batch.end),
                    "batches reach the replica in the order of their positions"
                );
                feed.under_way.push_back((batch.end, bytes));
                feed.under_way_bytes += bytes;
                self.send_to_peer(Message::Records(pieces), effects);
            }
        }
    }

    /// The end of a turn: reads the next segment if the replica has stored enough, or makes the feed live.
    pub(crate) fn advance_feed(&mut self, now: Now, effects: &mut Effects) {
        self.begin_feed_if_ready(effects);
        let (stored, appended) = (self.storage.stored(), self.storage.appended());
        let replication = self.replication.as_mut().expect(PAIRED);
        let replicated = replication.replicated();
        let Some(feed) = replication.feed.as_mut().filter(|feed| !feed.asked) else {
            return;
        };
        while feed.ahead.front().is_some_and(|end| *end <= replicated) {
            feed.ahead.pop_front();
        }
        if let Phase::Last { behind, .. } = &feed.phase
            && behind.iter().flatten().map(Bytes::len).sum::<usize>() > BEHIND
        {
            feed.phase = Phase::Files;
        }
        if feed.segments.is_empty() {
            match &feed.phase {
                Phase::Live => return,
                Phase::Last { to, .. } if feed.next > *to => return self.go_live(now, effects),
                Phase::Last { to, .. } if stored < *to => return,
                Phase::Last { to, .. } => feed.until = *to,
                Phase::Files => feed.until = stored,
            }
            let segments = self.storage.segments_from(feed.next).unwrap_or_default();
            // Little is left. Buffering new batches from now on lets the catch-up end.
            if segments.len() <= 1 && matches!(feed.phase, Phase::Files) {
                feed.phase = Phase::Last {
                    to: appended,
                    behind: Vec::new(),
                };
                if feed.next > appended {
                    return self.go_live(now, effects);
                }
            }
            feed.segments = segments.into();
        }
        if feed.ahead.len() < SEGMENTS_AHEAD
            && let Some(segment) = feed.segments.front()
        {
            feed.asked = true;
            effects.disk.push(Request::ReadSegment(*segment));
        }
    }

    /// A segment has been read for the replica.
    pub(crate) fn feed_segment(
        &mut self,
        now: Now,
        segment: Segment,
        content: &Content,
        effects: &mut Effects,
    ) {
        let last_here = self.storage.last_in(segment);
        let Some(feed) = &mut self.replication.as_mut().expect(PAIRED).feed else {
            // The replica was lost during the read.
            return;
        };
        // The read may belong to an earlier feed.
        if !feed.asked || feed.segments.front() != Some(&segment) {
            return;
        }
        feed.asked = false;
        feed.segments.pop_front();
        let until = feed.until.min(last_here);
        let pieces = content.stream(feed.next, until);
        let whole = content.last_whole_up_to(until);
        feed.ahead.extend(whole.filter(|last| *last >= feed.next));
        if let Some(last) = content.last_up_to(until).filter(|last| *last >= feed.next) {
            feed.next = last.next();
        }
        let next = feed.next;
        if next <= until {
            return self.feed_found_damage(now, &content.damage(segment, next), effects);
        }
        // A crash may have left a segment without any record. It is not kept for this feed.
        while feed
            .segments
            .pop_front_if(|segment| self.storage.last_in(*segment) < next)
            .is_some()
        {}
        self.storage.keep_from(Some(next));
        for piece in pieces {
            self.send_to_peer(Message::Records(vec![piece]), effects);
        }
    }

    /// A segment lacks records that it must have. The replica joins again when the journal has been rewritten.
    fn feed_found_damage(&mut self, now: Now, damage: &Damage, effects: &mut Effects) {
        if let Some(link) = self.replication.as_ref().expect(PAIRED).pair.partner() {
            self.hang_up(now, link, effects);
        }
        self.on_journal_damage(now, damage, effects);
    }

    /// Switches to live batches once the replica has synced all that was read, so that its fetching delays no client.
    fn go_live(&mut self, now: Now, effects: &mut Effects) {
        let replication = self.replication.as_mut().expect(PAIRED);
        let feed = replication.feed.as_mut();
        let feed = feed.expect("A3: acknowledgements wait only for a replica that is being fed");
        if feed.arrived.next() < feed.next {
            return;
        }
        if let Phase::Last { behind, .. } = std::mem::replace(&mut feed.phase, Phase::Live) {
            for pieces in behind {
                self.send_to_peer(Message::Records(pieces), effects);
            }
        }
        self.storage.keep_from(None);
        self.decide(now, effects, crate::pair::Pair::live);
    }
}
