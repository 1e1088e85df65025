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

impl Identity {
    /// The answer of a set of voters. One record is enough to make a broker wait, but only a majority proves that there is none.
    pub fn of_voters(question: IdentityQuestion, answers: &[Self]) -> Self {
        let majority = crate::quorum::majority(answers.len());
        let count = |answer| answers.iter().filter(|it| **it == answer).count();
        let known = match question.store {
            Some(node) => Some(Self::Node(node)).filter(|it| count(*it) >= majority),
            None => (answers.iter().copied()).find(|it| matches!(it, Self::Node(_))),
        };
        match known {
            Some(known) => known,
            None if count(Self::New) >= majority => Self::New,
            None if answers.len() - count(Self::Unknown) >= majority => Self::Unsupported,
            None => Self::Unknown,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Identity::{New, Node, Unknown, Unsupported};
    use super::*;

    #[test]
    fn a_key_depends_on_the_group_and_the_address_but_not_on_the_case_of_the_host() {
        let key = PairKey::new("pair", "a.example:61616");
        assert_eq!(key.to_string(), "69f12f630c773105854c22f4f541bbea");
        assert_eq!(key, PairKey::new("pair", "A.Example:61616"));
        assert_ne!(key, PairKey::new("pai", "ra.example:61616"));
    }

    #[test]
    fn one_voter_can_show_a_record_but_only_a_majority_can_store_one_or_show_that_there_is_none() {
        let (key, node) = (PairKey([1; 16]), NodeId([2; 16]));
        let combine =
            |store, answers| Identity::of_voters(IdentityQuestion { key, store }, answers);
        let known = Node(node);
        let (one, two) = ([New, New, known], [known, Unknown, known]);
        assert_eq!(combine(None, &one), known);
        assert_eq!(combine(None, &[New, Unknown, New]), New);
        assert_eq!(combine(None, &[New, Unknown, Unknown]), Unknown);
        assert_eq!(combine(None, &[New, Unknown, Unsupported]), Unsupported);
        assert_eq!(combine(Some(node), &two), known);
        let one = [known, Unknown, Unknown];
        assert_eq!(combine(Some(node), &one), Unknown);
    }
}
