// SPDX-License-Identifier: Apache-2.0
//! The passive broker: how it joins, resolves its tail, takes part in an election and takes over. `ha/PROTOCOL.md`,
//! §6.

use std::sync::Arc;

use hind_engine::journal::{Branch, Position};
use hind_engine::merge::Tail;

use super::data_loss::{has_partial_copy, must_copy_again};
use super::order::{Order, View};
use super::{Active, AfterWrite, HaEvent, Pair, Peer, Role, send};
use crate::event::Integrity;
use crate::identity::{BrokerId, Mark, NodeState, Promise, TailState, common_end};
use crate::peer::{Hello, LinkId, Loss, Message, PeerRole, Rank};
use crate::policy::MergePolicy;

impl Pair {
    /// `max-saved-replicated-journals-size`; `None` for no limit.
    pub fn saved_max(&self) -> Option<u32> {
        self.settings.saved_max
    }

    /// How the records that only one broker acknowledged are treated after a split brain.
    pub fn merge_policy(&self) -> MergePolicy {
        self.settings.merge
    }

    /// Whether this broker becomes active as soon as the active one is gone.
    pub fn may_take_over(&self) -> bool {
        matches!(
            self.role,
            Role::Replica { counted: true }
                | Role::Probing { .. }
                | Role::Petitioning
                | Role::Claiming
        ) || self.lookup_until.is_some()
    }

    /// Enters a new epoch above `seen` as sole. The broker serves when that is durable.
    pub(super) fn claim(&mut self, seen: u64, view: &mut View<'_>) {
        assert!(!self.serves(), "A4: only a passive broker claims");
        assert!(
            self.damage.is_none(),
            "D3: a broker with a damaged journal never claims"
        );
        // D9: a merge must not take the messages that this broker lacks for common ones.
        let common_ids = match has_partial_copy(self.oldest, view.state) {
            true => 0,
            false => view.highest_id,
        };
        let branch = view.state.enter_alone(view.end.next(), common_ids, seen);
        self.role = Role::Claiming;
        self.write(AfterWrite::Serve(branch), view);
    }

    pub(super) fn serve(&mut self, branch: Branch, view: &mut View<'_>) {
        match self.role {
            Role::Claiming => {
                self.role = Role::Active(Active::default());
                view.orders.push(Order::Serve(branch));
                self.broadcast_hello(view);
                self.assign_place(view);
            }
            Role::Ended => {}
            _ => unreachable!("A4: only a stop interrupts a claim"),
        }
    }

    /// S3: the peer is active. Joins it, or first resolves the tail that only this broker has.
    pub(super) fn follow(&mut self, active: &Hello, view: &mut View<'_>) {
        assert!(
            matches!(self.role, Role::Idle),
            "S3: only an idle broker joins"
        );
        self.cancel_force();
        self.known.follow(&active.address);
        // Written with the next change, so that a broker that starts isolated can redirect its clients.
        view.state.peer = Some(Arc::clone(&active.address));
        // Epochs of different node ids are not comparable.
        let is_other_node = view.is_blank() && active.node != Some(view.state.node_id);
        let is_above = active.epoch >= view.state.epoch
            && active.electorate.version >= view.state.electorate.version;
        let may = is_other_node || is_above;
        let Some(node) = active.node.filter(|_| may) else {
            // A5: the active broker first has to move above this broker's epoch and voter set. It waits for an idle partner.
            let is_untold = |it: &LinkId| self.links[it].told_role != PeerRole::Idle;
            if let Some(link) = self.partner.filter(is_untold) {
                self.send_hello(link, view);
            }
            let last = view.state.history.last();
            let is_ahead = last.is_some_and(|entry| entry.branch.epoch > active.epoch);
            // R5: it does so only for its partner. A spare that kept its mark would win the next election with old data.
            if is_ahead || view.state.mark != Mark::Out {
                self.asks_to_merge(view);
            }
            return;
        };
        let end = self.damage.map_or(view.end, |damage| damage.end);
        let common = common_end((&view.state.history, end), (&active.history, active.end));
        let continues = common > Position(0) && self.damage.is_none();
        if continues && must_copy_again(self.oldest, view.state, active) {
            return self.cut(Position(0), TailState::Parked, view);
        }
        if common < end || self.damage.is_some() {
            self.resolve_tail(common, end, active, view);
            return;
        }
        let state = &*view.state;
        let is_stored = (state.node_id, state.mark, state.epoch) == (node, Mark::Out, active.epoch)
            && state.history == active.history;
        if is_stored && self.is_place_taken() {
            return;
        }
        view.state.node_id = node;
        view.state.mark = Mark::Out;
        view.state.epoch = active.epoch;
        view.state.history.clone_from(&active.history);
        let from = view.end;
        self.write(AfterWrite::Join { from }, view);
    }

    /// M1, M2: the records after `common` are not in the active broker's log. They are merged, unless they were never
    /// acknowledged: every acknowledgement needed the disk of the broker that continued the log, and that has lost nothing.
    fn resolve_tail(
        &mut self,
        common: Position,
        end: Position,
        active: &Hello,
        view: &mut View<'_>,
    ) {
        let last = view.state.history.last();
        let successor = successor(view.state, common, active);
        let has_lost = common < end && self.has_lost_records(successor, common, active, view);
        if has_lost {
            view.orders
                .push(Order::Tell(HaEvent::Integrity(Integrity::PeerLostRecords)));
        }
        if !has_lost && last.is_some_and(|entry| entry.in_sync.contains(&successor)) {
            let tail = self.damage.map_or(TailState::Parked, |_| TailState::Merged);
            return self.cut(common, tail, view);
        }
        // Without a history or a former peer, nothing shows that this data belongs to the active broker's node.
        let is_unrelated = last.is_none() || common == Position(0) && lacks_origin(view.state);
        if common < end && (is_unrelated || self.settings.merge == MergePolicy::Discard) {
            return self.cut(common, TailState::Cut, view);
        }
        if common < end && self.asks_to_merge(view) {
            return;
        }
        self.role = Role::Merging { after: common };
        if common >= end {
            return self.end_merge(0, view);
        }
        view.orders
            .push(Order::Tell(HaEvent::Merges { after: common }));
        let tail = tail_after(common, view.state, active);
        view.orders.push(Order::Merge(tail));
    }

    /// R5: a spare needs the replica's place for a merge. Returns whether this broker is a spare.
    fn asks_to_merge(&self, view: &mut View<'_>) -> bool {
        let link = self.partner.filter(|_| self.is_place_taken());
        link.inspect(|link| send(*link, Message::HasTail, view))
            .is_some()
    }

    fn cut(&mut self, after: Position, tail: TailState, view: &mut View<'_>) {
        self.role = Role::Starting;
        let after = self.damage.map_or(after, |_| Position(0));
        view.orders.push(Order::Cut { after, tail });
    }

    fn end_merge(&mut self, left_out: u64, view: &mut View<'_>) {
        let Role::Merging { after } = self.role else {
            unreachable!("M2: a tail is cut as merged only at the end of its merge");
        };
        let is_incomplete = self.damage.is_some_and(|damage| damage.lost_up_to > after);
        let tail = match left_out > 0 || is_incomplete {
            true => TailState::Cut,
            false => TailState::Merged,
        };
        self.cut(after, tail, view);
    }

    /// The active broker has confirmed the whole merge. `left_out` messages could not be read here.
    pub fn merged(&mut self, left_out: u64, view: &mut View<'_>) {
        if matches!(self.role, Role::Merging { .. }) {
            view.orders.push(Order::Tell(HaEvent::Merged { left_out }));
            self.end_merge(left_out, view);
        }
    }

    /// The mark `OUT` is durable: asks the active broker for its records.
    pub(super) fn join(&mut self, from: Position, view: &mut View<'_>) {
        // The link may have been lost, or the broker stopped, during the write.
        if let (Role::Idle, Some(link)) = (&self.role, self.partner)
            && !self.is_place_taken()
        {
            assert_eq!(
                view.state.mark,
                Mark::Out,
                "S3: `Join` follows the durable mark OUT"
            );
            self.role = Role::Joining { from };
            self.link_mut(link).is_hello_stale = true;
            send(link, Message::Join { from }, view);
        }
    }

    pub(super) fn on_join_at(&mut self, first: Position, view: &mut View<'_>) {
        let Role::Joining { from } = self.role else {
            // The reply to a join that this broker has given up.
            return;
        };
        if first == from.next() || from == Position(0) {
            self.role = Role::Replica { counted: false };
            view.orders.push(Order::Tell(HaEvent::Follows));
        } else {
            self.role = Role::Starting;
            view.orders.push(Order::Clear);
        }
    }

    /// C8: stores an epoch that the active broker has entered since the join. Without it, the histories would seem to
    /// diverge there after a takeover, and records that both brokers have would be merged.
    pub(super) fn adopt_new_epoch(&mut self, view: &mut View<'_>) {
        if !matches!(self.role, Role::Replica { counted: false }) || self.writing.is_some() {
            return;
        }
        let active = self.paired_hello();
        if active.role == PeerRole::Active && active.epoch > view.state.epoch {
            view.state.epoch = active.epoch;
            view.state.history.clone_from(&active.history);
            self.write(AfterWrite::Nothing, view);
        }
    }

    /// S4: from now on an acknowledgement needs this disk.
    pub(super) fn on_counted_in(&mut self, epoch: u64, view: &mut View<'_>) {
        if matches!(self.role, Role::Replica { .. }) {
            view.state.mark = Mark::In;
            view.state.epoch = view.state.epoch.max(epoch);
            // The active broker may have entered an epoch, or changed the voter set, since this broker joined.
            let active = self.paired_hello();
            view.state.history.clone_from(&active.history);
            view.state.electorate.clone_from(&active.electorate);
            let me = view.state.broker_id;
            if let Some(entry) = view.state.history.last_mut() {
                entry.in_sync = vec![active.broker, me];
            }
            self.write(AfterWrite::Counted, view);
        }
    }

    /// S7: the active broker has stopped serving and handed over.
    pub(super) fn on_hand_over(&mut self, epoch: u64, view: &mut View<'_>) {
        let counted = matches!(self.role, Role::Replica { counted: true });
        if !counted || epoch <= view.state.epoch {
            // This broker has stepped out since, or the message is stale.
            return;
        }
        if self.is_arbitrated() {
            self.take_over_by_arbiter(epoch, view);
        } else {
            self.claim(epoch - 1, view);
        }
    }

    /// S1: the broker with the lower rank gives up its claim, durably, before it consents.
    pub(super) fn on_ask(&mut self, link: LinkId, theirs: Rank, view: &mut View<'_>) {
        if matches!(self.role, Role::Active(_) | Role::Frozen { .. }) {
            return self.send_hello(link, view);
        }
        let may_consent = matches!(self.role, Role::Idle) && !self.is_arbitrated();
        if !may_consent || view.state.mark == Mark::Sole {
            return;
        }
        let rank = self.rank(view);
        if theirs < rank {
            if self.peer_rules(view).may_ask(self.hello_at(link)) {
                // The peer does not know yet that this broker is idle too.
                send(link, Message::Ask(rank), view);
            }
            return;
        }
        if !self.peer_rules(view).may_consent_to(self.hello_at(link)) {
            return;
        }
        if view.state.mark == Mark::Out && view.state.epoch > theirs.epoch {
            // A repeated `Ask`: the earlier consent was lost.
            let epoch = view.state.epoch;
            send(link, Message::Consent { epoch }, view);
            return;
        }
        let epoch = view.state.epoch.max(theirs.epoch).saturating_add(1);
        if view.state.mark != Mark::Out {
            view.state.mark = self.mark_after_serving();
        }
        view.state.epoch = epoch;
        view.state.promise = Some(Promise {
            epoch,
            candidate: theirs.broker,
        });
        self.write(AfterWrite::Consent { to: link, epoch }, view);
    }

    /// The promise of [`Self::on_ask`] is durable.
    pub(super) fn consent(&mut self, to: LinkId, epoch: u64, view: &mut View<'_>) {
        send(to, Message::Consent { epoch }, view);
        // A5: a third broker that is active must move above the new epoch before this one can join it.
        for link in Vec::from_iter(self.links.keys().copied().filter(|it| *it != to)) {
            self.send_hello(link, view);
        }
    }

    /// S2: the peer has the lower rank, and will not claim.
    pub(super) fn on_consent(&mut self, link: LinkId, epoch: u64, view: &mut View<'_>) {
        let is_candidate = matches!(self.role, Role::Idle) && view.state.mark == Mark::In;
        if is_candidate && self.peer_rules(view).may_ask(self.hello_at(link)) {
            self.claim(epoch.saturating_sub(1), view);
        }
    }

    pub(super) fn rank(&self, view: &View<'_>) -> Rank {
        Rank {
            mark: view.state.mark as u8,
            epoch: view.state.epoch,
            end: view.end,
            primary: self.settings.primary,
            broker: view.state.broker_id,
        }
    }

    /// The link to the active broker is lost. S6: a replica that was counted in over it may take over on a proof of
    /// death, while its right lasts.
    pub(super) fn lost_active(
        &mut self,
        link: LinkId,
        peer: &Peer,
        loss: Loss,
        view: &mut View<'_>,
    ) {
        let counted = matches!(self.role, Role::Replica { counted: true });
        self.role = Role::Idle;
        if self.is_arbitrated() {
            self.poll_after_loss(counted, view.now);
            self.broadcast_hello(view);
            return;
        }
        match self.right_after_loss(peer, loss, view.now) {
            Some(until) if counted => {
                self.role = Role::Probing { until };
                if loss == Loss::Closed {
                    self.start_probe(link, peer, view);
                }
            }
            _ if counted => view.orders.push(Order::Tell(HaEvent::MayNotTakeOver)),
            _ => {}
        }
        // A peer that reconnected before the loss was noticed still takes this broker for a replica.
        self.broadcast_hello(view);
    }
}

/// Whether the history was rebuilt from the journal, because `node.state` was lost.
fn lacks_origin(state: &NodeState) -> bool {
    let mut members = state.history.iter().flat_map(|entry| &entry.in_sync);
    state.is_new() && !members.any(|it| *it == state.broker_id)
}

/// The broker that continued the log after `common`: the active one, or in a larger set a member of the tail's in-sync set
/// that served before it.
fn successor(state: &NodeState, common: Position, active: &Hello) -> BrokerId {
    let next = active.history.iter().find(|it| it.first == common.next());
    let last = state.history.last().filter(|it| it.first <= common);
    let members = last.map_or(&[][..], |it| &it.in_sync);
    let has_continued = |it: &&BrokerId| next.is_some_and(|next| it.has_entered(next.branch));
    match members.iter().find(has_continued) {
        Some(member) if *member != state.broker_id && !members.contains(&active.broker) => *member,
        _ => active.broker,
    }
}

/// Identifies the tail after the common position `after`. One of the two histories has an epoch that begins there, which
/// gives the highest id that both brokers share.
fn tail_after(after: Position, state: &NodeState, active: &Hello) -> Tail {
    let (first, ours) = (after.next(), &state.history);
    let entry = ours.iter().rfind(|entry| entry.first <= first);
    let mut branch = entry.map(|entry| entry.branch).unwrap_or_default();
    // M4: several brokers can have copies of an epoch. Those differ, so none may inherit the progress of another's merge.
    if !state.broker_id.has_entered(branch) {
        branch.holder ^= state.broker_id.holder();
    }
    let begun = ours
        .iter()
        .chain(&active.history)
        .filter(|it| it.first == first);
    Tail {
        branch,
        after,
        highest_id: begun.map(|entry| entry.highest_id).min().unwrap_or(0),
    }
}
