// SPDX-License-Identifier: Apache-2.0
//! When a log file is archived, and how archives are numbered: Log4j's triggering policies and `DefaultRolloverStrategy`.
//!
//! A setting that Hind cannot follow becomes a note, and a default applies.

use std::ops::RangeInclusive;

use super::file_pattern::{FilePattern, Unit};
use super::{Reader, Setting};
use crate::file_error::FileError;

/// The highest `strategy.min` and `strategy.max`: each rollover looks for every index.
const INDEX_MAX: u32 = 10_000;
/// Extensions by which Log4j selects a compression that Hind does not have.
const OTHER_COMPRESSIONS: [&str; 6] = [".zip", ".bz2", ".deflate", ".pack200", ".xz", ".zst"];

/// How one log file is archived. Any of its triggers starts a rollover.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rollover {
    pub pattern: FilePattern,
    pub triggers: Vec<Trigger>,
    /// The values of `%i`.
    pub indexes: RangeInclusive<u32>,
    pub numbering: Numbering,
}

/// A triggering policy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Trigger {
    /// The file has grown beyond so many bytes.
    Size(u64),
    /// The file has at least so many bytes when the process starts.
    Startup(u64),
    /// `count` units have begun since the file's first line. With `modulate`, periods are aligned to multiples of `count`.
    Interval {
        unit: Unit,
        count: u16,
        modulate: bool,
    },
    /// Every day at these times. Each list is ascending and not empty.
    Daily {
        hours: Vec<i8>,
        minutes: Vec<i8>,
        seconds: Vec<i8>,
    },
}

/// `fileIndex`: which index the newest archive gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Numbering {
    /// The highest. When all are taken, the lowest is deleted.
    Max,
    /// The lowest. When all are taken, the highest is deleted.
    Min,
    /// The first free one, without a limit.
    NoMax,
}

impl Trigger {
    const MIDNIGHT: Self = Self::Interval {
        unit: Unit::Day,
        count: 1,
        modulate: false,
    };
}

impl Rollover {
    /// At midnight, to `<path>.<date>`.
    pub fn daily(path: &str) -> Self {
        Self {
            pattern: FilePattern::dated(path),
            triggers: vec![Trigger::MIDNIGHT],
            indexes: 1..=7,
            numbering: Numbering::Max,
        }
    }
}

/// The settings of one appender that have not been read yet.
pub(super) struct Unread<'s, 'a> {
    pub id: &'s str,
    pub settings: Vec<&'s Setting<'a>>,
    pub notes: Vec<FileError>,
}

impl<'s, 'a> Unread<'s, 'a> {
    /// Reads the rollover of the rolling appender that writes to `path`.
    pub fn rollover(&mut self, path: &str) -> Rollover {
        let mut rollover = Rollover::daily(path);
        if let Some(pattern) = self.file_pattern(path) {
            rollover.pattern = pattern;
        }
        let mut triggers = Vec::new();
        for setting in self.settings.clone() {
            let Some(prefix) = setting.path.strip_suffix(".type") else {
                continue;
            };
            match setting.value.trim().to_lowercase().as_str() {
                "policies" => {}
                "sizebasedtriggeringpolicy" => {
                    let size = self.value(prefix, "size", "a size such as 10MB", bytes);
                    triggers.push(Trigger::Size(size.unwrap_or(10 << 20)));
                }
                "onstartuptriggeringpolicy" => {
                    let size = self.value(prefix, "minSize", "a number of bytes", bytes);
                    triggers.push(Trigger::Startup(size.unwrap_or(1)));
                }
                "timebasedtriggeringpolicy" => match rollover.pattern.unit() {
                    Some(unit) => triggers.push(self.interval(prefix, unit)),
                    None => continue,
                },
                "crontriggeringpolicy" => triggers.push(self.cron(prefix)),
                "defaultrolloverstrategy" => self.strategy(prefix, &mut rollover),
                _ => continue,
            }
            self.take(setting.path);
        }
        if !triggers.is_empty() {
            rollover.triggers = triggers;
        }
        rollover
    }

    fn file_pattern(&mut self, path: &str) -> Option<FilePattern> {
        let setting = self.take("filePattern")?;
        let mut text = setting.value.trim();
        if let Some(plain) = OTHER_COMPRESSIONS
            .iter()
            .find_map(|it| text.strip_suffix(it))
        {
            self.note(
                setting,
                "only .gz is supported, so archives are not compressed",
            );
            text = plain;
        }
        let parsed = match text {
            _ if text.is_empty() || text == path => {
                Err("the name of the log file itself".to_owned())
            }
            _ => FilePattern::parse(text),
        };
        let unsupported =
            |what| format!("{what} is not supported, so archives are named {path}.<date>");
        parsed
            .map_err(|what| self.note(setting, &unsupported(what)))
            .ok()
    }

    fn interval(&mut self, prefix: &str, unit: Unit) -> Trigger {
        let positive = |text: &str| text.parse().ok().filter(|count| *count > 0);
        let count = self.value(prefix, "interval", "a number from 1 to 65535", positive);
        let modulate = self.value(prefix, "modulate", "true or false", truth);
        Trigger::Interval {
            unit,
            count: count.unwrap_or(1),
            modulate: modulate.unwrap_or(false),
        }
    }

    fn cron(&mut self, prefix: &str) -> Trigger {
        // Hind always catches up on a rollover that was due while it was stopped.
        let always = |text: &str| truth(text).filter(|it| *it);
        self.value(prefix, "evaluateOnStartup", "true", always);
        let expected = "a schedule that repeats every day, such as 0 0 0 * * ?";
        let schedule = self.value(prefix, "schedule", expected, schedule);
        schedule.unwrap_or(Trigger::MIDNIGHT)
    }

    fn strategy(&mut self, prefix: &str, rollover: &mut Rollover) {
        let numbering = |text: &str| match text.to_lowercase().as_str() {
            "max" => Some(Numbering::Max),
            "min" => Some(Numbering::Min),
            "nomax" => Some(Numbering::NoMax),
            _ => None,
        };
        let numbering = self.value(prefix, "fileIndex", "max, min or nomax", numbering);
        let index = |text: &str| text.parse().ok().filter(|it| (1..=INDEX_MAX).contains(it));
        let expected = format!("a number from 1 to {INDEX_MAX}");
        let notes = self.notes.len();
        let min = self.value(prefix, "min", &expected, index).unwrap_or(1);
        let max = self.value(prefix, "max", &expected, index).unwrap_or(7);
        rollover.indexes = min..=max.max(min);
        rollover.numbering = match self.notes.len() == notes {
            true => numbering.unwrap_or(Numbering::Max),
            // Deleting by the default limit could remove archives that were meant to stay.
            false => Numbering::NoMax,
        };
    }

    /// An attribute of a policy or strategy; `None` if it is missing or has been noted as unusable.
    fn value<T>(
        &mut self,
        prefix: &str,
        name: &str,
        expected: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Option<T> {
        let setting = self.take(&format!("{prefix}.{name}"))?;
        let value = setting.value.trim();
        let parsed = parse(value);
        if parsed.is_none() {
            self.note(
                setting,
                &format!("'{value}' has no effect; expected {expected}"),
            );
        }
        parsed
    }

    /// Removes the settings with this path, and returns the last, which is the one in force.
    fn take(&mut self, path: &str) -> Option<&'s Setting<'a>> {
        let found = self
            .settings
            .extract_if(.., |it| it.path.eq_ignore_ascii_case(path));
        found.last()
    }

    fn note(&mut self, setting: &Setting<'_>, text: &str) {
        let message = format!("appender.{}.{}: {text}", self.id, setting.path);
        self.notes.push(FileError::at(setting.line, 1, message));
    }

    /// Notes every setting that is left.
    pub fn finish(mut self, reader: &mut Reader<'_>) {
        reader.notes.append(&mut self.notes);
        for setting in self.settings {
            reader.no_effect(
                &format!("appender.{}.{}", self.id, setting.path),
                setting.line,
            );
        }
    }
}

fn truth(text: &str) -> Option<bool> {
    text.to_lowercase().parse().ok()
}

/// `10 MB`, `1.5G`, `512`.
fn bytes(text: &str) -> Option<u64> {
    let number = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let unit = text[number.len()..].to_uppercase();
    let unit = unit.strip_suffix('B').unwrap_or(&unit);
    let power = ["", "K", "M", "G", "T"].iter().position(|it| *it == unit)?;
    let number: f64 = number.trim().parse().ok().filter(|it| *it >= 0.0)?;
    Some((number * (1_u64 << (10 * power)) as f64) as u64)
}

/// A Quartz expression (second, minute, hour, day of month, month, day of week, year) that selects every day.
fn schedule(text: &str) -> Option<Trigger> {
    let fields: Vec<&str> = text.split_whitespace().collect();
    let ([seconds, minutes, hours], days) = fields.split_first_chunk()?;
    let is_every_day = days.iter().all(|field| ["*", "?", "1/1"].contains(field));
    (is_every_day && (3..=4).contains(&days.len())).then_some(Trigger::Daily {
        hours: cron_field(hours, 23)?,
        minutes: cron_field(minutes, 59)?,
        seconds: cron_field(seconds, 59)?,
    })
}

/// A list of `*`, `N` and `N-M`, each with an optional `/STEP`.
fn cron_field(text: &str, max: i8) -> Option<Vec<i8>> {
    let number = |text: &str| text.parse().ok().filter(|it| (0..=max).contains(it));
    let mut values = Vec::new();
    for item in text.split(',') {
        let (range, step) = match item.split_once('/') {
            Some((range, step)) => (range, Some(step.parse().ok().filter(|it| *it > 0)?)),
            None => (item, None),
        };
        let (first, last) = match range.split_once('-') {
            _ if range == "*" => (0, max),
            Some((first, last)) => (number(first)?, number(last)?),
            None if step.is_some() => (number(range)?, max),
            None => (number(range)?, number(range)?),
        };
        let range = (first <= last).then_some(first..=last)?;
        values.extend(range.step_by(step.unwrap_or(1)));
    }
    values.sort_unstable();
    values.dedup();
    Some(values)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::logging::log4j2::LogSettings;

    /// The rollover of an appender with these settings, and the notes.
    fn read(settings: &[&str]) -> (Rollover, Vec<String>) {
        let all = ["type = RollingFile", "fileName = a.log"]
            .iter()
            .chain(settings);
        let text: String = all.map(|it| format!("appender.f.{it}\n")).collect();
        let mut read = LogSettings::parse(&text, &|_| None).expect("valid");
        let notes = read.notes.into_iter().map(|note| note.message).collect();
        (read.appenders.remove(0).rollover.expect("a file"), notes)
    }

    #[test]
    fn policies_and_the_strategy_are_read_under_any_names() {
        let (rollover, notes) = read(&[
            "filePattern = $${date:yyyy-MM}/a-%d{dd'T'HH}-%02i.log.gz",
            "policies.type = Policies",
            "policies.a.type = SizeBasedTriggeringPolicy",
            "policies.a.size = 1.5 KB",
            "policies.b.type = TimeBasedTriggeringPolicy",
            "policies.b.interval = 6",
            "policies.b.modulate = true",
            "policies.c.type = OnStartupTriggeringPolicy",
            "policy.type = CronTriggeringPolicy",
            "policy.schedule = 0 15/30 22,1-2 * * ?",
            "strategy.type = DefaultRolloverStrategy",
            "strategy.max = 20",
            "strategy.fileIndex = min",
        ]);
        assert_eq!(notes, [""; 0]);
        let triggers = [
            Trigger::Size(1536),
            Trigger::Interval {
                unit: Unit::Hour,
                count: 6,
                modulate: true,
            },
            Trigger::Startup(1),
            Trigger::Daily {
                hours: vec![1, 2, 22],
                minutes: vec![15, 45],
                seconds: vec![0],
            },
        ];
        assert_eq!(rollover.triggers, triggers);
        assert_eq!(
            (rollover.indexes, rollover.numbering),
            (1..=20, Numbering::Min)
        );
        assert!(rollover.pattern.gzip && rollover.pattern.has_index());
    }

    #[test]
    fn a_setting_that_cannot_be_followed_is_noted() {
        let rows: [(&[&str], &str); 10] = [
            (&["filePattern = a.%d{yyyy-ww}"], "the date field ww"),
            (&["filePattern = a.%d{yyyy}{UTC}"], "a time zone"),
            (&["filePattern = a.%x"], "%x is not supported"),
            (&["filePattern = a.%i.zip"], "only .gz"),
            (&["append = false"], "append has no effect"),
            (&["p.type = OtherPolicy"], "p.type has no effect"),
            (
                &["filePattern = a.%i", "p.type = TimeBasedTriggeringPolicy"],
                "p.type has no effect",
            ),
            (
                &["p.type = SizeBasedTriggeringPolicy", "p.size = big"],
                "'big' has no effect",
            ),
            (
                &[
                    "p.type = CronTriggeringPolicy",
                    "p.schedule = 0 0 0 ? * MON",
                ],
                "repeats every day",
            ),
            (
                &["s.type = DefaultRolloverStrategy", "s.delete.type = Delete"],
                "s.delete.type has no effect",
            ),
        ];
        for (settings, expected) in rows {
            let (_, notes) = read(settings);
            assert!(
                matches!(&notes[..], [note] if note.contains(expected)),
                "{settings:?}: {notes:?}"
            );
        }
    }

    #[test]
    fn an_unusable_limit_deletes_no_archive() {
        let (rollover, _) = read(&["s.type = DefaultRolloverStrategy", "s.max = 99999"]);
        assert_eq!(rollover.numbering, Numbering::NoMax);
    }
}
