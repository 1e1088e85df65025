// SPDX-License-Identifier: Apache-2.0
//! Where properties come from: `.properties` text, JSON, YAML, and the system properties of the Java broker.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::document::{self, EXPANDED_BYTES_MAX, Entry, Node};
use super::yaml;
use crate::error::{ConfigError, Position};
use crate::properties_file::{self, PropertiesFile};

/// The properties of one file, or of the command line, in their order.
#[derive(Clone, Debug)]
pub struct BrokerProperties {
    file: Arc<str>,
    entries: Vec<Entry>,
    /// Only keys that begin with the prefix for system properties are meant.
    is_system: bool,
}

/// How keys end whose values count for one type of journal only, or beside static connectors.
const DEPENDENT: [&str; 3] = ["_AIO", "_NIO", ".allowDirectConnectionsOnly"];

impl BrokerProperties {
    /// Reads `text`: JSON if the name of `file` ends in `.json`, YAML if it ends in `.yaml`, else as Java reads properties.
    ///
    /// # Errors
    /// All that is wrong with it, with its place.
    pub fn parse(file: &str, text: &str) -> Result<Self, Vec<ConfigError>> {
        let entries = match file.rsplit_once('.') {
            Some((_, "json")) => json(file, text).map_err(|error| vec![error])?,
            Some((_, "yaml")) => yaml(file, text).map_err(|error| vec![error])?,
            _ => properties(file, text)?,
        };
        Ok(Self {
            file: file.into(),
            entries,
            is_system: false,
        })
    }

    /// The broker properties among `-Dname=value` options. `origin` names their source in messages.
    pub fn system<'a>(origin: &str, pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let entry = |(key, value): (&str, &str)| Entry {
            key: key.to_owned(),
            value: value.to_owned(),
            line: 1,
            dead: None,
        };
        Self {
            file: origin.into(),
            entries: pairs.into_iter().map(entry).collect(),
            is_system: true,
        }
    }

    /// The checksum of the keys and values that Artemis reports as `alder32`. A repeated key counts in its first place, with
    /// its last value.
    pub fn checksum(&self) -> u32 {
        let entries = self.entries.iter();
        let mut values: BTreeMap<&str, &str> = entries.map(|it| (&*it.key, &*it.value)).collect();
        let prefix = if self.is_system { super::PREFIX } else { "" };
        properties_file::checksum(self.entries.iter().filter_map(|entry| {
            Some((entry.key.strip_prefix(prefix)?, values.remove(&*entry.key)?))
        }))
    }

    /// The checksum of a file's bytes that Artemis reports as `fileAlder32`.
    pub fn file_checksum(bytes: &[u8]) -> u32 {
        adler2::adler32_slice(bytes)
    }

    /// Whether the text of a [`Note`](crate::Note) says that a property is unknown or invalid.
    pub fn is_rejection(note: &str) -> bool {
        note.starts_with(super::UNKNOWN) || note.ends_with(super::IGNORED)
    }

    /// Whether the text of a note says that a line which Artemis ignores weakens security or durability.
    #[doc(hidden)]
    pub fn is_weakening(note: &str) -> bool {
        note.contains(super::dead_lines::WEAKENS)
    }

    /// Notes the lines that Artemis cannot read in these bytes of the file.
    #[doc(hidden)]
    #[must_use]
    pub fn saved_as(mut self, bytes: &[u8]) -> Self {
        let (last_line, reason) = match bytes {
            _ if self.file.ends_with(".json") || self.file.ends_with(".yaml") => return self,
            [0xef, 0xbb, 0xbf, ..] => (
                1,
                "it takes the file's byte order mark for a part of the key",
            ),
            [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [_, 0, ..] | [0, ..] => {
                (u32::MAX, "it cannot read UTF-16")
            }
            _ => return self,
        };
        let unread = self.entries.iter_mut().filter(|it| it.line <= last_line);
        unread.for_each(|it| it.dead = Some(reason));
        self
    }

    /// The last value of that key.
    pub(super) fn value(&self, key: &str) -> Option<&str> {
        let entry = self.entries.iter().rfind(|entry| entry.key == key);
        entry.map(|entry| entry.value.as_str())
    }

    /// Keys without the prefix of system properties, values, and where they stand. Those that only count if another one
    /// says so come last.
    pub(super) fn lines(&self, prefix: &str) -> Vec<(&str, &Entry, Position)> {
        let own = |entry: &Entry| !["key.surround", "remove.value"].contains(&entry.key.as_str());
        let mut lines: Vec<_> = self
            .entries
            .iter()
            .filter(|entry| own(entry))
            .filter_map(|entry| {
                let key = match self.is_system {
                    true => entry.key.strip_prefix(prefix)?,
                    false => &entry.key,
                };
                let position = Position {
                    file: Arc::clone(&self.file),
                    line: entry.line,
                    column: 1,
                };
                Some((key, entry, position))
            })
            .collect();
        let depends = |key: &str| DEPENDENT.iter().any(|end| key.ends_with(end));
        lines.sort_by_key(|(key, ..)| depends(key));
        lines
    }
}

fn properties(file: &str, text: &str) -> Result<Vec<Entry>, Vec<ConfigError>> {
    let read = PropertiesFile::parse(text).map_err(|errors| {
        let errors = errors.into_iter();
        errors
            .map(|error| wrong(file, error.line, error.column, error.message))
            .collect::<Vec<_>>()
    })?;
    let entries = read.entries().map(|entry| Entry {
        key: entry.key.to_owned(),
        value: entry.value.to_owned(),
        line: entry.line,
        dead: None,
    });
    Ok(entries.collect())
}

fn json(file: &str, text: &str) -> Result<Vec<Entry>, ConfigError> {
    let value: Value = serde_json::from_str(text).map_err(|error| {
        let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX).max(1);
        wrong(
            file,
            count(error.line()),
            count(error.column()),
            error.to_string(),
        )
    })?;
    flatten(file, &Node::of_json(&value), "a JSON object")
}

fn yaml(file: &str, text: &str) -> Result<Vec<Entry>, ConfigError> {
    let node = yaml::read(text).map_err(|it| wrong(file, it.line, it.column, it.message))?;
    match *node {
        Node::Null => Ok(Vec::new()),
        _ => flatten(file, &node, "a YAML mapping"),
    }
}

/// `mapping` is the format's word for what the top level must be.
fn flatten(file: &str, top: &Node, mapping: &str) -> Result<Vec<Entry>, ConfigError> {
    let Node::Mapping(fields) = top else {
        let problem = format!("the top level of the file is not {mapping}");
        return Err(wrong(file, 1, 1, problem));
    };
    document::entries(fields).map_err(|line| {
        let problem = format!("the file expands to more than {EXPANDED_BYTES_MAX} bytes");
        wrong(file, line, 1, problem)
    })
}

fn wrong(file: &str, line: u32, column: u32, problem: String) -> ConfigError {
    let position = Position {
        file: file.into(),
        line,
        column,
    };
    ConfigError::new(&position, "", problem)
}
