// SPDX-License-Identifier: Apache-2.0
//! A broker whose disk hangs withdraws in favour of one whose disk works. `ha/PROTOCOL.md`, §19.
//!
//! ```text
//! stalled broker                    healthy broker
//!    DiskWait ────────────────────▶   tests its own disk
//!    DiskWait, timed out ─────────▶
//!    ◀──────────────────── Withdraw   only if it can serve without the other
//!    closes its links and ports       continues as after the other's stop or death
//! ```

use std::sync::Arc;
use std::time::Duration;

use hind_engine::journal::Level;
use hind_model::time::Instant;

use super::order::{Order, View};
use super::{AfterWrite, HaEvent, Pair, Progress, Role, send};
use crate::event::StallEvent;
use crate::peer::{DiskWait, LinkId, Message, PeerRequest};
use crate::policy::IsolationPolicy;

/// What a broker knows about the disk of a linked broker that reports a wait.
#[derive(Clone, Copy, Debug)]
pub(super) struct PeerWait {
    /// When this broker's own disk has been tested for long enough.
    tested_at: Instant,
    /// The wait has reached the peer's timeout.
    pub is_stalled: bool,
}

/// The stalled broker's side.
impl Pair {
    /// The host's report: the oldest unfinished operation on a data directory has taken so long.
    #[doc(hidden)]
    pub fn disk_waits(&mut self, waited: Duration, view: &mut View<'_>) {
        let was_reported = self.reported_wait().is_some();
        self.disk_wait = waited;
        let report = match self.reported_wait() {
            None if !was_reported => return,
            report => report.unwrap_or_default(),
        };
        for (link, peer) in &self.links {
            if peer.level >= Level::SIXTH {
                send(*link, Message::DiskWait(report), view);
            }
        }
    }

    /// H1: the wait, from a quarter of the timeout on.
    pub(super) fn reported_wait(&self) -> Option<DiskWait> {
        let (waited, timeout) = (self.disk_wait, self.options.stall_timeout?);
        (waited >= timeout / 4).then_some(DiskWait { waited, timeout })
    }

    /// H4: the broker behind `link` can serve without this one.
    pub(super) fn on_withdraw(&mut self, link: LinkId, view: &mut View<'_>) {
        // The disk may have answered since the report.
        let Some(wait) = self.reported_wait().filter(DiskWait::is_stalled) else {
            return;
        };
        let is_partner = self.partner == Some(link);
        let may_withdraw = match &self.role {
            Role::Active(active) | Role::Frozen { active, .. } => {
                is_partner && active.progress == Progress::In && self.can_be_succeeded()
            }
            Role::HandedOver(_) => is_partner && self.arbiter_can_decide(),
            Role::Joining { .. } | Role::Replica { .. } | Role::Merging { .. } => is_partner,
            Role::Starting | Role::Idle | Role::Probing { .. } => true,
            // No other broker may serve if the claim is granted.
            Role::Petitioning | Role::Claiming | Role::Ended => false,
        };
        if may_withdraw {
            self.withdraw(wait.timeout, view);
        }
    }

    /// Whether the in-sync replica would take over from this broker.
    fn can_be_succeeded(&self) -> bool {
        self.writing.is_none() && !self.is_replica_leaving() && self.arbiter_can_decide()
    }

    /// Ends this machine as a stop or a crash would. A write of `node.state` that is in flight has no further effect.
    fn withdraw(&mut self, timeout: Duration, view: &mut View<'_>) {
        let was_active = self.serves() || matches!(self.role, Role::HandedOver(_));
        if self.serves() {
            view.orders.extend([Order::Cease, Order::EndFeed]);
        }
        if let (Role::Joining { .. } | Role::Replica { .. }, Some(link)) =
            (&self.role, self.partner)
        {
            send(link, Message::Leave, view);
        }
        for link in std::mem::take(&mut self.links).keys() {
            view.orders.push(Order::Peer(PeerRequest::HangUp(*link)));
        }
        (self.role, self.has_withdrawn) = (Role::Ended, true);
        (self.partner, self.probe, self.check, self.lookup_until) = (None, None, None, None);
        self.held.clear();
        self.arbitration.give_up();
        if let Some(then) = &mut self.writing {
            *then = AfterWrite::Nothing;
        }
        // H6
        let probation = timeout.saturating_mul(2 << (2 * self.options.withdrawals.min(3)));
        let event = StallEvent::Withdraws {
            was_active,
            probation,
        };
        view.orders.push(Order::Tell(HaEvent::Stall(event)));
        view.orders.push(Order::Withdraw {
            timeout,
            probation: (!self.stopping).then_some(probation),
        });
    }
}

/// The healthy broker's side.
impl Pair {
    /// H2: tests this broker's disk while the peer's waits, and asks a stalled peer to withdraw.
    pub(super) fn on_disk_wait(&mut self, link: LinkId, wait: DiskWait, view: &mut View<'_>) {
        let (now, timeout) = (view.now, wait.timeout);
        let is_slow = self.disk_wait > timeout / 2;
        let peer = self.link_mut(link);
        let before = peer.disk_wait.take();
        let Some(hello) = &peer.hello else { return };
        let is_stalled = wait.is_stalled();
        if is_stalled != before.is_some_and(|it| it.is_stalled) {
            let peer = Arc::clone(&hello.address);
            view.orders
                .push(Order::Tell(HaEvent::Stall(match is_stalled {
                    true => StallEvent::PeerStalled { peer, timeout },
                    false => StallEvent::PeerRecovered { peer },
                })));
        }
        if wait.waited.is_zero() {
            return;
        }
        // A test that hangs counts as slow before this time.
        let mut tested_at = before.map_or(now.after(timeout / 5 * 3), |it| it.tested_at);
        if is_slow {
            // A disk that both brokers share answers them at slightly different times.
            tested_at = tested_at.max(now.after(timeout / 5));
        }
        peer.disk_wait = Some(PeerWait {
            tested_at,
            is_stalled,
        });
        view.orders.push(Order::TestDisk);
        if is_stalled && tested_at <= now && self.gains_by_withdrawal(link, now) {
            send(link, Message::Withdraw, view);
        }
    }

    /// H3: whether clients are served better without the stalled broker behind `link`.
    fn gains_by_withdrawal(&self, link: LinkId, now: Instant) -> bool {
        if self.partner != Some(link) {
            return false;
        }
        let mut others = self.other_links().into_iter();
        let has_spare = others.any(|it| !self.links[&it].is_stalled());
        let can_confirm = has_spare || self.options.min_in_sync < 2;
        match &self.role {
            Role::Active(_) | Role::Frozen { .. } if self.needs_peer() => {
                can_confirm && self.arbiter_can_decide()
            }
            // It delays no client, but it has the replica's place.
            Role::Active(_) => has_spare,
            Role::Replica { counted: true } => {
                let has_lease = self.links[&link].heartbeats.holds_until(now).is_some();
                can_confirm && (has_lease || self.isolation != Some(IsolationPolicy::Safe))
            }
            _ => false,
        }
    }
}
