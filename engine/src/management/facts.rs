// SPDX-License-Identifier: Apache-2.0
//! What management shows and the engine cannot know: said by the host.

use std::sync::Arc;

use hind_model::topology::Member;

#[doc(hidden)]
pub use crate::compat::facts::*;
pub use crate::session::facts::{ConnectionFacts, ProxyFacts};
pub use hind_model::settings::{AcceptorFacts, BrokerFacts, LockFacts, MessageRbac};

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
