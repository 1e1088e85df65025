// SPDX-License-Identifier: Apache-2.0
//! The model of two brokers of one node id and three voters (§7).
//!
//! It covers only which broker may be active, and with which in-sync set. A log is reduced to its length, and there
//! are no leases: a superseded active broker may run on, but must not acknowledge. Voter 0 runs in the primary's
//! process and crashes with it.

mod election;
mod encoding;
mod healing;
mod replication;
mod state;
mod step;
mod successors;
mod voter;

use crate::model::{Model, Phase};
use crate::mutant::{Mutant, MutantSet};
use crate::violation::Violation;
pub use state::Faults;
use state::{Role, State};
use step::{Rule, Step};

/// One finite instance of the model: the limits of its scope.
#[derive(Clone, Copy, Debug)]
pub struct Voters {
    pub mutants: MutantSet,
    /// The greatest length of a log.
    pub records_max: u8,
    pub faults: Faults,
}

impl Voters {
    fn has(&self, mutant: Mutant) -> bool {
        self.mutants.contains(mutant)
    }
}

impl Model for Voters {
    type State = State;
    type Step = Step;
    type Rule = Rule;

    fn initial(&self) -> State {
        State::initial(self.faults)
    }

    fn successors(&self, state: &State, out: &mut Vec<(Step, State)>) {
        successors::append(self, state, Phase::Searching, out);
    }

    /// `no_stale_ack`, and `acked_at_server` for the active broker of the highest epoch.
    fn check(&self, state: &State) -> Result<(), Violation> {
        if state.has_stale_ack {
            return Err(Violation::StaleAck);
        }
        let lacks_records = state.brokers.iter().any(|broker| {
            broker.role == Role::Active
                && broker.epoch == state.highest_active_epoch
                && broker.records < state.acknowledged
        });
        if lacks_records {
            return Err(Violation::MessageNotAtServer);
        }
        Ok(())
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
        Rule::ALL.to_vec()
    }

    fn describe(&self, state: &State) -> String {
        state.to_string()
    }
}
