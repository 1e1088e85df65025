// SPDX-License-Identifier: Apache-2.0
//! The active broker: how its replica joins, is counted in, leaves and takes over. `ha/PROTOCOL.md`, A1 to A5, S4, S7.

use std::sync::Arc;

use hind_engine::journal::{Branch, Position};
use hind_model::time::Instant;

use super::order::{Order, View};
use super::{AfterHandOver, AfterWrite, HaEvent, Pair, Role, send};
use crate::identity::Mark;
use crate::peer::{LinkId, Message, PeerRole};

/// The active broker's view of its replica.
#[derive(Clone, Copy, Debug, Default)]
pub struct Active {
    /// The replica may be in the in-sync set, so every acknowledgement needs its disk (A2).
    pub may_be_in: bool,
    /// The step of the count-in on the current link.
    pub progress: Progress,
    /// The last position that the replica has reported as synced.
    pub replicated: Position,
    /// After the loss of the replica: when this broker continues alone.
    pub alone_at: Option<Instant>,
    /// Since when client traffic is suspended for lack of a lease.
    pub mute: Option<Instant>,
    /// The end of the lease that the replica has granted; `None` if this broker holds none.
    pub serves_until: Option<Instant>,
}

/// The steps of a replica's count-in (A3), in order.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Progress {
    /// No replica has joined.
    #[default]
    None,
    /// The replica catches up. Acknowledgements do not wait for it.
    Following,
    /// Acknowledgements wait for the replica, which has yet to sync those made before.
    Gated {
        /// The last position that was acknowledged without it.
        needs: Position,
    },
    /// The replica has caught up, and the larger in-sync set is being made durable.
    Counting,
    /// [`Message::CountedIn`] has been sent.
    Told,
    /// The replica has confirmed that its mark `IN` is durable.
    In,
}

impl Active {
    /// Whether an acknowledgement needs the replica's disk.
    pub fn needs_peer(&self) -> bool {
        self.may_be_in || self.progress > Progress::Following
    }
}

impl Progress {
    fn step(self) -> u8 {
        match self {
            Self::None => 0,
            Self::Following => 1,
            Self::Gated { .. } => 2,
            Self::Counting => 3,
            Self::Told => 4,
            Self::In => 5,
        }
    }
}

impl PartialOrd for Progress {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.step().cmp(&other.step()))
    }
}

impl Pair {
    pub(super) fn active(&mut self) -> Option<&mut Active> {
        match &mut self.role {
            Role::Active(active) | Role::Frozen { active, .. } => Some(active),
            _ => None,
        }
    }

    /// The active state at the end of a write that was ordered while active; `None` if the broker was stopped meanwhile.
    fn active_after_write(&mut self) -> Option<&mut Active> {
        assert!(
            self.serves() || matches!(self.role, Role::Ended),
            "a broker that stops serving replaces the action of its pending write"
        );
        self.active()
    }

    /// A3, step 1: the peer has written `OUT`, and wants the records after `from`.
    pub(super) fn on_join(&mut self, link: LinkId, from: Position, view: &mut View<'_>) {
        // The `Join` may have crossed this broker's hand-over or step-down.
        if let Some(active) = self.active() {
            active.progress = Progress::Following;
            active.replicated = from;
            active.alone_at = None;
            active.serves_until = None;
            view.orders.push(Order::Feed(from));
            self.reservation = None;
            let peer = self.link_mut(link);
            (peer.has_joined, peer.has_tail) = (true, false);
        }
    }

    /// A3, step 2: the replica now receives records as they are appended.
    pub fn live(&mut self, view: &mut View<'_>) {
        let needs = view.acknowledged;
        if let Some(active) = self.active()
            && active.progress == Progress::Following
        {
            active.progress = Progress::Gated { needs };
        }
        self.count_if_due(view);
    }

    /// The replica has synced everything up to `position`.
    pub fn replicated(&mut self, position: Position, view: &mut View<'_>) {
        if let Some(active) = self.active() {
            active.replicated = active.replicated.max(position);
        }
        self.count_if_due(view);
    }

    /// A3, steps 3 and 4: writes this broker's mark, which precedes `CountedIn`.
    pub(super) fn count_if_due(&mut self, view: &mut View<'_>) {
        if self.writing.is_some() || self.is_shrink_pending() {
            return;
        }
        let Some(active) = self.active() else {
            return;
        };
        // D5 takes a counted replica that lacks the start of the epoch for one that has lost records.
        let epoch_start = view.state.current_epoch_mut().first.min(view.end);
        if let Progress::Gated { needs } = active.progress
            && active.replicated >= needs.max(epoch_start)
        {
            active.progress = Progress::Counting;
            view.state.mark = Mark::In;
            let (me, peer) = (view.state.broker_id, self.paired_hello());
            view.state.peer = Some(Arc::clone(&peer.address));
            // From now on the replica has every record that is acknowledged in this epoch. R3: any other broker in the
            // list was lost before its count-in was sent.
            view.state.current_epoch_mut().in_sync = vec![me, peer.broker];
            self.write(AfterWrite::Count, view);
        }
    }

    pub(super) fn count_in(&mut self, view: &mut View<'_>) {
        let (link, now, epoch) = (self.partner, view.now, view.state.epoch);
        let first_lease = self.first_lease(now);
        let Some(active) = self.active_after_write() else {
            return;
        };
        active.may_be_in = true;
        if active.progress != Progress::Counting {
            // The replica was lost during the write, and has not been told that it is in sync.
            active.alone_at = active.alone_at.or(Some(now));
            return;
        }
        active.progress = Progress::Told;
        active.serves_until = first_lease;
        let link = link.expect("A3: a replica that is being counted in has a link");
        send(link, Message::CountedIn { epoch }, view);
    }

    /// S4: the replica's mark `IN` is durable. Only now may it be handed over to.
    pub(super) fn on_counted(&mut self, view: &mut View<'_>) {
        let Some(active) = self.active().filter(|it| it.progress == Progress::Told) else {
            // The replica was lost, or has to be counted in again (C7).
            return;
        };
        active.progress = Progress::In;
        view.orders.push(Order::Tell(HaEvent::InSync));
        self.report_level(view);
        self.report_check(view);
        // R2: the spares keep the history, which now names the replica.
        for link in self.other_links() {
            self.send_hello(link, view);
        }
        self.fail_back_if_due(view);
    }

    /// Hands over to an in-sync replica if this broker is stopping, or fails back if the replica is the primary.
    pub(super) fn fail_back_if_due(&mut self, view: &mut View<'_>) {
        if !matches!(&self.role, Role::Active(active) if active.progress == Progress::In) {
            return;
        }
        let peer_is_primary = self.paired_hello().primary;
        if self.stopping {
            self.freeze(AfterHandOver::Stop, view);
        } else if peer_is_primary && self.settings.allow_failback && self.arbiter_answers() {
            self.freeze(AfterHandOver::Follow, view);
        }
    }

    /// The replica is gone. Its right to take over is waited out, unless it left in order and so gave that up.
    pub(super) fn lost_replica(&mut self, orderly: bool, view: &mut View<'_>) {
        if let Role::Frozen { active, .. } = &self.role {
            self.role = Role::Active(*active);
            view.orders.push(Order::Thaw);
        }
        if orderly {
            self.granted_until = view.now;
        }
        let was_asked = orderly && self.is_replica_leaving();
        self.step_out_sent = false;
        let serves_until = self.serves_until().filter(|_| !orderly);
        let alone_at = self.shrink_time_after_loss(serves_until, view.now);
        let Some(active) = self.active() else {
            // The `Leave` has crossed this broker's hand-over or step-down.
            return;
        };
        active.serves_until = serves_until;
        let progress = std::mem::take(&mut active.progress);
        if active.may_be_in {
            active.alone_at = alone_at;
        }
        if progress != Progress::None {
            view.orders.push(Order::EndFeed);
            view.orders.push(Order::Tell(match was_asked {
                true => HaEvent::ReplicaStepsOut,
                false => HaEvent::ReplicaLost { orderly },
            }));
        }
    }

    /// Enters a new epoch as sole once the lost replica's right to take over has expired.
    pub(super) fn shrink_if_due(&mut self, view: &mut View<'_>) {
        let now = view.now;
        let Role::Active(active) = &self.role else {
            return;
        };
        let due = active.may_be_in && active.progress == Progress::None;
        if due && active.alone_at.is_some_and(|at| self.is_due(at, now)) {
            let seen = view.state.epoch;
            let branch = view
                .state
                .enter_alone(view.end.next(), view.highest_id, seen);
            self.write(AfterWrite::Shrink { branch }, view);
        }
    }

    pub(super) fn continue_alone(&mut self, branch: Branch, view: &mut View<'_>) {
        let Some(active) = self.active_after_write() else {
            return;
        };
        assert!(
            active.progress < Progress::Counting,
            "A2: no count-in overtakes a shrink"
        );
        active.may_be_in = false;
        active.alone_at = None;
        self.probe = None;
        view.orders.push(Order::GoOn(branch));
        let epoch = branch.epoch;
        view.orders
            .push(Order::Tell(HaEvent::ServesAlone { epoch }));
        // A peer that knew a higher epoch may join now (A5).
        self.broadcast_hello(view);
        if self.stopping {
            self.end(view);
        }
    }

    /// S7: begins a hand-over by draining.
    pub(super) fn freeze(&mut self, then: AfterHandOver, view: &mut View<'_>) {
        let Role::Active(active) = self.role else {
            unreachable!("S7: only an active broker begins a hand-over");
        };
        assert_eq!(
            active.progress,
            Progress::In,
            "S4: only a replica that has confirmed its count-in is handed over to"
        );
        self.role = Role::Frozen { active, then };
        view.orders.push(Order::Tell(HaEvent::HandsOver));
        view.orders.push(Order::Freeze);
    }

    /// Both brokers may have synced the whole journal. If so, stops serving and writes that down before `HandOver` is
    /// sent.
    pub fn drained(&mut self, view: &mut View<'_>) {
        let Role::Frozen { active, then } = self.role else {
            // Client input is also held while the lease has expired.
            return;
        };
        let has_all = active.progress == Progress::In && active.replicated >= view.end;
        // A replica that was asked to step out does not take over, and its `Leave` is yet to come.
        if !has_all || self.is_replica_leaving() || self.writing.is_some() {
            return;
        }
        self.role = Role::HandedOver(then);
        view.orders.push(Order::Cease);
        let epoch = view.state.next_epoch(self.registered_epoch());
        view.state.mark = self.mark_after_serving();
        view.state.epoch = epoch;
        self.write(AfterWrite::HandOver { epoch }, view);
    }

    pub(super) fn hand_over(&mut self, epoch: u64, view: &mut View<'_>) {
        match (self.partner, &self.role) {
            (Some(_), _) if self.is_arbitrated() => self.hand_over_by_arbiter(epoch, view),
            (Some(link), _) => send(link, Message::HandOver { epoch }, view),
            (None, Role::HandedOver(then)) => self.finish_hand_over(*then, view),
            // The link was lost during the write, which has ended the hand-over.
            _ => {}
        }
    }

    /// Ends a hand-over: the peer is active, or the link to it is lost.
    pub(super) fn finish_hand_over(&mut self, then: AfterHandOver, view: &mut View<'_>) {
        match then {
            AfterHandOver::Stop => self.end(view),
            AfterHandOver::Follow => {
                self.role = Role::Starting;
                view.orders.push(Order::StartAgain);
            }
        }
    }

    /// A5: of two active brokers, the one with the lower epoch steps down.
    pub(super) fn resolve_split_brain(&mut self, link: LinkId, view: &mut View<'_>) {
        if self.resolve_by_voter_set(link, view) {
            return;
        }
        if self.is_arbitrated() {
            return self.renew_at_once();
        }
        if let Some(epoch) = self.surpassed_by(link, view) {
            view.orders.push(Order::Tell(HaEvent::GivesWay { epoch }));
            view.orders.push(Order::Cease);
            self.step_down(view);
        }
    }

    /// The peer's epoch, if the peer is active and outranks this broker.
    pub(super) fn surpassed_by(&self, link: LinkId, view: &View<'_>) -> Option<u64> {
        let other = self.hello_at(link);
        // Two backups can be active in the same epoch.
        let theirs = (other.epoch, other.primary, other.broker);
        let is_above = theirs
            > (
                view.state.epoch,
                self.settings.primary,
                view.state.broker_id,
            );
        (other.role == PeerRole::Active && is_above).then_some(other.epoch)
    }

    /// Restarts after writing a mark with which this broker does not become active by itself.
    pub(super) fn step_down(&mut self, view: &mut View<'_>) {
        self.role = Role::Starting;
        view.state.mark = self.mark_after_serving();
        self.write(AfterWrite::StepDown, view);
    }
}
