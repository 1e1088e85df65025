// SPDX-License-Identifier: Apache-2.0
//! Leases (L1) and their exchange between the two brokers.
//!
//! Time is counted in ticks. The holder trusts a lease for [`HOLDER_TICKS`] from its request, the grantor waits
//! [`GRANTOR_TICKS`] from its answer. The difference is the allowed drift: the holder's clock may miss one tick
//! of each lease.

use super::Pair;
use super::step::Rule;
use super::successors::Successors;
use crate::mutant::Mutant;

pub const HOLDER_TICKS: u8 = 2;
pub const GRANTOR_TICKS: u8 = 3;

/// The remaining time of a lease on the holder's clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Timer {
    pub ticks: u8,
    /// The clock has already missed a tick of this lease.
    pub drifted: bool,
}

impl Timer {
    pub fn new(ticks: u8) -> Self {
        Self {
            ticks,
            drifted: false,
        }
    }

    pub fn is_running(self) -> bool {
        self.ticks > 0
    }

    fn tick(&mut self) {
        self.ticks = self.ticks.saturating_sub(1);
        self.drifted &= self.is_running();
    }
}

/// The message in flight of a broker's lease exchange with its peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Exchange {
    #[default]
    None,
    Request,
    Grant,
}

/// A broker's volatile lease state, as holder and as grantor.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lease {
    pub held: Timer,
    /// The lease that the outstanding request would grant. It runs from the moment the request was sent.
    pub requested: Timer,
    /// The remaining time of the lease that this broker granted to its peer.
    pub granted_ticks: u8,
    pub exchange: Exchange,
}

impl Lease {
    pub fn is_renewable(&self) -> bool {
        self.held.ticks < HOLDER_TICKS
    }

    pub fn has_running_timer(&self) -> bool {
        self.held.is_running() || self.requested.is_running() || self.granted_ticks > 0
    }

    /// Holds `granted` from now on, unless the present lease lasts longer.
    pub fn extend(&mut self, granted: Timer) {
        if granted.ticks >= self.held.ticks {
            self.held = granted;
        }
    }

    pub fn cancel_exchange(&mut self) {
        self.exchange = Exchange::None;
        self.requested = Timer::default();
    }

    /// Whether the holder's clock may miss the next tick.
    pub fn may_drift(&self) -> bool {
        let running = || {
            [self.held, self.requested]
                .into_iter()
                .filter(|timer| timer.is_running())
        };
        running().count() > 0 && running().all(|timer| !timer.drifted)
    }

    /// One tick passes. A `slow` clock misses it as holder; drift is relative, so it never does as grantor.
    pub fn tick(&mut self, slow: bool) {
        for timer in [&mut self.held, &mut self.requested] {
            if slow {
                timer.drifted |= timer.is_running();
            } else {
                timer.tick();
            }
        }
        self.granted_ticks = self.granted_ticks.saturating_sub(1);
    }
}

impl Pair {
    /// A whole lease, as the holder counts it.
    pub(super) fn full_lease(&self) -> Timer {
        Timer::new(if self.has(Mutant::LeaseNoDrift) {
            GRANTOR_TICKS
        } else {
            HOLDER_TICKS
        })
    }

    /// Ends the outstanding request and returns what remains of the lease it asked for.
    pub(super) fn take_requested(&self, lease: &mut Lease) -> Timer {
        let requested = std::mem::take(&mut lease.requested);
        if self.has(Mutant::LeaseFromReply) {
            self.full_lease()
        } else {
            requested
        }
    }
}

impl Successors<'_> {
    /// The next step of `LeaseAsk` and `Lease` (§3), with this broker as holder.
    pub(super) fn exchange_lease(&mut self, may_ask: bool, peer_may_grant: bool) {
        let (model, own) = (self.model, self.own);
        match own.lease.exchange {
            Exchange::None if may_ask && own.in_session && own.lease.is_renewable() => {
                self.change(Rule::AskLease, |own| {
                    own.lease.exchange = Exchange::Request;
                    own.lease.requested = model.full_lease();
                });
            }
            Exchange::Request if peer_may_grant && self.peer.in_session => {
                let mut next = *self.state;
                next[self.side].lease.exchange = Exchange::Grant;
                next[self.side.peer()].lease.granted_ticks = GRANTOR_TICKS;
                self.push(Rule::GrantLease, next);
            }
            Exchange::Grant => self.change(Rule::ReceiveLease, |own| {
                own.lease.exchange = Exchange::None;
                let granted = model.take_requested(&mut own.lease);
                own.lease.extend(granted);
            }),
            Exchange::None | Exchange::Request => {}
        }
    }
}
