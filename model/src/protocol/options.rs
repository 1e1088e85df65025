// SPDX-License-Identifier: Apache-2.0
//! What may follow `?` in an acceptor's URI: the part that is the same in every protocol.

use std::fmt;
use std::sync::Arc;

/// A parameter whose value makes no sense.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BadOption {
    /// The key, as it was written.
    pub key: String,
    /// The value, as it was written.
    pub value: String,
    /// What would have made sense.
    pub expected: &'static str,
}

impl fmt::Display for BadOption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}: expected {}", self.key, self.value, self.expected)
    }
}

impl std::error::Error for BadOption {}

/// Gives each key and value to `set`, which passes over keys of other protocols and of the transport: whether a key is
/// known at all is the configuration's question.
///
/// # Errors
/// The first value of which `set` says what it expected instead.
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

/// True or false, in capital or small letters.
///
/// # Errors
/// What was expected, if it is neither.
pub fn truth(value: &str) -> Result<bool, &'static str> {
    match value {
        _ if value.eq_ignore_ascii_case("true") => Ok(true),
        _ if value.eq_ignore_ascii_case("false") => Ok(false),
        _ => Err("true or false"),
    }
}

/// The prefixes of a list, separated by commas.
pub fn prefixes(value: &str) -> Vec<Arc<str>> {
    value
        .split(',')
        .map(str::trim)
        .filter(|prefix| !prefix.is_empty())
        .map(Arc::from)
        .collect()
}
