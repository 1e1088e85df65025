// SPDX-License-Identifier: Apache-2.0
//! The command line, parsed into a [`Command`].

use std::fmt;
use std::num::{NonZeroU32, NonZeroU64};
use std::str::FromStr;
use std::time::Duration;

use crate::command::Command;
use crate::explore::SearchLimits;
use crate::scope::{Scope, search_scopes, walk_scopes};
use crate::trial::{Trial, trials};
use crate::walk::WalkLimits;

pub const USAGE: &str = "\
Usage:
  ha-model explore [all|KIND|KIND/SCOPE] [STATES] [SECONDS]       breadth-first search
  ha-model walk    [all|KIND|KIND/SCOPE] [SECONDS] [SEED] [WALKS] random walks
  ha-model mutants [all|SUBSTRING] [STATES] [SECONDS]             search every mutant for a counterexample
  ha-model traces  [all|SUBSTRING] [STATES] [SECONDS]             the same, and print the counterexamples

KIND is Lock, Witness, SafeActive, SafeStandby, Available, NetworkCheck, Voters, SetSafe, SetStandby, SetArbiter or Sites.
Limits apply to each search or series of walks. Defaults:
  explore          2000000 states, 60 seconds
  walk             30 seconds, seed 1
  mutants, traces  12000000 states, 600 seconds

Exit status: 0 as expected, 1 a violation or an unexpected result of a mutant, 2 a usage or output error.";

const EXPLORE_LIMITS: SearchLimits = SearchLimits {
    states_max: 2_000_000,
    time_max: Duration::from_secs(60),
};
/// Enough for the counterexample of every mutant that has one.
const MUTANT_LIMITS: SearchLimits = SearchLimits {
    states_max: 12_000_000,
    time_max: Duration::from_secs(600),
};
const WALK_TIME: Duration = Duration::from_secs(30);

/// What is wrong with the command line.
#[derive(Debug)]
pub struct UsageError(String);

impl fmt::Display for UsageError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Parses the arguments after the program's name.
pub fn parse(arguments: &[String]) -> Result<Command, UsageError> {
    let mut arguments = Arguments(arguments.iter());
    let command = match arguments.word() {
        Some("explore") => Command::Explore {
            scopes: arguments.scopes(search_scopes())?,
            limits: arguments.search_limits(EXPLORE_LIMITS)?,
        },
        Some("walk") => arguments.walk()?,
        Some(name @ ("mutants" | "traces")) => Command::Mutants {
            trials: arguments.trials()?,
            limits: arguments.search_limits(MUTANT_LIMITS)?,
            prints_traces: name == "traces",
        },
        Some("help" | "--help" | "-h") => Command::Help,
        Some(other) => return Err(UsageError(format!("Unknown command `{other}`."))),
        None => return Err(UsageError("No command given.".to_owned())),
    };
    match arguments.word() {
        Some(extra) => Err(UsageError(format!("Unexpected argument `{extra}`."))),
        None => Ok(command),
    }
}

/// The positional arguments that remain. A missing one takes its default.
struct Arguments<'a>(std::slice::Iter<'a, String>);

impl<'a> Arguments<'a> {
    fn word(&mut self) -> Option<&'a str> {
        self.0.next().map(String::as_str)
    }

    /// `None` selects everything.
    fn selection(&mut self) -> Option<&'a str> {
        self.word().filter(|word| *word != "all")
    }

    fn scopes(
        &mut self,
        mut scopes: Vec<(String, Scope)>,
    ) -> Result<Vec<(String, Scope)>, UsageError> {
        let Some(wanted) = self.selection() else {
            return Ok(scopes);
        };
        let names: Vec<&str> = scopes.iter().map(|(name, _)| name.as_str()).collect();
        let known = names.join(", ");
        scopes.retain(|(name, scope)| name == wanted || scope.kind_name() == wanted);
        if scopes.is_empty() {
            return Err(UsageError(format!(
                "Unknown kind or scope `{wanted}`. The scopes are {known}."
            )));
        }
        Ok(scopes)
    }

    fn trials(&mut self) -> Result<Vec<Trial>, UsageError> {
        let wanted = self.selection().unwrap_or_default();
        let mut trials = trials();
        trials.retain(|trial| trial.name.contains(wanted));
        if trials.is_empty() {
            return Err(UsageError(format!("No mutant's name contains `{wanted}`.")));
        }
        Ok(trials)
    }

    fn search_limits(&mut self, defaults: SearchLimits) -> Result<SearchLimits, UsageError> {
        let states = self.number("STATES must be a positive 32-bit integer")?;
        Ok(SearchLimits {
            states_max: states.map_or(defaults.states_max, NonZeroU32::get),
            time_max: self.seconds()?.unwrap_or(defaults.time_max),
        })
    }

    fn walk(&mut self) -> Result<Command, UsageError> {
        let scopes = self.scopes(walk_scopes())?;
        let time_max = self.seconds()?.unwrap_or(WALK_TIME);
        let seed = self.number("SEED must be an unsigned 64-bit integer")?;
        let walks = self.number("WALKS must be a positive 64-bit integer")?;
        let walks_max = walks.map_or(u64::MAX, NonZeroU64::get);
        Ok(Command::Walk {
            scopes,
            seed: seed.unwrap_or(1),
            limits: WalkLimits {
                walks_max,
                time_max,
            },
        })
    }

    fn seconds(&mut self) -> Result<Option<Duration>, UsageError> {
        self.value("SECONDS must be a positive number", |word| {
            let time = Duration::try_from_secs_f64(word.parse().ok()?).ok()?;
            (!time.is_zero()).then_some(time)
        })
    }

    fn number<T: FromStr>(&mut self, requirement: &str) -> Result<Option<T>, UsageError> {
        self.value(requirement, |word| word.parse().ok())
    }

    fn value<T>(
        &mut self,
        requirement: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Result<Option<T>, UsageError> {
        let invalid = |word| UsageError(format!("{requirement}, not `{word}`."));
        let parsed = self
            .word()
            .map(|word| parse(word).ok_or_else(|| invalid(word)));
        parsed.transpose()
    }
}
