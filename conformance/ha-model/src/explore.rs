// SPDX-License-Identifier: Apache-2.0
//! Breadth-first search: the first violation found has a shortest trace.

use std::time::{Duration, Instant};

use crate::fingerprint::FingerprintSet;
use crate::model::Model;
use crate::violation::{Counterexample, Violation};

/// Where a search stops. Only the time limit makes a result depend on the machine.
#[derive(Clone, Copy, Debug)]
pub struct SearchLimits {
    pub states_max: u32,
    pub time_max: Duration,
}

/// The states whose liveness is checked; healing a state costs far more than visiting it.
#[derive(Clone, Copy, Debug)]
pub enum Liveness {
    Unchecked,
    /// One state in so many, selected by fingerprint.
    OneIn(u64),
}

/// What a search visited and found.
#[derive(Debug, Default)]
pub struct SearchOutcome {
    pub states: usize,
    pub transitions: u64,
    /// The number of levels that were expanded completely, or the length of the counterexample.
    pub depth: usize,
    /// Whether every reachable state was visited.
    pub complete: bool,
    /// The number of states whose liveness was checked.
    pub healed: u64,
    pub elapsed: Duration,
    /// Those of [`Model::expected_rules`] that were never applied.
    pub unused_rules: Vec<String>,
    pub counterexample: Option<Counterexample>,
}

/// Visits the states of `model` in the order of their distance, until a violation, a limit or the last state.
pub fn explore<M: Model>(model: &M, limits: SearchLimits, liveness: Liveness) -> SearchOutcome {
    let mut search = Search {
        model,
        limits,
        liveness,
        started: Instant::now(),
        seen: FingerprintSet::default(),
        origins: vec![Origin::default()],
        unused_rules: model.expected_rules(),
        outcome: SearchOutcome::default(),
    };
    match search.run() {
        Ok(()) => search.outcome.complete = true,
        Err(Stop::LimitReached) => {}
        Err(Stop::Violated(violation)) => {
            let counterexample = Counterexample::replay(model, violation, &search.last_path());
            search.outcome.depth = counterexample.steps();
            search.outcome.counterexample = Some(counterexample);
        }
    }
    let unused_rules = search.unused_rules.iter();
    SearchOutcome {
        states: search.origins.len(),
        elapsed: search.started.elapsed(),
        unused_rules: unused_rules.map(|rule| format!("{rule:?}")).collect(),
        ..search.outcome
    }
}

/// How a state was first reached. States are numbered in the order of discovery; the initial state is 0.
#[derive(Clone, Copy, Default)]
struct Origin {
    parent: u32,
    /// The position among the parent's successors.
    choice: u32,
}

enum Stop {
    LimitReached,
    Violated(Violation),
}

struct Search<'a, M: Model> {
    model: &'a M,
    limits: SearchLimits,
    liveness: Liveness,
    started: Instant,
    seen: FingerprintSet,
    origins: Vec<Origin>,
    unused_rules: Vec<M::Rule>,
    outcome: SearchOutcome,
}

impl<M: Model> Search<'_, M> {
    fn run(&mut self) -> Result<(), Stop> {
        let initial = self.model.initial();
        self.seen.insert(M::fingerprint(&initial));
        let mut level = vec![(0, initial)];
        while !level.is_empty() {
            level = self.expand(&level)?;
            self.outcome.depth += 1;
        }
        Ok(())
    }

    /// Returns the new states one step away from `level`, each with its number.
    fn expand(&mut self, level: &[(u32, M::State)]) -> Result<Vec<(u32, M::State)>, Stop> {
        let mut next_level = Vec::new();
        let mut successors = Vec::new();
        for &(parent, ref state) in level {
            successors.clear();
            self.model.successors(state, &mut successors);
            for (choice, (step, next)) in (0..).zip(&successors) {
                self.outcome.transitions += 1;
                self.unused_rules.retain(|rule| *rule != M::rule(*step));
                let fingerprint = M::fingerprint(next);
                if self.seen.insert(fingerprint) {
                    next_level.push((self.origins.len() as u32, *next));
                    self.origins.push(Origin { parent, choice });
                    self.check(next, fingerprint).map_err(Stop::Violated)?;
                }
            }
            if self.origins.len() >= self.limits.states_max as usize
                || self.started.elapsed() > self.limits.time_max
            {
                return Err(Stop::LimitReached);
            }
        }
        Ok(next_level)
    }

    fn check(&mut self, state: &M::State, fingerprint: u64) -> Result<(), Violation> {
        self.model.check(state)?;
        if let Liveness::OneIn(period) = self.liveness
            && fingerprint.is_multiple_of(period)
        {
            self.outcome.healed += 1;
            self.model.heal(state)?;
        }
        Ok(())
    }

    /// The choices that lead from the initial state to the state discovered last.
    fn last_path(&self) -> Vec<usize> {
        let mut choices = Vec::new();
        let mut number = self.origins.len() - 1;
        while number != 0 {
            let origin = self.origins[number];
            choices.push(origin.choice as usize);
            number = origin.parent as usize;
        }
        choices.reverse();
        choices
    }
}
