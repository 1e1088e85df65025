// SPDX-License-Identifier: Apache-2.0
//! What the host and the other brokers of the pair report about their files. The host has removed the secrets.

use std::collections::BTreeMap;
use std::sync::Arc;

/// Values by their names.
pub type Values = BTreeMap<String, String>;

/// The state of this broker's files.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FileReport {
    /// The broker replicates or shares a store.
    pub is_paired: bool,
    /// Each setting that is not in force as it is written: its name, its value in the files, and that in force.
    pub pending: Vec<(String, Option<String>, Option<String>)>,
    /// The files have changed since the last reload.
    pub awaits_reload: bool,
    /// The part that the other brokers of the pair get.
    pub shared: Arc<SharedFiles>,
}

/// What the brokers of a pair compare.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SharedFiles {
    /// Why the files cannot be loaded.
    pub errors: Vec<FileError>,
    /// The loaded settings, without those that differ by design. `None` if they are too large.
    pub settings: Option<Values>,
    /// The roles of each user. `None` if they are too large or cannot be read.
    pub users: Option<Values>,
}

impl SharedFiles {
    /// The most bytes in the names and values of the settings, and in those of the users.
    pub const BYTES_MAX: usize = 1 << 20;
}

/// An error in a configuration file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FileError {
    /// The file, with line and column if they are known.
    pub position: String,
    /// It can quote the file, so only administrators see it.
    pub text: String,
}

/// Another broker of the pair that is connected.
#[derive(Clone, Debug)]
pub struct PeerFiles {
    /// `host:port`.
    pub address: Arc<str>,
    /// `None` if it has reported nothing.
    pub files: Option<Arc<SharedFiles>>,
}

/// The names whose values differ, with both values.
pub fn differing<'a>(
    one: &'a Values,
    other: &'a Values,
) -> impl Iterator<Item = (&'a str, Option<&'a str>, Option<&'a str>)> {
    let names = one
        .keys()
        .chain(other.keys().filter(|it| !one.contains_key(*it)));
    names.filter_map(move |name| {
        let [one, other] = [one, other].map(|it| it.get(name).map(String::as_str));
        (one != other).then_some((name.as_str(), one, other))
    })
}
