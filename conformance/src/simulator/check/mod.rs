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
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.check, self.what)
    }
}
