// SPDX-License-Identifier: Apache-2.0
//! The events of a node that the host logs.

mod cluster;
mod integrity;
mod shared_store;
mod stall;

use std::sync::Arc;

use hind_engine::journal::{Branch, Level, Position};
use hind_engine::merge::MergeCounts;

pub use cluster::ClusterEvent;
pub use integrity::Integrity;
pub use shared_store::SharedStoreEvent;
#[doc(hidden)]
pub use stall::StallEvent;

/// An event of a replicated pair that the host logs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum HaEvent {
    /// A passive broker has started, and waits for its peer (AMQ221109).
    StandsBy,
    /// This broker waits for its peer, which may hold newer messages.
    WaitsForPeer {
        /// The highest epoch known here.
        epoch: u64,
    },
    /// This broker has begun to replicate from the active one.
    Follows,
    /// The replica holds everything (AMQ221024), and may take over.
    InSync,
    /// Data is damaged, lost or repaired.
    Integrity(Integrity),
    /// The pair works at this format level, the highest that both brokers support.
    Level(Level),
    /// An event of failover by network check.
    NetworkCheck(CheckEvent),
    /// The replica is gone (AMQ222092, or AMQ222091 if it left in order): acknowledgements wait.
    ReplicaLost {
        /// The replica announced that it was leaving.
        orderly: bool,
    },
    /// The replica has left the in-sync set at this broker's request, and still runs.
    #[doc(hidden)]
    ReplicaStepsOut,
    /// The active broker has no place for this one as its replica.
    #[doc(hidden)]
    WaitsAsSpare,
    /// The spare at this address gets the replica's place.
    #[doc(hidden)]
    SpareJoins(Arc<str>),
    /// The replica has been removed from the in-sync set.
    ServesAlone {
        /// The new epoch.
        epoch: u64,
    },
    /// The active broker is gone, and this broker takes over (AMQ221037).
    TakesOver,
    /// The active broker is unreachable but not proven dead, so this broker does not take over.
    MayNotTakeOver,
    /// The lease has expired and the replica may be active, so this broker stops serving.
    MayNotServe,
    /// Under `available`, this broker found no peer and becomes active.
    MeetsNobody,
    /// This broker begins to merge its tail into the active broker.
    Merges {
        /// The last position that both journals share.
        after: Position,
    },
    /// The active broker has confirmed the merge.
    Merged {
        /// The number of unreadable messages, which stay in the set-aside copy.
        left_out: u64,
    },
    /// The peer's tail has been merged into this broker.
    TookOver(MergeCounts),
    /// The arbiter does not answer.
    ArbiterSilent,
    /// The arbiter answers again.
    ArbiterAnswers,
    /// Neither the arbiter nor the replica has renewed the lease: client traffic is suspended.
    LeaseOver,
    /// The lease was renewed, and client traffic resumes.
    AnswersAgain,
    /// No replica is in sync, and `min-in-sync` is 2: acknowledgements wait.
    #[doc(hidden)]
    AwaitsReplica,
    /// A replica is in sync again, after [`AwaitsReplica`](Self::AwaitsReplica).
    #[doc(hidden)]
    AcknowledgesAgain,
    /// An operator has forced the activation. What the peer acknowledged alone is missing until it returns.
    Forced {
        /// The highest epoch known here before.
        epoch: u64,
    },
    /// A forced activation was refused, because this broker is not idle.
    NotForced,
    /// The voter set has changed.
    Votes {
        /// The voters (`host:port`); empty if the isolation policy applies again.
        seats: Vec<String>,
    },
    /// This broker hands over to its peer.
    HandsOver,
    /// Another broker is active, and this one steps down (AMQ222294).
    GivesWay {
        /// The other broker's epoch.
        epoch: u64,
    },
    /// The records that the active broker lacks were moved to a directory (AMQ222162).
    SetAside {
        /// The directory's name.
        directory: String,
        /// How many records it has.
        records: u64,
        /// The epoch and holder of the last of them.
        branch: Branch,
    },
    /// The oldest set-aside directory is deleted, because there are too many (AMQ221055).
    Dropped {
        /// The directory's name.
        directory: String,
    },
    /// Another process holds the lock of the shared store (AMQ221034, or AMQ221032 and what follows).
    AwaitsLock {
        /// This broker is the primary.
        primary: bool,
        /// The node id that the lock's holder has written, if any.
        node_id: Arc<str>,
    },
    /// This broker has obtained the lock of the shared store (AMQ221035).
    HasLock {
        /// This broker is the primary.
        primary: bool,
    },
    /// The lock is free, but its last holder reserved the store for the primary.
    LeftToPrimary,
    /// A backup over a shared store serves (AMQ221010).
    BackupServes,
    /// The primary waits for the shared store, so this backup fails back (AMQ221008).
    PrimaryReturns,
    /// An event about the further brokers of a shared store.
    #[doc(hidden)]
    SharedStore(SharedStoreEvent),
    /// A disk of this broker or its peer hangs.
    #[doc(hidden)]
    Stall(StallEvent),
    /// A broker was refused as the peer, for this reason.
    Refused(&'static str),
    /// An event about another node of the cluster.
    Cluster(ClusterEvent),
}

/// A log event of failover by network check.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CheckEvent {
    /// The pair is in sync, and both brokers check the network.
    Agreed,
    /// The pair is in sync, but the peer does not check the network, so `safe` applies.
    NotAgreed,
    /// The check after the loss of the peer has passed.
    Passed,
    /// The active broker's check has failed: it stops serving.
    ActiveFailed,
    /// The replica's check has failed: it does not take over.
    ReplicaFailed,
}
