// SPDX-License-Identifier: Apache-2.0
//! Seeded random walks: far deeper than breadth-first search, without any claim of completeness.

use std::time::{Duration, Instant};

use crate::fingerprint::FingerprintSet;
use crate::model::Model;
use crate::violation::{Counterexample, Violation};

const STEPS_PER_WALK_MAX: usize = 400;
/// One step in so many is drawn from all enabled steps; the others are drawn from those that are not faults.
const FAULT_PERIOD: usize = 10;
/// Liveness is checked after one step in so many, if that step reaches a new state.
const HEALING_PERIOD: u64 = 8;
/// Bounds the memory. Further states do not count as new.
const DISTINCT_STATES_MAX: usize = 30_000_000;

/// Where a series of walks stops. The seed alone determines the series.
#[derive(Clone, Copy, Debug)]
pub struct WalkLimits {
    pub walks_max: u64,
    pub time_max: Duration,
}

/// What a series of walks visited and found.
#[derive(Debug, Default)]
pub struct WalkOutcome {
    pub walks: u64,
    pub steps: u64,
    pub distinct_states: usize,
    /// The number of states whose liveness was checked.
    pub healed: u64,
    pub counterexample: Option<Counterexample>,
}

/// Walks from the initial state of `model` again and again, until a violation or a limit.
pub fn walk<M: Model>(model: &M, seed: u64, limits: WalkLimits) -> WalkOutcome {
    let started = Instant::now();
    let mut series = Series {
        model,
        random: Random::new(seed),
        seen: FingerprintSet::default(),
        outcome: WalkOutcome::default(),
    };
    while series.outcome.walks < limits.walks_max && started.elapsed() < limits.time_max {
        series.outcome.walks += 1;
        let mut path = Vec::new();
        if let Err(violation) = series.walk_once(&mut path) {
            series.outcome.counterexample = Some(Counterexample::replay(model, violation, &path));
            break;
        }
    }
    WalkOutcome {
        distinct_states: series.seen.len(),
        ..series.outcome
    }
}

struct Series<'a, M> {
    model: &'a M,
    random: Random,
    seen: FingerprintSet,
    outcome: WalkOutcome,
}

impl<M: Model> Series<'_, M> {
    /// Appends the position of each step taken to `path`.
    fn walk_once(&mut self, path: &mut Vec<usize>) -> Result<(), Violation> {
        let mut state = self.model.initial();
        let mut successors = Vec::new();
        for _ in 0..STEPS_PER_WALK_MAX {
            successors.clear();
            self.model.successors(&state, &mut successors);
            if successors.is_empty() {
                break;
            }
            let choice = self.choose(&successors);
            path.push(choice);
            (_, state) = successors[choice];
            self.visit(&state)?;
        }
        Ok(())
    }

    fn choose(&mut self, successors: &[(M::Step, M::State)]) -> usize {
        let faultless: Vec<usize> = (0..successors.len())
            .filter(|&choice| !self.model.is_fault(successors[choice].0))
            .collect();
        if self.random.below(FAULT_PERIOD) == 0 || faultless.is_empty() {
            self.random.below(successors.len())
        } else {
            faultless[self.random.below(faultless.len())]
        }
    }

    fn visit(&mut self, state: &M::State) -> Result<(), Violation> {
        self.outcome.steps += 1;
        let new = self.seen.len() < DISTINCT_STATES_MAX && self.seen.insert(M::fingerprint(state));
        self.model.check(state)?;
        if new && self.outcome.steps.is_multiple_of(HEALING_PERIOD) {
            self.outcome.healed += 1;
            self.model.heal(state)?;
        }
        Ok(())
    }
}

/// A xorshift generator with a multiplicative output function.
struct Random(u64);

impl Random {
    /// The state must not be zero, so an even seed is the same as the next odd one.
    fn new(seed: u64) -> Self {
        Self(seed | 1)
    }

    fn below(&mut self, bound: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0.wrapping_mul(0x2545_F491_4F6C_DD1D) >> 33) as usize % bound
    }
}
