// SPDX-License-Identifier: Apache-2.0
//! Runs a range of seeds on all cores. Each run stays on one thread, so the number of threads changes only the wall
//! time.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use super::counters::Counters;
use super::draw::Draw;
use super::feature::Features;
use super::planted::Planted;
use super::run::{self, Options};

/// The result of running a range of seeds.
#[derive(Clone, Default, Debug)]
pub struct Outcome {
    /// How many passed.
    pub passed: u64,
    /// The sum of their counters.
    pub counters: Counters,
    /// The lowest seed that failed before the others were called off, and how.
    pub failure: Option<(u64, String)>,
}

/// A range of seeds to run, with a planted bug.
#[derive(Clone, Copy, Debug)]
pub struct Seeds {
    /// The first.
    pub first: u64,
    /// The one after the last.
    pub end: u64,
    /// Run them with this bug.
    pub planted: Option<Planted>,
    /// Run them with these, instead of those that each seed draws.
    pub features: Option<Features>,
    /// The set-ups from which they draw.
    pub draw: Draw,
}

impl Seeds {
    /// The options for a quiet run of one of them.
    pub fn options(&self, seed: u64) -> Options {
        Options {
            seed,
            quiet: true,
            planted: self.planted,
            features: self.features,
            draw: self.draw,
            ..Options::default()
        }
    }
}

/// Runs seeds until all have passed or one has failed.
pub fn run(seeds: Seeds) -> Outcome {
    let next = AtomicU64::new(seeds.first);
    let failed = AtomicBool::new(false);
    let outcome = Mutex::new(Outcome::default());
    let work = || {
        while !failed.load(Ordering::Relaxed) {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= seeds.end {
                break;
            }
            let ended = run_one(seeds.options(seed));
            failed.fetch_or(ended.is_err(), Ordering::Relaxed);
            let mut outcome = outcome.lock().expect("nothing panics while it is held");
            outcome.add(seed, ended);
        }
    };
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(work);
        }
    });
    outcome
        .into_inner()
        .expect("nothing panicked while it was held")
}

/// Runs one seed, and shrinks it if it fails.
fn run_one(mut options: Options) -> Result<Counters, String> {
    let seed = options.seed;
    if let Ok(report) = run::run(&options) {
        return Ok(report.counters);
    }
    // Run it again with a trace, for the report.
    (options.quiet, options.keep) = (false, true);
    Err(match run::run(&options) {
        Ok(_) => format!("seed {seed} failed, and then passed: something beside the seed decides"),
        Err(failure) => format!("{failure}\n{}", run::shrink(&options, &failure)),
    })
}

impl Outcome {
    fn add(&mut self, seed: u64, ended: Result<Counters, String>) {
        match ended {
            Ok(counters) => {
                self.passed += 1;
                self.counters.merge(&counters);
            }
            Err(text) => {
                if self
                    .failure
                    .as_ref()
                    .is_none_or(|(before, _)| seed < *before)
                {
                    self.failure = Some((seed, text));
                }
            }
        }
    }
}
