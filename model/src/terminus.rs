// SPDX-License-Identifier: Apache-2.0
//! Commands and replies for AMQP termini that outlive their links [AMQP 2.6.13, 3.5.6].

use std::sync::Arc;
use std::time::Duration;

use crate::command::{ConsumerOpen, Outcome, Send};
use crate::id::{DeliveryId, SessionId, Ticket};

/// What both ends call a delivery, over whichever connection: 32 bytes at most.
pub type Tag = Box<[u8]>;

/// What may be done with a terminus. Its link has the number that a consumer would have in its place.
#[derive(Clone, PartialEq, Debug)]
pub enum TerminusCommand {
    /// Takes it up, or makes it. Answered by [`Answer::Terminus`](crate::event::Answer::Terminus). A link that has it is told
    /// [`Detached`](crate::event::Event::Detached).
    Attach(Box<TerminusAttach>),
    /// Sends a message to a target, which remembers the tag if the message is accepted. Not inside a transaction.
    Send(SessionId, Tag, Box<Send>),
    /// The sender knows that: the target forgets the tag.
    Settle(Tag),
    /// Its link goes; with `closed` so does the terminus. The consumer of a source is to be closed after this.
    Detach {
        /// The client will not resume the link.
        closed: bool,
    },
}

/// A link that wants its terminus.
#[derive(Clone, PartialEq, Debug)]
pub struct TerminusAttach {
    /// The session of the link, with whose user and client id the name of the link is unique.
    pub session: SessionId,
    /// The name of the link.
    pub link: Arc<str>,
    /// Which end the broker has. A terminus that was for another address or selector is replaced.
    pub end: End,
    /// How long it is kept without a link.
    pub expiry: Expiry,
    /// What the client holds unsettled, with the outcomes that it has given.
    pub unsettled: Vec<(Tag, Option<Outcome>)>,
    /// It holds more than that.
    pub is_incomplete: bool,
    /// So many tags fit into the answer.
    pub room: usize,
    /// For the answer.
    pub ticket: Ticket,
}

/// One of the two ends of a link.
#[derive(Clone, PartialEq, Debug)]
pub enum End {
    /// Messages go out to this consumer, which is opened with it, without credit.
    Source(Box<ConsumerOpen>),
    /// Messages come in for this address.
    Target(Arc<str>),
}

/// How long a terminus is kept without a link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Expiry {
    /// From when on the time runs.
    pub policy: ExpiryPolicy,
    /// For how long.
    pub timeout: Duration,
}

/// From when on the time of a terminus runs [AMQP 3.5.6].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ExpiryPolicy {
    /// When its link is detached.
    LinkDetach,
    /// When the session ends that had its link last.
    SessionEnd,
    /// When that connection does.
    ConnectionClose,
}

/// What a link finds at its terminus.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Resumed {
    /// What is still unsettled there. At a target all of it is accepted, and durable.
    pub unsettled: Vec<Tag>,
    /// There was no room for the rest. Nothing new is delivered then, nor if the client's list was incomplete.
    pub is_incomplete: bool,
    /// What a source calls its deliveries.
    pub tags: Tags,
    /// Deliveries of a source up to this one have gone out before.
    pub last: DeliveryId,
}

impl Resumed {
    /// As many of these as there is room for.
    pub fn listing(mut tags: impl Iterator<Item = Tag>, room: usize) -> Self {
        Self {
            unsettled: tags.by_ref().take(room).collect(),
            is_incomplete: tags.next().is_some(),
            ..Self::default()
        }
    }
}

/// What one source calls its deliveries. No other has the same tags, not after a restart either: an outcome that a client
/// remembers is never taken for that of another message.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Tags(u64);

impl Tags {
    /// The tags of the source that has this unique number.
    pub const fn new(source: u64) -> Self {
        Self(source)
    }

    /// The tag of a delivery.
    pub fn of(self, delivery: DeliveryId) -> [u8; 16] {
        (u128::from(self.0) << 64 | u128::from(delivery.0)).to_be_bytes()
    }

    /// The delivery that has this tag, if the tag is one of these.
    pub fn delivery(self, tag: &[u8]) -> Option<DeliveryId> {
        let delivery = DeliveryId(u64::from_be_bytes(*tag.last_chunk()?));
        (self.of(delivery) == tag).then_some(delivery)
    }
}
