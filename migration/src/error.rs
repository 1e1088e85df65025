// SPDX-License-Identifier: Apache-2.0
//! Why an import stops.

use std::{fmt, io};

use crate::source::FileName;

/// A record or file of Artemis that cannot be read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Unreadable {
    /// Its file.
    pub file: FileName,
    /// Its offset there, in bytes.
    pub offset: u64,
    /// What it is and what is wrong with it.
    pub what: String,
}

impl Unreadable {
    pub(crate) fn at(file: &FileName, offset: u64, what: impl Into<String>) -> Self {
        let (file, what) = (file.clone(), what.into());
        Self { file, offset, what }
    }
}

impl fmt::Display for Unreadable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, offset {}: {}", self.file, self.offset, self.what)
    }
}

/// The reason for which an import has stopped.
#[derive(Debug)]
pub enum Error {
    /// [`Options::skips_unreadable`](crate::Options::skips_unreadable) would pass over it.
    Unreadable(Unreadable),
    /// The source or the sink has failed.
    Io(io::Error),
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreadable(it) => it.fmt(f),
            Self::Io(it) => it.fmt(f),
        }
    }
}

impl std::error::Error for Error {}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}
