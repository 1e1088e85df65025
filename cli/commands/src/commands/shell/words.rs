// SPDX-License-Identifier: Apache-2.0
//! A line as words, with the quotes of a Unix shell.

use crate::failure::Failure;

/// Words between blanks; `'…'` and `"…"` hold blanks together, `\` takes the next character as it is, except between
/// single quotes.
pub fn split(line: &str) -> Result<Vec<String>, Failure> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut quote = None;
    let mut characters = line.chars();
    while let Some(c) = characters.next() {
        match (c, quote) {
            (c, Some(open)) if c == open => quote = None,
            ('\\', None | Some('"')) => word
                .get_or_insert_default()
                .push(characters.next().unwrap_or('\\')),
            ('\'' | '"', None) => {
                quote = Some(c);
                word.get_or_insert_default();
            }
            (c, None) if c.is_whitespace() => words.extend(word.take()),
            (c, _) => word.get_or_insert_default().push(c),
        }
    }
    if let Some(open) = quote {
        return Err(Failure::new(format!("A quote is not closed: {open}")));
    }
    words.extend(word);
    Ok(words)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_hold_words_together() {
        for (line, expected) in [
            ("a  b\tc", vec!["a", "b", "c"]),
            (
                "--message 'it is' \"a \\\" b\" c\\ d",
                vec!["--message", "it is", "a \" b", "c d"],
            ),
            ("x'' '' \"\"", vec!["x", "", ""]),
            ("  ", vec![]),
        ] {
            assert_eq!(split(line).expect(line), expected);
        }
        assert!(split("a 'b").is_err());
    }
}
