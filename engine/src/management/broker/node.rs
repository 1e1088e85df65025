// SPDX-License-Identifier: Apache-2.0
//! The broker's operations on the node itself: topology and failover.

use std::sync::Arc;

use hind_model::json::Json;

use crate::failure::Failure;
use crate::journal::record::RowKey;
use crate::management::Management;
use crate::management::facts::{Backup, NodeRequest};
use crate::management::handler::{Handler, operation};

pub(super) const OPERATIONS: &[Handler<()>] = &[
    operation("listNetworkTopology", |call, (), _| {
        Ok(call.management.network_topology().to_string().into())
    }),
    operation("forceFailover", |call, (), _| {
        let management = &mut call.management;
        if !matches!(management.backup, Backup::InSync | Backup::Waiting) {
            return Err(Failure::new(
                "Cannot fail over: no backup is in sync or waiting for the shared store",
            ));
        }
        management.node_requests.push(NodeRequest::FailOver);
        Ok(Json::Null)
    }),
    operation("forgetAbsentBrokers", |call, (), _| {
        let store = &mut call.router.store;
        let removal = store.cluster_entries().removal(RowKey::SetSize);
        store.write(Some(call.from), removal.as_slice(), true, call.turn);
        call.management
            .request_of_node(NodeRequest::ForgetAbsentBrokers);
        Ok(Json::Null)
    }),
    // As in Artemis, it has no effect without a shared store.
    operation("setFailoverOnServerShutdown", |call, (), with| {
        let fails_over = with.truth(0)?;
        let configuration = &call.router.store.settings().management.configuration;
        if configuration.get("isSharedStore") == Some(&Json::Flag(true)) {
            call.management.failover_on_shutdown = Some(fails_over);
            call.management
                .request_of_node(NodeRequest::FailOverOnShutdown(fails_over));
        }
        Ok(Json::Null)
    }),
    // As in Artemis, the address parameter has no effect: the queue's filter selects.
    operation("sendQueueInfoToQueue", |call, (), with| {
        if !call
            .router
            .clients
            .acts_as_member(call.router.store, call.from, call.session)
        {
            return Err(Failure::new(
                "Only the cluster user may call sendQueueInfoToQueue",
            ));
        }
        let name = with.name(0)?;
        let queue = call.router.store.queues().named(&name);
        let queue = queue.ok_or_else(|| Failure::new(format!("Cannot find queue {name}")))?;
        let (queue, router) = (queue.id(), &mut call.router);
        router.cluster.begin_list(router.store, queue, call.turn);
        Ok(Json::Null)
    }),
    // Page counters are always exact.
    operation("rebuildPageCounters", |_, (), _| Ok(Json::Null)),
    operation("listDivertNames", |call, (), _| {
        let diverts = call.router.own.diverts.iter();
        let names = diverts.map(|divert| &divert.deployment.name);
        Ok(names.collect::<Vec<_>>().into())
    }),
];

impl Management {
    /// The known nodes, each with its running brokers. As in Artemis, the list is empty for a standalone broker. `live` is the
    /// older name of `primary`.
    pub(in crate::management) fn network_topology(&self) -> Json {
        let topology = &self.topology;
        let backup = topology.backup.as_ref();
        let backup = backup.filter(|_| self.backup.is_present());
        let own = shown(&topology.node_id, topology.active.as_ref(), backup);
        let others = match topology.is_here || self.seen_members.is_empty() {
            true => &topology.members,
            false => &self.seen_members,
        };
        let has_own = own.is_some();
        let others = others
            .iter()
            .filter(|it| !has_own || it.node_id != topology.node_id);
        let others =
            others.filter_map(|it| shown(&it.node_id, it.active.as_ref(), it.backup.as_ref()));
        Json::List(own.into_iter().chain(others).collect())
    }
}

/// A node as JSON; `None` if its active broker is unknown.
fn shown(node_id: &Arc<str>, active: Option<&Arc<str>>, backup: Option<&Arc<str>>) -> Option<Json> {
    let active = active?;
    let mut node = vec![
        ("nodeID", Json::from(node_id)),
        ("live", active.into()),
        ("primary", active.into()),
    ];
    node.extend(backup.map(|backup| ("backup", backup.into())));
    Some(Json::object(node))
}
