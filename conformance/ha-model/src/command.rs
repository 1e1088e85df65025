// SPDX-License-Identifier: Apache-2.0
//! The commands: each runs its scopes and reports one line for each.

use std::io::{self, Write};

use crate::arguments::USAGE;
use crate::explore::{Liveness, SearchLimits, SearchOutcome};
use crate::scope::Scope;
use crate::trial::Trial;
use crate::violation::Counterexample;
use crate::walk::WalkLimits;

const EXPLORE_LIVENESS: Liveness = Liveness::OneIn(16);

/// A parsed command line, with the scopes or trials that it selects.
#[derive(Debug)]
pub enum Command {
    Explore {
        scopes: Vec<(String, Scope)>,
        limits: SearchLimits,
    },
    Walk {
        scopes: Vec<(String, Scope)>,
        seed: u64,
        limits: WalkLimits,
    },
    Mutants {
        trials: Vec<Trial>,
        limits: SearchLimits,
        prints_traces: bool,
    },
    Help,
}

impl Command {
    /// Returns the number of failures: scopes with a violation, and mutants with an unexpected result.
    pub fn run(&self, out: &mut impl Write) -> io::Result<usize> {
        match self {
            Self::Explore { scopes, limits } => explore(scopes, *limits, out),
            Self::Walk {
                scopes,
                seed,
                limits,
            } => walk(scopes, *seed, *limits, out),
            Self::Mutants {
                trials,
                limits,
                prints_traces,
            } => mutants(trials, *limits, *prints_traces, out),
            Self::Help => writeln!(out, "{USAGE}").map(|()| 0),
        }
    }
}

fn explore(
    scopes: &[(String, Scope)],
    limits: SearchLimits,
    out: &mut impl Write,
) -> io::Result<usize> {
    let mut failures = 0;
    for (name, scope) in scopes {
        let outcome = scope.explore(limits, EXPLORE_LIVENESS);
        write_search(name, &outcome, out)?;
        if !outcome.unused_rules.is_empty() {
            let rules = outcome.unused_rules.join(", ");
            writeln!(out, "    Rules never applied: {rules}")?;
        }
        if let Some(counterexample) = &outcome.counterexample {
            failures += 1;
            write_trace(counterexample, out)?;
        }
    }
    Ok(failures)
}

fn walk(
    scopes: &[(String, Scope)],
    seed: u64,
    limits: WalkLimits,
    out: &mut impl Write,
) -> io::Result<usize> {
    let mut failures = 0;
    for (name, scope) in scopes {
        let outcome = scope.walk(seed, limits);
        writeln!(
            out,
            "{name:<18} seed {seed} walks {:>8} steps {:>11} distinct {:>10} healed {:>9}  {}",
            outcome.walks,
            outcome.steps,
            outcome.distinct_states,
            outcome.healed,
            verdict(outcome.counterexample.as_ref())
        )?;
        if let Some(counterexample) = &outcome.counterexample {
            failures += 1;
            write_trace(counterexample, out)?;
        }
    }
    Ok(failures)
}

fn mutants(
    trials: &[Trial],
    limits: SearchLimits,
    prints_traces: bool,
    out: &mut impl Write,
) -> io::Result<usize> {
    let (mut killed, mut failures) = (0, 0);
    for trial in trials {
        let outcome = trial.run(limits);
        write_search(&trial.name, &outcome, out)?;
        if let Some(counterexample) = &outcome.counterexample {
            killed += 1;
            if prints_traces || trial.survives {
                write_trace(counterexample, out)?;
            }
        }
        let unexpected = match (trial.survives, outcome.counterexample.is_some()) {
            (true, true) => "this mutant should survive, but has a counterexample",
            (false, false) => {
                "this mutant should have a counterexample, but survived within the limits"
            }
            _ => continue,
        };
        failures += 1;
        writeln!(out, "    UNEXPECTED: {unexpected}.")?;
    }
    let total = trials.len();
    writeln!(out, "Killed {killed} of {total}; {failures} unexpected.")?;
    Ok(failures)
}

fn write_search(name: &str, outcome: &SearchOutcome, out: &mut impl Write) -> io::Result<()> {
    let extent = if outcome.complete {
        "complete"
    } else {
        "partial"
    };
    writeln!(
        out,
        "{name:<41} states {:>9} transitions {:>10} depth {:>3} {extent:<8} healed {:>8} {:>6.1}s  {}",
        outcome.states,
        outcome.transitions,
        outcome.depth,
        outcome.healed,
        outcome.elapsed.as_secs_f64(),
        verdict(outcome.counterexample.as_ref())
    )
}

fn verdict(counterexample: Option<&Counterexample>) -> String {
    match counterexample {
        Some(found) => format!(
            "VIOLATED after {} steps: {}",
            found.steps(),
            found.violation
        ),
        None => "ok".to_owned(),
    }
}

fn write_trace(counterexample: &Counterexample, out: &mut impl Write) -> io::Result<()> {
    for line in &counterexample.trace {
        writeln!(out, "    {line}")?;
    }
    Ok(())
}
