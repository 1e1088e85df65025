// SPDX-License-Identifier: Apache-2.0
//! A node as one broker of a replicated pair: it calls the pair's state machine and carries out its orders, and passes the
//! peer's data to replication.

use hind_engine::journal::record::BranchStart;
use hind_engine::journal::{Branch, PeerSynced};
use hind_model::time::Now;

use super::{Node, PAIRED, Writer};
use crate::activation::recovery::log_node_id;
use crate::activation::stage::Stage;
use crate::arbiter::Asked;
use crate::effect::{Effects, HostCommand};
use crate::event::{HaEvent, Integrity};
use crate::identity::{IDENTIFIED, Mark, TailState};
use crate::integrity::PeerCopy;
use crate::pair::{Order, Pair, View};
use crate::peer::{FileMessage, LinkId, Loss, Message, PeerEvent, PeerRequest};
use crate::rejoin::TailCut;
use crate::replication::{Replication, StreamEnd};

impl Node {
    /// Calls the pair's state machine, and carries out its orders.
    pub(super) fn decide(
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
        let pair = replication.pair_mut();
        pair.know_peer_synced(self.storage.peer_synced());
        pair.know_store_level(self.storage.level());
        pair.know_oldest(self.storage.oldest());
        pair.know_set_size(self.engine.stored_set_size());
        let mut orders = Vec::new();
        let mut view = View {
            now: now.monotonic,
            state,
            end: self.storage.appended(),
            highest_id: self.engine.state().highest_id(),
            acknowledged: self.engine.gate().durable(),
            orders: &mut orders,
        };
        act(pair, &mut view);
        assert!(
            state.epoch >= epoch || state.node_id != node_id,
            "§2: the epoch never falls within one node id"
        );
        self.storage.allow_level(pair.replica_level());
        self.engine.set_backup_state(pair.backup_state());
        self.engine.set_epoch(state.epoch);
        if let Some(topology) = pair.topology_update(state) {
            effects.topology = Some(topology);
        }
        // An empty backup may still be turned away, and join another node.
        let is_primary = self.settings.pair.as_ref().is_some_and(|it| it.primary);
        if was_new && (is_primary || state.mark != Mark::Out) {
            log_node_id(state, effects);
        }
        for order in orders {
            self.carry_out(now, order, effects);
        }
    }

    /// Handles an event on a link to another broker.
    pub(super) fn peer(&mut self, now: Now, link: LinkId, event: PeerEvent, effects: &mut Effects) {
        // Any member of the cluster can open a link, also to a broker without a pair.
        let Some(replication) = &mut self.replication else {
            return;
        };
        let Some(event) = replication.admit(link, event) else {
            return;
        };
        let (storage, state) = (&mut self.storage, self.engine.state());
        match event {
            // M10: this broker is about to serve, or has stopped. The peer finds out which on the next link.
            PeerEvent::Said(Message::Tail(_)) if !self.activation.serves() => {
                self.hang_up(now, link, effects)
            }
            PeerEvent::Said(Message::Tail(tail)) => {
                replication.on_merge_offer(link, tail, &mut self.engine, effects)
            }
            PeerEvent::Said(Message::Known(known)) => {
                replication.on_known(known, state, &self.startup, effects)
            }
            PeerEvent::Said(Message::Rescue(item)) => {
                match replication.on_merge_item(link, &item, effects) {
                    true => self.apply_merge_items(now, effects),
                    false => self.hang_up(now, link, effects),
                }
            }
            PeerEvent::Said(Message::Merged(items)) => {
                if let Some(left_out) = replication.on_merged(items, state, effects) {
                    self.decide(now, effects, |pair, view| pair.merged(left_out, view));
                }
            }
            PeerEvent::Said(Message::Durable(position)) => {
                let epoch = self.identity.as_ref().expect(IDENTIFIED).epoch;
                replication.on_durable(PeerSynced { epoch, position }, storage);
                self.decide(now, effects, |pair, view| pair.replicated(position, view));
            }
            PeerEvent::Said(Message::Members(members)) => self.engine.set_seen_members(members),
            PeerEvent::Said(Message::Taken(bytes)) => replication.on_taken(bytes),
            PeerEvent::Said(Message::Compact(last)) => replication.on_compact(last, storage),
            PeerEvent::Said(Message::File(file, FileMessage::Want { offset })) => {
                replication.read_for_peer(link, file, offset, effects);
            }
            PeerEvent::Said(Message::File(file, FileMessage::Fetch { offset, length })) => {
                replication.read_for_repair(link, file, (offset, length), state, effects);
            }
            PeerEvent::Said(Message::File(file, FileMessage::Copy { offset, bytes })) => {
                let copy = PeerCopy {
                    link,
                    file,
                    offset,
                    bytes,
                };
                replication.on_peer_copy(now.monotonic, &copy, state, &mut self.scrub, effects);
            }
            PeerEvent::Said(message @ (Message::Records(_) | Message::File(..))) => {
                match replication.on_body_piece(link, message, effects) {
                    Some(message) => replication.receive(link, message, storage, effects),
                    None => self.apply_merge_items(now, effects),
                }
            }
            event => {
                self.decide(now, effects, |pair, view| pair.peer(link, event, view));
                self.exchange_files(effects);
            }
        }
    }

    pub(super) fn apply_merge_items(&mut self, now: Now, effects: &mut Effects) {
        if self.activation.serves() {
            let replication = self.replication.as_mut().expect(PAIRED);
            replication.apply_merge_items(now, &mut self.storage, &mut self.engine, effects);
        }
    }

    /// At the start of a turn: gives the engine the pair's level, and whether it must keep publications (M11).
    #[inline]
    pub(super) fn pass_pair_state_to_engine(&mut self) {
        if let Some(replication) = &self.replication {
            self.engine.set_pair_level(replication.pair().level());
            let identity = self.identity.as_ref();
            self.engine
                .set_may_be_split(identity.is_some_and(|it| replication.pair().may_be_split(it)));
        }
    }

    /// M12: writes the number of brokers to the journal, if the set has grown.
    pub(super) fn store_set_size(&mut self, now: Now, effects: &mut Effects) {
        let brokers = (self.replication.as_ref()).and_then(|it| it.pair().unstored_set_size());
        if let Some(brokers) = brokers
            && self.is_running_jobs()
            && (self.engine).store_set_size(brokers, &mut effects.turn(now, &mut self.storage))
        {
            self.paired().pair_mut().know_set_size(brokers);
            self.finish(now, effects);
        }
    }

    /// The write of `node.state` that the pair ordered is durable.
    pub(super) fn pair_written(&mut self, now: Now, effects: &mut Effects) {
        self.decide(now, effects, Pair::written);
        for (link, event) in self.paired().take_behind_hello() {
            self.peer(now, link, event, effects);
        }
    }

    /// The journal is recovered: passes the queued link events to the pair, and starts it.
    pub(super) fn stand_by(&mut self, now: Now, effects: &mut Effects) {
        self.activation = Stage::Standing;
        effects.doors.push(HostCommand::Ajar);
        for (link, event) in self.paired().take_early() {
            self.peer(now, link, event, effects);
        }
        self.decide(now, effects, Pair::recovered);
    }

    fn carry_out(&mut self, now: Now, order: Order, effects: &mut Effects) {
        match order {
            Order::Peer(request) => effects.peers.push(request),
            Order::Write => self.write_state(Writer::Pair, effects),
            Order::Serve(branch) => {
                self.activation = Stage::Arriving { branch };
                self.serve_if_arrived(now, effects);
            }
            Order::GoOn(branch) => self.start_epoch(branch),
            Order::Merge(tail) => {
                let identity = self.identity.as_ref().expect(IDENTIFIED);
                let replication = self.replication.as_mut().expect(PAIRED);
                replication.offer_merge(now.monotonic, tail, identity, effects);
            }
            Order::Cut { after, tail } => {
                let identity = self.identity.as_ref().expect(IDENTIFIED);
                let (storage, state) = (&self.storage, self.engine.state());
                let cut = TailCut::begin(after, tail, storage, state, identity, effects);
                self.activation = Stage::Rejoining(cut);
            }
            Order::Clear => {
                self.activation = Stage::Rejoining(TailCut::begin_all(TailState::Merged, effects))
            }
            Order::Feed(from) => {
                let replication = self.replication.as_mut().expect(PAIRED);
                let (storage, state) = (&mut self.storage, self.engine.state());
                replication.feed_from(from, storage, state, &mut self.scrub, effects);
            }
            Order::EndFeed => {
                let replication = self.replication.as_mut().expect(PAIRED);
                replication.interrupt_feed(now.monotonic, &mut self.storage);
            }
            Order::Arbiter(at, question) => {
                let pair = self.replication.as_ref().expect(PAIRED).pair();
                let state = self.identity.as_ref().expect(IDENTIFIED);
                effects.arbiter.push(Asked {
                    at,
                    node: state.node_id,
                    broker: pair.sender_of(&question, state.broker_id),
                    electorate: pair.voter_set().clone(),
                    question,
                });
            }
            Order::Freeze => {
                self.hold(now, effects, |it| it.set_handing_over(true));
                let turn = &mut effects.turn(now, &mut self.storage);
                self.engine.prepare_hand_over(turn);
            }
            Order::Thaw => {
                let turn = &mut effects.turn(now, &mut self.storage);
                self.engine.cancel_hand_over(turn);
                self.hold(now, effects, |it| it.set_handing_over(false));
            }
            Order::Mute => {
                let seen = self.engine.gate().durable();
                self.hold(now, effects, |it| it.set_suspended(Some(seen)));
            }
            Order::Unmute => self.hold(now, effects, |it| it.set_suspended(None)),
            Order::Cease => self.cease(now, effects),
            Order::Listen(listens) => effects.doors.push(HostCommand::Listen(listens)),
            Order::TestDisk => effects.doors.push(HostCommand::TestDisk),
            Order::Withdraw { timeout, probation } => {
                self.withdraw(now, timeout, probation, effects)
            }
            Order::StartAgain => self.close_clients(now, true, effects),
            Order::Stop => match self.activation {
                Stage::Ceased => self.close_clients(now, false, effects),
                _ => self.stop_alone(now, effects),
            },
            Order::Tell(event) => {
                if event == HaEvent::Follows {
                    // The broker may have adopted a node id just now.
                    log_node_id(self.identity.as_ref().expect(IDENTIFIED), effects);
                }
                effects.turnings.push(event);
            }
        }
    }

    /// Closes a link, and reports it to the pair as lost.
    pub(super) fn hang_up(&mut self, now: Now, link: LinkId, effects: &mut Effects) {
        effects.peers.push(PeerRequest::HangUp(link));
        let lost = PeerEvent::Lost(Loss::Broken);
        self.decide(now, effects, |pair, view| pair.peer(link, lost, view));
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

    /// Freezes or thaws the node, and serves the input that is held back no longer.
    fn hold(&mut self, now: Now, effects: &mut Effects, change: impl FnOnce(&mut Replication)) {
        change(self.paired());
        self.update_hold(now, effects);
    }

    /// Stops serving for good. Commands that were held back are dropped.
    fn cease(&mut self, now: Now, effects: &mut Effects) {
        self.activation = Stage::Ceased;
        self.release_held(now, effects);
    }

    /// The end of a turn of a broker that serves.
    pub(super) fn finish_active(&mut self, now: Now, is_frozen: bool, effects: &mut Effects) {
        let replication = self.replication.as_mut().expect(PAIRED);
        if replication.release_kept_segments(now.monotonic, &mut self.storage)
            && let Some(batch) = self.storage.take_batch()
        {
            self.store_batch(batch, effects);
        }
        let replication = self.replication.as_mut().expect(PAIRED);
        replication.release_deferred_deletes(self.storage.stored(), self.engine.state(), effects);
        // A9 does not apply: the merging broker can become the replica only afterwards.
        let merged = replication.durable(self.storage.stored());
        replication.confirm_merge(merged.max(self.engine.gate().durable()), effects);
        replication.report_replica_wait(now.monotonic, &self.engine, effects);
        if replication.advance_feed(&mut self.storage, &self.scrub, effects) {
            self.decide(now, effects, Pair::live);
        }
        if is_frozen && self.storage.stored() == self.storage.appended() {
            self.decide(now, effects, Pair::drained);
        }
    }

    /// The end of a turn of a broker that stands by.
    pub(super) fn finish_replica(&mut self, now: Now, effects: &mut Effects) {
        if let Some(link) = self.paired().unanswered_merge(now.monotonic) {
            self.hang_up(now, link, effects);
        }
        let replication = self.replication.as_mut().expect(PAIRED);
        let (storage, engine) = (&mut self.storage, &mut self.engine);
        let last = self.identity.as_ref().and_then(|it| it.history.last());
        let epoch = last.map(|entry| entry.branch);
        match replication.advance_stream(epoch, self.work_budget, storage, engine, effects) {
            Ok(()) => {}
            Err(StreamEnd::Cleared) => self.restart(effects),
            Err(StreamEnd::Rejected(link, error)) => {
                let (peer, cause) = (replication.peer_address(), error.to_string());
                Integrity::StreamRejected { peer, cause }.log(effects);
                self.hang_up(now, link, effects);
                let replication = self.replication.as_mut().expect(PAIRED);
                replication.sync_stream_link(&mut self.storage);
            }
        }
        self.engine.continue_following(self.storage.live());
        if self
            .replication
            .as_ref()
            .expect(PAIRED)
            .is_replica_in_sync()
        {
            self.engine.followed_in_sync(self.storage.live());
        }
        if let Some(batch) = self.storage.take_batch() {
            self.write_batch(batch, effects);
        }
        let replication = self.replication.as_mut().expect(PAIRED);
        replication.finish_stream(&self.storage, self.engine.state(), effects);
        self.serve_if_arrived(now, effects);
    }

    /// Serves as soon as everything received as a replica is stored.
    fn serve_if_arrived(&mut self, now: Now, effects: &mut Effects) {
        let replication = self.replication.as_mut().expect(PAIRED);
        if let Stage::Arriving { branch } = self.activation
            && replication.end_stream_if_stored(&self.storage, self.engine.state(), effects)
        {
            self.begin(now, branch, effects);
        }
    }

    pub(super) fn paired(&mut self) -> &mut Replication {
        self.replication.as_mut().expect(PAIRED)
    }
}
