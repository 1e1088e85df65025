// SPDX-License-Identifier: Apache-2.0
//! The catalogue of log messages: id, level, end, meaning and action of every WARN and ERROR line, and of the INFO lines that
//! have one of Artemis's ids. `docs/reference/log-messages.md` is generated from it.
//!
//! Each subject is a file, and numbers its ids in a block of one hundred:
//!
//! | ids | subject |
//! |---|---|
//! | `HIND10xx` | start, stop and supervision |
//! | `HIND11xx` | configuration and reload |
//! | `HIND12xx` | log files |
//! | `HIND13xx` | tracing |
//! | `HIND20xx` | acceptors and connectors |
//! | `HIND21xx` | logins and TLS |
//! | `HIND22xx` | web server |
//! | `HIND23xx` | connection routers |
//! | `HIND30xx` | messages and transactions |
//! | `HIND31xx` | paging and limits |
//! | `HIND32xx` | histories |
//! | `HIND40xx` | journal |
//! | `HIND41xx` | disks |
//! | `HIND42xx` | damaged and lost data |
//! | `HIND43xx` | import of Artemis's data |
//! | `HIND50xx` | pairs; from `HIND5030` to `HIND5039`, colocated backups |
//! | `HIND51xx` | connections between brokers |
//! | `HIND52xx` | arbiters |
//! | `HIND53xx` | network check |
//! | `HIND54xx` | bridges |
//! | `HIND55xx` | scale-down |
//! | `HIND57xx` | connections to other sites; from `HIND5751` on, mirrors |
//!
//! *Invariant*: a released id keeps its meaning and is never reused. The text after it may change.

use std::collections::HashMap;
use std::fmt;
use std::sync::LazyLock;

use hind_model::finding::Cause;

use super::line::{Level, Line};

/// The [`End`] of an entry.
macro_rules! end {
    () => { None };
    (With[$($cause:ident),+]) => { Some(super::End::With(&[$(hind_model::finding::Cause::$cause),+])) };
    (Line[$($id:ident),+]) => { Some(super::End::Line(&[$(stringify!($id)),+])) };
    ($end:ident) => { Some(super::End::$end) };
}

/// Defines a constant for each entry of a subject, and `SUBJECT`, which lists them.
macro_rules! subject {
    ($title:literal; $($(#[$attribute:meta])* $name:ident = $id:ident, $level:ident, $(ends: $end:ident $([$($by:ident),+])?,)? meaning: $meaning:literal $(, action: $action:literal)?;)+) => {
        $(
            #[doc = $meaning]
            $(#[$attribute])*
            pub const $name: super::Entry = super::Entry {
                id: stringify!($id),
                level: super::Level::$level,
                end: end!($($end $([$($by),+])?)?),
                meaning: $meaning,
                action: concat!($($action)?),
            };
        )+

        pub(super) const SUBJECT: super::Subject = super::Subject {
            title: $title,
            entries: &[$($name),+],
        };
    };
}

#[doc(hidden)]
pub mod acceptors;
#[doc(hidden)]
pub mod arbiters;
pub(crate) mod bridges;
#[doc(hidden)]
pub mod colocation;
pub mod configuration;
#[doc(hidden)]
pub mod connection_routers;
#[doc(hidden)]
pub mod disks;
pub(crate) mod histories;
pub mod import;
#[doc(hidden)]
pub mod integrity;
#[doc(hidden)]
pub mod journal;
#[doc(hidden)]
pub mod limits;
#[doc(hidden)]
pub mod log_files;
pub(crate) mod messages;
pub(crate) mod mirrors;
#[doc(hidden)]
pub mod network_check;
#[cfg(test)]
mod page;
#[doc(hidden)]
pub mod pair;
#[doc(hidden)]
pub mod peers;
pub(crate) mod scale_down;
pub mod security;
#[doc(hidden)]
pub mod server;
pub(crate) mod sites;
#[doc(hidden)]
pub mod traces;
#[doc(hidden)]
pub mod web;

/// All subjects, in the order of their ids.
pub const SUBJECTS: &[Subject] = &[
    server::SUBJECT,
    configuration::SUBJECT,
    log_files::SUBJECT,
    traces::SUBJECT,
    acceptors::SUBJECT,
    security::SUBJECT,
    web::SUBJECT,
    connection_routers::SUBJECT,
    messages::SUBJECT,
    limits::SUBJECT,
    histories::SUBJECT,
    journal::SUBJECT,
    disks::SUBJECT,
    integrity::SUBJECT,
    import::SUBJECT,
    pair::SUBJECT,
    colocation::SUBJECT,
    peers::SUBJECT,
    arbiters::SUBJECT,
    network_check::SUBJECT,
    bridges::SUBJECT,
    scale_down::SUBJECT,
    sites::SUBJECT,
    mirrors::SUBJECT,
];

/// The entries about one part of the broker.
#[derive(Debug)]
#[non_exhaustive]
pub struct Subject {
    /// The heading of its section in the reference page.
    pub title: &'static str,
    /// Its messages.
    pub entries: &'static [Entry],
}

/// One kind of log message. Only the catalogue creates entries.
#[derive(Clone, Copy, Debug)]
pub struct Entry {
    id: &'static str,
    level: Level,
    /// `None` only for an INFO entry.
    pub(crate) end: Option<End>,
    meaning: &'static str,
    action: &'static str,
}

/// What ends the condition of a warning or an error. Until then, `hind why` shows its lines.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum End {
    /// It reports no condition that an operator can end. It is a note for some minutes.
    Event,
    /// The end of the findings of these causes, which watch the condition.
    With(&'static [Cause]),
    /// A line with one of these ids, or as [`End::Silence`].
    Line(&'static [&'static str]),
    /// Some minutes without a further line, or [`Entry::end_for`].
    Silence,
    /// Only [`Entry::end_for`].
    Recovery,
    Restart,
}

/// The entry of an id.
pub(crate) fn entry(id: &str) -> Option<&'static Entry> {
    static BY_ID: LazyLock<HashMap<&str, &Entry>> = LazyLock::new(|| {
        SUBJECTS
            .iter()
            .flat_map(|it| it.entries)
            .map(|it| (it.id, it))
            .collect()
    });
    BY_ID.get(id).copied()
}

impl Entry {
    /// Ends the condition of the lines that contain `subject`.
    #[doc(hidden)]
    pub fn end_for(&self, subject: &str) {
        crate::warnings::end(self.id, subject);
    }

    /// The line `ID: text`, at the entry's level.
    #[must_use]
    pub fn line(&self, text: impl fmt::Display) -> Line {
        Line::server(self.level, format!("{}: {text}", self.id))
    }

    /// Writes [`Entry::line`] to the log.
    pub fn log(&self, text: impl fmt::Display) {
        self.line(text).log();
    }

    /// [`Entry::line`] at level INFO, for an occurrence that needs no attention.
    pub(super) fn info_line(&self, text: impl fmt::Display) -> Line {
        Line::server_info(self.line(text).text)
    }

    /// `AMQ` and six digits if Artemis logs the same event, otherwise `HIND` and four digits.
    pub fn id(&self) -> &'static str {
        self.id
    }

    /// The level of its lines.
    pub fn level(&self) -> Level {
        self.level
    }

    /// The condition and its consequence, in Markdown.
    pub fn meaning(&self) -> &'static str {
        self.meaning
    }

    /// What an operator should do, in Markdown. Only an INFO entry may have none.
    pub fn action(&self) -> &'static str {
        self.action
    }
}

/// Whether `word` has the form of an id, Artemis's or Hind's.
pub(super) fn is_id(word: &str) -> bool {
    [("AMQ", 6), ("HIND", 4)].iter().any(|(prefix, digits)| {
        word.strip_prefix(prefix).is_some_and(|number| {
            number.len() == *digits && number.bytes().all(|byte| byte.is_ascii_digit())
        })
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn entries() -> impl Iterator<Item = &'static Entry> {
        SUBJECTS.iter().flat_map(|subject| subject.entries)
    }

    #[test]
    fn ids_are_well_formed_and_unique() {
        let mut seen = BTreeSet::new();
        for Entry { id, .. } in entries() {
            assert!(is_id(id), "{id} is neither AMQnnnnnn nor HINDnnnn");
            assert!(seen.insert(id), "{id} has two entries");
        }
    }

    #[test]
    fn every_warning_and_error_has_an_action_and_an_end() {
        for entry in entries().filter(|entry| entry.level != Level::Info) {
            assert!(!entry.action.is_empty(), "{} has no action", entry.id);
            match entry.end {
                Some(End::Line(ids)) => {
                    assert!(ids.iter().all(|it| super::entry(it).is_some()), "{ids:?}")
                }
                end => assert!(end.is_some(), "{} has no end", entry.id),
            }
        }
    }

    #[test]
    fn a_line_has_the_level_of_its_entry_and_starts_with_the_id() {
        let line = pair::WAITING_FOR_PEER.line("text");
        assert_eq!((line.level, &*line.text), (Level::Warn, "HIND5001: text"));
    }
}
