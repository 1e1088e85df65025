// SPDX-License-Identifier: Apache-2.0
//! The commands of the `hind` program: arguments in, one command run, an exit status out.
//!
//! This crate is internal: any release may change it. To embed a broker, use the crate `hind`.
#![forbid(unsafe_code)]

mod arguments;
mod client;
mod commands;
mod failure;
mod instance;
mod interruption;
mod json;
mod metered;
mod position;
#[cfg(test)]
mod reference_page;
mod table;
mod template;
mod temporary;
mod terminal;

use arguments::{Command, Request};
use failure::Outcome;
use std::io::IsTerminal;
use std::process::ExitCode;
use terminal::print_line;

/// Runs the command that the process's arguments name. `commit` is the program's commit, or empty if that is unknown.
#[doc(hidden)]
pub fn main(commit: &'static str) -> ExitCode {
    commands::version::COMMIT.get_or_init(|| commit);
    let _flush = terminal::FlushOnDrop;
    let words: Vec<_> = std::env::args_os().collect();
    let outcome = match arguments::parse(&words) {
        Request::Run(Some(command)) => perform(*command),
        Request::Run(None) => without_command(),
        Request::Help(text) => {
            terminal::print(text.as_bytes());
            Ok(())
        }
        Request::UsageError(text) => Err(failure::Failure::new(text)),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            if !failure.is_silent() {
                terminal::warn(failure);
            }
            ExitCode::FAILURE
        }
    }
}

fn perform(command: Command) -> Outcome {
    match command {
        Command::Create(arguments) => commands::create::create(&arguments),
        Command::Upgrade(arguments) => commands::upgrade::upgrade(&arguments),
        Command::Properties(arguments) => commands::properties::properties(&arguments),
        Command::Run(arguments) => commands::run::run(&arguments),
        Command::Stop(arguments) => commands::stop::stop(&arguments),
        Command::Kill(arguments) => commands::kill::kill(&arguments),
        Command::Activation(command) => commands::activation::activation(&command),
        Command::Witness(arguments) => commands::witness::witness(&arguments),
        Command::User(command) => commands::user::user(&command),
        Command::Check(command) => commands::check::check(&command),
        Command::Route(arguments) => commands::route::route(&arguments),
        Command::Backup(arguments) => commands::backup::backup(&arguments),
        Command::Restore(arguments) => commands::restore::restore(&arguments),
        Command::Seek(arguments) => commands::seek::seek(&arguments),
        Command::Replay(arguments) => commands::replay::replay(&arguments),
        Command::Why(arguments) => commands::why::why(&arguments),
        Command::Manage(arguments) => commands::manage::manage(&arguments),
        Command::Producer(arguments) => commands::producer::producer(&arguments),
        Command::Consumer(arguments) => commands::consumer::consumer(&arguments),
        Command::Browser(arguments) => commands::browser::browser(&arguments),
        Command::Lock(command) => commands::lock::lock(&command),
        Command::Cluster(command) => commands::cluster::cluster(&command),
        Command::Config(command) => commands::config::config(&command),
        Command::Site(command) => commands::site::site(&command),
        Command::Queue(command) => commands::queue::queue(&command),
        Command::Address(command) => commands::address::address(&command),
        Command::Data(command) => commands::data::data(&command),
        Command::Perf(command) => commands::perf::perf(&command),
        Command::Transfer(arguments) => commands::transfer::transfer(&arguments),
        Command::Shell(arguments) => commands::shell::shell(&arguments),
        Command::Connect(arguments) => commands::shell::connect(&arguments),
        Command::Mask(arguments) => commands::mask::mask(&arguments),
        Command::PerfJournal(arguments) => commands::perf_journal::perf_journal(&arguments),
        Command::Version(_) => commands::version::version(),
        Command::Pwd(_) => commands::pwd::pwd(),
        Command::Completion(arguments) => commands::completion::completion(&arguments),
        Command::Man(arguments) => commands::man::man(&arguments),
        Command::Schema(arguments) => commands::schema::schema(&arguments),
    }
}

/// Without a command: in an instance a shell, or the help if standard input is no terminal. Elsewhere the default
/// instance runs.
fn without_command() -> Outcome {
    if instance::from_environment().is_some() {
        if std::io::stdin().is_terminal() {
            return commands::shell::shell(&commands::shell::Arguments::default());
        }
        terminal::print(arguments::top_help().as_bytes());
        return Ok(());
    }
    instance::default_instance::run()
}
