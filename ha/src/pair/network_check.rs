// SPDX-License-Identifier: Apache-2.0
//! Failover by network check, for a pair without an arbiter or an isolation policy. `ha/PROTOCOL.md`, N1 to N4.
//!
//! The pair follows `safe`, except after the loss of a link over which both brokers sent
//! [`Message::ChecksNetwork`]. Then each broker serves alone if its own check passes. If both checks pass, the result is
//! a split brain, which A5 and the merge resolve.

use std::time::Duration;

use hind_engine::journal::Level;
use hind_model::time::Instant;

use super::order::{Order, View};
use super::{HaEvent, Pair, Peer, Progress, Role, send};
use crate::event::CheckEvent;
use crate::peer::{LinkId, Message, PeerRequest};

/// How long a broker waits for its peer to reconnect before it acts on a passed check. Without this, a connection reset
/// or a broker that resumes after a pause would cause a split brain.
const RECONNECT: Duration = Duration::from_millis(1_500);

/// The check that follows the loss of the peer.
///
/// *Invariant*: it exists only until this broker has acted on it or the replica has joined again.
#[derive(Clone, Copy, Debug)]
pub(super) struct Check {
    /// The lost link, which identifies the host's answer.
    link: LinkId,
    /// The end of the wait for a new link.
    not_before: Instant,
    /// `None` until the host has answered.
    passed: Option<bool>,
}

impl Pair {
    /// Sets whether this broker offers failover by network check. If so, its host must answer every
    /// [`PeerRequest::CheckNetwork`].
    #[must_use]
    pub fn with_network_check(mut self, offers: bool) -> Self {
        self.offers_check = offers;
        self
    }

    /// N1: answers the peer's level, and so precedes `Join` and `CountedIn`. Both ends of a link therefore know the
    /// same before the replica is counted in.
    pub(super) fn offer_check(&self, link: LinkId, view: &mut View<'_>) {
        if self.offers_check && self.level_of(link) > Level::FIRST {
            send(link, Message::ChecksNetwork, view);
        }
    }

    pub(super) fn on_check_offer(&mut self, link: LinkId) {
        self.link_mut(link).offers_check = true;
    }

    /// Logs whether the check decides the next failover.
    pub(super) fn report_check(&self, view: &mut View<'_>) {
        let peer = self.partner.and_then(|link| self.links.get(&link));
        if let Some(peer) = peer.filter(|_| self.offers_check && !self.is_arbitrated()) {
            let event = if peer.offers_check {
                CheckEvent::Agreed
            } else {
                CheckEvent::NotAgreed
            };
            report(event, view);
        }
    }

    /// N2: starts a check if the peer behind the lost link may be in the in-sync set. Called before the role changes.
    pub(super) fn start_check(&mut self, link: LinkId, peer: &Peer, view: &mut View<'_>) {
        let is_agreed = self.offers_check && peer.offers_check && !self.is_arbitrated();
        let is_in_sync = match &self.role {
            Role::Replica { counted } => *counted,
            Role::Active(active) | Role::Frozen { active, .. } => active.may_be_in,
            _ => false,
        };
        if is_agreed && is_in_sync && self.check.is_none() {
            self.check = Some(Check {
                link,
                not_before: view.now.after(RECONNECT),
                passed: None,
            });
            view.orders
                .push(Order::Peer(PeerRequest::CheckNetwork(link)));
        }
    }

    /// The host's answer; one for an earlier loss is ignored.
    pub(super) fn on_check_result(&mut self, link: LinkId, passed: bool, view: &mut View<'_>) {
        if let Some(check) = self.check.as_mut().filter(|check| check.link == link) {
            check.passed = Some(passed);
            if passed {
                report(CheckEvent::Passed, view);
            }
        }
    }

    /// The peer's process is dead, so it will not reconnect. Returns whether a check still has to pass.
    pub(super) fn stop_awaiting_reconnect(&mut self, now: Instant) -> bool {
        if let Some(check) = &mut self.check {
            check.not_before = now;
        }
        self.check.is_some()
    }

    /// N3: when a take-over or shrink that is otherwise due `at` may happen; `None` until the check has passed.
    pub(super) fn after_check(&self, at: Instant) -> Option<Instant> {
        match self.check {
            None => Some(at),
            Some(check) => (check.passed == Some(true)).then(|| at.max(check.not_before)),
        }
    }

    /// Whether a take-over or shrink that is otherwise due `at` may happen `now`.
    pub(super) fn is_due(&self, at: Instant, now: Instant) -> bool {
        self.after_check(at).is_some_and(|at| at <= now)
    }

    /// Drops a check that decides nothing any more. N4: a failed check is final, because the peer may be serving by the
    /// time the network returns.
    pub(super) fn settle_check(&mut self, view: &mut View<'_>) {
        let Some(check) = self.check else {
            return;
        };
        let has_failed = check.passed == Some(false) && self.writing.is_none();
        match &self.role {
            Role::Probing { .. } if has_failed => {
                self.role = Role::Idle;
                report(CheckEvent::ReplicaFailed, view);
                self.broadcast_hello(view);
                self.react_to_peer_role(view);
            }
            Role::Probing { .. } => return,
            Role::Active(active) if active.may_be_in && active.progress == Progress::None => {
                if !has_failed {
                    return;
                }
                self.stop_serving_for(HaEvent::NetworkCheck(CheckEvent::ActiveFailed), view);
            }
            _ => {}
        }
        self.check = None;
    }
}

fn report(event: CheckEvent, view: &mut View<'_>) {
    view.orders.push(Order::Tell(HaEvent::NetworkCheck(event)));
}
