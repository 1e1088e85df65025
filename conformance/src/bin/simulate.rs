// SPDX-License-Identifier: Apache-2.0
//! Runs simulations: one seed with its trace, or a range of seeds. `.ci/search` runs fresh seeds for a given time.

use std::process::ExitCode;
use std::time::Instant;

use hind_conformance::simulator::depth::world::{self, Options};
use hind_conformance::simulator::planted::Planted;
use hind_conformance::simulator::seeds::{self, Seeds};
use hind_conformance::simulator::swarm::Features;

const USAGE: &str = "usage: simulate --seed N [--features A,B] | --survey A..B | --seeds A..B | --count N | --planted BUG A..B";

/// The parsed command line.
#[derive(Clone, Copy, Debug)]
enum Task {
    /// One seed, every event printed.
    One(u64, Option<Features>),
    /// One line for each seed that fails, without shrinking.
    Survey(u64, u64),
    /// Seeds from the first up to but not including the second.
    Many(u64, u64),
    /// Like `Many`, with a planted bug that the checks must find.
    Planted(Planted, u64, u64),
}

#[allow(clippy::print_stdout)] // what this program is for
fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match parse(&arguments) {
        Some(Task::One(seed, features)) => one(seed, features),
        Some(Task::Survey(first, end)) => survey(first, end),
        Some(Task::Many(first, end)) => many(first, end, None),
        Some(Task::Planted(planted, first, end)) => many(first, end, Some(planted)),
        None => {
            println!("{USAGE}");
            ExitCode::FAILURE
        }
    }
}

fn parse(arguments: &[&str]) -> Option<Task> {
    match arguments {
        ["--seed", seed] => Some(Task::One(seed.parse().ok()?, None)),
        ["--seed", seed, "--features", names] => {
            let features = names.parse().inspect_err(|why| eprintln!("{why}")).ok()?;
            Some(Task::One(seed.parse().ok()?, Some(features)))
        }
        ["--survey", range] => parse_range(range).map(|(first, end)| Task::Survey(first, end)),
        ["--seeds", range] => parse_range(range).map(|(first, end)| Task::Many(first, end)),
        ["--planted", name, range] => {
            let (first, end) = parse_range(range)?;
            let mut all = Planted::ALL.into_iter();
            let planted = all.find(|planted| format!("{planted:?}") == *name)?;
            Some(Task::Planted(planted, first, end))
        }
        ["--count", count] => Some(Task::Many(0, count.parse().ok()?)),
        _ => None,
    }
}

fn parse_range(range: &str) -> Option<(u64, u64)> {
    let (first, end) = range.split_once("..")?;
    Some((first.parse().ok()?, end.parse().ok()?))
}

#[allow(clippy::print_stdout)]
fn survey(first: u64, end: u64) -> ExitCode {
    let mut status = ExitCode::SUCCESS;
    for seed in first..end {
        let options = Options {
            seed,
            quiet: true,
            ..Options::default()
        };
        if let Err(failure) = world::run(&options) {
            println!(
                "{seed} {:?} {}",
                failure.features.unwrap_or_default(),
                failure.violation
            );
            status = ExitCode::FAILURE;
        }
    }
    status
}

#[allow(clippy::print_stdout)]
fn one(seed: u64, features: Option<Features>) -> ExitCode {
    let options = Options {
        seed,
        features,
        print: true,
        ..Options::default()
    };
    match world::run(&options) {
        Ok(report) => {
            print!("{}", report.counters);
            println!(
                "seed {seed} passed: {} operations, {} events, trace {:016x}",
                report.operations, report.trace_lines, report.trace_hash
            );
            ExitCode::SUCCESS
        }
        Err(failure) => {
            println!("{failure}");
            ExitCode::FAILURE
        }
    }
}

#[allow(clippy::print_stdout)]
fn many(first: u64, end: u64, planted: Option<Planted>) -> ExitCode {
    let began = Instant::now();
    let outcome = seeds::run(Seeds {
        first,
        end,
        planted,
    });
    print!("{}", outcome.counters);
    println!(
        "{} seeds passed in {:.1} s",
        outcome.passed,
        began.elapsed().as_secs_f64()
    );
    match outcome.failure {
        None => ExitCode::SUCCESS,
        Some((_, text)) => {
            println!("{text}");
            ExitCode::FAILURE
        }
    }
}
