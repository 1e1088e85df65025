// SPDX-License-Identifier: Apache-2.0
//! What a search needs of a protocol model.

use std::fmt::{Debug, Display};

use crate::violation::Violation;

/// A transition system with safety invariants and a convergence check.
///
/// Every method is a pure function of its arguments, so a search is reproducible and a trace can be rebuilt from
/// the positions of its steps in [`Model::successors`].
pub trait Model {
    type State: Copy;
    /// One application of a rule, as a line of a trace shows it.
    type Step: Copy + Display;
    /// A transition rule, without the broker and the values it was applied to.
    type Rule: Copy + Debug + PartialEq;

    fn initial(&self) -> Self::State;

    /// Appends every enabled step with the state it leads to, in a fixed order.
    fn successors(&self, state: &Self::State, out: &mut Vec<(Self::Step, Self::State)>);

    /// Checks the safety invariants (§10).
    fn check(&self, state: &Self::State) -> Result<(), Violation>;

    /// Checks liveness (§10): stops the faults and runs one fair schedule, which must converge.
    fn heal(&self, state: &Self::State) -> Result<(), Violation>;

    /// A 64-bit hash of the whole state. Searches treat states with equal fingerprints as equal.
    fn fingerprint(state: &Self::State) -> u64;

    /// Whether the step is a fault or an operator's action. Random walks take such steps rarely.
    fn is_fault(&self, step: Self::Step) -> bool;

    fn rule(step: Self::Step) -> Self::Rule;

    /// The rules that a search of this scope should apply at least once.
    fn expected_rules(&self) -> Vec<Self::Rule>;

    /// The state on one line, for traces.
    fn describe(&self, state: &Self::State) -> String;
}

/// Which rules of a model are enabled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// All rules, within the limits of the scope.
    Searching,
    /// No faults, operators or clients: the rules that [`Model::heal`] schedules.
    Healing,
}
