// SPDX-License-Identifier: Apache-2.0
//! The log lines about the connections to other sites, and their links.

use hind_engine::notice::bridge::BridgeEvent;
use hind_engine::notice::site::{DownstreamEvent, SiteEvent};
use hind_model::site::{BrokerConnection, Direction, Link, Wire};

use super::catalogue::sites;
use super::line::Line;

/// The line for an event.
pub(super) fn line(event: SiteEvent) -> Line {
    match event {
        SiteEvent::Mirror(name, notice) => super::mirror_lines::line(&name, notice),
        SiteEvent::Connection(connection, event) => of_connection(&connection, event),
        SiteEvent::Downstream(name, event) => of_downstream(&name, event),
        SiteEvent::LinkFailed(link, reason) => sites::LINK_FAILED.line(format!(
            "The {} has failed: {reason}. Its messages stay at their source until it is attached again.",
            named(&link)
        )),
        SiteEvent::MessageRefused(link, reason) => sites::MESSAGE_REFUSED.line(format!(
            "The target of the {} has refused a message: {reason}. The message stays at its source, and is tried again.",
            named(&link)
        )),
        SiteEvent::Orphan(queue, messages) => sites::ORPHAN.line(format!(
            "Queue {queue} collects messages for another site, which is connected and does not ask for them. It holds {messages}, \
             and grows; delete it if that site has no subscriber for it."
        )),
        SiteEvent::TooManyLinks(policy, limit) => sites::TOO_MANY_LINKS.line(format!(
            "Policy {} of {} needs another link, but its connection has the limit of {limit}. Further addresses and queues \
             are not linked; narrow the policies, or spread them over several connections.",
            policy.name, policy.group
        )),
    }
}

fn named(link: &Link) -> String {
    let way = match link.policy.direction {
        Direction::From => "incoming",
        Direction::To => "outgoing",
    };
    let local = match &link.local.queue {
        Some(queue) => format!("queue {queue}"),
        None => format!("address {}", link.local.address),
    };
    format!(
        "{way} link of {local} (policy {} of {})",
        link.policy.name, link.policy.group
    )
}

/// The lines of an AMQP connection begin with Artemis's words.
fn of_connection(connection: &BrokerConnection, event: BridgeEvent) -> Line {
    let (name, uri, is_amqp) = (
        &connection.name,
        &connection.uri,
        connection.wire == Wire::Amqp,
    );
    match event {
        BridgeEvent::Connected { address } if is_amqp => {
            sites::CONNECTED.line(format!("Connected on Server AMQP Connection {name} on {address}"))
        }
        BridgeEvent::Connected { address } => Line::server_info(format!("Federation {name} is connected to {address}")),
        BridgeEvent::Unreachable { address, reason, .. } if is_amqp => {
            sites::RETRYING.line(format!("Retrying Server AMQP Connection {name} on {address}: {reason}"))
        }
        BridgeEvent::Unreachable { address, reason, .. } => {
            sites::CORE_RETRYING.line(format!("Federation {name} cannot connect to {address}, and retries: {reason}"))
        }
        BridgeEvent::GivenUp { attempts } if is_amqp => sites::GIVEN_UP.line(format!(
            "Could not re-establish AMQP Server Connection {name} on {uri} after {attempts} attempts. It stays stopped \
             until startBrokerConnection is called."
        )),
        BridgeEvent::GivenUp { attempts } => sites::CORE_GIVEN_UP.line(format!(
            "Federation {name} could not connect to {uri} in {attempts} attempts. It stays stopped until \
             startBrokerConnection is called."
        )),
        BridgeEvent::Lost { address, is_orderly: true, .. } => {
            Line::server_info(format!("Broker connection {name} is closed: {address} is stopping"))
        }
        BridgeEvent::Lost { address, reason, .. } => sites::LOST.line(format!(
            "Broker connection {name} has lost {address}: {reason}. Unconfirmed messages are sent again after it reconnects."
        )),
        BridgeEvent::FinishTimedOut { .. } => Line::server_info(format!(
            "Broker connection {name} did not finish in time, and is closed. Unconfirmed messages stay at their source."
        )),
        BridgeEvent::Stopped => Line::server_info(format!("Stopped broker connection {name}")),
        other => super::bridge_lines::line(name, other),
    }
}

fn of_downstream(name: &str, event: DownstreamEvent) -> Line {
    match event {
        DownstreamEvent::Deployed { remote, user } => sites::DOWNSTREAM_DEPLOYED.line(format!(
            "Core federation downstream {name} has been deployed. Request sent by user {user} from {remote}."
        )),
        DownstreamEvent::Undeployed { remote } => sites::DOWNSTREAM_UNDEPLOYED
            .line(format!("Connection from {remote} closed. Undeployed Core federation {name}.")),
        DownstreamEvent::Unauthorized { remote, user } => sites::DOWNSTREAM_UNAUTHORIZED.line(format!(
            "Unable to process Core federation downstream request from {remote}. User {user} is not authorized. Closing \
             connection. To accept {name}, name a role of that user in <federations downstream-authorization>."
        )),
        DownstreamEvent::TooMany { remote, limit } => sites::TOO_MANY_DOWNSTREAMS.line(format!(
            "Core federation downstream {name} from {remote} is refused: this broker has its limit of {limit}. Configure \
             it here as an <upstream>."
        )),
    }
}
