// SPDX-License-Identifier: Apache-2.0
//! The node id, which identifies a broker or a pair to clients and clusters.

use std::fmt;

use crate::uuid::Uuid;

/// The NodeID that clients and clusters see. Both brokers of a pair have the same one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct NodeId(pub [u8; 16]);

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Uuid(self.0).fmt(f)
    }
}

impl NodeId {
    /// The id of a broker that does not belong to a node yet.
    pub const NONE: Self = Self([0; 16]);

    /// The id for a `coordination-id`: a UUID, or up to 16 bytes of text. `None` if the text is longer.
    pub fn named(text: &str) -> Option<Self> {
        let mut id = [0; 16];
        // Not `Uuid::parse`: a `coordination-id` may have its four dashes anywhere.
        let digits: String = text.chars().filter(|it| *it != '-').collect();
        if let (32, 36, Ok(number)) = (digits.len(), text.len(), u128::from_str_radix(&digits, 16))
        {
            id = number.to_be_bytes();
        } else {
            id.get_mut(..text.len())?.copy_from_slice(text.as_bytes());
        }
        Some(Self(id))
    }
}
