// SPDX-License-Identifier: Apache-2.0
//! The entry point of all runs: a seed and feature names give a report or a failure, and a failure shrinks.

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};

use super::check::Violation;
use super::counters::Counters;
use super::draw::Draw;
use super::feature::Feature::StompInDepth;
use super::feature::{Features, Scope};
use super::planted::Planted;
use super::trace::Trace;
use super::{depth, swarm};

/// With how many seeds shrinking tries a smaller set of features.
const SHRINKING_SEEDS: u64 = 4;

/// The seed of a run, its trace options and its planted bug.
#[derive(Clone, Copy, Default, Debug)]
pub struct Options {
    /// The seed.
    pub seed: u64,
    /// Print every line of the trace.
    pub print: bool,
    /// Keep the last lines of the trace for a failure.
    pub keep: bool,
    /// Only the verdict counts: there is no trace, and no hash of it.
    pub quiet: bool,

    /// Run with this bug.
    pub planted: Option<Planted>,
    /// Run with these, instead of those that the seed draws.
    pub features: Option<Features>,
    /// The set-ups from which the seed draws.
    pub draw: Draw,
}

impl Options {
    /// The features that were named, or else those that the seed draws.
    pub fn features(&self) -> Features {
        self.features
            .unwrap_or_else(|| self.draw.features(self.seed))
    }

    pub(super) fn trace(&self) -> Trace {
        match self.quiet {
            true => Trace::quiet(),
            false => Trace::new(self.print, self.keep),
        }
    }
}

/// The statistics of a run that passed.
#[derive(Clone, Debug)]
pub struct Report {
    /// Client operations.
    pub operations: u64,
    /// Virtual time, in nanoseconds.
    pub time: u64,
    /// Equal for two runs only if all their events were.
    pub trace_hash: u64,
    /// Events traced.
    pub trace_lines: u64,
    /// What was hit.
    pub counters: Counters,
}

/// A run that violated a guarantee.
#[derive(Clone, Debug)]
pub struct Failure {
    /// Its seed.
    pub seed: u64,
    /// Its features.
    pub features: Option<Features>,
    /// The guarantee that it violated.
    pub violation: Violation,
    /// The last events, oldest first.
    pub trace: Vec<String>,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for line in &self.trace {
            writeln!(f, "{line}")?;
        }
        writeln!(f, "seed {} failed: {}", self.seed, self.violation)?;
        write!(f, "replay: {}", replay_command(self.seed, self.features))
    }
}

/// The one command that shows a seed again, event by event.
pub fn replay_command(seed: u64, features: Option<Features>) -> String {
    // A failed debug assertion reproduces only in a build that has those: `dev` or `search`.
    let profile = if cfg!(debug_assertions) {
        ""
    } else {
        "--release "
    };
    let features = features
        .map(|it| format!(" --features '{it:?}'"))
        .unwrap_or_default();
    format!("cargo run {profile}-p hind-conformance --bin simulate -- --seed {seed}{features}")
}

/// Checks that one run can have these features.
///
/// # Errors
/// Names a feature that it cannot have, and the reason.
pub fn check_features(features: Features) -> Result<(), String> {
    match features.iter().find(|it| it.scope() == Scope::Depth) {
        None => features.conflict().map_or(Ok(()), |[one, other]| {
            Err(format!("no run can have both {one:?} and {other:?}"))
        }),
        Some(_) if features.has(StompInDepth) => depth::check_features(features),
        Some(it) => Err(format!(
            "only a depth run can have {it:?}; add StompInDepth"
        )),
    }
}

/// Runs a seed: in [`depth`] if it has the feature [`StompInDepth`], and otherwise in the [`swarm`].
///
/// # Errors
/// The broker violated a guarantee or panicked, or [`check_features`] refuses the features.
pub fn run(options: &Options) -> Result<Report, Failure> {
    let features = options.features();
    let options = &Options {
        features: Some(features),
        ..*options
    };
    let ran = catch_panic(|| {
        check_features(features).map_err(|why| Violation::new("features", why))?;
        Ok(match features.has(StompInDepth) {
            true => depth::run(options, features),
            false => swarm::run(options),
        })
    });
    ran.map_err(|violation| Failure {
        seed: options.seed,
        features: options.features,
        violation,
        trace: Vec::new(),
    })?
}

/// Turns a failed assertion of the broker or of a check into a violation.
pub(super) fn catch_panic<T>(run: impl FnOnce() -> Result<T, Violation>) -> Result<T, Violation> {
    catch_unwind(AssertUnwindSafe(run)).unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let text = text.or(panic.downcast_ref::<&str>().copied());
        Err(Violation::new("panic", text.unwrap_or_default().to_owned()))
    })
}

/// Removes features from a failed run while the same check fails. Returns the rest in words, and the command that replays it.
pub fn shrink(options: &Options, failure: &Failure) -> String {
    let (mut features, mut smallest) = (options.features(), failure.clone());
    for feature in features.iter().rev().filter(|it| *it != StompInDepth) {
        let fewer = features.without(feature);
        let seeds = (smallest.seed..smallest.seed + SHRINKING_SEEDS).filter(|_| fewer != features);
        let mut failures = seeds.filter_map(|seed| {
            run(&Options {
                seed,
                features: Some(fewer),
                quiet: true,
                ..*options
            })
            .err()
        });
        if let Some(found) = failures.find(|it| it.violation.check == failure.violation.check) {
            (features, smallest) = (fewer, found);
        }
    }
    format!(
        "it needs only: {}\n{}\nreplay that: {}",
        features.in_words(),
        smallest.violation,
        replay_command(smallest.seed, Some(features))
    )
}
