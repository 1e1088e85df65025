// SPDX-License-Identifier: Apache-2.0
//! What members of a cluster tell each other of its nodes, in both directions.

use std::sync::Arc;
use std::time::Duration;

use hind_model::time::{Instant, Now};
use hind_model::topology::{self, Member as Node, Topology, host_and_port};

use crate::codec::packet::Packet;
use crate::codec::packet::cluster::{ConnectedTo, NodeAnnounce, QuorumVote};
use crate::codec::packet::topology::{ClusterTopology, Member};
use crate::codec::{
    Form, NamedParameter, Parameter, Since, TransportConfiguration, Version, hornetq,
};

/// Parameters that nobody writes out.
const SECRETS: [&str; 2] = ["keyStorePassword", "trustStorePassword"];

/// What else has to be known to reach a broker of this cluster than its host and port: names and values.
pub type Reach<'a> = &'a [(String, String)];

/// What a client hears of the topology.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Subscription {
    /// Nothing: it has not asked.
    None,
    /// Where its own node is served. It has asked at that time, and has not called for a session yet.
    Newcomer(Instant),
    /// Where its own node is served: it is a client.
    OwnNode,
    /// Where each node of the cluster is, though it has not said that it is a member. A broker of Artemis that is half of a pair
    /// counts over such a connection who may vote, and finds its primary.
    Listener,
    /// Where each node of the cluster is: it is a member.
    Cluster,
}

impl Subscription {
    /// Clients call for a session at once. Who pings after so long, and has not, is a listener.
    const CLIENT_CALLS_WITHIN: Duration = Duration::from_secs(10);

    /// It hears of all nodes.
    pub(crate) fn is_of_cluster(self) -> bool {
        matches!(self, Self::Listener | Self::Cluster)
    }

    /// Whether a ping of now shows that it is a listener.
    pub(crate) fn is_found_to_listen(self, now: Instant) -> bool {
        matches!(self, Self::Newcomer(since) if now.since(since) >= Self::CLIENT_CALLS_WITHIN)
    }
}

/// This node as the others are to know it; `None`: nobody serves it.
pub fn announcement(topology: &Topology, reach: Reach<'_>) -> Option<Packet> {
    let connector =
        |address: &Option<Arc<str>>| connector(address.as_ref()?, reach, Version::NEWEST);
    Some(Packet::NodeAnnounce(Box::new(NodeAnnounce {
        node_id: topology.node_id.to_string(),
        backup_group_name: None,
        backup: false,
        current_event_id: topology.event,
        connector: Some(connector(&topology.active)?),
        backup_connector: connector(&topology.backup),
        scale_down_group_name: None,
    })))
}

/// A node, as its own broker tells of it.
pub fn announced(news: NodeAnnounce) -> Node {
    let (first, second) = (address(&news.connector), address(&news.backup_connector));
    let connector = news.connector.as_ref().filter(|_| !news.backup);
    let (active, backup) = match news.backup {
        true => (None, first),
        false => (first, second),
    };
    Node {
        node_id: news.node_id.into(),
        event: news.current_event_id,
        active,
        backup,
        connector: connector.map(written),
        is_reached: false,
    }
}

/// A node, as any broker tells of it.
pub fn heard(news: ClusterTopology) -> Node {
    let member = news.member.as_ref();
    Node {
        event: news.unique_event_id.0.unwrap_or_default(),
        active: member.and_then(|member| address(&member.primary)),
        backup: member.and_then(|member| address(&member.backup)),
        connector: member.and_then(|member| member.primary.as_ref().map(written)),
        node_id: news.node_id.into(),
        is_reached: false,
    }
}

/// Where this node is served.
pub(crate) fn own(topology: &Topology) -> Node {
    Node {
        node_id: Arc::clone(&topology.node_id),
        event: topology.event,
        active: topology.active.clone(),
        backup: topology.backup.clone(),
        ..Node::default()
    }
}

/// Who serves a node, and who takes over; or that it has left. The `last` one completes the first answer.
pub(crate) fn member(node: &Node, last: bool, reach: Reach<'_>, version: Version) -> Packet {
    in_form(node, last, reach, version, version.topology_form(true))
}

/// The answer of a broker that is alone. It names no connector: the client takes the one by which it has come. Without
/// `last` no client goes on.
pub(crate) fn alone(node_id: &Arc<str>, now: Now, version: Version) -> Packet {
    let node = Node {
        node_id: Arc::clone(node_id),
        event: i64::try_from(now.wall).unwrap_or(i64::MAX),
        ..Node::default()
    };
    in_form(&node, true, &[], version, version.topology_form(false))
}

fn in_form(node: &Node, last: bool, reach: Reach<'_>, version: Version, form: u8) -> Packet {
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
        scale_down_group_name: Form(Some(None)),
        server_version: Form(Some(Version::NEWEST.number())),
    };
    Packet::ClusterTopology(Box::new(topology.in_form(form)))
}

/// What a member has to hear when it knew `before` of the others, and `now` is right.
pub(crate) fn changes(before: &[Node], now: &[Node]) -> Vec<Node> {
    let is_known = |node: &Node| {
        let mut before = before.iter();
        before.any(|it| (&it.node_id, it.event) == (&node.node_id, node.event))
    };
    let news = now.iter().filter(|node| !is_known(node)).cloned();
    let is_gone = |known: &&Node| !now.iter().any(|node| node.node_id == known.node_id);
    let gone = before.iter().filter(is_gone).map(|known| Node {
        event: known.event.saturating_add(1),
        active: None,
        backup: None,
        ..known.clone()
    });
    news.chain(gone).collect()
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

/// The answer to a broker of Artemis that asks whether a node is served. It promises nothing: it says what this broker sees.
pub(crate) fn vote(question: &QuorumVote, members: &[Node]) -> Option<QuorumVote> {
    let about = question.connected_to.0.as_ref()?;
    let mut members = members.iter().filter(|node| node.is_reached);
    let served = members.find(|node| *node.node_id == *about.node_id);
    Some(QuorumVote {
        handler: question.handler.clone(),
        // Whoever serves asks whether it is seen, a backup whether nobody is.
        vote: question.vote == served.is_some(),
        connected_to: Since(Some(ConnectedTo {
            node_id: about.node_id.clone(),
            transport_configuration: served
                .and_then(|node| node.connector.as_deref())
                .map(ToOwned::to_owned),
        })),
    })
}

/// A connector as brokers of Artemis write it, which compare it by its text.
fn written(connector: &TransportConfiguration) -> Arc<str> {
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

/// Where a connector leads (`host:port`, an IPv6 address in brackets).
pub fn leads_to(connector: &TransportConfiguration) -> Option<String> {
    match connector.parameter("host")? {
        Parameter::Text(host) => Some(topology::address(host, connector.port()?)),
        _ => None,
    }
}

fn address(connector: &Option<TransportConfiguration>) -> Option<Arc<str>> {
    leads_to(connector.as_ref()?).map(Into::into)
}
