// SPDX-License-Identifier: Apache-2.0
//! `shell`: commands line by line, from a terminal with history and completion, or from a script on standard input.

mod completer;
mod words;

use crate::arguments::{self, Request};
use crate::client::connect::{self, Remembered};
use crate::client::{Login, Mode};
use crate::failure::{Failure, Outcome};
use crate::{print_line, terminal};
use completer::Completer;
use rustyline::error::ReadlineError;
use rustyline::history::FileHistory;
use rustyline::{Config, Editor};
use std::ffi::OsString;
use std::io::{BufRead, IsTerminal};
use std::path::PathBuf;

#[derive(Debug, Clone, Default, clap::Args)]
pub struct Arguments {
    /// Connect to this broker first; commands use it unless they give --url.
    #[arg(long)]
    url: Option<String>,
    /// The user for that connection.
    #[arg(long, allow_hyphen_values = true)]
    user: Option<String>,
    /// The user's password.
    #[arg(long, allow_hyphen_values = true)]
    password: Option<String>,
    /// The history file. Default: .hind_history in the home directory.
    #[arg(long, value_name = "file")]
    history: Option<PathBuf>,
}

/// `connect`, which only a shell has.
#[derive(Debug, Clone, clap::Args)]
pub struct ConnectArguments {
    #[command(flatten)]
    connect: connect::Arguments,
}

/// What the shell does after a line.
enum Next {
    Continue(Outcome),
    End,
}

pub fn shell(arguments: &Arguments) -> Outcome {
    let interactive = std::io::stdin().is_terminal();
    connect::enter_shell();
    if !interactive {
        terminal::disable_prompts();
    }
    if arguments.url.is_some() || arguments.user.is_some() || arguments.password.is_some() {
        let mut words = vec!["connect".to_owned()];
        for (option, value) in [
            ("--url", &arguments.url),
            ("--user", &arguments.user),
            ("--password", &arguments.password),
        ] {
            words.extend(
                value
                    .iter()
                    .flat_map(|value| [option.to_owned(), value.clone()]),
            );
        }
        report(&perform(&words)?);
    }
    if interactive {
        run_interactive(arguments)
    } else {
        run_script()
    }
}

/// Every line is carried out; the exit status tells whether one of them failed.
fn run_script() -> Outcome {
    let mut failed = false;
    for line in std::io::stdin().lock().lines() {
        let line = line
            .map_err(|error| Failure::new(format!("Cannot read from standard input: {error}")))?;
        match run_line(&line) {
            Next::Continue(outcome) => failed |= !report(&outcome),
            Next::End => break,
        }
    }
    if failed {
        Err(Failure::silent())
    } else {
        Ok(())
    }
}

fn run_interactive(arguments: &Arguments) -> Outcome {
    let broken = |error: ReadlineError| Failure::new(format!("Cannot use the terminal: {error}"));
    let mut editor: Editor<Completer, FileHistory> =
        Editor::with_config(Config::builder().auto_add_history(false).build()).map_err(broken)?;
    editor.set_helper(Some(Completer::new(arguments::definition())));
    let home = std::env::var_os("HOME").map(|home| PathBuf::from(home).join(".hind_history"));
    let history = arguments.history.clone().or(home);
    if let Some(history) = &history {
        // There is none the first time.
        let _ = editor.load_history(history);
    }
    print_line!("For a list of commands, type help or press <TAB>:");
    print_line!("Type exit or press <CTRL-D> to leave the session:");
    loop {
        let prompt = connect::remembered().map_or("hind > ".to_owned(), |at| prompt(&at));
        let line = match editor.readline(&prompt) {
            Ok(line) => line,
            Err(ReadlineError::Interrupted) => continue,
            // From a broker one goes back first, as in Artemis's shell.
            Err(ReadlineError::Eof) if connect::remembered().is_some() => {
                connect::remember(None);
                continue;
            }
            Err(ReadlineError::Eof) => break,
            Err(error) => return Err(broken(error)),
        };
        if !line.trim().is_empty() && !holds_secret(&line) {
            let _ = editor.add_history_entry(&line);
        }
        match run_line(&line) {
            Next::Continue(outcome) => report(&outcome),
            Next::End => break,
        };
    }
    if let Some(history) = &history {
        // Without a place for it there is no history next time.
        let _ = editor.save_history(history);
    }
    Ok(())
}

/// Such lines are not written down.
fn holds_secret(line: &str) -> bool {
    line.contains("password") || line.split_whitespace().any(|word| word == "mask")
}

fn prompt(at: &Remembered) -> String {
    match &at.login.user {
        Some(user) => format!("{user}@{} > ", at.url),
        None => format!("{} > ", at.url),
    }
}

fn run_line(line: &str) -> Next {
    let words = match words::split(line) {
        Ok(words) => words,
        Err(failure) => return Next::Continue(Err(failure)),
    };
    match words.first().map(String::as_str) {
        None => Next::Continue(Ok(())),
        Some(word) if word.starts_with('#') => Next::Continue(Ok(())),
        Some("exit" | "quit") => Next::End,
        Some("disconnect") => {
            connect::remember(None);
            Next::Continue(Ok(()))
        }
        Some("shell" | "run") => Next::Continue(Err(Failure::new(format!(
            "'{}' is not available in the shell",
            words[0]
        )))),
        Some(_) => Next::Continue(perform(&words).unwrap_or_else(Err)),
    }
}

/// One command; its outcome, or why there is none.
fn perform(words: &[String]) -> Result<Outcome, Failure> {
    let mut line = vec![OsString::from("hind")];
    // `artemis queue stat` may be pasted from a script.
    let own_name = words
        .first()
        .is_some_and(|word| word == "artemis" || word == "hind");
    line.extend(words.iter().skip(usize::from(own_name)).map(OsString::from));
    match arguments::parse(&line) {
        Request::Run(Some(command)) => Ok(crate::perform(*command)),
        Request::Run(None) => Ok(Ok(())),
        Request::Help(text) => {
            terminal::print(text.as_bytes());
            Ok(Ok(()))
        }
        Request::UsageError(text) => Err(Failure::new(text)),
    }
}

/// Prints a failure, and returns whether the command succeeded.
fn report(outcome: &Outcome) -> bool {
    if let Err(failure) = outcome
        && !failure.is_silent()
    {
        terminal::warn(failure);
    }
    outcome.is_ok()
}

/// Connects once, to see whether it works, and remembers how.
pub fn connect(arguments: &ConnectArguments) -> Outcome {
    connect::remember(None);
    let mut broker = arguments.connect.broker(false)?;
    broker.open(Mode::AutoCommit)?.close()?;
    let login: Login = broker.login.clone();
    connect::remember(Some(Remembered {
        url: broker.text,
        login,
    }));
    print_line!("Connection Successful!");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_with_secrets_are_not_kept() {
        for (line, secret) in [
            ("queue stat --user a --password b", true),
            ("user add --user-command-password b", true),
            ("mask b", true),
            ("queue stat", false),
        ] {
            assert_eq!(holds_secret(line), secret, "{line}");
        }
    }
}
