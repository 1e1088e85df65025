// SPDX-License-Identifier: Apache-2.0
//! Output for the operator, with control characters escaped, and questions to the operator.

use crate::failure::Failure;
use hind_acceptors::logging::escape;
use hind_acceptors::logging::log::console::{self, Stream};
use hind_acceptors::logging::log::{self, EXIT_WAIT};
use hind_acceptors::system::descriptors;
use std::fmt;
use std::io::{BufRead, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};

/// Prints a line on standard output, formatted as by `format!`. Unless the format itself has a line break, the output is
/// one line whatever the arguments hold.
macro_rules! print_line {
    ($format:literal $($arguments:tt)*) => {
        match $format.contains('\n') {
            true => $crate::terminal::lines(format_args!($format $($arguments)*)),
            false => $crate::terminal::line(format_args!($format $($arguments)*)),
        }
    };
}
pub(crate) use print_line;

/// Prints one line on standard output. A reader that closed early, as `head` does, is not a failure.
pub fn line(text: fmt::Arguments<'_>) {
    try_line(text);
}

/// Prints one line on standard output; false if that is closed.
pub fn try_line(text: fmt::Arguments<'_>) -> bool {
    let line = format!("{}\n", escape::line(&text.to_string()));
    Stream::Out.print(line).is_ok()
}

/// As [`line`], for a text of several lines.
pub fn lines(text: fmt::Arguments<'_>) {
    try_lines(text);
}

/// As [`try_line`], for a text of several lines.
pub fn try_lines(text: fmt::Arguments<'_>) -> bool {
    let lines = format!("{}\n", escape::lines(&text.to_string()));
    Stream::Out.print(lines).is_ok()
}

/// Prints an error or a warning, which may have several lines, on standard error.
pub fn warn(text: impl fmt::Display) {
    let _ = Stream::Error.print(format!("{}\n", escape::lines(&text.to_string())));
}

/// For a server: from now on, neither printing nor logging can block the process, or keep its ports open after its end.
pub fn detach() {
    console::detach(descriptors::isolate_thread);
}

/// Waits for the queued output when it is dropped, also after a panic.
pub struct FlushOnDrop;

impl Drop for FlushOnDrop {
    fn drop(&mut self) {
        log::flush(EXIT_WAIT);
    }
}

/// Prints the program's own text, such as its help, unescaped and without adding a line end.
pub fn print(text: &[u8]) {
    let mut out = std::io::stdout().lock();
    let _ = out.write_all(text).and_then(|()| out.flush());
}

static PROMPTS_DISABLED: AtomicBool = AtomicBool::new(false);

/// Disables prompts, because standard input is a script.
pub fn disable_prompts() {
    PROMPTS_DISABLED.store(true, Ordering::Relaxed);
}

/// Whether prompts are allowed.
pub fn may_prompt() -> bool {
    !PROMPTS_DISABLED.load(Ordering::Relaxed)
}

/// Asks for a text, again and again while the answer is empty.
pub fn ask(option: &str, question: &str) -> Result<String, Failure> {
    print_line!("");
    loop {
        print_line!("{option}:\n{question}");
        let answer = answer(option)?;
        if !answer.is_empty() {
            return Ok(answer);
        }
        print_line!("Invalid Entry!");
    }
}

/// Asks for a password; a terminal does not show it.
pub fn ask_password(option: &str, question: &str) -> Result<String, Failure> {
    print_line!("");
    loop {
        print_line!("{option}: is mandatory with this configuration:\n{question}");
        let answer = if std::io::stdin().is_terminal() {
            flush();
            rpassword::read_password().map_err(|error| unreadable(option, &error))?
        } else {
            answer(option)?
        };
        if !answer.is_empty() {
            return Ok(answer);
        }
        print_line!("Invalid Entry!");
    }
}

/// Asks until the answer is yes or no.
pub fn ask_yes_no(option: &str, question: &str) -> Result<bool, Failure> {
    let question = format!("{question}, valid values are Y, N, True, False");
    loop {
        match ask(option, &question)?.to_lowercase().as_str() {
            "y" | "yes" | "true" => return Ok(true),
            "n" | "no" | "false" => return Ok(false),
            _ => {}
        }
    }
}

fn answer(option: &str) -> Result<String, Failure> {
    flush();
    let mut answer = String::new();
    let read = std::io::stdin().lock().read_line(&mut answer);
    match read {
        Ok(0) => Err(no_answer(option)),
        Ok(_) => Ok(answer.trim().to_owned()),
        Err(error) => Err(unreadable(option, &error)),
    }
}

fn flush() {
    // A question that cannot be shown still waits for its answer.
    let _ = std::io::stdout().flush();
}

fn unreadable(option: &str, error: &std::io::Error) -> Failure {
    Failure::new(format!(
        "Cannot read the answer: {error}; give {option} on the command line, or --silent"
    ))
}

fn no_answer(option: &str) -> Failure {
    Failure::new(format!(
        "No line found: standard input ended before the prompt was answered; give {option} on the command line, or \
         --silent"
    ))
}
