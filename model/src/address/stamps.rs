// SPDX-License-Identifier: Apache-2.0
//! Stamps: properties that the broker adds to the messages of an address, and the address settings that turn them on.

/// One fact about a message's arrival.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stamp {
    /// When the broker took the message, ms since 1970 (long).
    ArrivalTime,
    /// The id of the node that took it.
    NodeId,
    /// The producer's client id.
    ClientId,
    /// The producer's IP address, without the port.
    SourceAddress,
}

impl Stamp {
    /// Every stamp, in the order in which they are added.
    pub const ALL: [Self; 4] = [
        Self::ArrivalTime,
        Self::NodeId,
        Self::ClientId,
        Self::SourceAddress,
    ];

    /// The name of its property, which is a valid JMS identifier.
    pub const fn property(self) -> &'static str {
        match self {
            Self::ArrivalTime => "_HIND_ARRIVAL_TIME",
            Self::NodeId => "_HIND_NODE_ID",
            Self::ClientId => "_HIND_CLIENT_ID",
            Self::SourceAddress => "_HIND_SOURCE_ADDRESS",
        }
    }

    /// The name of its setting in broker.xml.
    pub const fn element(self) -> &'static str {
        match self {
            Self::ArrivalTime => "stamp-arrival-time",
            Self::NodeId => "stamp-node-id",
            Self::ClientId => "stamp-client-id",
            Self::SourceAddress => "stamp-source-address",
        }
    }

    /// The name of its setting in the management API.
    pub const fn member(self) -> &'static str {
        match self {
            Self::ArrivalTime => "stampArrivalTime",
            Self::NodeId => "stampNodeId",
            Self::ClientId => "stampClientId",
            Self::SourceAddress => "stampSourceAddress",
        }
    }
}

/// The stamps that one or more `<address-setting>`s turn on or off. A stamp that none of them sets is off.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Stamps([Option<bool>; Stamp::ALL.len()]);

impl Stamps {
    /// Turns a stamp on or off.
    pub fn set(&mut self, stamp: Stamp, is_on: bool) {
        self.0[stamp as usize] = Some(is_on);
    }

    /// Whether the stamp is on.
    pub fn has(self, stamp: Stamp) -> bool {
        self.0[stamp as usize] == Some(true)
    }

    /// Whether any stamp is on.
    pub fn has_any(self) -> bool {
        self.0.contains(&Some(true))
    }

    /// The stamps that are set, with their values.
    pub fn written(self) -> impl Iterator<Item = (Stamp, bool)> {
        let all = Stamp::ALL.into_iter().zip(self.0);
        all.filter_map(|(stamp, is_on)| Some((stamp, is_on?)))
    }

    /// These stamps, with the unset ones filled in from `less_specific`.
    #[must_use]
    pub fn or(self, less_specific: Self) -> Self {
        Self(std::array::from_fn(|at| self.0[at].or(less_specific.0[at])))
    }
}
