// SPDX-License-Identifier: Apache-2.0
//! The names and sizes of the caches for the duplicate ids of bridges.
//!
//! They are [duplicate-id caches](crate::state::duplicate_id_cache) whose names begin with `::`, which the address of a message
//! cannot. So they are journalled, replicated and compacted like those of addresses, and belong to no address.

use std::fmt::Write;
use std::sync::Arc;

use hind_model::address::name::QUALIFIER;
use hind_model::security::user::Identity;
use smallvec::SmallVec;

/// The most caches of one user, or of all cluster members together. A further one replaces the least recently used.
pub(crate) const CACHES_MAX: usize = 1_024;
/// The ids that are kept for a queue of a Hind node: twice the most that it may send again.
const IDS_OF_HIND: usize = 8_192;
/// The fewest ids that are kept for any other sender, whose window is in bytes: the default `id-cache-size`.
const IDS_OF_OTHERS: usize = 20_000;
/// The longest id, in bytes.
const ID_MAX: usize = 256;

/// The source of a sequence of duplicate ids, without its user.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Stream {
    /// A Hind node's id, and the digest of its queue's name.
    Hind([u8; 24]),
    /// An Artemis node's id (zero if the id has another form), and the address unless the node sends as a cluster member.
    Other([u8; 16], SmallVec<[u8; 48]>),
}

impl Stream {
    /// Splits a duplicate id into its stream and the rest; `None` if it is too long.
    pub fn of<'i, 'a>(
        id: &'i [u8],
        address: impl FnOnce() -> Option<&'a str>,
    ) -> Option<(Self, &'i [u8])> {
        let address = || SmallVec::from_slice(address().unwrap_or_default().as_bytes());
        match id.split_first_chunk::<16>() {
            Some((node, rest)) if rest.len() == 16 => {
                let mut source = [0; 24];
                source[..16].copy_from_slice(node);
                source[16..].copy_from_slice(&rest[8..]);
                Some((Self::Hind(source), &rest[..8]))
            }
            Some((node, rest)) if rest.len() == 8 => Some((Self::Other(*node, address()), rest)),
            _ => (id.len() <= ID_MAX).then(|| (Self::Other([0; 16], address()), id)),
        }
    }

    /// The name of the cache: `::`, the user's name in hexadecimal or `*` for the cluster user, `/`, and the stream.
    pub fn cache_name(&self, sender: &Identity) -> Arc<str> {
        let mut name = String::from(QUALIFIER);
        match sender.is_member {
            true => name.push('*'),
            false => push_hexadecimal(sender.user.as_bytes(), &mut name),
        }
        name.push('/');
        match self {
            Self::Hind(source) => push_hexadecimal(source, &mut name),
            Self::Other(node, address) => {
                push_hexadecimal(node, &mut name);
                name.push('/');
                name.push_str(&String::from_utf8_lossy(address));
            }
        }
        name.into()
    }
}

fn push_hexadecimal(bytes: &[u8], out: &mut String) {
    for byte in bytes {
        // Writing to a string cannot fail.
        let _ = write!(out, "{byte:02x}");
    }
}

/// Whether a duplicate-id cache is that of a bridge, and not of an address.
pub(crate) fn is_bridge_cache(name: &str) -> bool {
    name.starts_with(QUALIFIER)
}

/// The start of the name that all caches of the same user share.
pub(crate) fn owner_prefix(name: &str) -> &str {
    name.find('/').map_or(name, |at| &name[..=at])
}

/// How many ids the cache of a bridge keeps. `configured` is the broker's `id-cache-size`.
pub(crate) fn limit(name: &str, configured: usize) -> usize {
    match name[owner_prefix(name).len()..].contains('/') {
        true => IDS_OF_OTHERS.max(configured),
        false => IDS_OF_HIND,
    }
}

/// The cache for the named transfers of one priority, beside the cache for plain ids.
pub(crate) fn named_cache(plain: &str, priority: u8) -> String {
    format!("{plain}+{}", priority.min(9))
}

/// Undoes [`named_cache`] for a [`Stream::Hind`]; `None` for any other cache.
pub(crate) fn plain_cache(name: &str) -> Option<&str> {
    let is_of_hind = is_bridge_cache(name) && !name[owner_prefix(name).len()..].contains('/');
    Some(name.rsplit_once('+').filter(|_| is_of_hind)?.0)
}
