// SPDX-License-Identifier: Apache-2.0
//! An error with its position in one of an instance's auxiliary files, such as login.config.

use std::fmt;

/// An error at a line and column. A parser returns all errors of a file; its caller adds the file name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileError {
    /// Counted from 1.
    pub line: u32,
    /// Counted from 1, in characters.
    pub column: u32,
    /// What was found and what was expected, without the place.
    pub message: String,
}

impl FileError {
    pub fn at(line: u32, column: u32, message: impl Into<String>) -> Self {
        Self {
            line,
            column,
            message: message.into(),
        }
    }
}

impl fmt::Display for FileError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}: {}", self.line, self.column, self.message)
    }
}

impl std::error::Error for FileError {}
