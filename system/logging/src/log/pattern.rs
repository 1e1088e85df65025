// SPDX-License-Identifier: Apache-2.0
//! The subset of Log4j's PatternLayout that Hind supports.

use std::fmt::Write as _;

use jiff::Zoned;
use tracing::Level;

#[doc(hidden)]
pub use crate::compat::pattern::*;

/// A layout, such as `%d %-5level [%logger] %msg%n`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pattern(Vec<Part>);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Part {
    Text(String),
    /// A conversion, padded with spaces to `width` characters; left-aligned if `left`.
    Word {
        word: Word,
        width: usize,
        left: bool,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Word {
    Date,
    Level,
    Logger,
    Message,
    Thread,
    Newline,
}

impl Word {
    fn of(name: &str) -> Option<Self> {
        Some(match name {
            "d" | "date" => Self::Date,
            "p" | "level" => Self::Level,
            "c" | "logger" => Self::Logger,
            "m" | "msg" | "message" => Self::Message,
            "t" | "tn" | "thread" | "threadName" => Self::Thread,
            "n" => Self::Newline,
            _ => return None,
        })
    }
}

/// The fields of one log line.
#[derive(Clone, Copy, Debug)]
pub struct LogEvent<'a> {
    /// The time of the event.
    pub now: &'a Zoned,
    /// Its severity.
    pub level: Level,
    /// The name of its logger.
    pub logger: &'a str,
    /// Its text.
    pub message: &'a str,
}

impl Pattern {
    /// The one that `create` writes for the broker's log.
    pub const DEFAULT: &str = "%d %-5level [%logger] %msg%n";

    /// Parses a layout. An unsupported conversion, such as `%L`, writes nothing; options in braces have no effect.
    pub fn read(text: &str) -> Self {
        let mut parts = Vec::new();
        let mut rest = text;
        while let Some((before, after)) = rest.split_once('%') {
            push(&mut parts, before);
            if let Some(after) = after.strip_prefix('%') {
                push(&mut parts, "%");
                rest = after;
                continue;
            }
            let left = after.starts_with('-');
            let after = after.trim_start_matches('-');
            let name = after.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.');
            let sizes = &after[..after.len() - name.len()];
            let width = sizes.split('.').next().and_then(|width| width.parse().ok());
            let end = name.find(|c: char| !c.is_ascii_alphabetic());
            // Words may touch: `%msg%n` has an end, `%mx` is `%m` and a letter.
            let mut length = end.unwrap_or(name.len());
            while length > 1 && Word::of(&name[..length]).is_none() {
                length -= 1;
            }
            if let Some(word) = Word::of(&name[..length]) {
                let width = width.unwrap_or(0);
                parts.push(Part::Word { word, width, left });
            } else {
                length = end.unwrap_or(name.len());
            }
            rest = after_options(&name[length..]);
        }
        push(&mut parts, rest);
        Self(parts)
    }

    /// Formats an event. Control characters are escaped, so that a client's text cannot forge a line.
    pub fn write(&self, event: &LogEvent<'_>) -> String {
        let mut line = String::new();
        for part in &self.0 {
            match part {
                Part::Text(text) => line.push_str(text),
                Part::Word { word, width, left } => {
                    let from = line.len();
                    event.write(*word, &mut line);
                    let written = line[from..].chars().count();
                    let missing = width.saturating_sub(written);
                    let place = if *left { line.len() } else { from };
                    line.insert_str(place, &" ".repeat(missing));
                }
            }
        }
        line
    }
}

impl LogEvent<'_> {
    fn write(&self, word: Word, line: &mut String) {
        match word {
            Word::Date => {
                let (at, milliseconds) = (self.now, self.now.millisecond());
                let date = at.strftime("%Y-%m-%d %H:%M:%S");
                let written = write!(line, "{date},{milliseconds:03}");
                debug_assert!(written.is_ok(), "a String takes everything");
            }
            Word::Level => line.push_str(self.level.as_str()),
            Word::Logger => line.push_str(self.logger),
            Word::Message => line.push_str(&crate::escape::line(self.message)),
            Word::Thread => line.push_str(std::thread::current().name().unwrap_or("main")),
            Word::Newline => line.push('\n'),
        }
    }
}

fn push(parts: &mut Vec<Part>, text: &str) {
    match parts.last_mut() {
        _ if text.is_empty() => {}
        Some(Part::Text(before)) => before.push_str(text),
        _ => parts.push(Part::Text(text.to_owned())),
    }
}

/// What follows the options of a word: `{yyyy-MM-dd}`.
fn after_options(text: &str) -> &str {
    let mut rest = text;
    while let Some((_, after)) = rest.strip_prefix('{').and_then(|rest| rest.split_once('}')) {
        rest = after;
    }
    rest
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(pattern: &str, message: &str) -> String {
        let now = "2026-11-22T03:04:05.006+01:00[Europe/Vienna]";
        let now: Zoned = now.parse().expect("a moment");
        Pattern::read(pattern).write(&LogEvent {
            now: &now,
            level: Level::INFO,
            logger: "a.b",
            message,
        })
    }

    #[test]
    fn conversions_are_formatted_as_in_log4j() {
        let rows = [
            (Pattern::DEFAULT, "2026-11-22 03:04:05,006 INFO  [a.b] x\n"),
            ("%d [AUDIT] %msg%n", "2026-11-22 03:04:05,006 [AUDIT] x\n"),
            ("%6p|%-6p|%c{1}|%m%n", "  INFO|INFO  |a.b|x\n"),
            ("%d{HH:mm:ss} 100%% %m", "2026-11-22 03:04:05,006 100% x"),
            ("[%L]%mx", "[]xx"),
        ];
        for (pattern, expected) in rows {
            assert_eq!(written(pattern, "x"), expected, "{pattern}");
        }
    }

    #[test]
    fn a_message_cannot_forge_a_line() {
        assert_eq!(
            written("%m%n", "user \"x\n2026 INFO\u{7}\""),
            "user \"x\\n2026 INFO\\u0007\"\n"
        );
    }
}
