// SPDX-License-Identifier: Apache-2.0
//! The command line. Command names, flags and usage errors are those of the `artemis` command.

mod forms;

use crate::commands::{
    activation, address, browser, check, completion, consumer, create, data, kill, lock, man, mask,
    perf, perf_journal, schema,
};
use crate::commands::{
    backup, cluster, config, manage, properties, replay, restore, route, seek, site, upgrade, why,
};
use crate::commands::{producer, queue, run, shell, stop, transfer, user, version, witness};
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Args, CommandFactory, Parser, Subcommand};
use std::ffi::OsString;

/// Hind: a message broker that replaces Apache ActiveMQ Artemis in place.
#[derive(Debug, Parser)]
#[command(
    name = "hind",
    disable_version_flag = true,
    subcommand_required = false
)]
pub struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// Print the version, the format level and the commit.
    #[arg(short = 'V', long)]
    version: bool,
}

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Create a new broker instance.
    Create(Box<create::Arguments>),
    /// Make an Artemis instance run Hind, after a report of what will differ and what will be imported.
    Upgrade(Box<upgrade::Arguments>),
    /// Run the broker.
    Run(run::Arguments),
    /// Stop the broker.
    Stop(stop::Arguments),
    /// Kill a broker started with --allow-kill.
    Kill(kill::Arguments),
    /// Show the activation state of a broker in a replicated pair, or force it to activate without its peer.
    #[command(subcommand)]
    Activation(activation::Command),
    /// Run a witness: an arbiter that decides which broker of a replicated pair may be active.
    Witness(witness::Arguments),
    /// File-based user management.
    #[command(subcommand)]
    User(user::Command),
    /// Lock coordinators of a running broker: list, start, stop.
    #[command(subcommand)]
    Lock(lock::Command),
    /// The cluster of a running broker: nodes, forget.
    #[command(subcommand)]
    Cluster(cluster::Command),
    /// What a running broker has in force, compared with its files and its backup: diff, export, drop.
    #[command(subcommand)]
    Config(config::Command),
    /// Mirrored sites: status, switch.
    #[command(subcommand)]
    Site(site::Command),
    /// Queues of a running broker: create, update, delete, purge, pause, resume, stat.
    #[command(subcommand)]
    Queue(queue::Command),
    /// Addresses of a running broker: create, update, delete, show.
    #[command(subcommand)]
    Address(address::Command),
    /// Check a configuration, a running broker, a queue.
    #[command(subcommand)]
    Check(check::Command),
    /// Explain why messages do not reach a queue's consumers or why a client cannot connect, or list all that needs attention. Exit status 0 if nothing is found, 1 otherwise.
    Why(Box<why::Arguments>),
    /// Show what would happen to a message, without sending it. Exit status 0 if it would reach a queue, 1 otherwise.
    Route(Box<route::Arguments>),
    /// Call a management operation of a running broker.
    Manage(Box<manage::Arguments>),
    /// Send message(s) to a broker.
    Producer(Box<producer::Arguments>),
    /// Consume messages from a queue.
    Consumer(Box<consumer::Arguments>),
    /// Browse messages on a queue.
    Browser(Box<browser::Arguments>),
    /// Move or copy messages from one destination to another.
    Transfer(Box<transfer::Arguments>),
    /// Send messages of an address's history again.
    Replay(Box<replay::Arguments>),
    /// Set where a named stream consumer resumes.
    Seek(Box<seek::Arguments>),
    /// Write a consistent archive of a running broker's data.
    Backup(Box<backup::Arguments>),
    /// Verify an archive of `backup`, or restore it into a stopped broker.
    Restore(Box<restore::Arguments>),
    /// Read commands line by line, from a terminal or a script.
    Shell(shell::Arguments),
    /// Connect to a broker, which the shell's later commands then use by default.
    #[command(hide = true)]
    Connect(Box<shell::ConnectArguments>),
    /// Export the broker's configuration as a properties file.
    Properties(properties::Arguments),
    /// Mask a password and print it out.
    Mask(mask::Arguments),
    /// Print, export, import, compact or recover a broker's data.
    #[command(subcommand)]
    Data(data::Command),
    /// Generate load on a broker and measure throughput and latency.
    #[command(subcommand)]
    Perf(perf::Command),
    /// Measure how fast this disk syncs journal writes.
    PerfJournal(perf_journal::Arguments),
    /// Print version information.
    Version(Plain),
    /// Print the current directory and instance.
    Pwd(Plain),
    /// Print a shell completion script.
    #[command(alias = "auto-complete")]
    Completion(completion::Arguments),
    /// Print the manual page.
    #[command(hide = true)]
    Man(man::Arguments),
    /// Write the XML schemas of the configuration files.
    #[command(hide = true)]
    Schema(schema::Arguments),
}

/// A command without options of its own.
#[derive(Debug, Args)]
pub struct Plain {
    /// Print additional information.
    #[arg(long)]
    verbose: bool,
}

/// A parsed command line.
#[derive(Debug)]
pub enum Request {
    Run(Option<Box<Command>>),
    /// To be printed, with status 0.
    Help(String),
    /// A usage error, to be printed with status 1.
    UsageError(String),
}

/// Reads the words of a command line, the program's own name first.
pub fn parse(words: &[OsString]) -> Request {
    let words = &match forms::with_files(words) {
        Ok(words) => words,
        Err(text) => return Request::UsageError(text),
    };
    let mut parsed = Arguments::try_parse_from(with_dashes(words));
    if parsed
        .as_ref()
        .is_err_and(|it| it.kind() == ErrorKind::TooManyValues)
    {
        match forms::with_bare_switches(words, &definition()) {
            Ok(words) => parsed = Arguments::try_parse_from(with_dashes(&words)),
            Err(text) => return Request::UsageError(text),
        }
    }
    match parsed {
        Ok(arguments) if arguments.version => Request::Help(format!("{}\n", version::build())),
        Ok(arguments) => Request::Run(arguments.command.map(Box::new)),
        Err(error) => match error.kind() {
            ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
                Request::Help(error.render().to_string())
            }
            // `help GROUP` of a group that this version lacks prints what there is.
            ErrorKind::InvalidSubcommand if words.get(1).is_some_and(|word| word == "help") => {
                Request::Help(top_help())
            }
            _ => Request::UsageError(usage_error(&error, words)),
        },
    }
}

/// Artemis spells two options of `data exp` without dashes.
fn with_dashes(words: &[OsString]) -> impl Iterator<Item = OsString> {
    let is_export = matches!(words, [_, group, command, ..] if group == "data" && command == "exp");
    words.iter().map(move |word| {
        let text = word.to_str().unwrap_or_default();
        match text.split('=').next() {
            Some("log-interval" | "undefined-prefix") if is_export => format!("--{text}").into(),
            _ => word.clone(),
        }
    })
}

/// Everything that may be typed.
pub fn definition() -> clap::Command {
    Arguments::command()
}

pub fn top_help() -> String {
    definition().render_long_help().to_string()
}

/// The `artemis` command's text for a usage error, with a pointer to the help.
fn usage_error(error: &clap::Error, words: &[OsString]) -> String {
    let text = |kind| match error.get(kind) {
        Some(ContextValue::String(text)) => text.clone(),
        Some(ContextValue::Strings(texts)) => texts.join(", "),
        _ => String::new(),
    };
    let argument = text(ContextKind::InvalidArg);
    let option = argument.split([' ', '=']).next().unwrap_or_default();
    let first = match error.kind() {
        ErrorKind::UnknownArgument if argument.starts_with('-') => {
            format!("Unknown option: '{argument}'")
        }
        ErrorKind::UnknownArgument => unmatched(&argument, words),
        ErrorKind::InvalidSubcommand => unmatched(&text(ContextKind::InvalidSubcommand), words),
        ErrorKind::MissingRequiredArgument if argument.starts_with('<') => {
            format!("Missing required parameter: '{argument}'")
        }
        ErrorKind::MissingRequiredArgument => format!("Missing required option: '{argument}'"),
        ErrorKind::ArgumentConflict if text(ContextKind::PriorArg) == argument => {
            format!("option '{option}' should be specified only once")
        }
        ErrorKind::ValueValidation => {
            let value = text(ContextKind::InvalidValue);
            let reason = std::error::Error::source(error).map(|source| source.to_string());
            format!(
                "Invalid value for option '{option}': '{value}' {}",
                reason.unwrap_or_default()
            )
        }
        ErrorKind::InvalidValue if text(ContextKind::InvalidValue).is_empty() => {
            format!("Missing required parameter for option '{option}'")
        }
        ErrorKind::InvalidValue => format!(
            "Invalid value for option '{option}': expected one of [{}] but was '{}'",
            text(ContextKind::ValidValue),
            text(ContextKind::InvalidValue)
        ),
        _ => {
            let rendered = error.render().to_string();
            rendered.trim_start_matches("error: ").trim_end().to_owned()
        }
    };
    let near = [
        ContextKind::SuggestedArg,
        ContextKind::SuggestedSubcommand,
        ContextKind::SuggestedValue,
    ]
    .map(text)
    .into_iter()
    .find(|near| !near.is_empty());
    let near = near
        .map(|near| format!("\nDid you mean: {near}?"))
        .unwrap_or_default();
    format!("{first}{near}\n\nUsage: hind [COMMAND]\nuse 'help <command>' for more information")
}

fn unmatched(word: &str, words: &[OsString]) -> String {
    let index = words
        .iter()
        .skip(1)
        .position(|known| known == word)
        .unwrap_or_default();
    format!("Unmatched argument at index {index}: '{word}'")
}

/// A whole number, refused in the words of the `artemis` command.
pub fn int(text: &str) -> Result<i32, String> {
    text.parse().map_err(|_| "is not an int".to_owned())
}

/// A whole number, refused in the words of the `artemis` command.
pub fn long(text: &str) -> Result<i64, String> {
    text.parse().map_err(|_| "is not a long".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn usage_error_of(line: &str) -> String {
        let words: Vec<OsString> = line.split(' ').map(OsString::from).collect();
        match parse(&words) {
            Request::UsageError(text) => text.lines().next().unwrap_or_default().to_owned(),
            other => panic!("{line}: {other:?}"),
        }
    }

    #[test]
    fn the_definition_is_consistent() {
        Arguments::command().debug_assert();
    }

    #[test]
    fn usage_errors_have_the_texts_of_artemis() {
        let rows = [
            ("hind nosuch", "Unmatched argument at index 0: 'nosuch'"),
            (
                "hind version extra",
                "Unmatched argument at index 1: 'extra'",
            ),
            ("hind version --bogus", "Unknown option: '--bogus'"),
            ("hind create", "Missing required parameter: '<directory>'"),
            ("hind mask", "Missing required parameter: '<password>'"),
            (
                "hind create x --port-offset abc",
                "Invalid value for option '--port-offset': 'abc' is not an int",
            ),
            (
                "hind create x --user a --user b",
                "option '--user' should be specified only once",
            ),
            (
                "hind create x --user",
                "Missing required parameter for option '--user'",
            ),
            (
                "hind create x --message-load-balancing foo",
                "Invalid value for option '--message-load-balancing': expected one of [OFF, STRICT, ON_DEMAND, OFF_WITH_REDISTRIBUTION, LOCAL_ONLY] but was 'foo'",
            ),
        ];
        for (line, expected) in rows {
            assert_eq!(usage_error_of(line), expected, "{line}");
        }
    }

    #[test]
    fn help_of_an_unknown_group_prints_the_top_help() {
        let words = ["hind", "help", "nosuch"].map(OsString::from);
        assert!(matches!(parse(&words), Request::Help(text) if text.contains("create")));
    }
}
