// SPDX-License-Identifier: Apache-2.0
//! The one source of randomness: the operating system's.

use std::io;

/// A seed for one connection.
///
/// # Errors
/// The system provides no randomness, for example because a sandbox forbids it.
pub fn seed() -> io::Result<u64> {
    bytes().map(u64::from_ne_bytes)
}

/// A seed for a node.
///
/// # Errors
/// As [`seed`].
pub fn node_seed() -> io::Result<u128> {
    bytes().map(u128::from_ne_bytes)
}

#[doc(hidden)]
pub fn bytes<const N: usize>() -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|error| io::Error::other(error.to_string()))?;
    Ok(bytes)
}
