// SPDX-License-Identifier: Apache-2.0
//! The results of reading a configuration: errors that prevent the start, notes for the log, and the effective values.

use std::fmt;
use std::sync::Arc;

use crate::nearest::nearest;

/// A place in one of the files; lines and columns count from 1, columns in characters.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The file as the caller or an include named it.
    pub file: Arc<str>,
    /// From 1.
    pub line: u32,
    /// From 1, in characters.
    pub column: u32,
}

impl fmt::Display for Position {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}:{}", self.file, self.line, self.column)
    }
}

/// One reason not to start. `Display` is one line that an operator can act on:
/// `broker.xml:12:9: unknown element <journal-typ>: did you mean <journal-type>?`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigError {
    /// The position of the fault.
    pub position: Position,
    /// The element, attribute or parameter concerned, by its bare name; empty when the file is not XML at all.
    pub element: String,
    /// What is wrong.
    pub problem: String,
    /// What would have been right.
    pub expected: Option<String>,
    /// The known word nearest to an unknown one, in the form in which it is written.
    pub nearest: Option<String>,
}

impl ConfigError {
    pub(crate) fn new(position: &Position, element: &str, problem: impl Into<String>) -> Self {
        let (position, element) = (position.clone(), element.to_owned());
        Self {
            position,
            element,
            problem: problem.into(),
            expected: None,
            nearest: None,
        }
    }

    pub(crate) fn expected(mut self, expected: impl Into<String>) -> Self {
        self.expected = Some(expected.into());
        self
    }

    pub(crate) fn nearest(mut self, nearest: Option<String>) -> Self {
        self.nearest = nearest;
        self
    }
}

impl fmt::Display for ConfigError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {}", self.position, self.problem)?;
        if let Some(expected) = &self.expected {
            write!(formatter, "; expected {expected}")?;
        }
        if let Some(nearest) = &self.nearest {
            write!(formatter, ": did you mean {nearest}?")?;
        }
        Ok(())
    }
}

impl std::error::Error for ConfigError {}

/// The log level of a note.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// The broker behaves as the operator intended.
    Info,
    /// A setting is ignored or behaves differently.
    Warn,
}

/// A remark about an accepted setting, for the log. Positions with the same text share one note.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    /// The log level.
    pub level: Level,
    /// The first place.
    pub position: Position,
    /// The element, attribute or parameter concerned.
    pub element: String,
    /// The message.
    pub text: String,
    /// The further places.
    pub also: Vec<Position>,
}

impl fmt::Display for Note {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "{}:{}: {}",
            self.position.file, self.position.line, self.text
        )?;
        if self.also.is_empty() {
            return Ok(());
        }
        let mut places: Vec<String> = self.also.iter().map(|place| self.short(place)).collect();
        places.dedup();
        write!(formatter, " (also {})", places.join(", "))
    }
}

impl Note {
    fn short(&self, place: &Position) -> String {
        if place.file == self.position.file {
            format!("line {}", place.line)
        } else {
            format!("{}:{}", place.file, place.line)
        }
    }
}

/// The source of an effective value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The default.
    Default,
    /// Written here.
    Written(Position),
    /// Derived from something outside the configuration, which the text names.
    Computed(String),
}

impl fmt::Display for Origin {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Default => formatter.write_str("default"),
            Self::Written(position) => write!(formatter, "{}:{}", position.file, position.line),
            Self::Computed(from) => formatter.write_str(from),
        }
    }
}

/// One effective value, for `check config --print-effective`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Effective {
    /// The path of XML names, matches and names in brackets: `address-settings[#]/page-size-bytes`.
    pub name: String,
    /// As it would be written; a password only as `****`.
    pub value: String,
    /// Its source.
    pub origin: Origin,
}

/// Everything that was found while reading, in the order of the files.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    pub errors: Vec<ConfigError>,
    pub notes: Vec<Note>,
    pub effective: Vec<Effective>,
    /// The positions of all broker properties.
    pub properties: Vec<Position>,
}

impl Findings {
    pub fn error(&mut self, error: ConfigError) {
        self.errors.push(error);
    }

    /// Reports as a warning a fault that Artemis starts on. `consequence` is what the broker does about it, such as
    /// "it is ignored".
    pub fn tolerate(&mut self, fault: &ConfigError, consequence: &str) {
        let mut text = fault.problem.clone();
        if let Some(expected) = &fault.expected {
            text += &format!(" (expected {expected})");
        }
        text += &format!("; {consequence}");
        if let Some(nearest) = &fault.nearest {
            text += &format!(": did you mean {nearest}?");
        }
        self.note(Level::Warn, &fault.position, &fault.element, text);
    }

    /// Turns the errors after the first `earlier` into warnings, as [`Findings::tolerate`] reports them.
    pub fn tolerate_since(&mut self, earlier: usize, consequence: &str) {
        for fault in self.errors.split_off(earlier) {
            self.tolerate(&fault, consequence);
        }
    }

    /// Whether an error concerns one of `words` or a misspelt one of them: what refers to such an element by name may
    /// only have lost it by that error, which is then the one to mend.
    pub fn concern(&self, words: &[&str]) -> bool {
        let near = |error: &ConfigError| nearest(&error.element, words.iter().copied());
        self.errors.iter().any(|error| near(error).is_some())
    }

    /// Notes `text` about `element`, or adds the place to the note that already says so.
    pub fn note(&mut self, level: Level, position: &Position, element: &str, text: String) {
        if let Some(note) = self
            .notes
            .iter_mut()
            .find(|note| note.text == text && note.level == level)
        {
            note.also.push(position.clone());
            return;
        }
        let (position, element) = (position.clone(), element.to_owned());
        self.notes.push(Note {
            level,
            position,
            element,
            text,
            also: Vec::new(),
        });
    }
}
