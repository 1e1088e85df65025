// SPDX-License-Identifier: Apache-2.0
//! How far each Hind member has been told of this node's MQTT connections and retained messages.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::id::{ConnectionId, MessageId, QueueId};
use hind_model::ordered::OrderedMap;

use super::member::MemberId;
use crate::wall_time::WallTime;

/// The address of the messages that Hind members exchange about MQTT. No queue is bound to it.
pub(crate) const ADDRESS: &str = "$.hind.internal.mqtt";

/// The MQTT state that is shared with the connected Hind members.
#[derive(Debug, Default)]
pub(crate) struct SharedMqtt {
    pub peers: OrderedMap<MemberId, Peer>,
    /// The connections that have got their session in this turn.
    pub attached: Vec<ConnectionId>,
    /// The latest time of connection that a member has reported, ms since 1970.
    pub latest_claim: u64,
    /// The latest time of connection on this node, ms since 1970. In `latest_claim`, a burst of connections would drive the times ahead
    /// of the clock.
    pub latest_own_claim: u64,
    /// The members' claims of client ids that have a persistent session here.
    pub superseded: Vec<SessionClaim>,
    /// The [precedence](super::precedence) of the local queues that have one, by name.
    pub precedences: OrderedMap<Arc<str>, i64>,
    /// The queues that a session has left, each with its client id.
    pub retired: OrderedMap<QueueId, Arc<str>>,
}

impl SharedMqtt {
    /// Notes a time that a member has reported.
    pub fn note_claim(&mut self, time: u64) {
        self.latest_claim = self.latest_claim.max(time);
    }

    /// A time later than every claim that has arrived, whatever the clocks of the nodes.
    pub fn time_after_claims(&self, wall: WallTime) -> u64 {
        wall.stamp().max(self.latest_claim.saturating_add(1))
    }
}

/// A client has connected to another node.
#[derive(Debug)]
pub(crate) struct SessionClaim {
    pub client_id: Arc<str>,
    /// That node, which gets the session; `None` after a clean start, which ends it.
    pub node: Option<Arc<str>>,
    pub time: u64,
    /// The user of that connection, if the node has named it.
    pub user: Option<Arc<str>>,
}

/// One link to a Hind member. Each link begins with everything that this node knows.
#[derive(Debug)]
pub(crate) struct Peer {
    /// The connections after this one are still to be reported.
    pub clients_after: Option<ConnectionId>,
    /// The retained messages and deletions after this id are still to be sent.
    pub retained_after: u64,
    /// The last id from before the link. Of the later changes, those that came from other nodes are not passed on.
    pub linked_at: u64,
    /// The messages that may still be on the member's store-and-forward queue, oldest first.
    pub unconfirmed: VecDeque<MessageId>,
}
