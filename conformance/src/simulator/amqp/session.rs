// SPDX-License-Identifier: Apache-2.0
//! One session: its links, and what either end has not settled.

use std::collections::BTreeMap;

use super::link::{Link, Work};
use crate::simulator::model::{Model, SubscriptionId, TransactionNumber, Uid};

/// How far a session is.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(super) enum Stage {
    /// There is none on this channel.
    #[default]
    Away,
    /// Its begin frame was sent; ends with the broker's.
    Beginning,
    /// It works.
    Open,
    /// Its end frame was sent; ends with the broker's.
    Ending,
}

/// Something sent whose outcome is to come.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Sent {
    Message(Uid),
    /// It counts only when its transaction commits.
    InTransaction(Uid),
    /// The client does not wait for one.
    Settled(Uid),
    /// The client has aborted it, or detached its link, before all of it had gone.
    BrokenOff,
    Declare(u32),
    Commit(TransactionNumber),
    RollBack,
    /// The end of a transaction that there is not any more.
    Late,
}

impl Sent {
    /// Its session has ended before its outcome came.
    pub fn unheard(&self, model: &mut Model) {
        match *self {
            Self::Message(uid) => model.unheard(uid),
            Self::Commit(number) => model.commit_unheard(number),
            _ => {}
        }
    }
}

/// A delivery of which nothing was said yet.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Held {
    pub handle: u32,
    pub id: SubscriptionId,
    pub uid: Uid,
}

/// What a client wants to hear of before it settles.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Awaited {
    Accepted(SubscriptionId, Uid),
    Rejected(SubscriptionId, Uid),
    GivenBack,
}

/// One session.
#[derive(Debug, Default)]
pub(super) struct Session {
    pub stage: Stage,
    /// The broker's channel.
    pub remote: Option<u16>,
    /// Transfers that it takes at a time (`incoming-window`).
    pub window: u32,
    /// Number of the next transfer that comes.
    pub next_incoming: u32,
    /// The first one for which there is no room.
    pub limit: u32,
    /// Number of the next transfer that goes.
    pub next_outgoing: u32,
    /// Number of the next delivery that goes.
    pub next_delivery: u32,
    /// By its own handles.
    pub links: BTreeMap<u32, Link>,
    /// By `delivery-id`, what has gone.
    pub sent: BTreeMap<u32, Sent>,
    /// What has gone in parts of which only the last one said that it is settled, or was broken off: it may be refused before that.
    pub settled: BTreeMap<u32, Sent>,
    /// What has come.
    pub held: BTreeMap<u32, Held>,
    /// What has come, and was answered.
    pub awaited: BTreeMap<u32, Awaited>,
    /// Frames that settle what has gone, kept back while the client is silent.
    pub unsaid: Vec<u8>,
}

impl Session {
    /// No outcome is awaited of this delivery any more, though a refusal may be on its way.
    pub fn break_off(&mut self, number: u32) {
        if self.sent.remove(&number).is_some() {
            self.settled.insert(number, Sent::BrokenOff);
        }
    }

    /// The handle of the link that the broker calls so.
    pub fn handle_of(&self, remote: u32) -> Option<u32> {
        let mut links = self.links.iter();
        let found = links.find(|(_, link)| link.remote == Some(remote));
        found.map(|(handle, _)| *handle)
    }

    /// A handle that nothing is attached under.
    pub fn free_handle(&self) -> u32 {
        let free = (0..).find(|handle| !self.links.contains_key(handle));
        free.expect("there are few links")
    }

    /// The handle of the coordinator, if one is attached.
    pub fn coordinator(&self) -> Option<u32> {
        let is_one = |link: &Link| {
            matches!(link.work, Work::Coordinates) && link.stage == super::link::Stage::Attached
        };
        let mut links = self.links.iter();
        let found = links.find(|(_, link)| is_one(link));
        found.map(|(handle, _)| *handle)
    }
}
