// SPDX-License-Identifier: Apache-2.0
//! The global state: both brokers, the voters, what clients have observed, and the faults that remain.

use std::fmt;
use std::ops::{Index, IndexMut};

use super::voter::{Register, Reply, Request, VOTERS, Voter, Votes};
use crate::side::{Side, SideSet};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    #[default]
    Down,
    /// Passive; with a session, a replica.
    Idle,
    /// A candidate that waits for a majority of promises.
    Preparing,
    /// A candidate that waits for a majority to accept its register value.
    Proposing,
    Active,
}

/// The one message in flight between a broker and a voter. A new request replaces it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Channel {
    #[default]
    Empty,
    Request(Request),
    Reply(Reply),
}

/// One broker. The fields from `records` to `highest_seen` are durable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Broker {
    pub role: Role,

    /// The length of the log.
    pub records: u8,
    /// The epoch of this broker's last campaign.
    pub epoch: u8,
    /// The highest epoch received from a voter or from the peer.
    pub highest_seen: u8,

    /// The voters that have granted the present request, one bit each.
    pub granted_by: u8,
    /// The newest value among the promises of the present campaign.
    pub newest_accepted: Register,
    /// The number of the last change of the in-sync set in this epoch.
    pub change: u8,
    pub in_sync: SideSet,
    /// The in-sync set that waits for a majority.
    pub proposed: Option<SideSet>,
    /// This end of the replication session is open.
    pub in_session: bool,
    /// Acknowledgements wait for the peer (A3).
    pub gated: bool,
    pub channels: [Channel; VOTERS],
}

impl Broker {
    pub fn highest_epoch(&self) -> u8 {
        self.epoch.max(self.highest_seen)
    }

    pub fn is_replicating(&self) -> bool {
        self.role == Role::Idle && self.in_session
    }

    /// Becomes idle and keeps only the durable fields.
    pub fn step_down(&mut self) {
        *self = Self {
            role: Role::Idle,
            records: self.records,
            epoch: self.epoch,
            highest_seen: self.highest_seen,
            ..Self::default()
        };
    }
}

/// How many faults and campaigns may still happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Faults {
    pub crashes: u8,
    pub link_failures: u8,
    pub campaigns: u8,
    pub voter_crashes: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct State {
    pub brokers: [Broker; 2],
    pub voters: [Voter; VOTERS],
    /// The greatest number of records that a broker has acknowledged.
    pub acknowledged: u8,
    /// The highest epoch in which a broker has been active after a step.
    pub highest_active_epoch: u8,
    /// A broker has acknowledged a new record below `highest_active_epoch`.
    pub has_stale_ack: bool,
    pub faults: Faults,
}

impl State {
    /// The primary is active with the backup in sync, and every voter has accepted that.
    pub fn initial(faults: Faults) -> Self {
        let (epoch, in_sync) = (2, SideSet::BOTH);
        let primary = Broker {
            role: Role::Active,
            epoch,
            in_sync,
            in_session: true,
            gated: true,
            ..Broker::default()
        };
        let backup = Broker {
            role: Role::Idle,
            highest_seen: epoch,
            in_session: true,
            ..Broker::default()
        };
        let votes = Votes {
            promised: epoch,
            accepted: Register {
                epoch,
                change: 0,
                in_sync,
            },
        };
        Self {
            brokers: [primary, backup],
            voters: [Voter {
                is_up: true,
                votes,
                previous: votes,
            }; VOTERS],
            acknowledged: 0,
            highest_active_epoch: 0,
            has_stale_ack: false,
            faults,
        }
    }
}

impl Index<Side> for State {
    type Output = Broker;

    fn index(&self, side: Side) -> &Broker {
        &self.brokers[side as usize]
    }
}

impl IndexMut<Side> for State {
    fn index_mut(&mut self, side: Side) -> &mut Broker {
        &mut self.brokers[side as usize]
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for side in Side::BOTH {
            let broker = &self[side];
            let session = if broker.in_session { " session" } else { "" };
            let gated = if broker.gated { " gated" } else { "" };
            write!(
                f,
                "{side}({:?} epoch {} records {} in-sync {}{session}{gated}) ",
                broker.role, broker.epoch, broker.records, broker.in_sync
            )?;
        }
        for (index, voter) in self.voters.iter().enumerate() {
            write!(f, "voter{index}({voter}) ")?;
        }
        write!(f, "acknowledged {}", self.acknowledged)
    }
}
