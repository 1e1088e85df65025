// SPDX-License-Identifier: Apache-2.0
//! Parsing of acceptor URI parameters, shared by all protocols.

use std::fmt;
use std::sync::Arc;

/// An acceptor parameter with an invalid value.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BadOption {
    /// The key, as it was written.
    pub key: String,
    /// The value, as it was written.
    pub value: String,
    /// A description of the valid values.
    pub expected: &'static str,
}

impl fmt::Display for BadOption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}: expected {}", self.key, self.value, self.expected)
    }
}

impl std::error::Error for BadOption {}

/// Calls `set` for each key and value. `set` ignores the keys of other protocols and of the transport: the configuration
/// reports those that are unknown.
///
/// # Errors
/// The first value that `set` rejects, with what it expected.
pub fn read<'a>(
    parameters: impl IntoIterator<Item = (&'a str, &'a str)>,
    mut set: impl FnMut(&str, &str) -> Result<(), &'static str>,
) -> Result<(), BadOption> {
    for (key, value) in parameters {
        set(key, value).map_err(|expected| BadOption {
            key: key.to_owned(),
            value: value.to_owned(),
            expected,
        })?;
    }
    Ok(())
}

/// Parses `true` or `false`, ignoring case.
///
/// # Errors
/// A description of the valid values.
pub fn truth(value: &str) -> Result<bool, &'static str> {
    match value {
        _ if value.eq_ignore_ascii_case("true") => Ok(true),
        _ if value.eq_ignore_ascii_case("false") => Ok(false),
        _ => Err("true or false"),
    }
}

/// Parses a comma-separated list of prefixes.
pub fn prefixes(value: &str) -> Vec<Arc<str>> {
    value
        .split(',')
        .map(str::trim)
        .filter(|prefix| !prefix.is_empty())
        .map(Arc::from)
        .collect()
}
