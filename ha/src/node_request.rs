// SPDX-License-Identifier: Apache-2.0
//! Carries out the management requests that concern the node or the host, and not the engine.

use hind_engine::management::facts::NodeRequest;
use hind_model::time::Now;

use crate::activation::scale_down;
use crate::effect::{Effects, HostCommand};
use crate::members::membership;
use crate::node::Node;

pub(crate) fn run(node: &mut Node, request: NodeRequest, now: Now, effects: &mut Effects) {
    let commands = &mut effects.doors;
    match request {
        NodeRequest::StartAcceptor(name) => commands.push(HostCommand::Start(name)),
        NodeRequest::StopAcceptor(name) => commands.push(HostCommand::Stop(name)),
        NodeRequest::StartLock(name) => commands.push(HostCommand::Lock(name, true)),
        NodeRequest::StopLock(name) => commands.push(HostCommand::Lock(name, false)),
        NodeRequest::Host(ticket, request) => commands.push(HostCommand::Manage(ticket, request)),
        NodeRequest::Outgoing(request) => commands.push(HostCommand::Outgoing(request)),
        NodeRequest::Discover => membership::update_searches(node, effects),
        NodeRequest::ScaleDown(first) => scale_down::begin(node, first.as_deref(), now, effects),
        NodeRequest::ScaledDown(end) => scale_down::ended(node, end, now, effects),
        NodeRequest::FailOver => {
            if let Some(store) = &mut node.store {
                store.enable_failover_on_shutdown();
            }
            node.stop(now, effects);
        }
        NodeRequest::FailOverOnShutdown(fails_over) => {
            if let Some(store) = &mut node.store {
                store.set_failover_on_shutdown(fails_over);
            }
        }
        NodeRequest::MeetInGroup(member, group) => {
            membership::in_group(node, member, group, |node, member| {
                membership::on_announcement(node, member, now.monotonic, effects)
            });
        }
        NodeRequest::Meet(member) => {
            membership::on_announcement(node, member, now.monotonic, effects)
        }
    }
}
