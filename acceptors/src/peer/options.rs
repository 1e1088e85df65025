// SPDX-License-Identifier: Apache-2.0
//! Options of the replication link.

use hind_ha::cluster::{BroadcastGroup, DiscoveryGroup};
use hind_ha::peer::codec::Greeting;

/// The other brokers of the cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PeerOptions {
    /// What this one says to them, and expects to hear: `cluster-user` and `cluster-password`.
    pub greeting: Greeting,
    /// Those to which it keeps a link (`host:port`).
    pub dial: Vec<String>,
    /// Where it announces itself.
    pub announce: Vec<BroadcastGroup>,
    /// To whom of those that announce themselves there it keeps a link.
    pub dials: Dials,
    /// Where others announce themselves.
    pub discover: Option<DiscoveryGroup>,
}

/// To whom a broker keeps a link: of a pair one is enough.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Dials {
    /// The others do.
    Nobody,
    /// The others do not.
    Everybody,
    /// The one with the higher address does: this is its own.
    Below(String),
}

impl Dials {
    /// Whether to the one at this address.
    pub fn include(&self, address: &str) -> bool {
        match self {
            Self::Nobody => false,
            Self::Everybody => true,
            Self::Below(own) => address < own.as_str(),
        }
    }
}
