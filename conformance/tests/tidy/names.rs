// SPDX-License-Identifier: Apache-2.0
//! Refused names: vague words such as `utils`, and private words for which the field has a standard term.

use crate::source::{Source, identifier, is_name};
use crate::tree::{File, table};

const EMPTY_MODULES: &[&str] = &[
    "helpers", "helper", "utils", "util", "common", "misc", "types", "impls", "stuff",
];
const EMPTY_ENDINGS: &[&str] = &["Impl", "Manager", "Helper", "Utils"];
/// Metaphors for which the field has a term, such as `caretaker` for a supervisor.
const PRIVATE_WORDS: &str = "bell booth brain caretaker choosy chore desk doomed door elector electorate errand \
    farewell gift heir hoard home house lending lull muster parting patience said seam seat spell succession sweep \
    talk turning wish";
const PRODUCT: &str = "Hind";
const TYPE_WORDS: &[&str] = &["struct", "enum", "trait", "type", "union"];

/// The keywords of items whose names are checked for private words only.
const OTHER_KEYWORDS: &[&str] = &["fn", "const", "static", "mod"];

/// Modules, test files, types, functions, constants and non-public fields whose name is refused.
pub fn findings(files: &[File]) -> Vec<String> {
    let allowed: Vec<String> = table("names_allowed.txt").into_iter().flatten().collect();
    let mut findings = Vec::new();
    for file in files.iter().filter(|file| file.is_rust()) {
        findings.extend(module_name(&file.path, &allowed));
        if numbered_test(&file.path) {
            findings.push(format!(
                "{}: a test file is named by its situation, not by a number",
                file.path
            ));
        }
        // The deprecated names in compat.rs keep programs for earlier releases compiling.
        if !file.path.ends_with("/compat.rs") {
            findings.extend(item_names(file, &allowed));
        }
    }
    findings.extend(second_editions(files));
    findings
}

fn item_names(file: &File, allowed: &[String]) -> Vec<String> {
    let source = Source::new(&file.text);
    let items = |keywords: &'static [&'static str]| {
        keywords.iter().flat_map(|keyword| source.items(keyword))
    };
    let types = items(TYPE_WORDS).map(|(at, name)| (at, type_name(&name, allowed), name));
    let others = items(OTHER_KEYWORDS)
        .chain(non_public_fields(&source))
        .map(|(at, name)| (at, private_word(&name, allowed), name));
    types
        .chain(others)
        .filter_map(|(at, reason, name)| {
            reason.map(|reason| format!("{}:{}: {name}: {reason}", file.path, source.line(at)))
        })
        .collect()
}

/// The named fields of structs, except `pub` fields of `pub` structs: renaming those would break other programs.
fn non_public_fields(source: &Source) -> Vec<(usize, String)> {
    let is_public = |at: usize| source.code[..at].split_whitespace().next_back() == Some("pub");
    let mut fields = Vec::new();
    for at in source.words("struct") {
        let Some(body) = source.body(at) else {
            continue;
        };
        for (colon, _) in source.code[body.clone()].match_indices(": ") {
            let before = &source.code[..body.start + colon];
            let start = before.trim_end_matches(is_name).len();
            if !(is_public(at) && is_public(start)) {
                fields.extend(identifier(&before[start..]).map(|name| (start, name)));
            }
        }
    }
    fields
}

fn module_name(path: &str, allowed: &[String]) -> Option<String> {
    let module = path.trim_end_matches(".rs");
    if let Some(reason) = private_word(module, allowed) {
        return Some(format!("{path}: {reason}"));
    }
    let empty = module
        .split('/')
        .find(|part| EMPTY_MODULES.contains(part))?;
    Some(format!("{path}: `{empty}` says nothing; name the noun"))
}

/// The words of a name in any of Rust's styles, in lower case, with a space before and after each.
fn spaced_words(name: &str) -> String {
    let mut spaced = String::from(" ");
    let mut letters = name.chars().peekable();
    let mut previous = ' ';
    while let Some(letter) = letters.next() {
        let next_is_lower = letters.peek().is_some_and(|next| next.is_lowercase());
        let starts_word = letter.is_uppercase() && (!previous.is_uppercase() || next_is_lower);
        if (starts_word || !letter.is_alphabetic()) && !spaced.ends_with(' ') {
            spaced.push(' ');
        }
        if letter.is_alphabetic() {
            spaced.push(letter.to_ascii_lowercase());
        }
        previous = letter;
    }
    format!("{} ", spaced.trim_end())
}

/// The advice for a name that holds a private word, in any inflection, outside the `allowed` terms.
fn private_word(name: &str, allowed: &[String]) -> Option<String> {
    let refused_in = |words: &str| {
        words.split_whitespace().find_map(|word| {
            let mut stems = ["", "s", "es", "ed", "ing"]
                .iter()
                .filter_map(|ending| word.strip_suffix(ending));
            stems.find_map(|stem| PRIVATE_WORDS.split(' ').find(|private| *private == stem))
        })
    };
    let words = spaced_words(name);
    refused_in(&words)?;
    let rest = allowed
        .iter()
        .fold(words, |words, term| words.replace(&spaced_words(term), " "));
    refused_in(&rest).map(|word| format!("use the standard term for `{word}`"))
}

fn type_name(name: &str, allowed: &[String]) -> Option<String> {
    if allowed.iter().any(|term| term == name) {
        return None;
    }
    let ending = EMPTY_ENDINGS
        .iter()
        .find(|ending| name.ends_with(**ending) && name != **ending);
    match ending {
        Some(ending) => Some(format!("no type is called `*{ending}`")),
        None if name.starts_with(PRODUCT) => {
            Some("the product's name is not part of a type's".to_owned())
        }
        None => private_word(name, allowed),
    }
}

/// `test_12.rs`, `issue_3.rs`, `case4.rs`, `t07.rs` and the like.
fn numbered_test(path: &str) -> bool {
    let Some((folder, name)) = path.rsplit_once('/') else {
        return false;
    };
    let stem = name.trim_end_matches(".rs");
    let word = stem
        .trim_end_matches(|c: char| c.is_ascii_digit())
        .trim_end_matches('_');
    let numbered = word.len() < stem.len()
        && [
            "test", "tests", "issue", "case", "bug", "t", "part", "step", "",
        ]
        .contains(&word);
    format!("{folder}/").contains("tests/") && (numbered || stem.starts_with("issue"))
}

/// `foo2.rs` beside `foo.rs`.
fn second_editions(files: &[File]) -> Vec<String> {
    let paths: Vec<&str> = files
        .iter()
        .filter(|file| file.is_rust())
        .map(|file| file.path.as_str())
        .collect();
    let second = |path: &&&str| {
        let stem = path.trim_end_matches(".rs");
        let first = stem.trim_end_matches(|c: char| c.is_ascii_digit());
        first.len() < stem.len()
            && paths.contains(&format!("{}.rs", first.trim_end_matches('_')).as_str())
    };
    paths
        .iter()
        .filter(second)
        .map(|path| format!("{path}: a second edition beside the first; name the difference"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_names_are_found_and_nouns_pass() {
        let file = File::new;
        let empty = [
            file("engine/src/utils.rs", ""),
            file("engine/src/misc/mod.rs", ""),
            file("engine/src/a.rs", "pub struct JournalManager;"),
            file("engine/src/b.rs", "enum QueueImpl<T> {}"),
            file("engine/src/c.rs", "struct HindBroker;"),
            file("engine/tests/issue_3.rs", ""),
            file("engine/tests/stomp/case12.rs", ""),
            file("engine/src/b2.rs", ""),
            file("engine/src/d.rs", "struct LoginDesk;"),
            file("engine/src/open_doors.rs", ""),
        ];
        assert_eq!(
            findings(&empty).len(),
            empty.len(),
            "{:#?}",
            findings(&empty)
        );
        let nouns = [
            file(
                "engine/src/divert.rs",
                "struct Divert; // struct FooManager\nenum Behind {}",
            ),
            file("engine/tests/stomp/version_1_2.rs", ""),
            file("protocols/mqtt/src/codec/v5.rs", ""),
        ];
        assert!(findings(&nouns).is_empty(), "{:#?}", findings(&nouns));
    }

    #[test]
    fn a_private_word_is_found_in_every_kind_of_name() {
        let refused = [
            "fn go_on_sweeping() {}",
            "#[test]\nfn a_lull_ends_the_batch() {}",
            "trait T { fn wishes(&self); }",
            "const PATIENCE_MS: u64 = 1;",
            "static BELLS: u8 = 0;",
            "mod seats {}",
            "struct TLSDoor;",
            "pub struct A { home: u64 }",
            "pub struct A { pub(crate) doomed: Vec<u8> }",
            "pub(crate) struct A { pub said: u8 }",
            "fn artemis_home_door() {}",
        ];
        for text in refused {
            let found = findings(&[File::new("engine/src/a.rs", text)]);
            assert_eq!(found.len(), 1, "{text}: {found:?}");
        }
    }

    #[test]
    fn real_terms_public_fields_and_deprecated_names_pass() {
        let files = [
            File::new("cli/src/a.rs", "const ARTEMIS_HOME: &str = \"door\";"),
            File::new("cli/src/b.rs", "fn finds_the_home_directory() {}"),
            File::new("cli/src/c.rs", "fn housekeeping_is_seamless() {}"),
            File::new("cli/src/d.rs", "pub struct A { pub home: u64 }"),
            File::new("cli/src/compat.rs", "impl A { pub fn sweep() {} }"),
        ];
        assert!(findings(&files).is_empty(), "{:#?}", findings(&files));
    }
}
