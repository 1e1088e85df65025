// SPDX-License-Identifier: Apache-2.0
//! The model of two brokers of one node id, with one arbiter or none (§4 to §6, §8).
//!
//! [`successors`] lists the transition rules in their order; each group of rules has a module of its own. The
//! network has no state: a partition is a message that the search does not deliver, or a session that one side closes.

mod arbiter;
mod available;
mod broker;
mod encoding;
mod healing;
mod invariants;
mod lease;
mod log;
mod lone;
mod merge;
mod network_check;
mod port;
mod process;
mod register;
mod session;
mod stall;
mod state;
mod step;
mod successors;
mod time;

use crate::mark::Mark;
use crate::model::{Model, Phase};
use crate::mutant::{Mutant, MutantSet};
use crate::violation::Violation;
use broker::{Broker, Role};
pub use state::Faults;
use state::State;
use step::{Rule, Step};

/// How the pair decides which broker is active.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A lock manager is the arbiter (§5).
    Lock,
    /// A witness is the arbiter (§5). Unlike a lock manager it can restart.
    Witness,
    /// No arbiter, policy `safe`: the active broker stays (§6).
    SafeActive,
    /// No arbiter, policy `safe-standby`: the replica takes over (§6).
    SafeStandby,
    /// No arbiter, policy `available`: both may serve, and their logs are merged (§6, §8).
    Available,
    /// No arbiter, no policy, a network check on both brokers (§6, N1 to N4).
    NetworkCheck,
}

impl Kind {
    pub const ALL: [Self; 6] = [
        Self::Lock,
        Self::Witness,
        Self::SafeActive,
        Self::SafeStandby,
        Self::Available,
        Self::NetworkCheck,
    ];

    pub fn has_arbiter(self) -> bool {
        matches!(self, Self::Lock | Self::Witness)
    }

    /// Whether the marks of §6 decide which broker may activate.
    pub fn uses_marks(self) -> bool {
        matches!(
            self,
            Self::SafeActive | Self::SafeStandby | Self::NetworkCheck
        )
    }

    /// Whether both brokers may serve without an operator's force, so that their logs have to be merged.
    pub fn may_split(self) -> bool {
        matches!(self, Self::Available | Self::NetworkCheck)
    }
}

/// One finite instance of the model: a configuration and the limits of its scope.
#[derive(Clone, Copy, Debug)]
pub struct Pair {
    pub kind: Kind,
    pub mutants: MutantSet,
    /// The number of distinct messages that clients send, at most three.
    pub messages: u8,
    /// The number of those messages that a consumer acknowledges.
    pub consumer_acks: u8,
    pub faults: Faults,
    /// Steps into a higher epoch are not taken. At most 15.
    pub epoch_max: u8,
    /// Checks only for lost and duplicated records: two brokers may serve at once.
    pub loss_only: bool,
    /// Starts with a sole active primary and an idle backup instead of an in-sync pair.
    pub starts_sole: bool,
    /// The in-sync replica renews the lease as well as the arbiter (L4).
    pub peer_lease: bool,
    /// A passive broker closes its port (§18). Only for `safe` and `safe-standby`.
    pub closes_port: bool,
}

impl Pair {
    fn has(&self, mutant: Mutant) -> bool {
        self.mutants.contains(mutant)
    }

    /// Whether the broker may acknowledge and deliver now (§1, L2).
    fn serves(&self, broker: &Broker) -> bool {
        let leased = broker.lease.held.is_running() || self.has(Mutant::LeaseIgnored);
        broker.is_active()
            && match self.kind {
                Kind::Lock | Kind::Witness => {
                    leased || (self.has(Mutant::SoleNoLease) && !broker.peer_may_be_in)
                }
                Kind::SafeStandby => leased || broker.mark == Mark::Sole,
                Kind::SafeActive | Kind::Available | Kind::NetworkCheck => true,
            }
    }

    /// The number of records at the start of the log that may be acknowledged (A1).
    fn gate(&self, broker: &Broker) -> u8 {
        if (broker.gated || broker.peer_may_be_in) && !self.has(Mutant::AckBeforeReplica) {
            broker.synced.min(broker.replica_durable)
        } else {
            broker.synced
        }
    }

    /// Makes the broker active in `epoch`, alone in the in-sync set (A4). An arbiter's lease stays valid.
    fn activate(&self, broker: &mut Broker, epoch: u8) {
        let lease = broker.lease;
        broker.step_down();
        broker.role = Role::Active;
        broker.epoch = epoch;
        broker.mark = Mark::Sole;
        broker.message = None;
        broker.port_closed &= self.has(Mutant::ActiveKeepsPortClosed);
        if self.kind.has_arbiter() {
            broker.lease.held = lease.held;
            broker.lease.requested = lease.requested;
        }
    }
}

impl Model for Pair {
    type State = State;
    type Step = Step;
    type Rule = Rule;

    fn initial(&self) -> State {
        State::initial(self)
    }

    fn successors(&self, state: &State, out: &mut Vec<(Step, State)>) {
        successors::append(self, state, Phase::Searching, out);
    }

    fn check(&self, state: &State) -> Result<(), Violation> {
        invariants::check(self, state)
    }

    fn heal(&self, state: &State) -> Result<(), Violation> {
        healing::heal(self, state)
    }

    fn fingerprint(state: &State) -> u64 {
        encoding::encode(state).fingerprint()
    }

    fn is_fault(&self, step: Step) -> bool {
        step.is_fault(self.kind)
    }

    fn rule(step: Step) -> Rule {
        step.rule
    }

    fn expected_rules(&self) -> Vec<Rule> {
        Rule::expected_in(self)
    }

    fn describe(&self, state: &State) -> String {
        state.describe(self.kind)
    }
}
