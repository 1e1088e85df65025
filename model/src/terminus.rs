// SPDX-License-Identifier: Apache-2.0
//! Commands and replies for AMQP termini that outlive their links [AMQP 2.6.13, 3.5.6].

use std::sync::Arc;
use std::time::Duration;

use crate::command::{ConsumerOpen, Outcome, Send};
use crate::id::{DeliveryId, SessionId, Ticket};

/// An AMQP delivery tag of at most 32 bytes. It identifies a delivery across connections.
pub type Tag = Box<[u8]>;

/// A command for a terminus. Its link is identified by a [`ConsumerId`](crate::id::ConsumerId).
#[derive(Clone, PartialEq, Debug)]
pub enum TerminusCommand {
    /// Attaches to the terminus, or creates it. Answered by [`Answer::Terminus`](crate::event::Answer::Terminus). A
    /// link that is still attached to it receives [`Detached`](crate::event::Event::Detached).
    Attach(Box<TerminusAttach>),
    /// Sends a message to a target, which stores the tag if the message is accepted. Not allowed in a transaction.
    Send(SessionId, Tag, Box<Send>),
    /// The sender has settled the delivery, so the target forgets its tag.
    Settle(Tag),
    /// Detaches the link; with `closed`, also deletes the terminus. The consumer of a source must be closed afterwards.
    Detach {
        /// The client will not resume the link.
        closed: bool,
    },
}

/// The arguments of [`TerminusCommand::Attach`].
#[derive(Clone, PartialEq, Debug)]
pub struct TerminusAttach {
    /// The link's session. Its user and client id are the scope in which the link name is unique.
    pub session: SessionId,
    /// The name of the link.
    pub link: Arc<str>,
    /// The broker's end of the link. An existing terminus with another address or selector is replaced.
    pub end: End,
    /// How long the terminus is kept without a link.
    pub expiry: Expiry,
    /// The client's unsettled deliveries, with the outcomes that it has given them.
    pub unsettled: Vec<(Tag, Option<Outcome>)>,
    /// The client has more unsettled deliveries than it listed.
    pub is_incomplete: bool,
    /// The most tags that fit into the reply.
    pub room: usize,
    /// Returned with the reply.
    pub ticket: Ticket,
}

/// The broker's end of a link: a source or a target.
#[derive(Clone, PartialEq, Debug)]
pub enum End {
    /// The broker sends to this consumer, which the attach opens without credit.
    Source(Box<ConsumerOpen>),
    /// The broker receives messages for this address.
    Target(Arc<str>),
}

/// How long a terminus is kept without a link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Expiry {
    /// The event that starts the timeout.
    pub policy: ExpiryPolicy,
    /// The time from that event until the terminus is deleted.
    pub timeout: Duration,
}

/// The event that starts the expiry timeout of a terminus [AMQP 3.5.6].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ExpiryPolicy {
    /// Its link is detached.
    LinkDetach,
    /// The session of its last link ends.
    SessionEnd,
    /// The connection of its last link closes.
    ConnectionClose,
}

/// The state of a terminus, returned to the link that attaches to it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Resumed {
    /// The unsettled deliveries. At a target, all of them are accepted and durable.
    pub unsettled: Vec<Tag>,
    /// More deliveries are unsettled than fit into the reply. Nothing new is delivered then, nor if the client's list
    /// was incomplete.
    pub is_incomplete: bool,
    /// The tags of a source's deliveries.
    pub tags: Tags,
    /// The last delivery that a source had sent before this attach.
    pub last: DeliveryId,
}

impl Resumed {
    /// A state that lists at most `room` of these unsettled tags.
    pub fn listing(mut tags: impl Iterator<Item = Tag>, room: usize) -> Self {
        Self {
            unsettled: tags.by_ref().take(room).collect(),
            is_incomplete: tags.next().is_some(),
            ..Self::default()
        }
    }
}

/// Maps the delivery ids of one source to delivery tags. Tags are unique across sources and restarts, so an outcome
/// that a client remembers is never applied to another message.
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
