// SPDX-License-Identifier: Apache-2.0
//! The name of a Kerberos client or service.

use std::fmt;

/// A principal. Two different ones never have the same text.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Principal {
    /// The components, joined by `/`.
    name: String,
    realm: String,
}

impl Principal {
    /// The longest principal, in bytes.
    const BYTES_MAX: usize = 1024;

    /// `None` if it is empty, too long or not UTF-8.
    pub fn new(components: &[&[u8]], realm: &[u8]) -> Option<Self> {
        let length: usize = components.iter().map(|it| it.len() + 1).sum();
        if length == 0 || length + realm.len() > Self::BYTES_MAX {
            return None;
        }
        let components: Option<Vec<_>> = components.iter().map(|it| escaped(it)).collect();
        Some(Self {
            name: components?.join("/"),
            realm: escaped(realm)?,
        })
    }

    /// Whether login.config means this service by `written`, which may lack the realm.
    pub fn is_named(&self, written: &str) -> bool {
        written.eq_ignore_ascii_case(&self.name) || written.eq_ignore_ascii_case(&self.to_string())
    }

    /// Active Directory ignores the case of a service's name, and writes the client's spelling into a ticket.
    pub fn is_same_service(&self, other: &Self) -> bool {
        self.name.eq_ignore_ascii_case(&other.name) && self.realm.eq_ignore_ascii_case(&other.realm)
    }

    /// Whether its realm is `realm` or a subdomain of it.
    pub fn is_within(&self, realm: &str) -> bool {
        let (own, realm) = (self.realm.to_ascii_uppercase(), realm.to_ascii_uppercase());
        own.strip_suffix(&realm)
            .is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
    }
}

fn escaped(part: &[u8]) -> Option<String> {
    let text = str::from_utf8(part).ok()?.replace('\\', "\\\\");
    Some(text.replace('/', "\\/").replace('@', "\\@"))
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.name, self.realm)
    }
}
