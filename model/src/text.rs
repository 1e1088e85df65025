// SPDX-License-Identifier: Apache-2.0
//! Shortens a foreign text for a log line, an error or an answer.

use std::borrow::Cow;

/// The first `characters` of a text, followed by `…` if it has more.
pub fn shortened(text: &str, characters: usize) -> Cow<'_, str> {
    match text.char_indices().nth(characters) {
        Some((end, _)) => format!("{}…", &text[..end]).into(),
        None => text.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_text_that_loses_characters_is_marked() {
        assert_eq!([2, 3].map(|it| shortened("äöü", it)), ["äö…", "äöü"]);
    }
}
