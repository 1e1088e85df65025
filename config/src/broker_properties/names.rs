// SPDX-License-Identifier: Apache-2.0
//! The property names that differ from broker.xml in more than letter case and hyphens.

use crate::vocabulary::{ADDITIONS, ROOT, Vocabulary, Word, rows};

const TABLE: &str = include_str!("../../vocabulary/properties.tsv");

/// `vocabulary/properties.tsv`.
pub(super) struct Names {
    /// The type that a property belongs to, its name, and where it is in broker.xml.
    rows: Vec<Vec<&'static str>>,
}

impl Names {
    pub fn new() -> Self {
        Self {
            rows: rows(TABLE).collect(),
        }
    }

    /// How Artemis spells `property`, and the way from an element of type `of` to what it says, in words parted by `/`; `.` for the element
    /// itself, `-` for nowhere; `?` after a word that must be there already.
    pub fn target(&self, of: &str, property: &str) -> Option<(&'static str, &'static str)> {
        let is_it = |row: &&Vec<&str>| row[0] == of && row[1].eq_ignore_ascii_case(property);
        self.rows.iter().find(is_it).map(|row| (row[1], row[2]))
    }

    /// Whether only Hind has a word.
    pub fn is_own(of: &str, word: &Word) -> bool {
        rows(ADDITIONS).any(|row| row[0] == of && row[2] == word.name)
    }

    /// The property by which Artemis knows a word, if it has one. `is_of_journal`: the key has named a type of journal.
    pub fn of_artemis(&self, of: &str, word: &str, is_of_journal: bool) -> Option<String> {
        const NO_PROPERTY: [&str; 7] = [
            "last-value-queue",
            "forward-when-no-consumers",
            "transformer-class-name",
            "check-for-live-server",
            "queues",
            "anycast",
            "multicast",
        ];
        let by_journal = [
            "journal-buffer-size",
            "journal-buffer-timeout",
            "journal-max-io",
        ]
        .contains(&word);
        match of == ROOT && by_journal && !is_of_journal {
            true => Some(format!("{0}_AIO or {0}_NIO", self.property(of, word))),
            false => (!NO_PROPERTY.contains(&word)).then(|| self.property(of, word)),
        }
    }

    /// The property that leads to `path` from an element of type `of`: the reverse of [`Names::target`].
    pub fn property(&self, of: &str, path: &str) -> String {
        /// The names with an abbreviation, and those that are preferred to the table's.
        const SPELLED: [&str; 16] = [
            "addressSettings",
            "allowFailBack",
            "wildcardRoutingEnabled",
            "connectionTTL",
            "connectionTTLOverride",
            "HA",
            "IDCacheSize",
            "JMXDomain",
            "JMXManagementEnabled",
            "JMXNotificationEnabled",
            "JMXUseBrokerName",
            "journalMaxIO",
            "networkCheckNIC",
            "pageMaxConcurrentIO",
            "persistIDCache",
            "sendToDLAOnNoRoute",
        ];
        let plain = camel(path);
        let spelled = SPELLED
            .into_iter()
            .find(|it| it.eq_ignore_ascii_case(&plain));
        let listed = || {
            let is_it = |row: &&Vec<&str>| row[0] == of && row[2].replace('?', "") == path;
            self.rows.iter().find(is_it).map(|row| row[1])
        };
        spelled.or_else(listed).map_or(plain, str::to_owned)
    }

    /// Whether the values inside the child `name` are properties of its parent, whose type is `of`.
    pub fn is_flattened(&self, of: &str, name: &str) -> bool {
        let mut own = self.rows.iter().filter(|row| row[0] == of);
        own.any(|row| {
            row[2]
                .split_once('/')
                .is_some_and(|(first, _)| first.trim_end_matches('?') == name)
        })
    }

    /// How the properties of type `of` are written.
    pub fn all(&self, of: &str, vocabulary: &Vocabulary) -> Vec<String> {
        let own = self.rows.iter().filter(|row| row[0] == of);
        let words = vocabulary.words(of).iter().map(|word| camel(word.name));
        own.map(|row| row[1].to_owned()).chain(words).collect()
    }
}

/// Whether a property is called as `word` is, but for hyphens and letter case.
pub(super) fn is_same(word: &Word, property: &str) -> bool {
    let letters = |text: &str| -> String {
        let kept = text.chars().filter(|letter| *letter != '-');
        kept.map(|letter| letter.to_ascii_lowercase()).collect()
    };
    letters(word.name) == letters(property)
}

/// `journal-file-size` as Java writes it.
fn camel(word: &str) -> String {
    let mut parts = word.split('-');
    let mut name = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (first, rest) = part.split_at(part.chars().next().map_or(0, char::len_utf8));
        name.push_str(&first.to_ascii_uppercase());
        name.push_str(rest);
    }
    name
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::Kind;

    #[test]
    fn every_row_leads_from_a_type_to_one_of_its_words() {
        let (names, vocabulary) = (Names::new(), Vocabulary::new());
        assert!(names.rows.len() > 40);
        for row in &names.rows {
            let [mut of, property, target] = row[..] else {
                panic!("{row:?}");
            };
            assert!(!vocabulary.words(of).is_empty(), "{of} of {property}");
            for name in target.split('/').filter(|name| !["-", "."].contains(name)) {
                let name = name.trim_end_matches('?');
                let mut words = vocabulary.words(of).iter();
                let word = words.find(|word| word.name == name);
                let word = word.unwrap_or_else(|| panic!("{name} of {property}"));
                if let Kind::Elements(inner) = word.value.kind {
                    of = inner;
                }
            }
        }
    }

    #[test]
    fn a_word_of_xml_is_written_as_java_does() {
        assert_eq!(camel("journal-file-size"), "journalFileSize");
        assert_eq!(camel("name"), "name");
    }
}
