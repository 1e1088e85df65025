// SPDX-License-Identifier: Apache-2.0
//! What this node knows of the other members of its cluster, and what it has told them (manual, chapter Clusters).
//!
//! It also tells the members of local changes, and decides message groups. What chooses queues for a message, or creates
//! and deletes local resources, is in `routing/cluster`.

pub(crate) mod binding;
pub(crate) mod client_ids;
pub(crate) mod destination;
pub(crate) mod draining;
mod dropping;
pub(crate) mod feed;
pub(crate) mod grouping;
pub(crate) mod grouping_handler;
pub(crate) mod member;
pub(crate) mod mqtt;
pub(crate) mod mqtt_exchange;
pub(crate) mod notification;
mod outage;
pub(crate) mod outbound;
pub(crate) mod precedence;
pub(crate) mod reach;
pub(crate) mod redistribution;
pub(crate) mod registry;
pub(crate) mod retained;
pub(crate) mod shared;
pub(crate) mod split;
mod stand_in;
mod stored;

use std::sync::Arc;

use hind_model::address::name::WildcardSyntax;
use hind_model::id::{AddressId, QueueId};
use hind_model::message::Message;
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::time::Instant;

use crate::journal::Level;
use crate::store::mirrors::subscriptions::Completeness;
use binding::RemoteBinding;
use feed::Feeds;
use grouping::Grouping;
use member::{Member, MemberId};
use mqtt::SharedMqtt;
use redistribution::Redistribution;
use registry::RemoteBindings;

/// The members, their bindings, and their subscriptions to this node's bindings.
#[derive(Debug)]
pub(crate) struct Cluster {
    pub members: OrderedMap<MemberId, Member>,
    pub bindings: RemoteBindings,
    pub feeds: Feeds,
    pub upstreams: reach::Upstreams,
    pub redistribution: Redistribution,
    pub draining: draining::Draining,
    pub grouping: Grouping,
    pub split: split::Split,
    pub mqtt: SharedMqtt,
    /// Messages for members that are no store-and-forward traffic, each with the member's node id. The bridges send them.
    pub outbox: Vec<(Arc<str>, Arc<Message>)>,
    /// The local queues that are announced as dropping, by address.
    pub dropping: OrderedMap<AddressId, OrderedSet<QueueId>>,
    /// When [`Cluster::expire_outages`] is due.
    pub outage_due: Option<Instant>,
    /// The nodes that an operator has just declared gone.
    pub to_forget: Vec<Arc<str>>,
    /// The pass over all remote bindings that is in progress.
    pub review: Option<Review>,
    /// What the members were last told of this node.
    completeness: Completeness,
    /// The other broker of the pair discards stored remote bindings.
    is_peer_at_level_1: bool,
}

/// A pass over all remote bindings, which removes the outdated ones.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Review {
    /// The last binding that was examined.
    pub after: QueueId,
    /// It also writes the stored bindings to the journal again.
    pub stores_again: bool,
}

impl Cluster {
    pub fn new(syntax: WildcardSyntax) -> Self {
        Self {
            members: OrderedMap::new(),
            bindings: RemoteBindings::new(syntax),
            feeds: Feeds::default(),
            upstreams: reach::Upstreams::default(),
            redistribution: Redistribution::default(),
            draining: draining::Draining::default(),
            grouping: Grouping::default(),
            split: split::Split::default(),
            mqtt: SharedMqtt::default(),
            outbox: Vec::new(),
            dropping: OrderedMap::new(),
            outage_due: None,
            to_forget: Vec::new(),
            review: None,
            completeness: Completeness::Complete,
            is_peer_at_level_1: false,
        }
    }

    /// The member with this node id in the cluster connection with this index.
    pub fn find_member(&self, connection: usize, node_id: &str) -> Option<MemberId> {
        let mut members = self.members.iter();
        let found = members.find(|(_, it)| it.connection == connection && *it.node_id == *node_id);
        found.map(|(id, _)| *id)
    }

    /// The member that a binding leads to; `None` once it has left.
    pub fn member_of(&self, binding: &RemoteBinding) -> Option<&Member> {
        self.members.get(&binding.member)
    }

    /// Whether the link to a binding's member is up, and the member has named the binding over that link.
    pub fn is_reachable(&self, binding: &RemoteBinding) -> bool {
        self.member_of(binding).is_some_and(|member| {
            member.is_connected && member.is_listening && member.generation == binding.generation
        })
    }

    /// Starts the review from its beginning.
    pub fn begin_review(&mut self, stores_again: bool) {
        let stores_again = stores_again || self.review.is_some_and(|it| it.stores_again);
        let after = QueueId(0);
        self.review = Some(Review {
            after,
            stores_again,
        });
    }

    /// Sets the highest format level that the other broker of the pair supports. After an upgrade from level 1, that
    /// broker gets the stored bindings again.
    pub fn set_pair_level(&mut self, level: Level) {
        let was_at_level_1 = std::mem::replace(&mut self.is_peer_at_level_1, level == Level::FIRST);
        if was_at_level_1 && !self.is_peer_at_level_1 && !self.bindings.is_empty() {
            self.begin_review(true);
        }
    }
}
