// SPDX-License-Identifier: Apache-2.0
//! The `-Dname=value` words by which an instance's profile defines variables for its configuration files.

pub mod assignments;

use hind_config::properties_file::PropertiesFile;
use std::fs;
use std::path::Path;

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

/// Definitions in force, the last of a name counts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Definitions(Vec<(String, String)>);

impl Definitions {
    /// What the launcher has put in the environment after it ran the profile as the shell script it is.
    pub fn from_environment() -> Self {
        let mut definitions = Self::default();
        for source in SOURCES {
            definitions.take(&std::env::var(source).unwrap_or_default());
        }
        definitions
    }

    /// For a program that was started without the launcher: the assignments of `etc/artemis.profile`, of which nothing
    /// is executed, and then the environment. Variables that the profile exports are defined too.
    pub fn from_profile(etc: &Path) -> Self {
        Self::from_text(etc, &text(etc))
    }

    /// As [`Self::from_profile`], for a profile with this text.
    pub fn from_text(etc: &Path, text: &str) -> Self {
        let environment = |name: &str| std::env::var(name).ok();
        let from_launcher = |name: &str| match name {
            "ARTEMIS_INSTANCE" => Some(etc.parent()?.to_string_lossy().into_owned()),
            "ARTEMIS_INSTANCE_ETC" => Some(etc.to_string_lossy().into_owned()),
            _ => environment(name),
        };
        let profile = assignments::read(text, &from_launcher);
        let mut definitions = Self(profile.exported().collect());
        for source in SOURCES {
            definitions.take(profile.get(source).unwrap_or_default());
            definitions.take(&environment(source).unwrap_or_default());
        }
        definitions
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        self.0
            .iter()
            .rfind(|(known, _)| known == name)
            .map(|(_, value)| value.as_str())
    }

    /// All of them, in their order.
    pub fn all(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = self.0.iter();
        all.map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// Defines a name that nothing else defines.
    pub fn define_if_absent(&mut self, name: &str, value: &str) {
        if self.get(name).is_none() {
            self.0.push((name.to_owned(), value.to_owned()));
        }
    }

    fn take(&mut self, words: &str) {
        for word in words
            .split_whitespace()
            .filter(|word| !word.contains(assignments::UNKNOWN))
        {
            if let Some((name, value)) = word
                .strip_prefix("-D")
                .and_then(|word| word.split_once('='))
            {
                self.0.push((name.to_owned(), value.to_owned()));
            }
        }
    }
}

/// The value of the first of `names` that is set: in the environment, or else by the profile. A launcher does not export all
/// variables of the profile.
pub fn variable(etc: &Path, names: &[&str]) -> Option<String> {
    let environment = |name: &str| std::env::var(name).ok();
    let profile = assignments::read(&text(etc), &environment);
    let value = |name: &&str| environment(name).or_else(|| profile.get(name).map(str::to_owned));
    names.iter().find_map(value)
}

fn text(etc: &Path) -> String {
    PropertiesFile::decode(&fs::read(etc.join("artemis.profile")).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_definition_of_a_name_counts() {
        let mut definitions = Definitions::default();
        definitions.take("-Xmx2G -Da=1 -Dab=2 -Da=3=4 -D");
        assert_eq!(
            (definitions.get("a"), definitions.get("ab")),
            (Some("3=4"), Some("2"))
        );
        assert_eq!(definitions.get("b"), None);
    }
}
