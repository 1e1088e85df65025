// SPDX-License-Identifier: Apache-2.0
//! The crate's error type.

use std::fmt;

/// Why a broker cannot be loaded, started or reached, or why it failed.
///
/// The text is for people and may change. It includes the underlying error.
#[derive(Clone)]
pub struct Error {
    kind: ErrorKind,
    text: String,
}

/// The category of an [`Error`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum ErrorKind {
    /// The configuration is invalid or unreadable. The text has one line for each fault, with its file and position.
    Config,
    /// The broker could not start, or stopped after a failure: for example a port in use, or a damaged journal.
    Failed,
    /// The broker has stopped in order, so it has no addresses.
    Stopped,
    /// The broker runs, but did not begin to take clients in time.
    TimedOut,
}

impl Error {
    pub(crate) fn new(kind: ErrorKind, text: impl fmt::Display) -> Self {
        let text = text.to_string();
        Self { kind, text }
    }

    pub(crate) fn config(text: impl fmt::Display) -> Self {
        Self::new(ErrorKind::Config, text)
    }

    pub(crate) fn failed(text: impl fmt::Display) -> Self {
        Self::new(ErrorKind::Failed, text)
    }

    /// The category of this error.
    pub fn kind(&self) -> ErrorKind {
        self.kind
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// `unwrap` and `?` in a test print this form, so it does not escape the text.
impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {}", self.kind, self.text)
    }
}

impl std::error::Error for Error {}
