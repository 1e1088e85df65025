// SPDX-License-Identifier: Apache-2.0
//! The log lines about the members of the cluster.

use hind_ha::members::ClusterEvent;

use super::catalogue::peers;
use super::line::Line;

pub(super) fn line(event: &ClusterEvent) -> Line {
    match event {
        ClusterEvent::Established(address) => {
            Line::server_info(format!("Cluster connection to {address} is established"))
        }
        ClusterEvent::LoginRefused(address) => peers::CREDENTIALS_REFUSED.line(format!(
            "The broker at {address} refused the cluster connection: wrong cluster credentials. Set the same \
             cluster-user and cluster-password on both brokers."
        )),
        ClusterEvent::Unreachable {
            address,
            node_id: Some(node_id),
            reason,
        } => peers::MEMBER_UNREACHABLE.line(format!(
            "Cannot reach the cluster node {node_id} at {address}: {reason}. Messages for it wait here while this broker \
             retries; check that the node runs, and the network to it."
        )),
        ClusterEvent::Unreachable {
            address,
            node_id: None,
            reason,
        } => Line::server_info(format!(
            "Cluster connection to {address} is not established yet: {reason}. Retrying."
        )),
        ClusterEvent::DuplicateNodeId { node_id, address } => peers::DUPLICATE_NODE_ID.line(format!(
            "The active broker at {address} has this broker's node id {node_id}. The cluster sends messages to only one of \
             the two. If one data directory is a copy of the other, consume or transfer that broker's messages, \
             then stop it and start it with an empty data directory."
        )),
        ClusterEvent::CopyRefused { node_id, copy, original } => peers::COPY_REFUSED.line(format!(
            "Refused the broker at {copy}: it has the node id {node_id} of the broker at {original}, which is linked and answers. \
             The refused broker exchanges no messages with this one, and retries. Stop the one that runs on a restored or cloned \
             data directory."
        )),
        ClusterEvent::TakenForCopy(address) => peers::TAKEN_FOR_COPY.line(format!(
            "The broker at {address} refused this one, because it is linked to another running broker with this node id. Messages \
             for it wait here while this broker retries. Stop the one that runs on a restored or cloned data directory."
        )),
        ClusterEvent::LeasedToTwin => peers::TAKEN_FOR_COPY.line(
            "Not activating: another running broker has this broker's id, and renews its lease at the arbiter. Stop the one that runs on \
             a cloned data directory.",
        ),
        ClusterEvent::Left(node_id) => {
            Line::server_info(format!("Node {node_id} has left the cluster"))
        }
    }
}
