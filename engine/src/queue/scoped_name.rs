// SPDX-License-Identifier: Apache-2.0
//! Scoped names: `NAME@ADDRESS`, for a queue whose creator may not take `NAME` from all other users of the broker.

pub(crate) const SEPARATOR: char = '@';

/// The scoped name of a queue. With an empty address, it is the start of all scoped names of `name`.
pub(crate) fn scoped(name: &str, address: &str) -> String {
    format!("{name}{SEPARATOR}{address}")
}

/// The name that the creator has asked for; `None` if this is no scoped name of the address.
pub(crate) fn plain<'a>(name: &'a str, address: &str) -> Option<&'a str> {
    name.strip_suffix(address)?.strip_suffix(SEPARATOR)
}
