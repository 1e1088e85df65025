// SPDX-License-Identifier: Apache-2.0
//! Advisories: messages about connections, consumers and destinations on the topics below [`PREFIX`], and notifications
//! about temporary destinations for one connection.
//!
//! OpenWire connections encode the advisories about themselves and their consumers, and leave them with the engine, which
//! also sees a connection break. The engine makes the advisories about destinations itself, while at least one
//! connection has left it a [`Presence`].
//!
//! A notification bypasses queues and the gate. A subscription for each client would cost connections × destinations, and
//! could deliver a request before the advisory about its reply address.

use std::sync::Arc;

use crate::id::{ConsumerId, Ticket};
use crate::message::Message;
use crate::message::reply_to::ReplyKind;

/// The prefix of all advisory topics.
pub const PREFIX: &str = "ActiveMQ.Advisory.";
/// The destination that an advisory is about, with the prefix of its [`ReplyKind`]: `queue://orders`.
pub const DESTINATION: &str = "_AMQ_ADVISED_DESTINATION";
/// Whether that destination was deleted rather than created (boolean).
pub const DELETED: &str = "_AMQ_ADVISED_DELETION";
/// The number of consumers that the destination has after the change (int).
pub const CONSUMER_COUNT: &str = "consumerCount";

/// The topic of the advisories about destinations of this kind.
pub const fn destination_topic(kind: ReplyKind) -> &'static str {
    match kind {
        ReplyKind::Queue => "ActiveMQ.Advisory.Queue",
        ReplyKind::Topic => "ActiveMQ.Advisory.Topic",
        ReplyKind::TemporaryQueue => "ActiveMQ.Advisory.TempQueue",
        ReplyKind::TemporaryTopic => "ActiveMQ.Advisory.TempTopic",
    }
}

/// A command about advisories. None needs a permission.
#[derive(Clone, PartialEq, Debug)]
pub enum AdvisoryCommand {
    /// Announces the connection under this id, until it closes or is announced again.
    Connection(Arc<str>, Box<Presence>),
    /// Announces a consumer until it closes. Ignored if the consumer is not open.
    Consumer(ConsumerId, Box<Presence>),
    /// Management shows the consumer's queue and address as internal, if they belong to an advisory topic.
    MarkInternal(ConsumerId),
    /// Reports an auto-created queue as a temporary destination from now on. After a failover, a reply can create the queue
    /// before its owner does.
    MarkTemporary(Arc<str>),
    /// Requests [`TemporaryChanges`] for one name. The connection assumes that the destination exists, and is notified at
    /// once if it does not. Ignored beyond [`AdvisoryCommand::WATCHED_MAX`] names.
    Watch(Arc<str>),
    /// Ends a `Watch`.
    Unwatch(Arc<str>),
    /// Requests [`TemporaryChanges`] for all temporary destinations, beginning with those that exist. `Done` follows them.
    WatchAll(Option<Ticket>),
    /// The connection has handled this many more [`TemporaryChanges`]. One that falls far behind is closed.
    Confirm(u32),
}

impl AdvisoryCommand {
    /// The most names that a connection may watch one by one.
    pub const WATCHED_MAX: usize = 1_024;
}

/// The advisories about one connection or consumer. Each is published to its own address.
#[derive(Clone, PartialEq, Debug)]
pub struct Presence {
    /// Published at once, and to every later subscriber while the connection or consumer is open.
    pub opened: Message,
    /// Published when it closes, for whatever reason.
    pub closed: Message,
    /// Published whenever the consumer is found slow.
    pub slow: Option<Message>,
}

/// Temporary destinations that were created or deleted. A creation precedes every delivery that could name it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TemporaryChanges {
    /// Some of the destinations that exist when [`AdvisoryCommand::WatchAll`] begins.
    Existing {
        /// The destinations.
        destinations: Vec<(ReplyKind, Arc<str>)>,
        /// No more of them follow.
        is_last: bool,
    },
    /// A destination was created.
    Created(ReplyKind, Arc<str>),
    /// A destination was deleted.
    Deleted(ReplyKind, Arc<str>),
    /// No temporary destination has the name of an [`AdvisoryCommand::Watch`].
    Missing(Arc<str>),
}
