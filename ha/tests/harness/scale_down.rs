// SPDX-License-Identifier: Apache-2.0
//! A node that scales down, and its connection to the target.

use hind_ha::ClusteredSettings as Settings;
use hind_ha::effect::HostCommand;
use hind_ha::input::Input;
use hind_model::command::Command;
use hind_model::ha::cluster::{ClusterUser, Peers};
use hind_model::ha::connector::Connector;
use hind_model::id::ConnectionId;
use hind_model::outgoing::{OutgoingId, Report, Request};
use hind_model::settings::{ScaleDown, ScaleDownTrigger};

use crate::harness::broker::Broker;

pub(crate) const MACHINE: u64 = 9;

pub(crate) fn settings(trigger: ScaleDownTrigger) -> Settings {
    let connector = |host: &str| Connector {
        name: host.to_owned(),
        host: host.to_owned(),
        port: 1,
        parameters: Vec::new(),
    };
    let mut settings = Settings::default();
    settings.cluster.user = Some(ClusterUser {
        name: "member".to_owned(),
        password: "secret".to_owned(),
    });
    settings.cluster.scale_down = Some(ScaleDown {
        trigger,
        group_name: None,
        peers: Peers::Static {
            connectors: vec![connector("a"), connector("b")],
            allow_direct_connections_only: false,
        },
    });
    settings
}

pub(crate) fn take_dial(broker: &mut Broker) -> Option<OutgoingId> {
    let is_dial = |it: &HostCommand| matches!(it, HostCommand::Outgoing(Request::Dial(_)));
    let place = broker.host_commands.iter().position(is_dial)?;
    match broker.host_commands.remove(place) {
        HostCommand::Outgoing(Request::Dial(dial)) => Some(dial.id),
        _ => None,
    }
}

/// Accepts the next attempt as the node with this id.
pub(crate) fn accept(broker: &mut Broker, node_id: &str) {
    let id = take_dial(broker).expect("a dial");
    broker.input(Input::Connected(ConnectionId(MACHINE)));
    let (node_id, is_hind) = (Some(node_id.into()), true);
    for report in [Report::Opened, Report::Established { node_id, is_hind }] {
        broker.ask(MACHINE, Command::Outgoing(id, Box::new(report)));
    }
}
