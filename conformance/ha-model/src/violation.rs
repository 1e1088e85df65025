// SPDX-License-Identifier: Apache-2.0
//! Violated properties and the traces that lead to them.

use std::fmt;

use crate::model::Model;

/// A property of §10 that does not hold. It is displayed with the invariant's name in that section.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Violation {
    MessageNotDurable,
    ConsumerAckNotDurable,
    MessageNotAtServer,
    ConsumerAckNotAtServer,
    TwoServing,
    TwoHolders,
    StaleAck,
    DuplicateRecord,
    TwoActingSites,
    TwoDeliveringSites,
    NoConvergence,
    NoReplacement,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::MessageNotDurable => "acked_durable: an acknowledged message is durable nowhere",
            Self::ConsumerAckNotDurable => {
                "acked_durable: a confirmed consumer acknowledgement is durable nowhere"
            }
            Self::MessageNotAtServer => {
                "acked_at_server: a serving broker lacks an acknowledged message"
            }
            Self::ConsumerAckNotAtServer => {
                "acked_at_server: a serving broker lacks a confirmed consumer acknowledgement"
            }
            Self::TwoServing => "one_serving: two brokers serve one node id",
            Self::TwoHolders => "one_holder: one epoch has two holders",
            Self::StaleAck => "no_stale_ack: a superseded active broker acknowledged a message",
            Self::DuplicateRecord => "merge_once: a log holds one record twice",
            Self::TwoActingSites => "one_acting_site: both sites act on one site's messages",
            Self::TwoDeliveringSites => {
                "one_delivering_site: both sites deliver after an exclusive switch"
            }
            Self::NoConvergence => "liveness: the brokers do not converge after the faults stop",
            Self::NoReplacement => {
                "liveness: two brokers do not become an in-sync pair when the third dies"
            }
        })
    }
}

/// A path from the initial state to a state with a [`Violation`].
#[derive(Debug)]
pub struct Counterexample {
    pub violation: Violation,
    /// The initial state, then one line for each step with the state it leads to.
    pub trace: Vec<String>,
}

impl Counterexample {
    /// Replays `choices`, each the position of a step in [`Model::successors`].
    pub fn replay<M: Model>(model: &M, violation: Violation, choices: &[usize]) -> Self {
        let line = |number: usize, step: &str, state: &M::State| {
            format!("{number:>3}. {step:<66} {}", model.describe(state))
        };
        let mut state = model.initial();
        let mut trace = vec![line(0, "initial state", &state)];
        for &choice in choices {
            let mut successors = Vec::new();
            model.successors(&state, &mut successors);
            let (step, next) = successors[choice];
            state = next;
            trace.push(line(trace.len(), &step.to_string(), &state));
        }
        Self { violation, trace }
    }

    pub fn steps(&self) -> usize {
        self.trace.len() - 1
    }
}
