// SPDX-License-Identifier: Apache-2.0
//! The `hind` program: arguments in, one command run, an exit status out.
#![forbid(unsafe_code)]

mod activation;
mod address;
mod arguments;
mod broker_properties;
mod browser;
mod check;
mod client;
mod completion;
mod configuration;
mod connect;
mod consumer;
mod create;
mod data;
mod default_instance;
mod directory_tls;
mod failure;
mod instance;
mod java_properties;
mod json;
mod kill;
mod lock;
mod man;
mod managed;
mod mask;
mod message_file;
mod messages;
mod perf;
mod perf_journal;
mod producer;
mod profile;
mod pwd;
mod queue;
mod realms;
mod run;
mod shell;
mod stop;
mod table;
mod template;
mod terminal;
mod transfer;
mod user;
mod variables;
mod version;
mod witness;

use arguments::{Command, Request};
use failure::Outcome;
use std::io::IsTerminal;
use std::process::ExitCode;

fn main() -> ExitCode {
    let words: Vec<_> = std::env::args_os().collect();
    let outcome = match arguments::parse(&words) {
        Request::Run(Some(command)) => perform(*command),
        Request::Run(None) => without_command(),
        Request::Help(text) => {
            terminal::print(text.as_bytes());
            Ok(())
        }
        Request::Mistake(text) => Err(failure::Failure::new(text)),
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
        Command::Create(arguments) => create::create(&arguments),
        Command::Run(arguments) => run::run(&arguments),
        Command::Stop(arguments) => stop::stop(&arguments),
        Command::Kill(arguments) => kill::kill(&arguments),
        Command::Activation(command) => activation::activation(&command),
        Command::Witness(arguments) => witness::witness(&arguments),
        Command::User(command) => user::user(&command),
        Command::Check(command) => check::check(&command),
        Command::Producer(arguments) => producer::producer(&arguments),
        Command::Consumer(arguments) => consumer::consumer(&arguments),
        Command::Browser(arguments) => browser::browser(&arguments),
        Command::Lock(command) => lock::lock(&command),
        Command::Queue(command) => queue::queue(&command),
        Command::Address(command) => address::address(&command),
        Command::Data(command) => data::data(&command),
        Command::Perf(command) => perf::perf(&command),
        Command::Transfer(arguments) => transfer::transfer(&arguments),
        Command::Shell(arguments) => shell::shell(&arguments),
        Command::Connect(arguments) => shell::connect(&arguments),
        Command::Mask(arguments) => mask::mask(&arguments),
        Command::PerfJournal(arguments) => perf_journal::perf_journal(&arguments),
        Command::Version(_) => version::version(),
        Command::Pwd(_) => pwd::pwd(),
        Command::Completion(arguments) => completion::completion(&arguments),
        Command::Man(arguments) => man::man(&arguments),
    }
}

/// Inside an instance: a shell, or the help where nobody types. Anywhere else: the default instance, created if need be,
/// runs.
fn without_command() -> Outcome {
    if instance::from_environment().is_some() {
        if std::io::stdin().is_terminal() {
            return shell::shell(&shell::Arguments::default());
        }
        terminal::print(arguments::top_help().as_bytes());
        return Ok(());
    }
    default_instance::run()
}
