// SPDX-License-Identifier: Apache-2.0
//! Broker properties: `key = value` lines that override broker.xml (manual, chapter Configuration Reference).
//!
//! A key is a path through Artemis's configuration objects, such as `addressSettings."a.b".expiryAddress`. Each line is
//! inserted into the tree of broker.xml, with its own position, before the tree is validated, so its errors are found
//! and reported as for XML. Names differ from those of broker.xml in letter case and hyphens;
//! `vocabulary/properties.tsv` lists the other differences. An unknown name gives a warning and has no effect, because
//! files that work with one version of Artemis contain names of other versions.

mod addresses;
mod cluster_uris;
mod dead_lines;
mod document;
mod export;
mod federations;
mod incomplete;
mod logins;
mod names;
mod permissions;
mod place;
mod policies;
mod retention;
pub(crate) mod sites;
mod source;
mod tree;
mod yaml;

pub(crate) use export::export;
pub(crate) use logins::domains;
pub use source::BrokerProperties;

use std::cell::OnceCell;

use crate::error::{ConfigError, Findings, Level, Position};
use crate::vocabulary::{ROOT, Vocabulary};
use crate::xml::check;
use crate::xml::{self, Element};
use names::Names;
use place::{Fault, Places, PropertyError, Setting};

/// Stands in an exported configuration for what is secret.
const REDACTED: &str = "**redacted**";

/// What system properties for the broker begin with, unless broker.xml says otherwise.
const PREFIX: &str = "brokerconfig.";

/// How the note about an unknown property begins, and how that about an invalid one ends.
const UNKNOWN: &str = "unknown property";
const IGNORED: &str = "it is ignored";

/// How the keys begin, in lower case, that must not be ignored: security or stored messages depend on them. Any other
/// property that cannot be applied is skipped with a warning, as Artemis skips it.
const CRITICAL: [&str; 12] = [
    "securityenabled",
    "securityrecheck",
    "securityrole",
    "securitysetting",
    "jaasconfigs",
    "ownershippolicy",
    "temporaryqueuesprivate",
    "managementmessagerbac",
    "rejectemptyvalidateduser",
    "persistenceenabled",
    "storeconfiguration",
    "hapolicyconfiguration",
];

/// One property, its variables replaced.
struct Line {
    key: String,
    value: String,
    /// The item that the key names is to be removed.
    removes: bool,
    surround: String,
    position: Position,
    /// Why Artemis ignores the line, if it does.
    dead: OnceCell<String>,
}

impl Line {
    fn parts(&self) -> Result<Vec<String>, Fault> {
        parts(&self.key, &self.surround)
    }
}

/// All lines of `properties`; of system properties those that begin with `prefix`, without it.
fn lines(
    properties: &BrokerProperties,
    prefix: &str,
    variables: &dyn Fn(&str) -> Option<String>,
    findings: &mut Findings,
) -> Vec<Line> {
    let mut keys = document::SURROUND_KEYS.into_iter();
    let surround = keys.find_map(|key| properties.value(key)).unwrap_or("\"");
    let remove = properties.value("remove.value").unwrap_or("-");
    let written = properties.lines(prefix).into_iter();
    let line = |(key, entry, position): (&str, &document::Entry, Position)| {
        let mut replaced = |name, text| xml::replaced(name, text, &position, variables, findings);
        let (key, value) = (
            replaced("", key),
            replaced(key, &entry.value).trim().to_owned(),
        );
        Line {
            key,
            removes: value == remove,
            value,
            surround: surround.to_owned(),
            position,
            dead: entry
                .dead
                .map_or_else(OnceCell::new, |it| it.to_owned().into()),
        }
    };
    written.map(line).collect()
}

/// Puts all that the properties say into `core`, the later over the earlier. The parameters of a
/// `<cluster-connection-uri>` are properties too, and come first.
pub(crate) fn apply(
    core: &mut Element,
    all: &[BrokerProperties],
    vocabulary: &Vocabulary,
    variables: &dyn Fn(&str) -> Option<String>,
    findings: &mut Findings,
) {
    let names = Names::new();
    let places = Places {
        vocabulary,
        names: &names,
    };
    cluster_uris::expand(&places, core, findings);
    let mut positions = Vec::new();
    for properties in all {
        let written = core.child("system-property-prefix");
        let prefix = written.map_or(PREFIX.to_owned(), |written| written.text.clone());
        for line in lines(properties, &prefix, variables, findings) {
            if line.value == REDACTED {
                let text = "the value was redacted by an export and is ignored; the value from broker.xml applies";
                let text = format!("{}: {text}", line.key);
                findings.note(Level::Warn, &line.position, &line.key, text);
                continue;
            }
            let put = line.parts().map_err(PropertyError::from).and_then(|parts| {
                let setting = Setting {
                    rest: &parts,
                    removes: line.removes,
                    is_critical: is_critical(&line.key),
                    value: &line.value,
                    position: &line.position,
                    dead: &line.dead,
                };
                places.put(core, ROOT, setting).map(|()| parts)
            });
            match (put, line.dead.get()) {
                (Err(misfit), _) => report(&line.key, misfit, &line.position, findings),
                (Ok(parts), Some(reason)) => {
                    let text = dead_lines::note(&line.key, &parts, &line.value, reason);
                    findings.note(Level::Warn, &line.position, &line.key, text);
                }
                (Ok(_), None) => {}
            }
            positions.push(line.position);
        }
    }
    incomplete::remove(core, ROOT, vocabulary, &positions, findings);
    findings.properties = positions;
}

/// Whether the key is one of [`CRITICAL`].
fn is_critical(key: &str) -> bool {
    let key = key.to_ascii_lowercase();
    CRITICAL.iter().any(|start| key.starts_with(start))
}

fn report(key: &str, misfit: PropertyError, position: &Position, findings: &mut Findings) {
    match misfit {
        PropertyError::Unknown { name, nearest } => {
            let meant = nearest.map_or(String::new(), |near| format!(": did you mean {near}?"));
            let text = format!("{UNKNOWN} {name} in {key} has no effect{meant}");
            findings.note(Level::Warn, position, &name, text);
        }
        PropertyError::Wrong(Fault { problem, expected }) => {
            let error = ConfigError::new(position, key, format!("{key}: {problem}"));
            match is_critical(key) {
                true => findings.error(error.expected(expected)),
                false => findings.tolerate(&error.expected(expected), IGNORED),
            }
        }
        PropertyError::Refused(Fault { problem, expected }) => {
            let error = ConfigError::new(position, key, format!("{key}: {problem}"));
            findings.error(error.expected(expected));
        }
        PropertyError::NotBuilt(word) => {
            let shown = format!("<{}>", word.name);
            match check::note(&word, &shown) {
                Some((level, text)) => findings.note(level, position, word.name, text),
                None => {
                    let error = check::refusal(position, word.name, &shown, word.reason);
                    findings.error(error);
                }
            }
        }
    }
}

/// A key taken apart at its dots, but for those between two `surround`s.
fn parts(key: &str, surround: &str) -> Result<Vec<String>, Fault> {
    let mut parts = Vec::new();
    let mut rest = key;
    loop {
        let quoted = rest.strip_prefix(surround).filter(|_| !surround.is_empty());
        let (part, after) = match quoted {
            Some(inside) => inside
                .split_once(surround)
                .ok_or_else(|| Fault::new("a quoted part of the key is not closed", surround))?,
            None => rest.split_at(rest.find('.').unwrap_or(rest.len())),
        };
        parts.push(part.to_owned());
        match after.strip_prefix('.') {
            Some(more) => rest = more,
            None if after.is_empty() => return Ok(parts),
            None => {
                let problem = format!("{after} follows {surround}{part}{surround}");
                return Err(Fault::new(problem, "a dot"));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dots_part_a_key_but_not_where_they_are_surrounded() {
        let split = |key, surround| parts(key, surround).map_err(|_| ());
        let names = |all: &[&str]| Ok(all.iter().map(|it| (*it).to_owned()).collect::<Vec<_>>());
        assert_eq!(split("a.b", "\""), names(&["a", "b"]));
        assert_eq!(split("a.\"b.c\".d", "\""), names(&["a", "b.c", "d"]));
        assert_eq!(split("a.$$b.c$$", "$$"), names(&["a", "b.c"]));
        assert_eq!(split("a.\"b", "\""), Err(()));
        assert_eq!(split("a.\"b\"c", "\""), Err(()));
    }
}
