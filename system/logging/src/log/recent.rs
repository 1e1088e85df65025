// SPDX-License-Identifier: Apache-2.0
//! The latest lines of the log, kept in memory for the console.
//!
//! Audit lines and those of plugins are not kept, because they hold the parameters of operations and the content of messages.

use std::collections::VecDeque;

use parking_lot::Mutex;
use tracing::Level;

use super::pattern::LogEvent;
use crate::line::Logger;

/// The lines that are kept of INFO, and as many of WARN and ERROR, which a flood of INFO lines must not displace.
const LINES_MAX: usize = 500;
/// A longer line is cut to this many bytes.
const LINE_BYTES_MAX: usize = 2_000;

static KEPT: Mutex<RecentLines> = Mutex::new(RecentLines::new());

/// A line that was logged.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecentLine {
    /// When, in ms since 1970.
    pub wall: u64,
    /// `ERROR`, `WARN` or `INFO`.
    pub level: &'static str,
    /// The message.
    pub text: String,
}

/// The latest lines of this process, the newest first.
pub fn lines() -> Vec<RecentLine> {
    KEPT.lock().newest_first()
}

pub(super) fn keep(event: &LogEvent<'_>) {
    let is_private =
        event.logger.starts_with("org.apache.activemq.audit") || event.logger == Logger::PLUGIN;
    if !is_private && event.level <= Level::INFO {
        let wall = event.now.timestamp().as_millisecond().unsigned_abs();
        KEPT.lock().push(wall, event.level, event.message);
    }
}

/// Each line with its number, which orders the two lists.
#[derive(Debug)]
struct RecentLines {
    notices: VecDeque<(u64, RecentLine)>,
    problems: VecDeque<(u64, RecentLine)>,
    count: u64,
}

impl RecentLines {
    const fn new() -> Self {
        Self {
            notices: VecDeque::new(),
            problems: VecDeque::new(),
            count: 0,
        }
    }

    fn push(&mut self, wall: u64, level: Level, message: &str) {
        let lines = match level {
            Level::INFO => &mut self.notices,
            _ => &mut self.problems,
        };
        let mut text = message[..message.floor_char_boundary(LINE_BYTES_MAX)].to_owned();
        if text.len() < message.len() {
            text.push('…');
        }
        self.count += 1;
        lines.truncate(LINES_MAX - 1);
        let level = level.as_str();
        lines.push_front((self.count, RecentLine { wall, level, text }));
    }

    fn newest_first(&self) -> Vec<RecentLine> {
        let mut all = Vec::from_iter(self.notices.iter().chain(&self.problems));
        all.sort_by_key(|(number, _)| std::cmp::Reverse(*number));
        all.into_iter().map(|(_, line)| line.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_long_lines_stays_bounded_and_displaces_no_warning() {
        let mut recent = RecentLines::new();
        recent.push(1, Level::WARN, "the warning");
        for wall in 2..=2_000 {
            recent.push(wall, Level::INFO, &"€".repeat(1_000));
        }
        let lines = recent.newest_first();
        assert_eq!(lines.len(), LINES_MAX + 1);
        assert_eq!((lines[0].wall, lines[0].text.chars().count()), (2_000, 667));
        assert_eq!(lines[LINES_MAX].text, "the warning");
    }

    #[test]
    fn audit_plugin_and_debug_lines_are_not_kept() {
        let now = "2026-11-22T03:04:05+00:00[UTC]".parse().expect("a moment");
        for (logger, level, message) in [
            (Logger::AUDIT_BASE, Level::INFO, "sample: audit"),
            (Logger::PLUGIN, Level::INFO, "sample: plugin"),
            (Logger::SERVER, Level::DEBUG, "sample: debug"),
            (Logger::SERVER, Level::ERROR, "sample: error"),
        ] {
            keep(&LogEvent {
                now: &now,
                level,
                logger,
                message,
            });
        }
        let texts = lines().into_iter().map(|it| it.text);
        let samples = Vec::from_iter(texts.filter(|it| it.starts_with("sample: ")));
        assert_eq!(samples, ["sample: error"]);
    }
}
