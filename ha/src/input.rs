// SPDX-License-Identifier: Apache-2.0
//! Everything that may arrive at a node.

use std::sync::Arc;

pub use hind_engine::flow_control::DiskSpace;
use hind_engine::management::facts::{ConnectionFacts, LockState};
use hind_engine::settings::reload::Reloadable;
use hind_engine::storage::request::Completion;
use hind_model::command::Command;
use hind_model::id::ConnectionId;
use hind_model::time::Instant;
use hind_model::topology::Member;

use crate::arbiter::Answer;
use crate::peer::{LinkId, PeerEvent};
use crate::shared_store::StoreEvent;

/// One thing that happened.
#[derive(Clone, PartialEq, Debug)]
pub enum Input {
    /// The process has come up. The first input ever, once.
    Start,
    /// A client's connection has been accepted.
    Connected(ConnectionId),
    /// What the host knows of a client that has connected; comes before its commands.
    Introduced(ConnectionId, Arc<ConnectionFacts>),
    /// No login module lets a client in; the user it gave.
    Rejected(ConnectionId, Option<String>),
    /// Commands of a client, in order.
    Client(ConnectionId, Vec<Command>),
    /// A client's connection is gone; nothing of it follows.
    Disconnected(ConnectionId),
    /// The disk has answered.
    Disk(Completion),
    /// Something has happened on a link to another broker.
    Peer(LinkId, PeerEvent),
    /// The arbiter has answered the question of that moment.
    Arbiter(Instant, Answer),
    /// These brokers of the cluster vote on others (`host:port`, in order), and so many are enough; `None`: nobody is to vote on
    /// this one.
    Voters(Option<(Vec<String>, usize)>),
    /// A node of the cluster has been heard of.
    Member(Member),
    /// There is a link to the broker of the cluster at this address, or none any more.
    Reached(Arc<str>, bool),
    /// Something has happened at the lock of a shared store.
    Store(StoreEvent),
    /// How it stands with the lock of this coordinator.
    Lock(Arc<str>, LockState),
    /// How full the disk is.
    DiskUsage(DiskUsage),
    /// How much disk space producers may still use.
    DiskSpace(DiskSpace),
    /// The configuration says something else now.
    Configuration(Box<Reloadable>),
    /// An operator wants something.
    Operator(Operation),
    /// A deadline may have passed.
    Time,
}

/// How full the disk under the data directory is, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DiskUsage {
    /// What the file system holds in all.
    pub total: u64,
    /// What is still free to this process.
    pub free: u64,
}

/// What an operator may want.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Operation {
    /// Stop in order: clients are told, what is under way becomes durable, the process ends.
    Stop,
    /// Serve although the other half of the pair may hold newer messages.
    Force,
}
