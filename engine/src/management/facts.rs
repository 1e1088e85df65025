// SPDX-License-Identifier: Apache-2.0
//! What management shows and the engine cannot know: said by the host.

use std::net::SocketAddr;
use std::sync::Arc;

use hind_model::topology::Member;

pub use hind_model::settings::{AcceptorFacts, BrokerFacts, LockFacts, MessageRbac};

#[doc(hidden)]
pub use crate::compat::facts::*;

/// How it stands with a lock.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum LockState {
    /// This broker does not ask for it.
    #[default]
    Stopped,
    /// It does, and does not hold it.
    Unlocked,
    /// It holds it.
    Locked,
}

impl LockState {
    /// As operators read it.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Stopped => "Stopped",
            Self::Unlocked => "Unlocked",
            Self::Locked => "Locked",
        }
    }
}

/// The other broker of a pair, as far as this one knows.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Backup {
    /// It is not there, or there is none.
    #[default]
    Absent,
    /// It takes over a copy, and has not everything yet.
    Copying,
    /// It has everything, and may take over.
    InSync,
    /// It waits for the store that both use, and may take over.
    Waiting,
}

/// A management request that the node or the host carries out, not the engine.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NodeRequest {
    /// Clients are to come through the acceptor of this name again.
    StartAcceptor(Arc<str>),
    /// They are not to come through it any more, and those who have are to go.
    StopAcceptor(Arc<str>),
    /// The lock coordinator of this name is to ask for its lock.
    StartLock(Arc<str>),
    /// It is to let go of it, and not to ask any more.
    StopLock(Arc<str>),
    /// The other broker of the pair is to serve in place of this one, which ends.
    FailOver,
    /// Another node of the cluster has told how it is reached.
    Meet(Member),
}

/// What is known of a client when it has connected.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ConnectionFacts {
    /// The protocol it speaks, as Artemis names it: `CORE`, `MQTT`, `STOMP` …
    pub protocol: &'static str,
    /// Where it comes from.
    pub remote: Option<SocketAddr>,
    /// Where it was accepted.
    pub local: Option<SocketAddr>,
    /// Who has said where it comes from, by the PROXY protocol.
    pub proxy: Option<ProxyFacts>,
}

/// A proxy between a client and the broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProxyFacts {
    /// Where the client has connected to.
    pub address: SocketAddr,
    /// Of the PROXY protocol, as Artemis names it: `V1` or `V2`.
    pub version: &'static str,
}

impl ConnectionFacts {
    /// Where it comes from, as `127.0.0.1:50000`.
    pub fn remote(&self) -> String {
        self.remote
            .map_or_else(String::new, |address| address.to_string())
    }

    /// Where it was accepted.
    pub fn local(&self) -> String {
        self.local
            .map_or_else(String::new, |address| address.to_string())
    }
}
