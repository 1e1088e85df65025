// SPDX-License-Identifier: Apache-2.0
//! Tab completion of commands and options, from the definition of the command line.

use clap::Command;
use rustyline::completion::{Completer as Complete, Pair};
use rustyline::highlight::Highlighter;
use rustyline::hint::Hinter;
use rustyline::validate::Validator;
use rustyline::{Context, Helper};

/// The shell's tab completion.
#[derive(Debug)]
pub struct Completer(Command);

impl Completer {
    pub fn new(mut definition: Command) -> Self {
        definition.build();
        Self(definition)
    }

    /// What the last word of a line may become.
    fn candidates(&self, line: &str) -> Vec<String> {
        let (before, last) = line.rsplit_once(char::is_whitespace).unwrap_or(("", line));
        let mut command = &self.0;
        for word in before.split_whitespace() {
            match command.find_subcommand(word) {
                Some(found) => command = found,
                None => break,
            }
        }
        let names = command
            .get_subcommands()
            .filter(|found| !found.is_hide_set());
        let names = names.map(|found| found.get_name().to_owned());
        let options = command.get_arguments().filter(|found| !found.is_hide_set());
        let options = options.filter_map(|found| Some(format!("--{}", found.get_long()?)));
        let options = options.filter(|_| last.starts_with('-') || !command.has_subcommands());
        names
            .chain(options)
            .filter(|candidate| candidate.starts_with(last))
            .collect()
    }
}

impl Complete for Completer {
    type Candidate = Pair;

    fn complete(
        &self,
        line: &str,
        position: usize,
        _: &Context<'_>,
    ) -> rustyline::Result<(usize, Vec<Pair>)> {
        let line = &line[..position];
        let start = line.rfind(char::is_whitespace).map_or(0, |at| at + 1);
        let candidates = self.candidates(line).into_iter().map(|candidate| Pair {
            replacement: format!("{candidate} "),
            display: candidate,
        });
        Ok((start, candidates.collect()))
    }
}

impl Hinter for Completer {
    type Hint = String;
}
impl Highlighter for Completer {}
impl Validator for Completer {}
impl Helper for Completer {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_then_options_are_offered() {
        let completer = Completer::new(crate::arguments::definition());
        assert_eq!(completer.candidates("pro"), ["producer", "properties"]);
        assert_eq!(completer.candidates("queue pu"), ["purge"]);
        assert_eq!(completer.candidates("queue stat --queueN"), ["--queueName"]);
    }
}
