// SPDX-License-Identifier: Apache-2.0
//! The messages between the brokers of a pair, and the events and requests of their links.
//!
//! The host keeps a link to every broker that the configuration names. The messages of a link arrive in order or not at
//! all, except for those that overtake bulk data (`ha/PROTOCOL.md`, §20). A new link shares no state with an earlier one.

pub mod codec;
mod configuration;
mod file;
#[doc(hidden)]
pub mod transport;
mod window;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hind_engine::journal::file::File;
use hind_engine::journal::{Level, Position};
use hind_engine::management::drift::SharedFiles;
use hind_engine::merge::{Progress, Tail};

use crate::identity::{BrokerId, HistoryEntry, Mark, NodeId, VoterSet};
use crate::policy::IsolationPolicy;
pub use file::{FileMessage, PIECE};

#[doc(hidden)]
pub use crate::compat::peer::*;

/// Identifies one link to a peer. A host never reuses a number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct LinkId(pub u64);

impl LinkId {
    /// Stands for the link in a [probe](PeerRequest::Probe) of a configured address. Hosts number their links from 1.
    pub const NONE: Self = Self(0);
}

/// An event on a link, reported by the host.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PeerEvent {
    /// The link is open, and the peer has authenticated as a member of the cluster.
    Opened,
    /// A message has arrived.
    Said(Message),
    /// The link has ended; no message of it follows.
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
    /// The peer or its operating system has closed it.
    Closed,
    /// It has timed out or failed.
    Broken,
}

/// A request to the host about a link, carried out in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PeerRequest {
    /// Send a message.
    Say(LinkId, Message),
    /// Close the link after the messages sent so far.
    HangUp(LinkId),
    /// Connect to this address (`host:port`) as a new client would, and report whether that was refused.
    Probe(LinkId, Arc<str>),
    /// Start a new network check, because this link was lost, and report its result.
    CheckNetwork(LinkId),
}

/// A broker's identity and state. It is sent when a link opens, and again when the role changes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Hello {
    /// The sender's broker id.
    pub broker: BrokerId,
    /// Its node id; `None` if it may join any node.
    pub node: Option<NodeId>,
    /// Brokers pair only within their group.
    pub group: Arc<str>,
    /// The configuration calls it the primary.
    pub primary: bool,
    /// Its isolation policy; `None` if an arbiter decides.
    pub isolation: Option<IsolationPolicy>,
    /// Its current role.
    pub role: PeerRole,
    /// The highest epoch it has entered.
    pub epoch: u64,
    /// Its mark.
    pub mark: Mark,
    /// The epochs of its journal, oldest first.
    pub history: Vec<HistoryEntry>,
    /// The last position in its journal.
    pub end: Position,
    /// Where its clients and peers reach it (`host:port`).
    pub address: Arc<str>,
    /// Its voter set.
    pub electorate: VoterSet,
}

/// A broker's role, as it reports it to its peer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum PeerRole {
    /// It is starting, or between two roles.
    Busy,
    /// It looks for the active broker.
    Idle,
    /// It serves, or is about to.
    Active,
    /// It replicates from the active broker.
    Replica,
}

/// Orders two idle brokers in an election; the higher one becomes active. Compared field by field.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Rank {
    /// The broker's [`Mark`], as a number.
    pub mark: u8,
    /// The highest epoch it has entered.
    pub epoch: u64,
    /// The last position in its journal.
    pub end: Position,
    /// The configured primary goes first.
    pub primary: bool,
    /// Breaks ties.
    pub broker: BrokerId,
}

/// A message between the brokers of a pair. `ha/PROTOCOL.md`, §3.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Message {
    /// The highest format level that the sender supports. It precedes the first [`Hello`] of a link; a broker of
    /// [`Level::FIRST`] neither sends nor notices it.
    Level(Level),
    /// The sender offers failover by network check. Sent in reply to a [`Message::Level`] above the first.
    ChecksNetwork,
    /// The sender's identity and state.
    Hello(Hello),
    /// To a primary without a node id: the sender is the other broker of its pair. From [`Level::REPAIR`] on.
    Recognized,
    /// The sender asks to become the replica.
    Join {
        /// The last position that both journals share, at which the sender's ends.
        from: Position,
    },
    /// Reply to [`Join`](Self::Join): where the stream begins. After a gap, the replica has to give up its journal.
    JoinAt {
        /// The position of the first record.
        first: Position,
    },
    /// Whole records as they are in the journal, in consecutive pieces.
    Records(Vec<Bytes>),
    /// The replica has synced the records up to this position, and the files that they refer to.
    Durable(Position),
    /// A message about a page or large body.
    File(File, FileMessage),
    /// Flow control: the bytes of [`FileMessage::Append`] that the replica has written or skipped on this link.
    Taken(u64),
    /// The sender offers to merge a tail that the active broker lacks.
    Tail(Tail),
    /// Reply to [`Tail`](Self::Tail): how far an earlier merge of that tail has progressed.
    Known(Progress),
    /// The next [`Item`](hind_engine::merge::Item) of the merge; empty at its end.
    Rescue(Bytes),
    /// The number of items of this link that are durable on the active broker.
    Merged(u64),
    /// The replica is in the in-sync set from now on.
    CountedIn {
        /// The active broker's epoch.
        epoch: u64,
    },
    /// Reply to [`CountedIn`](Self::CountedIn): the replica's mark `IN` is durable.
    Counted,
    /// The voter set is about to change: the replica is to leave, and to join again on the next [`Hello`].
    StepOut,
    /// The sender's address refuses connections while it is passive. Sent in reply to a [`Message::Level`] from
    /// [`Level::THIRD`] on, which the next four need too.
    #[doc(hidden)]
    ClosesPort,
    /// The replica's place is not free for the receiver, which is to wait as a spare.
    #[doc(hidden)]
    Spare,
    /// Reply to [`Spare`](Self::Spare): the sender has given up its join, its merge and its right to take over.
    #[doc(hidden)]
    Waits,
    /// The spare has a tail to merge.
    #[doc(hidden)]
    HasTail,
    /// The spare is to join on the next [`Hello`].
    #[doc(hidden)]
    Vacancy,
    /// From [`Level::THIRD`] on: the addresses of the set's brokers that the active one knows, for clients' hints.
    #[doc(hidden)]
    Brokers(Vec<Arc<str>>),
    /// A heartbeat, which may request a lease.
    Beat {
        /// Repeated in the reply.
        nonce: u64,
        /// Whether a lease is asked for.
        lease: bool,
    },
    /// Reply to [`Beat`](Self::Beat).
    Echo {
        /// The heartbeat's nonce.
        nonce: u64,
        /// The lease is granted.
        lease: bool,
    },
    /// The replica leaves in order, and has given up its right to take over.
    Leave,
    /// The sender has stopped serving, and the replica has its whole journal.
    HandOver {
        /// The epoch in which the replica is to serve.
        epoch: u64,
    },
    /// An idle broker asks for its peer's consent to become active.
    Ask(Rank),
    /// Reply to [`Ask`](Self::Ask): the sender has the lower rank, and will not claim.
    Consent {
        /// The epoch in which the receiver is to serve.
        epoch: u64,
    },
    /// From [`Level::FIFTH`] on: the sender's configuration, for comparison.
    #[doc(hidden)]
    Files(Arc<SharedFiles>),
    /// From [`Level::FIFTH`] on: the replica's journal is too large until the live records up to this position are rewritten.
    #[doc(hidden)]
    Compact(Position),
    /// From [`Level::SIXTH`] on: the sender waits for its disk. Repeated until a report without a wait.
    #[doc(hidden)]
    DiskWait(DiskWait),
    /// Reply to a stalled broker's [`DiskWait`](Self::DiskWait): the sender's disk works, and it can serve without the receiver.
    #[doc(hidden)]
    Withdraw,
    /// From [`Level::SIXTH`] on: the other nodes of the active broker's cluster, each with its node id and addresses.
    #[doc(hidden)]
    Members(Arc<[hind_model::topology::Member]>),
    /// From [`Level::SIXTH`] on, in answer to [`Level`](Self::Level): a random number of the sender's run.
    #[doc(hidden)]
    Run(u32),
    /// The sender is linked to another run with the receiver's broker id, and closes.
    #[doc(hidden)]
    Duplicate {
        /// That run has answered since the receiver first came.
        is_proved: bool,
    },
}

/// A broker's wait for its disk. The default says that it has ended.
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct DiskWait {
    /// The age of the oldest unfinished operation.
    pub waited: Duration,
    /// The broker's `disk-stall-timeout`.
    pub timeout: Duration,
}

impl DiskWait {
    /// Whether the wait has reached the timeout.
    pub fn is_stalled(&self) -> bool {
        !self.waited.is_zero() && self.waited >= self.timeout
    }
}
