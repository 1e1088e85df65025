// SPDX-License-Identifier: Apache-2.0
//! Runs simulations: one seed with its trace, or a range of seeds. `.ci/search` runs fresh seeds for a given time.

use std::process::ExitCode;
use std::time::Instant;

use hind_conformance::simulator::counters::Counters;
use hind_conformance::simulator::draw::{Draw, Setup};
use hind_conformance::simulator::planted::Planted;
use hind_conformance::simulator::run::{self, Options};
use hind_conformance::simulator::scenarios;
use hind_conformance::simulator::seeds::{self, Seeds};

const USAGE: &str =
    "usage: simulate (--seed N | --brief N | --seeds A..B | --survey A..B | --count N)
                [--features A,B | --draw both|ordinary|full|SET-UP] [--planted BUG]
       simulate --planted BUG A..B [--features A,B]
       simulate --list FILE";

/// What to do with the seeds.
type Task = fn(Seeds) -> ExitCode;

fn main() -> ExitCode {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    let status = match &arguments[..] {
        [option, file] if option == "--list" => list(file),
        _ => parse(arguments.into_iter()).map(|(task, seeds)| task(seeds)),
    };
    status.unwrap_or_else(|why| {
        eprintln!("{why}\n{USAGE}");
        ExitCode::FAILURE
    })
}

fn parse(mut arguments: impl Iterator<Item = String>) -> Result<(Task, Seeds), String> {
    let (mut task, mut features, mut planted) = (None::<(Task, _)>, None, None);
    let mut draw = Draw::default();
    while let Some(argument) = arguments.next() {
        let mut value = || arguments.next().ok_or(format!("{argument} needs a value"));
        match argument.as_str() {
            "--seed" => task = Some((one, number(&value()?).map(|it| (it, it))?)),
            "--brief" => task = Some((brief, number(&value()?).map(|it| (it, it))?)),
            "--draw" => draw = value()?.parse()?,
            "--seeds" => task = Some((many, range(&value()?)?)),
            "--survey" => task = Some((survey, range(&value()?)?)),
            "--count" => task = Some((many, (0, number(&value()?)?))),
            "--features" => features = Some(value()?.parse()?),
            "--planted" => planted = Some(bug(&value()?)?),
            text if planted.is_some() && task.is_none() => task = Some((many, range(text)?)),
            text => return Err(format!("{text} is no option")),
        }
    }
    let (task, (first, end)) = task.ok_or("no seed is given")?;
    let features = features.or(planted.map(Planted::features));
    features.map_or(Ok(()), run::check_features)?;
    Ok((
        task,
        Seeds {
            first,
            end,
            planted,
            features,
            draw,
        },
    ))
}

fn number(text: &str) -> Result<u64, String> {
    text.parse().map_err(|_| format!("{text} is no number"))
}

fn range(text: &str) -> Result<(u64, u64), String> {
    let (first, end) = text.split_once("..").ok_or(format!("{text} is no range"))?;
    Ok((number(first)?, number(end)?))
}

fn bug(name: &str) -> Result<Planted, String> {
    let all = Vec::from_iter(Planted::all());
    let found = Planted::all().find(|it| format!("{it:?}") == name);
    found.ok_or(format!("{name} is none of the bugs {all:?}"))
}

/// Surveys the runs of a file such as `failing.txt`.
fn list(file: &str) -> Result<ExitCode, String> {
    let text = std::fs::read_to_string(file).map_err(|why| format!("cannot read {file}: {why}"))?;
    let runs = scenarios::read(&text).map_err(|why| format!("{file}: {why}"))?;
    Ok(survey_runs(runs.into_iter().map(|it| it.0)))
}

fn survey(seeds: Seeds) -> ExitCode {
    survey_runs((seeds.first..seeds.end).map(|it| seeds.options(it)))
}

/// Prints one line for each run that fails, without shrinking, and then the counters of the others.
#[allow(clippy::print_stdout)]
fn survey_runs(runs: impl Iterator<Item = Options>) -> ExitCode {
    let (mut status, mut counters) = (ExitCode::SUCCESS, Counters::default());
    for options in runs {
        match run::run(&options) {
            Ok(report) => counters.merge(&report.counters),
            Err(failure) => {
                println!(
                    "{} {:?} {}",
                    failure.seed,
                    failure.features.unwrap_or_default(),
                    failure.violation
                );
                status = ExitCode::FAILURE;
            }
        }
    }
    print!("{counters}");
    status
}

/// Prints the result of the first seed for `.ci/search`. The set-up and the command come first, because the run may crash.
#[allow(clippy::print_stdout)]
fn brief(seeds: Seeds) -> ExitCode {
    let options = seeds.options(seeds.first);
    let features = options.features();
    println!("set-up: {}", Setup::of(features));
    println!(
        "replay: {}",
        run::replay_command(options.seed, Some(features))
    );
    match run::run(&options) {
        Ok(report) => {
            report
                .counters
                .known
                .keys()
                .for_each(|it| println!("known: {it}"));
            ExitCode::SUCCESS
        }
        Err(failure) => {
            println!("kind: {}\n{}", failure.violation.kind(), failure.violation);
            ExitCode::FAILURE
        }
    }
}

/// Prints every event of the first seed.
#[allow(clippy::print_stdout)]
fn one(seeds: Seeds) -> ExitCode {
    let seed = seeds.first;
    let options = Options {
        quiet: false,
        print: true,
        ..seeds.options(seed)
    };
    match run::run(&options) {
        Ok(report) if !report.counters.known.is_empty() => {
            println!("{}seed {seed} failed with known faults", report.counters);
            ExitCode::FAILURE
        }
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

/// Runs the seeds until one fails, and shrinks that.
#[allow(clippy::print_stdout)]
fn many(seeds: Seeds) -> ExitCode {
    let began = Instant::now();
    let outcome = seeds::run(seeds);
    print!("{}", outcome.counters);
    println!(
        "{} seeds showed no new fault in {:.1} s",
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
