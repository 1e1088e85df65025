// SPDX-License-Identifier: Apache-2.0
//! Typed identifiers, and a hash map keyed by message id.
//!
//! The host assigns [`ConnectionId`]. A protocol connection assigns [`SessionId`], [`ConsumerId`], [`TransactionId`],
//! [`UploadId`], [`DownloadId`] and [`Ticket`], which are unique within that connection. The engine assigns
//! [`MessageId`], [`QueueId`], [`AddressId`], [`PageId`], [`LargeId`], [`PreparedId`], [`SettingId`] and
//! [`DeliveryId`]. A transaction manager assigns [`Xid`].

use std::fmt;
use std::hash::{BuildHasherDefault, Hasher};

use bytes::Bytes;

macro_rules! id {
    ($($(#[$doc:meta])* $name:ident;)*) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
        pub struct $name(pub u64);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    )*};
}

id! {
    /// Identifies a message, and orders it in every queue that holds it; never reused.
    MessageId;
    /// Identifies a queue; never reused.
    QueueId;
    /// Identifies an address; never reused.
    AddressId;
    /// Identifies a page; never reused. The pages of one address ascend in the order of their messages.
    PageId;
    /// Identifies the body file of a large message; never reused.
    LargeId;
    /// Identifies an MQTT client session; never reused.
    ClientSessionId;
    /// Identifies a subscription of a client session; never reused.
    SubscriptionId;
    /// Identifies a prepared XA branch; never reused.
    PreparedId;
    /// Identifies a setting that was made through management; never reused.
    SettingId;
    /// Identifies a client connection, real or simulated.
    ConnectionId;
    /// Identifies a session within its connection.
    SessionId;
    /// Identifies a consumer within its connection.
    ConsumerId;
    /// Identifies a delivery to one consumer. Each consumer counts from 1 without gaps.
    DeliveryId;
    /// Identifies a transaction within its connection.
    TransactionId;
    /// Identifies the upload of a large message's body within its connection.
    UploadId;
    /// Identifies the download of a large message's body within its connection.
    DownloadId;
    /// Correlates a command with its reply. The protocol chooses it and the engine returns it unchanged, so the engine
    /// keeps no protocol state.
    Ticket;
}

/// An MQTT packet identifier. It is in use in one direction from a PUBLISH to its last acknowledgement. Never 0.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct PacketId(pub u16);

impl fmt::Display for PacketId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The identifier that a transaction manager gives to a branch of a distributed transaction (X/Open XA).
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Xid {
    /// The format identifier, which defines the encoding of the other two fields.
    pub format: i32,
    /// The global transaction identifier; at most 64 bytes.
    pub global: Bytes,
    /// The branch qualifier; at most 64 bytes.
    pub branch: Bytes,
}

impl Xid {
    /// The most bytes that either part may have (XA, `MAXGTRIDSIZE` and `MAXBQUALSIZE`).
    pub const PART_MAX: usize = 64;

    /// Whether both parts are within their limit.
    pub fn is_valid(&self) -> bool {
        self.global.len() <= Self::PART_MAX && self.branch.len() <= Self::PART_MAX
    }
}

/// Prints `format:global:branch`, the last two in hexadecimal.
impl fmt::Display for Xid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{:x}:{:x}", self.format, self.global, self.branch)
    }
}

/// A hash map keyed by message id. Do not iterate over it where the order matters.
#[expect(
    clippy::disallowed_types,
    reason = "the hasher has no seed: every process orders alike"
)]
pub type MessageMap<V> = std::collections::HashMap<MessageId, V, BuildHasherDefault<NearHasher>>;

/// A hasher that puts each run of sixteen consecutive ids into adjacent buckets, and scatters the runs. Messages
/// arrive, and mostly leave, in id order, so a large map is accessed sequentially instead of missing the cache for each
/// message.
#[derive(Clone, Copy, Default, Debug)]
pub struct NearHasher(u64);

impl Hasher for NearHasher {
    fn write_u64(&mut self, number: u64) {
        /// Bits of the position within a run: the table probes 2⁴ buckets at a time.
        const NEAR: u32 = 4;
        /// 2^64 divided by the golden ratio.
        const SCATTER: u64 = 0x9e37_79b9_7f4a_7c15;
        let near = number & ((1 << NEAR) - 1);
        let area = (number >> NEAR).wrapping_mul(SCATTER).rotate_left(26);
        // The table compares the highest seven bits before the keys, so neighbours must differ there too.
        self.0 = (area << NEAR | near) ^ number << 57;
    }

    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.write_u64(self.0.rotate_left(8) ^ u64::from(*byte));
        }
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn hash(number: u64) -> u64 {
        let mut hasher = NearHasher::default();
        hasher.write_u64(number);
        hasher.finish()
    }

    #[test]
    fn sixteen_neighbours_lie_side_by_side_and_differ_in_their_highest_bits() {
        for first in [0, 16, 1 << 20, (1 << 62) + 48] {
            let places: Vec<u64> = (first..first + 16).map(|n| hash(n) & 0xfffff).collect();
            assert!(places.windows(2).all(|two| two[1] == two[0] + 1));
            let marks: BTreeSet<u64> = (first..first + 16).map(|n| hash(n) >> 57).collect();
            assert_eq!(marks.len(), 16);
        }
    }

    #[test]
    fn numbers_at_any_distance_are_scattered() {
        const AREAS: usize = 1 << 12;
        for distance in [1, 16, 17, 1 << 10, 1 << 16, 1 << 32, 1_000, 65_535] {
            let mut filled = vec![0_u32; AREAS];
            for n in 0..8 * AREAS as u64 {
                let place = hash(n.wrapping_mul(distance)) as usize & (16 * AREAS - 1);
                filled[place / 16] += 1;
            }
            let crowded = filled.iter().filter(|n| **n > 64).count();
            assert!(crowded < AREAS / 50, "distance {distance}: {crowded} areas");
        }
    }
}
