// SPDX-License-Identifier: Apache-2.0
//! The model of three brokers of one node id: an active broker, a replica and a spare (§17).
//!
//! It covers which broker may become active or the replica. The timing of leases and the requests in flight to an
//! arbiter are left to the model of a [pair](crate::pair): here a grantor acts only when the holder's lease has ended.
//! A link fails at both ends at once, and a broker sees the present state of another in place of its `Hello`.

mod arbiter;
mod broker;
mod election;
mod encoding;
mod failover;
mod healing;
mod history;
mod identity;
mod process;
mod replication;
mod state;
mod step;
mod successors;

use crate::model::{Model, Phase};
use crate::mutant::{Mutant, MutantSet};
use crate::violation::Violation;
pub use state::Faults;
use state::State;
use step::{Rule, Step};

/// How the set decides which broker is active.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Policy {
    /// `safe` (§6), with closed ports (§18).
    Safe,
    /// `safe-standby` (§6).
    Standby,
    /// A lock manager, a witness or voters (§5).
    Arbiter,
}

impl Policy {
    pub const ALL: [Self; 3] = [Self::Safe, Self::Standby, Self::Arbiter];
}

/// One finite instance of the model: a configuration and the limits of its scope.
#[derive(Clone, Copy, Debug)]
pub struct Set {
    pub policy: Policy,
    pub mutants: MutantSet,
    /// The number of messages that clients send, at most one in each epoch.
    pub messages: u8,
    pub faults: Faults,
    /// Steps into a higher epoch are not taken. At most 10, because the liveness check needs further epochs.
    pub epoch_max: u8,
}

impl Model for Set {
    type State = State;
    type Step = Step;
    type Rule = Rule;

    fn initial(&self) -> State {
        State::initial(self)
    }

    fn successors(&self, state: &State, out: &mut Vec<(Step, State)>) {
        successors::append(self, state, Phase::Searching, out);
    }

    /// `one_serving`, `one_holder` and `acked_at_server`.
    fn check(&self, state: &State) -> Result<(), Violation> {
        let mut serving = state.brokers.iter().filter(|broker| broker.serves());
        match (serving.next(), serving.next()) {
            (Some(_), Some(_)) => Err(Violation::TwoServing),
            _ if state.has_reused_epoch => Err(Violation::TwoHolders),
            (Some(server), None) if !server.log.covers(state.acknowledged) => {
                Err(Violation::MessageNotAtServer)
            }
            _ => Ok(()),
        }
    }

    fn heal(&self, state: &State) -> Result<(), Violation> {
        healing::heal(self, state)
    }

    fn fingerprint(state: &State) -> u64 {
        encoding::encode(state).fingerprint()
    }

    fn is_fault(&self, step: Step) -> bool {
        step.rule.is_fault()
    }

    fn rule(step: Step) -> Rule {
        step.rule
    }

    fn expected_rules(&self) -> Vec<Rule> {
        Rule::expected_in(self)
    }

    fn describe(&self, state: &State) -> String {
        state.describe(self.policy)
    }
}

impl Set {
    fn has(&self, mutant: Mutant) -> bool {
        self.mutants.contains(mutant)
    }
}
