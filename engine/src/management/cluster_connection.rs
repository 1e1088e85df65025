// SPDX-License-Identifier: Apache-2.0
//! The resource `clusterconnection.NAME`: Artemis's `ClusterConnectionControl`.

use hind_model::ha::cluster::ClusterConnection;
use hind_model::json::Json;
use hind_model::ordered::OrderedMap;

use super::bridge::{connector_names, limit, metrics, millis, state};
use super::handler::{Handler, operation};
use super::operation::{Attribute, Call, Look, Outcome};
use crate::clients::outgoing::Forwarded;
use crate::links::bridge::{Bridge, group_name};

type View<'a> = Look<'a, ClusterConnection>;

/// The attributes of a cluster connection.
pub(super) const ATTRIBUTES: &[Attribute<ClusterConnection>] = &[
    get("getName", |of| of.at.name.as_str().into()),
    get("getAddress", |of| of.at.address.as_str().into()),
    get("getNodeID", |of| (of.store.node_id()).into()),
    get("isDuplicateDetection", |of| {
        of.at.use_duplicate_detection.into()
    }),
    get("getMessageLoadBalancingType", |of| {
        of.at.message_load_balancing.word().into()
    }),
    get("getTopology", topology),
    get("getMaxHops", |of| u64::from(of.at.max_hops).into()),
    get("getStaticConnectors", |of| connector_names(&of.at.peers)),
    get("getStaticConnectorsAsJSON", |of| {
        connector_names(&of.at.peers).to_string().into()
    }),
    get("getDiscoveryGroupName", |of| {
        group_name(&of.at.peers).into()
    }),
    get("getRetryInterval", |of| millis(of.at.retry_interval)),
    get("getNodes", |of| {
        let connected = bridges(of).filter_map(|(node, it)| Some((node, it.connected_to()?)));
        Json::object(connected.map(|(node, address)| (node, address.into())))
    }),
    get("getMessagesPendingAcknowledgement", |of| {
        forwarded(of).sent.into()
    }),
    get("getMessagesAcknowledged", |of| {
        forwarded(of).acknowledged.into()
    }),
    get("getMetrics", |of| metrics(forwarded(of))),
    get("getProducerWindowSize", |of| {
        limit(of.at.producer_window_size)
    }),
    get("isStarted", |of| {
        let is_started = |index| !of.bridges.is_connection_stopped(index);
        index(of).is_some_and(is_started).into()
    }),
];

/// The operations of a cluster connection, by its index.
pub(super) const OPERATIONS: &[&[Handler<usize>]] = &[&[
    operation("start", |call, index, _| {
        call.switch_cluster_connection(index, true)
    }),
    operation("stop", |call, index, _| {
        call.switch_cluster_connection(index, false)
    }),
    operation("getBridgeMetrics", |call, index, with| {
        let node = with.name(0)?;
        let mut all = call.bridges.to_members();
        let found = all.find(|(_, _, it)| it.index == index && it.member.node_id == node);
        let found =
            found.map(|(_, bridge, _)| bridge.forwarded(call.router.store, call.router.clients));
        Ok(found.map_or(Json::Null, metrics))
    }),
]];

const fn get(
    getter: &'static str,
    read: fn(Look<'_, ClusterConnection>) -> Json,
) -> Attribute<ClusterConnection> {
    Attribute { getter, read }
}

/// The bridges of the cluster connection, each with its node's id.
fn bridges(of: View<'_>) -> impl Iterator<Item = (&str, &Bridge)> {
    let all = of.bridges.to_members();
    let own = all.filter(move |(_, _, it)| it.connection.name == of.at.name);
    own.map(|(_, bridge, target)| (&*target.member.node_id, bridge))
}

/// The state of each of its bridges, and of each store-and-forward queue whose node is not in the topology.
pub(super) fn states(of: View<'_>) -> Json {
    let bridged = OrderedMap::from_iter(bridges(of));
    let members = of.router.cluster.members.values();
    let unknown = members
        .filter(|it| Some(it.connection) == index(of) && !bridged.contains_key(&*it.node_id));
    let unknown = unknown.map(|it| {
        Json::object([
            ("name", (&it.queue_name).into()),
            ("queue", (&it.queue_name).into()),
            ("nodeID", (&it.node_id).into()),
            ("state", "node unknown".into()),
            ("messagesWaiting", of.store.message_count(it.queue).into()),
        ])
    });
    let known = bridged.values().map(|it| state(of.on(*it)));
    Json::List(known.chain(unknown).collect())
}

fn index(of: View<'_>) -> Option<usize> {
    let mut all = of.store.settings().cluster.connections.iter();
    all.position(|it| it.name == of.at.name)
}

fn forwarded(of: View<'_>) -> Forwarded {
    let all = bridges(of).map(|(_, it)| it.forwarded(of.store, of.clients));
    all.fold(Forwarded::default(), Forwarded::plus)
}

/// The topology in the layout of Artemis, whose last line monitoring scripts read.
fn topology(of: View<'_>) -> Json {
    let Json::List(nodes) = of.management.network_topology() else {
        return Json::Null;
    };
    let mut lines = vec![format!("topology on {}:", of.at.name)];
    let mut brokers = 0;
    for node in &nodes {
        let word = |name| node.get(name).unwrap_or(&Json::Null).to_word();
        let (id, active, backup) = (word("nodeID"), word("primary"), word("backup"));
        brokers += 1 + usize::from(node.get("backup").is_some());
        lines.push(format!(
            "\t{id} => TopologyMember[id={id}, connector=Pair[a={active}, b={backup}]]"
        ));
    }
    lines.push(format!("\tnodes={brokers}\tmembers={}", nodes.len()));
    lines.join("\n").into()
}

impl Call<'_, '_> {
    fn switch_cluster_connection(&mut self, index: usize, is_started: bool) -> Outcome {
        let connection = self.router.store.settings().cluster.connections.get(index);
        let name = connection.map(|it| it.name.clone()).unwrap_or_default();
        let kind = match is_started {
            true => "CLUSTER_CONNECTION_STARTED",
            false => "CLUSTER_CONNECTION_STOPPED",
        };
        if (self.bridges).set_connection_started(&mut self.router, index, is_started, self.turn) {
            self.router.notify_of_component(kind, &name, self.turn);
        }
        Ok(Json::Null)
    }
}
