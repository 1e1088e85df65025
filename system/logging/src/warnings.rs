// SPDX-License-Identifier: Apache-2.0
//! The warnings and errors whose conditions have not ended, for the list of findings. The levels of the loggers do not matter.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use hind_model::finding::{Standing, Warning};
use hind_model::text::shortened;
use parking_lot::Mutex;

use crate::catalogue::{self, End, Entry};
use crate::line::{Line, Logger, id_of, thread_label};

/// A warning that is not repeated for this long is dropped, unless its [`End`] is another.
const RECENT: Duration = Duration::from_secs(5 * 60);
/// The different lines that are kept of one id, and those of them that are shown.
const KEPT_MAX: usize = 16;
const SHOWN_MAX: usize = 3;
const CHARACTERS_MAX: usize = 500;

/// By the [label](thread_label) of a broker. Bounded by the catalogue.
static BY_BROKER: Mutex<BTreeMap<Option<Arc<str>>, Warnings>> = Mutex::new(BTreeMap::new());

#[derive(Debug, Default)]
struct Warnings(BTreeMap<&'static str, Logged>);

#[derive(Debug)]
struct Logged {
    entry: &'static Entry,
    count: u64,
    last: (Instant, SystemTime),
    /// The latest first.
    lines: VecDeque<String>,
}

/// Those of the broker with this label, the latest first.
pub fn current(label: &Option<Arc<str>>) -> Vec<Warning> {
    let mut all = BY_BROKER.lock();
    all.get_mut(label)
        .map(|it| it.current(Instant::now()))
        .unwrap_or_default()
}

pub(crate) fn note(line: &Line) {
    if line.logger == Logger::Server
        && let Some(entry) = id_of(&line.text).and_then(catalogue::entry)
    {
        let now = (Instant::now(), SystemTime::now());
        BY_BROKER
            .lock()
            .entry(thread_label())
            .or_default()
            .note(entry, line, now);
    }
}

pub(crate) fn end(id: &str, subject: &str) {
    if let Some(warnings) = BY_BROKER.lock().get_mut(&thread_label()) {
        warnings.end(id, subject);
    }
}

impl Logged {
    fn is_over(&self, now: Instant) -> bool {
        !matches!(self.entry.end, Some(End::Recovery | End::Restart)) && now >= self.last.0 + RECENT
    }
}

impl Warnings {
    fn note(&mut self, entry: &'static Entry, line: &Line, now: (Instant, SystemTime)) {
        let is_ended =
            |it: &Logged| matches!(it.entry.end, Some(End::Line(ids)) if ids.contains(&entry.id()));
        self.0.retain(|_, it| !is_ended(it) && !it.is_over(now.0));
        if !line.is_warning() {
            return;
        }
        let logged = self.0.entry(entry.id()).or_insert(Logged {
            entry,
            count: 0,
            last: now,
            lines: VecDeque::new(),
        });
        let text = line.text[entry.id().len()..].trim_start_matches([':', ' ']);
        let text = shortened(text, CHARACTERS_MAX).into_owned();
        logged.lines.retain(|it| *it != text);
        logged.lines.truncate(KEPT_MAX - 1);
        logged.lines.push_front(text);
        (logged.count, logged.last) = (logged.count + 1, now);
    }

    fn end(&mut self, id: &str, subject: &str) {
        if let Some(logged) = self.0.get_mut(id) {
            logged.lines.retain(|it| !it.contains(subject));
            if logged.lines.is_empty() {
                self.0.remove(id);
            }
        }
    }

    fn current(&mut self, now: Instant) -> Vec<Warning> {
        self.0.retain(|_, it| !it.is_over(now));
        let mut all = Vec::from_iter(self.0.values());
        all.sort_by_key(|it| std::cmp::Reverse(it.last.0));
        let warning = |it: &Logged| {
            let since_1970 = it
                .last
                .1
                .duration_since(SystemTime::UNIX_EPOCH)
                .unwrap_or_default();
            Warning {
                id: it.entry.id(),
                meaning: it.entry.meaning(),
                action: it.entry.action(),
                standing: match it.entry.end {
                    None | Some(End::Event) => Standing::Event,
                    Some(End::With(causes)) => Standing::With(causes),
                    Some(_) => Standing::Lasting,
                },
                count: it.count,
                last: since_1970.as_millis().try_into().unwrap_or(u64::MAX),
                lines: it.lines.iter().take(SHOWN_MAX).cloned().collect(),
            }
        };
        all.into_iter().map(warning).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(warnings: &mut Warnings, id: &str, text: &str, now: Instant) {
        let entry = catalogue::entry(id).expect("an entry");
        warnings.note(entry, &entry.line(text), (now, SystemTime::UNIX_EPOCH));
    }

    fn ids(warnings: &mut Warnings, now: Instant) -> Vec<&'static str> {
        warnings.current(now).iter().map(|it| it.id).collect()
    }

    #[test]
    fn each_kind_of_end_ends_its_warning_and_no_other() {
        let (mut warnings, now) = (Warnings::default(), Instant::now());
        for id in ["HIND1005", "HIND1007", "HIND1008", "HIND5753"] {
            log(&mut warnings, id, "the keytab", now);
        }
        log(&mut warnings, "HIND1008", "the markers", now);
        log(&mut warnings, "HIND5754", "caught up", now);
        assert_eq!(
            ids(&mut warnings, now),
            ["HIND1005", "HIND1007", "HIND1008"]
        );
        warnings.end("HIND1008", "the keytab");
        assert_eq!(ids(&mut warnings, now + RECENT), ["HIND1005", "HIND1008"]);
        warnings.end("HIND1008", "the markers");
        assert_eq!(ids(&mut warnings, now + RECENT), ["HIND1005"]);
    }

    #[test]
    fn a_flood_is_counted_and_shows_its_latest_subjects() {
        let (mut warnings, now) = (Warnings::default(), Instant::now());
        for number in 0..1_000 {
            log(
                &mut warnings,
                "HIND3001",
                &format!("address {}", number / 2),
                now,
            );
        }
        let [only] = &warnings.current(now)[..] else {
            panic!("one id")
        };
        assert_eq!((only.count, only.standing), (1_000, Standing::Event));
        assert_eq!(only.lines, ["address 499", "address 498", "address 497"]);
    }
}
