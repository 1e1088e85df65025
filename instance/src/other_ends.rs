// SPDX-License-Identifier: Apache-2.0
//! What the broker at the other end of each link must be configured with. Only this broker's files show that it is needed.

use hind_config::{Level, Settings};
use hind_model::security::user::Credentials;
use hind_model::site::mirror::queue_name;
use hind_model::site::{BrokerConnection, Direction, MqttBridge, PolicyKind, Scope, Wire};

use crate::configuration::Remark;

/// One note for each broker connection, stream of a Core federation, and bridge.
pub fn needs(settings: &Settings) -> Vec<Remark> {
    let note = |prefix: String, subject: String, credentials: &Credentials, needs: String| {
        let user = credentials
            .user
            .as_ref()
            .map_or("the link's user".to_owned(), |it| format!("the user {it}"));
        let text = format!("{subject}: at the other broker, {user} needs {needs}");
        Remark {
            level: Level::Info,
            ..Remark::on_setting(settings, &prefix, text)
        }
    };
    let connections = settings.sites.connections.iter().filter_map(|it| {
        let (prefix, subject) = names_of(it);
        let needs = of_connection(it);
        (!needs.is_empty()).then(|| note(prefix, subject, &it.credentials, needs.join("; ")))
    });
    let bridges = settings.cluster_settings().bridges.into_iter().map(|it| {
        let address = it
            .forwarding_address
            .as_deref()
            .unwrap_or("the address of each message");
        note(
            format!("bridges[{}]", it.name),
            format!("bridge {}", it.name),
            &it.credentials,
            format!("send on {address}, which must have a queue or a divert"),
        )
    });
    connections.chain(bridges).collect()
}

/// The start of a connection's effective values, and its name in a message.
pub(crate) fn names_of(connection: &BrokerConnection) -> (String, String) {
    match &connection.wire {
        Wire::Amqp => (
            format!("broker-connections[{}]", connection.name),
            format!("broker connection {}", connection.name),
        ),
        Wire::Core(stream) => (
            format!("federations[{}]", stream.federation),
            format!("federation {}", connection.name),
        ),
    }
}

/// The same for an MQTT bridge.
pub(crate) fn names_of_mqtt(bridge: &MqttBridge) -> (String, String) {
    let name = &bridge.link.name;
    (
        format!("mqtt-bridges[{name}]"),
        format!("MQTT bridge {name}"),
    )
}

fn of_connection(connection: &BrokerConnection) -> Vec<String> {
    let mut needs = Vec::new();
    if connection.mirror.is_some() {
        needs.push(format!(
            "send in a security-setting that names {}, or the permission for each mirrored event",
            queue_name(&connection.name)
        ));
    }
    if !connection.federations.is_empty() {
        needs.push("send on $ACTIVEMQ_ARTEMIS_FEDERATION".to_owned());
    }
    for policy in connection
        .policies
        .iter()
        .filter(|it| it.kind != PolicyKind::Mirror)
    {
        let permissions = match (policy.direction, policy.scope) {
            (Direction::To, _) => "send",
            (Direction::From, Scope::Queue) if policy.auto_create => {
                "consume, createAddress and createDurableQueue"
            }
            (Direction::From, Scope::Queue) => "consume",
            (Direction::From, Scope::Address)
                if policy.kind.is_federation() || policy.durable_subscriptions =>
            {
                "consume, createDurableQueue and deleteDurableQueue"
            }
            (Direction::From, Scope::Address) => "consume and createNonDurableQueue",
        };
        let place = if policy.wildcard_groupings {
            "wildcard addresses"
        } else {
            "addresses"
        };
        needs.push(format!(
            "{permissions} on the {place} of policy {}",
            policy.name
        ));
    }
    let remote = connection
        .federations
        .iter()
        .flat_map(|it| &it.remote_policies);
    needs.extend(remote.map(|it| format!("send on the addresses of policy {}", it.name)));
    if let Wire::Core(stream) = &connection.wire
        && let Some(downstream) = &stream.downstream
    {
        let back = &downstream.connector;
        let stores = ["keyStorePath", "trustStorePath"]
            .iter()
            .filter_map(|it| back.parameter(it));
        let stores = String::from_iter(stores.map(|it| format!(" and have the file {it}")));
        needs.push(format!("a role that <federations downstream-authorization> names, also without security. That broker must reach {}:{}{stores}", back.host, back.port));
    }
    needs
}
