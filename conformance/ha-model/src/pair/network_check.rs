// SPDX-License-Identifier: Apache-2.0
//! Rules of a lone pair whose brokers both have a network check (§6, N1 to N4).
//!
//! An *isolated* broker reaches neither its peer nor the checked addresses. A link failure leaves both brokers on the
//! network, so both checks pass and the logs may fork. Leases and proofs of death only change how long a broker waits
//! before it acts on its check, so they are left out.

use super::broker::{Broker, Check, Role};
use super::step::Rule;
use super::successors::Successors;
use crate::mark::Mark;
use crate::mutant::Mutant;
use crate::side::Side;

impl Successors<'_> {
    pub(super) fn network_check_rules(&mut self) {
        self.isolate();
        self.reconnect();
        self.run_check();
        self.act_on_check();
        self.resolve_split();
        self.mark_rules();
    }

    fn isolate(&mut self) {
        if self.is_searching() && !self.own.isolated && self.state.faults.isolations > 0 {
            let mut next = *self.state;
            next.faults.isolations -= 1;
            next[self.side].isolated = true;
            self.push(Rule::Isolate, next);
        }
    }

    /// An isolation that breaks the session and ends before the broker's check has failed is a link failure.
    fn reconnect(&mut self) {
        let own = self.own;
        if !own.isolated {
            return;
        }
        let mut next = *self.state;
        next[self.side].isolated = false;
        let is_unnoticed = own.in_session && self.peer.in_session;
        // A replica's `CountedIn` may still be in flight.
        let may_pass = (is_in_sync(own) || own.is_replicating()) && own.check != Check::Failed;
        if self.is_searching() && may_pass && !is_unnoticed {
            let Some(left) = next.faults.link_failures.checked_sub(1) else {
                return;
            };
            next.faults.link_failures = left;
        }
        self.push(Rule::Reconnect, next);
    }

    /// N2, N4: one check after the loss of the peer. A failure ends the broker's right to serve.
    fn run_check(&mut self) {
        let own = self.own;
        let is_candidate =
            is_in_sync(own) || (self.has(Mutant::RestartChecks) && own.mark == Mark::In);
        let is_due = !own.in_session || self.has(Mutant::CheckBeforeLoss);
        if own.role == Role::Down || !is_candidate || !is_due || own.check == Check::Passed {
            return;
        }
        if !own.isolated {
            self.change(Rule::PassCheck, |own| own.check = Check::Passed);
        } else if self.has(Mutant::FailedCheckRetried) {
            self.change(Rule::FailCheck, |own| own.check = Check::Failed);
        } else {
            self.change(Rule::FailCheck, Broker::step_down);
        }
    }

    /// N3
    fn act_on_check(&mut self) {
        let own = self.own;
        let passed = own.check == Check::Passed;
        let lost_replica = own.is_active() && own.peer_may_be_in && !own.in_session;
        if lost_replica && (passed || self.has(Mutant::ShrinkUnchecked)) {
            self.change(Rule::Shrink, |own| {
                own.mark = Mark::Sole;
                own.continue_alone();
            });
        }
        let unchecked = own.counted && self.has(Mutant::TakeOverUnchecked);
        if own.is_unattached() && (passed || unchecked) {
            self.activate(Rule::TakeOver);
        }
    }

    /// A5: the higher epoch wins; in a tie the primary does.
    fn resolve_split(&mut self) {
        let (own, peer) = (self.own, self.peer);
        let loses =
            (own.epoch, self.side == Side::Primary) < (peer.epoch, self.side == Side::Backup);
        if own.is_active() && peer.is_active() && loses {
            self.change(Rule::ResolveSplit, |own| {
                own.step_down();
                own.mark = Mark::Out;
            });
        }
    }
}

/// Whether this incarnation is in an in-sync set of two, as far as it knows.
fn is_in_sync(broker: &Broker) -> bool {
    broker.counted || (broker.is_active() && broker.peer_may_be_in)
}
