// SPDX-License-Identifier: Apache-2.0
//! State that management shows and that the host reports to the engine, and the engine's requests to the host.

use std::sync::Arc;

use hind_model::ha::connector::Connector;
use hind_model::id::Ticket;
use hind_model::outgoing;
use hind_model::topology::Member;

use super::host::HostRequest;
pub use crate::links::scale_down::ScaleDownEnd;

pub use crate::clients::session::facts::{ConnectionFacts, ProxyFacts};
#[doc(hidden)]
pub use crate::clients::session::traffic::Traffic;
#[doc(hidden)]
pub use crate::compat::facts::*;
pub use hind_model::settings::{AcceptorFacts, BrokerFacts, LockFacts, MessageRbac};

/// The state of a lock coordinator.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum LockState {
    /// The coordinator is stopped.
    #[default]
    Stopped,
    /// It is trying to acquire the lock.
    Unlocked,
    /// It holds the lock.
    Locked,
}

impl LockState {
    /// The name that management shows.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Stopped => "Stopped",
            Self::Unlocked => "Unlocked",
            Self::Locked => "Locked",
        }
    }
}

/// The state of the backup, as the active broker knows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Backup {
    /// No backup is connected or configured.
    #[default]
    Absent,
    /// It is synchronizing and cannot take over yet.
    Copying,
    /// It is in sync and may take over.
    InSync,
    /// It waits for the lock of the shared store and may take over.
    Waiting,
    /// As [`Absent`](Self::Absent), and acknowledgements wait for one (`min-in-sync` 2).
    #[doc(hidden)]
    AwaitedAbsent,
    /// As [`Copying`](Self::Copying), and acknowledgements wait until it is in sync (`min-in-sync` 2).
    #[doc(hidden)]
    AwaitedCopying,
    /// This broker is a spare: it waits for the place of the replica.
    #[doc(hidden)]
    Spare,
}

impl Backup {
    /// Whether acknowledgements wait until a backup is in sync.
    pub(crate) const fn is_awaited(self) -> bool {
        matches!(self, Self::AwaitedAbsent | Self::AwaitedCopying)
    }

    /// Whether a backup is connected to this broker, or waits for its store.
    pub(crate) const fn is_present(self) -> bool {
        !matches!(self, Self::Absent | Self::AwaitedAbsent | Self::Spare)
    }
}

/// A management request that the node or the host carries out, not the engine.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NodeRequest {
    /// Remove the node with this id from the topology.
    #[doc(hidden)]
    Forget(Arc<str>),
    /// Start the acceptor of this name.
    StartAcceptor(Arc<str>),
    /// Stop the acceptor of this name and close its connections.
    StopAcceptor(Arc<str>),
    /// Start the lock coordinator of this name.
    StartLock(Arc<str>),
    /// Stop the lock coordinator of this name and release its lock.
    StopLock(Arc<str>),
    /// Hand all messages to another node and stop. This connector is tried first.
    ScaleDown(Option<Box<Connector>>),
    /// The scale-down has ended.
    ScaledDown(ScaleDownEnd),
    /// Hand over to the backup and stop.
    FailOver,
    /// Add a node that has announced itself to the cluster topology.
    Meet(Member),
    /// The same for a node that names its scale-down group.
    MeetInGroup(Member, Arc<str>),
    /// Watch the discovery groups among [`Engine::bridge_peers`](crate::engine::Engine::bridge_peers), which have changed.
    Discover,
    /// Make or end a connection to another broker.
    Outgoing(outgoing::Request),
    /// Set whether the other broker of a shared store takes over when this one stops.
    FailOverOnShutdown(bool),
    /// Pass the request to the host, which answers with this ticket.
    Host(Ticket, HostRequest),
    /// Begin or continue the archive of `hind backup`.
    #[doc(hidden)]
    Archive(super::archive::ArchiveRequest),
    /// Count only the linked brokers as those of the set.
    #[doc(hidden)]
    ForgetAbsentBrokers,
}
