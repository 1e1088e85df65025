// SPDX-License-Identifier: Apache-2.0
//! One link to another site, and what the engine and the machine of its connection tell each other about it.

use std::sync::Arc;

use bytes::Bytes;

use super::mirror::Dialect;
use super::{BrokerConnection, Policy};
use crate::address::name::{QUALIFIER, WildcardSyntax, split_fqqn};
use crate::address::routing_type::RoutingType;
use crate::id::{SessionId, Ticket};

/// The key of the session metadata that marks the consumers of a federation.
pub const FEDERATION_NAME: &str = "federation-name";

/// The key of the session metadata that marks any session of another site's broker connection.
pub const BROKER_CONNECTION: &str = "broker-connection";

/// In the name of a queue that collects messages for a [transient](Link::is_transient) one, this precedes the name of that.
pub const TRANSIENT: &str = ".filterId.transient.";
/// The name under which Hinds negotiate and send a [`SiteOrder::Reach`].
pub const REACH: &str = "hind-federation-reach";
/// The longest text of a [`SiteOrder::Reach`], in bytes.
pub const REACH_MAX: usize = 8 * 1024;
/// The forwarding header of a federated message that names the subscriptions which get it by a link of their own: the CRC-32C of each
/// queue's name, big-endian and ascending. It is never stored.
pub const OWN_LINKS: &str = "_AMQ_ROUTE_TO_OWN_LINKS";

/// Identifies a link for as long as the engine wants it, also across its retries.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct LinkId(pub u64);

/// An address, or a queue of it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Resource {
    pub address: Arc<str>,
    pub queue: Option<Arc<str>>,
}

/// A consumer on one site and a producer on the other. The machine derives the names on the wire from it.
///
/// *Invariant*: a message is acknowledged at its source only after its target has stored it, unless the policy presettles.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Link {
    pub id: LinkId,
    pub policy: Arc<Policy>,
    /// The local end.
    pub local: Resource,
    /// Set if the local address has wildcards. Each message then keeps its own address, and goes to the local queue alone.
    pub wildcard: Option<WildcardSyntax>,
    /// See [`Policy::grouping`].
    pub grouping: Option<Arc<str>>,
    pub routing: RoutingType,
    /// The consumer's selector, without the condition for `max-hops`; empty if it has none.
    pub selector: Arc<str>,
    /// The consumer's priority, if the link states one.
    pub priority: Option<i32>,
    /// The local queue does not outlast this broker's run, so the other site need not keep one for it.
    pub is_transient: bool,
}

impl Link {
    /// Where a message with the address `own` is sent that arrives on a link with a [`wildcard`](Self::wildcard).
    pub fn destination_within(&self, own: &str) -> Option<Arc<str>> {
        let (syntax, queue) = (self.wildcard?, self.local.queue.as_ref()?);
        let (pattern, own) = (&*self.local.address, split_fqqn(own).0);
        let address = if syntax.matches(pattern, own) {
            own
        } else {
            pattern
        };
        Some(format!("{address}{QUALIFIER}{queue}").into())
    }
}

/// What the engine asks of the machine. Each `Attach` ends with one `Failed` or `Closed`, unless the connection ends first.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SiteOrder {
    /// Attach the link, within the policy's `attach_timeout`.
    Attach(Arc<Link>),
    /// The link has no demand (`true`): take no more messages from the other site. `false`: continue.
    Pause(LinkId, bool),
    /// Take one batch of messages, in answer to [`SiteCommand::Starved`].
    Pull(LinkId),
    /// Complete the messages in flight, and close the link. The other site deletes the queue that it keeps for the link.
    Close(LinkId),
    /// The resource of a [`SiteCommand::Missing`] exists now: tell the other site.
    Added(Resource),
    /// Passes the reply to a step of a comparison to the source of the connection's mirror.
    MirrorReply(Bytes),
    /// Passes this site's status to the other end of the connection's mirror.
    MirrorStatus(Bytes),
    /// Passes a question about unconfirmed transfers, or its answer, to the other site. It fits into the smallest AMQP frame.
    Receipts(Bytes),
    /// Tells the other site to which cluster members this node passes on the messages of federated addresses.
    Reach(Arc<str>),
}

/// What the machine reports to the engine.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SiteCommand {
    /// Checks the session's `send` permission on an address, and creates nothing.
    MaySend(SessionId, Arc<str>, Ticket),
    /// Both ends of the link are attached.
    Attached(LinkId),
    /// The link was refused or has ended, for this reason. The engine attaches it again after a pause.
    Failed(LinkId, Box<str>),
    /// The link has ended on a [`SiteOrder::Close`].
    Closed(LinkId),
    /// The link's target has stored one message.
    Moved(LinkId),
    /// The link's target has refused a message, for this reason. The message stays at its source, and is tried again.
    Refused(LinkId, Box<str>),
    /// A link that pulls batches has no credit left.
    Starved(LinkId),
    /// The other site, whose node id this is, asks this broker to carry out a policy on their connection.
    Adopt(Arc<Policy>, Arc<str>),
    /// The target of the connection's mirror has this node id.
    MirrorTarget(Arc<str>, Dialect),
    /// The other end of the connection's mirror, whose node id this is, has sent its status.
    MirrorStatus(Arc<str>, Bytes),
    /// The target's reply to a step of a comparison.
    MirrorReply(Bytes),
    /// The other site has asked for a link to a resource that does not exist here.
    Missing(Box<Resource>),
    /// A resource exists now at the other site: its failed links are attached again at once.
    Added(Box<Resource>),
    /// The client of an accepted Core connection asks this broker to connect back to it as a downstream, for as long as the
    /// connection lasts. The engine closes the connection if it refuses.
    Downstream(Arc<BrokerConnection>),
    /// The other end of the connection, whose node id this is, takes [named transfers](super::TransferName).
    NamesTransfers(Arc<str>),
    /// What the other site has passed on by [`SiteOrder::Receipts`].
    Receipts(Bytes),
    /// The other site understands a [`SiteOrder::Reach`]. This precedes the connection's policies.
    TakesReach,
    /// The other site's [`SiteOrder::Reach`].
    Reach(Arc<str>),
}
