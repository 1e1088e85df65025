// SPDX-License-Identifier: Apache-2.0
//! The events of the connections to other sites, and of their links, that the host logs.

use std::sync::Arc;
use std::time::Duration;

use hind_model::site::{BrokerConnection, Link, Policy};

use super::bridge::BridgeEvent;

/// What has happened to a connection to another site, or to a link.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SiteEvent {
    /// An event of a connection that this broker makes.
    Connection(Arc<BrokerConnection>, BridgeEvent),
    /// A link was refused or closed, for this reason. It is attached again.
    LinkFailed(Arc<Link>, String),
    /// The target of a link has refused a message, for this reason. The message stays at its source.
    MessageRefused(Arc<Link>, String),
    /// A policy wants more links than one connection may have.
    TooManyLinks(Arc<Policy>, usize),
    /// This queue, which holds this many messages, collects them for a site that is connected and does not ask for them.
    Orphan(Arc<str>, u64),
    /// An event of the downstream with this name, which another broker has asked for.
    Downstream(Arc<str>, DownstreamEvent),
    /// An event of a mirror. At the source the name is that of its connection, and at the target it is the source's node id.
    Mirror(Arc<str>, MirrorNotice),
}

/// What has happened to a mirror.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum MirrorNotice {
    /// It does not begin until the store may have its format level.
    Postponed,
    /// The last message of its backlog is on its queue.
    BacklogQueued,
    /// A client has waited this long for the target, so clients no longer wait.
    SyncTimedOut(Duration),
    /// A forced switch has suspended `sync`.
    SyncSuspended,
    /// This half of a dual mirror has started, and does not act on its old messages yet.
    Returning,
    /// This site lacks data that the other site knows it to have had.
    Behind,
    /// This site acts on its old messages again.
    CaughtUp,
    /// This site has taken the place of that node.
    Adopted(Arc<str>),
    /// The sites have a new term. `is_active`: this site acts on all messages, or on none; `None`: on its own.
    Switched {
        term: u64,
        is_active: Option<bool>,
        is_exclusive: bool,
    },
    /// The user of the source may not exchange the sites' status.
    NotMet,
    /// Clients wait for the target again.
    SyncResumed,
    /// It has left the configuration, with this many events on its queue.
    Removed { events: u64 },
    /// The target has this many acknowledgements without messages, and forgets the oldest.
    TooManyEarly(usize),
    /// The target lacks the queue of an acknowledgement.
    UnknownQueue(Arc<str>),
    /// An operator has removed events from its queue.
    EventsLost,
    /// The target holds too many events, and applies a transaction before its end.
    TransactionSplit,
    /// The target discards this many events of a transaction whose source has not returned.
    TransactionAbandoned(usize),
    /// A comparison has sent and removed this many messages.
    Repaired { sent: u64, removed: u64 },
    /// The target lacks and keeps this many messages, which a comparison must not change; the first are on this queue.
    Differs {
        withheld: u64,
        unknown: u64,
        queue: Option<Arc<str>>,
    },
}

/// What has become of another broker's request for a downstream. `remote` is the address of its connection.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DownstreamEvent {
    /// This broker connects back.
    Deployed { remote: String, user: Arc<str> },
    /// The connection that has asked for it is closed.
    Undeployed { remote: String },
    /// The user has no role of `downstream-authorization`.
    Unauthorized { remote: String, user: Arc<str> },
    /// This broker has the most downstreams that it may have.
    TooMany { remote: String, limit: usize },
}
