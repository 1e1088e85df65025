// SPDX-License-Identifier: Apache-2.0
//! Options of the replication link.

use hind_ha::cluster::{BroadcastGroup, DiscoveryGroup};
use hind_ha::peer::codec::Greeting;

/// How a broker of a replicated pair finds and authenticates its peer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PeerOptions {
    /// The credentials that this broker sends and expects: `cluster-user` and `cluster-password`.
    pub greeting: Greeting,
    /// The addresses to keep a link to (`host:port`).
    pub dial: Vec<String>,
    /// The broadcast groups in which this broker announces itself.
    pub announce: Vec<BroadcastGroup>,
    /// Which discovered brokers this one connects to.
    pub dials: Dials,
    /// The discovery group in which other brokers announce themselves.
    pub discover: Option<DiscoveryGroup>,
}

/// Which discovered brokers a broker connects to. A pair needs only one link, so one side connects.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Dials {
    /// None: the others connect to this broker.
    Nobody,
    /// All of them.
    Everybody,
    /// Those whose address sorts below this one, which is the broker's own.
    Below(String),
}

impl Dials {
    /// Whether to connect to the broker at `address`.
    pub fn include(&self, address: &str) -> bool {
        match self {
            Self::Nobody => false,
            Self::Everybody => true,
            Self::Below(own) => address < own.as_str(),
        }
    }
}
