// SPDX-License-Identifier: Apache-2.0
//! The state of one broker of a set (§2), with its messages in flight.

use std::fmt;

use super::history::{History, Log};
use super::identity::{BrokerId, Host};
use crate::mark::Mark;

/// A passive role with a [`Host`] depends on the active broker at that address.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    #[default]
    Down,
    Idle,
    /// Has received `Spare`, and waits for `Vacancy`.
    Spare(Host),
    /// Has joined, and is not counted in yet.
    Following(Host),
    /// Has received `CountedIn`.
    Counted(Host),
    /// Was counted in over a link that is lost, and still has its right to take over.
    Probing(Host),
    /// The arbiter has granted its claim, and the epoch is not durable yet.
    Claiming,
    Active,
}

/// The steps of a count-in (A3), in order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Progress {
    #[default]
    Following,
    /// The active broker's mark and history are durable.
    Counting,
    /// `CountedIn` has been sent.
    Told,
    /// `Counted` has been received.
    In,
    /// `Spare` has been sent, to make room for a spare.
    Displaced,
}

/// The active broker's view of the replica on an open link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Replica {
    pub id: BrokerId,
    pub progress: Progress,
    /// The records that it has reported as durable.
    pub durable: Log,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Message {
    CountedIn,
    Spare,
    Leave,
    HandOver { epoch: u8 },
    Consent { epoch: u8 },
}

/// One broker. The fields from `id` to `synced` are durable; all but the log change atomically.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Broker {
    pub role: Role,

    pub id: BrokerId,
    pub epoch: u8,
    pub mark: Mark,
    /// The broker to which `epoch` was promised (S1).
    pub promised_to: Option<BrokerId>,
    pub history: History,
    pub log: Log,
    pub synced: Log,

    /// The journal's fsync does not return. Otherwise every record is synced at once.
    pub is_stalled: bool,
    pub replica: Option<Replica>,
    /// The other broker that may be in the in-sync set (A2).
    pub may_be_in: Option<BrokerId>,
    /// That broker has been sent `CountedIn`, and has neither left nor joined again since.
    pub has_granted_right: bool,
    /// The lease from the arbiter has expired.
    pub is_suspended: bool,
    /// The message in flight to each host. A further one is sent only when this one has arrived.
    pub outbox: [Option<Message>; 3],
}

impl Broker {
    pub fn serves(&self) -> bool {
        self.role == Role::Active && !self.is_suspended
    }

    pub fn is_replica_of(&self, host: Host) -> bool {
        self.role == Role::Following(host) || self.role == Role::Counted(host)
    }

    pub fn replica_at(&self, host: Host) -> Option<Replica> {
        self.replica.filter(|replica| replica.id.host() == host)
    }

    pub fn message_to(&self, host: Host) -> Option<Message> {
        self.outbox[host as usize]
    }

    pub fn send(&mut self, host: Host, message: Message) {
        let before = self.outbox[host as usize].replace(message);
        assert_eq!(before, None, "a link carries one message in each direction");
    }

    pub fn set_epoch(&mut self, epoch: u8) {
        if epoch != self.epoch {
            self.epoch = epoch;
            self.promised_to = None;
        }
    }

    pub fn set_progress(&mut self, progress: Progress) {
        let replica = self.replica.as_mut().expect("only a replica has progress");
        replica.progress = progress;
    }

    /// R1: whether `id` is the last peer, or a new broker id at that peer's address.
    pub fn is_last_peer(&self, id: BrokerId) -> bool {
        self.history.last_peer(self.id).is_some_and(|(_, peer)| {
            id == peer || (id.host() == peer.host() && !self.history.names(id))
        })
    }

    /// Becomes idle, and forgets what only an active broker knows.
    pub fn step_down(&mut self) {
        self.role = Role::Idle;
        self.replica = None;
        self.may_be_in = None;
        self.has_granted_right = false;
        self.is_suspended = false;
    }
}

impl fmt::Display for Broker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            id, role, epoch, ..
        } = self;
        write!(f, "{id}({role:?} epoch {epoch} {:?}", self.mark)?;
        if let Some(replica) = self.replica {
            write!(f, " replica {} {:?}", replica.id, replica.progress)?;
        }
        if let Some(id) = self.may_be_in {
            write!(f, " may-be-in {id}")?;
        }
        if self.is_suspended {
            f.write_str(" suspended")?;
        }
        if self.is_stalled {
            write!(f, " synced {}", self.synced)?;
        }
        write!(f, " log {} history {})", self.log, self.history)
    }
}
