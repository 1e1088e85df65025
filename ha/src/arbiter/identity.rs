// SPDX-License-Identifier: Apache-2.0
//! An arbiter's record of the node id of a pair, which a primary finds without any data. `ha/PROTOCOL.md`, D13.

use std::fmt;

use crate::identity::NodeId;

/// Names a pair by its configuration: the `group-name` and the address of the primary's connector.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct PairKey(pub [u8; 16]);

impl PairKey {
    /// FNV-1a with 128 bits, over the group, a zero byte, and the address in lower case.
    pub fn new(group: &str, primary_address: &str) -> Self {
        const OFFSET: u128 = 0x6c62_272e_07bb_0142_62b8_2175_6295_c58d;
        const PRIME: u128 = 1 << 88 | 0x13b;
        let address = primary_address.bytes().map(|it| it.to_ascii_lowercase());
        let bytes = group.bytes().chain([0]).chain(address);
        let add = |hash: u128, byte: u8| (hash ^ u128::from(byte)).wrapping_mul(PRIME);
        Self(bytes.fold(OFFSET, add).to_be_bytes())
    }
}

impl fmt::Display for PairKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", u128::from_be_bytes(self.0))
    }
}

/// A request about the record of a pair. It takes no lease, and is independent of the requests about the register.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct IdentityQuestion {
    pub key: PairKey,
    /// The node id to store; `None` only reads.
    pub store: Option<NodeId>,
}

/// The answer to an [`IdentityQuestion`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Identity {
    /// The arbiter has stored this node id for the pair.
    Node(NodeId),
    /// It has no record of the pair.
    New,
    /// It is a witness below level 6, which keeps no such records.
    Unsupported,
    /// There was no answer, or the record was not stored.
    Unknown,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_depends_on_the_group_and_the_address_but_not_on_the_case_of_the_host() {
        let key = PairKey::new("pair", "a.example:61616");
        assert_eq!(key.to_string(), "69f12f630c773105854c22f4f541bbea");
        assert_eq!(key, PairKey::new("pair", "A.Example:61616"));
        assert_ne!(key, PairKey::new("pai", "ra.example:61616"));
    }
}
