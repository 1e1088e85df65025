// SPDX-License-Identifier: Apache-2.0
//! The parameters of links and forms.
//!
//! Names are never part of a path, where a browser would resolve `..`. A form's fixed parameters are URL-encoded into one hidden
//! field, because a browser rewrites line breaks and NUL in a field's value.

use std::hash::{BuildHasher, RandomState};
use std::sync::LazyLock;

use crate::Request;

/// The hidden field with a form's fixed parameters.
const FIXED_FIELD: &str = "fixed";
/// The longest text that a link carries, in bytes. A longer one might exceed the limits of the server or a proxy.
pub const LINKED_MAX: usize = 512;

/// Parameters in their order.
#[derive(Clone, Default, Debug)]
pub struct Parameters(Vec<(String, String)>);

impl Parameters {
    /// Reads URL-encoded parameters.
    pub fn parse(encoded: &[u8]) -> Self {
        Self(form_urlencoded::parse(encoded).into_owned().collect())
    }

    /// Those of a request's query and form, without the CSRF token.
    pub fn of(request: &Request) -> Self {
        let form = Self::parse(request.body());
        let fixed = Self::parse(form.get(FIXED_FIELD).as_bytes());
        let query = Self::parse(request.uri().query().unwrap_or_default().as_bytes());
        let all = Self([fixed.0, form.0, query.0].concat());
        all.without(FIXED_FIELD).without(super::TOKEN_FIELD)
    }

    /// Those that identify a queue or an address: its name or, if that is too long, its [`digest`].
    pub fn naming(name: &str) -> Self {
        match name.len() {
            0..=LINKED_MAX => Self::default().with("name", name),
            _ => Self::default().with("digest", &digest(name).to_string()),
        }
    }

    /// The first value of a key; empty if there is none.
    pub fn get(&self, key: &str) -> &str {
        let found = self.0.iter().find(|(own, _)| own == key);
        found.map_or("", |(_, value)| value)
    }

    /// All values of a key.
    pub fn all<'a>(&'a self, key: &'a str) -> impl Iterator<Item = &'a str> {
        let found = self.0.iter().filter(move |(own, _)| own == key);
        found.map(|(_, value)| value.as_str())
    }

    /// The number of the requested page, from 1.
    pub fn page(&self) -> u64 {
        self.get("page")
            .parse::<u32>()
            .map_or(1, |page| page.max(1).into())
    }

    /// Replaces the values of a key. An empty value removes it.
    pub fn with(self, key: &str, value: &str) -> Self {
        let mut changed = self.without(key);
        if !value.is_empty() {
            changed.0.push((key.to_owned(), value.to_owned()));
        }
        changed
    }

    /// Removes a key.
    pub fn without(mut self, key: &str) -> Self {
        self.0.retain(|(own, _)| own != key);
        self
    }

    /// The keys and values.
    pub fn pairs(&self) -> &[(String, String)] {
        &self.0
    }

    /// The URL encoding.
    pub fn encode(&self) -> String {
        let mut encoder = form_urlencoded::Serializer::new(String::new());
        encoder.extend_pairs(&self.0).finish()
    }
}

/// Stands for a name while the process runs. It is keyed, so that a client cannot choose two names with one digest.
pub fn digest(name: &str) -> u64 {
    static KEY: LazyLock<RandomState> = LazyLock::new(RandomState::new);
    KEY.hash_one(name)
}
