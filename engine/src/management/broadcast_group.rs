// SPDX-License-Identifier: Apache-2.0
//! The resource `broadcastgroup.NAME`: Artemis's `BroadcastGroupControl`. The host sends the announcements; the engine only
//! records which groups an operator has stopped.

use std::sync::Arc;

use hind_model::ha::cluster::BroadcastGroup;
use hind_model::json::Json;

use super::bridge::{limit, millis};
use super::handler::{Handler, operation};
use super::host::HostRequest;
use super::operation::{Attribute, Call, Look, Outcome};

/// The attributes of a broadcast group.
pub(super) const ATTRIBUTES: &[Attribute<BroadcastGroup>] = &[
    get("getName", |of| of.at.name.as_str().into()),
    get("getBroadcastPeriod", |of| millis(of.at.broadcast_period)),
    get("getConnectorPairs", connectors),
    get("getConnectorPairsAsJSON", |of| {
        connectors(of).to_string().into()
    }),
    get("getGroupAddress", |of| of.at.udp.address.to_string().into()),
    get("getGroupPort", |of| u64::from(of.at.udp.port).into()),
    get("getLocalBindPort", |of| {
        limit(of.at.udp.local_bind_port.map(u64::from))
    }),
    get("isStarted", |of| {
        let stopped = &of.management.stopped_broadcasts;
        (!stopped.contains(of.at.name.as_str())).into()
    }),
];

/// The operations of a broadcast group, by its index.
pub(super) const OPERATIONS: &[&[Handler<usize>]] = &[&[
    operation("start", |call, index, _| call.switch_broadcast(index, true)),
    operation("stop", |call, index, _| call.switch_broadcast(index, false)),
]];

const fn get(
    getter: &'static str,
    read: fn(Look<'_, BroadcastGroup>) -> Json,
) -> Attribute<BroadcastGroup> {
    Attribute { getter, read }
}

fn connectors(of: Look<'_, BroadcastGroup>) -> Json {
    Vec::from_iter(of.at.connectors.iter().map(|it| it.name.as_str())).into()
}

impl Call<'_, '_> {
    fn switch_broadcast(&mut self, index: usize, is_started: bool) -> Outcome {
        let group = self
            .router
            .store
            .settings()
            .cluster
            .broadcast_groups
            .get(index);
        let name = Arc::<str>::from(group.map_or("", |it| &it.name));
        self.ask_host(HostRequest::Broadcast(Arc::clone(&name), is_started))?;
        let stopped = &mut self.management.stopped_broadcasts;
        let (is_change, kind) = match is_started {
            true => (stopped.remove(&name), "BROADCAST_GROUP_STARTED"),
            false => (stopped.insert(Arc::clone(&name)), "BROADCAST_GROUP_STOPPED"),
        };
        if is_change {
            self.router.notify_of_component(kind, &name, self.turn);
        }
        Ok(Json::Null)
    }
}
