// SPDX-License-Identifier: Apache-2.0
//! The state of one session of a simulated AMQP client: its links and its unsettled deliveries.

use std::collections::BTreeMap;

use super::link::{Link, LinkKind};
use crate::simulator::depth::model::{Model, SubscriptionId, TransactionNumber, Uid};

/// The state of a session.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(super) enum Stage {
    /// There is none on this channel.
    #[default]
    Away,
    /// Its begin frame was sent; ends with the broker's.
    Beginning,
    /// Both begin frames were exchanged.
    Open,
    /// Its end frame was sent; ends with the broker's.
    Ending,
}

/// An outgoing delivery, by what its outcome will mean.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Sent {
    Message(Uid),
    /// It counts only when its transaction commits.
    InTransaction(Uid),
    /// A pre-settled message: the client expects no outcome.
    Settled(Uid),
    /// The client has aborted it, or detached its link, before all of it had gone.
    BrokenOff,
    Declare(u32),
    Commit(TransactionNumber),
    RollBack,
    /// The discharge of a transaction that has already ended.
    Late,
}

impl Sent {
    /// Records in the model that the session ended before the outcome arrived.
    pub fn outcome_lost(&self, model: &mut Model) {
        match *self {
            Self::Message(uid) => model.outcome_lost(uid),
            Self::Commit(number) => model.commit_outcome_lost(number),
            _ => {}
        }
    }
}

/// An incoming delivery that has no outcome yet.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Held {
    pub handle: u32,
    pub id: SubscriptionId,
    pub uid: Uid,
}

/// An outcome that the client has sent, and that the broker has yet to settle.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Awaited {
    Accepted(SubscriptionId, Uid),
    Rejected(SubscriptionId, Uid),
    GivenBack,
}

/// An AMQP session of the client.
#[derive(Debug, Default)]
pub(super) struct Session {
    pub stage: Stage,
    /// The broker's channel.
    pub remote: Option<u16>,
    /// The `incoming-window`.
    pub window: u32,
    /// The id of the next incoming transfer.
    pub next_incoming: u32,
    /// The first transfer id beyond the window.
    pub limit: u32,
    /// The id of the next outgoing transfer.
    pub next_outgoing: u32,
    /// The id of the next outgoing delivery.
    pub next_delivery: u32,
    /// By the client's handle.
    pub links: BTreeMap<u32, Link>,
    /// Outgoing deliveries that wait for an outcome, by `delivery-id`.
    pub sent: BTreeMap<u32, Sent>,
    /// Multi-frame deliveries that were settled only by their last frame, or aborted. The broker may have refused them
    /// before that.
    pub settled: BTreeMap<u32, Sent>,
    /// Incoming deliveries without an outcome.
    pub held: BTreeMap<u32, Held>,
    /// Incoming deliveries with an outcome that the broker has not settled.
    pub awaited: BTreeMap<u32, Awaited>,
    /// Dispositions that are held back while the client is silent.
    pub withheld: Vec<u8>,
}

impl Session {
    /// Stops waiting for the outcome of this delivery, though a refusal may be in flight.
    pub fn break_off(&mut self, number: u32) {
        if self.sent.remove(&number).is_some() {
            self.settled.insert(number, Sent::BrokenOff);
        }
    }

    /// The client's handle for the broker's handle `remote`.
    pub fn handle_of(&self, remote: u32) -> Option<u32> {
        let mut links = self.links.iter();
        let found = links.find(|(_, link)| link.remote == Some(remote));
        found.map(|(handle, _)| *handle)
    }

    /// The lowest unused handle.
    pub fn free_handle(&self) -> u32 {
        let free = (0..).find(|handle| !self.links.contains_key(handle));
        free.expect("there are few links")
    }

    /// The handle of the coordinator, if one is attached.
    pub fn coordinator(&self) -> Option<u32> {
        let is_one = |link: &Link| {
            matches!(link.work, LinkKind::Coordinates) && link.stage == super::link::Stage::Attached
        };
        let mut links = self.links.iter();
        let found = links.find(|(_, link)| is_one(link));
        found.map(|(handle, _)| *handle)
    }
}
