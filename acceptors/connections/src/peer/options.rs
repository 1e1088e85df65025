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
    /// Which brokers this one connects to, and when.
    pub dials: Dials,
    /// The discovery group in which other brokers announce themselves.
    pub discover: Option<DiscoveryGroup>,
}

/// Which brokers a broker connects to. Two brokers need only one link, so one side connects whatever its role. The other
/// connects only while it is passive, because its port may be closed then.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Dials {
    /// No discovered ones: they connect to this broker.
    Nobody,
    /// All of them.
    Everybody,
    /// Those whose address sorts below this one, which is the broker's own; the others while this broker is passive.
    Below(String),
    /// All of them, while this broker is passive.
    #[doc(hidden)]
    WhilePassive,
    /// No discovered ones, and it accepts no link either: a colocated backup pairs only with its own primary.
    #[doc(hidden)]
    Only,
}

impl Dials {
    /// Whether to connect to the broker at `address`, whatever the role of this one.
    pub fn include(&self, address: &str) -> bool {
        match self {
            Self::Nobody | Self::WhilePassive | Self::Only => false,
            Self::Everybody => true,
            Self::Below(own) => address < own.as_str(),
        }
    }
}
