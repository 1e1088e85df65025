// SPDX-License-Identifier: Apache-2.0
//! Which of the queues of one subscription gets its messages while an MQTT session moves between nodes.
//!
//! A queue that a session arrives at comes first, then an ordinary one, then one that a session has left. Among equals the later
//! move wins. So each node changes from the old queue to the new one once, in whatever order it learns of them.

use std::sync::Arc;

use hind_model::ha::cluster::Peers;
use hind_model::id::QueueId;

use super::Cluster;
use super::binding::RemoteBinding;
use super::outbound::is_announced;
use super::retained::is_within;
use crate::journal::record::QueueRecord;
use crate::settings::ClusteredSettings;
use crate::state::State;

/// The precedence of a [stand-in](super::stand_in), which gets a message only if no other queue can.
pub(crate) const STAND_IN: i64 = i64::MIN;

/// Whether the messages of a queue with the precedence `from` may be redistributed to one with `to`. A stand-in waits for a queue
/// that will stay.
pub(crate) fn may_pass(from: i64, to: i64) -> bool {
    to >= if from == STAND_IN { 0 } else { from }
}

/// The precedence of a queue that a session has left in the move of this time.
pub(crate) fn retired(time: u64) -> i64 {
    STAND_IN + arriving(time).max(1)
}

/// The precedence of a queue that a session arrives at in the move of this time.
pub(crate) fn arriving(time: u64) -> i64 {
    i64::try_from(time).unwrap_or(i64::MAX)
}

/// Whether these settings let sessions move: each node has one direct link to every other, with duplicate detection.
pub(crate) fn allows_moves(settings: &ClusteredSettings) -> bool {
    let [only] = &settings.cluster.connections[..] else {
        return false;
    };
    let is_mesh = match &only.peers {
        Peers::Static {
            connectors,
            allow_direct_connections_only,
        } => !connectors.is_empty() && !allow_direct_connections_only,
        Peers::Discovered(_) | Peers::Resolved(_) => true,
    };
    is_mesh && only.max_hops == 1 && only.use_duplicate_detection
}

/// Whether the other nodes learn of the queues of an address.
pub(crate) fn is_shared_address(settings: &ClusteredSettings, address: &str) -> bool {
    let mut connections = settings.cluster.connections.iter();
    is_announced(settings, address) && connections.any(|it| is_within(&it.address, address))
}

impl Cluster {
    /// Whether this node has members, and all of them take part in moving sessions.
    pub(crate) fn moves_sessions(&self, settings: &ClusteredSettings) -> bool {
        !self.members.is_empty()
            && allows_moves(settings)
            && self.members.values().all(|it| it.moves_sessions)
    }

    pub(crate) fn precedence_of(&self, queue: &QueueRecord) -> i64 {
        let of_move = || self.mqtt.precedences.get(&queue.name).copied();
        self.draining
            .precedence(queue.id)
            .or_else(of_move)
            .unwrap_or(0)
    }

    /// A node that went down while a session arrived must not draw the messages from the queue that the client uses by now.
    pub(crate) fn remote_precedence(&self, binding: &RemoteBinding) -> i64 {
        match binding.announced.precedence {
            1.. if self
                .member_of(binding)
                .is_none_or(|it| it.is_overdue || binding.generation < it.complete) =>
            {
                0
            }
            precedence => precedence,
        }
    }

    /// The local queue or remote binding of a subscription with the highest precedence, if that is above `precedence`.
    pub(crate) fn successor(
        &self,
        state: &State,
        address: &Arc<str>,
        name: &Arc<str>,
        precedence: i64,
    ) -> Option<QueueId> {
        let local = state
            .queues()
            .named(name)
            .filter(|it| it.address_name() == address);
        let local = local.map(|it| (self.precedence_of(it.record()), true, it.id()));
        let remote = self
            .bindings
            .namesakes(address, name)
            .into_iter()
            .flat_map(|it| self.bindings.of(it));
        let remote = remote.filter(|it| self.member_of(it).is_some_and(|it| !it.is_forgotten));
        let remote = remote.map(|it| (self.remote_precedence(it), self.is_reachable(it), it.id));
        let (highest, _, id) = remote.chain(local).max()?;
        (highest > precedence).then_some(id)
    }
}
