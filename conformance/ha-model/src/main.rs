// SPDX-License-Identifier: Apache-2.0
//! An explicit-state model checker for the HA protocol.
//!
//! Section numbers (§5) and rule ids (C7) in this crate are those of `ha/PROTOCOL.md`. There are four models,
//! [`pair`], [`set`], [`voters`] and [`sites`], and two ways to search them, [`explore`] and [`walk`]. A [`mutant`] removes one rule
//! from a model; its counterexample shows that the rule is needed and that the checker notices its absence.

#![forbid(unsafe_code)]

mod arguments;
mod command;
mod explore;
mod fingerprint;
mod mark;
mod model;
mod mutant;
mod pair;
mod scope;
mod set;
mod side;
mod sites;
#[cfg(test)]
mod tests;
mod trial;
mod violation;
mod voters;
mod walk;

use std::process::ExitCode;
use std::{env, io};

/// The exit status if the check could not run; [`ExitCode::FAILURE`] is for a check that failed.
const CANNOT_RUN: u8 = 2;

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args_os()
        .skip(1)
        .map(|argument| argument.to_string_lossy().into_owned())
        .collect();
    let command = match arguments::parse(&arguments) {
        Ok(command) => command,
        Err(error) => {
            eprintln!("ha-model: {error}\n\n{}", arguments::USAGE);
            return ExitCode::from(CANNOT_RUN);
        }
    };
    match command.run(&mut io::stdout().lock()) {
        Ok(0) => ExitCode::SUCCESS,
        Ok(_) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("ha-model: Cannot write the report: {error}.");
            ExitCode::from(CANNOT_RUN)
        }
    }
}
