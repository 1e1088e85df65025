// SPDX-License-Identifier: Apache-2.0
//! Finds the words of a match that look like a placeholder, but are ordinary text.

use super::{Matches, PLACEHOLDERS};

impl<T> Matches<T> {
    /// The warning about the first such word, for the match of a security setting or else of an address setting.
    #[doc(hidden)]
    pub fn placeholder_warning(&self, pattern: &str, is_security: bool) -> Option<String> {
        let literal = self
            .literal_markers
            .and_then(|(open, close)| pattern.strip_prefix(open)?.strip_suffix(close));
        find(
            literal.unwrap_or(pattern),
            self.syntax.delimiter,
            is_security,
        )
    }
}

fn find(pattern: &str, delimiter: char, is_security: bool) -> Option<String> {
    let has_placeholder = |word: &str| PLACEHOLDERS.iter().any(|it| word.contains(it));
    let word = pattern
        .split(delimiter)
        .filter(|it| !(is_security && PLACEHOLDERS.contains(it)))
        .find(|it| has_placeholder(it) || resembles_placeholder(it))?;
    let remedy = match (is_security, has_placeholder(word)) {
        (false, _) => "only security settings have placeholders, so use a wildcard",
        (true, true) => "{user} and {clientId} stand for a name only as a whole word of an address",
        (true, false) => "write {user} or {clientId}",
    };
    Some(format!(
        "{word} in the match {pattern} is ordinary text, and does not stand for a client's name; {remedy}"
    ))
}

/// `%u` and `%c` are Mosquitto's placeholders. Braces around digits are more likely a GUID.
fn resembles_placeholder(word: &str) -> bool {
    matches!(word, "%u" | "%c")
        || (word.contains(['{', '}']) && !word.contains(|it: char| it.is_ascii_digit()))
}
