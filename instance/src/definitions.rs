// SPDX-License-Identifier: Apache-2.0
//! What a launcher passes to the broker: its environment, and the `-Dname=value` words in that.

use crate::profile::Environment;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, Mutex};

/// The variables that hold such words; of two definitions the later variable's counts. The first two are read by the JVM
/// itself, and are where operators for Kubernetes put theirs.
pub const SOURCES: [&str; 6] = [
    "JAVA_TOOL_OPTIONS",
    "JDK_JAVA_OPTIONS",
    "JAVA_ARGS",
    "ARTEMIS_CLUSTER_PROPS",
    "DEBUG_ARGS",
    "JAVA_ARGS_APPEND",
];

/// Those that follow the launcher's own options on the JVM's command line, and so override them.
const OVERRIDING: [&str; 3] = ["ARTEMIS_CLUSTER_PROPS", "DEBUG_ARGS", "JAVA_ARGS_APPEND"];

/// Definitions in force, the last of a name counts.
#[derive(Clone, Default)]
pub struct Definitions {
    words: Vec<(String, String)>,
    environment: Environment,
    /// The defined names whose values were asked for.
    read: Arc<Mutex<BTreeSet<String>>>,
}

/// Leaves out the values, which may be passwords.
impl fmt::Debug for Definitions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.all().map(|it| it.0)).finish()
    }
}

impl Definitions {
    pub fn of(environment: Environment) -> Self {
        let words = words_of(&environment, &SOURCES);
        let words = words.map(|(name, value)| (name.to_owned(), value.to_owned()));
        Self {
            words: words.collect(),
            environment,
            read: Arc::default(),
        }
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        let word = self.words.iter().rfind(|(known, _)| known == name);
        if word.is_some()
            && let Ok(mut read) = self.read.lock()
        {
            read.insert(name.to_owned());
        }
        word.map(|(_, value)| value.as_str())
    }

    /// Whether [`Self::get`] has returned the value of this name.
    pub(crate) fn was_read(&self, name: &str) -> bool {
        self.read.lock().is_ok_and(|read| read.contains(name))
    }

    /// A property that Artemis's launcher defines itself, so that `JAVA_ARGS` cannot change it.
    pub fn overriding(&self, name: &str) -> Option<&str> {
        let words = words_of(&self.environment, &OVERRIDING).filter(|(known, _)| *known == name);
        words.last().map(|(_, value)| value)
    }

    /// A variable of the broker's environment.
    pub fn variable(&self, name: &str) -> Option<&str> {
        self.environment.get(name).map(String::as_str)
    }

    /// All of them, in their order.
    pub fn all(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = self.words.iter();
        all.map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// The definitions and variables that `other` has, and that these lack.
    pub fn lacking<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a str> {
        let names = other.all().map(|(name, _)| name);
        let names = names.chain(other.environment.keys().map(String::as_str));
        names.filter(|name| self.all().all(|it| it.0 != *name) && self.variable(name).is_none())
    }

    /// Defines a name that nothing else defines.
    pub fn define_if_absent(&mut self, name: &str, value: &str) {
        if self.get(name).is_none() {
            self.words.push((name.to_owned(), value.to_owned()));
        }
    }
}

fn words_of<'a>(
    environment: &'a Environment,
    sources: &'static [&'static str],
) -> impl Iterator<Item = (&'a str, &'a str)> {
    let texts = sources.iter().filter_map(|name| environment.get(*name));
    let words = texts.flat_map(|text| text.split_whitespace());
    words.filter_map(|word| word.strip_prefix("-D")?.split_once('='))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_definition_of_a_name_counts() {
        let environment = [
            ("JAVA_ARGS", "-Xmx2G -Da=1 -Dab=2 -Da=3=4 -Dc=5 -D"),
            ("DEBUG_ARGS", "-Dc=6"),
        ];
        let definitions = Definitions::of(environment.map(|(a, b)| (a.into(), b.into())).into());
        let values = ["a", "ab", "c", "b"].map(|name| definitions.get(name));
        assert_eq!(values, [Some("3=4"), Some("2"), Some("6"), None]);
        let values = ["a", "c"].map(|name| definitions.overriding(name));
        assert_eq!(values, [None, Some("6")]);
    }
}
