// SPDX-License-Identifier: Apache-2.0
//! Failover without an arbiter: the isolation policies, and the leases between the brokers. `ha/PROTOCOL.md`, §6.
//!
//! | policy | continues after a cut | holds a lease | the lease permits |
//! |---|---|---|---|
//! | `safe` | the active broker, when the replica's lease has expired | the replica | a takeover on a proof of death |
//! | `safe-standby` | the replica, when the active broker's lease has expired | the active broker | serving |
//! | `available` | both | neither | |
//!
//! The first two never let both brokers serve, at the cost of waiting. `available` never waits, and merges after the
//! split brain. [`network_check`](super::network_check) changes `safe` where both brokers have a network check and name
//! no policy.

use std::time::Duration;

use hind_model::time::Instant;

use super::heartbeat;
use super::order::{Order, View};
use super::{AfterWrite, HaEvent, Pair, Peer, Progress, Role, send};
use crate::identity::Mark;
use crate::lease::{GRANTED, HELD};
use crate::peer::{LinkId, Loss, Message};
use crate::policy::IsolationPolicy::{Available, Safe, SafeStandby};

/// Under `available`: how long a replica waits for a closed link to return before it takes over.
const RECONNECT_WAIT: Duration = Duration::from_millis(500);

impl Pair {
    /// Whether this broker's heartbeats request a lease.
    pub(super) fn asks_lease(&self) -> bool {
        match (self.isolation, &self.role) {
            (Some(Safe), Role::Replica { counted }) => *counted,
            (None | Some(SafeStandby), Role::Active(active) | Role::Frozen { active, .. }) => {
                active.progress >= Progress::Told
            }
            _ => false,
        }
    }

    /// Answers a heartbeat, and grants a requested lease if the policy allows it (L3).
    pub(super) fn on_beat(&mut self, link: LinkId, nonce: u64, lease: bool, view: &mut View<'_>) {
        let in_set = match (self.isolation, &self.role) {
            (Some(Safe), Role::Active(active) | Role::Frozen { active, .. }) => {
                active.progress >= Progress::Told
            }
            (None | Some(SafeStandby), Role::Replica { counted }) => *counted,
            _ => false,
        };
        // H5: these writes cannot void a grant, and a slow disk must not cost the peer its lease.
        let may_grant = match (self.writing, self.isolation, &self.role) {
            (None, ..) => in_set,
            (Some(AfterWrite::Counted), Some(SafeStandby), Role::Replica { .. }) => true,
            (Some(AfterWrite::HandOver { .. }), Some(Safe), _) => self.reported_wait().is_some(),
            _ => false,
        };
        let lease = lease && may_grant && self.partner == Some(link);
        if lease {
            self.granted_until = view.now.after(GRANTED);
        }
        send(link, Message::Echo { nonce, lease }, view);
    }

    /// The peer has answered a heartbeat, and may have granted a lease.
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

    /// Under `safe-standby`, `CountedIn` starts the first lease: from then on the replica may take over after silence.
    pub(super) fn first_lease(&self, now: Instant) -> Option<Instant> {
        (self.isolation == Some(SafeStandby)).then(|| now.after(HELD))
    }

    /// The end of the lease under which this broker serves; `None` if it needs none, or is suspended.
    pub fn serves_until(&self) -> Option<Instant> {
        if self.is_arbitrated() {
            return self.leased_until().filter(|_| !self.is_suspended());
        }
        match &self.role {
            Role::Active(active) | Role::Frozen { active, .. } => active.serves_until,
            _ => None,
        }
    }

    /// Whether the lease has expired. If so, [`Pair::tick`] must be called before anything is acknowledged or delivered.
    pub fn is_lease_expired(&self, now: Instant) -> bool {
        self.serves_until().is_some_and(|until| until <= now)
    }

    /// L2: stops serving when the lease from the replica has expired.
    pub(super) fn stop_if_lease_expired(&mut self, view: &mut View<'_>) {
        if !self.is_arbitrated() && self.is_lease_expired(view.now) {
            self.stop_serving(view);
        }
    }

    /// The replica may be active by now: disconnects the clients and restarts.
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

    /// When the active broker may continue without the replica that it has just lost; `None` if that needs a proof of
    /// death or the arbiter.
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

    /// Whether a proof of the lost replica's death would let this broker continue sooner.
    pub(super) fn waits_out_replica(&self, now: Instant) -> bool {
        let Role::Active(active) = &self.role else {
            return false;
        };
        let is_lost = active.may_be_in && active.progress == Progress::None;
        !self.is_arbitrated() && is_lost && active.alone_at.is_none_or(|at| !self.is_due(at, now))
    }

    /// The replica's process is dead, which ends its right to take over.
    pub(super) fn replica_is_dead(&mut self, now: Instant) {
        if !self.is_lease_expired(now)
            && self.waits_out_replica(now)
            && let Some(active) = self.active()
        {
            active.serves_until = None;
            active.alone_at = Some(now);
        }
    }

    /// For a replica that has just lost the active broker: under `safe` the end of its right to take over, otherwise the
    /// time of the takeover. `None` if it has no such right.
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

    /// The wait for a proof of death is over: takes over, or under `safe` becomes idle.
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

    /// The mark of a broker that lets its peer serve. Under `available` it may become active again if it finds no peer.
    pub(super) fn mark_after_serving(&self) -> Mark {
        match self.isolation {
            Some(Available) => Mark::In,
            None | Some(Safe | SafeStandby) => Mark::Out,
        }
    }

    /// Under `available`, a broker that is not `OUT` becomes active if it finds no peer.
    pub(super) fn activate_if_no_peer(&mut self, view: &mut View<'_>) {
        let has_no_peer = self.isolation == Some(Available)
            && matches!(self.role, Role::Idle)
            && !self.peer_rules(view).has_peer()
            && view.state.mark != Mark::Out;
        if !has_no_peer {
            self.no_peer_until = None;
            return;
        }
        let until = self
            .no_peer_until
            .unwrap_or(view.now.after(heartbeat::TIMEOUT));
        let until = *self.no_peer_until.insert(until.max(self.hold.until));
        if until <= view.now {
            self.no_peer_until = None;
            view.orders.push(Order::Tell(HaEvent::MeetsNobody));
            let seen = view.state.epoch;
            self.claim(seen, view);
        }
    }

    /// A5: the peer cannot join while it knows a higher epoch, so this broker enters one above it.
    pub(super) fn raise_epoch_if_below(&mut self, view: &mut View<'_>) {
        if let Some(epoch) = self.surpassed_by_idle(view) {
            let branch = view
                .state
                .enter_alone(view.end.next(), view.highest_id, epoch);
            self.write(AfterWrite::Shrink { branch }, view);
        }
    }
}
