// SPDX-License-Identifier: Apache-2.0
//! The regular expressions of a connection router.

use std::sync::Arc;

use fancy_regex::{Regex, RegexBuilder};

/// The longest expression, in bytes.
const LENGTH_MAX: usize = 16 * 1024;
/// The memory of a compiled expression, in bytes.
const SIZE_MAX: usize = 4 << 20;
/// The backtracking steps for one key. Only look-around and back-references need any.
const STEPS_MAX: usize = 100_000;

/// A `key-filter` or `local-target-filter`. A key that takes too many backtracking steps does not match.
#[derive(Clone, Debug)]
pub struct Filter {
    text: Arc<str>,
    anywhere: Arc<Regex>,
    whole: Arc<Regex>,
}

impl Filter {
    /// Compiles an expression; `None` if it is blank.
    ///
    /// # Errors
    /// Why it is invalid or too large.
    pub fn parse(text: &str) -> Result<Option<Self>, String> {
        if text.trim().is_empty() {
            return Ok(None);
        }
        if text.len() > LENGTH_MAX {
            return Err(format!("it is longer than {LENGTH_MAX} bytes"));
        }
        let compile = |pattern: &str| {
            let mut builder = RegexBuilder::new(pattern);
            builder.backtrack_limit(STEPS_MAX);
            builder.delegate_size_limit(SIZE_MAX);
            builder.build().map(Arc::new).map_err(|it| it.to_string())
        };
        Ok(Some(Self {
            anywhere: compile(text)?,
            whole: compile(&format!(r"\A(?:{text})\z"))?,
            text: text.into(),
        }))
    }

    /// The expression as it was written.
    pub fn text(&self) -> &Arc<str> {
        &self.text
    }

    /// The first part of `value` that matches.
    pub fn find<'a>(&self, value: &'a str) -> Option<&'a str> {
        Some(self.anywhere.find(value).ok()??.as_str())
    }

    /// Whether all of `key` matches.
    pub fn matches(&self, key: &str) -> bool {
        self.whole.is_match(key).unwrap_or(false)
    }
}

impl PartialEq for Filter {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Filter {}

#[cfg(test)]
mod tests {
    use super::*;

    fn filter(text: &str) -> Filter {
        Filter::parse(text).expect("valid").expect("not blank")
    }

    #[test]
    fn find_takes_a_part_and_matches_needs_the_whole_key() {
        assert_eq!(filter("^.{3}").find("FOO_1"), Some("FOO"));
        assert_eq!(filter(r"(?<=-)\d+").find("app-42-x"), Some("42"));
        assert_eq!(filter("^.{3}").find("FO"), None);
        let keys = ["NULL", "1", "10", "NULL1"];
        assert_eq!(
            keys.map(|it| filter("NULL|1").matches(it)),
            [true, true, false, false]
        );
        assert!(filter("(?i)(?!foo).*").matches("bar") && !filter("(?i)(?!foo).*").matches("FOO"));
    }

    #[test]
    fn a_key_that_needs_exponential_backtracking_does_not_match() {
        assert!(!filter(r"((?=a)a|a)+\1b").matches(&"a".repeat(200)));
    }

    #[test]
    fn an_invalid_or_huge_expression_is_refused_and_a_blank_one_is_none() {
        for text in [
            "(",
            "a)|(b",
            "((a{1000}){1000}){1000}",
            &"a".repeat(LENGTH_MAX + 1),
        ] {
            assert!(Filter::parse(text).is_err(), "{text:.20}");
        }
        assert_eq!(Filter::parse(" "), Ok(None));
    }
}
