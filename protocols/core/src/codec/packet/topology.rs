// SPDX-License-Identifier: Apache-2.0
//! Packets that describe the cluster's nodes and their connectors.

use crate::codec::field::{Field, Form, Reader, Writer, body};
use crate::codec::{Kind, Malformed, TransportConfiguration};

body! {
    /// Subscribes to the current topology and to its changes.
    SubscribeTopology {
        /// The subscriber is a cluster member, not a client.
        cluster_connection: bool,
        /// The client's version, which is that of the connection from now on.
        client_version: Form<2, i32>,
    }

    /// Asks whether the broker is the node that the client was connected to, or has taken over its messages.
    ///
    /// Clients from 2.57 on call it CONNECT and append their version and credentials, which are not
    /// part of this value.
    CheckForFailover {
        /// The node that the client was connected to.
        node_id: Option<String>,
    }

    /// The response to [`CheckForFailover`].
    CheckForFailoverReply {
        /// The client may continue on this broker.
        ok_to_failover: bool,
    }

    /// The connectors of one node.
    Member {
        /// The connector of the active broker; `None`: the client uses the one that it connected with.
        primary: Option<TransportConfiguration>,
        /// The connector of the backup.
        backup: Option<TransportConfiguration>,
        /// This packet completes the initial topology. A client waits for it before it uses the connection.
        last: bool,
    }
}

/// A topology update: a node has joined, changed or left.
#[derive(Clone, PartialEq, Debug)]
pub struct ClusterTopology {
    /// The node.
    pub node_id: String,
    /// Orders the updates of one node; clients ignore older ones.
    pub unique_event_id: Form<2, i64>,
    /// The node's connectors; `None`: it has left.
    pub member: Option<Member>,
    /// The group within which backups pair.
    pub backup_group_name: Form<2, Option<String>>,
    /// The group within which it scales down.
    pub scale_down_group_name: Form<3, Option<String>>,
    /// The member's version.
    pub server_version: Form<4, i32>,
}

impl Field for ClusterTopology {
    const LEAST: usize = 5;

    fn read(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let exit: bool = from.read()?;
        Ok(Self {
            node_id: from.read()?,
            unique_event_id: from.read()?,
            member: if exit { None } else { Some(from.read()?) },
            backup_group_name: from.read()?,
            scale_down_group_name: from.read()?,
            server_version: from.read()?,
        })
    }

    fn write(&self, to: &mut Writer<'_>) {
        self.member.is_none().write(to);
        self.node_id.write(to);
        self.unique_event_id.write(to);
        if let Some(member) = &self.member {
            member.write(to);
        }
        self.backup_group_name.write(to);
        self.scale_down_group_name.write(to);
        self.server_version.write(to);
    }
}

impl ClusterTopology {
    /// Removes the fields that `form` lacks, which an older client would not understand.
    #[must_use]
    pub fn in_form(mut self, form: u8) -> Self {
        self.unique_event_id.limit(form);
        self.backup_group_name.limit(form);
        self.scale_down_group_name.limit(form);
        self.server_version.limit(form);
        self
    }

    /// The packet type that the fields present require.
    pub(super) fn kind(&self) -> Kind {
        let form = self
            .unique_event_id
            .number()
            .max(self.scale_down_group_name.number())
            .max(self.server_version.number());
        match form {
            1 => Kind::ClusterTopology,
            2 => Kind::ClusterTopologyV2,
            3 => Kind::ClusterTopologyV3,
            _ => Kind::ClusterTopologyV4,
        }
    }
}

impl SubscribeTopology {
    /// The packet type that the fields present require.
    pub(super) const fn kind(&self) -> Kind {
        if self.client_version.0.is_some() {
            Kind::SubscribeTopologyV2
        } else {
            Kind::SubscribeTopology
        }
    }
}
