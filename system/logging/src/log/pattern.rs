// SPDX-License-Identifier: Apache-2.0
//! Formats log events by a pattern of Log4j's PatternLayout, or as JSON.

use hind_config::logging::log4j2::date_format::{DateFormat, DatePart};
use hind_config::logging::log4j2::layout::{Conversion, Encoding, Layout, Width};
use jiff::Zoned;
use jiff::tz::TimeZone;
use tracing::Level;

#[doc(hidden)]
pub use crate::compat::pattern::*;
use crate::{catalogue, escape};

/// A layout, such as `%d %-5level [%logger] %msg%n`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pattern(Layout);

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

    /// Parses a layout. An unsupported conversion, such as `%L`, writes only the pattern inside it.
    pub fn read(text: &str) -> Self {
        Self(Layout::parse(text, &mut Vec::new()))
    }

    /// Formats an event. Control characters are escaped, so that a client's text cannot forge a line.
    pub fn write(&self, event: &LogEvent<'_>) -> String {
        event.layout(&self.0, false)
    }
}

impl LogEvent<'_> {
    /// `is_in_json`: the caller escapes the control characters of the message.
    fn layout(&self, layout: &Layout, is_in_json: bool) -> String {
        layout
            .0
            .iter()
            .map(|(it, width)| fitted(self.conversion(it, is_in_json), *width))
            .collect()
    }

    fn conversion(&self, conversion: &Conversion, is_in_json: bool) -> String {
        let inner = |layout| self.layout(layout, is_in_json);
        match conversion {
            Conversion::Text(text) => text.clone(),
            Conversion::Date(format) => date(self.now, format),
            Conversion::Level(options) => level(self.level, options),
            Conversion::Logger(precision) => abbreviated(self.logger, precision),
            Conversion::Message if is_in_json => self.message.to_owned(),
            Conversion::Message => escape::line(self.message).into_owned(),
            Conversion::Thread => std::thread::current().name().unwrap_or("main").to_owned(),
            Conversion::Process => std::process::id().to_string(),
            Conversion::Json => self.json(),
            Conversion::Encoded(layout, Encoding::Json) => json_text(&self.layout(layout, true)),
            Conversion::Encoded(layout, encoding) => encoded(&inner(layout), *encoding),
            Conversion::Replaced(layout, replacement) => replacement
                .apply(&inner(layout))
                .unwrap_or_else(|| "(left out, because %replace took too long)".to_owned()),
            Conversion::Shortened(layout, most) => {
                let text = inner(layout);
                match text.char_indices().nth(*most) {
                    Some((end, _)) => [&text[..end], if *most > 20 { "..." } else { "" }].concat(),
                    None => text,
                }
            }
            Conversion::NotEmpty(layout) => {
                let parts = Vec::from_iter(
                    layout
                        .0
                        .iter()
                        .map(|(it, width)| (self.conversion(it, is_in_json), *width)),
                );
                match parts.iter().any(|it| it.0.is_empty()) {
                    true => String::new(),
                    false => parts
                        .into_iter()
                        .map(|(text, width)| fitted(text, width))
                        .collect(),
                }
            }
            Conversion::Equals {
                layout,
                text,
                ignores_case,
                then,
            } => match inner(layout) {
                found if found == *text || *ignores_case && found.eq_ignore_ascii_case(text) => {
                    inner(then)
                }
                found => found,
            },
            Conversion::Nested(layout) => inner(layout),
        }
    }

    /// The event as one JSON object, without a line end.
    pub(super) fn json(&self) -> String {
        let Self {
            now,
            level,
            logger,
            message,
        } = self;
        let id = message
            .split_once(':')
            .map(|it| it.0)
            .filter(|it| catalogue::is_id(it));
        format!(
            "{{\"timestamp\":\"{}.{:03}{}\",\"level\":\"{level}\",\"logger\":\"{logger}\"{},\"message\":\"{}\"}}",
            now.strftime("%Y-%m-%dT%H:%M:%S"),
            now.millisecond(),
            now.strftime("%:z"),
            id.map_or(String::new(), |id| format!(",\"id\":\"{id}\"")),
            json_text(message)
        )
    }
}

fn fitted(text: String, width: Width) -> String {
    if width == Width::default() {
        return text;
    }
    let length = text.chars().count();
    let kept = width.most.map_or(length, |it| it.min(length));
    let text = text
        .chars()
        .skip(if width.cuts_end { 0 } else { length - kept })
        .take(kept);
    let padding = std::iter::repeat_n(
        if width.pads_with_zeros { '0' } else { ' ' },
        width.least.saturating_sub(kept),
    );
    match width.pads_right {
        true => text.chain(padding).collect(),
        false => padding.chain(text).collect(),
    }
}

fn date(now: &Zoned, format: &DateFormat) -> String {
    let now = match &*format.zone {
        "" => now.clone(),
        name => now.with_time_zone(time_zone(name)),
    };
    let part = |part: &DatePart| match *part {
        DatePart::Text(character) => character.to_string(),
        DatePart::Field(directive) => now.strftime(directive).to_string(),
        DatePart::Fraction(digits) => {
            format!("{:09}", now.subsec_nanosecond())[..digits].to_owned()
        }
        DatePart::Offset(_, true) if now.offset().is_zero() => "Z".to_owned(),
        DatePart::Offset(1, _) => now.strftime("%z").to_string()[..3].to_owned(),
        DatePart::Offset(form, _) => now
            .strftime(if form == 2 { "%z" } else { "%:z" })
            .to_string(),
        DatePart::UnixMilliseconds => now.timestamp().as_millisecond().to_string(),
    };
    format.parts.iter().map(part).collect()
}

/// A zone by its name, or `GMT+2` and `GMT-03:30`. As in Java, an unknown one is UTC.
fn time_zone(name: &str) -> TimeZone {
    let fixed = name.strip_prefix("GMT").and_then(|offset| {
        let (hours, minutes) = offset.split_once(':').unwrap_or((offset, "0"));
        let minutes =
            i32::from(minutes.parse::<u8>().ok()?) * if hours.starts_with('-') { -1 } else { 1 };
        jiff::tz::Offset::from_seconds((i32::from(hours.parse::<i8>().ok()?) * 60 + minutes) * 60)
            .ok()
    });
    fixed.map_or_else(
        || TimeZone::get(name).unwrap_or(TimeZone::UTC),
        TimeZone::fixed,
    )
}

fn level(level: Level, options: &[(String, String)]) -> String {
    let option = |name: &str| {
        options
            .iter()
            .find(|it| it.0.eq_ignore_ascii_case(name))
            .map(|it| &*it.1)
    };
    let length = option("length")
        .and_then(|it| it.parse().ok())
        .unwrap_or(usize::MAX);
    let name: String = level.as_str().chars().take(length).collect();
    match option(level.as_str()) {
        Some(label) => label.to_owned(),
        None if option("lowerCase") == Some("true") => name.to_lowercase(),
        None => name,
    }
}

/// A logger's name by a precision: its last `N` words, all but its first `-N`, or `N.` characters of each word but the last.
fn abbreviated(name: &str, precision: &str) -> String {
    let words = Vec::from_iter(name.split('.'));
    let last = words.len() - 1;
    match precision.parse::<isize>() {
        _ if precision.is_empty() => name.to_owned(),
        Ok(count @ ..0) => words[count.unsigned_abs().min(last)..].join("."),
        Ok(count) => words[words.len().saturating_sub(count.unsigned_abs().max(1))..].join("."),
        Err(_) => {
            let rules = Vec::from_iter(precision.trim_end_matches('.').split('.'));
            let short = words[..last].iter().enumerate().map(|(index, word)| {
                let rule = rules[index.min(rules.len() - 1)];
                let mark = rule.trim_start_matches(|it: char| it.is_ascii_digit());
                match word
                    .char_indices()
                    .nth(rule[..rule.len() - mark.len()].parse().unwrap_or(0))
                {
                    Some((end, _)) if rule != "*" => format!("{}{mark}.", &word[..end]),
                    _ => format!("{word}."),
                }
            });
            short.collect::<String>() + words[last]
        }
    }
}

fn json_text(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '"' | '\\' => escaped.extend(['\\', character]),
            _ if escape::is_control(character) => {
                escaped.push_str(&format!("\\u{:04x}", u32::from(character)))
            }
            _ => escaped.push(character),
        }
    }
    escaped
}

fn encoded(text: &str, encoding: Encoding) -> String {
    const MARKUP: [(char, &str); 5] = [
        ('&', "&amp;"),
        ('<', "&lt;"),
        ('>', "&gt;"),
        ('"', "&quot;"),
        ('\'', "&apos;"),
    ];
    const LINE_ENDS: [(char, &str); 2] = [('\r', "\\r"), ('\n', "\\n")];
    let escapes = match encoding {
        Encoding::Xml => MARKUP.to_vec(),
        Encoding::Html => [&MARKUP[..], &LINE_ENDS, &[('/', "&#x2F;")]].concat(),
        Encoding::LineEnds | Encoding::Json => LINE_ENDS.to_vec(),
    };
    escapes
        .iter()
        .fold(text.to_owned(), |text, (from, to)| text.replace(*from, to))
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
            logger: "org.apache.b",
            message,
        })
    }

    #[test]
    fn conversions_are_formatted_as_in_log4j() {
        let rows = [
            (
                Pattern::DEFAULT,
                "2026-11-22 03:04:05,006 INFO  [org.apache.b] x\n",
            ),
            (
                "%6p|%-6p|%.2p|%.-2p|%p{lowerCase=true}|%p{INFO=I, WARN=W}",
                "  INFO|INFO  |FO|IN|info|I",
            ),
            (
                "%c{1}|%c{2}|%c{-1}|%c{1.}|%c{2.3~}",
                "b|apache.b|apache.b|o.a.b|or.apa~.b",
            ),
            ("%d{HH:mm:ss} 100%% %m", "03:04:05 100% x"),
            (
                "%d{ISO8601}|%d{DATE}|%d{UNIX_MILLIS}",
                "2026-11-22T03:04:05,006|22 Nov 2026 03:04:05,006|1795313045006",
            ),
            (
                "%d{yyyy-MM-dd'T'HH:mm:ss.SSSXXX}{UTC}|%d{H Z}{GMT-03:30}",
                "2026-11-22T02:04:05.006Z|22 -0330",
            ),
            ("[%L]%mx%throwable%X{user}", "[]xx"),
            ("%highlight{%p %m}{INFO=green} %own{%m}", "INFO x x"),
            (
                "%notEmpty{[%marker]}%notEmpty{[%m]}%equals{%m}{x}{%p}",
                "[x]INFO",
            ),
        ];
        for (pattern, expected) in rows {
            assert_eq!(written(pattern, "x"), expected, "{pattern}");
        }
    }

    #[test]
    fn a_conversion_around_the_message_changes_its_text() {
        let rows = [
            (
                r#"{"text":"%enc{%m}{JSON}"}"#,
                r#"{"text":"<a\"\u000a1234"}"#,
            ),
            ("%enc{%m}", r"&lt;a&quot;\n1234"),
            (r"%replace{%m}{(\d)\d{3}}{$1x}", r#"<a"\n1x"#),
            ("%maxLen{%m}{2}", "<a"),
        ];
        for (pattern, expected) in rows {
            assert_eq!(written(pattern, "<a\"\n1234"), expected, "{pattern}");
        }
    }

    #[test]
    fn deep_nesting_and_a_huge_width_are_limited_and_keep_the_message() {
        assert_eq!(
            written(
                &format!("{}%m{}", "%enc{".repeat(500), "}".repeat(500)),
                "x"
            ),
            "x"
        );
        assert_eq!(written("%999999999m", "x").len(), 10_000);
    }

    #[test]
    fn a_message_cannot_forge_a_line() {
        assert_eq!(
            written("%m%n", "user \"x\n2026 INFO\u{7}\""),
            "user \"x\\n2026 INFO\\u0007\"\n"
        );
    }
}
