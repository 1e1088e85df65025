// SPDX-License-Identifier: Apache-2.0
//! Options and steps that the management commands share.

use serde_json::json;

use crate::client::connect;
use crate::client::{Error, Management, Mode, Session};
use crate::failure::{Failure, Outcome};
use crate::{json, terminal};

/// The options of a command that calls a management operation.
#[derive(Debug, Clone, clap::Args)]
#[group(skip)]
pub struct Arguments {
    #[command(flatten)]
    pub connect: connect::Arguments,
    /// Print the result as one JSON object, and nothing else.
    #[arg(long)]
    pub json: bool,
}

impl Arguments {
    /// Connects, runs `ask`, and prints the line that `describe` builds from the result. `attempt` names the operation
    /// in errors, such as "delete queue orders".
    pub fn perform<T>(
        &self,
        attempt: &str,
        ask: impl FnOnce(&mut Management<'_>) -> Result<T, Error>,
        describe: impl FnOnce(T) -> String,
    ) -> Outcome {
        self.perform_printing(terminal::line, attempt, ask, describe)
    }

    /// The same with `print` for the text, which may have several lines.
    pub fn perform_printing<T>(
        &self,
        print: fn(std::fmt::Arguments<'_>),
        attempt: &str,
        ask: impl FnOnce(&mut Management<'_>) -> Result<T, Error>,
        describe: impl FnOnce(T) -> String,
    ) -> Outcome {
        let mut session = self.open()?;
        let result = ask(&mut Management::open(&mut session)?);
        let result = result
            .map_err(|error| Failure::new(format!("Failed to {attempt}. Reason: {error}")))?;
        session.close()?;
        let line = describe(result);
        if self.json {
            json::print(&json!({"result": line}));
        } else {
            print(format_args!("{line}"));
        }
        Ok(())
    }

    /// A session with the broker that the options name.
    pub fn open(&self) -> Result<Session, Failure> {
        self.connect.broker(self.json)?.open(Mode::AutoCommit)
    }

    /// The value of an option, or the user's answer.
    pub fn required(
        &self,
        given: Option<&String>,
        option: &str,
        question: &str,
    ) -> Result<String, Failure> {
        match given {
            Some(value) => Ok(value.clone()),
            None if self.asks() => terminal::ask(option, question),
            None => Err(Failure::new(format!("Missing required option: '{option}'"))),
        }
    }

    /// What two opposite flags say, or the user's answer, or what is usual.
    pub fn decided(
        &self,
        flags: (bool, bool),
        option: &str,
        question: &str,
        usual: bool,
    ) -> Result<bool, Failure> {
        match flags {
            (_, true) => Ok(false),
            (true, _) => Ok(true),
            _ if self.asks() => terminal::ask_yes_no(option, question),
            _ => Ok(usual),
        }
    }

    fn asks(&self) -> bool {
        !self.connect.silent && terminal::may_prompt()
    }
}
