// SPDX-License-Identifier: Apache-2.0
//! Who goes on when the two cannot see each other, where no third party can say who lives. `docs/ha-protocol.md`, §6.
//!
//! | policy | who goes on | who holds a lease | what it may do with it |
//! |---|---|---|---|
//! | `safe` | the active one, when the other's lease is over | the replica | take over, if it is certain that the active one's process is dead |
//! | `safe-standby` | the replica, when the other's lease is over | the active one | serve |
//! | `available` | both | nobody | |
//!
//! With the first two nobody ever serves beside another; something waits instead. With the last one nothing waits, and what
//! both have accepted apart is put together when they meet. [`network_check`](super::network_check) changes `safe`
//! where both brokers have a network check and name no policy.

use std::time::Duration;

use hind_model::time::Instant;

use super::heartbeat;
use super::order::{Order, View};
use super::{AfterWrite, HaEvent, Pair, Peer, Progress, Role, send};
use crate::identity::Mark;
use crate::lease::{GRANTED, HELD};
use crate::peer::{LinkId, Loss, Message};
use crate::policy::IsolationPolicy::{Available, Safe, SafeStandby};

/// How long a broker that goes on in any case looks whether a link that was closed comes back.
const RECONNECT_WAIT: Duration = Duration::from_millis(500);

impl Pair {
    /// Whether this side wants a lease with its next beat.
    pub(super) fn asks_lease(&self) -> bool {
        match (self.isolation, &self.role) {
            (Some(Safe), Role::Replica { counted }) => *counted,
            (None | Some(SafeStandby), Role::Active(active) | Role::Frozen { active, .. }) => {
                active.progress >= Progress::Told
            }
            _ => false,
        }
    }

    /// The other side asks whether this one is there, and maybe for a lease.
    pub(super) fn on_beat(&mut self, link: LinkId, nonce: u64, lease: bool, view: &mut View<'_>) {
        let in_set = match (self.isolation, &self.role) {
            (Some(Safe), Role::Active(active) | Role::Frozen { active, .. }) => {
                active.progress >= Progress::Told
            }
            (None | Some(SafeStandby), Role::Replica { counted }) => *counted,
            _ => false,
        };
        let lease = lease && in_set && self.partner == Some(link) && self.writing.is_none();
        if lease {
            self.granted_until = view.now.after(GRANTED);
        }
        send(link, Message::Echo { nonce, lease }, view);
    }

    /// The other side is there, and maybe grants a lease.
    pub(super) fn on_echo(&mut self, link: LinkId, nonce: u64, lease: bool) {
        let peer = self.link_mut(link);
        peer.heartbeats.on_echo(nonce, lease);
        let held = peer.heartbeats.held_until();
        let is_partner = self.partner == Some(link);
        let is_arbitrated = self.is_arbitrated();
        if let Some(active) = self.active().filter(|_| is_partner)
            && (is_arbitrated || active.serves_until.is_some())
        {
            active.serves_until = active.serves_until.max(held);
        }
    }

    /// S4: the replica's mark `IN` is durable, so the first lease is due.
    pub(super) fn marked_in(&mut self, view: &mut View<'_>) {
        self.apply_voter_set(view);
        let (Role::Replica { counted }, Some(link)) = (&mut self.role, self.partner) else {
            // The link was lost, or the broker stopped, during the write.
            return;
        };
        *counted = true;
        self.owes_counted = true;
        match (self.isolation, self.links.get_mut(&link)) {
            // `CountedIn` was the active broker's request.
            (Some(SafeStandby), _) => self.granted_until = view.now.after(GRANTED),
            (Some(Safe), Some(peer)) => send(link, peer.heartbeats.send(view.now, true), view),
            _ => {}
        }
        self.confirm_counted(view);
    }

    /// S4: sends `Counted`, on which both brokers log that the pair is in sync. Under `safe` that waits for the
    /// replica's first lease, without which it would not take over.
    pub(super) fn confirm_counted(&mut self, view: &mut View<'_>) {
        let is_counted = matches!(self.role, Role::Replica { counted: true });
        let Some(link) = self.partner.filter(|_| self.owes_counted && is_counted) else {
            return;
        };
        let lease = self
            .links
            .get(&link)
            .and_then(|peer| peer.heartbeats.holds_until(view.now));
        if lease.is_some() || self.isolation != Some(Safe) {
            self.owes_counted = false;
            view.orders.push(Order::Tell(HaEvent::InSync));
            self.report_level(view);
            self.report_check(view);
            send(link, Message::Counted, view);
        }
    }

    /// The replica is told that it counts: from now on it may take over without a word.
    pub(super) fn first_lease(&self, now: Instant) -> Option<Instant> {
        (self.isolation == Some(SafeStandby)).then(|| now.after(HELD))
    }

    /// Until when this one may serve without a word of its replica, if that could take over.
    pub fn serves_until(&self) -> Option<Instant> {
        if self.is_arbitrated() {
            return self.leased_until().filter(|_| !self.is_suspended());
        }
        match &self.role {
            Role::Active(active) | Role::Frozen { active, .. } => active.serves_until,
            _ => None,
        }
    }

    /// Whether the replica may serve by now: nothing is answered any more before [`Pair::tick`] has been called.
    pub fn is_lease_expired(&self, now: Instant) -> bool {
        self.serves_until().is_some_and(|until| until <= now)
    }

    /// L2: its lease is over, so that the replica may serve.
    pub(super) fn stop_if_lease_expired(&mut self, view: &mut View<'_>) {
        if !self.is_arbitrated() && self.is_lease_expired(view.now) {
            self.stop_serving(view);
        }
    }

    /// The replica may serve by now: clients are sent away, and this one begins anew.
    pub(super) fn stop_serving(&mut self, view: &mut View<'_>) {
        self.stop_serving_for(HaEvent::MayNotServe, view);
    }

    /// As [`Pair::stop_serving`], with this reason for the log.
    pub(super) fn stop_serving_for(&mut self, reason: HaEvent, view: &mut View<'_>) {
        self.role = Role::Starting;
        view.orders.push(Order::Tell(reason));
        view.orders.push(Order::Cease);
        match &mut self.writing {
            Some(then) => *then = AfterWrite::StepDown,
            None => self.restart(view),
        }
    }

    /// When the active one may go on without the replica that it has just lost; `None`: not before that is known to be
    /// dead.
    pub(super) fn shrink_time_after_loss(
        &self,
        serves_until: Option<Instant>,
        now: Instant,
    ) -> Option<Instant> {
        match self.isolation {
            None => None,
            Some(Safe) => Some(self.granted_until.max(now)),
            Some(SafeStandby) => serves_until.is_none().then_some(now),
            Some(Available) => Some(now),
        }
    }

    /// Whether this one would go on at once if it knew that the replica it has lost is dead.
    pub(super) fn waits_out_replica(&self, now: Instant) -> bool {
        let Role::Active(active) = &self.role else {
            return false;
        };
        let is_lost = active.may_be_in && active.progress == Progress::None;
        !self.is_arbitrated() && is_lost && active.alone_at.is_none_or(|at| !self.is_due(at, now))
    }

    /// The process of the replica is dead, and its right to take over with it.
    pub(super) fn replica_is_dead(&mut self, now: Instant) {
        if !self.is_lease_expired(now)
            && self.waits_out_replica(now)
            && let Some(active) = self.active()
        {
            active.serves_until = None;
            active.alone_at = Some(now);
        }
    }

    /// When the right of a replica that has just lost the active one ends (`safe`), or when it takes over whatever has
    /// become of that one; `None`: it has none.
    pub(super) fn right_after_loss(
        &self,
        peer: &Peer,
        loss: Loss,
        now: Instant,
    ) -> Option<Instant> {
        match (self.isolation?, loss) {
            (Safe, _) if self.check.is_some() => Some(now),
            (Safe, Loss::Closed) => peer.heartbeats.holds_until(now),
            (Safe, Loss::Broken) => None,
            (SafeStandby, _) => Some(self.granted_until.max(now)),
            (Available, Loss::Closed) => Some(now.after(RECONNECT_WAIT)),
            (Available, Loss::Broken) => Some(now),
        }
    }

    /// The time is over in which the active one could have been found dead.
    pub(super) fn take_over_if_due(&mut self, view: &mut View<'_>) {
        let Role::Probing { until } = self.role else {
            return;
        };
        if !self.is_due(until, view.now) {
            return;
        }
        self.probe = None;
        if self.isolation == Some(Safe) && self.check.is_none() {
            self.role = Role::Idle;
            view.orders.push(Order::Tell(HaEvent::MayNotTakeOver));
            self.broadcast_hello(view);
        } else {
            view.orders.push(Order::Tell(HaEvent::TakesOver));
            let seen = view.state.epoch;
            self.claim(seen, view);
        }
    }

    /// What a broker holds that has everything and lets the other one serve. With `available` it may serve again if it
    /// meets nobody.
    pub(super) fn mark_after_serving(&self) -> Mark {
        match self.isolation {
            Some(Available) => Mark::In,
            None | Some(Safe | SafeStandby) => Mark::Out,
        }
    }

    /// `available`: a broker that has everything, as far as it knows, and meets nobody serves.
    pub(super) fn activate_if_no_peer(&mut self, view: &mut View<'_>) {
        let has_no_peer = self.isolation == Some(Available)
            && matches!(self.role, Role::Idle)
            && self.partner.is_none()
            && view.state.mark != Mark::Out;
        if !has_no_peer {
            self.no_peer_until = None;
            return;
        }
        let until = *self
            .no_peer_until
            .get_or_insert(view.now.after(heartbeat::TIMEOUT));
        if until <= view.now {
            self.no_peer_until = None;
            view.orders.push(Order::Tell(HaEvent::MeetsNobody));
            let seen = view.state.epoch;
            self.claim(seen, view);
        }
    }

    /// The other one would follow, but knows a higher epoch than this one serves in: takes one above it.
    pub(super) fn raise_epoch_if_below(&mut self, view: &mut View<'_>) {
        if let Some(epoch) = self.surpassed_by_idle(view) {
            let branch = view
                .state
                .enter_alone(view.end.next(), view.highest_id, epoch);
            self.write(AfterWrite::Shrink { branch }, view);
        }
    }
}
