// SPDX-License-Identifier: Apache-2.0
//! Replication of the journal and its files: `feed` sends them, `replica` receives them, and `merge` resolves a tail.
//!
//! The [pair's state machine](crate::pair) decides, and knows only positions. The node carries out its orders with
//! this module.

mod feed;
mod file_replication;
mod merge;
mod repairs;
mod replica;
mod replica_check;
mod replica_files;
mod replica_wait;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use hind_engine::engine::Engine;
use hind_engine::journal::request::{Batch, Completion, Request, Segment};
use hind_engine::journal::{Branch, Content, Damage, Level, PeerSynced, Position, Storage};
use hind_engine::state::State;
use hind_model::time::Instant;

use crate::effect::Effects;
use crate::integrity::{Holders, Repairs, Scrub};
use crate::pair::{Pair, PairOptions, Progress, Role};
use crate::peer::{FileMessage, LinkId, Message, PeerEvent};
use crate::reads::Reads;
pub use crate::rejoin::TailCut;
use crate::status::PairStatus;
use feed::Feed;
use merge::{IncomingMerge, OutgoingMerge};
use replica::Stream;
pub(crate) use replica::StreamEnd;
use replica_wait::ReplicaWait;

#[doc(hidden)]
pub use crate::compat::replication::*;

/// How long the segments of an interrupted catch-up are kept for the replica's return.
const SEGMENTS_KEPT: Duration = Duration::from_secs(60);

/// The state of a node that is one broker of a replicated pair.
#[derive(Debug)]
pub(crate) struct Replication {
    pair: Pair,
    /// The record stream to the replica, on the active broker.
    feed: Option<Feed>,
    /// Where a replica has joined while this broker rewrites its journal or verifies its files.
    feed_waits: Option<Position>,
    /// Until when the segments of an interrupted catch-up are kept.
    kept_until: Option<Instant>,
    repairs: Repairs,
    holders: Holders,
    /// A hand-over is draining the journal.
    is_handing_over: bool,
    /// Set while the lease has expired: the gate stays at this position.
    suspended_at: Option<Position>,
    replica_wait: ReplicaWait,
    /// The events of links, until the journal is recovered.
    early: Option<Vec<(LinkId, PeerEvent)>>,
    /// Requests that came behind a `Hello` that the machine has not handled yet.
    behind_hello: Vec<(LinkId, PeerEvent)>,
    /// The record stream from the active broker, on the replica.
    stream: Stream,
    /// The reads of files that are in flight.
    reads: Reads,
    /// Deletes of files, each waiting for the replica to reach a position.
    deferred_deletes: VecDeque<(Position, Request)>,
    /// The merge of this broker's tail into the active broker.
    outgoing_merge: Option<OutgoingMerge>,
    /// The merge of the peer's tail into this broker.
    incoming_merge: Option<IncomingMerge>,
}

impl Replication {
    pub fn new(pair: Pair) -> Self {
        Self {
            pair,
            feed: None,
            feed_waits: None,
            kept_until: None,
            repairs: Repairs::default(),
            holders: Holders::default(),
            is_handing_over: false,
            suspended_at: None,
            replica_wait: ReplicaWait::default(),
            early: Some(Vec::new()),
            behind_hello: Vec::new(),
            stream: Stream::default(),
            reads: Reads::default(),
            deferred_deletes: VecDeque::new(),
            outgoing_merge: None,
            incoming_merge: None,
        }
    }

    pub fn with_options(self, options: PairOptions) -> Self {
        let pair = self.pair.with_options(options);
        Self { pair, ..self }
    }

    pub fn pair(&self) -> &Pair {
        &self.pair
    }

    pub fn pair_mut(&mut self) -> &mut Pair {
        &mut self.pair
    }

    /// When the pair's state machine, a repair or the log needs a turn.
    pub fn deadline(&self) -> Option<Instant> {
        let warning = self.replica_wait.deadline().filter(|_| self.pair.serves());
        self.pair
            .deadline()
            .into_iter()
            .chain(self.repairs.deadline())
            .chain(self.reads.deadline())
            .chain(warning)
            .chain(self.kept_until.filter(|_| self.pair.serves()))
            .min()
    }

    /// The pair as this broker sees it.
    pub fn status(&self, storage: &Storage) -> PairStatus {
        let lag = match self.pair.role() {
            Role::Active(active) if active.progress != Progress::None => Some((
                (storage.appended().0).saturating_sub(active.replicated.0),
                self.backlog(),
            )),
            _ => None,
        };
        let gate_limit = self.gate_limit().filter(|_| !self.pair.is_suspended());
        PairStatus {
            lag,
            awaited: gate_limit.filter(|limit| *limit < storage.stored()),
            ..self.pair.status()
        }
    }

    /// The address of the other broker, whose message is being handled.
    pub fn peer_address(&self) -> Arc<str> {
        let address = self.pair.peer_address();
        Arc::clone(address.expect("only the paired broker's data is handled"))
    }

    /// Returns the event of a link if it is to be handled now. Data is handled only if it comes from the partner, but any
    /// broker of the node may help to repair a file.
    pub fn admit(&mut self, link: LinkId, event: PeerEvent) -> Option<PeerEvent> {
        if let Some(early) = &mut self.early {
            early.push((link, event));
            return None;
        }
        let is_data = matches!(
            event,
            PeerEvent::Said(
                Message::Records(_)
                    | Message::Durable(_)
                    | Message::File(..)
                    | Message::Taken(_)
                    | Message::Compact(_)
                    | Message::Tail(_)
                    | Message::Known(_)
                    | Message::Rescue(_)
                    | Message::Merged(_),
            )
        );
        if let PeerEvent::Said(Message::Hello(hello)) = &event {
            self.holders.met(hello);
        }
        let is_repair = matches!(
            event,
            PeerEvent::Said(Message::File(
                _,
                FileMessage::Fetch { .. } | FileMessage::Copy { .. }
            ))
        );
        if !is_data || self.pair.partner() == Some(link) || is_repair && self.pair.is_accepted(link)
        {
            return Some(event);
        }
        if self.pair.holds_back(link) {
            self.behind_hello.push((link, event));
        }
        None
    }

    /// The journal is recovered: returns the events that have waited for that.
    pub fn take_early(&mut self) -> Vec<(LinkId, PeerEvent)> {
        self.early.take().expect("a node recovers once")
    }

    /// `node.state` is written: returns the events that have waited behind a `Hello`.
    pub fn take_behind_hello(&mut self) -> Vec<(LinkId, PeerEvent)> {
        std::mem::take(&mut self.behind_hello)
    }

    /// The last position that the replica has synced.
    fn replicated(&self) -> Position {
        match self.pair.role() {
            Role::Active(active) | Role::Frozen { active, .. } => active.replicated,
            _ => Position(0),
        }
    }

    /// The limit that the replica (A1) or an expired lease (L2) puts on the gate, if any.
    pub fn gate_limit(&self) -> Option<Position> {
        let replicated = self.pair.needs_peer().then(|| self.replicated());
        replicated.into_iter().chain(self.suspended_at).min()
    }

    /// The position that no takeover can lose, if this broker has `stored` so much. The gate may open up to it, unless A9
    /// applies.
    pub fn durable(&self, stored: Position) -> Position {
        self.gate_limit().map_or(stored, |limit| limit.min(stored))
    }

    /// The end of a turn: logs that acknowledgements wait for a replica (A9), or no longer do. A broker that scales down has
    /// no clients that could wait.
    pub fn report_replica_wait(&mut self, now: Instant, engine: &Engine, effects: &mut Effects) {
        if engine.is_scaling_down() || engine.has_scaled_down() {
            self.replica_wait = ReplicaWait::None;
        } else if self.pair.serves() {
            let waits = self.pair.lacks_required_replica();
            effects
                .turnings
                .extend(self.replica_wait.update(waits, now));
        }
    }

    /// Begins or ends a hand-over.
    pub fn set_handing_over(&mut self, is_handing_over: bool) {
        self.is_handing_over = is_handing_over;
    }

    /// Keeps the gate at this position, or lets it go on.
    pub fn set_suspended(&mut self, at: Option<Position>) {
        self.suspended_at = at;
    }

    /// Whether the node must hold back client input.
    pub fn holds_input(&self) -> bool {
        self.is_handing_over || self.suspended_at.is_some()
    }
}

/// The feed, on the active broker.
impl Replication {
    /// A replica has everything up to `from`. If it is too far behind it will give up its files, so this broker first
    /// makes sure that it needs none of them.
    pub fn feed_from(
        &mut self,
        from: Position,
        storage: &mut Storage,
        state: &State,
        scrub: &mut Scrub,
        effects: &mut Effects,
    ) {
        let is_too_old = from > Position(0) && storage.segments_from(from.next()).is_none();
        let files = is_too_old.then(|| state.files());
        if let Some(files) = files.filter(|files| !files.is_empty()) {
            scrub.verify_now(files);
        }
        self.end_feed(storage);
        self.feed_waits = Some(from);
        self.begin_feed_if_ready(storage, scrub, effects);
    }

    fn begin_feed_if_ready(&mut self, storage: &mut Storage, scrub: &Scrub, effects: &mut Effects) {
        let is_ready = !storage.is_rewriting() && !scrub.is_awaited();
        if let Some(from) = self.feed_waits.take_if(|_| is_ready) {
            self.reads.forget_peer();
            self.feed = Some(Feed::begin(from, storage, self.pair.partner(), effects));
        }
    }

    fn end_feed(&mut self, storage: &mut Storage) {
        storage.keep_from(None);
        (self.feed, self.feed_waits, self.kept_until) = (None, None, None);
    }

    /// The replica is gone. T5: if it was catching up, the segments that it lacks stay for a while.
    pub fn interrupt_feed(&mut self, now: Instant, storage: &mut Storage) {
        match self.feed.take().is_some_and(|feed| feed.is_catching_up()) {
            true => self.kept_until = Some(now.after(SEGMENTS_KEPT)),
            false => self.end_feed(storage),
        }
    }

    /// The end of a turn: gives up the segments of an interrupted catch-up when their time is over, or the journal needs that.
    /// Returns whether it has, which may need a batch.
    #[must_use]
    pub fn release_kept_segments(&mut self, now: Instant, storage: &mut Storage) -> bool {
        let is_due = |until| until <= now || storage.is_space_scarce() || storage.is_rewriting();
        let is_over = self.kept_until.take_if(|until| is_due(*until)).is_some();
        if is_over {
            storage.release_kept();
        }
        is_over
    }

    pub fn has_feed(&self) -> bool {
        self.feed.is_some()
    }

    /// The bytes that are in flight to the replica's disk.
    pub fn backlog(&self) -> u64 {
        self.feed.as_ref().map_or(0, Feed::backlog)
    }

    /// Sends a turn's batch to the replica.
    pub fn ship(&mut self, batch: &Batch, effects: &mut Effects) {
        if let Some(feed) = &mut self.feed {
            feed.ship(batch, self.pair.partner(), effects);
        }
    }

    /// The end of a turn. Returns whether the feed has become live.
    #[must_use]
    pub fn advance_feed(
        &mut self,
        storage: &mut Storage,
        scrub: &Scrub,
        effects: &mut Effects,
    ) -> bool {
        self.begin_feed_if_ready(storage, scrub, effects);
        let (replicated, partner) = (self.replicated(), self.pair.partner());
        let feed = self.feed.as_mut();
        feed.is_some_and(|feed| feed.advance(replicated, storage, partner, effects))
    }

    /// A segment has been read for the replica.
    ///
    /// # Errors
    /// The segment lacks records that it must have.
    pub fn feed_segment(
        &mut self,
        segment: Segment,
        content: &Content,
        storage: &mut Storage,
        effects: &mut Effects,
    ) -> Result<(), Damage> {
        match &mut self.feed {
            Some(feed) => feed.on_segment(segment, content, storage, self.pair.partner(), effects),
            // The replica was lost during the read.
            None => Ok(()),
        }
    }

    /// The replica has synced its journal so far.
    pub fn on_durable(&mut self, synced: PeerSynced, storage: &mut Storage) {
        if let Some(feed) = &mut self.feed {
            feed.arrived(synced.position, storage);
            storage.record_peer_synced(synced);
        }
    }

    /// The replica needs the live records up to `last` rewritten.
    pub fn on_compact(&self, last: Position, storage: &mut Storage) {
        if self.has_feed() {
            storage.request_compaction(last);
        }
    }

    /// The replica has written or skipped so many file bytes.
    pub fn on_taken(&mut self, bytes: u64) {
        if let Some(feed) = &mut self.feed {
            feed.taken(bytes);
        }
    }
}

/// The stream, on the replica.
impl Replication {
    /// Receives records or a file message from the active broker.
    pub fn receive(
        &mut self,
        link: LinkId,
        message: Message,
        storage: &mut Storage,
        effects: &mut Effects,
    ) {
        // Otherwise it was sent before the active broker learnt that this one has left.
        if self.followed() == Some(link) {
            self.sync_stream_link(storage);
            self.stream.receive(message, effects);
        }
    }

    /// The link to the active broker, if this broker is its replica.
    fn followed(&self) -> Option<LinkId> {
        let follows = matches!(self.pair.role(), Role::Replica { .. });
        self.pair.partner().filter(|_| follows)
    }

    /// Whether this broker is a replica that has every live record.
    pub fn is_replica_in_sync(&self) -> bool {
        matches!(self.pair.role(), Role::Replica { counted: true })
    }

    /// Resets the stream if its link has changed.
    pub fn sync_stream_link(&mut self, storage: &mut Storage) {
        self.stream.follow(self.followed(), storage);
    }

    /// Takes a completion about a page or large body.
    pub fn on_replica_file(&mut self, completion: Completion) {
        self.stream.answered(completion);
    }

    /// Processes the stream as far as its files are synced, within one work budget. `epoch` is the active broker's.
    pub fn advance_stream(
        &mut self,
        epoch: Option<Branch>,
        work_budget: u64,
        storage: &mut Storage,
        engine: &mut Engine,
        effects: &mut Effects,
    ) -> Result<(), StreamEnd> {
        self.sync_stream_link(storage);
        let advanced = self
            .stream
            .advance(epoch, work_budget, storage, engine, effects);
        if !matches!(advanced, Err(StreamEnd::Rejected(..))) {
            let level = self.followed().map(|link| self.pair.level_of(link));
            let can_repair = level >= Some(Level::REPAIR);
            self.stream
                .request_files(can_repair, &mut self.reads, effects);
        }
        advanced
    }

    /// Whether messages of the stream wait for the next turn's budget.
    pub fn stream_lags(&self) -> bool {
        self.stream.lags()
    }

    /// The end of a turn: deletes the files that are needed no more, reports what is synced, and asks for compaction.
    pub fn finish_stream(&mut self, storage: &Storage, state: &State, effects: &mut Effects) {
        self.stream.finish(storage.stored(), state, effects);
        if self.is_replica_in_sync() {
            self.stream.delete_leftovers(effects);
        }
        // Until it is in sync, a replica does not know all live records.
        if self.is_replica_in_sync()
            && let Some(last) = storage.compaction_needed()
            && self
                .followed()
                .is_some_and(|link| self.pair.level_of(link) >= Level::FIFTH)
        {
            self.stream.request_compaction(last, effects);
        }
    }

    /// Ends the stream if everything received is stored, and returns whether it is.
    pub fn end_stream_if_stored(
        &mut self,
        storage: &Storage,
        state: &State,
        effects: &mut Effects,
    ) -> bool {
        self.stream.end_if_stored(storage, state, effects)
    }
}
