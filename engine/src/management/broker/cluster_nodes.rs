// SPDX-License-Identifier: Apache-2.0
//! The broker's operations on the nodes of its cluster, which Artemis does not have.

use std::ops::Bound::Included;
use std::sync::Arc;

use hind_model::json::Json;
use hind_model::ordered::OrderedMap;

use crate::failure::Failure;
use crate::management::handler::{Handler, operation};
use crate::management::operation::{Arguments, Call, Outcome};
use crate::settings::store_and_forward::INFIX;

pub(super) const OPERATIONS: &[Handler<()>] = &[
    operation("listClusterNodes", |call, (), _| {
        let nodes = nodes(call).into_iter().map(|(id, node)| node.to_json(&id));
        Ok(Json::List(nodes.collect()).to_string().into())
    }),
    operation("forgetNode", forget),
];

/// A node that is in the topology, or has a store-and-forward queue here.
#[derive(Debug, Default)]
struct Node {
    state: State,
    active: Option<Arc<str>>,
    backup: Option<Arc<str>>,
    messages: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum State {
    Own,
    Connected,
    #[default]
    Unreachable,
    Forgetting,
}

impl Node {
    fn to_json(&self, id: &Arc<str>) -> Json {
        let state = match self.state {
            State::Own => "this node",
            State::Connected => "connected",
            State::Unreachable => "unreachable",
            State::Forgetting => "forgetting",
        };
        Json::object([
            ("nodeID", id.into()),
            ("state", state.into()),
            ("primary", self.active.as_ref().into()),
            ("backup", self.backup.as_ref().into()),
            ("messagesWaiting", self.messages.into()),
        ])
    }
}

fn nodes(call: &Call<'_, '_>) -> OrderedMap<Arc<str>, Node> {
    let topology = &call.management.topology;
    let node = |state, active: &Option<_>, backup: &Option<_>| Node {
        state,
        active: active.clone(),
        backup: backup.clone(),
        messages: 0,
    };
    let mut all = OrderedMap::from_iter(topology.members.iter().map(|it| {
        let state = if it.is_reached {
            State::Connected
        } else {
            State::Unreachable
        };
        (it.node_id.clone(), node(state, &it.active, &it.backup))
    }));
    all.insert(
        call.router.store.node_id().clone(),
        node(State::Own, &topology.active, &topology.backup),
    );
    let prefix = format!(
        "{}{INFIX}",
        call.router.store.settings().cluster.internal_prefix
    );
    let addresses = call
        .router
        .store
        .addresses()
        .by_name_from(Included(&prefix));
    for address in addresses.take_while(|it| it.record.name.starts_with(&prefix)) {
        for (queue, (_, id)) in address
            .queues
            .iter()
            .zip(address.record.name.rsplit_once('.'))
        {
            all.entry(id.into()).or_default().messages += call.router.store.message_count(*queue);
        }
    }
    for member in call.router.cluster.members.values() {
        let node = all.entry(member.node_id.clone()).or_default();
        if member.is_forgotten {
            node.state = State::Forgetting;
        } else if member.is_connected {
            node.state = State::Connected;
        }
    }
    all
}

/// Takes a node id, a beginning that only one has, or the address of its active broker. Returns the node as it was listed.
fn forget(call: &mut Call<'_, '_>, (): (), with: Arguments<'_>) -> Outcome {
    let given = with.name(0)?;
    let name = given.trim().to_ascii_lowercase();
    let refuse = |why: &str| {
        Err(Failure::new(format!(
            "Cannot forget the node {given}: {why}"
        )))
    };
    let is_meant = |(id, node): &(Arc<str>, Node)| {
        !name.is_empty() && id.starts_with(&name)
            || node
                .active
                .as_ref()
                .is_some_and(|it| it.eq_ignore_ascii_case(&name))
    };
    let meant = Vec::from_iter(nodes(call).into_iter().filter(is_meant));
    let (id, node) = match &meant[..] {
        [only] => only,
        [] => return refuse("this broker does not know it; `hind cluster nodes` lists the nodes"),
        _ => return refuse("several nodes match; give the whole node id"),
    };
    match node.state {
        State::Own => refuse("it is this broker's own; ask another node"),
        State::Connected => refuse("it is running; scale it down, or stop it first"),
        State::Unreachable | State::Forgetting => {
            call.router.cluster.forget_everywhere(id.clone());
            Ok(node.to_json(id).to_string().into())
        }
    }
}
