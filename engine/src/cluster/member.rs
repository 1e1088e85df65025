// SPDX-License-Identifier: Apache-2.0
//! Another node of the cluster, as one cluster connection sees it.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use hind_model::address::routing_type::RoutingType;
use hind_model::ha::cluster::MessageLoadBalancing;
use hind_model::id::QueueId;
use hind_model::message::Properties;
use hind_model::message::properties::ROUTE_TO;
use hind_model::time::Instant;

use super::notification::{
    Announcement, CHECKS_OWNERS, COMPLETENESS, MAY_BE_SPLIT, MOVES_SESSIONS,
};
use super::reach::MemberUpstreams;
use crate::store::mirrors::subscriptions::Completeness;

/// How long MQTT sessions wait for a member whose link is down. A restart or a failover takes less.
pub(crate) const GRACE: Duration = Duration::from_secs(10);

/// Identifies a [`Member`] while the broker runs; never reused.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct MemberId(pub u64);

/// A node that messages can be forwarded to.
///
/// Each new link begins with a complete list of the node's bindings, which is a new *generation*. The bindings of earlier
/// generations stay in force until that list is complete, so that no subscription misses a message meanwhile.
#[derive(Debug)]
pub(crate) struct Member {
    /// The index of its cluster connection in the settings.
    pub connection: usize,
    pub node_id: Arc<str>,
    /// The name of its store-and-forward queue, and of that queue's address.
    pub queue_name: Arc<str>,
    /// That queue. It is created again if an operator deletes it.
    pub queue: QueueId,
    /// The property in which a message on that queue has the ids of its remote queues.
    pub route_to: Arc<str>,
    pub balancing: MessageLoadBalancing,
    /// Whether its bridge is connected.
    pub is_connected: bool,
    /// Since when it is not, until the outage has had all its effects.
    pub down_since: Option<Instant>,
    /// The outage has lasted longer than [`GRACE`].
    pub is_overdue: bool,
    /// An operator has declared it gone for good. It is removed when its messages have been routed anew.
    pub is_forgotten: bool,
    /// Whether it takes part in moving MQTT sessions, as of its last list; assumed until the first.
    pub moves_sessions: bool,
    /// Whether it answers questions about the owners of MQTT sessions, as of its last list.
    pub checks_owners: bool,
    /// Its latest deleted queues that live on at other nodes, which messages on the store-and-forward queue may still name.
    pub ended: VecDeque<Announcement>,
    /// Whether it has the subscriptions of its mirror's target.
    pub completeness: Completeness,
    /// Whether its pair [may be split](super::split), as of its last list.
    pub may_be_split: bool,
    /// Whether it runs Hind, as of its last connection.
    pub is_hind: bool,
    /// Whether its list has begun on the current link. Earlier notifications are covered by the list.
    pub is_listening: bool,
    /// The number of lists that have begun.
    pub generation: u64,
    /// The last list that was complete. Bindings of earlier generations no longer exist.
    pub complete: u64,
    /// The last generation that ended with an orderly stop, or with a long outage.
    pub stopped: Option<u64>,
    /// The number of its bindings.
    pub bindings: usize,
    /// How many of them are of the current generation.
    pub confirmed: usize,
    /// A binding of the current generation was ignored, and that was logged.
    pub has_ignored: bool,
    pub upstreams: MemberUpstreams,
}

impl Member {
    /// A member that is not connected and has no bindings.
    pub fn new(
        connection: usize,
        node_id: Arc<str>,
        queue: QueueId,
        queue_name: Arc<str>,
        balancing: MessageLoadBalancing,
    ) -> Self {
        Self {
            connection,
            node_id,
            route_to: format!("{ROUTE_TO}{queue_name}").into(),
            queue_name,
            queue,
            balancing,
            is_connected: false,
            down_since: None,
            is_overdue: false,
            is_forgotten: false,
            moves_sessions: true,
            checks_owners: false,
            ended: VecDeque::new(),
            completeness: Completeness::Complete,
            may_be_split: false,
            is_hind: false,
            is_listening: false,
            generation: 0,
            complete: 0,
            stopped: None,
            bindings: 0,
            confirmed: 0,
            has_ignored: false,
            upstreams: MemberUpstreams::default(),
        }
    }

    /// Begins a generation with the first message of a list.
    pub fn begin_list(&mut self, first: &Properties) {
        self.moves_sessions = first.get(MOVES_SESSIONS).is_some();
        self.checks_owners = first.get(CHECKS_OWNERS).is_some();
        self.generation += 1;
        self.confirmed = 0;
        self.is_listening = true;
        self.has_ignored = false;
    }

    /// Notes that one of its queues is gone. `has_namesake`: another node has such a queue. `has_backlog`: messages are
    /// waiting for the member.
    pub fn note_removal(
        &mut self,
        announced: &Announcement,
        has_namesake: bool,
        has_backlog: bool,
    ) {
        const ENDED_MAX: usize = 10_000;
        if !has_backlog {
            self.ended.clear();
        } else if announced.is_shared
            || (announced.is_volatile() || announced.is_retired()) && has_namesake
        {
            self.ended.truncate(ENDED_MAX - 1);
            self.ended.push_front(announced.clone());
        }
    }

    /// Handles the last message of a list. A Hind repeats that when its [`Completeness`] changes.
    pub fn end_list(&mut self, last: &Properties) {
        self.complete = self.generation;
        self.upstreams.read(last);
        self.may_be_split = last.get(MAY_BE_SPLIT).is_some();
        let stated = last.get(COMPLETENESS).and_then(|it| it.as_integer());
        self.completeness = match Completeness::from_number(stated.unwrap_or(0)) {
            // A restored node does not know of its loss before it has reached its target.
            Completeness::Outdated if self.confirmed < self.bindings => Completeness::Lost,
            stated => stated,
        };
    }

    /// Whether the queue that it announced in this generation no longer exists.
    pub fn has_dropped(&self, announced: &Announcement, generation: u64) -> bool {
        // The queues behind it outlast its restart.
        let is_gone = announced.distance == 0 || self.is_overdue;
        // Right after this node's start, a member that runs is not in the topology either.
        let is_unheard = generation == 0 && announced.is_shared && self.is_awaited();
        let may_be_at_peer = self.may_be_split
            && announced.routing == Some(RoutingType::Multicast)
            && (announced.is_shared || !announced.is_volatile());
        // The stop of one broker of a split pair does not end the members of a shared subscription at the other.
        let awaits_peer = may_be_at_peer && (self.is_connected || self.down_since.is_some());
        generation < self.complete && !may_be_at_peer
            || is_gone
                && !is_unheard
                && !awaits_peer
                && announced.is_volatile()
                && Some(generation) <= self.stopped
    }

    /// Whether its list is missing, and it has neither stopped nor been unreachable for `connection-ttl`.
    pub fn is_awaited(&self) -> bool {
        let has_stopped = self.generation > 0 && self.stopped == Some(self.generation);
        !self.is_listed() && (self.is_connected || self.down_since.is_some() && !has_stopped)
    }

    /// Whether its link is up, and has brought the complete list of its bindings.
    pub fn is_listed(&self) -> bool {
        self.is_connected && self.is_listening && self.complete == self.generation
    }

    /// Whether new anycast messages are shared with it.
    pub fn shares_load(&self) -> bool {
        use MessageLoadBalancing::{OnDemand, Strict};
        matches!(self.balancing, Strict | OnDemand)
    }

    /// Whether messages without a local consumer may move to it.
    pub fn takes_redistributed(&self) -> bool {
        use MessageLoadBalancing::{OffWithRedistribution, OnDemand};
        matches!(self.balancing, OnDemand | OffWithRedistribution)
    }
}
