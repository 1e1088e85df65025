// SPDX-License-Identifier: Apache-2.0
//! The name of a message on a link between two Hinds.

use crate::message::{Message, Value};
use crate::uuid::Uuid;

/// Is the same whenever a link repeats a message, and differs for any other message of the link.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct TransferName {
    /// The node that has named the message.
    pub node: Uuid,
    /// The message's id there. Each arrival and each move gives a message a new one.
    pub number: u64,
    /// The random number of the run that allocated the id. A restored copy or a split brain may allocate the id again.
    pub incarnation: u64,
}

impl TransferName {
    /// The forwarding header with the name. The engine puts it first.
    pub const HEADER: &str = "_AMQ_ROUTE_TO_NAME";
    /// The forwarding header in which a scale-down passes on the name that a link may have used, and a hash of its queue's name.
    pub const FORMER: &str = "_AMQ_ROUTE_TO_FORMER";
    /// The length of its bytes.
    pub const LENGTH: usize = 32;

    /// The name in a message's [`Self::HEADER`].
    pub fn of(message: &Message) -> Option<Self> {
        match message.properties.get(Self::HEADER)? {
            Value::Bytes(bytes) => Self::read(bytes),
            _ => None,
        }
    }

    /// `None` if the bytes have another length.
    pub fn read(bytes: &[u8]) -> Option<Self> {
        let (node, rest) = bytes.split_first_chunk()?;
        let (number, incarnation) = rest.split_first_chunk()?;
        Some(Self {
            node: Uuid(*node),
            number: u64::from_be_bytes(*number),
            incarnation: u64::from_be_bytes(incarnation.try_into().ok()?),
        })
    }

    /// The first 24 bytes are those of a bridge's duplicate id.
    pub fn to_bytes(self) -> [u8; Self::LENGTH] {
        let mut bytes = [0; Self::LENGTH];
        bytes[..16].copy_from_slice(&self.node.0);
        bytes[16..24].copy_from_slice(&self.number.to_be_bytes());
        bytes[24..].copy_from_slice(&self.incarnation.to_be_bytes());
        bytes
    }
}
