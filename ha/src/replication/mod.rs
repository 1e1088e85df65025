// SPDX-License-Identifier: Apache-2.0
//! Replication of the journal and its files: `feed` sends them, `replica` receives them, and `merge` and `rejoin` resolve
//! a tail.
//!
//! The [pair's state machine](crate::pair) decides, and knows only positions. This module carries out its orders.

mod feed;
mod file_replication;
mod merge;
mod rejoin;
mod replica;
mod replica_files;

use std::collections::VecDeque;
use std::sync::Arc;

use hind_engine::storage::record::BranchStart;
use hind_engine::storage::request::{Completion, Request};
use hind_engine::storage::{Branch, PeerSynced, Position};
use hind_model::time::Now;

use crate::activation::stage::Stage;
use crate::arbiter::Asked;
use crate::effect::{Effects, HostCommand};
use crate::identity::TailState;
use crate::input::Input;
use crate::integrity::Repairs;
use crate::node::{IDENTIFIED, Node};
use crate::pair::{HaEvent, Order, Pair, Role, View};
use crate::peer::{FileMessage, LinkId, Loss, Message, PeerEvent, PeerRequest};
pub(crate) use crate::replication::file_replication::Reader;
use crate::replication::file_replication::Reads;
pub(crate) use feed::Feed;
use merge::{IncomingMerge, OutgoingMerge};
pub use rejoin::TailCut;
use replica::Stream;

#[doc(hidden)]
pub use crate::compat::replication::*;

/// The invariant behind each `expect` on `Node::replication`.
pub(crate) const PAIRED: &str = "only a broker of a replicated pair replicates";

/// The state of a node that is one broker of a replicated pair.
#[derive(Debug)]
pub(crate) struct Replication {
    pub pair: Pair,
    /// The record stream to the replica, on the active broker.
    pub feed: Option<Feed>,
    /// Where a replica has joined while this broker rewrites its journal or verifies its files.
    feed_waits: Option<Position>,
    pub repairs: Repairs,
    /// Client input that is held back during a hand-over or a suspension.
    frozen: Option<VecDeque<Input>>,
    /// A hand-over is draining the journal.
    is_handing_over: bool,
    /// Set while the lease has expired: the gate stays at this position.
    suspended_at: Option<Position>,
    /// The events of links, until the journal is recovered.
    early: Option<Vec<(LinkId, PeerEvent)>>,
    /// Requests that came behind a `Hello` that the machine has not handled yet.
    behind_hello: Vec<(LinkId, PeerEvent)>,
    /// The record stream from the active broker, on the replica.
    pub(crate) stream: Stream,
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
            repairs: Repairs::default(),
            frozen: None,
            is_handing_over: false,
            suspended_at: None,
            early: Some(Vec::new()),
            behind_hello: Vec::new(),
            stream: Stream::default(),
            reads: Reads::default(),
            deferred_deletes: VecDeque::new(),
            outgoing_merge: None,
            incoming_merge: None,
        }
    }

    /// Holds back a client's input while the node is frozen; otherwise returns it.
    pub fn defer_if_frozen(&mut self, input: Input) -> Option<Input> {
        match &mut self.frozen {
            // Deadlines stay due until the node thaws.
            Some(_) if matches!(input, Input::Time) => None,
            Some(kept) => {
                kept.push_back(input);
                None
            }
            None => Some(input),
        }
    }

    pub fn is_frozen(&self) -> bool {
        self.frozen.is_some()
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

    /// Freezes or thaws client input, as the flags require. Returns the input that was held back.
    fn hold(&mut self) -> VecDeque<Input> {
        if self.is_handing_over || self.suspended_at.is_some() {
            self.frozen.get_or_insert_default();
            return VecDeque::new();
        }
        self.frozen.take().unwrap_or_default()
    }
}

impl Node {
    /// Calls the pair's state machine, and carries out its orders.
    pub(crate) fn decide(
        &mut self,
        now: Now,
        effects: &mut Effects,
        act: impl FnOnce(&mut Pair, &mut View<'_>),
    ) {
        let (Some(replication), Some(state)) = (&mut self.replication, &mut self.identity) else {
            // No pair, or a timer or operator input before `node.state` is read.
            return;
        };
        let was_new = state.is_new();
        let (node_id, epoch) = (state.node_id, state.epoch);
        replication
            .pair
            .know_peer_synced(self.storage.peer_synced());
        replication.pair.know_store_level(self.storage.level());
        let mut orders = Vec::new();
        let mut view = View {
            now: now.monotonic,
            state,
            end: self.storage.appended(),
            highest_id: self.engine.state().highest_id(),
            acknowledged: self.engine.gate().durable(),
            orders: &mut orders,
        };
        act(&mut replication.pair, &mut view);
        assert!(
            state.epoch >= epoch || state.node_id != node_id,
            "§2: the epoch never falls within one node id"
        );
        self.storage.allow_level(replication.pair.replica_level());
        self.engine.set_backup_state(replication.pair.backup());
        self.engine.set_epoch(state.epoch);
        if let Some(topology) = replication.pair.topology_update(state) {
            effects.topology = Some(topology);
        }
        if was_new {
            self.log_node_id(effects);
        }
        for order in orders {
            self.carry_out(now, order, effects);
        }
    }

    /// Handles an event on a link to another broker.
    pub(crate) fn peer(&mut self, now: Now, link: LinkId, event: PeerEvent, effects: &mut Effects) {
        // Any member of the cluster can open a link, also to a broker without a pair.
        let Some(replication) = &mut self.replication else {
            return;
        };
        if let Some(early) = &mut replication.early {
            early.push((link, event));
            return;
        }
        let partner = replication.pair.partner();
        match event {
            PeerEvent::Said(
                Message::Records(_)
                | Message::Durable(_)
                | Message::File(..)
                | Message::Taken(_)
                | Message::Tail(_)
                | Message::Known(_)
                | Message::Rescue(_)
                | Message::Merged(_),
            ) if partner != Some(link) => {
                if replication.pair.holds_back(link) {
                    replication.behind_hello.push((link, event));
                }
            }
            PeerEvent::Said(Message::Tail(tail)) => self.on_merge_offer(now, link, tail, effects),
            PeerEvent::Said(Message::Known(known)) => self.on_known(link, known, effects),
            PeerEvent::Said(Message::Rescue(item)) => self.on_merge_item(now, link, &item, effects),
            PeerEvent::Said(Message::Merged(items)) => self.on_merged(now, link, items, effects),
            PeerEvent::Said(Message::Durable(position)) => {
                if let Some(feed) = &mut replication.feed {
                    feed.arrived(position);
                    let epoch = self.identity.as_ref().expect(IDENTIFIED).epoch;
                    self.storage
                        .record_peer_synced(PeerSynced { epoch, position });
                }
                self.decide(now, effects, |pair, view| pair.replicated(position, view));
            }
            PeerEvent::Said(Message::Taken(bytes)) => {
                if let Some(feed) = &mut replication.feed {
                    feed.taken(bytes);
                }
            }
            PeerEvent::Said(Message::File(file, FileMessage::Want { offset })) => {
                self.read_for_peer(link, file, offset, effects);
            }
            PeerEvent::Said(Message::File(file, FileMessage::Fetch { offset, length })) => {
                replication.reads.push(file, Reader::Repair(link));
                effects.disk.push(file.read(offset, length));
            }
            PeerEvent::Said(Message::File(file, FileMessage::Copy { offset, bytes })) => {
                self.on_peer_copy(now, (file, offset), bytes, effects);
            }
            PeerEvent::Said(message @ (Message::Records(_) | Message::File(..))) => {
                if let Some(message) = self.on_body_piece(now, link, message, effects) {
                    self.receive(link, message, effects);
                }
            }
            event => self.decide(now, effects, |pair, view| pair.peer(link, event, view)),
        }
    }

    /// The write of `node.state` that the pair ordered is durable.
    pub(crate) fn pair_written(&mut self, now: Now, effects: &mut Effects) {
        self.decide(now, effects, Pair::written);
        let waiting = std::mem::take(&mut self.replication.as_mut().expect(PAIRED).behind_hello);
        for (link, event) in waiting {
            self.peer(now, link, event, effects);
        }
    }

    /// Routes a completion about a page or large body. Returns it if it is the engine's.
    pub(crate) fn answered(
        &mut self,
        now: Now,
        completion: Completion,
        effects: &mut Effects,
    ) -> Option<Completion> {
        if self.replication.is_none() {
            return Some(completion);
        }
        let completion = self.route_read(now, completion, effects)?;
        let completion = self.on_merge_page_read(completion, effects)?;
        let completion = self.on_body_written(now, completion, effects)?;
        self.on_file_written(completion)
    }

    /// The journal is recovered: passes the queued link events to the pair, and starts it.
    pub(crate) fn stand_by(&mut self, now: Now, effects: &mut Effects) {
        self.activation = Stage::Standing;
        effects.doors.push(HostCommand::Ajar);
        let early = self.replication.as_mut().expect(PAIRED).early.take();
        for (link, event) in early.expect("a node recovers once") {
            self.peer(now, link, event, effects);
        }
        self.decide(now, effects, Pair::recovered);
    }

    fn carry_out(&mut self, now: Now, order: Order, effects: &mut Effects) {
        match order {
            Order::Peer(request) => effects.peers.push(request),
            Order::Write => self.write_state(super::node::Writer::Pair, effects),
            Order::Serve(branch) => {
                self.activation = Stage::Arriving { branch };
                self.serve_if_arrived(now, effects);
            }
            Order::GoOn(branch) => self.start_epoch(branch),
            Order::Merge(tail) => self.offer_merge(now, tail, effects),
            Order::Cut { after, tail } => self.discard_tail(after, tail, effects),
            Order::Clear => self.discard_all(TailState::Merged, effects),
            Order::Feed(from) => self.feed_from(from, effects),
            Order::EndFeed => self.end_feed(),
            Order::Arbiter(at, question) => {
                let pair = &self.replication.as_ref().expect(PAIRED).pair;
                let state = self.identity.as_ref().expect(IDENTIFIED);
                effects.arbiter.push(Asked {
                    at,
                    node: state.node_id,
                    broker: state.broker_id,
                    electorate: pair.voter_set().clone(),
                    question,
                });
            }
            Order::Freeze => self.hold(now, effects, |it| it.is_handing_over = true),
            Order::Thaw => self.hold(now, effects, |it| it.is_handing_over = false),
            Order::Mute => {
                let seen = self.engine.gate().durable();
                self.hold(now, effects, |it| it.suspended_at = Some(seen));
            }
            Order::Unmute => self.hold(now, effects, |it| it.suspended_at = None),
            Order::Cease => self.cease(now, effects),
            Order::StartAgain => self.close_clients(now, true, effects),
            Order::Stop => match self.activation {
                Stage::Ceased => self.close_clients(now, false, effects),
                _ => self.stop_alone(now, effects),
            },
            Order::Tell(event) => {
                if event == HaEvent::Follows {
                    // The broker may have adopted a node id just now.
                    self.log_node_id(effects);
                }
                effects.turnings.push(event);
            }
        }
    }

    /// Closes a link, and reports it to the pair as lost.
    fn hang_up(&mut self, now: Now, link: LinkId, effects: &mut Effects) {
        effects.peers.push(PeerRequest::HangUp(link));
        let lost = PeerEvent::Lost(Loss::Broken);
        self.decide(now, effects, |pair, view| pair.peer(link, lost, view));
    }

    /// The address of the other broker, whose message is being handled.
    fn peer_address(&self) -> Arc<str> {
        let pair = &self.replication.as_ref().expect(PAIRED).pair;
        let address = pair.peer_address();
        Arc::clone(address.expect("only the paired broker's data is handled"))
    }

    /// Continues the journal in a new epoch, as sole.
    fn start_epoch(&mut self, branch: Branch) {
        let state = self.identity.as_ref().expect(IDENTIFIED);
        assert!(
            branch.epoch <= state.epoch,
            "§2: an epoch is in node.state before its first record"
        );
        self.storage.start(BranchStart {
            branch,
            in_sync: vec![state.broker_id.0],
            forced: false,
        });
    }

    fn hold(&mut self, now: Now, effects: &mut Effects, change: impl FnOnce(&mut Replication)) {
        let replication = self.replication.as_mut().expect(PAIRED);
        change(replication);
        for input in replication.hold() {
            self.serve(now, input, effects);
        }
    }

    /// Stops serving for good. Commands that were held back are dropped.
    fn cease(&mut self, now: Now, effects: &mut Effects) {
        self.activation = Stage::Ceased;
        let kept = self.replication.as_mut().expect(PAIRED).frozen.take();
        for input in kept.into_iter().flatten() {
            self.client_input(now, input, effects);
        }
    }

    /// The peer may be active: notifies the clients, and restarts or stops when they have left.
    fn close_clients(&mut self, now: Now, again: bool, effects: &mut Effects) {
        self.activation = Stage::Parting { again };
        effects.doors.push(HostCommand::Close);
        self.notify_clients_of_stop(now, effects);
        self.end_if_left(effects);
    }

    /// Restarts or stops once the last client has left. What their leaving causes is not written.
    pub(crate) fn end_if_left(&mut self, effects: &mut Effects) {
        let Stage::Parting { again } = self.activation else {
            return;
        };
        if self.engine.connected_count() > 0 {
            return;
        }
        if again {
            self.activation = Stage::Ended;
            effects.doors.push(HostCommand::Again);
        } else {
            self.mark_clean(effects);
        }
    }

    /// Deletes segments that hold no record, so that their numbers can be used again, and restarts.
    fn clear_log(&mut self, effects: &mut Effects) {
        effects.disk.extend(self.storage.clear_request());
        self.activation = Stage::Ended;
        effects.doors.push(HostCommand::Again);
    }
}
