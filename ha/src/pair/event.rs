// SPDX-License-Identifier: Apache-2.0
//! The events of a pair that the host logs.

use std::sync::Arc;

use hind_engine::merge::Taken;
use hind_engine::storage::{Branch, Level, Position};

use crate::integrity::Integrity;

/// An event of a replicated pair that the host logs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum HaEvent {
    /// A passive broker has come up and waits for its peer (AMQ221109).
    StandsBy,
    /// It may be that the other one holds newer messages: this one waits for it.
    WaitsForPeer {
        /// The highest epoch known here.
        epoch: u64,
    },
    /// It follows the active one (AMQ221025 and the like say how far).
    Follows,
    /// The replica holds everything (AMQ221024), and may take over.
    InSync,
    /// Data is damaged, lost or repaired.
    Integrity(Integrity),
    /// The pair works at this format level, the highest that both brokers support.
    Level(Level),
    /// An event of failover by network check.
    NetworkCheck(super::CheckEvent),
    /// The replica is gone (AMQ222092, or AMQ222091 if it left in order): acknowledgements wait.
    ReplicaLost {
        /// It has said that it leaves.
        orderly: bool,
    },
    /// Acknowledgements need this broker only, since this epoch.
    ServesAlone {
        /// The epoch.
        epoch: u64,
    },
    /// The active one is gone and its process is dead: this broker takes over (AMQ221037).
    TakesOver,
    /// The active one is silent, and nobody can say whether it lives: this broker does not take over.
    MayNotTakeOver,
    /// It has heard nothing of its replica, which may serve by now: this one stops serving.
    MayNotServe,
    /// It has everything, as far as it knows, and meets nobody: it serves.
    MeetsNobody,
    /// What only this one has acknowledged goes to the active one.
    Merges {
        /// Everything behind this position of the log here.
        after: Position,
    },
    /// The active one has all of that.
    Merged {
        /// But for so many things, which stay where they are.
        left_out: u64,
    },
    /// What another one had acknowledged alone is here.
    TookOver(Taken),
    /// The arbiter does not answer.
    ArbiterSilent,
    /// It does again.
    ArbiterAnswers,
    /// Neither the arbiter nor the replica promises any more that nobody else serves: this one answers nobody.
    LeaseOver,
    /// It answers again.
    AnswersAgain,
    /// An operator has made it active: what the other one acknowledged since this epoch waits for its return.
    Forced {
        /// The highest epoch known here before.
        epoch: u64,
    },
    /// An operator wanted that, and there was no need.
    NotForced,
    /// Other brokers vote on this pair from now on; none: it decides by itself.
    Votes {
        /// Where they are (`host:port`).
        seats: Vec<String>,
    },
    /// It hands over to its peer.
    HandsOver,
    /// Two active brokers have met, and this one gives way (AMQ222294).
    GivesWay {
        /// The epoch of the other one.
        epoch: u64,
    },
    /// What this log had and the active one's has not was moved away (AMQ222162).
    SetAside {
        /// The name of the folder.
        directory: String,
        /// How many records it has.
        records: u64,
        /// The branch of the last of them.
        branch: Branch,
    },
    /// An older one of those folders goes, because there are as many as may stay (AMQ221055).
    Dropped {
        /// The name of the folder.
        directory: String,
    },
    /// Another process holds the lock of the shared store (AMQ221034, or AMQ221032 and what follows).
    AwaitsLock {
        /// This one is the primary.
        primary: bool,
        /// The node id of the other one, if it has written that.
        node_id: Arc<str>,
    },
    /// This one holds it (AMQ221035).
    HasLock {
        /// This one is the primary.
        primary: bool,
    },
    /// The lock is free, but whoever stopped last wants the primary to serve next.
    LeftToPrimary,
    /// A backup over a shared store serves (AMQ221010).
    BackupServes,
    /// The primary waits for the shared store: this one gives way (AMQ221008).
    PrimaryReturns,
    /// A broker was turned away that is not the other half of this pair.
    Refused(&'static str),
}
