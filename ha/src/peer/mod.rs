// SPDX-License-Identifier: Apache-2.0
//! What the brokers of a pair say to each other, and what a host does about the links between them.
//!
//! The host keeps a link to every broker that the configuration names, and tells the node of links that open, speak and
//! end. Messages of a link arrive in the order in which they were sent, or not at all; a new link is a new beginning.

pub mod codec;
mod file;

use std::sync::Arc;

use bytes::Bytes;
use hind_engine::merge::{Progress, Tail};
use hind_engine::storage::file::File;
use hind_engine::storage::{Level, Position};

use crate::identity::{BrokerId, HistoryEntry, Mark, NodeId, VoterSet};
use crate::policy::IsolationPolicy;
pub use file::{FileMessage, PIECE};

#[doc(hidden)]
pub use crate::compat::peer::*;

/// One link to a peer, for as long as it lasts; numbers are never used again.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct LinkId(pub u64);

impl LinkId {
    /// Stands for the link in a [probe](PeerRequest::Probe) of a configured address. Hosts number their links from 1.
    pub const NONE: Self = Self(0);
}

/// What a host tells of links.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PeerEvent {
    /// A link is up, and the other side belongs to the cluster.
    Opened,
    /// The other side has said this.
    Said(Message),
    /// The link is gone: nothing of it follows.
    Lost(Loss),
    /// What a [`PeerRequest::Probe`] has found.
    Probed {
        /// The address has refused a connection: no process listens there.
        refused: bool,
    },
    /// The result of a [`PeerRequest::CheckNetwork`].
    NetworkChecked {
        /// A checked address has answered.
        passed: bool,
    },
}

/// How a link ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Loss {
    /// The other side, or the system it ran on, has closed it.
    Closed,
    /// The network says that it is of no use any more.
    Broken,
}

/// What a node wants of a host about links, carried out in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PeerRequest {
    /// Say this.
    Say(LinkId, Message),
    /// End the link, after what was said.
    HangUp(LinkId),
    /// Try to connect to this address (`host:port`), as a new client would, and say whether it was refused.
    Probe(LinkId, Arc<str>),
    /// Start a new network check, because this link was lost, and report its result.
    CheckNetwork(LinkId),
}

/// What a broker says of itself when a link opens, and again when it changes its role.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Hello {
    /// Who it is.
    pub broker: BrokerId,
    /// For whom it speaks or stands by; `None`: it has never been part of a pair.
    pub node: Option<NodeId>,
    /// Brokers pair only within their group.
    pub group: Arc<str>,
    /// The configuration calls it the primary.
    pub primary: bool,
    /// What it does when it cannot see the other one; `None`: an arbiter decides.
    pub isolation: Option<IsolationPolicy>,
    /// What it does.
    pub role: PeerRole,
    /// The highest epoch it has entered.
    pub epoch: u64,
    /// What it holds.
    pub mark: Mark,
    /// Its branches, oldest first.
    pub history: Vec<HistoryEntry>,
    /// Its last record.
    pub end: Position,
    /// Where its clients and peers reach it (`host:port`).
    pub address: Arc<str>,
    /// Who votes on this node id, as far as it knows.
    pub electorate: VoterSet,
}

/// A broker's role, as it reports it to its peer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum PeerRole {
    /// Nothing that matters to others: it starts, or is about to do something else.
    Busy,
    /// Nothing: it looks for the active one.
    Idle,
    /// It serves, or is about to.
    Active,
    /// It follows another one.
    Replica,
}

/// Who has the better claim to be active, when nobody is: compared field by field.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Rank {
    /// What it holds.
    pub mark: u8,
    /// The highest epoch it has entered.
    pub epoch: u64,
    /// Its last record.
    pub end: Position,
    /// The configured primary goes first.
    pub primary: bool,
    /// Decides what nothing else does.
    pub broker: BrokerId,
}

/// One message. `docs/ha-protocol.md`, §3.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Message {
    /// The highest format level that the sender supports. It precedes the first [`Hello`] of a link; a broker of
    /// [`Level::FIRST`] neither sends nor notices it.
    Level(Level),
    /// The sender offers failover by network check. Sent in reply to a [`Message::Level`] above the first.
    ChecksNetwork,
    /// Who I am.
    Hello(Hello),
    /// To a primary without a node id: the sender is the other broker of its pair. From [`Level::REPAIR`] on.
    Recognized,
    /// I have this log up to here and follow from there on.
    Join {
        /// The last position that both logs have in common; everything behind it is cut here.
        from: Position,
    },
    /// The first record that comes next. Not the one after `from`: the log there begins later, start with nothing.
    JoinAt {
        /// Its position.
        first: Position,
    },
    /// Records as they stand in the log, whole, in pieces that follow one another.
    Records(Vec<Bytes>),
    /// Everything up to here is synced here, and so is every file that it speaks of.
    Durable(Position),
    /// Something about a file beside the log.
    File(File, FileMessage),
    /// So many bytes of [`FileMessage::Append`] have been written here, or were not needed, since the link opened.
    Taken(u64),
    /// I have acknowledged what you do not have, and would follow you: how much of it have you taken over already?
    Tail(Tail),
    /// So much.
    Known(Progress),
    /// The next thing that still counts: an [`Item`](hind_engine::merge::Item). Nothing: that was all.
    Rescue(Bytes),
    /// So many of those that came over this link are here for good.
    Merged(u64),
    /// You are in the in-sync set from now on.
    CountedIn {
        /// In this epoch.
        epoch: u64,
    },
    /// I have noted durably that I am in it.
    Counted,
    /// Step out of it, and follow again when I have said who I am anew: others are going to vote.
    StepOut,
    /// Are you there? With `lease`: and may I trust for a while that you do not go on without me?
    Beat {
        /// Comes back in the echo.
        nonce: u64,
        /// Whether a lease is asked for.
        lease: bool,
    },
    /// I am.
    Echo {
        /// That of the beat.
        nonce: u64,
        /// The lease is granted.
        lease: bool,
    },
    /// I leave in order, and have given up my right to take over.
    Leave,
    /// I have resigned, and you hold everything: serve in this epoch.
    HandOver {
        /// The epoch.
        epoch: u64,
    },
    /// I would be active. Have you more than I?
    Ask(Rank),
    /// I have not, and will not claim: be it in this epoch.
    Consent {
        /// The epoch.
        epoch: u64,
    },
}
