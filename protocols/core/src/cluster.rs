// SPDX-License-Identifier: Apache-2.0
//! Converts between the model's cluster nodes and the packets that describe them: topology, announcements and votes.

use std::collections::BTreeMap;
use std::sync::Arc;

use hind_model::time::Now;
use hind_model::topology::{self, Member as Node, Topology, host_and_port};

use crate::codec::packet::Packet;
use crate::codec::packet::cluster::{ConnectedTo, NodeAnnounce, QuorumVote};
use crate::codec::packet::topology::{ClusterTopology, Member};
use crate::codec::{
    Form, NamedParameter, Parameter, Since, TransportConfiguration, Version, hornetq,
};

#[doc(hidden)]
pub use crate::compat::cluster::*;

/// Connector parameters whose values are masked in a connector's text.
const SECRETS: [&str; 2] = ["keyStorePassword", "trustStorePassword"];

/// The parameters of the cluster's connectors other than host and port, as names and values.
pub type Reach<'a> = &'a [(String, String)];

/// The NODE_ANNOUNCE of this node; `None`: it has no active broker.
pub fn announcement(topology: &Topology, reach: Reach<'_>) -> Option<Packet> {
    announcement_in_group(topology, None, reach)
}

/// The same for a node that may have a scale-down group.
pub(crate) fn announcement_in_group(
    topology: &Topology,
    group: Option<&str>,
    reach: Reach<'_>,
) -> Option<Packet> {
    let connector =
        |address: &Option<Arc<str>>| connector(address.as_ref()?, reach, Version::NEWEST);
    Some(Packet::NodeAnnounce(Box::new(NodeAnnounce {
        node_id: topology.node_id.to_string(),
        backup_group_name: None,
        backup: false,
        current_event_id: topology.event,
        connector: Some(connector(&topology.active)?),
        backup_connector: connector(&topology.backup),
        scale_down_group_name: group.map(str::to_owned),
    })))
}

/// The node that a NODE_ANNOUNCE describes.
pub fn node_from_announce(update: NodeAnnounce) -> Node {
    let (first, second) = (
        address(&update.connector),
        address(&update.backup_connector),
    );
    let connector = update.connector.as_ref().filter(|_| !update.backup);
    let (active, backup) = match update.backup {
        true => (None, first),
        false => (first, second),
    };
    Node {
        node_id: update.node_id.into(),
        event: update.current_event_id,
        active,
        backup,
        connector: connector.map(connector_text),
        is_reached: false,
    }
}

/// The node that a CLUSTER_TOPOLOGY describes.
pub fn node_from_topology(update: ClusterTopology) -> Node {
    let member = update.member.as_ref();
    Node {
        event: update.unique_event_id.0.unwrap_or_default(),
        active: member.and_then(|member| address(&member.primary)),
        backup: member.and_then(|member| address(&member.backup)),
        connector: member.and_then(|member| member.primary.as_ref().map(connector_text)),
        node_id: update.node_id.into(),
        is_reached: false,
    }
}

/// The scale-down group that a CLUSTER_TOPOLOGY names.
pub(crate) fn scale_down_group(update: &ClusterTopology) -> Option<Arc<str>> {
    let group = update.scale_down_group_name.0.as_ref()?;
    group.as_deref().map(Into::into)
}

/// This broker's own node.
pub(crate) fn own_node(topology: &Topology) -> Node {
    Node {
        node_id: Arc::clone(&topology.node_id),
        event: topology.event,
        active: topology.active.clone(),
        backup: topology.backup.clone(),
        ..Node::default()
    }
}

/// The CLUSTER_TOPOLOGY for a node: its active broker and its backup, or that it has left. `last` completes the initial
/// topology, which clients wait for.
pub(crate) fn member(
    node: &Node,
    group: Option<&str>,
    last: bool,
    reach: Reach<'_>,
    version: Version,
) -> Packet {
    in_form(
        node,
        group,
        last,
        reach,
        version,
        version.topology_form(true),
    )
}

/// The whole topology of a standalone broker. It names no connector, so the client uses the one that it connected with.
pub(crate) fn standalone(node_id: &Arc<str>, now: Now, last: bool, version: Version) -> Packet {
    let node = Node {
        node_id: Arc::clone(node_id),
        event: i64::try_from(now.wall).unwrap_or(i64::MAX),
        ..Node::default()
    };
    in_form(
        &node,
        None,
        last,
        &[],
        version,
        version.topology_form(false),
    )
}

/// The CLUSTER_TOPOLOGY for a client that has not logged in: no connector has parameters.
pub(crate) fn placeholder(node: &Node, last: bool, version: Version) -> Packet {
    in_form(node, None, last, &[], version, version.topology_form(false))
}

fn in_form(
    node: &Node,
    group: Option<&str>,
    last: bool,
    reach: Reach<'_>,
    version: Version,
    form: u8,
) -> Packet {
    let connector = |address: &Option<Arc<str>>| connector(address.as_ref()?, reach, version);
    let is_there = node.active.is_some() || node.backup.is_some();
    let topology = ClusterTopology {
        node_id: node.node_id.to_string(),
        unique_event_id: Form(Some(node.event)),
        member: (is_there || last).then(|| Member {
            primary: connector(&node.active),
            backup: connector(&node.backup),
            last,
        }),
        backup_group_name: Form(Some(None)),
        scale_down_group_name: Form(Some(group.map(str::to_owned))),
        server_version: Form(Some(Version::NEWEST.number())),
    };
    Packet::ClusterTopology(Box::new(topology.in_form(form)))
}

/// The updates that take a subscriber from `before` to `now`: new and changed nodes, then those that have left.
pub(crate) fn changes(before: &[&Node], now: &[&Node]) -> Vec<Node> {
    let mut known: BTreeMap<_, _> = before.iter().map(|it| (&it.node_id, *it)).collect();
    let is_new = |node: &&Node| {
        known
            .remove(&node.node_id)
            .is_none_or(|it| it.event != node.event)
    };
    let mut updates: Vec<_> = now.iter().copied().filter(is_new).cloned().collect();
    let gone = known.into_values().map(|known| Node {
        event: known.event.saturating_add(1),
        active: None,
        backup: None,
        ..known.clone()
    });
    updates.extend(gone);
    updates
}

pub(crate) fn connector(
    address: &str,
    reach: Reach<'_>,
    version: Version,
) -> Option<TransportConfiguration> {
    let (host, port) = host_and_port(address)?;
    let mut connector = TransportConfiguration::tcp(address, host, port);
    let others = reach.iter().map(|(key, value)| NamedParameter {
        key: key.clone(),
        value: Parameter::Text(value.clone()),
    });
    connector.parameters.extend(others);
    Some(hornetq::connector(&connector, version).into_owned())
}

/// The reply to an Artemis broker that asks whether a node has an active broker. It reports what this broker sees, and promises
/// nothing.
pub(crate) fn vote(question: &QuorumVote, members: &[Node]) -> Option<QuorumVote> {
    let about = question.connected_to.0.as_ref()?;
    let mut members = members.iter().filter(|node| node.is_reached);
    let served = members.find(|node| *node.node_id == *about.node_id);
    Some(QuorumVote {
        handler: question.handler.clone(),
        // An active broker asks to confirm that the node is reachable, a backup that it is not.
        vote: question.vote == served.is_some(),
        connected_to: Since(Some(ConnectedTo {
            node_id: about.node_id.clone(),
            transport_configuration: served
                .and_then(|node| node.connector.as_deref())
                .map(ToOwned::to_owned),
        })),
    })
}

/// A connector in the text form by which Artemis brokers compare connectors.
fn connector_text(connector: &TransportConfiguration) -> Arc<str> {
    let parameters = connector
        .parameters
        .iter()
        .map(|NamedParameter { key, value }| {
            let value = match value {
                Parameter::Boolean(it) => it.to_string(),
                Parameter::Int(it) => it.to_string(),
                Parameter::Long(it) => it.to_string(),
                Parameter::Text(_) if SECRETS.contains(&&**key) => "****".to_owned(),
                Parameter::Text(it) => it.replace('.', "-"),
            };
            format!("{}={value}", key.replace('.', "-"))
        });
    let parameters = parameters.collect::<Vec<_>>().join("&");
    format!(
        "TransportConfiguration(name={}, factory={})?{parameters}",
        connector.name,
        connector.factory.replace('.', "-")
    )
    .into()
}

/// The `host:port` of a connector, with an IPv6 address in brackets.
pub fn connector_address(connector: &TransportConfiguration) -> Option<String> {
    match connector.parameter("host")? {
        Parameter::Text(host) => Some(topology::address(host, connector.port()?)),
        _ => None,
    }
}

fn address(connector: &Option<TransportConfiguration>) -> Option<Arc<str>> {
    connector_address(connector.as_ref()?).map(Into::into)
}
