// SPDX-License-Identifier: Apache-2.0
//! The arbiter: one linearizable register with a lease (§2, §5).

use super::lease::GRANTOR_TICKS;
use crate::mutant::{Mutant, MutantSet};
use crate::side::{Side, SideSet};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Register {
    pub epoch: u8,
    pub holder: Side,
    pub in_sync: SideSet,
}

/// What a broker asks of the arbiter (§3). The numbers are those of the encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Renew = 1,
    Shrink,
    CountIn,
    Claim,
    Transfer,
    Force,
}

impl Operation {
    /// Whether success makes the sender the active broker.
    pub fn activates(self) -> bool {
        matches!(self, Self::Claim | Self::Force)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Request {
    pub operation: Operation,
    /// Every change of the register raises its epoch, so comparing epochs compares the whole value.
    pub expected_epoch: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reply {
    pub operation: Operation,
    pub granted: bool,
    /// The value after the operation.
    pub register: Register,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arbiter {
    pub register: Register,
    /// The remaining time of the holder's lease.
    pub lease_ticks: u8,
    /// The value before the last request, to which [`Mutant::PromiseVolatile`] returns.
    pub previous: Register,
}

impl Arbiter {
    pub fn handle(&mut self, sender: Side, request: Request, mutants: MutantSet) -> Reply {
        self.previous = self.register;
        let decision = self.decide(sender, request, mutants);
        if let Some(register) = decision {
            self.register = register;
            self.lease_ticks = match request.operation {
                Operation::Transfer => 0,
                _ => GRANTOR_TICKS,
            };
        }
        Reply {
            operation: request.operation,
            granted: decision.is_some(),
            register: self.register,
        }
    }

    /// The register's new value, or `None` if the request is refused.
    fn decide(&self, sender: Side, request: Request, mutants: MutantSet) -> Option<Register> {
        let current = self.register;
        let changed = |holder, in_sync| Register {
            epoch: current.epoch + 1,
            holder,
            in_sync,
        };
        let alone = |holder| changed(holder, SideSet::only(holder));
        let is_holder = current.holder == sender;
        let is_current = is_holder
            && (request.expected_epoch == current.epoch || mutants.contains(Mutant::BlindCas));
        let lease_is_free = self.lease_ticks == 0;
        match request.operation {
            Operation::Renew => is_holder.then_some(current),
            Operation::Shrink => is_current.then(|| alone(sender)),
            Operation::CountIn => is_current.then(|| changed(sender, SideSet::BOTH)),
            // C2: the holder need not wait for its own lease, because its earlier incarnation is dead.
            Operation::Claim => {
                let eligible =
                    current.in_sync.contains(sender) || mutants.contains(Mutant::StaleCandidate);
                let claimed = if mutants.contains(Mutant::OldPeersStayEligible) {
                    changed(sender, current.in_sync)
                } else {
                    alone(sender)
                };
                (eligible && (lease_is_free || is_holder)).then_some(claimed)
            }
            Operation::Transfer if mutants.contains(Mutant::HandoverNoCatchUp) => {
                is_current.then(|| alone(sender.peer()))
            }
            // C9
            Operation::Transfer => (is_current && current.in_sync.contains(sender.peer()))
                .then(|| changed(sender.peer(), current.in_sync)),
            // C10
            Operation::Force => lease_is_free.then(|| alone(sender)),
        }
    }
}
