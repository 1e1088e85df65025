// SPDX-License-Identifier: Apache-2.0
//! A list of assertions about a running broker, tried one after the other.

use serde_json::json;

use crate::client::connect;
use crate::client::connect::Broker;
use crate::client::{Error, Mode, Session};
use crate::failure::{Failure, Outcome};
use crate::{json, print_line, terminal};
use std::fmt;
use std::sync::mpsc;
use std::time::{Duration, Instant};

/// The options that all checks of a running broker share.
#[derive(Debug, Clone, clap::Args)]
#[group(skip)]
pub struct Arguments {
    #[command(flatten)]
    pub connect: connect::Arguments,
    /// The timeout for all checks together, in milliseconds.
    #[arg(long, default_value_t = 30_000)]
    timeout: u64,
    /// Continue with the remaining checks after one fails.
    #[arg(long)]
    fail_at_end: bool,
    /// Print the result as one JSON object, and nothing else.
    #[arg(long)]
    json: bool,
}

/// Why an assertion does not hold, or could not be tried.
#[derive(Debug)]
pub enum Problem {
    Failure(String),
    Error(String),
}

impl From<Error> for Problem {
    fn from(error: Error) -> Self {
        Self::Error(error.to_string())
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Failure(why) => write!(f, "failure: {why}"),
            Self::Error(why) => write!(f, "error: {why}"),
        }
    }
}

type Trial = Box<dyn Fn(&mut Session) -> Result<(), Problem> + Send>;

/// "Checking that …", and how it is found out.
pub struct Assertion {
    text: String,
    trial: Trial,
}

impl Assertion {
    pub fn new(
        text: impl Into<String>,
        trial: impl Fn(&mut Session) -> Result<(), Problem> + Send + 'static,
    ) -> Self {
        Self {
            text: text.into(),
            trial: Box::new(trial),
        }
    }
}

/// Reads an attribute in the words of the `artemis` command, should it fail.
pub fn attribute<T: serde::de::DeserializeOwned>(
    session: &mut Session,
    resource: &str,
    name: &str,
) -> Result<T, Problem> {
    let read = crate::client::Management::open(session)
        .and_then(|mut management| management.attribute(resource, name));
    read.map_err(|error| {
        Problem::Error(format!("Failed to get {resource}.{name}. Reason: {error}"))
    })
}

/// The assertions in order, and what became of them.
struct Report {
    name: &'static str,
    quiet: bool,
    results: Vec<(String, Result<(), Problem>)>,
    skipped: usize,
}

/// Tries them all, or up to the first that does not hold. `name` is what the `artemis` command calls the check.
pub fn run(name: &'static str, arguments: &Arguments, assertions: Vec<Assertion>) -> Outcome {
    let broker = arguments.connect.broker(arguments.json)?;
    let timeout = Duration::from_millis(arguments.timeout);
    let (quiet, fail_at_end) = (arguments.json, arguments.fail_at_end);
    let (report, reported) = mpsc::channel();
    std::thread::spawn(move || {
        // The receiver is gone after a timeout.
        let _ = report.send(try_all(name, quiet, fail_at_end, broker, assertions));
    });
    let failed = |reason: &str| Failure::new(format!("{name} failed. Reason: {reason}"));
    match reported.recv_timeout(timeout) {
        Ok(outcome) => outcome.map_err(|failure| failed(&failure.to_string())),
        Err(mpsc::RecvTimeoutError::Timeout) => Err(failed("timeout")),
        Err(mpsc::RecvTimeoutError::Disconnected) => Err(failed("its thread panicked")),
    }
}

fn try_all(
    name: &'static str,
    quiet: bool,
    fail_at_end: bool,
    mut broker: Broker,
    assertions: Vec<Assertion>,
) -> Outcome {
    let mut session = broker.open(Mode::AutoCommit)?;
    let mut report = Report {
        name,
        quiet,
        results: Vec::new(),
        skipped: assertions.len(),
    };
    if !quiet {
        print_line!("Running {name}");
    }
    let start = Instant::now();
    for assertion in assertions {
        report.skipped -= 1;
        if !quiet {
            let text = hind_acceptors::logging::escape::line(&assertion.text);
            terminal::print(format!("Checking that {text} ... ").as_bytes());
        }
        let result = (assertion.trial)(&mut session);
        if !quiet {
            let outcome = result
                .as_ref()
                .map_or_else(ToString::to_string, |()| "success".to_owned());
            print_line!("{outcome}");
        }
        let ends = result.is_err() && !fail_at_end;
        report.results.push((assertion.text, result));
        if ends {
            break;
        }
    }
    report.end(start.elapsed(), fail_at_end)
}

impl Report {
    fn end(&self, elapsed: Duration, fail_at_end: bool) -> Outcome {
        let count = |wanted: fn(&Problem) -> bool| {
            let problems = self
                .results
                .iter()
                .filter_map(|(_, result)| result.as_ref().err());
            problems.filter(|problem| wanted(problem)).count()
        };
        let failures = count(|problem| matches!(problem, Problem::Failure(_)));
        let errors = count(|problem| matches!(problem, Problem::Error(_)));
        if self.quiet {
            self.print_json(failures, errors);
        } else {
            print_line!(
                "Checks run: {}, Failures: {failures}, Errors: {errors}, Skipped: {}, Time elapsed: {:.3} sec - {}",
                self.results.len() + self.skipped,
                self.skipped,
                elapsed.as_secs_f64(),
                self.name
            );
        }
        let first = self
            .results
            .iter()
            .find_map(|(_, result)| result.as_ref().err());
        match first {
            None => Ok(()),
            Some(_) if fail_at_end => Err(Failure::new("checks not successful")),
            Some(problem) => Err(Failure::new(problem.to_string())),
        }
    }

    fn print_json(&self, failures: usize, errors: usize) {
        let checks = self.results.iter().map(|(text, result)| {
            let outcome = result
                .as_ref()
                .map_or_else(ToString::to_string, |()| "success".to_owned());
            json!({"assertion": text, "result": outcome})
        });
        json::print(&json!({
            "checks": checks.collect::<Vec<_>>(),
            "failures": failures,
            "errors": errors,
            "skipped": self.skipped,
        }));
    }
}
