// SPDX-License-Identifier: Apache-2.0
//! One voter: its durable votes and its answers to `Prepare` and `Accept` (§7).

use std::fmt;

use crate::mutant::{Mutant, MutantSet};
use crate::side::{Side, SideSet};

/// The size of the voter set.
pub const VOTERS: usize = 3;

/// A value of the replicated register. The epoch identifies the holder: even for the primary, odd for the backup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Register {
    pub epoch: u8,
    /// Counts the changes of the in-sync set within the epoch.
    pub change: u8,
    pub in_sync: SideSet,
}

impl Register {
    pub fn is_older_than(self, other: Self) -> bool {
        (self.epoch, self.change) < (other.epoch, other.change)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request {
    Prepare { epoch: u8 },
    Accept(Register),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reply {
    Promised {
        epoch: u8,
        accepted: Register,
    },
    Accepted {
        epoch: u8,
        change: u8,
    },
    /// Carries the epoch that the voter has promised.
    Refused {
        epoch: u8,
    },
}

impl Reply {
    pub fn epoch(self) -> u8 {
        let (Self::Promised { epoch, .. } | Self::Accepted { epoch, .. } | Self::Refused { epoch }) =
            self;
        epoch
    }
}

/// The durable state of a voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Votes {
    pub promised: u8,
    pub accepted: Register,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Voter {
    pub is_up: bool,
    pub votes: Votes,
    /// The votes before the last request. Only [`Mutant::SeatMovesBehind`] updates them and returns to them.
    pub previous: Votes,
}

impl Voter {
    pub fn handle(&mut self, sender: Side, request: Request, mutants: MutantSet) -> Reply {
        if mutants.contains(Mutant::SeatMovesBehind) {
            self.previous = self.votes;
        }
        let Votes { promised, accepted } = self.votes;
        match request {
            Request::Prepare { epoch } if epoch > promised => {
                self.votes.promised = epoch;
                if mutants.contains(Mutant::PromiseBinds) {
                    self.votes.accepted = Register {
                        epoch,
                        change: 0,
                        in_sync: SideSet::only(sender),
                    };
                }
                Reply::Promised { epoch, accepted }
            }
            Request::Accept(value)
                if (value.epoch >= promised || mutants.contains(Mutant::AcceptIgnoresPromise))
                    && !value.is_older_than(accepted) =>
            {
                self.votes = Votes {
                    promised: promised.max(value.epoch),
                    accepted: value,
                };
                Reply::Accepted {
                    epoch: value.epoch,
                    change: value.change,
                }
            }
            Request::Prepare { .. } | Request::Accept(_) => Reply::Refused { epoch: promised },
        }
    }

    pub fn crash(&mut self, mutants: MutantSet) {
        self.is_up = false;
        if mutants.contains(Mutant::PromiseVolatile) {
            self.votes.promised = self.votes.accepted.epoch;
        }
        if mutants.contains(Mutant::SeatMovesBehind) {
            self.votes = self.previous;
        }
    }
}

impl fmt::Display for Voter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Votes { promised, accepted } = self.votes;
        let down = if self.is_up { "" } else { "down " };
        write!(
            f,
            "{down}promised {promised} accepted {}.{} {}",
            accepted.epoch, accepted.change, accepted.in_sync
        )
    }
}
