// SPDX-License-Identifier: Apache-2.0
//! The checks that need no model, one file per guarantee. The hosts apply them to every run.

pub mod fold;
pub mod topology;
pub mod turn_work;
pub mod two_disks;

use std::fmt;

/// A guarantee that the broker has violated.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Violation {
    /// The check that found it.
    pub check: &'static str,
    /// What happened.
    pub what: String,
}

impl Violation {
    /// The violation `what`, found by `check`.
    pub fn new(check: &'static str, what: String) -> Self {
        Self { check, what }
    }

    /// Its text without what differs between two runs with the same fault: numbers, names with a digit, and values in brackets.
    pub fn kind(&self) -> String {
        let mut depth = 0_usize;
        let mut is_outside = |it: &char| {
            depth += usize::from("([{".contains(*it));
            let is_outside = depth == 0;
            depth = depth.saturating_sub(usize::from(")]}".contains(*it)));
            is_outside
        };
        let outside = self.what.chars().filter(&mut is_outside);
        let text = String::from_iter(outside.take_while(|it| !";\n".contains(*it)));
        let words = text.split_whitespace().map(|word| {
            match word.contains(|it: char| it.is_ascii_digit()) {
                true => "#",
                false => word,
            }
        });
        format!("{}: {}", self.check, Vec::from_iter(words).join(" ")).replace(" ,", ",")
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.check, self.what)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kind_of_a_violation_keeps_its_words_and_drops_its_values() {
        let kind = |what: &str| Violation::new("stuck", what.to_owned()).kind();
        assert_eq!(
            kind("a0.in of node 12 keeps Content { uids: [1; 2] }, 0 in delivery; since 40"),
            "stuck: # of node # keeps Content, # in delivery"
        );
        assert_eq!(
            kind("b0: a stray ) ends\n left: 1"),
            "stuck: # a stray ) ends"
        );
    }
}
