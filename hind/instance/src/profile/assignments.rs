// SPDX-License-Identifier: Apache-2.0
//! The variables that a profile assigns, read without a shell.
//!
//! Quotes, continued lines, `export`, `$NAME`, `${NAME}` and `${NAME:-default}` are understood. Of conditions, only
//! `if [ -z "$NAME" ]` is evaluated; assignments under any other one apply.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// Stands in a value for what only a shell could compute, such as the output of a command.
pub const UNKNOWN: char = '\0';

/// Longest value; a profile that doubles a variable on every line must not exhaust the memory.
const VALUE_BYTES_MAX: usize = 1 << 20;

/// The variables of a profile after its last line.
pub struct Profile<'a> {
    values: BTreeMap<String, String>,
    exported: BTreeSet<String>,
    environment: &'a dyn Fn(&str) -> Option<String>,
}

impl fmt::Debug for Profile<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.values.keys()).finish()
    }
}

pub fn read<'a>(text: &str, environment: &'a dyn Fn(&str) -> Option<String>) -> Profile<'a> {
    let mut profile = Profile {
        values: BTreeMap::new(),
        exported: BTreeSet::new(),
        environment,
    };
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let mut rest = text.as_str();
    // For each open `if`, whether its current branch is taken; `None` if that is not known.
    let mut conditions: Vec<Option<bool>> = Vec::new();
    while !rest.is_empty() {
        let words = profile.command(&mut rest);
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        match words[..] {
            ["if", "[", "-z", value, "]"] => conditions.push(Some(value.is_empty())),
            ["if", ..] => conditions.push(None),
            ["fi"] => drop(conditions.pop()),
            ["else" | "elif", ..] => {
                if let Some(Some(taken)) = conditions.last_mut() {
                    *taken = !*taken;
                }
            }
            _ => {}
        }
        if !conditions.contains(&Some(false)) {
            profile.assign(&words);
        }
    }
    profile
}

impl Profile<'_> {
    pub fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }

    /// The variables that the broker would find in its environment.
    pub fn exported(&self) -> impl Iterator<Item = (String, String)> {
        let values = self.values.clone().into_iter();
        values.filter(|(name, value)| self.exported.contains(name) && !value.contains(UNKNOWN))
    }

    fn assign(&mut self, words: &[&str]) {
        let words = match words {
            ["then" | "else", words @ ..] | words => words,
        };
        let exports = words.first() == Some(&"export");
        for word in &words[usize::from(exports)..] {
            let pair = word.split_once('=').filter(|(name, _)| is_name(name));
            match pair {
                Some((name, value)) => drop(self.values.insert(name.to_owned(), value.to_owned())),
                None if !exports => return,
                None => {}
            }
            if exports {
                self.exported
                    .insert(pair.map_or(*word, |(name, _)| name).to_owned());
            }
        }
    }

    /// Takes the words of one command from `rest`, without their quotes and with their variables replaced.
    fn command(&self, rest: &mut &str) -> Vec<String> {
        let (mut words, mut word, mut quote) = (Vec::new(), None::<String>, None);
        while let Some(c) = next(rest) {
            match (c, quote) {
                ('\n' | ';', None) => break,
                (' ' | '\t', None) => words.extend(word.take()),
                ('#', None) if word.is_none() => *rest = rest.trim_start_matches(|c| c != '\n'),
                ('\\', None | Some('"')) if rest.starts_with('\n') => *rest = &rest[1..],
                _ => {
                    let word = word.get_or_insert_default();
                    match (c, quote) {
                        ('"' | '\'', None) => quote = Some(c),
                        _ if quote == Some(c) => quote = None,
                        (_, Some('\'')) => word.push(c),
                        ('\\', _) if quote.is_none() || rest.starts_with(['"', '$', '`', '\\']) => {
                            word.extend(next(rest))
                        }
                        ('$' | '`', _) if word.len() > VALUE_BYTES_MAX => word.push(UNKNOWN),
                        ('$', _) => word.push_str(&self.expansion(rest)),
                        ('`', _) => {
                            until(rest, '`');
                            word.push(UNKNOWN);
                        }
                        _ => word.push(c),
                    }
                }
            }
        }
        words.extend(word);
        words
    }

    /// Takes what follows a `$` from `rest`, and returns its value.
    fn expansion(&self, rest: &mut &str) -> String {
        let (name, default) = if rest.starts_with('(') {
            (until(rest, ')'), "")
        } else if rest.starts_with('{') {
            let inside = &until(rest, '}')[1..];
            inside.split_once(":-").unwrap_or((inside, ""))
        } else {
            let (name, after) =
                rest.split_at(rest.find(|c| !is_name_letter(c)).unwrap_or(rest.len()));
            *rest = after;
            (name, "")
        };
        let value = self
            .values
            .get(name)
            .cloned()
            .or_else(|| (self.environment)(name));
        match value.filter(|value| !value.is_empty()) {
            Some(value) if value.len() <= VALUE_BYTES_MAX => value,
            None if is_name(name) && !default.contains(['$', '`', '"', '\'']) => default.to_owned(),
            _ => UNKNOWN.to_string(),
        }
    }
}

fn next(rest: &mut &str) -> Option<char> {
    let mut chars = rest.chars();
    let next = chars.next();
    *rest = chars.as_str();
    next
}

/// Takes the text up to `end`, and `end` itself, from `rest`.
fn until<'a>(rest: &mut &'a str, end: char) -> &'a str {
    let (before, after) = rest.split_once(end).unwrap_or((rest, ""));
    *rest = after;
    before
}

fn is_name(text: &str) -> bool {
    text.starts_with(|c: char| !c.is_ascii_digit()) && text.chars().all(is_name_letter)
}

fn is_name_letter(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

#[cfg(test)]
mod tests {
    use super::*;

    fn environment(name: &str) -> Option<String> {
        (name == "HOME").then(|| "/h".to_owned())
    }

    #[test]
    fn an_assignment_has_the_value_that_a_shell_gives_it() {
        let rows = [
            ("#A=0\n  A=1 # note\nOTHER_A=2", "1"),
            ("A='$x; y'\"z\\\"\"\\ w", "$x; yz\" w"),
            ("export A=\"1 \\\r\n2\r3\"", "1 2\n3"),
            ("B=b; A=\"$B ${HOME}/c ${NONE:-d}$NONE\"", "b /h/c d"),
            (
                "A=1\nif [ -z \"$A\" ]; then\n A=2\nelse A=\"$A 3\"\nfi",
                "1 3",
            ),
            ("if [ \"$1\" = run ]; then A=1; fi\necho A=2", "1"),
            ("A=\"x$(host name)y `id`\"", "x\0y \0"),
        ];
        for (text, value) in rows {
            assert_eq!(read(text, &environment).get("A"), Some(value), "{text:?}");
        }
    }

    #[test]
    fn only_exported_variables_with_known_values_reach_the_broker() {
        let profile = read("A=1\nB=2\nexport B C=3 D=$(id)", &environment);
        let exported: Vec<String> = profile
            .exported()
            .map(|(name, value)| name + &value)
            .collect();
        assert_eq!(exported, ["B2", "C3"]);
    }

    #[test]
    fn no_text_panics_or_grows_without_bound() {
        let text = "if [ -z \"${A:-é}\" ]; then export A='é'\"$(x)`y`\\\n$A${\"; else fi";
        let cuts = text.char_indices().map(|(at, _)| text.split_at(at));
        for part in cuts.flat_map(<[&str; 2]>::from) {
            assert!(read(part, &environment).values.len() <= 1, "{part:?}");
        }
        let doubling = "A=x\n".to_owned() + &"A=$A$A\n".repeat(64);
        assert!(read(&doubling, &environment).values["A"].len() <= 2 * VALUE_BYTES_MAX + 1);
    }
}
