// SPDX-License-Identifier: Apache-2.0
//! Packets between cluster members, on channel 3.

use crate::codec::field::{Trailing, body};
use crate::codec::{SimpleString, TransportConfiguration};

body! {
    /// Authenticates a connection as that of a cluster member.
    ClusterConnect {
        /// The cluster's user.
        user: String,
        /// The cluster's password.
        password: String,
    }

    /// The response to [`ClusterConnect`].
    ClusterConnectReply {
        /// The credentials are valid.
        authorized: bool,
    }

    /// A member announces its connectors.
    NodeAnnounce {
        /// The member's node id; a backup gives its primary's.
        node_id: String,
        /// The group within which backups pair.
        backup_group_name: Option<String>,
        /// The sender is a backup.
        backup: bool,
        /// Orders the announcements of one node; the highest is current.
        current_event_id: i64,
        /// The sender's connector.
        connector: Option<TransportConfiguration>,
        /// The connector of its backup.
        backup_connector: Option<TransportConfiguration>,
        /// The group within which it scales down.
        scale_down_group_name: Option<String>,
    }

    /// A member that stops announces which node has taken over its messages.
    ScaleDownAnnouncement {
        /// The node that has the messages now.
        target_node_id: SimpleString,
        /// The node that stops.
        scaled_down_node_id: SimpleString,
    }

    /// A request for a quorum vote, or its reply. The layout is from Artemis's source; it was never recorded.
    QuorumVote {
        /// The name of the vote handler.
        handler: SimpleString,
        /// The vote.
        vote: bool,
        /// The subject of a vote on whether a node is reachable.
        connected_to: Trailing<ConnectedTo>,
    }

    /// The node that a [`QuorumVote`] is about.
    ConnectedTo {
        /// Its node id.
        node_id: String,
        /// Its connector, as text.
        transport_configuration: Option<String>,
    }
}
